//! Decides whether a controller deletes an object that leaves Git. In doubt, it does.

use serde_json::Value;

use super::application::{Application, Kind};
use super::discover::{Deployment, Node};
use super::value::Fields;

/// Makes Argo CD delete an Application's objects with it.
pub(super) const FINALIZER: &str = "resources-finalizer.argocd.argoproj.io";

/// The setting that keeps an object of `owner` in the cluster, although `after` lacks it.
pub(super) fn why_left_behind(
    object: &Value,
    owner: &Node,
    before: &Deployment,
    after: &Deployment,
) -> Option<String> {
    let (old, id) = (&owner.application, owner.application.id());
    let is_same = |one: &&Node| one.application.name() == old.name() && one.application.id() == id;
    let successors: Vec<&Node> = after.nodes.iter().filter(is_same).collect();
    let setting = match successors.as_slice() {
        [new] if new.inputs.gaps.is_subset(&owner.inputs.gaps) => {
            when_dropped(object, &new.application)
        }
        [] => {
            let parent = before.nodes.get(old.parent?)?;
            // Below a new gap, the application may well go on and prune.
            if !is_known_to_be_removed(parent, before, after) {
                return None;
            }
            match when_removed(object, old) {
                // An application that is left behind goes on deploying what is left of its folder.
                _ if why_left_behind(&old.object, parent, before, after).is_some() => {
                    when_dropped(object, old)
                }
                setting => setting,
            }
        }
        _ => None,
    };
    setting.map(|setting| format!("{id} does not delete it: {setting}"))
}

fn is_known_to_be_removed(parent: &Node, before: &Deployment, after: &Deployment) -> bool {
    let id = parent.application.id();
    match after.nodes.iter().find(|one| one.application.id() == id) {
        Some(new) => new.inputs.gaps.is_subset(&parent.inputs.gaps),
        None => {
            let above = parent.application.parent.and_then(|at| before.nodes.get(at));
            above.is_some_and(|above| is_known_to_be_removed(above, before, after))
        }
    }
}

fn first(rules: &[(bool, &'static str)]) -> Option<&'static str> {
    rules.iter().find(|(applies, _)| *applies).map(|(_, setting)| *setting)
}

fn has_sync_option(object: &Value, option: &str) -> bool {
    object.annotation("argocd.argoproj.io/sync-options").split(',').any(|one| one.trim() == option)
}

fn kept_by_helm(object: &Value) -> (bool, &'static str) {
    (object.annotation("helm.sh/resource-policy") == "keep", "it has `resource-policy: keep`")
}

fn kept_by_flux(object: &Value) -> (bool, &'static str) {
    let name = "kustomize.toolkit.fluxcd.io/prune";
    (
        [object.label(name), object.annotation(name)].contains(&"disabled"),
        "it has `prune: disabled`",
    )
}

/// The application stays, and no longer has the object.
fn when_dropped(object: &Value, owner: &Application) -> Option<&'static str> {
    let spec = owner.spec();
    match owner.kind {
        // A set's `applicationsSync` counts only if its controller allows that.
        Kind::EntryPoint | Kind::ResourceSet | Kind::ApplicationSet => None,
        Kind::Kustomization => {
            first(&[kept_by_flux(object), (spec.at("prune") == false, "`prune` is off")])
        }
        Kind::HelmRelease => first(&[kept_by_helm(object)]),
        Kind::Application => first(&[
            (has_sync_option(object, "Prune=false"), "it has `Prune=false`"),
            // Without automation, whoever syncs decides.
            (
                spec.has("syncPolicy/automated") && !spec.is_true("syncPolicy/automated/prune"),
                "`automated.prune` is off",
            ),
        ]),
    }
}

/// The application itself is deleted.
fn when_removed(object: &Value, owner: &Application) -> Option<&'static str> {
    let spec = owner.spec();
    let suspended = (spec.is_true("suspend"), "it is suspended");
    match owner.kind {
        Kind::EntryPoint | Kind::ResourceSet | Kind::ApplicationSet => None,
        Kind::Kustomization => {
            let policy = spec.text_or("deletionPolicy", "MirrorPrune");
            first(&[
                kept_by_flux(object),
                suspended,
                (policy == "Orphan", "`deletionPolicy` is Orphan"),
                (policy == "MirrorPrune" && spec.at("prune") == false, "`prune` is off"),
            ])
        }
        Kind::HelmRelease => first(&[kept_by_helm(object), suspended]),
        Kind::Application => {
            let finalizers = owner.object.texts("metadata/finalizers");
            first(&[
                (has_sync_option(object, "Delete=false"), "it has `Delete=false`"),
                kept_by_helm(object),
                (!finalizers.iter().any(|one| one.starts_with(FINALIZER)), "it has no finalizer"),
            ])
        }
    }
}
