//! Facts about what the objects of a folder expect of each other, beyond references by name. A
//! cluster would need permission to list every kind for them, so only folders have them.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::subset::quantity_in_nanos;
use serde_json::Value;

use super::declared_links::edge;
use super::edge_types::{self, edge_label};
use super::graph::{Graph, Node, Side};
use super::lost_matches::LostMatches;
use super::properties::binding_subjects;
use super::{actual_users, capacity, evidence, kept_grants, pod_security_levels, required_lists};
use crate::objects::assessment::ChangeView;
use crate::objects::class::{ingress_class, is_made_redundant, may_be_redundant};
use crate::objects::label_selector::map_matches;
use crate::objects::object_fields::{
    annotation, container_ports, id, is_true_at, list, service_account, target_port, template, text,
};

/// Collects these facts for all changes.
pub(super) fn collect(graph: &Graph<'_>, cases: &[ChangeView<'_>], edges: &mut BTreeSet<Edge>) {
    edges.extend(capacity::new_conflicts(graph, cases));
    edges.extend(evidence::collect(graph, cases));
    kept_grants::collect(graph, cases, edges);
    let lost_matches = LostMatches::default();
    for change in cases.iter().filter(|change| !change.actions.is_empty()) {
        let Some(node) = graph.node(&change.id).filter(|node| node.after.is_some()) else {
            edges.extend(actual_users::mention(graph, change));
            edges.extend(twin(graph, change));
            continue;
        };
        edges.extend(rival_ingress(graph, change));
        edges.extend(graph.rival_provider(node));
        edges.extend(intruded_service(graph, change));
        if node.before.is_none() {
            continue;
        }
        edges.extend(lost_matches.edges(graph, node));
        edges.extend(actual_users::permitted(graph, change));
        edges.extend(unused_binding(graph, change));
        edges.extend(pod_security_levels::compare(graph, change));
        edges.extend(fixed_size_class(graph, change));
    }
}

/// Another Ingress that already serves a host and path which this one starts to claim.
fn rival_ingress(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    fn places(ingress: &Value) -> BTreeSet<(&str, String)> {
        let is_canary = annotation(ingress, "nginx.ingress.kubernetes.io/canary") == "true";
        let mut places = BTreeSet::new();
        for rule in list(ingress, "/spec/rules").iter().filter(|_| !is_canary) {
            let paths = list(rule, "/http/paths").iter().map(|path| text(path, "/path"));
            // Some controllers, such as Tailscale's, take the host from the certificate.
            let host = rule
                .get("host")
                .and_then(Value::as_str)
                .unwrap_or(text(ingress, "/spec/tls/0/hosts/0"));
            places.extend(paths.map(|path| (ingress_class(ingress), format!("{host}{path}"))));
        }
        places
    }
    let (group, kind) = required_lists::INGRESS;
    if (change.id.group.as_str(), change.id.kind.as_str()) != (group, kind) {
        return None;
    }
    let claimed = &places(change.after) - &places(change.before);
    if claimed.is_empty() {
        return None;
    }
    graph.request(|lists| required_lists::add_kind(lists, (group, kind), ""));
    graph.of_kind(group, kind).find_map(|(_, other)| {
        let kept = &places(other.before?) & &places(other.after?);
        let (_, place) = kept.intersection(&claimed).next()?;
        Some(edge(&change.id, other.id, &edge_label(edge_types::RIVAL, place)))
    })
}

/// A binding whose rights the pods can no longer use, because their token is no longer mounted.
fn unused_binding(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let id = &change.id;
    let (holder, account) = match template(&id.group, &id.kind, change.after) {
        Some(pod) => ("/spec/template/spec", service_account(pod)),
        None if id.kind == "ServiceAccount" => ("", id.name.as_str()),
        None => return None,
    };
    let at = format!("{holder}/automountServiceAccountToken");
    if !change.differs(&at) || change.after.pointer(&at) != Some(&Value::Bool(false)) {
        return None;
    }
    if holder.is_empty() && is_token_mounted_anyway(graph, id) {
        return None;
    }
    let kinds =
        ["RoleBinding", "ClusterRoleBinding"].map(|kind| ("rbac.authorization.k8s.io", kind));
    graph.request(|lists| kinds.iter().for_each(|kind| required_lists::add_kind(lists, *kind, "")));
    let subject = format!("ServiceAccount {}/{account}", id.namespace);
    let mut bindings = kinds.into_iter().flat_map(|(group, kind)| graph.of_kind(group, kind));
    let (_, binding) = bindings.find(|(_, node)| {
        node.after.is_some_and(|object| binding_subjects(node.id, object).contains(&subject))
    })?;
    Some(edge(id, binding.id, edge_types::TOKEN_NEEDED))
}

/// Whether an account has pods, and all of them decide for themselves if they get its token.
fn is_token_mounted_anyway(graph: &Graph<'_>, account: &ResourceId) -> bool {
    graph.request(|lists| required_lists::workloads(lists, &account.namespace));
    let pods = graph
        .in_namespace(&account.namespace)
        .filter_map(|node| template(&node.id.group, &node.id.kind, node.after?));
    let mut users = pods.filter(|pod| service_account(pod) == account.name).peekable();
    users.peek().is_some()
        && users.all(|pod| pod.pointer("/spec/automountServiceAccountToken").is_some())
}

/// An existing Service that starts to select pods which declare none of its ports, such as those of
/// a migration with the labels of the application. One that names a port skips such pods.
fn intruded_service(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let own = graph.node(&change.id)?;
    let is_service = |node: &Node<'_>| node.id.group.is_empty() && node.id.kind == "Service";
    let is_edited = if is_service(own) {
        change.differs("/spec/selector")
    } else {
        own.pod_labels(Side::Before) != own.pod_labels(Side::After)
    };
    if !is_edited {
        return None;
    }
    let namespace = &change.id.namespace;
    graph.request(|lists| {
        required_lists::add_kind(lists, ("", "Service"), namespace);
        required_lists::workloads(lists, namespace);
    });
    graph.in_namespace(namespace).filter(|other| is_service(other) != is_service(own)).find_map(
        |other| {
            let (service, workload) = if is_service(own) { (own, other) } else { (other, own) };
            intrudes(graph, service, workload)
                .then(|| edge(workload.id, service.id, edge_types::INTRUDES))
        },
    )
}

fn intrudes(graph: &Graph<'_>, service: &Node<'_>, workload: &Node<'_>) -> bool {
    let selects = |side| {
        let selector = service.on(side).and_then(|one| one.pointer("/spec/selector"));
        selector
            .zip(workload.pod_labels(side))
            .is_some_and(|(wanted, labels)| map_matches(wanted, labels))
    };
    if service.before.is_none() || !selects(Side::After) || selects(Side::Before) {
        return false;
    }
    let ports = service.after.into_iter().flat_map(|one| list(one, "/spec/ports"));
    let ports: Vec<i64> = ports.filter_map(|port| target_port(port).parse().ok()).collect();
    let serves = |node: &Node<'_>| {
        let pod = node.after.and_then(|one| template(&node.id.group, &node.id.kind, one));
        pod.into_iter().flat_map(container_ports).any(|(_, port)| ports.contains(&port))
    };
    !serves(workload) && graph.selected_by_service(service.id).any(serves)
}

/// The StorageClass of a claim that grows, if it does not allow expansion.
fn fixed_size_class(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let [old, new] = [change.before, change.after]
        .map(|claim| quantity_in_nanos(claim.pointer("/spec/resources/requests/storage")?));
    if change.id.kind != "PersistentVolumeClaim" || new <= old {
        return None;
    }
    let (group, kind) = ("storage.k8s.io", "StorageClass");
    graph.request(|lists| required_lists::add_kind(lists, (group, kind), ""));
    let class = graph.node(&id(group, kind, "", text(change.after, "/spec/storageClassName")))?;
    let can_grow = is_true_at(class.after?, "/allowVolumeExpansion");
    (!can_grow).then(|| edge(&change.id, class.id, edge_types::CANNOT_GROW))
}

/// An unchanged object that does all that a deleted one did.
fn twin(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let id = &change.id;
    if !may_be_redundant(change) {
        return None;
    }
    graph.request(|lists| required_lists::add_kind(lists, (&id.group, &id.kind), &id.namespace));
    let twin = graph.in_namespace(&id.namespace).find(|other| {
        !other.changed
            && (&other.id.group, &other.id.kind) == (&id.group, &id.kind)
            && other.after.is_some_and(|object| is_made_redundant(change, other.id, object))
    })?;
    Some(edge(id, twin.id, edge_types::TWIN))
}
