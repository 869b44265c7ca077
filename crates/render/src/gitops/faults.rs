//! Tells which failures of a build a change has caused. A part that only this program cannot build,
//! such as a chart that was not downloaded, is not the change's fault. Also warns of edited releases
//! that probably do not work.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_manifest::document::effect::{ApplyErrorCause, PlanWarning, PlanWarningCause};
use countersign_manifest::kustomization::first_document;
use serde_json::Value;

use super::application::Kind;
use super::discover::Node;
use super::engine::{Engine, in_parallel};
use super::failure::{Blame, Failure};
use super::helm::SharedValues;
use super::inputs::{Inputs, Refusal};
use super::manifests::Layout;
use super::predecessors::Predecessors;
use super::program::Tool;
use super::tree::join;
use super::value::{Fields, UNKNOWN};
use crate::schema::is_placeholder;
use crate::will_not_apply::{BuildFault, BuildReport};

/// What the `changed` applications newly fail at, compared with the `old` ones.
pub(super) fn report(
    old: &Predecessors<'_>,
    changed: &[&Node],
    layout: &Layout<'_>,
) -> BuildReport {
    let mut report = BuildReport::default();
    for node in changed {
        let application = node.application.id();
        let earlier = old.of(node);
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
            inputs: Some(node.inputs.paths.clone()),
        }));
        report.faults.extend(new_refusals(&application, before, &node.inputs));
        report.faults.extend(emptied_kustomizations(&application, before, &node.inputs));
        report.warnings.extend(before.and_then(|before| still_failing_release(node, before)));
        report.warnings.extend(node.inputs.without_api_version.iter().map(|[kind, name]| {
            PlanWarning {
                cause: PlanWarningCause::SchemaMismatch,
                subject: application.clone(),
                message: format!("{kind} {name} has no apiVersion, so Flux skips it"),
            }
        }));
        report.has_gaps |= !node.inputs.gaps.is_empty();
    }
    for (path, (_, owners)) in layout {
        if owners.iter().any(|owner| is_forcing(owner)) {
            report.forced.insert(path.clone());
        }
        if owners.iter().all(|owner| applies_by_client(owner)) {
            report.applied_by_client.insert(path.clone());
        }
    }
    report
}

/// Reports the new SOPS Secrets that Flux cannot decrypt. It refuses one with `data`, and all other objects
/// of that Kustomization. Any other loses its field `sops` before that check, and is applied as it is.
/// Source: `IsEncryptedSecret` in kustomize-controller, which runs after `normalize.UnstructuredList`.
pub(super) fn report_undecrypted_secrets(
    old: &Layout<'_>,
    new: &Layout<'_>,
    report: &mut BuildReport,
) {
    for (path, (file, owners)) in new {
        if old.contains_key(path) || !file.text.contains("sops") {
            continue;
        }
        let Ok(Some(object)) = first_document(file.text.as_bytes()) else { continue };
        let [kind, namespace, name] = object.identity();
        let is_on_purpose =
            crate::annotation(&object, "kustomize.toolkit.fluxcd.io/decrypt").is_some();
        if kind != "Secret" || !object.has("sops") || is_on_purpose {
            continue;
        }
        let secret = format!("Secret {}", join(namespace, name));
        for owner in owners.iter().filter(|owner| cannot_decrypt(owner)) {
            if object.members("data").is_empty() {
                report.warnings.push(PlanWarning {
                    cause: PlanWarningCause::UndecryptedSecret,
                    subject: owner.application.id(),
                    message: format!(
                        "{secret} gets its SOPS ciphertext as values; add `spec.decryption`"
                    ),
                });
                continue;
            }
            let message = format!(
                "{secret} is encrypted with SOPS, which Flux refuses without `spec.decryption`"
            );
            report.faults.push(BuildFault {
                cause: ApplyErrorCause::Object,
                application: owner.application.id(),
                message: message.clone(),
                full_message: message,
                inputs: Some(owner.inputs.paths.clone()),
            });
        }
    }
}

/// Says so if the templates of an edited release fail on both sides. What Helm said may quote a secret, and
/// so stays out of the plan.
fn still_failing_release(node: &Node, before: &Inputs) -> Option<PlanWarning> {
    let after = &node.inputs;
    // With another gap or an unknown value, Helm may only miss what the controller has.
    let has_all_inputs =
        after.gaps.len() == 1 && !node.application.spec().to_string().contains(UNKNOWN);
    let gap = after
        .gaps
        .first()
        .filter(|gap| gap.blame == Blame::Program && gap.reason == Tool::Helm.failure_reason())?;
    let is_old = before.gaps.iter().any(|old| old.reason == gap.reason);
    // An application that fails is also bound to the files beside its own.
    let is_edited = after.failed_releases != before.failed_releases;
    (has_all_inputs && is_old && is_edited).then(|| PlanWarning {
        cause: PlanWarningCause::RefusedValues,
        subject: node.application.id(),
        message: format!(
            "{}, with or without the change; `helm template` names the cause, which may be a value that Git lacks",
            gap.reason
        ),
    })
}

/// The root often gets its `decryption` from the installer of Flux.
fn cannot_decrypt(Node { application, .. }: &Node) -> bool {
    application.kind == Kind::Kustomization
        && application.name() != "flux-system"
        && !application.spec().has("decryption")
}

/// They are no gaps, because their effect is known: nothing is deployed from them.
fn emptied_kustomizations(
    application: &str,
    before: Option<&Inputs>,
    after: &Inputs,
) -> Vec<BuildFault> {
    let is_new =
        |path: &&String| before.is_none_or(|old| !old.empty_kustomizations.contains(*path));
    let faults = after.empty_kustomizations.iter().filter(is_new).map(|path| {
        let message = format!("{path} is empty, which Kustomize refuses; write `resources: []`");
        BuildFault {
            cause: ApplyErrorCause::Build,
            application: application.to_owned(),
            full_message: message.clone(),
            message,
            inputs: Some(after.paths.clone()),
        }
    });
    faults.collect()
}

/// Why releases are refused, and were not before.
pub(super) fn new_refusals(
    application: &str,
    before: Option<&Inputs>,
    after: &Inputs,
) -> Vec<BuildFault> {
    let is_new = |refusal: &&Refusal| before.is_none_or(|old| !old.refusals.contains(*refusal));
    let faults = certain_refusals(after).filter(is_new).map(|refusal| BuildFault {
        cause: ApplyErrorCause::Values,
        application: application.to_owned(),
        message: describe_refusal(refusal),
        full_message: match refusal {
            Refusal::Schema(said) => said.clone(),
            Refusal::DuplicateKey { template, .. } => template.clone(),
        },
        inputs: None,
    });
    faults.collect()
}

/// With a gap, the cluster has other values, for which a chart may print no key twice.
fn certain_refusals(inputs: &Inputs) -> impl Iterator<Item = &Refusal> {
    let is_certain =
        |refusal: &&Refusal| matches!(refusal, Refusal::Schema(_)) || inputs.gaps.is_empty();
    inputs.refusals.iter().filter(is_certain)
}

fn describe_refusal(refusal: &Refusal) -> String {
    match refusal {
        Refusal::Schema(said) => format!("the chart's values.schema.json refuses: {said}"),
        Refusal::DuplicateKey { template, path } => format!(
            "{template} prints the key {path} twice, which Flux refuses; remove a value that sets it, or take another version of the chart"
        ),
    }
}

impl Engine {
    /// What probably does not work in the edited releases of all applications.
    pub(super) fn warnings_of_releases(
        &self,
        old: &Predecessors<'_>,
        new: &[&Node],
    ) -> Vec<PlanWarning> {
        let releases = new.iter().flat_map(|node| node.inputs.releases.values());
        let shared = SharedValues::among(releases.map(Arc::as_ref));
        let warnings = in_parallel(new, |node| {
            let before = old.in_same_cluster(node).map(|old| &old.inputs);
            self.release_warnings(&node.application.id(), before, &node.inputs, &shared)
        });
        warnings.concat()
    }

    /// What probably does not work in the edited releases of an application.
    pub(super) fn release_warnings(
        &self,
        application: &str,
        before: Option<&Inputs>,
        after: &Inputs,
        shared: &SharedValues,
    ) -> Vec<PlanWarning> {
        let mut found = BTreeSet::new();
        for (name, new) in &after.releases {
            let old = before.and_then(|before| new.predecessor(name, before, after));
            if old.is_some_and(|old| old.is_same(new)) {
                continue;
            }
            let is_old =
                |refusal: &&Refusal| before.is_some_and(|old| old.refusals.contains(refusal));
            for refusal in certain_refusals(after).filter(is_old) {
                let start = "Helm refuses this release, as it did before the change";
                let message = match refusal {
                    Refusal::Schema(said) => format!(
                        "{start}; correct the values, or the schema if it is at fault. The chart's values.schema.json says: {said}"
                    ),
                    Refusal::DuplicateKey { .. } => {
                        format!("{start}: {}", describe_refusal(refusal))
                    }
                };
                found.insert((PlanWarningCause::RefusedValues, message));
            }
            let was_refused = before.is_some_and(|old| certain_refusals(old).next().is_some());
            if was_refused && after.refusals.is_empty() && after.gaps.is_empty() {
                let message = "Helm refused the old release. So the cluster has an earlier state of it, or none, and more may change than is shown";
                found.insert((PlanWarningCause::RepairedValues, message.to_owned()));
            }
            // A refusal says more about a key than that it is ignored.
            if !self.setup.reads_more || certain_refusals(after).next().is_some() {
                continue;
            }
            // A release that does not render is reported as that.
            let kinds = self.kinds_behind_apis(new).unwrap_or_default();
            if !kinds.is_empty() {
                let message = format!(
                    "the chart also makes {} if the cluster has that API, and those objects are not compared; a project can list the API in `helm.api-versions`",
                    kinds.join(", ")
                );
                found.insert((PlanWarningCause::ChartLookup, message));
            }
            let ignored = self.ignored_values(old, new, shared).unwrap_or_default();
            found.extend(
                ignored
                    .messages()
                    .into_iter()
                    .map(|message| (PlanWarningCause::UnusedValue, message)),
            );
        }
        let warnings = found.into_iter();
        warnings
            .map(|(cause, message)| PlanWarning { cause, subject: application.to_owned(), message })
            .collect()
    }
}

/// The gaps that the files have caused, and that were not there before.
pub(super) fn new_faults<'i>(before: Option<&Inputs>, after: &'i Inputs) -> Vec<&'i Failure> {
    let known: BTreeSet<&String> =
        before.into_iter().flat_map(|inputs| &inputs.gaps).map(|gap| &gap.reason).collect();
    let is_fault = |gap: &&Failure| match gap.blame {
        Blame::Files => !is_placeholder(&gap.reason),
        // The program may only miss what another gap has left out.
        Blame::Program => after.gaps.len() == 1 || gap.occurs_despite_gaps(),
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

fn applies_by_client(Node { application, .. }: &Node) -> bool {
    application.kind == Kind::Application
        && !application.spec().texts("syncPolicy/syncOptions").contains(&"ServerSideApply=true")
}
