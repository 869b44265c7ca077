//! The first sentence of a review: its worst danger, or else its main change.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{ApplyError, Certainty, Class};
use countersign_manifest::document::json::text;
use countersign_manifest::kustomization::split;
use countersign_manifest::object::is_kustomization_name;
use countersign_plan::diff::Side;

use super::comments::without_comment;
use super::edits::Edit;
use super::object::{Description, Mark, ObjectChange, Part, Risk};
use super::places::PlanSet;
use super::plan_changes::PlanChanges;
use super::row_values::only_replacement;
use super::rows::Entry;
use super::{group_by, new_object, refusals, renames};
use crate::built::{self, Story, VersionStep};
use crate::field_change::FieldView;
use crate::labels;
use crate::span::{Line, Span};
use crate::text_diff::{DiffLine, texts_on};
use crate::verb::Verb;
use crate::version_change::{images_of_one_repository, is_version_or_size, short_version};

/// A field with a longer label, or longer values, is left to its row.
const MAX_FIELD_BYTES: usize = 32;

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
    let worst = match error_count {
        // An outage that is certain says more than a deletion about which nothing is known.
        0 if entries.first()?.first.description.risk.word == Some(labels::UNEXAMINED_DELETION) => {
            let outage = position_where(|object| {
                object.description.risk.class == Class::Outage
                    && object.change.certainty == Certainty::Certain
            });
            outage.or(Some(0))
        }
        0 => Some(0),
        _ => {
            let applying = plans_where(plans, |plan| plan.errors.is_empty());
            entries.iter().position(|entry| {
                let Risk { class, word, .. } = entry.first.description.risk;
                let is_known = word != Some(labels::UNEXAMINED_DELETION);
                (class == Class::DataLoss && is_known && !entry.first.is_refused)
                    || (class == Class::Outage && !entry.plans.is_disjoint(&applying))
            })
        }
    };
    let Some(worst) = worst else {
        let errors = || plans.iter().flat_map(|plan| &plan.page.plan.effect.will_not_apply);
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
        let word = if errors().all(ApplyError::is_in_embedded_file) { "BROKEN" } else { REFUSAL };
        let plans = plans_where(plans, |plan| !plan.errors.is_empty());
        return Some((word.to_owned(), Opening { action, brief_action: None, plans, told }));
    };

    let object = entries.get(worst)?.first;
    let risk = &object.description.risk;
    let blocked = position_where(|object| object.description.risk.is_blocked);
    let (word, position) = match (risk.word.filter(|_| risk.class >= Class::Outage), blocked) {
        _ if risk.class == Class::Outage && risk.is_only_possible => {
            ("OUTAGE (possible)".to_owned(), worst)
        }
        (Some(word), _) if object.is_conditional || object.description.verb == Verb::Move => {
            (format!("{word} (possible)"), worst)
        }
        // A deletion is certain, even where its loss is not. But a Secret may hold only what Git has.
        (Some(word @ "DATA-LOSS"), _)
            if risk.is_only_possible
                && (object.description.verb == Verb::Update
                    || object.story == Some(Story::UnknownEffect)
                    || object.change.resource.is_secret()) =>
        {
            (format!("{word} (possible)"), worst)
        }
        (Some(word), _) => (word.to_owned(), worst),
        (None, Some(blocked)) => (REFUSAL.to_owned(), blocked),
        (None, None) => (labels::flag_name(labels::grave_flag(&risk.flags)?).to_uppercase(), worst),
    };
    Some((word, about_one(position, entries)?))
}

/// `chart argo-cd 9.5.0 -> 9.7.1`, if exactly one chart or base gets another version.
pub(super) fn chart_upgrade(
    plans: &[PlanChanges<'_>],
    entries: &[&Entry<'_>],
    edits: &[Edit],
) -> Option<Opening> {
    let mut steps = Vec::new();
    for (position, plan) in plans.iter().enumerate() {
        let mut own = built::version_steps(&plan.page.plan.effect);
        if own.is_empty() {
            own.extend(plan.objects.iter().filter_map(chart_step));
        }
        steps.extend(own.into_iter().map(|step| (step, position)));
    }
    let [(step, upgraded)] = <[_; 1]>::try_from(group_by(steps)).ok()?;
    let VersionStep { noun, name, old, new } = step;
    if name.is_empty() || !is_version_or_size(old) || !is_version_or_size(new) {
        return None;
    }
    let action =
        [vec![Span::text(format!("{noun} ")), Span::name(name)], old_to_new(old, new)].concat();
    // The sentence does not say which objects are the chart's, so it counts none as others. But a chart
    // that is not downloaded has none.
    let has_objects = plans.iter().all(|plan| plan.awaiting_download.is_empty());
    let sets_version =
        |edit: &Edit| texts_on(Side::After, &edit.diff.lines).any(|line| line.contains(new));
    if !has_objects && !edits.iter().all(sets_version) {
        return None;
    }
    let told =
        entries.iter().enumerate().filter(|(_, entry)| has_objects || only_sets(entry.first, new));
    let told = told.map(|(position, _)| position).collect();
    // An Application may be in another cluster than its objects.
    let mut plans = PlanSet::from_iter(upgraded);
    for entry in entries.iter().filter(|entry| entry.id.kind == "Application") {
        if entry.first.description.fields().next().is_some() && only_sets(entry.first, new) {
            plans.extend(&entry.plans);
        }
    }
    Some(Opening { action, brief_action: None, plans, told })
}

/// Whether an object changes in nothing but this version.
fn only_sets(object: &ObjectChange, version: &str) -> bool {
    let mut values =
        object.description.fields().map(|field| field.after.as_deref().unwrap_or_default());
    object.description.verb == Verb::Update && values.all(|value| value.contains(version))
}

/// `tag 1.4 -> 1.5`, if that is all that the edits change.
pub(super) fn replaced_value(edits: &[Edit]) -> Option<Line> {
    let mut replacements = edits.iter().map(|edit| only_replacement(&edit.diff.lines));
    let first = replacements.next()??;
    if replacements.any(|other| other.as_ref() != Some(&first)) {
        return None;
    }
    let [name, old, new] = &first;
    let owners = BTreeSet::from_iter(edits.iter().map(|edit| owner_of_version(name, new, edit)));
    let what = match Vec::from_iter(owners).as_slice() {
        [Some((noun, owner))] => vec![Span::text(*noun), Span::name(*owner)],
        _ => vec![Span::name(short_label(name)?)],
    };
    let tags = [old, new].map(|value| value.split_once("@sha256:").map(|(tag, _)| tag));
    if matches!(tags, [Some(old), Some(new)] if old == new) {
        return Some([vec![Span::text("the digest of ")], what].concat());
    }
    Some([what, short_step(old, new)?].concat())
}

/// The image or chart that a field above a replaced `tag` or `version` names.
fn owner_of_version<'e>(
    key: &str,
    version: &str,
    edit: &'e Edit,
) -> Option<(&'static str, &'e str)> {
    let file_name = split(&edit.path).1;
    let lists_charts = file_name == "Chart.yaml" || is_kustomization_name(file_name);
    let (noun, naming_key) = match key {
        "tag" => ("image ", "repository: "),
        "newTag" => ("image ", "name: "),
        // The target of a patch has a name and a version too, such as `v1`.
        "version" if lists_charts && version.contains('.') => ("chart ", "name: "),
        "version" | "targetRevision" => ("chart ", "chart: "),
        _ => return None,
    };
    let value = fields_above_edit(key, edit)?.find_map(|field| field.strip_prefix(naming_key))?;
    let name = without_comment(value).trim().trim_matches(['"', '\'']).rsplit('/').next()?;
    Some((noun, short_label(name)?))
}

/// The unchanged fields of the mapping that has the replaced `key`, from there upwards.
fn fields_above_edit<'e>(key: &str, edit: &'e Edit) -> Option<impl Iterator<Item = &'e str>> {
    let lines = &edit.diff.lines;
    let (position, indentation) = lines.iter().enumerate().find_map(|(position, line)| {
        let DiffLine::Text(Side::Before, _, old) = line else { return None };
        Some((position, old.split_once(&format!("{key}:"))?.0))
    })?;
    // Above the first field of a list item is another item.
    let mut is_in_item = !indentation.contains('-');
    Some(lines.get(..position)?.iter().rev().map_while(move |line| {
        let DiffLine::Text(Side::Both, _, text) = line else { return None };
        let (start, field) = text.split_at_checked(indentation.len()).filter(|_| is_in_item)?;
        is_in_item = start == indentation;
        start.trim_matches([' ', '-']).is_empty().then_some(field)
    }))
}

/// `changes size 1 -> 2`, if one value passes through different fields, and nothing else changes.
pub(super) fn shared_value(entries: &[&Entry<'_>]) -> Option<Opening> {
    let mut fields = Vec::new();
    for entry in entries {
        let description = &entry.first.description;
        if description.verb != Verb::Update || description.fields().next().is_none() {
            return None;
        }
        fields.extend(description.fields());
    }
    let first = fields.first()?;
    let is_one_value =
        fields.iter().all(|field| field.before == first.before && field.after == first.after);
    // Unrelated switches and counts are often equal.
    let new = first.after.as_deref().filter(|new| new.len() > "false".len())?;
    if !is_one_value || first.is_text || fields.iter().all(|field| field.label == first.label) {
        return None;
    }
    let label = fields.iter().map(|field| &field.label).min_by_key(|label| label.len())?;
    let name = vec![Span::text("changes "), Span::name(short_label(label)?)];
    Some(Opening {
        action: [name, short_step(first.before.as_deref()?, new)?].concat(),
        brief_action: None,
        plans: entries.iter().flat_map(|entry| &entry.plans).copied().collect(),
        told: (0..entries.len()).collect(),
    })
}

/// ` 1.4 -> 1.5`, if both values are short words that differ without their digests.
fn short_step(old: &str, new: &str) -> Option<Line> {
    let [old, new] = [old, new].map(|value| {
        let value = value.trim_matches('"');
        short_version(value.split_once("@sha256:").map_or(value, |(tag, _)| tag))
    });
    let are_words = [&old, &new]
        .iter()
        .all(|value| (1..=MAX_FIELD_BYTES).contains(&value.len()) && !value.contains(' '));
    (are_words && old != new).then(|| old_to_new(&old, &new))
}

/// The chart and its two versions, from the label `helm.sh/chart: NAME-VERSION`.
fn chart_step(object: &ObjectChange) -> Option<VersionStep<'_>> {
    let [old, new] = [&object.change.before, &object.change.after].map(|side| {
        let labels = ["/metadata/labels/helm.sh~1chart", "/metadata/labels/chart"];
        let label = labels.into_iter().map(|at| text(side, at)).find(|label| !label.is_empty())?;
        let mut splits = label
            .match_indices('-')
            .filter_map(|(dash, _)| label.get(..dash).zip(label.get(dash + 1..)));
        splits.find(|(_, version)| is_version_or_size(version) && version.contains('.'))
    });
    let ((name, old), (new_name, new)) = old.zip(new)?;
    (name == new_name && old != new).then_some(VersionStep { noun: "chart", name, old, new })
}

/// `image web 1.4 -> 1.5`, or `3 images change`.
pub(super) fn new_images(entries: &[&Entry<'_>]) -> Option<Opening> {
    let mut uses = Vec::new();
    for (position, entry) in entries.iter().enumerate() {
        let fields = entry.first.description.fields();
        let images = fields
            .filter(|field| field.is_image() && field.before.is_some() && field.after.is_some());
        uses.extend(images.map(|field| (field, position, &entry.plans)));
    }
    let mut told: BTreeSet<usize> = uses.iter().map(|(_, position, _)| *position).collect();
    // A tag in the values of a release is the same change as the image that it renders.
    let is_rendered = |position: usize| {
        entries.get(position).is_some_and(|entry| !built::is_application(&entry.id))
    };
    if uses.iter().any(|(_, position, _)| is_rendered(*position)) {
        uses.retain(|(_, position, _)| is_rendered(*position));
    }
    uses.sort_by_key(|(field, ..)| images_of_one_repository(field).is_none());
    let (first, position, _) = uses.first()?;
    let distinct: BTreeSet<_> = uses
        .iter()
        .filter_map(|(field, position, _)| Some(whole_images(field, entries.get(*position)?.first)))
        .collect();
    // The values of an Application may be a text, whose fields are not known as images.
    if let Some(version) = images_of_one_repository(first).and_then(|[_, new]| new.version) {
        let only_sets_it = |entry: &Entry<'_>| {
            built::is_application(&entry.id)
                && has_uncounted_tag(entry.first)
                && only_sets(entry.first, version)
        };
        told.extend(
            entries.iter().enumerate().filter(|(_, entry)| only_sets_it(entry)).map(|(at, _)| at),
        );
    }
    let names: BTreeSet<_> = uses
        .iter()
        .map(|(field, ..)| images_of_one_repository(field).map(|[old, _]| old.program()))
        .collect();
    let action = match (images_of_one_repository(first), distinct.len()) {
        (Some([old, new]), 1) => {
            let name = vec![Span::text("image "), Span::name(old.program())];
            let step = old.tag.zip(new.tag).and_then(|(old, new)| short_step(old, new));
            [name, step.unwrap_or_else(|| vec![Span::text(" changes")])].concat()
        }
        (Some([old, _]), _) if names.len() == 1 => {
            vec![Span::text("image "), Span::name(old.program()), Span::text(" changes")]
        }
        (None, 1) if uses.len() == 1 => tag_in_values(first, entries.get(*position)?.first)?,
        (None, 1) => return None,
        // A tag in the values of a chart is not counted, so the count would pass for too much.
        _ if entries.iter().any(|entry| has_uncounted_tag(entry.first)) => return None,
        (_, count) => vec![Span::text(format!("{count} images change"))],
    };
    let plans = uses.iter().flat_map(|(.., plans)| plans.iter().copied()).collect();
    Some(Opening { action, brief_action: None, plans, told })
}

/// The old and new value of an image. A tag in the values of a release gets the repository beside it.
fn whole_images(field: &FieldView, object: &ObjectChange) -> [Option<String>; 2] {
    let repository = repository_beside(field, object);
    [&field.before, &field.after].map(|value| match repository {
        Some(repository) => Some(format!("{repository}:{}", value.as_deref()?.trim_matches('"'))),
        None => value.clone(),
    })
}

fn repository_beside<'o>(tag: &FieldView, release: &'o ObjectChange) -> Option<&'o str> {
    let image = release.change.after.pointer(tag.path.as_str().strip_suffix("/tag")?)?;
    image.get("repository")?.as_str()
}

/// `image web 1.4 -> 1.5`, if the values of a release have a repository beside the tag.
fn tag_in_values(tag: &FieldView, release: &ObjectChange) -> Option<Line> {
    // The sentence would pass for all that changes in the release.
    if release.description.fields().count() > 1 {
        return None;
    }
    let name = repository_beside(tag, release)?.rsplit('/').next()?;
    let step = short_step(tag.before.as_deref()?, tag.after.as_deref()?)?;
    Some([vec![Span::text("image "), Span::name(name)], step].concat())
}

/// Whether an image changes in a document that is a text of the object.
fn has_uncounted_tag(object: &ObjectChange) -> bool {
    let mut fields = object.description.fields();
    fields.any(|field| {
        !field.is_image() && [".image", ".tag"].iter().any(|end| field.label.ends_with(end))
    })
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

    let is_update = story.is_none() && object.description.verb == Verb::Update;
    let mut brief_action = is_update.then(|| with_verb("changes "));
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
            // The parts that change make sense only beside the whole name.
            let loses_data = object.description.risk.class == Class::DataLoss;
            brief_action = Some(with_verb(if loses_data { "deletes " } else { "replaces " }));
            let (old, new) = renames::changed_part(&object.id.name, &new.name);
            let renaming =
                vec![Span::text("renaming "), Span::name(old), Span::text(" to "), Span::name(new)];
            [renaming, with_verb(" deletes ")].concat()
        }
        (_, Some(_), _) => with_verb("replaces "),
        (_, None, Verb::Update) => update(object, &name).unwrap_or_else(|| with_verb("changes ")),
        (_, None, Verb::Delete) if object.is_dropped_hook => {
            with_verb(if object.id.kind == "Job" { "stops running " } else { "stops applying " })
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

/// Names the main field that changes, if it is short.
fn update(object: &ObjectChange, name: &Line) -> Option<Line> {
    let field = main_field(&object.description)?;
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
        (None, Some(count)) if field.label == "replicas" && is_version_or_size(count) => {
            [vec![Span::text("scales ")], name.clone(), vec![Span::text(" to "), Span::name(count)]]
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

fn lowercase_verb(mut line: Line) -> Line {
    if let Some(Span::Text(words)) = line.first_mut() {
        words.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
    }
    line
}
