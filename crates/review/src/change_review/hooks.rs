//! Tells which objects Helm or Argo CD runs as hooks, and so never prunes.
//!
//! Sources: `getSyncTasks` in gitops-engine, and "Chart Hooks" in the documentation of Helm.

use countersign_manifest::document::effect::{Change, TargetIdentity};
use countersign_plan::built::marks;
use countersign_risk::objects::object_fields::annotation;
use serde_json::Value;

use super::releases::release_label;

/// Asks about the old object.
pub(super) fn runs_as_hook(target: &TargetIdentity, change: &Change) -> bool {
    let is_of_helm = !annotation(&change.before, "helm.sh/hook").is_empty();
    let is_of_argo_cd =
        !matches!(annotation(&change.before, "argocd.argoproj.io/hook"), "" | "Skip");
    if target.is_flux() {
        // A Kustomization knows no hooks. A plan marks the owner only of what it deletes.
        let is_of_release = if change.after.is_null() {
            marks::owner(&change.before).starts_with("HelmRelease ")
        } else {
            release_label(change).is_some()
        };
        is_of_helm && is_of_release
    } else if target.is_entry_point() {
        is_of_helm || is_of_argo_cd
    } else {
        is_of_helm && target.is_chart()
    }
}

fn events_of(hook: &Value) -> impl Iterator<Item = &str> {
    let lists = ["helm.sh/hook", "argocd.argoproj.io/hook"].map(|key| annotation(hook, key));
    lists.into_iter().flat_map(|list| list.split(',')).filter(|event| !event.is_empty())
}

fn is_deletion(event: &str) -> bool {
    event.to_ascii_lowercase().contains("delete")
}

/// Whether an edited object is a hook that exists only while its release is deleted.
pub(super) fn awaits_deletion(target: &TargetIdentity, change: &Change) -> bool {
    [&change.before, &change.after]
        .into_iter()
        .all(|side| events_of(side).next().is_some() && events_of(side).all(is_deletion))
        && runs_as_hook(target, change)
}

/// What it means that a hook leaves Git.
pub(super) fn describe_dropped(change: &Change) -> &'static str {
    if events_of(&change.before).any(is_deletion) {
        "is a hook for the deletion of its release, and runs if that goes too"
    } else if change.id.kind == "Job" {
        "is a hook, so this deletes no run of it"
    } else {
        "is a hook, so it is not pruned"
    }
}
