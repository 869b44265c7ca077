//! Says what a plan does in sentences that depend on the plan alone:
//! `Deletes PersistentVolumeClaim shop/data: its bytes go with it; Deployment shop/web still uses it.`

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::effect::{Class, Flag};
use countersign_core::document::ids::ResourceId;
use countersign_core::document::plan::PlanDocument;

use super::built::{self, Story};
use super::change::ChangeItem;
use super::field_change::FieldView;
use super::labels;
use super::span::{Line, Span, plural_of};

/// How many of the rules' explanations a sentence has.
pub(super) const MAX_EFFECTS: usize = 3;
/// A field with a longer label is not named.
const MAX_LABEL_BYTES: usize = 48;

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
    /// The number of the first change.
    pub number: usize,
    /// How many changes it is about.
    pub count: usize,
}

/// The worst consequence, and how many changes there are beside it.
pub(super) fn lead(plan: &PlanDocument, items: &[ChangeItem]) -> Consequence {
    let changes = items.iter().filter(|item| item.has_effect()).count();
    let Some(mut lead) = all(items).next() else {
        let (word, class, line) =
            match (built::lead(&plan.effect), plan.proposal.sources.as_slice()) {
                (Some((class, line)), _) => (labels::class(class), class, line),
                (None, []) => (
                    labels::class(Class::None),
                    Class::None,
                    vec![Span::text("Changes no object.")],
                ),
                (None, [first, others @ ..]) => {
                    ("EDIT", Class::None, edits_without_known_effect(&first.path, others.len()))
                }
            };
        let word = word.to_owned();
        return Consequence { word, class, is_dangerous: false, line, number: 0, count: 0 };
    };
    if let more @ 1.. = changes.saturating_sub(lead.count) {
        let end = lead.line.len().saturating_sub(1);
        lead.line
            .insert(end, Span::text(format!("; {}", labels::count(more as u64, "other change"))));
    }
    lead
}

/// A build that shows no change does not prove that there is none, so this does not claim it.
fn edits_without_known_effect(first: &str, others: usize) -> Line {
    let mut line = vec![Span::text("Edits "), Span::name(first)];
    if others > 0 {
        line.push(Span::text(format!(" and {}", labels::count(others as u64, "other file"))));
    }
    line.push(Span::text(": no effect on an object is known, so read the diff."));
    line
}

/// One consequence for each set of changes that do the same, the worst first.
pub(super) fn all(items: &[ChangeItem]) -> impl Iterator<Item = Consequence> {
    let mut positions = std::collections::HashMap::new();
    let mut groups: BTreeMap<usize, Vec<&ChangeItem>> = BTreeMap::new();
    for item in items.iter().filter(|item| item.has_effect()) {
        let is_labels = !item.fields.is_empty() && item.fields.iter().all(FieldView::is_label);
        let flag = labels::grave_flag(&item.flags);
        let key =
            (item.verb, item.class, item.certainty, flag, &item.effects, is_labels, &item.story);
        groups.entry(*positions.entry(key).or_insert(item.number)).or_default().push(item);
    }
    groups.into_values().filter_map(|group| describe(&group))
}

fn describe(group: &[&ChangeItem]) -> Option<Consequence> {
    let first = *group.first()?;
    let flag = labels::grave_flag(&first.flags);
    let mut line = action(first, group);
    let mut effects = effects(first, 0..MAX_EFFECTS);
    if let Some(flag) = flag.filter(|_| first.effects.is_empty()) {
        let meaning = labels::flag(flag).split_once(" (").map_or("", |(_, meaning)| meaning);
        effects.insert(
            0,
            Span::text(
                meaning.trim_end_matches(')').to_owned()
                    + if effects.is_empty() { "" } else { "; " },
            ),
        );
    }
    line.extend((!effects.is_empty()).then(|| Span::text(": ")));
    line.extend(effects);
    let is_unbuilt =
        matches!(first.story, Some(Story::AtRisk { cause, .. }) if cause.lacks_build());
    if first.class >= Class::Outage && !is_unbuilt {
        line.extend(dependents(first, group));
    }
    line.push(Span::text("."));
    let word = match flag.filter(|_| first.class < Class::Outage) {
        Some(flag) => labels::flag_name(flag).to_uppercase(),
        None => labels::class(first.class).to_owned(),
    };
    let (class, number, count) = (first.class, first.number, group.len());
    Some(Consequence { word, class, is_dangerous: first.is_dangerous(), line, number, count })
}

/// The explanations in `range`, joined. The first of all is followed by its certainty.
pub(super) fn effects(item: &ChangeItem, range: std::ops::Range<usize>) -> Line {
    let certainty = labels::certainty(item.certainty).filter(|_| range.start == 0);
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
    if let Some(line) = built::action(first, &objects) {
        return line;
    }
    if first.verb == "delete" && first.flags.contains(&Flag::EffectUnknown) {
        return [vec![Span::text("Cannot be built or planned, so it may delete ")], objects]
            .concat();
    }
    if let Some(line) = super::version_change::action(group, &objects) {
        return line;
    }
    let shared = main_fields(first);
    let named = |field: &&FieldView| {
        (
            field.label.clone(),
            field.before.is_some(),
            field.after.is_some(),
            plain_value(field).map(str::to_owned),
        )
    };
    let same =
        |item: &&ChangeItem| main_fields(item).iter().map(named).eq(shared.iter().map(named));
    let fields =
        if first.verb == "update" && group.iter().all(same) { shared.as_slice() } else { &[] };
    // The first member of each path, such as `env` or `policy`.
    let mut roots: Vec<&str> =
        fields.iter().filter_map(|field| field.label.split(['.', '[']).next()).collect();
    roots.dedup();
    let around = |verb: &str, label: &str, word: &str| {
        vec![Span::text(verb), Span::name(label), Span::text(word)]
    };
    let start = match (fields, roots.as_slice()) {
        // What a statement gains or loses is a value of the field, and not the field.
        ([field], _)
            if field.label.len() <= MAX_LABEL_BYTES && !field.label.contains("Statement") =>
        {
            match (&field.before, &field.after, plain_value(field)) {
                (.., Some(value)) => {
                    return [
                        around("Sets ", &field.label, " of "),
                        objects,
                        vec![Span::text(format!(" to {value}"))],
                    ]
                    .concat();
                }
                (None, ..) => around("Adds ", &field.label, " to "),
                (_, None, _) => around("Removes ", &field.label, " from "),
                (Some(_), Some(_), None) => around("Changes ", &field.label, " of "),
            }
        }
        (_, [one, other]) if one != other && one.len() + other.len() <= MAX_LABEL_BYTES => {
            [around("Changes ", one, ""), around(" and ", other, " of ")].concat()
        }
        (_, [root, others @ ..]) if (1..=MAX_LABEL_BYTES).contains(&root.len()) => around(
            "Changes ",
            root,
            if others.is_empty() { " of " } else { " and other fields of " },
        ),
        _ => {
            let (initial, rest) = first.verb.split_at_checked(1).unwrap_or_default();
            vec![Span::text(format!("{}{rest}s ", initial.to_uppercase()))]
        }
    };
    [start, objects].concat()
}

/// The fields of a change without the incidental ones, unless it has no others.
fn main_fields(item: &ChangeItem) -> Vec<&FieldView> {
    let has_others = !item.fields.iter().all(FieldView::is_incidental);
    item.fields.iter().filter(|field| !(has_others && field.is_incidental())).collect()
}

/// A new value that is a number or a truth value, and so safe among our own words.
fn plain_value(field: &FieldView) -> Option<&str> {
    field
        .after
        .as_deref()
        .filter(|text| text.parse::<i64>().is_ok() || text.parse::<bool>().is_ok())
}

/// `Service shop/web`, `Service shop/web and Service shop/api`, `Service shop/web and 2 more Services`.
fn name_objects(ids: &[&ResourceId]) -> Line {
    let name = |id: &ResourceId| Span::Object(id.clone());
    match ids {
        [] => Line::new(),
        [one] => vec![name(one)],
        [one, other] => vec![name(one), Span::text(" and "), name(other)],
        [one, others @ ..] => {
            let more = Span::text(format!(" and {} more ", others.len()));
            vec![name(one), more, plural_of(others.iter().copied())]
        }
    }
}

/// `; Deployment shop/web and 2 others still use it`
fn dependents(first: &ChangeItem, group: &[&ChangeItem]) -> Line {
    let gone: BTreeSet<&ResourceId> = group.iter().flat_map(|item| &item.cascade).collect();
    let users =
        group.iter().flat_map(|item| &item.dependents).filter(|id| !gone.contains(id)).collect();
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
