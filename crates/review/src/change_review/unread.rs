//! Tells of the parts of a plan that could not be built. Policies count their objects as deleted,
//! and a review must not read as if they were.

use std::collections::{BTreeSet, HashMap};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::build_gap::{BuildGap, GapCause, explain_reason};
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Class, Effect, Flag};
use countersign_manifest::document::json::text;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::root_module::MODULE_GROUP;
use countersign_manifest::object::group_of;
use countersign_risk::rules::pattern::items;
use serde_json::Value;

use super::noise::Omission;
use super::object::{ObjectChange, Part, Risk};
use super::plan_changes::PlanChanges;
use super::{ChangeContext, group_by};
use crate::built::{Story, parse_subject};
use crate::change::ChangeItem;
use crate::span::short_id;
use crate::span::{Line, Span, comma_list};
use crate::verb::Verb;
use crate::{Detail, DraftOf, Page, labels, unbuilt};

/// Whether an item stands for a gap, and not for a known change.
pub(super) fn is_unread(page: &Page<'_>, item: &ChangeItem) -> bool {
    is_application(item) || is_missing(page, item)
}

/// An application that cannot be built. One that is also uninstalled is a known change.
fn is_application(item: &ChangeItem) -> bool {
    item.story == Some(Story::UnknownEffect) && item.class < Class::DataLoss
}

/// An object that is only missing from the new side because that does not build.
/// A plan has such objects so that breaking a build never needs fewer approvers.
fn is_missing(page: &Page<'_>, item: &ChangeItem) -> bool {
    let effect = &page.plan.effect;
    let Some(change) = effect.changes.get(item.index) else { return false };
    let is_of_source_text = effect.target.source_scope().is_some()
        && change.after.is_null()
        && change.flags.contains(&Flag::EffectUnknown)
        && change.id.group != edited_file::GROUP;
    let is_of_unplanned_module = is_of_source_text && change.id.group == MODULE_GROUP;
    item.is_unbuilt()
        || is_of_unplanned_module
        || ((is_of_source_text || unbuilt::is_unbuilt(effect, change))
            && (page.draft == Some(DraftOf::UnbuiltTarget) || effect.is_broken()))
}

/// The record of an uninstall needs no row if the edit of its release has one with that alarm.
pub(super) fn drop_repeated_uninstalls(objects: &mut Vec<ObjectChange>) {
    let is_record = |object: &ObjectChange| object.story == Some(Story::UnknownEffect);
    let lost_release = |object: &ObjectChange| {
        (object.id.kind == "HelmRelease" && object.description.risk.class == Class::DataLoss)
            .then(|| (object.id.namespace.clone(), object.id.name.clone()))
    };
    let edited = objects.iter().filter(|object| !is_record(object));
    let told = BTreeSet::from_iter(edited.filter_map(lost_release));
    objects.retain(|object| {
        !is_record(object) || lost_release(object).is_none_or(|release| !told.contains(&release))
    });
}

/// The application or folder that the headline names.
pub(super) fn first_name(effect: &Effect, items: &[ChangeItem]) -> Option<Span> {
    let application = items.iter().find(|item| is_application(item));
    let name = application.map(|item| Span::Object(item.id.clone()));
    let name = name.or_else(|| unbuilt::applications(effect)?.into_iter().next());
    name.or_else(|| (!effect.target.unbuilt_reason().is_empty()).then(|| Span::text("a target")))
}

/// One line for each reason why something was not built, and one for the missing objects.
pub(super) fn lines(
    plan: &PlanDocument,
    items: &[ChangeItem],
    context: ChangeContext<'_>,
) -> Vec<Line> {
    let effect = &plan.effect;
    let mut lines = Vec::new();
    // The error of a broken build is told already.
    if !effect.is_broken() {
        let applications = items.iter().filter(|item| is_application(item));
        let reasons = applications.filter_map(|item| {
            let record = effect.changes.get(item.index)?;
            let start = if is_only_unset_variables(record) {
                "May not apply: "
            } else if is_only_conflict(record) {
                "Conflict: "
            } else if BuildGap::of(&record.before, &record.after).only_lacks_values() {
                "Values unknown: "
            } else {
                "Not rendered: "
            };
            Some(((start, reason_of(effect, item, context)?), &item.id))
        });
        for ((start, reason), mut ids) in group_by(reasons) {
            ids.sort();
            ids.dedup();
            let mut line = vec![Span::text(start)];
            line.extend(comma_list(&ids, context.detail, |id| Span::Object((*id).clone())));
            line.extend(reason);
            lines.push(line);
        }
        if let Some(gap) = BuildGap::of_target(&effect.target)
            && !gap.reasons_beyond(&[]).is_empty()
        {
            lines.push(vec![
                Span::text("Not rendered: target "),
                Span::name(plan.proposal.target.as_str()),
                Span::text(": "),
                Span::prose(explain_reason(gap.reason)),
            ]);
        }
    }
    let notes = items.iter().filter(|item| is_application(item)).flat_map(|item| &item.notes);
    lines.extend(notes.cloned());

    let missing: Vec<_> =
        items.iter().filter(|item| !is_application(item)).map(|item| &item.id).collect();
    if !missing.is_empty() {
        let objects = labels::count(missing.len() as u64, "object");
        let text = format!(
            "Not rendered: {objects}, which classes and policies count as deleted to be safe"
        );
        let mut line = vec![Span::text(text)];
        // What a module has is hard to tell from its name, unlike what an application has.
        if context.detail == Detail::Full || missing.iter().any(|id| id.group == MODULE_GROUP) {
            line.push(Span::text(": "));
            line.extend(comma_list(&missing, context.detail, |id| Span::Object((*id).clone())));
        }
        lines.push(line);
    }
    lines
}

/// The edited plain files that define an object which another edited file has too, each with that object.
/// A plan has only one definition as the object, and the others as the content of their files.
pub fn further_definitions(effect: &Effect) -> Vec<(String, &ResourceId)> {
    let objects = effect.changes.iter().map(|change| &change.id);
    let by_name: HashMap<_, _> =
        group_by(objects.map(|id| ([id.kind.as_str(), &id.name], id))).into_iter().collect();
    let defined_by = |document: &Value| {
        let namesakes =
            by_name.get(&[text(document, "/kind"), text(document, "/metadata/name")])?;
        let namespace = text(document, "/metadata/namespace");
        namesakes.iter().copied().find(|id| {
            id.group == group_of(text(document, "/apiVersion"))
                && (namespace.is_empty() || id.namespace.is_empty() || id.namespace == namespace)
        })
    };
    let find = |change: &Change| {
        let path = edited_file::path_of(&change.id)?;
        let id = items(change.after.get("content")?).iter().find_map(defined_by)?;
        Some((effect.target.path_in_project(&path), id))
    };
    let is_plain = effect.target.unrendered_folder().is_some();
    effect.changes.iter().filter(|_| is_plain).filter_map(find).collect()
}

/// The gaps of the old side that the change closes or narrows, and not by deleting their applications.
fn closed_gaps(effect: &Effect) -> impl Iterator<Item = BuildGap<'_>> {
    let records = effect.gap_records();
    let of_applications = records.filter_map(move |record| {
        let gap = BuildGap::of_side(&record.before);
        let mut deleted = effect.changes.iter().filter(|change| change.after.is_null());
        // An object with several definitions was rendered.
        let is_closed = gap.cause != Some(GapCause::Conflict)
            && BuildGap::trend(record).is_lt()
            && !deleted.any(|application| gap.is_about(&application.id));
        is_closed.then_some(gap)
    });
    of_applications.chain(BuildGap::of_target(&effect.target).filter(BuildGap::is_only_before))
}

/// Whether a part is rendered only after the change. A plan has its objects as new ones, and does
/// not tell them from those that are.
pub(super) fn lacks_old_side(effect: &Effect) -> bool {
    closed_gaps(effect).next().is_some()
}

/// The mistakes that kept applications from being built, and that the change mends.
pub(super) fn mended_gaps(effect: &Effect) -> impl Iterator<Item = BuildGap<'_>> {
    closed_gaps(effect).filter(|gap| gap.is_mistake() && !gap.awaits_download())
}

/// Whether all gaps are variables of Flux without a value. The objects are rendered with empty ones.
pub(super) fn only_lacks_variables(effect: &Effect) -> bool {
    effect.gap_records().next().is_some() && effect.gap_records().all(is_only_unset_variables)
}

/// Whether everything was rendered, but some objects have several definitions.
pub(super) fn only_has_conflicts(effect: &Effect) -> bool {
    effect.gap_records().next().is_some() && effect.gap_records().all(is_only_conflict)
}

fn is_only_conflict(record: &Change) -> bool {
    BuildGap::of(&record.before, &record.after).has_only(GapCause::Conflict)
}

/// Whether an ApplicationSet was not rendered. It is bound to all that its Applications might read.
pub(super) fn has_unknown_set(effect: &Effect) -> bool {
    effect.gap_records().any(|record| {
        let application = BuildGap::of(&record.before, &record.after).application;
        parse_subject(application).is_some_and(|id| id.kind == "ApplicationSet")
    })
}

/// Whether the record of a gap is about nothing but such variables, on both sides.
pub fn is_only_unset_variables(record: &Change) -> bool {
    let mut sides = [&record.before, &record.after].into_iter().filter(|side| !side.is_null());
    !record.after.is_null()
        && sides.all(|side| BuildGap::of_side(side).has_only(GapCause::UnsetVariable))
}

/// Whether the files of an application were broken before the change, and none are after it.
pub(super) fn repairs_build(effect: &Effect) -> bool {
    let mut records = effect.gap_records();
    mended_gaps(effect).next().is_some()
        && !records.any(|record| BuildGap::of_side(&record.after).is_mistake())
}

/// The same for the files of the entry point itself.
pub(super) fn repairs_entry_point(effect: &Effect) -> bool {
    closed_gaps(effect).any(|gap| gap.is_mistake() && gap.application == "the entry point")
}

/// Whether each application with broken files had such files before the change too.
pub(super) fn was_broken_before(effect: &Effect) -> bool {
    let records = effect.gap_records();
    let mut broken =
        records.filter(|record| BuildGap::of_side(&record.after).is_mistake()).peekable();
    let failed_before = |application: &str| {
        let mut old = effect.gap_records().map(|record| BuildGap::of_side(&record.before));
        old.any(|gap| gap.application == application && gap.is_mistake())
    };
    let mut subjects = effect.build_errors().map(|error| error.subject.as_str());
    broken.peek().is_some()
        && subjects.all(|subject| parse_subject(subject).is_none() || failed_before(subject))
        && broken
            .map(|record| BuildGap::of_side(&record.before))
            .all(|old| old.is_mistake() && !old.awaits_download())
}

/// Whether only applications that the change adds fail. After a rename, their errors may be old ones.
pub(super) fn fails_only_in_new_applications(effect: &Effect) -> bool {
    let added = effect.changes.iter().filter(|change| change.before.is_null());
    let added = BTreeSet::from_iter(added.map(|change| short_id(&change.id)));
    let mut applications = effect.build_errors().map(|error| parse_subject(&error.subject));
    applications.all(|application| application.is_some_and(|id| added.contains(&id)))
}

/// Takes out the definitions that a plan with a new gap leaves behind, and names them in a line. A chart
/// that is not rendered gives up none, and the plan does not say whose they are.
pub(super) fn take_kept_definitions(
    effect: &Effect,
    items: &mut Vec<ChangeItem>,
    detail: Detail,
) -> Option<Line> {
    let opens_gap = effect.gap_records().any(|record| BuildGap::trend(record).is_gt());
    if !effect.is_broken() && !opens_gap {
        return None;
    }
    let kept = Vec::from_iter(items.extract_if(.., |item| {
        item.verb == Verb::Leave && item.id.kind == "CustomResourceDefinition"
    }));
    let mut line = vec![Span::text("Not rendered, and not deleted: ")];
    line.extend(comma_list(&kept, detail, |item| Span::Object(item.id.clone())));
    (!kept.is_empty()).then_some(line)
}

/// Takes out the objects that may only seem new, and counts them. Who signs has to accept them as
/// new, so only a draft leaves them out.
pub(super) fn take_uncompared(
    page: &Page<'_>,
    items: &mut Vec<ChangeItem>,
    detail: Detail,
) -> usize {
    let count = items.len();
    if page.draft.is_some() && detail == Detail::Folded && lacks_old_side(&page.plan.effect) {
        items.retain(|item| {
            let seems_new = item.verb == Verb::Create && item.id.group != edited_file::GROUP;
            // A dangerous object may really be new.
            !seems_new || item.is_refused || Risk::of(item, false).is_dangerous()
        });
    }
    count - items.len()
}

/// Leaves only the danger of each object that may not be new. Their bodies would bury the edit.
pub(super) fn fold_bodies(objects: &mut [ObjectChange]) {
    for ObjectChange { description, omitted, .. } in objects {
        if description.verb == Verb::Create && !description.is_file {
            description.parts.retain(|part| !matches!(part, Part::Field(_)));
            omitted.insert(Omission::Body, 1);
        }
    }
}

/// Says that objects may seem new only because the old side was not rendered.
pub(super) fn uncompared_note(
    effect: &Effect,
    items: &[ChangeItem],
    uncompared: usize,
) -> Option<Line> {
    let text = if uncompared > 0 {
        let objects = labels::count(uncompared as u64, "object");
        let old_mistake =
            closed_gaps(effect).filter(BuildGap::is_mistake).find_map(|gap| gap.cause);
        let remedy = match old_mistake {
            _ if repairs_build(effect) => {
                " To compare them, give `diff` a range that starts before the build broke."
                    .to_owned()
            }
            // A missing download can be the reason, so this is not called a repair.
            Some(cause) => format!(" Without this change, {}.", cause.describe()),
            None => String::new(),
        };
        format!(
            "Not compared: {objects}, which classes and policies count as new (--full shows them). Any new object may exist already.{remedy}"
        )
    } else if lacks_old_side(effect) && items.iter().any(|item| item.verb == Verb::Create) {
        "Not compared: a part was not rendered before this change, so any new object may exist already."
            .to_owned()
    } else {
        return None;
    };
    Some(vec![Span::text(text)])
}

/// Whether the record of a gap lacks a download on both sides, and the renderer fails on what is left.
/// Its message then says nothing about the edit.
pub fn fails_without_download(record: &Change) -> bool {
    [&record.before, &record.after].into_iter().all(|side| {
        let gap = BuildGap::of_side(side);
        gap.cause == Some(GapCause::RendererFailed) && gap.awaits_download()
    })
}

/// The applications, or the directory, that `--download` would build.
pub(super) fn awaiting_download(effect: &Effect, items: &[ChangeItem]) -> Vec<Span> {
    let mut names = Vec::new();
    for item in items.iter().filter(|item| is_application(item)) {
        let change = effect.changes.get(item.index);
        let gap = change.map(|change| BuildGap::of(&change.before, &change.after));
        if gap.is_some_and(|gap| gap.awaits_download()) {
            names.push(Span::Object(item.id.clone()));
        }
    }
    if BuildGap::of_target(&effect.target).is_some_and(|gap| gap.awaits_download()) {
        names.push(Span::text("the edited chart or overlay"));
    }
    names
}

/// One line for all that is not downloaded, in whichever plan.
pub(super) fn missing_downloads(
    plans: &[PlanChanges<'_>],
    context: ChangeContext<'_>,
) -> Option<Line> {
    let users = plans.iter().flat_map(|plan| &plan.awaiting_download);
    let users = group_by(users.map(|name| (name, ())));
    let mut line = vec![Span::text("Not downloaded")];
    match context.missing_downloads {
        [] if users.is_empty() => return None,
        [] => line.push(Span::text(": a chart or base")),
        owners => {
            line.push(Span::text(" from "));
            line.extend(comma_list(owners, context.detail, |owner| Span::name(owner)));
        }
    }
    if !users.is_empty() {
        line.push(Span::text(", for "));
        line.extend(comma_list(&users, context.detail, |(name, _)| Span::clone(name)));
    }
    if context.downloads_may_explain_files {
        let link = if users.is_empty() { "," } else { ", and" };
        line.push(Span::text(format!(
            "{link} for applications that may use what was not understood"
        )));
    }
    line.extend([Span::text(". Add "), Span::Command("--download".to_owned()), Span::text(".")]);
    Some(line)
}

/// Why an application cannot be built, after its name; `None` if the gaps of the review tell all that.
fn reason_of(effect: &Effect, item: &ChangeItem, context: ChangeContext<'_>) -> Option<Line> {
    let change = effect.changes.get(item.index)?;
    let gap = BuildGap::of(&change.before, &change.after);
    let reasons = gap.reasons_beyond(context.build_notes);
    if reasons.is_empty() || fails_without_download(change) {
        return None;
    }
    if gap.cause == Some(GapCause::Conflict)
        && context.environments_are_guessed
        && context.detail == Detail::Folded
    {
        return Some(vec![Span::text(
            ": objects have several definitions, and only one of each is compared (--full names them). If they are for different clusters, give each cluster a target in a project",
        )]);
    }
    let qualifier = if change.after.is_null() {
        ", before this change: "
    } else if gap.may_read_any_file() {
        ", which may read any file: "
    } else {
        ": "
    };
    let reasons = Vec::from_iter(reasons.into_iter().map(explain_reason));
    Some(vec![Span::text(qualifier), Span::prose(reasons.join("; "))])
}
