//! Tells which objects Helm or Argo CD runs as hooks, and so never prunes.
//!
//! Sources: `getSyncTasks` in gitops-engine, and "Chart Hooks" in the documentation of Helm.

use countersign_core::document::source_edit::{SourceEdit, SourceLine};
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::plan::PlanDocument;
use countersign_risk::objects::object_fields::annotation;

use super::releases::{release_label, release_name};

/// Asks about the old object. A Flux Kustomization knows no hooks.
pub(super) fn runs_as_hook(plan: &PlanDocument, change: &Change) -> bool {
    let target = &plan.effect.target;
    let is_of_helm = !annotation(&change.before, "helm.sh/hook").is_empty();
    let is_of_argo_cd =
        !matches!(annotation(&change.before, "argocd.argoproj.io/hook"), "" | "Skip");
    if target.is_entry_point() && !target.is_flux() {
        return is_of_helm || is_of_argo_cd;
    }
    is_of_helm && is_rendered_by_helm(plan, change)
}

/// What it means that a hook leaves Git.
pub(super) fn describe_dropped(change: &Change) -> &'static str {
    let events =
        ["helm.sh/hook", "argocd.argoproj.io/hook"].map(|key| annotation(&change.before, key));
    if events.iter().any(|events| events.to_ascii_lowercase().contains("delete")) {
        "is a hook for the deletion of its release, and runs if that goes too"
    } else if change.id.kind == "Job" {
        "is a hook, so this deletes no run of it"
    } else {
        "is a hook, so it is not pruned"
    }
}

/// The committed output of `helm template` has the labels of a release too, but Helm does not run it.
fn is_rendered_by_helm(plan: &PlanDocument, change: &Change) -> bool {
    let target = &plan.effect.target;
    let Some(release) = release_label(change) else { return false };
    let sources = &plan.proposal.sources;
    let mut changes = plan.effect.changes.iter();
    let of_release = changes.find(|other| release_name(other).is_some_and(|name| name == release));
    if of_release.is_some_and(|other| other.after.is_null()) && target.is_entry_point() {
        return !sources.iter().any(|edit| removes_word(edit, &change.id.name));
    }
    let edits_only_chart = !sources.is_empty() && sources.iter().all(is_of_chart);
    target.is_text()
        && target.unrendered_folder().is_none()
        && (of_release.is_some() || edits_only_chart)
        && !sources.iter().any(|edit| may_drop_manifest(edit, &change.id.name))
}

fn is_of_chart(edit: &SourceEdit) -> bool {
    ["templates/", "values", "Chart."].iter().any(|part| edit.path.contains(part))
}

/// Whether the edit takes a line from a kustomization, or one that spells out this name, which a
/// template hardly does.
fn may_drop_manifest(edit: &SourceEdit, name: &str) -> bool {
    let is_kustomization = edit.path.to_ascii_lowercase().contains("kustomization");
    (is_kustomization && removed_lines(edit).next().is_some()) || removes_word(edit, name)
}

fn removes_word(edit: &SourceEdit, name: &str) -> bool {
    let separators = [' ', '"', '\'', ',', '}', '\r', '\n'];
    removed_lines(edit).flat_map(|line| line.split(separators)).any(|word| word == name)
}

fn removed_lines(edit: &SourceEdit) -> impl Iterator<Item = &str> {
    let lines = edit.hunks().into_iter().flatten().flat_map(|hunk| hunk.lines);
    lines.filter(|line| !line.is_new()).filter_map(SourceLine::visible)
}
