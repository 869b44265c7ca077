//! Tells which objects Helm or Argo CD runs as hooks, and so never prunes.
//!
//! Sources: `getSyncTasks` in gitops-engine, and "Chart Hooks" in the documentation of Helm.

use countersign_manifest::document::effect::Change;
use countersign_manifest::document::plan::PlanDocument;
use countersign_risk::objects::object_fields::annotation;

use super::releases::release_label;

/// Asks about the old object. A Flux Kustomization knows no hooks.
pub(super) fn runs_as_hook(plan: &PlanDocument, change: &Change) -> bool {
    let target = &plan.effect.target;
    let is_of_helm = !annotation(&change.before, "helm.sh/hook").is_empty();
    let is_of_argo_cd =
        !matches!(annotation(&change.before, "argocd.argoproj.io/hook"), "" | "Skip");
    if target.is_entry_point() && !target.is_flux() {
        return is_of_helm || is_of_argo_cd;
    }
    // The committed output of `helm template` has the same labels, but Helm does not run it.
    is_of_helm && release_label(change).is_some() && edits_release(plan)
}

fn edits_release(plan: &PlanDocument) -> bool {
    let target = &plan.effect.target;
    let is_of_chart =
        |path: &str| ["templates/", "values", "Chart.yaml"].iter().any(|part| path.contains(part));
    target.is_text()
        && target.unrendered_folder().is_none()
        && (plan.effect.changes.iter().any(|change| change.id.kind == "HelmRelease")
            || plan.proposal.sources.iter().any(|edit| is_of_chart(&edit.path)))
}
