//! Why traffic to a Service would not arrive: its selector, its ports, or a network policy.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::object::display_id;
use countersign_risk::objects::facts::topology::{pod_template, selects};
use serde_json::{Value, json};

use super::references::{check_port, ports};
use super::{Coverage, Finding, Objects};
use crate::evidence::object::{format_pairs, list, text};

pub(super) fn check(id: &ResourceId, object: &Value, objects: &Objects<'_>) -> Vec<Finding> {
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "Service") => check_service(id, object, objects),
        ("networking.k8s.io", "NetworkPolicy") => check_policy(id, object, objects),
        _ => pod_template(id, object)
            .and_then(|pod| check_egress(id, pod, objects))
            .into_iter()
            .collect(),
    }
}

fn check_service(id: &ResourceId, service: &Value, objects: &Objects<'_>) -> Vec<Finding> {
    let labels = service
        .pointer("/spec/selector")
        .and_then(Value::as_object)
        .filter(|labels| !labels.is_empty());
    let Some(labels) = labels.filter(|_| text(service, "/spec/type") != "ExternalName") else {
        return Vec::new();
    };
    let selector = json!({"matchLabels": labels});
    if objects.selects_nothing(&id.namespace, &selector) {
        let mut workloads = objects.workloads.get(id.namespace.as_str()).into_iter().flatten();
        let namesake = workloads.find(|(other, _)| other.name == id.name);
        let namesake = namesake.map(|(other, pod)| {
            format!(
                " (those of {} have {})",
                display_id(other),
                format_pairs(pod, "/metadata/labels")
            )
        });
        let weight = if namesake.is_some() || matches!(objects.coverage, Coverage::Listed { .. }) {
            7
        } else {
            4
        };
        return vec![Finding::new(
            weight,
            format!(
                "its selector {} matches no pods{}",
                format_pairs(service, "/spec/selector"),
                namesake.unwrap_or_default()
            ),
        )];
    }
    let mut found = Vec::new();
    let clients = objects.topology.dependents(id);
    let clients =
        clients.iter().filter(|edge| edge.by == "uses" && edge.from.namespace == id.namespace);
    let clients: Vec<_> = clients
        .filter_map(|edge| {
            Some((&edge.from, pod_template(&edge.from, objects.all.get(&edge.from)?)?))
        })
        .collect();
    for (workload, pod) in objects.selected(&id.namespace, &selector) {
        let (names, rules) = rules_for(&id.namespace, pod, "Ingress", objects);
        for port in list(service, "/spec/ports")
            .iter()
            .filter_map(|port| port.get("targetPort").or(port.get("port")))
        {
            found.extend(check_port(pod, port, &format!("sends to {} at", display_id(workload))));
            let open: Vec<&&Value> =
                rules.iter().filter(|rule| allows_port(rule, port, pod)).collect();
            let blocked = |whom: String| {
                Finding::new(
                    7,
                    format!(
                        "NetworkPolicy {names} lets {whom} reach port {port} of {}",
                        display_id(workload)
                    ),
                )
            };
            if !names.is_empty() && open.is_empty() {
                found.push(blocked("nothing".to_owned()));
            } else if !names.is_empty() {
                let shut_out = clients
                    .iter()
                    .filter(|(_, client)| !open.iter().any(|rule| may_allow_peer(rule, client)));
                found.extend(shut_out.map(|(client, _)| {
                    blocked(format!("others, but not its client {},", display_id(client)))
                }));
            }
        }
    }
    found
}

/// The names of the policies that isolate a pod in a direction, and their rules for it.
fn rules_for<'o>(
    namespace: &str,
    pod: &Value,
    direction: &str,
    objects: &Objects<'o>,
) -> (String, Vec<&'o Value>) {
    let field = format!("/spec/{}", direction.to_ascii_lowercase());
    let isolates = |policy: &Value| {
        let has_direction = match list(policy, "/spec/policyTypes") {
            [] => direction == "Ingress" || policy.pointer(&field).is_some(),
            types => types.iter().any(|one| one == direction),
        };
        has_direction && selects(policy.pointer("/spec/podSelector").unwrap_or(&Value::Null), pod)
    };
    let policies: Vec<_> = objects
        .policies
        .get(namespace)
        .into_iter()
        .flatten()
        .filter(|(_, policy)| isolates(policy))
        .collect();
    let names: Vec<&str> = policies.iter().map(|(id, _)| id.name.as_str()).collect();
    (names.join(" and "), policies.iter().flat_map(|(_, policy)| list(policy, &field)).collect())
}

fn allows_port(rule: &Value, port: &Value, pod: &Value) -> bool {
    let number = |port: &Value| {
        port.as_u64().or_else(|| {
            ports(pod).find(|own| own.get("name") == Some(port))?.get("containerPort")?.as_u64()
        })
    };
    let covers = |entry: &Value| match (entry.get("port").map(number), number(port)) {
        (Some(Some(first)), Some(wanted)) => (first
            ..=entry.get("endPort").and_then(Value::as_u64).unwrap_or(first))
            .contains(&wanted),
        (Some(None), Some(_)) => false,
        (None, _) | (_, None) => true,
    };
    list(rule, "/ports").is_empty() || list(rule, "/ports").iter().any(covers)
}

/// Addresses and the labels of namespaces are not known, so they may allow anybody.
fn may_allow_peer(rule: &Value, client: &Value) -> bool {
    list(rule, "/from").is_empty()
        || list(rule, "/from")
            .iter()
            .any(|peer| peer.get("podSelector").is_none_or(|selector| selects(selector, client)))
}

fn check_egress(id: &ResourceId, pod: &Value, objects: &Objects<'_>) -> Option<Finding> {
    let (names, rules) = rules_for(&id.namespace, pod, "Egress", objects);
    let what =
        if rules.is_empty() { "connect to nothing" } else { "make no DNS queries (port 53)" };
    let resolves = rules.iter().any(|rule| {
        allows_port(rule, &json!(53), &Value::Null)
            || list(rule, "/ports").iter().any(|port| text(port, "/port").starts_with("dns"))
    });
    (!names.is_empty() && !resolves)
        .then(|| Finding::new(6, format!("NetworkPolicy {names} lets its pods {what}")))
}

fn check_policy(id: &ResourceId, policy: &Value, objects: &Objects<'_>) -> Vec<Finding> {
    let rules = list(policy, "/spec/ingress").iter().flat_map(|rule| list(rule, "/from"));
    let peers = rules.chain(list(policy, "/spec/egress").iter().flat_map(|rule| list(rule, "/to")));
    let peers = peers
        .filter(|peer| peer.get("namespaceSelector").is_none())
        .filter_map(|peer| Some(("allows", peer.get("podSelector")?)));
    let all =
        policy.pointer("/spec/podSelector").map(|own| ("applies to", own)).into_iter().chain(peers);
    let idle = all.filter(|(_, selector)| {
        selector.get("matchLabels").is_some() && objects.selects_nothing(&id.namespace, selector)
    });
    idle.map(|(verb, selector)| {
        Finding::new(
            4,
            format!(
                "{verb} pods with {}, and there are none",
                format_pairs(selector, "/matchLabels")
            ),
        )
    })
    .collect()
}
