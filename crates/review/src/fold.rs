//! Lays out a review in limited space: the worst changes in full, the rest by name or count. A
//! change that loses data, causes an outage, has a flag or cannot be applied is always named.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;

use super::blocks::{self, Block, Extent, Heading, Review};
use super::change::ChangeItem;
use super::entries::{self, Entry};
use super::span::{MAX_NAMES, Span};
use super::text_diff::{DiffSet, FileDiff};
use super::view_model::PageContent;
use super::wrap::Style;
use super::{Detail, consequence, fit, labels, terminal};

/// A dangerous change that begins below this row of a screen is also told at the top.
const LAST_VISIBLE_ROW: usize = 16;
/// How many consequences are told at the top beside the worst.
const MAX_CONSEQUENCES: usize = 4;
/// Findings about the whole plan on a folded page.
const MAX_FINDINGS: usize = 12;
/// A diff that would be cut to less than this is only counted.
const MIN_DIFF_ROWS: usize = 24;
/// Lines of fields and names per entry, tried in order until all entries fit.
const EXTENTS: [(usize, usize); 4] =
    [(usize::MAX, usize::MAX), (60, 100), (24, 30), (8, MAX_NAMES)];

/// The space for a review.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    /// Its length as terminal rows. It gets longer if more changes must be named.
    pub(super) rows: usize,
    /// How many critical changes of a group are named. Only a hard limit on size may set one.
    pub(super) critical_names: usize,
    /// The width and detail.
    pub(super) style: Style,
}

impl Room {
    /// So many rows, or any number for a full page.
    pub(super) fn new(rows: usize, style: Style) -> Self {
        Self { rows: style.detail.limit(rows), critical_names: usize::MAX, style }
    }

    fn measure(self, blocks: &[Block]) -> usize {
        if self.rows == usize::MAX { 0 } else { terminal::rows(blocks, self.style) }
    }

    fn less(self, rows: usize) -> Self {
        if self.rows == usize::MAX {
            self
        } else {
            Self { rows: self.rows.saturating_sub(rows), ..self }
        }
    }
}

/// What is left out.
#[derive(Debug, Default)]
struct Omissions {
    /// Changes that are only named or counted.
    changes: usize,
    /// Diffs that are shortened or omitted.
    diffs: usize,
    /// Whether other details are.
    details: bool,
}

/// The blocks of a review.
pub(super) fn review(content: &PageContent, room: Room) -> Review {
    let mut omitted = Omissions::default();
    let mut review = frame(content, room.style, &mut omitted);
    let fixed = [&review.head, &review.notes, &review.foot].map(|blocks| room.measure(blocks));
    let room = room.less(fixed.iter().sum::<usize>() + 2 * MAX_CONSEQUENCES);
    let sizes = diff_sizes(&content.diffs, room);
    let reserved = sizes.iter().sum::<usize>().min(room.rows / 2);
    review.changes = changes(content, room.less(reserved), &mut omitted);
    review.diffs =
        diffs(&content.diffs, &sizes, room.less(room.measure(&review.changes)), &mut omitted);
    let unseen = unseen_consequences(content, &review, room.style);
    review.head.splice(1..1, unseen);
    let notice = omitted.notice(content.full_command());
    review.is_complete = notice.is_none();
    review.foot.extend(notice);
    let next = content.brief.next.clone();
    review.foot.extend(next.map(|line| Block::Text([vec![Span::text("Next: ")], line].concat())));
    review
}

/// Diffs that stand by themselves, and whether they are complete.
pub(super) fn other_diffs(set: &DiffSet, room: Room) -> (Vec<Block>, bool) {
    let mut omitted = Omissions::default();
    let blocks = diffs(set, &diff_sizes(set, room), room, &mut omitted);
    (blocks, omitted.diffs == 0 && !omitted.details)
}

/// Everything but the changes and diffs.
fn frame(content: &PageContent, style: Style, omitted: &mut Omissions) -> Review {
    let mut review = Review::default();
    review.head.push(Block::Consequence(content.lead.clone()));
    review.head.extend((!content.people.is_empty()).then(|| Block::Facts(content.people.clone())));
    review.head.extend(content.overview.iter().cloned().map(Block::Text));
    let most = style.detail.limit(MAX_FINDINGS);
    let (warnings, others): (Vec<_>, Vec<_>) =
        content.findings.iter().partition(|one| one.word == "WARN");
    for (findings, place) in [(others, &mut review.head), (warnings, &mut review.notes)] {
        place.extend(findings.iter().take(most).map(|one| Block::Finding((*one).clone())));
        if let more @ 1.. = findings.len().saturating_sub(most) {
            place.push(Block::text(format!("and {}", labels::count(more as u64, "more finding"))));
            omitted.details = true;
        }
    }
    review.notes.extend(content.remarks.iter().cloned().map(Block::Text));
    review.notes.extend(content.quotes.iter().cloned().map(Block::Quote));
    let is_verbose = style.reasons || style.detail == Detail::Full;
    review.foot.extend(content.background.iter().filter(|_| is_verbose).cloned().map(Block::Text));
    if !content.brief.extra_lines.is_empty() {
        review.foot.push(Block::text("Additional information (not part of the plan):"));
        review.foot.extend(content.brief.extra_lines.iter().cloned().map(Block::Text));
    }
    review
}

/// The dangerous consequences whose changes are not on the first screen.
fn unseen_consequences(content: &PageContent, review: &Review, style: Style) -> Vec<Block> {
    let mut row = terminal::rows(&review.head, style);
    let mut seen = Vec::new();
    for block in &review.changes {
        let (Block::Change(heading, body), true) = (block, row <= LAST_VISIBLE_ROW) else { break };
        let explains = heading.action.is_some() && matches!(body.first(), Some(Block::Text(_)));
        seen.extend(heading.numbers.first().filter(|_| explains));
        row += terminal::rows(std::slice::from_ref(block), style);
    }
    let dangerous = consequence::all(&content.changes).take_while(|one| one.is_dangerous);
    let unseen =
        dangerous.filter(|one| one.number != content.lead.number && !seen.contains(&one.number));
    unseen.take(MAX_CONSEQUENCES).map(Block::Consequence).collect()
}

fn changes(content: &PageContent, room: Room, omitted: &mut Omissions) -> Vec<Block> {
    let entries = entries::entries(&content.changes, room.style.detail);
    // If there is one entry with an effect, the lead sentence is about it.
    let firsts = entries.iter().filter_map(|entry| entry.members.first());
    let is_the_lead =
        firsts.filter(|item| item.has_effect()).map(|item| item.number).eq([content.lead.number]);
    let told = if is_the_lead { consequence::MAX_EFFECTS } else { 0 };
    let is_urgent = |entry: &Entry<'_>| {
        !entry.is_shared
            && entry.members.iter().any(|item| item.is_dangerous() || item.blocks_apply())
    };
    // Less dangerous changes give up their details first.
    let build = |entry: &Entry<'_>, (lines, names): (usize, usize)| {
        let deserves_room = is_urgent(entry) && !entry.is_documentation();
        let lines = if deserves_room { lines.max(room.rows / 3) } else { lines };
        let extent = Extent { lines, names, critical_names: room.critical_names };
        let (block, is_whole) = blocks::change(entry, content, extent, told, room.style);
        (room.measure(std::slice::from_ref(&block)), block, is_whole)
    };
    let mut order: Vec<(usize, &Entry<'_>)> = entries.iter().enumerate().collect();
    order.sort_by_key(|(_, entry)| {
        let blocks = !entry.is_shared && entry.members.iter().any(|item| item.blocks_apply());
        Reverse((
            blocks,
            is_urgent(entry),
            !entry.is_documentation(),
            entry.is_shared,
            entry.has_image(),
        ))
    });
    let mut shown = Vec::new();
    for extent in EXTENTS {
        let mut used = 0;
        let built = order.iter().map(|(at, entry)| (*at, build(entry, extent)));
        shown = built
            .take_while(|(_, (rows, ..))| {
                used += rows;
                used <= room.rows
            })
            .collect();
        if shown.len() == order.len() {
            break;
        }
    }
    if shown.len() < order.len() {
        // Half of the room is for naming the rest, unless dangerous changes need it.
        let urgent = order
            .iter()
            .take_while(|(_, entry)| {
                is_urgent(entry) || (entry.is_shared && !entry.is_documentation())
            })
            .count();
        shown.truncate(
            fit::count_fitting(&shown, room.rows / 2, |(_, (rows, ..))| *rows).max(urgent),
        );
    }
    let rest = order.iter().skip(shown.len()).flat_map(|(_, entry)| &entry.members);
    let mut rest: BTreeMap<usize, &ChangeItem> =
        rest.map(|item| (item.number, *item)).collect_map();
    for (_, entry) in order.iter().take(shown.len()).filter(|(_, entry)| !entry.is_shared) {
        entry.members.iter().for_each(|item| _ = rest.remove(&item.number));
    }
    omitted.changes = rest.len();
    omitted.details |= shown.iter().any(|(_, (.., is_whole))| !is_whole)
        || order.iter().skip(shown.len()).any(|(_, entry)| entry.is_shared);
    let left = room.less(shown.iter().map(|(_, (rows, ..))| rows).sum());
    shown.sort_by_key(|(at, _)| *at);
    shown
        .into_iter()
        .map(|(_, (_, block, _))| block)
        .chain(names(rest.into_values(), left))
        .collect()
}

/// Groups changes by their heading, with as many names as fit.
fn names<'i>(items: impl Iterator<Item = &'i ChangeItem>, room: Room) -> Vec<Block> {
    let mut groups: BTreeMap<_, Vec<&ChangeItem>> = BTreeMap::new();
    for item in items {
        let state = item.state.or(item.is_denied().then_some("DENIED"));
        groups.entry((state, item.class, item.verb, &item.flags)).or_default().push(item);
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, members)| members.first().map(|item| item.number));
    let with = |names: usize| -> Vec<Block> {
        let extent = Extent { lines: 0, names, critical_names: room.critical_names };
        let group = |((state, ..), members): &((_, _, _, _), Vec<&ChangeItem>)| {
            let is_critical = members.iter().any(|item| item.is_critical());
            let names = (members.len() > 1).then(|| extent.names(members, is_critical).0);
            Block::Change(
                Heading { state: *state, is_folded: true, ..Heading::new(members) },
                names.into_iter().collect(),
            )
        };
        groups.iter().map(group).collect()
    };
    let mut attempts = [300, 100, 30].into_iter().map(with);
    attempts.find(|blocks| room.measure(blocks) <= room.rows).unwrap_or_else(|| with(MAX_NAMES))
}

fn diff_sizes(set: &DiffSet, room: Room) -> Vec<usize> {
    let rows = |diff: &FileDiff| {
        diff.lines.iter().map(|line| terminal::diff_rows(line, room.style)).sum::<usize>()
    };
    set.files.iter().map(|diff| rows(diff) + 2).collect()
}

fn diffs(set: &DiffSet, sizes: &[usize], room: Room, omitted: &mut Omissions) -> Vec<Block> {
    let shares = if room.rows == usize::MAX {
        sizes.to_vec()
    } else {
        fit::allocate(sizes, room.rows, MIN_DIFF_ROWS)
    };
    let mut blocks = Vec::new();
    for ((diff, size), share) in set.files.iter().zip(sizes).zip(&shares) {
        let mut diff = diff.clone();
        omitted.details |= diff.cut;
        if share < size {
            omitted.diffs += 1;
            diff.lines = fit::shorten(&diff.lines, share.saturating_sub(2), |line| {
                terminal::diff_rows(line, room.style)
            });
        }
        blocks.push(Block::Diff(diff));
    }
    if let more @ 1.. = set.more + set.files.len() - shares.len() {
        omitted.diffs += more;
        blocks.push(Block::text(format!("and {}", labels::count(more as u64, "more diff"))));
    }
    blocks
}

impl Omissions {
    /// What is folded, and how to see it; `None` if nothing is.
    fn notice(&self, command: Span) -> Option<Block> {
        let counted = |count: usize, noun: &str, rest: &str| {
            let verb = if count == 1 { "is" } else { "are" };
            (count > 0).then(|| format!("{} {verb} {rest}", labels::count(count as u64, noun)))
        };
        let parts = [
            counted(self.changes, "change", "only named"),
            counted(self.diffs, "diff", "not shown in full"),
            self.details.then(|| "long lines or lists are shortened".to_owned()),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        let lines = vec![
            vec![Span::text(format!("Folded: {}.", parts.join(", ")))],
            vec![command, Span::text(" shows everything.")],
        ];
        (!parts.is_empty()).then_some(Block::Facts(lines))
    }
}
