//! Says once what many changes have in common. Changes that are alike become one entry, and a field,
//! warning or quote that different changes share gets an entry of its own.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::Hash;

use countersign_manifest::document::effect::Class;

use super::Detail;
use super::change::ChangeItem;
use super::field_change::FieldView;
use super::span::plain;
use super::view_model::{FindingView, Quote};

/// How many changes must share something for it to be said once.
const MIN_REPEATS: usize = 3;
/// At most this many sets of changes get an entry for what they share.
const MAX_SHARED_ENTRIES: usize = 8;

/// One thing that is told about a change.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part<'i> {
    Field(&'i FieldView),
    Finding(&'i FindingView),
    Quote(&'i Quote),
}

/// One or more changes, and what is told about each of them.
#[derive(Debug)]
pub(super) struct Entry<'i> {
    pub(super) members: Vec<&'i ChangeItem>,
    pub(super) parts: Vec<Part<'i>>,
    /// How many more fields they have, which a shared entry shows.
    pub(super) shared_fields: usize,
    /// Whether the parts are only what otherwise different changes share.
    pub(super) is_shared: bool,
}

impl Entry<'_> {
    /// Whether it shows a new image.
    pub(super) fn has_image(&self) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::Field(field) if field.is_image()))
    }

    /// Whether most of what it shows is the documentation of definitions.
    pub(super) fn is_documentation(&self) -> bool {
        let is_description =
            |part: &&Part<'_>| matches!(part, Part::Field(field) if field.is_description());
        2 * self.parts.iter().filter(is_description).count() > self.parts.len()
    }
}

/// What makes two parts the same.
#[derive(Clone, PartialEq, Eq, Hash)]
enum PartKey<'i> {
    Field(&'i str, &'i Option<String>, &'i Option<String>),
    Finding(String),
    Quote(&'i Quote),
}

/// The entries in the order of the changes. On a full page, each change has its own.
pub(super) fn entries(items: &[ChangeItem], detail: Detail) -> Vec<Entry<'_>> {
    let mut own: Vec<Vec<(PartKey<'_>, Part<'_>)>> = items.iter().map(parts).collect();
    let entry = |members, parts: &[(PartKey<'_>, _)], shared_fields, is_shared| Entry {
        members,
        parts: parts.iter().map(|(_, part)| *part).collect(),
        shared_fields,
        is_shared,
    };
    if detail == Detail::Full {
        return items
            .iter()
            .zip(&own)
            .map(|(item, parts)| entry(vec![item], parts, 0, false))
            .collect();
    }
    let members = |at: &[usize]| at.iter().filter_map(|at| items.get(*at)).collect::<Vec<_>>();
    let mut placed = Vec::new();
    for (holders, shared) in shared_parts(items, &own) {
        let keys: HashSet<&PartKey<'_>> = shared.iter().map(|(key, _)| key).collect();
        for at in &holders {
            own.get_mut(*at)
                .into_iter()
                .for_each(|parts| parts.retain(|(key, _)| !keys.contains(key)));
        }
        let matters =
            shared.iter().any(|(_, part)| matches!(part, Part::Field(field) if !field.is_label() && !field.is_description()));
        let position = holders.first().copied().filter(|_| matters).unwrap_or(usize::MAX);
        placed.push((position, entry(members(&holders), &shared, 0, true)));
    }
    let shared_fields = |at: usize| {
        let (Some(item), Some(parts)) = (items.get(at), own.get(at)) else { return 0 };
        let all_labels = item.fields.iter().all(FieldView::is_label);
        let counts = |field: &FieldView| all_labels || !field.is_label();
        let kept =
            parts.iter().filter(|(_, part)| matches!(part, Part::Field(field) if counts(field)));
        item.fields.iter().filter(|field| counts(field)).count() - kept.count()
    };
    let keys = items
        .iter()
        .zip(&own)
        .enumerate()
        .map(|(at, (item, parts))| (signature(item, parts), shared_fields(at)));
    for group in group_by(keys) {
        let size = if group.len() < MIN_REPEATS { 1 } else { group.len() };
        for group in group.chunks(size) {
            let Some((at, item, parts)) =
                group.first().and_then(|at| Some((*at, items.get(*at)?, own.get(*at)?)))
            else {
                continue;
            };
            // The shared entries tell all about it.
            let is_told = shared_fields(at) > 0 && parts.is_empty() && is_routine(item);
            placed.extend(
                (!is_told).then(|| (at, entry(members(group), parts, shared_fields(at), false))),
            );
        }
    }
    placed.sort_by_key(|(position, entry)| (*position, entry.is_shared));
    placed.into_iter().map(|(_, entry)| entry).collect()
}

fn is_routine(item: &ChangeItem) -> bool {
    let is_plain = item.effects.is_empty() && item.caveats.is_empty() && item.notes.is_empty();
    is_plain
        && item.verb == "update"
        && item.class <= Class::Mutating
        && item.state.is_none()
        && !item.is_critical()
}

fn parts(item: &ChangeItem) -> Vec<(PartKey<'_>, Part<'_>)> {
    let fields = item
        .fields
        .iter()
        .map(|one| (PartKey::Field(&one.label, &one.before, &one.after), Part::Field(one)));
    let findings = item.said.iter().map(|one| {
        // A message may name the object, as in a hint on what to allow.
        let message = plain(&one.message, Detail::Full).replace(&item.id.to_string(), "\0");
        (
            PartKey::Finding(format!("{} {}\0{message}", one.word, plain(&one.rule, Detail::Full))),
            Part::Finding(one),
        )
    });
    let quotes = item.quotes.iter().map(|one| (PartKey::Quote(one), Part::Quote(one)));
    fields.chain(findings).chain(quotes).collect()
}

/// Everything that is shown of a change, except its name and its dependents.
fn signature<'i>(
    item: &'i ChangeItem,
    parts: &'i [(PartKey<'i>, Part<'i>)],
) -> impl Hash + Eq + use<'i> {
    let ChangeItem { class, certainty, flags, verb, effects, caveats, state, notes, .. } = item;
    let parts: Vec<&PartKey<'_>> = parts.iter().map(|(key, _)| key).collect();
    (class, certainty, flags, verb, effects, caveats, state, notes, parts)
}

/// The positions of equal keys, in the order in which each first occurs.
fn group_by<K: Hash + Eq>(keys: impl Iterator<Item = K>) -> Vec<Vec<usize>> {
    let mut firsts = HashMap::new();
    let mut groups: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (at, key) in keys.enumerate() {
        groups.entry(*firsts.entry(key).or_insert(at)).or_default().push(at);
    }
    groups.into_values().collect()
}

/// Whether a part may be shown away from its change. A denial may not, and of a dangerous change
/// only labels may that no rule is about.
fn may_move(part: Part<'_>, item: &ChangeItem) -> bool {
    match part {
        Part::Field(field) => {
            !(item.is_dangerous() || item.blocks_apply())
                || (field.is_label() && !field.touches(&item.causes))
        }
        Part::Finding(finding) => !matches!(finding.word, "DENY" | "ACCEPTED"),
        Part::Quote(_) => true,
    }
}

type Parts<'i> = Vec<(PartKey<'i>, Part<'i>)>;

/// The largest sets of changes that are not all alike and have parts in common, with those parts.
fn shared_parts<'i>(items: &[ChangeItem], own: &[Parts<'i>]) -> Vec<(Vec<usize>, Parts<'i>)> {
    let mut kinds = vec![0; items.len()];
    for (kind, group) in group_by(items.iter().zip(own).map(|(item, parts)| signature(item, parts)))
        .iter()
        .enumerate()
    {
        for at in group {
            kinds.get_mut(*at).into_iter().for_each(|slot| *slot = kind);
        }
    }
    let mut movable = Vec::new();
    for (at, (item, parts)) in items.iter().zip(own).enumerate() {
        movable
            .extend(parts.iter().filter(|(_, part)| may_move(*part, item)).map(|part| (at, part)));
    }
    let mut sets: BTreeMap<Vec<usize>, Parts<'i>> = BTreeMap::new();
    for group in group_by(movable.iter().map(|(_, (key, _))| key)) {
        let mut holders: Vec<usize> =
            group.iter().filter_map(|at| Some(movable.get(*at)?.0)).collect();
        holders.dedup();
        let is_mixed = holders.windows(2).any(|pair| {
            pair.first().map(|at| kinds.get(*at)) != pair.last().map(|at| kinds.get(*at))
        });
        if holders.len() >= MIN_REPEATS && is_mixed {
            let part =
                group.first().and_then(|at| movable.get(*at)).map(|(_, part)| (*part).clone());
            sets.entry(holders).or_default().extend(part);
        }
    }
    let mut sets: Vec<_> = sets.into_iter().collect();
    sets.sort_by_key(|(holders, parts)| std::cmp::Reverse(holders.len() * parts.len()));
    sets.truncate(MAX_SHARED_ENTRIES);
    sets
}
