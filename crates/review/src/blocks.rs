//! The blocks that a review is made of. Terminal, Markdown and HTML print the same ones.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Class, Flag};

use super::change::ChangeItem;
use super::consequence::{self, Consequence};
use super::entries::{Entry, Part};
use super::excerpt::{self, Excerpt};
use super::field_change::FieldView;
use super::span::{Line, MAX_NAMES, Span, plural_of};
use super::text_diff::{self, FileDiff};
use super::untrusted::Untrusted;
use super::view_model::{FindingView, PageContent, Quote};
use super::wrap::Style;
use super::{Detail, change_notes, fit, labels};

/// A review: its title and digest are those of the content, and these blocks stand in between.
#[derive(Debug, Default)]
pub(super) struct Review {
    /// What the plan does, who asked, who must sign, and where it applies.
    pub(super) head: Vec<Block>,
    /// The changes, the most dangerous first.
    pub(super) changes: Vec<Block>,
    /// What concerns the whole plan.
    pub(super) notes: Vec<Block>,
    /// The texts that the changes do not tell.
    pub(super) diffs: Vec<Block>,
    /// What is not part of the plan, what is folded, and the next step.
    pub(super) foot: Vec<Block>,
    /// Whether nothing is folded.
    pub(super) is_complete: bool,
}

/// A part of a review.
#[derive(Clone, Debug)]
pub(super) enum Block {
    /// A sentence about the worst that happens.
    Consequence(Consequence),
    /// A sentence.
    Text(Line),
    /// Short sentences that may share a line.
    Facts(Vec<Line>),
    /// A policy finding.
    Finding(FindingView),
    /// Untrusted text.
    Quote(Quote),
    /// A field with its sanitized label, and its old and new value where it has one.
    Field(String, [Option<Excerpt>; 2]),
    /// A diff by lines.
    Diff(FileDiff),
    /// The objects of a group, and how many of them to name.
    Names(Vec<ResourceId>, usize),
    /// One or more changes, and what is told about them.
    Change(Heading, Vec<Block>),
}

/// The first line of one or more changes.
#[derive(Clone, Debug)]
pub(super) struct Heading {
    /// The numbers of the changes.
    pub(super) numbers: Vec<usize>,
    /// Class and verb; `None` for what different changes share.
    pub(super) action: Option<(Class, &'static str)>,
    /// What a review calls that class.
    pub(super) class_word: &'static str,
    /// The object, or how many there are.
    pub(super) subject: Line,
    /// `BLOCKED` and the like.
    pub(super) state: Option<&'static str>,
    /// The flags of each change.
    pub(super) flags: Vec<Flag>,
    /// The file that has the change.
    pub(super) file: Option<Span>,
    /// Whether they lose data, cause an outage, or have a flag that is as serious.
    pub(super) is_dangerous: bool,
    /// Whether something about them is left out.
    pub(super) is_folded: bool,
}

impl Heading {
    /// The heading of changes that have the same class, verb, state and flags.
    pub(super) fn new(members: &[&ChangeItem]) -> Self {
        let first = members.first();
        Self {
            numbers: members.iter().map(|item| item.number).collect(),
            action: first.map(|item| (item.class, item.verb)),
            class_word: first.map_or("", |item| item.class_word),
            subject: match members {
                [one] => vec![Span::Object(one.id.clone())],
                _ => vec![
                    Span::text(format!("{} ", members.len())),
                    plural_of(members.iter().map(|item| &item.id)),
                ],
            },
            state: first.and_then(|item| item.state),
            flags: first.map(|item| item.flags.clone()).unwrap_or_default(),
            file: None,
            is_dangerous: first.is_some_and(|item| item.is_dangerous()),
            is_folded: false,
        }
    }

    /// Whether the class is dangerous by itself.
    pub(super) fn is_grave(&self) -> bool {
        self.action.is_some_and(|(class, _)| class >= Class::Outage)
    }

    /// `[3]`, `[3-7]`, or `[3+]` if the numbers have gaps.
    pub(super) fn number(&self) -> String {
        match self.numbers.as_slice() {
            [] => String::new(),
            [one] => format!("[{one}]"),
            [first, .., last] if last.abs_diff(*first) + 1 == self.numbers.len() => {
                format!("[{first}-{last}]")
            }
            [first, ..] => format!("[{first}+]"),
        }
    }
}

impl Block {
    /// Our own sentence.
    pub(super) fn text(text: impl Into<String>) -> Self {
        Self::Text(vec![Span::text(text)])
    }
}

/// How much of an entry is shown.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    /// Lines of fields.
    pub(super) lines: usize,
    /// Names in a group.
    pub(super) names: usize,
    /// Names in a group whose changes are critical.
    pub(super) critical_names: usize,
}

impl Extent {
    /// Everything.
    pub(super) const ALL: Self =
        Self { lines: usize::MAX, names: usize::MAX, critical_names: usize::MAX };

    /// The names of a group, and whether they are all.
    pub(super) fn names(self, members: &[&ChangeItem], is_critical: bool) -> (Block, bool) {
        let limit = if is_critical { self.critical_names } else { self.names };
        (
            Block::Names(members.iter().map(|item| item.id.clone()).collect(), limit),
            members.len() <= limit,
        )
    }
}

/// The block of an entry, and whether it leaves nothing out. The lead sentence has already told
/// what the first `told` rules say.
pub(super) fn change(
    entry: &Entry<'_>,
    content: &PageContent,
    mut extent: Extent,
    told: usize,
    style: Style,
) -> (Block, bool) {
    let Entry { members, parts, shared_fields, is_shared } = entry;
    let mut heading = Heading::new(members);
    let first = members.first().filter(|_| !is_shared);
    let mut body = Vec::new();
    if let Some(item) = first {
        let mut line = consequence::effects(item, told..usize::MAX);
        for caveat in &item.caveats {
            line.extend((!line.is_empty()).then(|| Span::text("; ")));
            line.push(caveat.clone());
        }
        body.extend((!line.is_empty()).then_some(Block::Text(line)));
        let has_file = members.len() == 1 && content.draft != Some(super::DraftOf::Input);
        heading.file = content.diffs.paths.get(&item.index).filter(|_| has_file).map(Span::name);
    } else {
        heading.subject.insert(0, Span::text("The same in "));
        heading = Heading {
            action: None,
            state: None,
            flags: Vec::new(),
            is_dangerous: false,
            ..heading
        };
    }
    let fields = parts
        .iter()
        .filter_map(|part| if let Part::Field(field) = part { Some(*field) } else { None });
    let fields: Vec<&FieldView> = fields.collect();
    let mut is_whole = add_fields(&fields, extent.lines, style.detail, &mut body);
    heading.is_folded = !is_whole;
    if *shared_fields > 0 {
        let fields = labels::count(*shared_fields as u64, "field");
        body.push(Block::text(format!("In common with other changes: {fields}.")));
    }
    if members.len() > 1 {
        if style.detail == Detail::Folded
            && (*is_shared || !fields.is_empty() || *shared_fields > 0)
        {
            let is_labels = *is_shared && fields.iter().all(|field| field.is_label());
            extent.names = extent.names.min(if is_labels { MAX_NAMES / 2 } else { 2 * MAX_NAMES });
        }
        let (names, has_all) = extent.names(members, first.is_some_and(|item| item.is_critical()));
        is_whole &= has_all;
        body.push(names);
    }
    if let Some(item) = first {
        body.extend(item.notes.iter().cloned().map(Block::Text));
        if item.has_effect() {
            body.extend(dependents(members, content, style.detail).into_iter().map(Block::Text));
        }
        let why = |reason: &Line| Block::Text([vec![Span::text("Why: ")], reason.clone()].concat());
        body.extend(item.reasons.iter().filter(|_| style.reasons).map(why));
    }
    body.extend(parts.iter().filter_map(|part| match part {
        Part::Field(_) => None,
        Part::Finding(finding) => Some(Block::Finding((*finding).clone())),
        Part::Quote(quote) => Some(Block::Quote((*quote).clone())),
    }));
    (Block::Change(heading, body), is_whole)
}

fn dependents(members: &[&ChangeItem], content: &PageContent, detail: Detail) -> Vec<Line> {
    let gone: BTreeSet<&ResourceId> = members.iter().flat_map(|item| &item.cascade).collect();
    let mut users: BTreeSet<&ResourceId> =
        members.iter().flat_map(|item| &item.dependents).collect();
    // If all changes are in this entry, a user that is named elsewhere is known to be theirs.
    let is_named = |id: &ResourceId| {
        let mut spans = content.remarks.iter().chain([&content.lead.line]).flatten();
        members.len() == content.changes.len()
            && spans.any(|span| matches!(span, Span::Object(one) if one == id))
    };
    let is_explained = |id| members.iter().all(|item| item.names(id, usize::MAX));
    users.retain(|id| !gone.contains(id) && !is_explained(id));
    if users.iter().all(|id| is_named(id)) {
        users.clear();
    }
    change_notes::dependents(&Vec::from_iter(gone), &Vec::from_iter(users), detail)
}

/// Adds fields until they have `room` lines, and returns whether nothing is left out.
fn add_fields(
    fields: &[&FieldView],
    mut room: usize,
    detail: Detail,
    body: &mut Vec<Block>,
) -> bool {
    let mut is_whole = true;
    for (at, field) in fields.iter().enumerate() {
        let left = fields.len() - at;
        if room == 0 {
            body.push(Block::text(format!("and {}", labels::count(left as u64, "more field"))));
            return false;
        }
        if !field.is_text {
            let values = show_values(field, detail);
            is_whole &= values.iter().flatten().all(|value| value.whole.is_none());
            body.push(Block::Field(Untrusted::name(&field.label).to_string(), values));
            room -= 1;
            continue;
        }
        let detail = if text_diff::is_script(field.path.as_str()) { Detail::Full } else { detail };
        let mut texts = [field.before.clone(), field.after.clone()];
        if !texts.iter().flatten().any(|text| text.ends_with('\n')) {
            texts.iter_mut().flatten().for_each(|text| text.push('\n'));
        }
        let [before, after] = texts;
        let mut title = vec![Span::name(&field.label)];
        title.extend(before.is_none().then(|| Span::text(" is added:")));
        title.extend(after.is_none().then(|| Span::text(" is removed:")));
        let mut diff = text_diff::diff_text(title, before.as_deref(), after.as_deref(), detail);
        // A long text leaves some lines for the fields after it.
        let share = room.saturating_sub((left - 1).min(room / 2)).max(4);
        if diff.lines.len() > share {
            (diff.lines, diff.cut) = (fit::shorten(&diff.lines, share, |_| 1), true);
        }
        room = room.saturating_sub(diff.lines.len() + 1);
        is_whole &= !diff.cut;
        body.push(Block::Diff(diff));
    }
    is_whole
}

/// The sanitized old and new value. A folded page excerpts long ones.
pub(super) fn show_values(field: &FieldView, detail: Detail) -> [Option<Excerpt>; 2] {
    let sides = [field.before.as_deref(), field.after.as_deref()];
    let is_long = detail == Detail::Folded && sides.into_iter().flatten().any(excerpt::is_long);
    match sides {
        [Some(before), Some(after)] if is_long => excerpt::pair(before, after).map(Some),
        _ if is_long => sides.map(|side| side.map(excerpt::unpaired)),
        _ => sides
            .map(|side| Some(Excerpt { text: Untrusted::value(side?).to_string(), whole: None })),
    }
}
