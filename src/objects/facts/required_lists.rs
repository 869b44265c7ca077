//! Determines which resources to list to find an object's dependents and dependencies. Kinds that
//! the cluster does not serve may be requested; they are skipped.

use std::collections::BTreeSet;

use super::graph::{Graph, Node};
use super::{Coverage, edge_types, references};
use crate::manifest::object::{is_builtin, is_cluster_scoped};
use crate::objects::object_fields::{Workload, claim_templates, controller, group_of, list, text};
use crate::objects::observed::ResourceList;

/// A set of requested lists.
pub(super) type Lists = BTreeSet<ResourceList>;

/// Group and kind.
type Of = (&'static str, &'static str);

const PVC: Of = ("", "PersistentVolumeClaim");
const PV: Of = ("", "PersistentVolume");
const POD: Of = ("", "Pod");
const SERVICE: Of = ("", "Service");
const INGRESS: Of = ("networking.k8s.io", "Ingress");
const GATEWAY: Of = ("gateway.networking.k8s.io", "Gateway");
const NETWORK_POLICY: Of = ("networking.k8s.io", "NetworkPolicy");
const BUDGET: Of = ("policy", "PodDisruptionBudget");
const STATEFUL_SET: Of = ("apps", "StatefulSet");
const CLUSTER_ROLE: Of = ("rbac.authorization.k8s.io", "ClusterRole");
const ROLE_BINDING: Of = ("rbac.authorization.k8s.io", "RoleBinding");
const CLUSTER_ROLE_BINDING: Of = ("rbac.authorization.k8s.io", "ClusterRoleBinding");
const DEFINITION: Of = ("apiextensions.k8s.io", "CustomResourceDefinition");
const SNAPSHOT: Of = ("snapshot.storage.k8s.io", "VolumeSnapshot");
const SNAPSHOT_CONTENT: Of = ("snapshot.storage.k8s.io", "VolumeSnapshotContent");

/// Kinds that run pods. An object with a controller is represented by that controller.
const PODS: [Of; 8] = [
    ("apps", "Deployment"),
    STATEFUL_SET,
    ("apps", "DaemonSet"),
    ("apps", "ReplicaSet"),
    ("", "ReplicationController"),
    ("batch", "Job"),
    ("batch", "CronJob"),
    POD,
];

/// Workload kinds that a Service can route to.
const SERVING: [Of; 7] = [
    ("apps", "Deployment"),
    STATEFUL_SET,
    ("apps", "DaemonSet"),
    ("apps", "ReplicaSet"),
    ("", "ReplicationController"),
    ("batch", "Job"),
    POD,
];

/// Workload kinds that a reloader can restart when their configuration changes.
const RELOADED: [Of; 4] =
    [("apps", "Deployment"), STATEFUL_SET, ("apps", "DaemonSet"), ("batch", "CronJob")];

/// Autoscalers. The first two control the number of pods.
const SCALERS: [Of; 3] = [
    ("autoscaling", "HorizontalPodAutoscaler"),
    ("keda.sh", "ScaledObject"),
    ("autoscaling.k8s.io", "VerticalPodAutoscaler"),
];

const ROUTES: [Of; 5] = [
    ("gateway.networking.k8s.io", "HTTPRoute"),
    ("gateway.networking.k8s.io", "GRPCRoute"),
    ("gateway.networking.k8s.io", "TCPRoute"),
    ("gateway.networking.k8s.io", "TLSRoute"),
    ("gateway.networking.k8s.io", "UDPRoute"),
];

const WEBHOOKS: [Of; 2] = [
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"),
    ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"),
];

const BINDINGS: [Of; 2] = [
    ("admissionregistration.k8s.io", "ValidatingAdmissionPolicyBinding"),
    ("admissionregistration.k8s.io", "MutatingAdmissionPolicyBinding"),
];

/// Namespaced kinds that commonly have a non-controlling owner. Controlled objects are never listed
/// as dependents. Secrets are left out so that planning does not need permission to list them.
const OWNED: [Of; 15] = [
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
const ANYWHERE: &str = "";

fn one(lists: &mut Lists, (group, kind): (&str, &str), namespace: &str) {
    lists.insert(ResourceList {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
    });
}

fn all(lists: &mut Lists, kinds: &[Of], namespace: &str) {
    for kind in kinds {
        one(lists, *kind, namespace);
    }
}

/// The list that contains one named object.
pub(super) fn named(lists: &mut Lists, (group, kind, namespace, _): references::Key<'_>) {
    // A reference to a cluster-scoped object may carry the namespace of the referring object.
    let namespace = if is_cluster_scoped(group, kind) == Some(true) { ANYWHERE } else { namespace };
    one(lists, (group, kind), namespace);
}

/// Everything in a namespace.
pub(super) fn contents(lists: &mut Lists, namespace: &str) {
    one(lists, ("", "*"), namespace);
}

/// Every Namespace.
pub(super) fn namespaces(lists: &mut Lists) {
    one(lists, ("", "Namespace"), ANYWHERE);
}

/// Every workload in a namespace.
pub(super) fn pods(lists: &mut Lists, namespace: &str) {
    all(lists, &PODS, namespace);
}

/// Pods in a namespace.
pub(super) fn bare_pods(lists: &mut Lists, namespace: &str) {
    one(lists, POD, namespace);
}

/// Every CustomResourceDefinition.
pub(super) fn definitions(lists: &mut Lists) {
    one(lists, DEFINITION, ANYWHERE);
}

/// NetworkPolicies in all namespaces, since any of them can select a pod as a peer.
pub(super) fn policies(lists: &mut Lists) {
    one(lists, NETWORK_POLICY, ANYWHERE);
}

/// Kinds that select namespaces by label.
pub(super) fn takers(lists: &mut Lists) {
    policies(lists);
    all(lists, &WEBHOOKS, ANYWHERE);
    all(lists, &BINDINGS, ANYWHERE);
}

/// Volumes.
pub(super) fn volumes(lists: &mut Lists) {
    one(lists, PV, ANYWHERE);
}

/// Every VolumeSnapshotContent.
pub(super) fn snapshot_contents(lists: &mut Lists) {
    one(lists, SNAPSHOT_CONTENT, ANYWHERE);
}

/// The autoscalers that control replica counts in a namespace.
pub(super) fn scalers(lists: &mut Lists, namespace: &str) {
    let [hpa, keda, _] = SCALERS;
    all(lists, &[hpa, keda], namespace);
}

/// Adds the lists that can contain dependents of `node` for one edge type, if any.
pub(super) fn dependents(node: &Node<'_>, row: &str, lists: &mut Lists) {
    let id = node.id;
    let ns = id.namespace.as_str();
    let (group, kind) = (id.group.as_str(), id.kind.as_str());
    let objects = || node.before.into_iter().chain(node.after);
    let is = |of: Of| (group, kind) == of;
    match row {
        edge_types::NAMESPACE if is(("", "Namespace")) => contents(lists, &id.name),
        edge_types::OWNER if !ns.is_empty() => all(lists, &OWNED, ns),
        edge_types::INSTANCE if is(DEFINITION) => {
            for object in objects() {
                let of = (text(object, "/spec/group"), text(object, "/spec/names/kind"));
                one(lists, of, ANYWHERE);
            }
        }
        edge_types::API if is(("apiregistration.k8s.io", "APIService")) => {
            for object in objects() {
                one(lists, (text(object, "/spec/group"), "*"), ANYWHERE);
            }
        }
        edge_types::CONFIG if is(("", "ConfigMap")) => pods(lists, ns),
        edge_types::SECRET if is(("", "Secret")) => pods(lists, ns),
        edge_types::RELOAD if matches!((group, kind), ("", "ConfigMap" | "Secret")) => {
            all(lists, &RELOADED, ns);
        }
        edge_types::TLS if is(("", "Secret")) => {
            one(lists, INGRESS, ns);
            one(lists, GATEWAY, ANYWHERE);
        }
        edge_types::CLAIM if is(PVC) => pods(lists, ns),
        edge_types::RECLAIM if is(PVC) => volumes(lists),
        edge_types::SNAPSHOT if is(PVC) => one(lists, SNAPSHOT, ns),
        edge_types::SNAPSHOT if is(SNAPSHOT_CONTENT) => one(lists, SNAPSHOT, ANYWHERE),
        edge_types::VOLUME if is(PV) => claims_of_volume(node, lists),
        edge_types::STORAGE_CLASS if group == "storage.k8s.io" && kind.ends_with("Class") => {
            one(lists, PVC, ANYWHERE);
        }
        edge_types::DRIVER if is(("storage.k8s.io", "CSIDriver")) => {
            volumes(lists);
            one(lists, ("storage.k8s.io", "VolumeAttachment"), ANYWHERE);
        }
        edge_types::PINNED if is(("", "Node")) => volumes(lists),
        edge_types::NODE if is(("", "Node")) => pods(lists, ANYWHERE),
        edge_types::PRIORITY if is(("scheduling.k8s.io", "PriorityClass")) => pods(lists, ANYWHERE),
        edge_types::RUNTIME if is(("node.k8s.io", "RuntimeClass")) => pods(lists, ANYWHERE),
        edge_types::RESOURCE_CLAIM
            if group == "resource.k8s.io" && kind.starts_with("ResourceClaim") =>
        {
            pods(lists, ns);
        }
        edge_types::ACCOUNT if is(("", "ServiceAccount")) => pods(lists, ns),
        edge_types::SUBJECT if is(ROLE_BINDING) || is(CLUSTER_ROLE_BINDING) => {
            accounts(node, lists)
        }
        edge_types::GRANTS if is(("rbac.authorization.k8s.io", "Role")) => {
            one(lists, ROLE_BINDING, ns);
        }
        edge_types::GRANTS if is(CLUSTER_ROLE) => {
            all(lists, &[ROLE_BINDING, CLUSTER_ROLE_BINDING], ANYWHERE);
        }
        edge_types::AGGREGATES if is(CLUSTER_ROLE) => one(lists, CLUSTER_ROLE, ANYWHERE),
        edge_types::SELECTS | edge_types::PORT if Workload::is(id) => one(lists, SERVICE, ns),
        edge_types::SLICE if is(SERVICE) => one(lists, ("discovery.k8s.io", "EndpointSlice"), ns),
        edge_types::GOVERNS if is(SERVICE) => one(lists, STATEFUL_SET, ns),
        edge_types::BACKEND if is(SERVICE) => {
            one(lists, INGRESS, ns);
            all(lists, &ROUTES, ANYWHERE);
        }
        edge_types::CALLBACK if is(SERVICE) => {
            all(lists, &WEBHOOKS, ANYWHERE);
            one(lists, ("apiregistration.k8s.io", "APIService"), ANYWHERE);
            definitions(lists);
        }
        edge_types::CLASS if is(("networking.k8s.io", "IngressClass")) => {
            one(lists, INGRESS, ANYWHERE);
        }
        edge_types::CLASS if is(("gateway.networking.k8s.io", "GatewayClass")) => {
            one(lists, GATEWAY, ANYWHERE);
        }
        edge_types::PARENT if is(GATEWAY) => all(lists, &ROUTES, ANYWHERE),
        edge_types::SCALED if SCALERS.contains(&(group, kind)) => scaled(node, lists),
        edge_types::SCALES if Workload::is(id) || !is_builtin(group) && !ns.is_empty() => {
            all(lists, &SCALERS, ns);
        }
        edge_types::BUDGET if is(BUDGET) => pods(lists, ns),
        edge_types::POLICY if is(NETWORK_POLICY) => pods(lists, ns),
        edge_types::QUOTA if matches!((group, kind), ("", "ResourceQuota" | "LimitRange")) => {
            pods(lists, ns);
            all(lists, &[PVC, SERVICE], ns);
        }
        edge_types::RETENTION | edge_types::SHED
            if is(STATEFUL_SET) && objects().any(|set| claim_templates(set).next().is_some()) =>
        {
            one(lists, PVC, ns);
        }
        edge_types::ADOPTS if adopts(node) => bare_pods(lists, ns),
        edge_types::CONTROLS if is(POD) => {
            for owner in objects().filter_map(controller) {
                let group = group_of(text(owner, "/apiVersion"));
                named(lists, (group, text(owner, "/kind"), ns, text(owner, "/name")));
            }
        }
        edge_types::BINDS
            if group == "admissionregistration.k8s.io" && kind.ends_with("Policy") =>
        {
            all(lists, &BINDINGS, ANYWHERE);
        }
        _ => {}
    }
}

/// Adds the lists that can contain dependencies of `node` for one edge type.
pub(super) fn dependencies(node: &Node<'_>, row: &str, lists: &mut Lists) {
    let ns = node.id.namespace.as_str();
    let of = (node.id.group.as_str(), node.id.kind.as_str());
    match row {
        edge_types::SELECTS | edge_types::PORT if of == SERVICE => all(lists, &SERVING, ns),
        edge_types::BUDGET if node.workload.is_some() => one(lists, BUDGET, ns),
        edge_types::SCALED if Workload::is(node.id) => scalers(lists, ns),
        edge_types::VOLUME if of == PVC => volumes(lists),
        edge_types::SNAPSHOT if of == SNAPSHOT => snapshot_contents(lists),
        edge_types::BACKEND | edge_types::BACKEND_PORT | edge_types::CALLBACK => {
            for object in node.before.into_iter().chain(node.after) {
                for link in references::of(node.id, object).iter().filter(|link| link.row == row) {
                    named(lists, link.to);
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
        one(lists, PVC, text(volume, "/spec/claimRef/namespace"));
    }
}

fn accounts(node: &Node<'_>, lists: &mut Lists) {
    for binding in node.before.into_iter().chain(node.after) {
        let subjects = list(binding, "/subjects").iter();
        for subject in subjects.filter(|one| text(one, "/kind") == "ServiceAccount") {
            let named = text(subject, "/namespace");
            let space = if named.is_empty() { &node.id.namespace } else { named };
            if !space.is_empty() {
                one(lists, ("", "ServiceAccount"), space);
            }
        }
    }
}

/// The target of an autoscaler.
fn scaled(node: &Node<'_>, lists: &mut Lists) {
    for object in node.before.into_iter().chain(node.after) {
        for link in
            references::of(node.id, object).iter().filter(|link| link.row == edge_types::SCALED)
        {
            named(lists, link.from);
        }
    }
}

impl<'a> Graph<'a> {
    /// Records that the lists are needed. Does nothing unless tracking is enabled.
    pub(super) fn ask(&self, lists: impl FnOnce(&mut Lists)) {
        if let Some(asked) = &self.asked {
            lists(&mut asked.borrow_mut());
        }
    }

    /// Like [`Graph::request`], and returns whether any of the lists could not be read.
    pub(super) fn lacks(&self, lists: impl Fn(&mut Lists)) -> bool {
        self.ask(&lists);
        if self.unread.is_empty() {
            return false;
        }
        let mut needed = Lists::new();
        lists(&mut needed);
        needed.iter().any(|needed| self.unread.iter().any(|unread| meet(needed, unread)))
    }

    /// Requests the dependents of an object for these edge types.
    pub(super) fn ask_dependents(&self, node: &Node<'_>, rows: &[&str]) {
        self.ask(|lists| rows.iter().for_each(|row| self.wants(node, row, lists)));
    }

    /// Adds the lists that can contain dependents for one edge type. In a folder, the few manifests
    /// with owner references are parsed up front, so they need no list.
    pub(super) fn wants(&self, node: &Node<'_>, row: &str, lists: &mut Lists) {
        if row != edge_types::OWNER || self.target == Coverage::Whole {
            dependents(node, row, lists);
        }
    }

    /// Requests the dependencies of an object for these edge types.
    pub(super) fn ask_dependencies(&self, node: &Node<'_>, rows: &[&str]) {
        self.ask(|lists| rows.iter().for_each(|row| dependencies(node, row, lists)));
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
fn meet(one: &ResourceList, other: &ResourceList) -> bool {
    let space =
        one.namespace == other.namespace || one.namespace.is_empty() || other.namespace.is_empty();
    let wild = |list: &ResourceList, of: &ResourceList| {
        list.kind == "*" && (!list.namespace.is_empty() || list.group == of.group)
    };
    let same = (&one.group, &one.kind) == (&other.group, &other.kind);
    space && (same || wild(one, other) || wild(other, one))
}
