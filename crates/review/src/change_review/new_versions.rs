//! The first sentence of a review, if a chart, an image or another value gets a new version.

use std::collections::BTreeSet;

use countersign_manifest::document::json::text;
use countersign_manifest::kustomization::split;
use countersign_manifest::object::is_kustomization_name;
use countersign_plan::diff::Side;

use super::assignments::only_replacement;
use super::comments::without_comment;
use super::edits::Edit;
use super::group_by;
use super::headline_width::width;
use super::object::ObjectChange;
use super::opening::{MAX_FIELD_BYTES, Opening, short_label};
use super::places::PlanSet;
use super::plan_changes::PlanChanges;
use super::rows::Entry;
use crate::built::{self, VersionStep};
use crate::field_change::FieldView;
use crate::span::{Line, Span};
use crate::text_diff::{DiffLine, texts_on};
use crate::verb::Verb;
use crate::version_change::{images_of_one_repository, is_version_or_size, short_version};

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
        if own.is_empty() {
            own.extend(plan.objects.iter().filter_map(step_of_template));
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
    let has_objects = plans.iter().all(|plan| plan.awaiting_download.is_empty())
        && entries.iter().any(|entry| entry.id.kind != "ApplicationSet");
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

/// ` Chart web 1.4 -> 1.5.`, without the name if that does not fit.
pub(super) fn beside_alarm(upgrade: Line, room: usize) -> Line {
    let mut line = [vec![Span::text(" ")], upgrade, vec![Span::text(".")]].concat();
    let name = line.iter().position(|span| !matches!(span, Span::Text(_)));
    let has_versions = line.contains(&Span::text(" -> "));
    if let Some(name) = name.filter(|_| has_versions && width(&line) > room) {
        // With the blank that follows it.
        line.drain(name..=name + 1);
    }
    line
}

/// Whether an object changes in nothing but this version, and the digest that pins it.
fn only_sets(object: &ObjectChange, version: &str) -> bool {
    let fields = object.description.fields();
    let (digests, others): (Vec<_>, Vec<_>) =
        fields.partition(|field| field.path.as_str() == "/spec/ref/digest");
    let has_version =
        |field: &&FieldView| field.after.as_ref().is_some_and(|new| new.contains(version));
    object.description.verb == Verb::Update
        && others.iter().all(has_version)
        && (digests.is_empty() || !others.is_empty())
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
    let brief = [name, short_step(first.before.as_deref()?, new)?].concat();
    let names = BTreeSet::from_iter(entries.iter().map(|entry| &entry.id.name));
    let owner = match Vec::from_iter(names).as_slice() {
        [only] => vec![Span::text(" for "), Span::name(*only)],
        _ => Line::new(),
    };
    Some(Opening {
        action: [brief.clone(), owner].concat(),
        brief_action: Some(brief),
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

/// The chart of an ApplicationSet, for a set whose applications could not be generated.
fn step_of_template(object: &ObjectChange) -> Option<VersionStep<'_>> {
    let [(name, old), (new_name, new)] = [&object.change.before, &object.change.after].map(|set| {
        let field = |name: &str| text(set, &format!("/spec/template/spec/source/{name}"));
        (field("chart"), field("targetRevision"))
    });
    let is_upgrade = !name.is_empty() && name == new_name && old != new;
    is_upgrade.then_some(VersionStep { noun: "chart", name, old, new })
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
    let (first, ..) = uses.first()?;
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
    let mut brief_action = None;
    let action = match (images_of_one_repository(first), distinct.len()) {
        (Some([old, new]), 1) => {
            let name = vec![Span::text("image "), Span::name(old.program())];
            let step = old.tag.zip(new.tag).and_then(|(old, new)| short_step(old, new));
            brief_action = step
                .as_ref()
                .and_then(|step| step.last())
                .map(|tag| [name.clone(), vec![Span::text(" gets tag "), tag.clone()]].concat());
            [name, step.unwrap_or_else(|| vec![Span::text(" changes")])].concat()
        }
        (Some([old, _]), _) if names.len() == 1 => {
            vec![Span::text("image "), Span::name(old.program()), Span::text(" changes")]
        }
        (None, 1) => {
            let mut lines = uses
                .iter()
                .map(|(tag, position, _)| tag_in_values(tag, entries.get(*position)?.first));
            let line = lines.next()??;
            lines.all(|other| other.as_ref() == Some(&line)).then_some(line)?
        }
        // A tag in the values of a chart is not counted, so the count would pass for too much.
        _ if entries.iter().any(|entry| has_uncounted_tag(entry.first)) => return None,
        (_, count) => vec![Span::text(format!("{count} images change"))],
    };
    let plans = uses.iter().flat_map(|(.., plans)| plans.iter().copied()).collect();
    Some(Opening { action, brief_action, plans, told })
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

/// Whether an image changes in a document that is a text of the object, or in its list of `images`.
fn has_uncounted_tag(object: &ObjectChange) -> bool {
    let mut fields = object.description.fields();
    fields.any(|field| {
        !field.is_image()
            && [".image", ".tag", ".newTag"].iter().any(|end| field.label.ends_with(end))
    })
}

fn old_to_new(old: &str, new: &str) -> Line {
    vec![Span::text(" "), Span::name(old), Span::text(" -> "), Span::name(new)]
}
