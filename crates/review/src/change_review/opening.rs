//! The first sentence of a review: its worst danger, or else its main change.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{ApplyError, Certainty, Class};
use countersign_manifest::document::json::text;
use countersign_risk::objects::object_fields::is_workload;

use super::object::{Description, Mark, ObjectChange, Part, Risk};
use super::places::PlanSet;
use super::plan_changes::PlanChanges;
use super::releases::release_label;
use super::rows::Entry;
use super::{new_object, refusals, renames};
use crate::built::{self, Story};
use crate::field_change::FieldView;
use crate::labels;
use crate::span::{Line, Span};
use crate::verb::Verb;
use crate::version_change::is_version_or_size;

/// A field with a longer label, or longer values, is left to its row.
pub(super) const MAX_FIELD_BYTES: usize = 32;

/// The first sentence, without its place and full stop.
pub(super) struct Opening {
    pub(super) action: Line,
    /// The action without the field, or the part of a name, that changes.
    pub(super) brief_action: Option<Line>,
    pub(super) plans: PlanSet,
    /// The positions of the entries that it tells of.
    pub(super) told: BTreeSet<usize>,
}

pub(super) fn plans_where(
    plans: &[PlanChanges<'_>],
    holds: impl Fn(&PlanChanges<'_>) -> bool,
) -> PlanSet {
    plans.iter().enumerate().filter(|(_, plan)| holds(plan)).map(|(position, _)| position).collect()
}

/// The word for the worst danger, and the sentence about it. What will not apply has no effects, so
/// only a known loss of data in another object, or an outage in a plan that does apply, matters more.
pub(super) fn danger(
    plans: &[PlanChanges<'_>],
    entries: &[&Entry<'_>],
    error_count: usize,
) -> Option<(String, Opening)> {
    const REFUSAL: &str = "WILL NOT APPLY";
    let position_where =
        |holds: fn(&ObjectChange) -> bool| entries.iter().position(|entry| holds(entry.first));
    let errors = || plans.iter().flat_map(|plan| &plan.page.plan.effect.will_not_apply);
    let only_drops_fields = errors().all(ApplyError::is_dropped_field);
    let has_danger = entries.iter().any(|entry| entry.first.description.risk.is_alarm());
    // An object that only loses an unknown field has all its other effects.
    let worst = match if only_drops_fields && has_danger { 0 } else { error_count } {
        0 if may_be_no_loss(entries.first()?.first) => {
            let outage = position_where(|object| {
                object.description.risk.class == Class::Outage
                    && object.change.certainty == Certainty::Certain
            });
            outage.or(Some(0))
        }
        0 => Some(0),
        _ => {
            let applying = plans_where(plans, |plan| {
                plan.page.plan.effect.will_not_apply.iter().all(ApplyError::is_dropped_field)
            });
            entries.iter().position(|entry| {
                let risk = &entry.first.description.risk;
                let (class, is_known) =
                    (risk.alarming_class(), risk.word != Some(labels::UNEXAMINED_DELETION));
                (class == Some(Class::DataLoss) && is_known && !entry.first.is_refused)
                    || (class == Some(Class::Outage) && !entry.plans.is_disjoint(&applying))
            })
        }
    };
    let Some(worst) = worst else {
        let subjects: BTreeSet<&str> = errors().map(|error| error.change.as_str()).collect();
        let faulty = entries.iter().enumerate().filter(|(_, entry)| {
            entry.first.is_refused || subjects.contains(entry.first.change.id.to_string().as_str())
        });
        let mut told: BTreeSet<usize> = faulty.map(|(position, _)| position).collect();
        // The errors are about values or files, which any of the rows may come from.
        if told.is_empty() {
            let harmless = entries.iter().enumerate();
            let harmless =
                harmless.filter(|(_, entry)| !entry.first.description.risk.is_dangerous());
            told.extend(harmless.map(|(position, _)| position));
        }
        let action = refusals::summary(plans, error_count);
        let refused = plans_where(plans, |plan| {
            plan.page.plan.effect.will_not_apply.iter().any(ApplyError::is_refusal)
        });
        let (word, plans) = if refused.is_empty() {
            let word = if only_drops_fields { "INVALID" } else { "BROKEN" };
            (word, plans_where(plans, |plan| !plan.errors.is_empty()))
        } else {
            (REFUSAL, refused)
        };
        return Some((word.to_owned(), Opening { action, brief_action: None, plans, told }));
    };

    let object = entries.get(worst)?.first;
    let risk = &object.description.risk;
    let blocked = position_where(|object| object.description.risk.is_blocked);
    let (word, position) = match (risk.alarming_class().and(risk.word), blocked) {
        _ if risk.alarming_class() == Some(Class::Outage) && risk.is_only_possible => {
            ("OUTAGE (possible)".to_owned(), worst)
        }
        (Some(word), _) if object.is_conditional || object.description.verb == Verb::Move => {
            (format!("{word} (possible)"), worst)
        }
        (Some(word @ ("DATA-LOSS" | "OUTAGE")), _) if is_doubtful_edit(object) => {
            (format!("{word} (possible)"), worst)
        }
        // A deletion is certain, even where its loss is not. But a Secret may hold only what Git has, and a
        // namespace no data.
        (Some(word @ "DATA-LOSS"), _)
            if risk.is_only_possible
                && (object.story == Some(Story::UnknownEffect)
                    || object.change.resource.is_secret()
                    || object.id.kind == "Namespace") =>
        {
            (format!("{word} (possible)"), worst)
        }
        (Some(word), _) => (word.to_owned(), worst),
        (None, Some(blocked)) => (REFUSAL.to_owned(), blocked),
        (None, None) => {
            let flag = labels::flag_alarm(labels::grave_flag(&risk.flags)?);
            (if object.is_conditional { format!("{flag} (possible)") } else { flag }, worst)
        }
    };
    Some((word, about_one(position, entries)?))
}

fn is_doubtful_edit(object: &ObjectChange) -> bool {
    object.description.verb == Verb::Update && object.change.certainty != Certainty::Certain
}

/// Whether nothing is known about a deletion, or it is of a Secret that a chart can render again. An outage
/// that is certain says more.
fn may_be_no_loss(object: &ObjectChange) -> bool {
    let Risk { word, is_only_possible, .. } = object.description.risk;
    let is_secret_of_chart =
        object.change.resource.is_secret() && release_label(&object.change).is_some();
    word == Some(labels::UNEXAMINED_DELETION) || (is_secret_of_chart && is_only_possible)
}

/// What happens to one object: `deletes Service shop/web`.
pub(super) fn about_one(position: usize, entries: &[&Entry<'_>]) -> Option<Opening> {
    let entry = entries.get(position)?;
    let object = entry.first;
    let mut name = vec![Span::Object(entry.id.clone())];
    let is_lost = matches!(object.description.mark, Mark::Delete | Mark::Replace);
    if let Some(size) = new_object::claimed_size(&object.change).filter(|_| is_lost) {
        name.extend([Span::text(" ("), Span::name(size), Span::text(")")]);
    }
    // Objects that change alike share a row, and a sentence.
    let mut told = BTreeSet::from([position]);
    if object.renamed_to.is_none() {
        // Claims of different sizes have rows of their own.
        let is_same_loss = |other: &Description| {
            is_lost
                && (other.verb, &other.risk) == (object.description.verb, &object.description.risk)
        };
        let is_alike = |other: &Entry<'_>| {
            (&other.plans, &other.first.story) == (&entry.plans, &object.story)
                && other.first.renamed_to.is_none()
                && (other.first.description.is_same_edit(&object.description)
                    || other.first.description.is_same_danger(&object.description)
                    || (other.id.kind == entry.id.kind && is_same_loss(&other.first.description)))
        };
        told.extend(
            entries.iter().enumerate().filter(|(_, other)| is_alike(other)).map(|(at, _)| at),
        );
    }
    if let more @ 1.. = told.len() - 1 {
        name.push(Span::text(format!(" and {more} more")));
    }
    let with_verb = |verb: &str| [vec![Span::text(verb)], name.clone()].concat();
    let story = object.story.as_ref().map(|story| {
        built::action(story, object.description.verb, object.description.risk.class, &name)
    });

    let is_lost_by_renaming = |other: &Entry<'_>| {
        other.plans == entry.plans
            && other.first.renamed_to.is_some()
            && other.first.description.risk.class == Class::DataLoss
    };
    let lost = entries.iter().enumerate().filter(|(_, other)| is_lost_by_renaming(other));
    let lost_by_renaming = BTreeSet::from_iter(lost.map(|(at, _)| at));

    let new_kind = text(&object.change.after, "/kind");
    let is_update = story.is_none() && object.description.verb == Verb::Update;
    let mut brief_action = is_update.then(|| with_verb("changes "));
    let action = match (story, &object.renamed_to, object.description.verb) {
        (Some(action), ..) => lowercase_verb(action),
        (_, Some(new), _) if new.name == object.id.name => [
            with_verb("recreates "),
            vec![Span::text(" in namespace "), Span::name(&new.namespace)],
        ]
        .concat(),
        // Each may be renamed in another way.
        (_, Some(_), _) if lost_by_renaming.len() > 1 && lost_by_renaming.contains(&position) => {
            let more = Span::text(format!(" and {} more", lost_by_renaming.len() - 1));
            told = lost_by_renaming;
            brief_action = None;
            [with_verb("deletes "), vec![more]].concat()
        }
        (_, Some(new), _) if object.description.risk.class >= Class::Outage => {
            let is_renamed = |position: &usize| {
                entries.get(*position).is_some_and(|other| other.first.renamed_to.is_some())
            };
            told.extend((0..entries.len()).filter(is_renamed));
            // The parts that change make sense only beside the whole name.
            let loses_data = object.description.risk.class == Class::DataLoss;
            brief_action = Some(with_verb(if loses_data { "deletes " } else { "replaces " }));
            let (old, new) = renames::changed_part(&object.id.name, &new.name);
            let renaming =
                vec![Span::text("renaming "), Span::name(old), Span::text(" to "), Span::name(new)];
            [renaming, with_verb(" deletes ")].concat()
        }
        (_, Some(_), _) => with_verb("replaces "),
        (_, None, Verb::Update) => {
            // The old values of the others may differ.
            let mut others = told.iter().filter_map(|position| entries.get(*position));
            let is_uniform = others
                .all(|other| other.first.description.fields().eq(object.description.fields()));
            update(object, &name, is_uniform).unwrap_or_else(|| with_verb("changes "))
        }
        (_, None, Verb::Delete) if object.is_dropped_hook => {
            with_verb(if object.id.kind == "Job" { "stops running " } else { "stops applying " })
        }
        (_, None, Verb::Replace)
            if told.len() == 1
                && is_workload(&object.id)
                && new_kind != object.id.kind
                && !new_kind.is_empty() =>
        {
            [with_verb("replaces "), vec![Span::text(" with a "), Span::name(new_kind)]].concat()
        }
        (_, None, Verb::Keep) => with_verb("affects "),
        (_, None, verb) => with_verb(&format!("{}s ", verb.word())),
    };
    Some(Opening { action, brief_action, plans: entry.plans.clone(), told })
}

/// The field that stops all pods, or else the only one that changes.
fn main_field(description: &Description) -> Option<&FieldView> {
    let fields = Vec::from_iter(description.fields());
    let stop = fields
        .iter()
        .copied()
        .find(|field| field.label == "replicas" && field.after.as_deref() == Some("0"));
    if stop.is_some() && description.risk.class == Class::Outage {
        return stop;
    }
    let [field] = fields.as_slice() else { return None };
    let has_more = description.parts.iter().any(|part| matches!(part, Part::Counted(_)));
    (!has_more).then_some(*field)
}

/// Names the main field that changes, if it is short. The objects of `name` may have only their new values
/// in common.
fn update(object: &ObjectChange, name: &Line, is_uniform: bool) -> Option<Line> {
    let field =
        main_field(&object.description).filter(|field| is_uniform || field.label == "replicas")?;
    let label = short_label(&field.label)?;
    let around = |verb: &str, preposition: &str| {
        [vec![Span::text(verb), Span::name(label), Span::text(preposition)], name.clone()].concat()
    };
    Some(match (field.before.as_deref().filter(|_| is_uniform), field.after.as_deref()) {
        (Some(old), Some(new)) if is_version_or_size(old) && is_version_or_size(new) => {
            let start = match field.label.as_str() {
                "replicas" => [vec![Span::text("scales ")], name.clone()].concat(),
                _ => around("changes ", " of "),
            };
            [
                start,
                vec![Span::text(" from "), Span::name(old), Span::text(" to "), Span::name(new)],
            ]
            .concat()
        }
        (None, Some(count)) if field.label == "replicas" && is_version_or_size(count) => {
            [vec![Span::text("scales ")], name.clone(), vec![Span::text(" to "), Span::name(count)]]
                .concat()
        }
        _ if !is_uniform => return None,
        (None, _) => around("adds ", " to "),
        (_, None) => around("removes ", " from "),
        (Some(_), Some(_)) => around("changes ", " of "),
    })
}

/// A long label is cut to its last two members, such as `image.tag`.
pub(super) fn short_label(label: &str) -> Option<&str> {
    if label.len() <= MAX_FIELD_BYTES {
        return Some(label).filter(|label| !label.is_empty());
    }
    let (dot, _) = label.rmatch_indices('.').nth(1)?;
    let end = label.get(dot + 1..)?;
    (end.len() <= MAX_FIELD_BYTES && !end.contains(['[', ']'])).then_some(end)
}

fn lowercase_verb(mut line: Line) -> Line {
    if let Some(Span::Text(words)) = line.first_mut() {
        words.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
    }
    line
}
