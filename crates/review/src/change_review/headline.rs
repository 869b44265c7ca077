//! The first line of a review: the worst or main thing that happens, and where.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Certainty, Class};
use countersign_manifest::document::json::text;
use unicode_width::UnicodeWidthStr as _;

use super::object::{Mark, ObjectChange, Restart};
use super::places::{Placed, Places, PlanSet};
use super::plan_changes::PlanChanges;
use super::rows::Entry;
use super::{ChangeContext, ChangeReview, group_by, new_object, refusals, renames};
use crate::built::{self, VersionStep};
use crate::field_change::FieldView;
use crate::span::{Line, Span, plain};
use crate::version_change::{images_of_one_repository, is_version_or_size};
use crate::{Detail, labels};

/// A sentence that is not needed is left out if the line would be wider than this.
const MAX_COLUMNS: usize = 100;
/// A field with a longer label, or longer values, is left to its row.
const MAX_FIELD_BYTES: usize = 32;

/// The start of a review. It begins with our own words, never with a name.
#[derive(Debug, Default)]
pub(crate) struct Headline {
    /// `DATA-LOSS` and the like, if the change is dangerous.
    pub(crate) alarm: Option<String>,
    /// Goes on from the alarm.
    pub(crate) line: Line,
    /// Why the change will not apply.
    pub(crate) errors: Vec<Placed<Line>>,
}

/// The first line of a review, as plain text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lead {
    /// Whether it begins with an alarm, such as `DATA-LOSS`.
    pub is_dangerous: bool,
    /// What happens. Sanitized, and masked if its review is.
    pub sentence: String,
}

impl ChangeReview<'_> {
    /// The first line, with the first error if the change will not apply.
    pub fn lead(&self) -> Lead {
        let Headline { alarm, line, errors } = &self.headline;
        let mut sentence = alarm.clone().unwrap_or_default() + &plain(line, Detail::Folded);
        if let Some(error) = errors.first() {
            sentence = format!("{sentence} {}", plain(&error.line(), Detail::Folded));
        }
        Lead { is_dangerous: alarm.is_some(), sentence }
    }
}

/// The first sentence, without its place and full stop.
struct Opening {
    action: Line,
    plans: PlanSet,
    /// The positions of the entries that it tells of.
    told: BTreeSet<usize>,
}

pub(crate) fn headline(
    plans: &[PlanChanges<'_>],
    entries: &[Entry<'_>],
    places: &Places,
    context: ChangeContext<'_>,
) -> Headline {
    let entries: Vec<&Entry<'_>> =
        entries.iter().filter(|entry| !entry.first.description.is_silent()).collect();
    let mut errors = places.merge(plans.iter().map(|plan| plan.errors.clone()));
    let broken = plans_where(plans, |plan| plan.page.plan.effect.is_broken());
    if !broken.is_empty() {
        let messages = context.renderer_messages.iter();
        errors.extend(messages.map(|message| Placed::everywhere(vec![Span::prose(message)])));
        let mut line = places.in_sentence(&broken);
        line.push(Span::text(": the change breaks the build."));
        line.extend(also_changes(&entries, &broken, places));
        return Headline { alarm: Some("BROKEN".to_owned()), line, errors };
    }

    let (alarm, opening) = match danger(plans, &entries, errors.len()) {
        Some((word, opening)) => (Some(word), Some(opening)),
        None => (None, chart_upgrade(plans, &entries).or_else(|| new_images(&entries))),
    };
    let Some(opening) = opening.or_else(|| about_one(0, &entries)) else {
        return Headline { line: without_rows(plans, context), ..Headline::default() };
    };
    let gap = gap_sentence(plans, context).unwrap_or_default();
    let room = MAX_COLUMNS.saturating_sub(alarm.as_ref().map_or(0, String::len) + gap.len());
    let place = places.in_sentence(&opening.plans);
    let mut line = match alarm {
        Some(_) => [place, vec![Span::text(": ")], opening.action].concat(),
        None => [capitalize(opening.action), place].concat(),
    };
    line.push(Span::text("."));
    let reach = also_changes(&entries, &opening.plans, places);
    let others = others(&entries, &opening.told).map(|count| vec![Span::text(count)]);
    let count_width = others.as_deref().map_or(0, width);
    let restarts = restarts(&entries).map(|count| vec![Span::text(count)]);

    // These are added as far as they fit.
    let sentences = if alarm.is_some() {
        line.extend(reach);
        let upgrade = chart_upgrade(plans, &entries).map(|upgrade| {
            [vec![Span::text(" ")], capitalize(upgrade.action), vec![Span::text(".")]].concat()
        });
        // Beside a danger, other dangers matter more than restarts.
        vec![upgrade, others, restarts]
    } else {
        // Without one of these two, a part of the change would pass for all of it.
        let needed = if reach.is_empty() { count_width } else { width(&reach) };
        if needed > 0 && width(&line) + needed > room {
            line = count_of_changes(&entries, places);
            vec![restarts]
        } else {
            line.extend(reach);
            let left = room.saturating_sub(width(&line) + count_width);
            vec![restarts.filter(|restarts| width(restarts) <= left), others]
        }
    };
    for sentence in sentences.into_iter().flatten() {
        if width(&line) + width(&sentence) <= room {
            line.extend(sentence);
        }
    }
    line.push(Span::text(gap));
    Headline { alarm, line, errors }
}

fn width(line: &[Span]) -> usize {
    plain(line, Detail::Folded).width()
}

fn plans_of(entries: &[&Entry<'_>]) -> PlanSet {
    entries.iter().flat_map(|entry| &entry.plans).copied().collect()
}

/// ` Also changes dev and staging.`, if the change reaches more than the plans that are `told`.
fn also_changes(entries: &[&Entry<'_>], told: &PlanSet, places: &Places) -> Line {
    let others = places.besides(&plans_of(entries), told);
    if others.is_empty() {
        return others;
    }
    [vec![Span::text(" Also changes ")], others, vec![Span::text(".")]].concat()
}

/// `5 changes in prod and dev.`
fn count_of_changes(entries: &[&Entry<'_>], places: &Places) -> Line {
    let mut line = vec![Span::text(labels::count(entries.len() as u64, "change"))];
    line.extend(places.in_sentence(&plans_of(entries)));
    line.push(Span::text("."));
    line
}

fn plans_where(plans: &[PlanChanges<'_>], holds: impl Fn(&PlanChanges<'_>) -> bool) -> PlanSet {
    plans.iter().enumerate().filter(|(_, plan)| holds(plan)).map(|(position, _)| position).collect()
}

/// The word for the worst danger, and the sentence about it. What will not apply has no effects, so
/// only a loss of data in another object, or an outage in a plan that does apply, matters more.
fn danger(
    plans: &[PlanChanges<'_>],
    entries: &[&Entry<'_>],
    error_count: usize,
) -> Option<(String, Opening)> {
    const REFUSAL: &str = "WILL NOT APPLY";
    let position_where =
        |holds: fn(&ObjectChange) -> bool| entries.iter().position(|entry| holds(entry.first));
    let worst = match error_count {
        0 => Some(0),
        _ => {
            let applying = plans_where(plans, |plan| plan.errors.is_empty());
            entries.iter().position(|entry| {
                let class = entry.first.description.risk.class;
                (class == Class::DataLoss && !entry.first.is_refused)
                    || (class == Class::Outage && !entry.plans.is_disjoint(&applying))
            })
        }
    };
    let Some(worst) = worst else {
        let refused = entries.iter().enumerate().filter(|(_, entry)| entry.first.is_refused);
        let mut told: BTreeSet<usize> = refused.map(|(position, _)| position).collect();
        // The errors are about values or files, which any of the rows may come from.
        if told.is_empty() {
            let harmless = entries.iter().enumerate();
            let harmless =
                harmless.filter(|(_, entry)| !entry.first.description.risk.is_dangerous());
            told.extend(harmless.map(|(position, _)| position));
        }
        let action = refusals::summary(plans, error_count);
        let plans = plans_where(plans, |plan| !plan.errors.is_empty());
        return Some((REFUSAL.to_owned(), Opening { action, plans, told }));
    };

    let object = entries.get(worst)?.first;
    let risk = &object.description.risk;
    let blocked = position_where(|object| object.description.risk.is_blocked);
    let (word, position) = match (risk.word.filter(|_| risk.class >= Class::Outage), blocked) {
        _ if risk.class == Class::Outage && object.change.certainty == Certainty::Possible => {
            ("OUTAGE (possible)".to_owned(), worst)
        }
        (Some(word), _) => (word.to_owned(), worst),
        (None, Some(blocked)) => (REFUSAL.to_owned(), blocked),
        (None, None) => (labels::flag_name(labels::grave_flag(&risk.flags)?).to_uppercase(), worst),
    };
    Some((word, about_one(position, entries)?))
}

/// `chart argo-cd 9.5.0 -> 9.7.1`, if exactly one chart or base gets another version.
fn chart_upgrade(plans: &[PlanChanges<'_>], entries: &[&Entry<'_>]) -> Option<Opening> {
    let mut steps = Vec::new();
    for (position, plan) in plans.iter().enumerate() {
        match built::version_step(&plan.page.plan.effect) {
            Some(VersionStep { noun, name, old, new }) => {
                steps.push(((noun, name, old, new), position))
            }
            None => steps
                .extend(plan.objects.iter().filter_map(chart_step).map(|step| (step, position))),
        }
    }
    let [((noun, name, old, new), plans)] = <[_; 1]>::try_from(group_by(steps)).ok()?;
    let action =
        [vec![Span::text(format!("{noun} ")), Span::name(name)], old_to_new(old, new)].concat();
    // The sentence does not say which objects are the chart's, so it counts none as others.
    Some(Opening { action, plans: PlanSet::from_iter(plans), told: (0..entries.len()).collect() })
}

/// The chart and its two versions, from the label `helm.sh/chart: NAME-VERSION`.
fn chart_step(object: &ObjectChange) -> Option<(&'static str, &str, &str, &str)> {
    let [old, new] = [&object.change.before, &object.change.after].map(|side| {
        let label = text(side, "/metadata/labels/helm.sh~1chart");
        let mut splits = label
            .match_indices('-')
            .filter_map(|(dash, _)| label.get(..dash).zip(label.get(dash + 1..)));
        splits.find(|(_, version)| is_version_or_size(version) && version.contains('.'))
    });
    let ((name, old), (new_name, new)) = old.zip(new)?;
    (name == new_name && old != new).then_some(("chart", name, old, new))
}

/// `image web 1.4 -> 1.5`, or `3 images change`.
fn new_images(entries: &[&Entry<'_>]) -> Option<Opening> {
    let mut uses = Vec::new();
    for (position, entry) in entries.iter().enumerate() {
        let fields = entry.first.description.fields();
        let images = fields
            .filter(|field| field.is_image() && field.before.is_some() && field.after.is_some());
        uses.extend(images.map(|field| (field, position, &entry.plans)));
    }
    let told: BTreeSet<usize> = uses.iter().map(|(_, position, _)| *position).collect();
    // A tag in the values of a release is the same change as the image that it renders.
    let is_rendered = |position: usize| {
        entries.get(position).is_some_and(|entry| !built::is_application(&entry.id))
    };
    if uses.iter().any(|(_, position, _)| is_rendered(*position)) {
        uses.retain(|(_, position, _)| is_rendered(*position));
    }
    let (first, ..) = uses.first()?;
    let distinct: BTreeSet<_> =
        uses.iter().map(|(field, ..)| (&field.before, &field.after)).collect();
    let names: BTreeSet<_> = uses
        .iter()
        .map(|(field, ..)| images_of_one_repository(field).map(|[old, _]| old.program()))
        .collect();
    let action = match (images_of_one_repository(first), distinct.len()) {
        (Some([old, new]), 1) => {
            let name = vec![Span::text("image "), Span::name(old.program())];
            match old.tag.zip(new.tag) {
                Some((old, new)) if old != new && old.len().max(new.len()) <= MAX_FIELD_BYTES => {
                    [name, old_to_new(old, new)].concat()
                }
                Some(_) | None => [name, vec![Span::text(" changes")]].concat(),
            }
        }
        (Some([old, _]), _) if names.len() == 1 => {
            vec![Span::text("image "), Span::name(old.program()), Span::text(" changes")]
        }
        (None, 1) => return None,
        (_, count) => vec![Span::text(format!("{count} images change"))],
    };
    let plans = uses.iter().flat_map(|(.., plans)| plans.iter().copied()).collect();
    Some(Opening { action, plans, told })
}

/// What happens to one object: `deletes Service shop/web`.
fn about_one(position: usize, entries: &[&Entry<'_>]) -> Option<Opening> {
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
        let is_alike = |other: &Entry<'_>| {
            (&other.plans, &other.first.story) == (&entry.plans, &object.story)
                && other.first.renamed_to.is_none()
                && other.first.description == object.description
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

    let action = match (story, &object.renamed_to, object.description.verb) {
        (Some(action), ..) => lowercase_verb(action),
        (_, Some(new), _) if new.name == object.id.name => [
            with_verb("recreates "),
            vec![Span::text(" in namespace "), Span::name(&new.namespace)],
        ]
        .concat(),
        (_, Some(new), _) if object.description.risk.class >= Class::Outage => {
            let is_renamed = |position: &usize| {
                entries.get(*position).is_some_and(|other| other.first.renamed_to.is_some())
            };
            told.extend((0..entries.len()).filter(is_renamed));
            let (old, new) = renames::changed_part(&object.id.name, &new.name);
            let renaming =
                vec![Span::text("renaming "), Span::name(old), Span::text(" to "), Span::name(new)];
            [renaming, with_verb(" deletes ")].concat()
        }
        (_, Some(_), _) => with_verb("replaces "),
        (_, None, "update") => update(object, &name).unwrap_or_else(|| with_verb("changes ")),
        (_, None, "keep") => with_verb("affects "),
        (_, None, verb) => with_verb(&format!("{verb}s ")),
    };
    Some(Opening { action, plans: entry.plans.clone(), told })
}

/// Names the only field that changes, if it is short.
fn update(object: &ObjectChange, name: &Line) -> Option<Line> {
    let fields: Vec<&FieldView> = object.description.fields().collect();
    let [field] = fields.as_slice() else { return None };
    let label = short_label(&field.label)?;
    let around = |verb: &str, preposition: &str| {
        [vec![Span::text(verb), Span::name(label), Span::text(preposition)], name.clone()].concat()
    };
    Some(match (field.before.as_deref(), field.after.as_deref()) {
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
        (None, _) => around("adds ", " to "),
        (_, None) => around("removes ", " from "),
        (Some(_), Some(_)) => around("changes ", " of "),
    })
}

/// A long label is cut to its last two members, such as `image.tag`.
fn short_label(label: &str) -> Option<&str> {
    if label.len() <= MAX_FIELD_BYTES {
        return Some(label).filter(|label| !label.is_empty());
    }
    let (dot, _) = label.rmatch_indices('.').nth(1)?;
    let end = label.get(dot + 1..)?;
    (end.len() <= MAX_FIELD_BYTES && !end.contains(['[', ']'])).then_some(end)
}

fn old_to_new(old: &str, new: &str) -> Line {
    vec![Span::text(" "), Span::name(old), Span::text(" -> "), Span::name(new)]
}

fn capitalize(mut line: Line) -> Line {
    if let Some(Span::Text(words)) = line.first_mut() {
        words.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    }
    line
}

fn lowercase_verb(mut line: Line) -> Line {
    if let Some(Span::Text(words)) = line.first_mut() {
        words.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
    }
    line
}

/// ` 7 workloads restart; 2 have one pod and go down.`
fn restarts(entries: &[&Entry<'_>]) -> Option<String> {
    let count = |kinds: &[Restart]| {
        let restarted =
            entries.iter().filter(|entry| kinds.contains(&entry.first.description.restart));
        restarted.map(|entry| &entry.id).collect::<BTreeSet<_>>().len()
    };
    Some(match (count(&[Restart::Rolling, Restart::OnlyPod]), count(&[Restart::OnlyPod])) {
        (0, _) => return None,
        (1, 0) => " 1 workload restarts.".to_owned(),
        (1, _) => " 1 workload restarts, with downtime.".to_owned(),
        (all, 0) => format!(" {all} workloads restart."),
        (all, down) => format!(" {all} workloads restart, {down} with downtime."),
    })
}

/// ` 6 more changes, 2 dangerous.`
fn others(entries: &[&Entry<'_>], told: &BTreeSet<usize>) -> Option<String> {
    let others = || entries.iter().enumerate().filter(|(position, _)| !told.contains(position));
    let count = labels::count(others().count() as u64, "more change");
    others().next()?;
    match others().filter(|(_, entry)| entry.first.description.risk.is_dangerous()).count() {
        0 => Some(format!(" {count}.")),
        dangerous => Some(format!(" {count}, {dangerous} dangerous.")),
    }
}

fn gap_sentence(plans: &[PlanChanges<'_>], context: ChangeContext<'_>) -> Option<String> {
    let has_unread = plans.iter().any(|plan| plan.first_unread.is_some());
    let sentence = context.gap_summary.or(has_unread.then_some("A part was not built."))?;
    Some(format!(" {sentence}"))
}

/// Never claims that nothing changes if a part was not read.
fn without_rows(plans: &[PlanChanges<'_>], context: ChangeContext<'_>) -> Line {
    let subject = Span::explanation(context.subject);
    if let Some(name) = plans.iter().find_map(|plan| plan.first_unread.clone()) {
        return vec![
            Span::text("The effect is unknown: "),
            name,
            Span::text(" could not be built."),
        ];
    }
    if let Some(summary) = context.gap_summary {
        return vec![Span::text("No review of "), subject, Span::text(format!(". {summary}"))];
    }
    let has_noise =
        plans.iter().flat_map(|plan| &plan.objects).any(|object| !object.omitted.is_empty());
    let has_varying_values =
        plans.iter().flat_map(|plan| &plan.objects).any(|object| object.has_varying_values);
    if has_varying_values && !has_noise {
        return vec![Span::text("No value that can be compared changes.")];
    }
    match (has_noise, plans.is_empty()) {
        (true, _) => {
            vec![Span::text("Only version labels, checksums, defaults or empty fields change.")]
        }
        (false, true) => vec![Span::text("No object changes in "), subject, Span::text(".")],
        (false, false) => vec![Span::text("No built object shows what the edits do.")],
    }
}
