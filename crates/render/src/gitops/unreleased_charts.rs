//! Finds the edits of a chart in Git that Flux does not release. It keeps the chart that it has packaged until
//! the name or the version changes, and renders that with the new values.
//!
//! Sources: Flux documentation, "Helm Charts", "Reconcile strategy"; `builder_local.go` in source-controller.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::effect::{PlanWarning, PlanWarningCause};
use countersign_manifest::kustomization::first_document;

use super::discover::Node;
use super::engine::Engine;
use super::helm::{ChartRelease, KeptChart};
use super::ignored_edits;
use super::manifests::Layout;
use super::tree::locate;
use super::value::Fields;

impl Engine {
    /// A warning for each such chart, and for each object whose change waits for it. `files` has the old and
    /// the new side.
    pub(super) fn unreleased_charts(
        &self,
        old: &[&Node],
        changed: &[&Node],
        files: [&Layout<'_>; 2],
    ) -> BTreeSet<PlanWarning> {
        let key = |node: &Node| (node.application.id(), node.application.destination.clone());
        let earlier = BTreeMap::from_iter(old.iter().map(|node| (key(node), *node)));
        let mut warnings = BTreeSet::new();
        let mut updated_objects = BTreeMap::new();
        for new in changed {
            let Some(old) = earlier.get(&key(new)) else { continue };
            let Some((old_release, new_release)) = releases_of_one_package(old, new) else {
                continue;
            };
            // A release that does not render is reported as that.
            let Ok(Some(kept)) = self.with_kept_chart(old_release, new_release) else { continue };
            warnings.insert(chart_warning(new));
            match kept {
                KeptChart::Fails => {
                    warnings.insert(refusal_warning(new));
                    updated_objects.insert(key(new), BTreeSet::new());
                }
                KeptChart::Updates(objects) if has_same_post_renderers(old, new) => {
                    updated_objects.insert(key(new), objects);
                }
                KeptChart::Updates(_) => {}
            }
        }
        if updated_objects.is_empty() {
            return warnings;
        }

        let [old_files, new_files] = files;
        for path in BTreeSet::from_iter(old_files.keys().chain(new_files.keys())) {
            let sides = Vec::from_iter(files.iter().filter_map(|side| side.get(path)));
            let owners = sides.iter().flat_map(|(_, owners)| owners);
            let owners = Vec::from_iter(BTreeSet::from_iter(owners.map(|owner| key(owner))));
            let ([owner], Some((file, _))) = (owners.as_slice(), sides.last()) else { continue };
            let is_same = matches!(sides.as_slice(), [(old, _), (new, _)] if old.text == new.text);
            if let Some(updated) = updated_objects.get(owner).filter(|_| !is_same)
                && let Ok(Some(object)) = first_document(file.text.as_bytes())
                && let [kind, _, name] = object.identity()
                && !updated.contains(&[kind, name].map(str::to_owned))
            {
                let message = "Flux waits for a new version of the chart".to_owned();
                warnings.insert(ignored_edits::warning(&object, message));
            }
        }
        warnings
    }
}

/// The old and the new release of a HelmRelease that makes Flux package its chart only for a new version.
fn releases_of_one_package<'n>(
    old: &'n Node,
    new: &'n Node,
) -> Option<(&'n ChartRelease, &'n ChartRelease)> {
    let [old_chart, chart] = [old, new].map(|node| node.application.spec().at("chart/spec"));
    // Any edit of that part makes Flux package the chart anew.
    let keeps_package = old_chart == chart
        && chart.text("sourceRef/kind") == "GitRepository"
        && chart.text("reconcileStrategy") != "Revision";
    let (key, release) = new.inputs.releases.first_key_value().filter(|_| keeps_package)?;
    Some((old.inputs.releases.get(key)?, release))
}

fn has_same_post_renderers(old: &Node, new: &Node) -> bool {
    let [old, new] = [old, new].map(|node| node.application.spec());
    ["postRenderers", "commonMetadata"].iter().all(|field| old.at(field) == new.at(field))
}

fn chart_warning(release: &Node) -> PlanWarning {
    let chart = release.application.spec().text("chart/spec/chart");
    let directory = locate("", chart.trim_start_matches('/')).unwrap_or_default();
    PlanWarning {
        cause: PlanWarningCause::UnreleasedChart,
        subject: String::new(),
        message: format!(
            "an installed release gets the edits of {directory}/ only with a new `version` in Chart.yaml, or with `reconcileStrategy: Revision`"
        ),
    }
}

fn refusal_warning(release: &Node) -> PlanWarning {
    PlanWarning {
        cause: PlanWarningCause::RefusedValues,
        subject: release.application.id(),
        message: "Flux gives the new values to the old chart, which fails with them; raise `version` in Chart.yaml".to_owned(),
    }
}
