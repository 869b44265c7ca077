//! Determines which resources to list to find an object's dependents and dependencies. Kinds that
//! the cluster does not serve may be requested; they are skipped.

use std::collections::BTreeSet;

use countersign_manifest::object::{is_builtin, is_cluster_scoped};

use super::graph::{Graph, Node};
use super::questions::{full_name, words_of_dependents};
use super::{Coverage, edge_types, references};
use crate::objects::object_fields::{
    claim_templates, controller, group_of, is_workload, list, text,
};
use crate::objects::observed::ResourceList;

/// A set of requested lists.
pub(super) type Lists = BTreeSet<ResourceList>;

/// Group and kind.
type GroupKind = (&'static str, &'static str);

pub(super) const PVC: GroupKind = ("", "PersistentVolumeClaim");
const PV: GroupKind = ("", "PersistentVolume");
const POD: GroupKind = ("", "Pod");
const SERVICE: GroupKind = ("", "Service");
pub(super) const INGRESS: GroupKind = ("networking.k8s.io", "Ingress");
const GATEWAY: GroupKind = ("gateway.networking.k8s.io", "Gateway");
const NETWORK_POLICY: GroupKind = ("networking.k8s.io", "NetworkPolicy");
const BUDGET: GroupKind = ("policy", "PodDisruptionBudget");
const STATEFUL_SET: GroupKind = ("apps", "StatefulSet");
const CLUSTER_ROLE: GroupKind = ("rbac.authorization.k8s.io", "ClusterRole");
const ROLE_BINDING: GroupKind = ("rbac.authorization.k8s.io", "RoleBinding");
const CLUSTER_ROLE_BINDING: GroupKind = ("rbac.authorization.k8s.io", "ClusterRoleBinding");
const CRD: GroupKind = ("apiextensions.k8s.io", "CustomResourceDefinition");
const XRD: GroupKind = ("apiextensions.crossplane.io", "CompositeResourceDefinition");
const SNAPSHOT: GroupKind = ("snapshot.storage.k8s.io", "VolumeSnapshot");
const SNAPSHOT_CONTENT: GroupKind = ("snapshot.storage.k8s.io", "VolumeSnapshotContent");

/// Kinds that run pods. An object with a controller is represented by that controller.
const WORKLOADS: [GroupKind; 8] = [
    ("apps", "Deployment"),
    STATEFUL_SET,
    ("apps", "DaemonSet"),
    ("apps", "ReplicaSet"),
    ("", "ReplicationController"),
    ("batch", "Job"),
    ("batch", "CronJob"),
    POD,
];

/// Workload kinds that a reloader can restart when their configuration changes.
const RELOADED: [GroupKind; 4] =
    [("apps", "Deployment"), STATEFUL_SET, ("apps", "DaemonSet"), ("batch", "CronJob")];

/// Autoscalers. The first two control the number of pods.
const SCALERS: [GroupKind; 3] = [
    ("autoscaling", "HorizontalPodAutoscaler"),
    ("keda.sh", "ScaledObject"),
    ("autoscaling.k8s.io", "VerticalPodAutoscaler"),
];

const ROUTES: [GroupKind; 5] = [
    ("gateway.networking.k8s.io", "HTTPRoute"),
    ("gateway.networking.k8s.io", "GRPCRoute"),
    ("gateway.networking.k8s.io", "TCPRoute"),
    ("gateway.networking.k8s.io", "TLSRoute"),
    ("gateway.networking.k8s.io", "UDPRoute"),
];

const WEBHOOKS: [GroupKind; 2] = [
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"),
    ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"),
];

const BINDINGS: [GroupKind; 2] = [
    ("admissionregistration.k8s.io", "ValidatingAdmissionPolicyBinding"),
    ("admissionregistration.k8s.io", "MutatingAdmissionPolicyBinding"),
];

/// Namespaced kinds that commonly have a non-controlling owner. Controlled objects are never listed
/// as dependents. Secrets are left out so that planning does not need permission to list them.
const OWNED: [GroupKind; 15] = [
    ("", "ConfigMap"),
    PVC,
    SERVICE,
    ("", "ServiceAccount"),
    ("apps", "DaemonSet"),
    ("apps", "Deployment"),
    STATEFUL_SET,
    ("autoscaling", "HorizontalPodAutoscaler"),
    ("batch", "CronJob"),
    ("batch", "Job"),
    INGRESS,
    NETWORK_POLICY,
    BUDGET,
    ("rbac.authorization.k8s.io", "Role"),
    ROLE_BINDING,
];

/// The namespace value for a cluster-wide list.
const ALL_NAMESPACES: &str = "";

pub(super) fn add_kind(lists: &mut Lists, (group, kind): (&str, &str), namespace: &str) {
    lists.insert(ResourceList {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
    });
}

fn add_kinds(lists: &mut Lists, kinds: &[GroupKind], namespace: &str) {
    for kind in kinds {
        add_kind(lists, *kind, namespace);
    }
}

/// The list that contains one named object.
pub(super) fn for_object(
    lists: &mut Lists,
    (group, kind, namespace, _): references::ObjectKey<'_>,
) {
    // A reference to a cluster-scoped object may carry the namespace of the referring object.
    let namespace =
        if is_cluster_scoped(group, kind) == Some(true) { ALL_NAMESPACES } else { namespace };
    add_kind(lists, (group, kind), namespace);
}

/// Everything in a namespace.
pub(super) fn contents(lists: &mut Lists, namespace: &str) {
    add_kind(lists, ("", "*"), namespace);
}

/// In a folder, every object whose file has a word. Files are searched for a group by its name.
pub(super) fn mentions(lists: &mut Lists, word: &str) {
    add_kind(lists, (word, "*"), ALL_NAMESPACES);
}

/// Every Namespace.
pub(super) fn namespaces(lists: &mut Lists) {
    add_kind(lists, ("", "Namespace"), ALL_NAMESPACES);
}

/// Every workload in a namespace.
pub(super) fn workloads(lists: &mut Lists, namespace: &str) {
    add_kinds(lists, &WORKLOADS, namespace);
}

/// Every CustomResourceDefinition.
pub(super) fn crds(lists: &mut Lists) {
    add_kind(lists, CRD, ALL_NAMESPACES);
}

/// NetworkPolicies in all namespaces, since any of them can select a pod as a peer.
pub(super) fn policies(lists: &mut Lists) {
    add_kind(lists, NETWORK_POLICY, ALL_NAMESPACES);
}

/// Kinds that select namespaces by label.
pub(super) fn namespace_selectors(lists: &mut Lists) {
    policies(lists);
    add_kinds(lists, &WEBHOOKS, ALL_NAMESPACES);
    add_kinds(lists, &BINDINGS, ALL_NAMESPACES);
}

/// Volumes.
pub(super) fn volumes(lists: &mut Lists) {
    add_kind(lists, PV, ALL_NAMESPACES);
}

/// Every VolumeSnapshotContent.
pub(super) fn snapshot_contents(lists: &mut Lists) {
    add_kind(lists, SNAPSHOT_CONTENT, ALL_NAMESPACES);
}

/// The autoscalers that control replica counts in a namespace.
pub(super) fn scalers(lists: &mut Lists, namespace: &str) {
    let [hpa, keda, _] = SCALERS;
    add_kinds(lists, &[hpa, keda], namespace);
}

/// Adds the lists that can contain dependents of `node` for one edge type, if any.
pub(super) fn dependents(node: &Node<'_>, row: &str, lists: &mut Lists) {
    let id = node.id;
    let ns = id.namespace.as_str();
    let (group, kind) = (id.group.as_str(), id.kind.as_str());
    let objects = || node.before.into_iter().chain(node.after);
    let is = |of: GroupKind| (group, kind) == of;
    match row {
        edge_types::NAMESPACE if is(("", "Namespace")) => contents(lists, &id.name),
        edge_types::OWNER if !ns.is_empty() => add_kinds(lists, &OWNED, ns),
        edge_types::INSTANCE if is(CRD) || is(XRD) => {
            for object in objects() {
                let of = (text(object, "/spec/group"), text(object, "/spec/names/kind"));
                add_kind(lists, of, ALL_NAMESPACES);
            }
        }
        edge_types::API if is(("apiregistration.k8s.io", "APIService")) => {
            for object in objects() {
                add_kind(lists, (text(object, "/spec/group"), "*"), ALL_NAMESPACES);
            }
        }
        edge_types::CONFIG if is(("", "ConfigMap")) => workloads(lists, ns),
        edge_types::SECRET if is(("", "Secret")) => workloads(lists, ns),
        edge_types::RELOAD if matches!((group, kind), ("", "ConfigMap" | "Secret")) => {
            add_kinds(lists, &RELOADED, ns);
        }
        edge_types::TLS if is(("", "Secret")) => {
            add_kind(lists, INGRESS, ns);
            add_kind(lists, GATEWAY, ALL_NAMESPACES);
        }
        edge_types::CLAIM if is(PVC) => workloads(lists, ns),
        edge_types::RECLAIM if is(PVC) => volumes(lists),
        edge_types::SNAPSHOT if is(PVC) => add_kind(lists, SNAPSHOT, ns),
        edge_types::SNAPSHOT if is(SNAPSHOT_CONTENT) => add_kind(lists, SNAPSHOT, ALL_NAMESPACES),
        edge_types::VOLUME if is(PV) => claims_of_volume(node, lists),
        edge_types::STORAGE_CLASS if group == "storage.k8s.io" && kind.ends_with("Class") => {
            add_kind(lists, PVC, ALL_NAMESPACES);
        }
        edge_types::DRIVER if is(("storage.k8s.io", "CSIDriver")) => {
            volumes(lists);
            add_kind(lists, ("storage.k8s.io", "VolumeAttachment"), ALL_NAMESPACES);
        }
        edge_types::PINNED if is(("", "Node")) => volumes(lists),
        edge_types::NODE if is(("", "Node")) => workloads(lists, ALL_NAMESPACES),
        edge_types::PRIORITY if is(("scheduling.k8s.io", "PriorityClass")) => {
            workloads(lists, ALL_NAMESPACES)
        }
        edge_types::RUNTIME if is(("node.k8s.io", "RuntimeClass")) => {
            workloads(lists, ALL_NAMESPACES)
        }
        edge_types::RESOURCE_CLAIM
            if group == "resource.k8s.io" && kind.starts_with("ResourceClaim") =>
        {
            workloads(lists, ns);
        }
        edge_types::ACCOUNT if is(("", "ServiceAccount")) => workloads(lists, ns),
        edge_types::SUBJECT if is(ROLE_BINDING) || is(CLUSTER_ROLE_BINDING) => {
            subject_accounts(node, lists)
        }
        edge_types::GRANTS if is(("rbac.authorization.k8s.io", "Role")) => {
            add_kind(lists, ROLE_BINDING, ns);
        }
        edge_types::GRANTS if is(CLUSTER_ROLE) => {
            add_kinds(lists, &[ROLE_BINDING, CLUSTER_ROLE_BINDING], ALL_NAMESPACES);
        }
        edge_types::AGGREGATES if is(CLUSTER_ROLE) => add_kind(lists, CLUSTER_ROLE, ALL_NAMESPACES),
        edge_types::SELECTS | edge_types::PORT if is_workload(id) => add_kind(lists, SERVICE, ns),
        edge_types::SLICE if is(SERVICE) => {
            add_kind(lists, ("discovery.k8s.io", "EndpointSlice"), ns)
        }
        edge_types::GOVERNS if is(SERVICE) => add_kind(lists, STATEFUL_SET, ns),
        edge_types::BACKEND if is(SERVICE) => {
            add_kind(lists, INGRESS, ns);
            add_kinds(lists, &ROUTES, ALL_NAMESPACES);
        }
        edge_types::CALLBACK if is(SERVICE) => {
            add_kinds(lists, &WEBHOOKS, ALL_NAMESPACES);
            add_kind(lists, ("apiregistration.k8s.io", "APIService"), ALL_NAMESPACES);
            crds(lists);
        }
        edge_types::CLASS if is(("networking.k8s.io", "IngressClass")) => {
            add_kind(lists, INGRESS, ALL_NAMESPACES);
        }
        edge_types::CLASS if is(("gateway.networking.k8s.io", "GatewayClass")) => {
            add_kind(lists, GATEWAY, ALL_NAMESPACES);
        }
        edge_types::PARENT if is(GATEWAY) => add_kinds(lists, &ROUTES, ALL_NAMESPACES),
        edge_types::SCALED if SCALERS.contains(&(group, kind)) => scale_targets(node, lists),
        edge_types::SCALES if is_workload(id) || !is_builtin(group) && !ns.is_empty() => {
            add_kinds(lists, &SCALERS, ns);
        }
        edge_types::BUDGET if is(BUDGET) => workloads(lists, ns),
        edge_types::POLICY if is(NETWORK_POLICY) => workloads(lists, ns),
        edge_types::QUOTA if matches!((group, kind), ("", "ResourceQuota" | "LimitRange")) => {
            workloads(lists, ns);
            add_kinds(lists, &[PVC, SERVICE], ns);
        }
        edge_types::RETENTION | edge_types::SHED
            if is(STATEFUL_SET) && objects().any(|set| claim_templates(set).next().is_some()) =>
        {
            add_kind(lists, PVC, ns);
        }
        edge_types::ADOPTS if adopts(node) => add_kind(lists, POD, ns),
        edge_types::CONTROLS if is(POD) => {
            for owner in objects().filter_map(controller) {
                let group = group_of(text(owner, "/apiVersion"));
                for_object(lists, (group, text(owner, "/kind"), ns, text(owner, "/name")));
            }
        }
        edge_types::BINDS
            if group == "admissionregistration.k8s.io" && kind.ends_with("Policy") =>
        {
            add_kinds(lists, &BINDINGS, ALL_NAMESPACES);
        }
        _ => {}
    }
}

/// Adds the lists that can contain dependencies of `node` for one edge type.
pub(super) fn dependencies(node: &Node<'_>, row: &str, lists: &mut Lists) {
    let ns = node.id.namespace.as_str();
    let of = (node.id.group.as_str(), node.id.kind.as_str());
    match row {
        edge_types::SELECTS | edge_types::PORT if of == SERVICE => {
            // A Service can route to every other kind.
            for kind in WORKLOADS.into_iter().filter(|kind| *kind != ("batch", "CronJob")) {
                add_kind(lists, kind, ns);
            }
        }
        edge_types::BUDGET if node.workload.is_some() => add_kind(lists, BUDGET, ns),
        edge_types::SCALED if is_workload(node.id) => scalers(lists, ns),
        edge_types::VOLUME if of == PVC => volumes(lists),
        edge_types::SNAPSHOT if of == SNAPSHOT => snapshot_contents(lists),
        edge_types::BACKEND | edge_types::BACKEND_PORT | edge_types::CALLBACK => {
            for object in node.before.into_iter().chain(node.after) {
                for link in
                    references::extract(node.id, object).iter().filter(|link| link.edge_type == row)
                {
                    for_object(lists, link.to);
                }
            }
        }
        _ => {}
    }
}

/// Whether the node is a new controller that can adopt bare pods.
fn adopts(node: &Node<'_>) -> bool {
    let kind = (node.id.group.as_str(), node.id.kind.as_str());
    let takes =
        matches!(kind, ("apps", "ReplicaSet" | "StatefulSet") | ("", "ReplicationController"));
    takes && node.changed && node.before.is_none()
}

/// Claims in the namespace of the volume's `claimRef`, or in all namespaces if it has none.
fn claims_of_volume(node: &Node<'_>, lists: &mut Lists) {
    for volume in node.before.into_iter().chain(node.after) {
        add_kind(lists, PVC, text(volume, "/spec/claimRef/namespace"));
    }
}

fn subject_accounts(node: &Node<'_>, lists: &mut Lists) {
    for binding in node.before.into_iter().chain(node.after) {
        let subjects = list(binding, "/subjects").iter();
        for subject in subjects.filter(|one| text(one, "/kind") == "ServiceAccount") {
            let named = text(subject, "/namespace");
            let space = if named.is_empty() { &node.id.namespace } else { named };
            if !space.is_empty() {
                add_kind(lists, ("", "ServiceAccount"), space);
            }
        }
    }
}

/// The target of an autoscaler.
fn scale_targets(node: &Node<'_>, lists: &mut Lists) {
    for object in node.before.into_iter().chain(node.after) {
        for link in references::extract(node.id, object)
            .iter()
            .filter(|link| link.edge_type == edge_types::SCALED)
        {
            for_object(lists, link.from);
        }
    }
}

impl<'a> Graph<'a> {
    /// Records that the lists are needed. Does nothing unless tracking is enabled.
    pub(super) fn request(&self, lists: impl FnOnce(&mut Lists)) {
        if let Some(asked) = &self.requested {
            lists(&mut asked.borrow_mut());
        }
    }

    /// Like [`Graph::request`], and returns whether any of the lists could not be read.
    pub(super) fn any_unread(&self, lists: impl Fn(&mut Lists)) -> bool {
        self.request(&lists);
        if self.related.unread.is_empty() {
            return false;
        }
        let mut needed = Lists::new();
        lists(&mut needed);
        needed
            .iter()
            .any(|needed| self.related.unread.iter().any(|unread| may_overlap(needed, unread)))
    }

    /// Requests the dependents of an object for these edge types.
    pub(super) fn request_dependents(&self, node: &Node<'_>, rows: &[&str]) {
        self.request(|lists| {
            rows.iter().for_each(|row| self.add_dependent_lists(node, row, lists))
        });
    }

    /// Adds the lists that can contain dependents for one edge type. In a folder, the few manifests
    /// with owner references are parsed up front, so they need no list.
    pub(super) fn add_dependent_lists(&self, node: &Node<'_>, row: &str, lists: &mut Lists) {
        if row != edge_types::OWNER || self.coverage == Coverage::Whole {
            self.add_narrowed(
                lists,
                |lists| dependents(node, row, lists),
                || words_of_dependents(node, row),
            );
        }
    }

    /// Requests the dependencies of an object for these edge types.
    pub(super) fn request_dependencies(&self, node: &Node<'_>, rows: &[&str]) {
        self.request(|lists| {
            for &row in rows {
                if row == edge_types::SCALED {
                    // An autoscaler names its workload.
                    let add = |lists: &mut Lists| dependencies(node, row, lists);
                    self.add_narrowed(lists, add, || vec![full_name(node.id)]);
                } else {
                    dependencies(node, row, lists);
                }
            }
        });
    }
}

/// Whether `wide` includes every object in `narrow`.
pub(super) fn covers(wide: &ResourceList, narrow: &ResourceList) -> bool {
    let space = wide.namespace == narrow.namespace || wide.namespace.is_empty();
    match (wide.kind.as_str(), wide.namespace.is_empty()) {
        // `*` means all kinds in a namespace or, without a namespace, all kinds in a group.
        ("*", false) => wide.namespace == narrow.namespace,
        ("*", true) => wide.group == narrow.group,
        _ => (&wide.group, &wide.kind) == (&narrow.group, &narrow.kind) && space,
    }
}

/// Whether two lists may hold the same object.
fn may_overlap(one: &ResourceList, other: &ResourceList) -> bool {
    let space =
        one.namespace == other.namespace || one.namespace.is_empty() || other.namespace.is_empty();
    let wild = |list: &ResourceList, of: &ResourceList| {
        list.kind == "*" && (!list.namespace.is_empty() || list.group == of.group)
    };
    let same = (&one.group, &one.kind) == (&other.group, &other.kind);
    space && (same || wild(one, other) || wild(other, one))
}
