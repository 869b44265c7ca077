//! Evidence about the pods that a policy, quota or autoscaler applies to.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use serde_json::{Value, json};

use super::{Evidence, has_unseen_pods, known_workloads};
use crate::objects::assessment::ChangeView;
use crate::objects::class::is_refused_by_cilium;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{annotation, id, isolates, list, members, text};
use crate::objects::selectors::Requirements;
use crate::rules::pattern::glob;
use crate::rules::references::type_name;

/// Istio's policies in this namespace apply to the whole mesh.
const MESH_ROOT: &str = "istio-system";

pub(super) const NETWORK_POLICY: (&str, &str) = ("networking.k8s.io", "NetworkPolicy");
const CILIUM_POLICY: (&str, &str) = ("cilium.io", "CiliumNetworkPolicy");
const CLUSTERWIDE_POLICY: (&str, &str) = ("cilium.io", "CiliumClusterwideNetworkPolicy");

/// The labels that tell the pods of one application from those of its neighbors.
const NAME_LABELS: [&str; 3] = ["app", "app.kubernetes.io/name", "k8s-app"];

/// Labels that no manifest has: controllers add them to pods, or Cilium to its endpoints.
const ADDED_LABELS: [&str; 7] = [
    "*:*",
    "*-hash",
    "*-index",
    "*controller-uid",
    "*job-name",
    "io.*",
    "statefulset.kubernetes.io/*",
];

/// The pods that an object selects in its own namespace; `None` if it chooses them in another way.
pub(super) fn selection(id: &ResourceId, object: &Value) -> Option<Requirements> {
    let selector = match type_name(id).as_str() {
        "/LimitRange" | "/ResourceQuota" => return Some(Requirements::default()),
        "networking.k8s.io/NetworkPolicy" => "podSelector",
        "policy/PodDisruptionBudget" => "selector",
        "cilium.io/CiliumNetworkPolicy" if object.get("specs").is_none() => "endpointSelector",
        "networking.istio.io/Sidecar" if id.namespace != MESH_ROOT => "workloadSelector",
        _ if id.group == "security.istio.io" && id.namespace != MESH_ROOT => "selector",
        _ => return None,
    };
    let spec = object.get("spec")?;
    if ["targetRef", "targetRefs"].iter().any(|field| spec.get(field).is_some()) {
        return None;
    }
    Requirements::parse(spec.get(selector).unwrap_or(&Value::Null))
}

fn is_selected(workload: &Node<'_>, selection: &Requirements) -> bool {
    let mut sides = Side::BOTH.into_iter().filter_map(|side| workload.pod_labels(side));
    sides.any(|labels| selection.matches(&labels.cloned().unwrap_or_default()))
}

pub(super) fn only_new_pods(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let namespace = change.id.namespace.as_str();
    // The rule for a NetworkPolicy asks for running pods itself, and a new budget stops none.
    let needs_none = matches!(change.id.kind.as_str(), "NetworkPolicy" | "PodDisruptionBudget");
    if namespace.is_empty() || needs_none {
        return None;
    }
    if !change.before.is_null() {
        return only_new_further_pods(graph, change);
    }
    if let Some(database) = selected_database(graph, change) {
        let is_new = database.before.is_none();
        return is_new.then(|| Evidence::OnlyNewPods.edge(&change.id, database.id));
    }
    if change.id.kind == CILIUM_POLICY.1 && has_unseen_pods(graph, namespace) {
        return only_new_known_pods(graph, change);
    }
    let affected: Vec<&Node<'_>> = match text(change.after, "/spec/scaleTargetRef/name") {
        "" => selected_workloads(graph, namespace, &selection(&change.id, change.after)?),
        target => {
            graph.request(|lists| required_lists::workloads(lists, namespace));
            let workloads = graph.in_namespace(namespace).filter(|node| node.workload.is_some());
            workloads.filter(|node| node.id.name == target).collect()
        }
    };
    let witness = affected.first()?;
    let are_new = affected.iter().all(|workload| workload.before.is_none());
    are_new.then(|| Evidence::OnlyNewPods.edge(&change.id, witness.id))
}

/// A policy that asks for the name of a new workload hardly means the pods of a chart or an operator, unless an
/// older object has that name too.
fn only_new_known_pods(graph: &Graph<'_>, policy: &ChangeView<'_>) -> Option<Edge> {
    let known =
        visible_workloads(graph, &policy.id.namespace, &selection(&policy.id, policy.after)?);
    let is_named = |workload: &&&Node<'_>| {
        let name = &workload.id.name;
        let mut labels = members(policy.after, "/spec/endpointSelector/matchLabels");
        let mut neighbors = graph.in_namespace(&policy.id.namespace);
        labels.any(|(key, value)| NAME_LABELS.contains(&key) && *value == *name)
            && !neighbors.any(|other| other.id.name == *name && other.before.is_some())
    };
    let witness = known.iter().find(is_named)?;
    let are_new = known.iter().all(|workload| workload.before.is_none());
    are_new.then(|| Evidence::OnlyNewKnownPods.edge(&policy.id, witness.id))
}

/// The same as [`only_new_pods`], for a policy of Cilium that keeps its rules and its pods, and selects further ones.
fn only_new_further_pods(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let (old, new) = (selection(&change.id, change.before)?, selection(&change.id, change.after)?);
    let [old_rules, new_rules] = [change.before, change.after].map(|policy| {
        Vec::from_iter(members(policy, "/spec").filter(|(field, _)| *field != "endpointSelector"))
    });
    if change.id.kind != CILIUM_POLICY.1 || old_rules != new_rules || !new.covers(&old) {
        return None;
    }
    let mut further = selected_workloads(graph, &change.id.namespace, &new);
    further.retain(|workload| !is_selected(workload, &old));
    let witness = further.first()?;
    let are_new = further.iter().all(|workload| workload.before.is_none());
    are_new.then(|| Evidence::OnlyNewPods.edge(&change.id, witness.id))
}

/// The Cluster of CloudNativePG whose pods a policy of Cilium selects. The operator labels them with its name.
fn selected_database<'g, 'a>(
    graph: &'g Graph<'a>,
    policy: &ChangeView<'_>,
) -> Option<&'g Node<'a>> {
    selection(&policy.id, policy.after)?;
    let name =
        policy.after.pointer("/spec/endpointSelector/matchLabels/cnpg.io~1cluster")?.as_str()?;
    graph.node(&id("postgresql.cnpg.io", "Cluster", &policy.id.namespace, name))
}

/// A selection of all pods has more than the folder shows, unless the namespace is new too.
fn selected_workloads<'g, 'a>(
    graph: &'g Graph<'a>,
    namespace: &str,
    selection: &Requirements,
) -> Vec<&'g Node<'a>> {
    if has_unseen_pods(graph, namespace) {
        return Vec::new();
    }
    visible_workloads(graph, namespace, selection)
}

/// The same for a namespace that is known to have no other pods.
pub(super) fn visible_workloads<'g, 'a>(
    graph: &'g Graph<'a>,
    namespace: &str,
    selection: &Requirements,
) -> Vec<&'g Node<'a>> {
    if selection.required_keys().next().is_none() && !is_new_namespace(graph, namespace) {
        return Vec::new();
    }
    graph.request(|lists| required_lists::workloads(lists, namespace));
    graph.in_namespace(namespace).filter(|node| is_selected(node, selection)).collect()
}

fn is_new_namespace(graph: &Graph<'_>, namespace: &str) -> bool {
    if graph.node(&id("", "Namespace", "", namespace)).is_none_or(|node| node.before.is_some()) {
        return false;
    }
    graph.request(|lists| required_lists::contents(lists, namespace));
    graph.in_namespace(namespace).all(|node| node.before.is_none())
}

/// For the quotas and bindings that come with a namespace.
pub(super) fn new_namespace(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let namespace = change.id.namespace.as_str();
    // Every cluster has these, whether or not they have a manifest.
    let is_built_in = namespace == "default" || namespace.starts_with("kube-");
    let is_set_up =
        matches!(change.id.kind.as_str(), "LimitRange" | "ResourceQuota" | "RoleBinding");
    let is_policy =
        matches!(change.id.kind.as_str(), "AuthorizationPolicy" | "CiliumNetworkPolicy");
    if !(is_set_up || is_policy) || is_built_in {
        return None;
    }
    let witness =
        graph.node(&id("", "Namespace", "", namespace)).filter(|node| node.before.is_none())?;
    if is_new_namespace(graph, namespace) {
        return Some(Evidence::NewNamespace.edge(&change.id, witness.id));
    }
    // Objects for a controller, such as Flux, may be committed before the controller.
    let mut earlier = graph.in_namespace(namespace).filter(|node| node.before.is_some());
    (is_set_up
        && change.id.kind != "RoleBinding"
        && earlier.all(|node| is_newly_defined(graph, node.id)))
    .then(|| Evidence::NewInstallation.edge(&change.id, witness.id))
}

fn is_newly_defined(graph: &Graph<'_>, object: &ResourceId) -> bool {
    let definitions = graph.of_kind("apiextensions.k8s.io", "CustomResourceDefinition");
    let mut created =
        definitions.filter_map(|(_, node)| node.after.filter(|_| node.before.is_none()));
    created.any(|definition| {
        text(definition, "/spec/group") == object.group
            && text(definition, "/spec/names/kind") == object.kind
    })
}

/// The directions in which a policy denies what no policy allows.
fn default_denials(id: &ResourceId, policy: &Value) -> Vec<&'static str> {
    match id.kind.as_str() {
        "AuthorizationPolicy" => {
            let allows = matches!(text(policy, "/spec/action"), "" | "ALLOW");
            let is_enforced = annotation(policy, "istio.io/dry-run") != "true";
            Vec::from_iter((allows && is_enforced).then_some("ingress"))
        }
        "CiliumClusterwideNetworkPolicy" | "CiliumNetworkPolicy" => {
            let mut directions = vec!["ingress", "egress"];
            directions.retain(|direction| {
                let switch = policy.pointer(&format!("/spec/enableDefaultDeny/{direction}"));
                // Source: `Rule.Sanitize` in Cilium.
                let has_rules = |end| !list(policy, &format!("/spec/{direction}{end}")).is_empty();
                (has_rules("") || has_rules("Deny")) && switch != Some(&Value::Bool(false))
            });
            directions
        }
        "NetworkPolicy" => {
            let directions = [("Ingress", "ingress"), ("Egress", "egress")].into_iter();
            directions.filter(|(name, _)| isolates(policy, name)).map(|(_, field)| field).collect()
        }
        _ => Vec::new(),
    }
}

/// A direction in which a policy denies what no policy allows, and the pods for which it does, if that is known.
type Denial = (&'static str, Option<Requirements>);

/// Those of a policy for the pods of a namespace. Cilium takes each item of `specs` as a policy of its own.
fn denials_in(namespace: &str, id: &ResourceId, policy: &Value) -> Vec<Denial> {
    if is_refused_by_cilium(id, policy) {
        return Vec::new();
    }
    let of_part = |part: &Value| {
        let directions = default_denials(id, part).into_iter();
        Vec::from_iter(directions.map(|direction| (direction, selection_in(namespace, id, part))))
    };
    let mut denials = of_part(policy);
    denials.extend(list(policy, "/specs").iter().flat_map(|spec| of_part(&json!({"spec": spec}))));
    denials
}

/// For a policy that allows traffic: others deny the rest for all its pods anyway.
pub(super) fn already_restricted(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let own = &change.id;
    let is_edit = !change.before.is_null() && !change.after.is_null();
    if is_edit && (own.group.as_str(), own.kind.as_str()) != CILIUM_POLICY {
        return None;
    }
    let policy = if change.after.is_null() { change.before } else { change.after };
    let denials = denials_in(&own.namespace, own, policy).into_iter();
    let denials =
        denials.map(|(direction, pods)| Some((direction, pods?))).collect::<Option<Vec<_>>>()?;
    if denials.is_empty() || own.kind == CLUSTERWIDE_POLICY.1 {
        return None;
    }
    // Cilium also enforces the policies of Kubernetes, and all these kinds add up.
    let kinds = match (own.group.as_str(), own.kind.as_str()) {
        // The rule for a NetworkPolicy compares it with the others of its kind itself.
        NETWORK_POLICY if change.before.is_null() => vec![CILIUM_POLICY, CLUSTERWIDE_POLICY],
        NETWORK_POLICY => return None,
        CILIUM_POLICY => vec![CILIUM_POLICY, CLUSTERWIDE_POLICY, NETWORK_POLICY],
        kind => vec![kind],
    };
    let mut others = Vec::new();
    for kind in kinds {
        let namespace = if kind == CLUSTERWIDE_POLICY { "" } else { own.namespace.as_str() };
        graph.request(|lists| required_lists::add_kind(lists, kind, namespace));
        let nodes = graph.of_kind(kind.0, kind.1).map(|(_, node)| node);
        others.extend(nodes.filter(|node| namespace.is_empty() || node.id.namespace == namespace));
    }
    others.retain(|other| other.id != own);
    let mut witness = None;
    for (direction, pods) in denials {
        let denies = |other: &Node<'_>, side| {
            let of_other = denials_in(&own.namespace, other.id, other.on(side).unwrap_or_default());
            of_other.into_iter().any(|(denied, selected)| {
                denied == direction && selected.is_some_and(|wide| wide.covers(&pods))
            })
        };
        let other =
            others.iter().find(|other| Side::BOTH.into_iter().all(|side| denies(other, side)))?;
        witness = Some(other.id);
    }
    Some(Evidence::AlreadyRestricted.edge(own, witness?))
}

/// Like [`selection`], but also for a policy of the whole cluster. Cilium labels each pod with its namespace.
fn selection_in(namespace: &str, id: &ResourceId, policy: &Value) -> Option<Requirements> {
    if (id.group.as_str(), id.kind.as_str()) != CLUSTERWIDE_POLICY {
        return selection(id, policy);
    }
    let pods = Requirements::parse(policy.pointer("/spec/endpointSelector")?)?;
    pods.without_key_prefix("k8s:").given_label("io.kubernetes.pod.namespace", namespace)
}

pub(super) fn selects_nothing(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if !change.after.is_null() || !change.id.kind.ends_with("NetworkPolicy") {
        return None;
    }
    let pods = selection(&change.id, change.before)?;
    if pods.required_keys().any(|key| ADDED_LABELS.iter().any(|pattern| glob(pattern, key))) {
        return None;
    }
    let workloads = known_workloads(graph, &change.id.namespace);
    let witness = workloads.first()?;
    let selects_any = workloads.iter().any(|workload| is_selected(workload, &pods));
    (!selects_any).then(|| Evidence::SelectsNothing.edge(&change.id, witness.id))
}
