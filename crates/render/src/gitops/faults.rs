//! Tells which failures of a build a change has caused. A part that only this program cannot build,
//! such as a chart that was not downloaded, is not the change's fault.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::ApplyErrorCause;
use serde_json::Value;

use super::application::Kind;
use super::discover::Node;
use super::failure::{Blame, Failure};
use super::inputs::Inputs;
use super::manifests::Layout;
use super::value::{Fields, UNKNOWN};
use crate::schema::is_placeholder;
use crate::will_not_apply::{BuildFault, BuildReport};

/// What the `changed` applications newly fail at, compared with the `old` ones.
pub(super) fn report(old: &[&Node], changed: &[&Node], layout: &Layout<'_>) -> BuildReport {
    let mut report = BuildReport::default();
    for node in changed {
        let application = node.application.id();
        let earlier = old.iter().find(|old| old.application.id() == application);
        let before = earlier.map(|earlier| &earlier.inputs);
        let mut faults = new_faults(before, &node.inputs);
        // Where nothing built before, the values that a build here lacks may be the cause.
        let lacks_values = node.application.spec().to_string().contains(UNKNOWN);
        if lacks_values && earlier.is_none_or(|earlier| earlier.output.is_none()) {
            faults.retain(|failure| failure.blame != Blame::Program);
        }
        report.faults.extend(faults.into_iter().map(|failure| BuildFault {
            cause: ApplyErrorCause::Build,
            application: application.clone(),
            message: failure.reason.clone(),
            full_message: failure.describe(),
        }));
        for refusal in &node.inputs.refused_values {
            if before.is_none_or(|old| !old.refused_values.contains(refusal)) {
                report.faults.push(BuildFault {
                    cause: ApplyErrorCause::Values,
                    application: application.clone(),
                    message: format!("the chart's values.schema.json refuses: {refusal}"),
                    full_message: refusal.clone(),
                });
            }
        }
        report.has_gaps |= !node.inputs.gaps.is_empty();
    }
    let forced =
        layout.iter().filter(|(_, (_, owners))| owners.iter().any(|owner| is_forcing(owner)));
    report.forced = forced.map(|(path, _)| path.clone()).collect();
    report
}

/// The gaps that the files have caused, and that were not there before.
pub(super) fn new_faults<'i>(before: Option<&Inputs>, after: &'i Inputs) -> Vec<&'i Failure> {
    let known: BTreeSet<&String> =
        before.into_iter().flat_map(|inputs| &inputs.gaps).map(|gap| &gap.reason).collect();
    let is_fault = |gap: &&Failure| match gap.blame {
        Blame::Files => !is_placeholder(&gap.reason),
        // The program may only miss what another gap has left out.
        Blame::Program => after.gaps.len() == 1,
        Blame::Unknown | Blame::External => false,
    };
    after.gaps.iter().filter(is_fault).filter(|gap| !known.contains(&gap.reason)).collect()
}

/// Whether an object asks its controller to delete and create it if it cannot be updated.
pub(crate) fn forces_replacement(object: &Value) -> bool {
    object.annotation("kustomize.toolkit.fluxcd.io/force").eq_ignore_ascii_case("enabled")
        || object.annotation("argocd.argoproj.io/sync-options").contains("Force=true")
}

/// The same for all objects of an application.
fn is_forcing(node: &Node) -> bool {
    let spec = node.application.spec();
    match node.application.kind {
        Kind::Kustomization => spec.is_true("force"),
        Kind::Application => spec.texts("syncPolicy/syncOptions").contains(&"Force=true"),
        Kind::EntryPoint | Kind::HelmRelease | Kind::ResourceSet | Kind::ApplicationSet => false,
    }
}
