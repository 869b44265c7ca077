//! Tells which objects Helm or Argo CD runs as hooks, and so never prunes.
//!
//! Sources: `getSyncTasks` in gitops-engine, and "Chart Hooks" in the documentation of Helm.

use std::collections::{HashMap, HashSet};

use countersign_core::document::source_edit::{SourceEdit, SourceLine};
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::plan::PlanDocument;
use countersign_risk::objects::object_fields::annotation;

use super::releases::{release_label, release_name};

/// What one plan shows about the origin of its deleted objects.
pub(super) struct Hooks<'p> {
    plan: &'p PlanDocument,
    /// Whether each changed release is deleted, by its name.
    releases: HashMap<String, bool>,
    /// The words of the removed lines.
    removed_words: HashSet<&'p str>,
    edits_only_chart: bool,
    shortens_kustomization: bool,
}

impl<'p> Hooks<'p> {
    pub(super) fn new(plan: &'p PlanDocument) -> Self {
        let sources = &plan.proposal.sources;
        let mut releases = HashMap::new();
        for change in &plan.effect.changes {
            if let Some(name) = release_name(change) {
                releases.entry(name).or_insert(change.after.is_null());
            }
        }
        let separators = [' ', '"', '\'', ',', '}', '\r', '\n'];
        let removed = sources.iter().flat_map(removed_lines);
        let mut kustomizations =
            sources.iter().filter(|edit| edit.path.to_ascii_lowercase().contains("kustomization"));
        Self {
            plan,
            releases,
            removed_words: removed.flat_map(|line| line.split(separators)).collect(),
            edits_only_chart: !sources.is_empty() && sources.iter().all(is_of_chart),
            shortens_kustomization: kustomizations.any(|edit| removed_lines(edit).next().is_some()),
        }
    }

    /// Asks about the old object. A Flux Kustomization knows no hooks.
    pub(super) fn runs_as_hook(&self, change: &Change) -> bool {
        let target = &self.plan.effect.target;
        let is_of_helm = !annotation(&change.before, "helm.sh/hook").is_empty();
        let is_of_argo_cd =
            !matches!(annotation(&change.before, "argocd.argoproj.io/hook"), "" | "Skip");
        if target.is_entry_point() && !target.is_flux() {
            return is_of_helm || is_of_argo_cd;
        }
        is_of_helm && self.is_rendered_by_helm(change)
    }

    /// The committed output of `helm template` has the labels of a release too, but Helm does not run it.
    fn is_rendered_by_helm(&self, change: &Change) -> bool {
        let target = &self.plan.effect.target;
        let Some(release) = release_label(change) else { return false };
        // A template hardly spells out the name.
        if self.removed_words.contains(change.id.name.as_str()) {
            return false;
        }
        let is_uninstalled = self.releases.get(release);
        if is_uninstalled == Some(&true) && target.is_entry_point() {
            return true;
        }
        target.is_text()
            && target.unrendered_folder().is_none()
            && (is_uninstalled.is_some() || self.edits_only_chart)
            && !self.shortens_kustomization
    }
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

fn is_of_chart(edit: &SourceEdit) -> bool {
    ["templates/", "values", "Chart."].iter().any(|part| edit.path.contains(part))
}

fn removed_lines(edit: &SourceEdit) -> impl Iterator<Item = &str> {
    let lines = edit.hunks().into_iter().flatten().flat_map(|hunk| hunk.lines);
    lines.filter(|line| !line.is_new()).filter_map(SourceLine::visible)
}
