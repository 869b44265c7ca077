//! Pairs deleted objects with others that differ only by name.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use super::network_policies;
use crate::objects::assessment::ChangeView;
use crate::objects::object_fields::members;
use crate::rules::baseline;
use crate::rules::pattern::glob;
use crate::rules::references::type_name;

/// Types that act through their content alone: no address, pod or data belongs to their name.
const RENAMABLE: [&str; 22] = [
    "/LimitRange",
    "/ResourceQuota",
    "admissionregistration.k8s.io/*Binding",
    "admissionregistration.k8s.io/ValidatingWebhookConfiguration",
    "autoscaling.k8s.io/VerticalPodAutoscaler",
    "autoscaling/HorizontalPodAutoscaler",
    "cilium.io/*NetworkPolicy",
    "constraints.gatekeeper.sh/*",
    "*projectcalico.org/*NetworkPolicy",
    "gateway.envoyproxy.io/*Policy",
    "gateway.networking.k8s.io/ReferenceGrant",
    "metallb.io/*Advertisement",
    "monitoring.coreos.com/*Monitor",
    "monitoring.coreos.com/Probe",
    "monitoring.coreos.com/PrometheusRule",
    "networking.istio.io/DestinationRule",
    "networking.istio.io/ServiceEntry",
    "networking.istio.io/Sidecar",
    "networking.istio.io/VirtualService",
    "policy/PodDisruptionBudget",
    "security.istio.io/*",
    "traefik.*/IngressRoute*",
];

/// Whether an equal object under another name does all that this one did. A project that has its
/// own rules for the type knows better.
pub(super) fn is_renamable(change: &ChangeView<'_>) -> bool {
    let name = type_name(&change.id);
    RENAMABLE.iter().any(|pattern| glob(pattern, &name)) && !change.rules.has_own_entry(&name)
}

/// Whether another object of the same type can make up for a deleted one.
pub(in crate::objects) fn may_be_redundant(deleted: &ChangeView<'_>) -> bool {
    let id = &deleted.id;
    let is_route = id.group == "gateway.networking.k8s.io" && id.kind.ends_with("Route");
    network_policies::is_policy(id) || is_route || is_renamable(deleted)
}

/// Whether `other`, of the same type and namespace, does all that a deleted object did.
pub(in crate::objects) fn is_made_redundant(
    deleted: &ChangeView<'_>,
    other_id: &ResourceId,
    other: &Value,
) -> bool {
    if network_policies::is_policy(&deleted.id) {
        return network_policies::includes(other, deleted.before);
    }
    let has_same_spec = deleted.before.get("spec") == other.get("spec");
    // Nothing selects a policy of the network by its labels.
    if deleted.id.kind.ends_with("NetworkPolicy") {
        return has_same_spec && deleted.before.get("specs") == other.get("specs");
    }
    has_same_spec && content(&deleted.id, deleted.before) == content(other_id, other)
}

/// Both directions of each rename.
pub(super) struct Successors(BTreeMap<ResourceId, ResourceId>);

impl Successors {
    pub(super) fn new<'a>(cases: &'a [ChangeView<'a>]) -> Self {
        let place = |id: &'a ResourceId| (&id.group, &id.kind, &id.namespace);
        let deleted = || cases.iter().filter(|case| case.after.is_null() && !case.before.is_null());
        let places: BTreeSet<_> = deleted().map(|case| place(&case.id)).collect();
        let mut created: BTreeMap<_, Vec<&ResourceId>> = BTreeMap::new();
        for case in cases.iter().filter(|case| case.before.is_null() && !case.after.is_null()) {
            if places.contains(&place(&case.id)) {
                let key = (place(&case.id), content(&case.id, case.after));
                created.entry(key).or_default().push(&case.id);
            }
        }
        let mut pairs = BTreeMap::new();
        if created.is_empty() {
            return Self(pairs);
        }
        // Sorted, so that the pairs do not depend on the order of the changes.
        created.values_mut().for_each(|ids| ids.sort());
        let deleted: BTreeMap<_, _> = deleted().map(|case| (&case.id, case.before)).collect_map();
        for (id, object) in deleted {
            let equal = created.get_mut(&(place(id), content(id, object)));
            if let Some(successor) = equal.and_then(Vec::pop) {
                pairs.extend([(id.clone(), successor.clone()), (successor.clone(), id.clone())]);
            }
        }
        Self(pairs)
    }

    pub(super) fn other_name(&self, id: &ResourceId) -> Option<&ResourceId> {
        self.0.get(id)
    }
}

/// An object as text, without its name and what servers and deployment tools add.
fn content(id: &ResourceId, object: &Value) -> String {
    let body = members(object, "").filter(|(key, _)| !matches!(*key, "metadata" | "status"));
    // A label that repeats the name follows a rename.
    let labels = members(object, "/metadata/labels")
        .filter(|(key, value)| !key.starts_with("countersign") && **value != *id.name);
    let owners = object.pointer("/metadata/ownerReferences");
    let parts = (body.collect::<Vec<_>>(), labels.collect::<Vec<_>>(), owners);
    serde_json::to_string(&(parts, effective_annotations(object))).unwrap_or_default()
}

/// The annotations that a controller may act on.
pub(super) fn effective_annotations(object: &Value) -> Vec<(&str, &Value)> {
    let all = members(object, "/metadata/annotations");
    all.filter(|(key, _)| !baseline::is_descriptive_annotation(key)).collect()
}
