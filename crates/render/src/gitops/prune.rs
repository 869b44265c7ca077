//! The settings that keep a controller from deleting an object. In doubt, it deletes.
//!
//! Sources: `deleteObjects` in kustomize-controller, `shouldBeDeleted` and `isPruningDisabled` in
//! Argo CD, and the controller of ResourceSets in the Flux Operator.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Renderer;
use serde_json::Value;

use super::application::{Application, Kind};
use super::discover::Node;
use super::value::Fields;

/// Makes Argo CD delete an Application's objects with it.
pub(super) const FINALIZER: &str = "resources-finalizer.argocd.argoproj.io";

/// The first version that takes `Prune=` and `Delete=` from the sync options of an Application.
const FIRST_ARGO_CD_WITH_DEFAULTS: [u64; 2] = [3, 4];

/// Whether a setting applies, and how to say so.
type Guard = (bool, &'static str);

fn first(guards: &[Guard]) -> Option<&'static str> {
    guards.iter().find(|(applies, _)| *applies).map(|(_, setting)| *setting)
}

/// Flux takes a label or an annotation, in any case.
pub(super) fn has_flux_mark(object: &Value, name: &str, value: &str) -> bool {
    [object.label(name), object.annotation(name)]
        .iter()
        .any(|mark| mark.eq_ignore_ascii_case(value))
}

/// Source: the admission plugin `NamespaceLifecycle` of Kubernetes.
pub(super) fn is_permanent_namespace(object: &Value) -> bool {
    object.group_kind() == ("", "Namespace")
        && matches!(object.text("metadata/name"), "default" | "kube-public" | "kube-system")
}

fn is_definition(object: &Value) -> bool {
    object.group_kind() == ("apiextensions.k8s.io", "CustomResourceDefinition")
}

/// Argo CD prunes what has its tracking label or annotation, and adds neither to a definition. A chart
/// may bring the label itself. Source: `GenerateManifests` in its repo server.
pub(super) fn is_untracked_definition(object: &Value, owner: &Application) -> bool {
    owner.kind == Kind::Application
        && is_definition(object)
        && object.annotation("argocd.argoproj.io/tracking-id").is_empty()
        && !object.members("metadata/labels").iter().any(|(name, _)| name.ends_with("/instance"))
}

fn kept_by_kustomization(object: &Value) -> Option<&'static str> {
    let has = |name: &str, value| {
        has_flux_mark(object, &format!("kustomize.toolkit.fluxcd.io/{name}"), value)
    };
    first(&[
        (has("prune", "disabled"), "it has `prune: disabled`"),
        (has("reconcile", "disabled"), "it has `reconcile: disabled`"),
        (has("ssa", "ignore"), "it has `ssa: Ignore`"),
    ])
}

fn kept_by_resource_set(object: &Value) -> Guard {
    (has_flux_mark(object, "fluxcd.controlplane.io/prune", "disabled"), "it has `prune: disabled`")
}

fn kept_by_helm(object: &Value) -> Guard {
    (object.annotation("helm.sh/resource-policy") == "keep", "it has `resource-policy: keep`")
}

/// The value of an object's sync option such as `Prune=`.
fn own_sync_option<'o>(object: &'o Value, option: &str) -> Option<&'o str> {
    let mut all = object.annotation("argocd.argoproj.io/sync-options").split(',');
    all.find_map(|entry| entry.trim().strip_prefix(option))
}

/// Whether an object lacks a sync option, and gets `false` from its Application.
fn is_off_by_default(object: &Value, owner: &Application, option: &str) -> bool {
    let mut defaults = owner.spec().texts("syncPolicy/syncOptions").into_iter();
    !owner.has_old_argo_cd
        && own_sync_option(object, option).is_none()
        && defaults.find_map(|entry| entry.strip_prefix(option)) == Some("false")
}

/// Whether an object runs an application controller that ignores those defaults.
pub(super) fn is_old_argo_cd(object: &Value) -> bool {
    if object.label("app.kubernetes.io/name") != "argocd-application-controller" {
        return false;
    }
    let containers = object.list("spec/template/spec/containers");
    let image = containers.first().map_or("", |container| container.text("image"));
    let tag = image.split('@').next().and_then(|name| name.rsplit(':').next());
    let mut numbers = tag.unwrap_or_default().trim_start_matches('v').split('.').map(str::parse);
    let (Some(Ok(major)), Some(Ok(minor))) = (numbers.next(), numbers.next()) else { return false };
    [major, minor] < FIRST_ARGO_CD_WITH_DEFAULTS
}

/// Tells the applications in each cluster whether Git gives it such a controller.
pub(super) fn note_old_argo_cd(nodes: &mut [Node]) {
    let deploys_one = |node: &&Node| node.output.iter().any(|output| output.has_old_argo_cd);
    let clusters: BTreeSet<String> =
        nodes.iter().filter(deploys_one).map(|node| node.application.destination.clone()).collect();
    for Node { application, .. } in nodes {
        application.has_old_argo_cd = clusters.contains(&application.home);
    }
}

fn is_automated(spec: &Value) -> bool {
    spec.has("syncPolicy/automated") && spec.at("syncPolicy/automated/enabled") != false
}

/// Whether an application prunes by itself, although its objects may outlive its deletion. Releases
/// and sets have the same guards against both.
pub(super) fn prunes_unattended(owner: &Application) -> bool {
    let spec = owner.spec();
    match owner.kind {
        Kind::Kustomization => !spec.is_true("suspend") && spec.at("prune") != false,
        Kind::Application => is_automated(spec) && spec.is_true("syncPolicy/automated/prune"),
        Kind::EntryPoint | Kind::HelmRelease | Kind::ResourceSet | Kind::ApplicationSet => false,
    }
}

/// The application stays, and lacks the object. `controller` is that of the entry point.
pub(super) fn when_dropped(
    object: &Value,
    owner: &Application,
    controller: Renderer,
) -> Option<&'static str> {
    let spec = owner.spec();
    match owner.kind {
        // A set's `applicationsSync` counts only if its controller allows that.
        Kind::ApplicationSet => None,
        Kind::ResourceSet => first(&[kept_by_resource_set(object)]),
        Kind::HelmRelease => first(&[kept_by_helm(object)]),
        Kind::EntryPoint if controller == Renderer::Flux => kept_by_kustomization(object),
        Kind::Kustomization => kept_by_kustomization(object)
            .or(first(&[(spec.at("prune") == false, "`prune` is off")])),
        Kind::EntryPoint | Kind::Application => {
            // Without automation, whoever syncs decides.
            let prunes = spec.is_true("syncPolicy/automated/prune");
            first(&[
                (own_sync_option(object, "Prune=") == Some("false"), "it has `Prune=false`"),
                (is_automated(spec) && !prunes, "`automated.prune` is off"),
                (
                    is_off_by_default(object, owner, "Prune="),
                    "`syncOptions` has `Prune=false`, which counts only from Argo CD 3.4",
                ),
            ])
        }
    }
}

/// The application itself is deleted, or its release is uninstalled.
pub(super) fn when_removed(object: &Value, owner: &Application) -> Option<&'static str> {
    let spec = owner.spec();
    let suspended = (spec.is_true("suspend"), "it is suspended");
    match owner.kind {
        Kind::EntryPoint | Kind::ApplicationSet => None,
        Kind::ResourceSet => {
            let reconcile = owner.object.annotation("fluxcd.controlplane.io/reconcile");
            let disabled = (reconcile.eq_ignore_ascii_case("disabled"), "it is suspended");
            first(&[kept_by_resource_set(object), disabled])
        }
        Kind::Kustomization => {
            let policy = spec.text_or("deletionPolicy", "MirrorPrune");
            kept_by_kustomization(object).or(first(&[
                suspended,
                (policy == "Orphan", "`deletionPolicy` is Orphan"),
                (policy == "MirrorPrune" && spec.at("prune") == false, "`prune` is off"),
            ]))
        }
        Kind::HelmRelease => first(&[kept_by_helm(object), suspended]),
        Kind::Application => {
            let finalizers = owner.object.texts("metadata/finalizers");
            first(&[
                (own_sync_option(object, "Delete=") == Some("false"), "it has `Delete=false`"),
                kept_by_helm(object),
                (!finalizers.iter().any(|one| one.starts_with(FINALIZER)), "it has no finalizer"),
                (is_definition(object), "Argo CD keeps definitions when an Application is deleted"),
                (
                    is_off_by_default(object, owner, "Delete="),
                    "`syncOptions` has `Delete=false`, which counts only from Argo CD 3.4",
                ),
            ])
        }
    }
}
