//! Says what a plan does in sentences that depend on the plan alone:
//! `Deletes PersistentVolumeClaim shop/data: its bytes go with it; Deployment shop/web still uses it.`

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Class, Flag};

use super::built::{self, Story};
use super::change::ChangeItem;
use super::field_change::FieldView;
use super::span::{Line, Span, plural_of};
use super::{labels, update_summary};

/// How many of the rules' explanations a sentence has.
pub(super) const MAX_EFFECTS: usize = 3;

/// What some changes do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consequence {
    /// Their class, or the flag that is worse than it, in capitals.
    pub word: String,
    /// Their class.
    pub class: Class,
    /// Whether they lose data, cause an outage, or have a flag that is as serious.
    pub is_dangerous: bool,
    /// The sentence.
    pub line: Line,
    /// How many changes it is about.
    pub count: usize,
}

/// One consequence for each set of changes that do the same, the worst first.
pub(super) fn all(items: &[ChangeItem]) -> impl Iterator<Item = Consequence> {
    groups(items).into_iter().filter_map(|group| describe(&group))
}

/// The sets of changes that do the same, the worst first.
pub(super) fn groups(items: &[ChangeItem]) -> Vec<Vec<&ChangeItem>> {
    let mut positions = std::collections::HashMap::new();
    let mut groups: BTreeMap<usize, Vec<&ChangeItem>> = BTreeMap::new();
    for item in items.iter().filter(|item| item.has_effect()) {
        let is_labels = !item.fields.is_empty() && item.fields.iter().all(FieldView::is_label);
        let risk = (item.class, item.certainty, labels::grave_flag(&item.flags), &item.effects);
        let action = (item.verb, is_labels, item.has_image());
        // A build that fails is one event, whatever its objects are.
        let key = (&item.story, (!item.is_unbuilt()).then_some((action, risk)));
        groups.entry(*positions.entry(key).or_insert(item.number)).or_default().push(item);
    }
    groups.into_values().collect()
}

/// The sentence about one of the [`groups`].
pub(super) fn describe(group: &[&ChangeItem]) -> Option<Consequence> {
    let first = *group.first()?;
    let flag = labels::grave_flag(&first.flags);
    let mut line = action(first, group);
    if !first.is_unbuilt() {
        line.extend(explanation(first, flag));
    }
    let lacks_build =
        matches!(first.story, Some(Story::AtRisk { cause, .. }) if cause.lacks_build());
    if first.class >= Class::Outage && !lacks_build {
        line.extend(dependents(first, group));
    }
    line.push(Span::text("."));
    let leading_flag = if first.is_unbuilt() {
        Some(Flag::EffectUnknown)
    } else {
        flag.filter(|_| first.class < Class::Outage)
    };
    let word = leading_flag.map_or(first.class_word, labels::flag_name).to_uppercase();
    let is_dangerous = first.is_dangerous();
    Some(Consequence { word, class: first.class, is_dangerous, line, count: group.len() })
}

/// `: restarts its pods`. If no rule explains a serious flag, its meaning does.
fn explanation(item: &ChangeItem, flag: Option<Flag>) -> Line {
    let mut parts = Vec::new();
    if let Some(flag) = flag.filter(|_| item.effects.is_empty()) {
        let meaning = labels::flag(flag).split_once(" (").map_or("", |(_, meaning)| meaning);
        parts.push(vec![Span::text(meaning.trim_end_matches(')'))]);
    }
    let mut effects = effects(item, 0..MAX_EFFECTS);
    if !effects.is_empty() {
        if item.effects.is_empty() {
            // All there is, is the certainty.
            effects.insert(0, Span::text("its effect is "));
        }
        parts.push(effects);
    }
    let start = Vec::from_iter((!parts.is_empty()).then(|| Span::text(": ")));
    [start, parts.join(&Span::text("; "))].concat()
}

/// The explanations in `range`, joined. The first of all is followed by its certainty.
pub(super) fn effects(item: &ChangeItem, range: std::ops::Range<usize>) -> Line {
    let certainty =
        labels::certainty(item.certainty).filter(|_| range.start == 0 && !item.is_unbuilt());
    let mut line = Line::new();
    for (at, effect) in item.effects.iter().enumerate().take(range.end).skip(range.start) {
        line.extend((!line.is_empty()).then(|| Span::text("; ")));
        line.push(effect.clone());
        line.extend(certainty.filter(|_| at == 0).map(|word| Span::text(format!(" ({word})"))));
    }
    line.extend(certainty.filter(|_| line.is_empty()).map(Span::text));
    line
}

/// `Deletes Service shop/web`, `Sets replicas of Deployment shop/web to 0`.
fn action(first: &ChangeItem, group: &[&ChangeItem]) -> Line {
    let ids: Vec<&ResourceId> = group.iter().map(|item| &item.id).collect();
    let objects = name_objects(&ids);
    if let Some(story) = &first.story {
        return built::action(story, first.verb, first.class, &objects);
    }
    if first.verb == "delete" && first.flags.contains(&Flag::EffectUnknown) {
        return [vec![Span::text("Cannot be built or planned, so it may delete ")], objects]
            .concat();
    }
    if first.verb == "update"
        && let Some(line) = update_summary::action(group, &objects)
    {
        return line;
    }
    let (initial, rest) = first.verb.split_at_checked(1).unwrap_or_default();
    [vec![Span::text(format!("{}{rest}s ", initial.to_uppercase()))], objects].concat()
}

/// `Service shop/web`, `Service shop/web and Service shop/api`, `Service shop/web and 2 more Services`.
fn name_objects(ids: &[&ResourceId]) -> Line {
    let name = |id: &ResourceId| Span::Object(id.clone());
    match ids {
        [] => Line::new(),
        [one] => vec![name(one)],
        [one, other] => vec![name(one), Span::text(" and "), name(other)],
        [one, others @ ..] => {
            let has_one_kind = others.iter().all(|other| other.kind == one.kind);
            let word = if has_one_kind { "more" } else { "other" };
            let more = Span::text(format!(" and {} {word} ", others.len()));
            vec![name(one), more, plural_of(ids.iter().copied())]
        }
    }
}

/// `; Deployment shop/web and 2 others still use it`
fn dependents(first: &ChangeItem, group: &[&ChangeItem]) -> Line {
    let gone: BTreeSet<&ResourceId> = group.iter().flat_map(|item| &item.cascade).collect();
    let users = group.iter().flat_map(|item| &item.dependents);
    let users = users.filter(|id| !gone.contains(id) && !first.names(id, MAX_EFFECTS)).collect();
    let users_do = if first.action == "delete" {
        ["still uses", "still use"]
    } else {
        ["depends on", "depend on"]
    };
    let mut line = Line::new();
    for (ids, [one, many]) in [(&gone, ["is deleted with", "are deleted with"]), (&users, users_do)]
    {
        let Some(id) = ids.first() else { continue };
        let rest = match ids.len() - 1 {
            0 => format!(" {one}"),
            more => format!(" and {} {many}", labels::count(more as u64, "other")),
        };
        let it = if group.len() == 1 { "it" } else { "them" };
        line.extend([
            Span::text("; "),
            Span::Object((*id).clone()),
            Span::text(format!("{rest} {it}")),
        ]);
    }
    line
}
