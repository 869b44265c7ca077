//! Finds the objects of a folder that use what a change takes away, or that a narrower permission
//! still covers. Taking away what nothing uses is no outage.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use serde_json::{Value, json};

use super::declared_links::edge;
use super::edge_types::{self, edge_label};
use super::evidence::{has_unseen_pods, known_workloads};
use super::graph::{Graph, Node, Side};
use super::guessed_links::MIN_STEM_BYTES;
use super::implicit_dependents::namespace_labels;
use super::{references, required_lists};
use crate::objects::assessment::ChangeView;
use crate::objects::class::port_covers;
use crate::objects::label_selector::{map_matches, matches};
use crate::objects::object_fields::{
    containers, has_text, id, is_operator_kind, labels, list, members, number, target_port,
    template, text,
};

/// An object that still names a deleted one inside a longer text: in an annotation that is called
/// after its kind, or as the identity of a ServiceAccount.
pub(super) fn mention(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let gone = &change.id;
    let is_account = gone.group.is_empty() && gone.kind == "ServiceAccount";
    if !is_account && !is_operator_kind(gone) {
        return None;
    }
    graph.request(|lists| required_lists::mentions(lists, &gone.name));
    let (namespace, name) = (&gone.namespace, &gone.name);
    let identities =
        [format!("/ns/{namespace}/sa/{name}"), format!(":serviceaccount:{namespace}:{name}")];
    let mentions = |node: &&Node<'_>| match node.after {
        Some(object) if is_account => {
            let is_identity = |text: &str| identities.iter().any(|one| text.ends_with(one));
            is_operator_kind(node.id)
                && object.get("spec").is_some_and(|spec| has_text(spec, &is_identity))
        }
        Some(object) => names_in_annotation(node.id, object, gone),
        None => false,
    };
    Some(edge(graph.nodes.iter().find(mentions)?.id, gone, edge_types::USES_LOST))
}

/// `konghq.com/plugins: a,b` names two KongPlugins, and `router.middlewares: shop-a@crd` a Middleware.
fn names_in_annotation(own: &ResourceId, object: &Value, named: &ResourceId) -> bool {
    let kind = named.kind.to_ascii_lowercase();
    let is_near = named.namespace.is_empty() || named.namespace == own.namespace;
    let is_name = |word: &str| {
        let word = word.trim().split('@').next().unwrap_or_default();
        let rest = word.strip_prefix(named.namespace.as_str());
        (is_near && word == named.name)
            || rest.and_then(|rest| rest.strip_prefix(['-', '/'])) == Some(&named.name)
    };
    members(object, "/metadata/annotations").any(|(key, value)| {
        let stem = key.rsplit(['/', '.']).next().unwrap_or(key).replace('-', "");
        let stem = stem.trim_end_matches('s');
        stem.len() >= MIN_STEM_BYTES
            && kind.ends_with(stem)
            && value.as_str().is_some_and(|words| words.split(',').any(is_name))
    })
}

/// An edge to a user of an edited NetworkPolicy or ReferenceGrant. It ends with the plan if that user
/// loses its access, and stays only if no user of the folder does.
pub(super) fn permitted(graph: &Graph<'_>, change: &ChangeView<'_>) -> Vec<Edge> {
    if !change.differs("/spec") {
        return Vec::new();
    }
    match (change.id.group.as_str(), change.id.kind.as_str()) {
        ("networking.k8s.io", "NetworkPolicy") => {
            [("Ingress", "/spec/ingress", "/from"), ("Egress", "/spec/egress", "/to")]
                .into_iter()
                .filter_map(|(name, rules, peers)| {
                    let user = policy_user(graph, change, rules, peers)?;
                    Some(Edge { by: edge_label(edge_types::PERMITS, name), ..user })
                })
                .collect()
        }
        ("gateway.networking.k8s.io", "ReferenceGrant") => {
            Vec::from_iter(grant_user(graph, change))
        }
        _ => Vec::new(),
    }
}

fn user_edge(change: &ChangeView<'_>, user: &ResourceId, is_kept: bool) -> Edge {
    Edge { after: is_kept, ..edge(&change.id, user, edge_types::PERMITS) }
}

/// Compares only peers that name pods. Any other may stand for clients that no folder has.
fn policy_user(
    graph: &Graph<'_>,
    change: &ChangeView<'_>,
    rules: &str,
    peers: &str,
) -> Option<Edge> {
    let [old, new] = [change.before, change.after].map(|policy| list(policy, rules));
    let namespace = change.id.namespace.as_str();
    let mut kept = None;
    for rule in old.iter().filter(|rule| !new.contains(rule)) {
        let mut remaining: Vec<&Value> = Vec::new();
        let mut is_open_to_all = false;
        for successor in new {
            if successor.get("ports") != rule.get("ports") {
                // Only the ports of incoming traffic are those of the selected pods.
                let server = (peers == "/from")
                    .then(|| server_with_same_ports(graph, change, [rule, successor]));
                let Some(server) = server.flatten() else { continue };
                kept = Some(server);
            }
            is_open_to_all |= list(successor, peers).is_empty();
            remaining.extend(list(successor, peers));
        }
        if is_open_to_all {
            continue;
        }
        let own = Some(list(rule, peers)).filter(|all| !all.is_empty())?;
        for peer in own.iter().filter(|peer| !remaining.contains(peer)) {
            peer.get("podSelector")?;
            graph.request(|lists| {
                required_lists::workloads(lists, "");
                required_lists::namespaces(lists);
            });
            let admits =
                |peer: &Value, node: &Node<'_>| is_peer(graph, &change.id, peer, node, Side::After);
            let mut users = graph.nodes.iter().filter(|node| admits(peer, node));
            let first_user = users.clone().next();
            if let Some(lost) = users.find(|node| !remaining.iter().any(|new| admits(new, node))) {
                return Some(user_edge(change, lost.id, false));
            }
            if peer.get("namespaceSelector").is_some() {
                kept = Some(first_user?.id);
            } else if has_unseen_pods(graph, namespace) {
                return None;
            } else {
                let deleted_user = || {
                    graph.in_namespace(namespace).find(|node| {
                        node.after.is_none() && is_peer(graph, &change.id, peer, node, Side::Before)
                    })
                };
                kept = Some(first_user.or_else(deleted_user)?.id);
            }
        }
    }
    Some(user_edge(change, kept?, true))
}

/// A workload that a policy selects, if a new rule has each declared port that the old one had.
fn server_with_same_ports<'a>(
    graph: &Graph<'a>,
    policy: &ChangeView<'_>,
    rules: [&Value; 2],
) -> Option<&'a ResourceId> {
    let selector = policy.before.pointer("/spec/podSelector").unwrap_or(&Value::Null);
    let mut servers = known_workloads(graph, &policy.id.namespace);
    servers.retain(|node| node.pod_labels(Side::After).is_some_and(|own| matches(selector, own)));
    for server in &servers {
        let pod = template(&server.id.group, &server.id.kind, server.after?)?;
        let ports = declared_ports(graph, &server.id.namespace, pod);
        let [old, new] = rules.map(|rule| list(rule, "/ports"));
        // Somebody had a reason to name a port, also if no object declares it.
        let is_known = |named: &Value| {
            new.is_empty()
                || new.iter().any(|kept| port_covers(kept, named))
                || ports.iter().any(|port| has_port(std::slice::from_ref(named), port))
        };
        if !old.iter().all(is_known) {
            return None;
        }
        let allowed: Vec<_> =
            ports.iter().map(|port| [old, new].map(|named| has_port(named, port))).collect();
        // A pod that declares none of the old ports may listen on any of them.
        if !allowed.contains(&[true, true]) || allowed.contains(&[true, false]) {
            return None;
        }
    }
    Some(servers.first()?.id)
}

/// The ports of a pod's containers, and the further ones to which Services lead, in the same form.
fn declared_ports(graph: &Graph<'_>, namespace: &str, pod: &Value) -> Vec<Value> {
    let mut ports: Vec<Value> =
        containers(pod).flat_map(|container| list(container, "/ports")).cloned().collect();
    let selects_pod = |service: &&Value| {
        service.pointer("/spec/selector").is_some_and(|wanted| map_matches(wanted, labels(pod)))
    };
    let services = graph.in_namespace(namespace).filter(|node| node.id.kind == "Service");
    for service in services.filter_map(|node| node.after).filter(selects_pod) {
        for port in list(service, "/spec/ports") {
            // A name stands for a port of a container.
            let Ok(target) = target_port(port).parse::<i64>() else { continue };
            let protocol = port.get("protocol");
            let wanted = [json!({"port": target, "protocol": protocol})];
            if !ports.iter().any(|declared| has_port(&wanted, declared)) {
                ports.push(json!({"containerPort": target, "protocol": protocol}));
            }
        }
    }
    ports
}

/// Whether the ports in a rule of a NetworkPolicy allow one that a container declares.
fn has_port(ports: &[Value], declared: &Value) -> bool {
    let spellings = [json!(number(declared, "/containerPort")), json!(declared.get("name"))];
    let wanted = spellings.map(|port| json!({"port": port, "protocol": declared.get("protocol")}));
    ports.is_empty() || ports.iter().any(|port| wanted.iter().any(|one| port_covers(port, one)))
}

fn is_peer(
    graph: &Graph<'_>,
    policy: &ResourceId,
    peer: &Value,
    node: &Node<'_>,
    side: Side,
) -> bool {
    let object = node.on(side).filter(|_| node.workload.is_some() && peer.get("ipBlock").is_none());
    let Some(pod) = object.and_then(|one| template(&node.id.group, &node.id.kind, one)) else {
        return false;
    };
    let is_in_namespace = match peer.get("namespaceSelector") {
        Some(selector) => {
            let namespace = id("", "Namespace", "", &node.id.namespace);
            let object =
                graph.node(&namespace).and_then(|one| one.on(side)).unwrap_or(&Value::Null);
            matches(selector, namespace_labels(&namespace, object).as_ref())
        }
        None => node.id.namespace == policy.namespace,
    };
    is_in_namespace && peer.get("podSelector").is_none_or(|selector| matches(selector, labels(pod)))
}

fn grant_user(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let grant = &change.id;
    graph.request(|lists| required_lists::add_kind(lists, (&grant.group, "*"), ""));
    let allows = |grant: &Value, user: &ResourceId, kind: &str, name: &str| {
        let is_user = |one: &Value| {
            text(one, "/kind") == user.kind && text(one, "/namespace") == user.namespace
        };
        let is_target =
            |one: &Value| text(one, "/kind") == kind && ["", name].contains(&text(one, "/name"));
        list(grant, "/spec/from").iter().any(is_user)
            && list(grant, "/spec/to").iter().any(is_target)
    };
    let mut users = BTreeSet::new();
    for node in graph.nodes.iter().filter(|node| node.id.group == grant.group) {
        for link in node.after.into_iter().flat_map(|object| references::extract(node.id, object)) {
            let (_, kind, namespace, name) = link.to;
            if namespace == grant.namespace && allows(change.before, node.id, kind, name) {
                users.insert((allows(change.after, node.id, kind, name), node.id));
            }
        }
    }
    users.first().map(|(is_kept, user)| user_edge(change, user, *is_kept))
}
