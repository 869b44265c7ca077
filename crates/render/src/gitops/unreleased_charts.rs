//! Finds the edits of a chart in Git that Flux does not release. It keeps the chart that it has packaged until
//! the name or the version changes, and renders that with the new values.
//!
//! Sources: Flux documentation, "Helm Charts", "Reconcile strategy"; `builder_local.go` in source-controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_manifest::document::effect::{PlanWarning, PlanWarningCause};
use countersign_manifest::kustomization::first_document;

use super::discover::Node;
use super::engine::Engine;
use super::helm::{ChartRelease, KeptChart, ObjectName};
use super::ignored_edits;
use super::manifests::Layout;
use super::predecessors::Predecessors;
use super::tree::locate;
use super::value::Fields;

/// A warning names up to this many objects.
const MAX_NAMED: usize = 5;

/// An application and its cluster.
type ReleaseKey = (String, String);

/// The objects of a release that stay as they are.
enum Waiting {
    All,
    Only(BTreeSet<ObjectName>),
}

impl Engine {
    /// The warnings about each such chart, and about each object whose change waits for it. `files` has the old
    /// and the new side.
    pub(super) fn unreleased_charts(
        &self,
        old: &Predecessors<'_>,
        new: &[&Node],
        files: [&Layout<'_>; 2],
    ) -> BTreeSet<PlanWarning> {
        let mut warnings = BTreeSet::new();
        let mut releases = BTreeMap::new();
        for new in new {
            let Some(old) = old.in_same_cluster(new) else { continue };
            let Some((old_release, new_release)) = releases_of_one_package(old, new) else {
                continue;
            };
            // A release that does not render is reported as that.
            let Ok(Some(kept)) = self.with_kept_chart(old_release, new_release) else { continue };
            warnings.insert(chart_warning(new));
            let waiting = match kept {
                KeptChart::Fails => {
                    warnings.insert(values_warning(new, PlanWarningCause::RefusedValues, "fails"));
                    Waiting::All
                }
                KeptChart::Differs { waiting, deleted, altered } => {
                    warnings.extend(objects_warning(new, "deletes", &deleted));
                    warnings.extend(objects_warning(new, "deploys its own version of", &altered));
                    Waiting::Only(waiting)
                }
            };
            if has_same_processing(old, new) {
                releases.insert(key(new), waiting);
            }
        }
        if !releases.is_empty() {
            warnings.extend(waiting_objects(&releases, files));
        }
        warnings
    }
}

fn key(node: &Node) -> ReleaseKey {
    (node.application.id(), node.application.destination.clone())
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
    let [old, new] = [old, new].map(|node| node.inputs.releases.values().next().map(Arc::as_ref));
    old.zip(new).filter(|_| keeps_package)
}

/// Whether the same output of Helm gives the same objects in the cluster.
fn has_same_processing(old: &Node, new: &Node) -> bool {
    let fields =
        ["commonMetadata", "postRenderers", "releaseName", "storageNamespace", "targetNamespace"];
    fields.iter().all(|field| old.application.spec().at(field) == new.application.spec().at(field))
}

fn waiting_objects(
    releases: &BTreeMap<ReleaseKey, Waiting>,
    files: [&Layout<'_>; 2],
) -> Vec<PlanWarning> {
    let mut warnings = Vec::new();
    for path in BTreeSet::from_iter(files.iter().flat_map(|side| side.keys())) {
        let sides = Vec::from_iter(files.iter().filter_map(|side| side.get(path)));
        if matches!(sides.as_slice(), [(old, _), (new, _)] if old.text == new.text) {
            continue;
        }
        let owners = sides.iter().flat_map(|(_, owners)| owners);
        let owners = Vec::from_iter(BTreeSet::from_iter(owners.map(|owner| key(owner))));
        let ([owner], Some((file, _))) = (owners.as_slice(), sides.last()) else { continue };
        let Some(waiting) = releases.get(owner) else { continue };
        let Ok(Some(object)) = first_document(file.text.as_bytes()) else { continue };
        let [kind, _, name] = object.identity();
        let waits = match waiting {
            Waiting::All => true,
            Waiting::Only(names) => names.contains(&[kind, name].map(str::to_owned)),
        };
        if waits {
            let message = "Flux waits for a new version of the chart".to_owned();
            warnings.push(ignored_edits::warning(&object, message));
        }
    }
    warnings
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

/// Names what the old chart does to objects, which no row shows.
fn objects_warning(
    release: &Node,
    verb: &str,
    objects: &BTreeSet<ObjectName>,
) -> Option<PlanWarning> {
    let mut names = Vec::from_iter(objects.iter().take(MAX_NAMED).map(|name| name.join(" ")));
    if objects.len() > MAX_NAMED {
        names.push(format!("and {} more", objects.len() - MAX_NAMED));
    }
    let effect = format!("{verb} {}", names.join(", "));
    (!objects.is_empty())
        .then(|| values_warning(release, PlanWarningCause::UnreleasedChart, &effect))
}

fn values_warning(release: &Node, cause: PlanWarningCause, effect: &str) -> PlanWarning {
    PlanWarning {
        cause,
        subject: release.application.id(),
        message: format!(
            "Flux gives the new values to the old chart, which then {effect}; raise `version` in Chart.yaml"
        ),
    }
}
