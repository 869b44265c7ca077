//! Looks in a folder for proof that a change which takes something away spares all that uses it.
//!
//! A rule that sees one object has to warn of every restriction. The folder often shows who is
//! affected. Finding nothing proves nothing, so each piece of evidence has a witness: an object that
//! shows that the folder has the users in question.

mod absent_accounts;
mod admissions;
mod certificates;
mod closed_ports;
mod generated_policies;
mod guards;
mod held_rights;
mod listeners;
mod lost_targets;
mod middlewares;
mod own_roles;
mod parallel_routes;
mod restrictions;
mod service_users;
mod spare_workloads;
mod unnamed;
pub(super) mod unread_keys;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;

use super::declared_links::edge;
use super::edge_types::{self, edge_label};
use super::graph::{Graph, Node, Side};
use super::{capacity, required_lists};
use crate::objects::assessment::ChangeView;
use crate::objects::class::allows_takeover;
use crate::objects::object_fields::{
    RBAC, annotation, id, is_operator_kind, label, members, template, text,
};
use crate::rules::pattern::glob;
use crate::rules::references::type_name;

/// What a folder shows about a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Evidence {
    /// A new policy, quota or autoscaler applies only to workloads that are new as well.
    OnlyNewPods,
    /// The same for the workloads that are known, in a namespace where charts or operators may run others.
    OnlyNewKnownPods,
    /// An unchanged policy denies by default what this one would.
    AlreadyRestricted,
    /// A deleted NetworkPolicy selected none of the workloads of its namespace.
    SelectsNothing,
    /// The workloads fit a quota at their largest.
    WithinQuota,
    /// A LimitRange refuses no container, and lowers no limit.
    WithinRange,
    /// The minimum of a new autoscaler is at least the number of pods so far.
    EnoughReplicas,
    /// The workloads meet the Pod Security level of their namespace.
    CompliantPods,
    /// A narrower scope still has all users.
    UsersAdmitted,
    /// A route leaves only listeners that serve it no requests, or redirect them to HTTPS.
    ListenersKept,
    /// A deleted object is not named by any other.
    Unnamed,
    /// One StorageClass becomes the default in place of another.
    DefaultMoves,
    /// The namespace of a new object is new too, and the folder had nothing in it.
    NewNamespace,
    /// The subjects that a binding loses are accounts which nothing creates or uses.
    AbsentAccounts,
    /// A protection goes together with all that it protected.
    GuardedGone,
    /// Another object starts to write the Secret that a deleted one was, or wrote.
    OtherWriter,
    /// No object seems to name a deleted Secret, but nothing shows that these were all its readers.
    Unread,
    /// A role is bound only to accounts of the chart that it comes from.
    OwnRole,
    /// No role of the folder adds a takeover to Kubernetes' role `view`.
    PlainView,
    /// A new namespace had only objects whose definitions come with it.
    NewInstallation,
    /// A policy of Kyverno generates a NetworkPolicy that denies by default what a new one would.
    GeneratedDenial,
    /// The same, but only in namespaces that are created or edited after that policy.
    GeneratedDenialIfNewer,
    /// The workload of a deleted autoscaler is deleted too.
    TargetGone,
    /// The readers of a Secret name its keys, and none names one that it loses.
    KeysUnread,
    /// A route leaves a Gateway that the folder lacks, for one that it has.
    ParentFound,
    /// The middlewares that a route loses only shape its responses or paths.
    NoAccessCheck,
    /// A certificate goes from an issuer of Let's Encrypt to one of its production server.
    PublicIssuer,
    /// The accounts that get a role can already take over as much, through an unchanged binding.
    AlreadyHeld,
    /// Only RoleBindings give a new ClusterRole that reads Secrets by their names.
    OnlyRoleBindings,
    /// A Service is deleted together with a monitor that scrapes all its ports.
    MonitorGone,
    /// Unchanged HTTPRoutes send the hosts of a deleted Ingress to the same Services.
    ParallelRoute,
    /// The names that a certificate loses had users, and have none left.
    NamesUnused,
    /// A Service has had users, and none is left for the ports that it loses.
    PortsUnused,
    /// The keys that a Secret loses get other names, and its readers take all keys as variables.
    KeysRenamed,
    /// The Services of a deleted Deployment keep another one, which runs the same programs.
    OtherPodsServe,
}

impl Evidence {
    const NAMES: [(Self, &'static str); 35] = [
        (Self::OnlyNewPods, "only-new-pods"),
        (Self::OnlyNewKnownPods, "only-new-known-pods"),
        (Self::AlreadyRestricted, "already-restricted"),
        (Self::SelectsNothing, "selects-nothing"),
        (Self::WithinQuota, "within-quota"),
        (Self::WithinRange, "within-range"),
        (Self::EnoughReplicas, "enough-replicas"),
        (Self::CompliantPods, "compliant-pods"),
        (Self::UsersAdmitted, "users-admitted"),
        (Self::ListenersKept, "listeners-kept"),
        (Self::Unnamed, "unnamed"),
        (Self::DefaultMoves, "default-moves"),
        (Self::NewNamespace, "new-namespace"),
        (Self::AbsentAccounts, "absent-accounts"),
        (Self::GuardedGone, "guarded-gone"),
        (Self::OtherWriter, "other-writer"),
        (Self::Unread, "unread"),
        (Self::OwnRole, "own-role"),
        (Self::PlainView, "plain-view"),
        (Self::NewInstallation, "new-installation"),
        (Self::GeneratedDenial, "generated-denial"),
        (Self::GeneratedDenialIfNewer, "generated-denial-if-newer"),
        (Self::TargetGone, "target-gone"),
        (Self::KeysUnread, "keys-unread"),
        (Self::ParentFound, "parent-found"),
        (Self::NoAccessCheck, "no-access-check"),
        (Self::PublicIssuer, "public-issuer"),
        (Self::AlreadyHeld, "already-held"),
        (Self::OnlyRoleBindings, "only-role-bindings"),
        (Self::MonitorGone, "monitor-gone"),
        (Self::ParallelRoute, "parallel-route"),
        (Self::NamesUnused, "names-unused"),
        (Self::PortsUnused, "ports-unused"),
        (Self::KeysRenamed, "keys-renamed"),
        (Self::OtherPodsServe, "other-pods-serve"),
    ];

    /// The evidence in an edge of the type [`edge_types::EVIDENCE`].
    pub(crate) fn from_edge(edge: &Edge) -> Option<Self> {
        let mut names = Self::NAMES.into_iter();
        names.find(|(_, name)| *name == edge_types::part(&edge.by)).map(|(evidence, _)| evidence)
    }

    /// The edge that stores it in a plan.
    pub(super) fn edge(self, changed: &ResourceId, witness: &ResourceId) -> Edge {
        let mut names = Self::NAMES.into_iter();
        let name = names.find(|(evidence, _)| *evidence == self).map_or("", |(_, name)| name);
        edge(changed, witness, &edge_label(edge_types::EVIDENCE, name))
    }
}

/// The evidence for all changes, and the users that the search finds to be shut out.
pub(super) fn collect(graph: &Graph<'_>, cases: &[ChangeView<'_>]) -> Vec<Edge> {
    let mut edges = unnamed::deletions(graph, cases);
    edges.extend(held_rights::evidence(graph, cases));
    edges.extend(service_users::of_deletions(graph, cases));
    for change in cases.iter().filter(|change| !change.actions.is_empty()) {
        edges.extend(restrictions::only_new_pods(graph, change));
        edges.extend(restrictions::new_namespace(graph, change));
        edges.extend(restrictions::already_restricted(graph, change));
        edges.extend(closed_ports::find(graph, change));
        edges.extend(restrictions::selects_nothing(graph, change));
        edges.extend(capacity::room::evidence(graph, change));
        edges.extend(default_moves(graph, change));
        edges.extend(absent_accounts::evidence(graph, change));
        edges.extend(other_writer(graph, change));
        edges.extend(plain_view(graph, change));
        edges.extend(generated_policies::evidence(graph, change));
        edges.extend(parallel_routes::evidence(graph, change));
        edges.extend(lost_targets::evidence(graph, change));
        edges.extend(spare_workloads::evidence(graph, change));
        edges.extend(guards::of_pods(graph, change));
        if !change.before.is_null() && !change.after.is_null() {
            edges.extend(guards::of_routes(graph, change));
            edges.extend(certificates::public_issuer(graph, change));
            edges.extend(certificates::unused_names(graph, change));
            edges.extend(service_users::of_lost_ports(graph, change));
            edges.extend(middlewares::evidence(graph, change));
            edges.extend(unread_keys::evidence(graph, change));
            edges.extend(own_roles::evidence(graph, change));
            edges.extend(admissions::compare(graph, change));
            edges.extend(listeners::compare(graph, change));
        }
    }
    edges
}

/// Operators' types for which no pod starts in the namespace of the object.
const WITHOUT_PODS: [&str; 16] = [
    "*.istio.io/*",
    "autoscaling.k8s.io/*",
    "bitnami.com/*",
    "cert-manager.io/*",
    "cilium.io/*",
    "external-secrets.io/*",
    "externaldns.k8s.io/*",
    "keda.sh/ScaledObject",
    "keda.sh/TriggerAuthentication",
    "kyverno.io/*",
    "monitoring.coreos.com/*Monitor",
    "monitoring.coreos.com/PrometheusRule",
    "onepassword.com/OnePasswordItem",
    "policy.networking.k8s.io/*",
    "route.openshift.io/*",
    "traefik.*/*",
];

/// Whether an operator may run pods in a namespace, which no manifest of the folder describes.
pub(super) fn has_unseen_pods(graph: &Graph<'_>, namespace: &str) -> bool {
    graph.request(|lists| required_lists::contents(lists, namespace));
    graph.request(|lists| required_lists::mentions(lists, namespace));
    graph.is_install_target(namespace) || graph.in_namespace(namespace).any(may_run_pods)
}

/// Whether an object is one for which an operator may run pods.
fn may_run_pods(node: &Node<'_>) -> bool {
    let name = type_name(node.id);
    node.workload.is_none()
        && is_operator_kind(node.id)
        && !WITHOUT_PODS.iter().any(|pattern| glob(pattern, &name))
}

/// Whether a mesh or an agent may add containers to the pods of a namespace after the plan.
pub(super) fn has_injected_containers(graph: &Graph<'_>, namespace: &str) -> bool {
    graph.request(required_lists::namespaces);
    let own = graph.node(&id("", "Namespace", "", namespace)).and_then(|node| node.after);
    let nodes = graph.in_namespace(namespace);
    let pods = nodes.filter_map(|node| template(&node.id.group, &node.id.kind, node.after?));
    own.into_iter().chain(pods).any(|object| {
        let metadata = ["/metadata/labels", "/metadata/annotations"].into_iter();
        let mut keys = metadata.flat_map(|at| members(object, at)).map(|(key, _)| key);
        keys.any(|key| key.contains("inject") || key == "istio.io/rev")
    })
}

/// The workloads of a namespace after the plan. Empty if the folder may not show all of them.
pub(super) fn known_workloads<'g, 'a>(graph: &'g Graph<'a>, namespace: &str) -> Vec<&'g Node<'a>> {
    if namespace.is_empty() || has_unseen_pods(graph, namespace) {
        return Vec::new();
    }
    let nodes = graph.in_namespace(namespace);
    nodes.filter(|node| node.workload.is_some() && node.after.is_some()).collect()
}

fn other_writer(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let gone = graph.node(&change.id).filter(|node| node.after.is_none())?;
    let [secret] = <[_; 1]>::try_from(written_secrets(graph, gone, Side::Before)).ok()?;
    let writer = graph.in_namespace(&secret.namespace).find(|node| {
        node.before.is_none() && written_secrets(graph, node, Side::After).contains(&secret)
    })?;
    Some(Evidence::OtherWriter.edge(gone.id, writer.id))
}

fn written_secrets(graph: &Graph<'_>, node: &Node<'_>, side: Side) -> Vec<ResourceId> {
    let mut written = graph.provided(node, side);
    written.push(node.id.clone());
    written.retain(|id| id.group.is_empty() && id.kind == "Secret");
    written
}

/// As installed, `view` writes nothing and reads no Secrets. But it gains the rules of labelled roles.
fn plain_view(graph: &Graph<'_>, binding: &ChangeView<'_>) -> Option<Edge> {
    let role = ["/roleRef/kind", "/roleRef/name"].map(|field| text(binding.after, field));
    if role != ["ClusterRole", "view"] {
        return None;
    }
    graph.request(|lists| required_lists::add_kind(lists, (RBAC, "ClusterRole"), ""));
    let mut roles = graph.of_kind(RBAC, "ClusterRole").filter_map(|(_, role)| role.after);
    let is_altered = roles.any(|role| {
        let is_part = !label(role, "rbac.authorization.k8s.io/aggregate-to-view").is_empty();
        text(role, "/metadata/name") == "view" || (is_part && allows_takeover(role))
    });
    (!is_altered).then(|| Evidence::PlainView.edge(&binding.id, &binding.id))
}

const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";

fn default_moves(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let is_default = |class: &serde_json::Value| annotation(class, DEFAULT_CLASS) == "true";
    if is_default(change.before) == is_default(change.after) {
        return None;
    }
    let (group, kind) = ("storage.k8s.io", "StorageClass");
    graph.request(|lists| required_lists::add_kind(lists, (group, kind), ""));
    let [old, new] = Side::BOTH.map(|side| -> Vec<&ResourceId> {
        let classes = graph.of_kind(group, kind).map(|(_, class)| class);
        let defaults = classes.filter(|class| class.on(side).is_some_and(is_default));
        defaults.map(|class| class.id).collect()
    });
    let ([old], [new]) = (old.as_slice(), new.as_slice()) else { return None };
    let other = if **old == change.id { new } else { old };
    Some(Evidence::DefaultMoves.edge(&change.id, other))
}
