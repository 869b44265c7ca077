//! References by name, selector or port that lead nowhere.

use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::object::display_id;
use countersign_risk::objects::facts::topology::{pod_template, requirements};
use serde_json::Value;

use super::{Coverage, Finding, Objects};
use crate::evidence::object::{list, text};

/// Kinds that a folder declares itself if it uses them. Others, such as Secrets, often come from elsewhere.
const DECLARED_KINDS: [&str; 7] = [
    "ConfigMap",
    "Deployment",
    "PersistentVolumeClaim",
    "Role",
    "Service",
    "ServiceAccount",
    "StatefulSet",
];

pub(super) fn check(id: &ResourceId, object: &Value, objects: &Objects<'_>) -> Vec<Finding> {
    let mut found = Vec::new();
    // An autoscaler controls its workload, which does not need it.
    for (to, part) in requirements(id, object)
        .iter()
        .filter(|(to, _)| !(to.kind == "ServiceAccount" && to.name == "default"))
    {
        let name = display_id(to);
        let has_key = |other: &Value| {
            ["data", "binaryData"]
                .iter()
                .any(|field| other.get(field).is_some_and(|keys| keys.get(part).is_some()))
        };
        found.extend(match (objects.all.get(to), objects.coverage) {
            (Some(other), _) => (to.kind == "ConfigMap" && !part.is_empty() && !has_key(other))
                .then(|| Finding::new(7, format!("needs the key {part}, which {name} lacks"))),
            (None, Coverage::PartlyRendered) => None,
            (None, Coverage::Declared) => DECLARED_KINDS.contains(&to.kind.as_str()).then(|| {
                Finding::new(4, format!("needs {name}, which this target does not declare"))
            }),
            (None, Coverage::Listed { lists, names, .. }) => {
                let is_listed = lists.contains(&(to.kind.clone(), to.namespace.clone()));
                (is_listed && !names.contains(to))
                    .then(|| Finding::new(7, format!("needs {name}, which does not exist")))
            }
        });
    }
    for (service, port) in backends(id, object) {
        let serves = |own: &Value| own.get("port") == Some(port) || own.get("name") == Some(port);
        let ports =
            objects.all.get(&service).map(|own| list(own, "/spec/ports")).unwrap_or_default();
        if !ports.is_empty() && !ports.iter().any(serves) {
            found.push(Finding::new(
                8,
                format!(
                    "routes to port {port} of {}, which has no such port",
                    display_id(&service)
                ),
            ));
        }
    }
    found.extend(pod_template(id, object).into_iter().flat_map(|pod| check_pod(object, pod)));
    if id.kind == "PodDisruptionBudget"
        && object
            .pointer("/spec/selector")
            .is_some_and(|selector| objects.selects_nothing(&id.namespace, selector))
    {
        found.push(Finding::new(
            3,
            "its selector matches no pods, so it protects nothing".to_owned(),
        ));
    }
    found
}

/// The Services that a route sends to, each with the number or name of the port.
fn backends<'v>(id: &ResourceId, route: &'v Value) -> Vec<(ResourceId, &'v Value)> {
    let rules = list(route, "/spec/rules").iter();
    let all: Vec<&Value> = match id.group.as_str() {
        "networking.k8s.io" => {
            let backends = rules
                .flat_map(|rule| list(rule, "/http/paths"))
                .filter_map(|path| path.get("backend"));
            backends
                .chain(route.pointer("/spec/defaultBackend"))
                .filter_map(|backend| backend.get("service"))
                .collect()
        }
        "gateway.networking.k8s.io" => rules.flat_map(|rule| list(rule, "/backendRefs")).collect(),
        _ => Vec::new(),
    };
    let backend = |one: &'v Value| {
        let namespace =
            one.get("namespace").and_then(Value::as_str).unwrap_or(&id.namespace).to_owned();
        let service = IdParts {
            group: String::new(),
            kind: "Service".to_owned(),
            namespace,
            name: text(one, "/name").to_owned(),
        };
        Some((
            service.into(),
            one.pointer("/port/number").or(one.pointer("/port/name")).or(one.get("port"))?,
        ))
    };
    all.into_iter().filter_map(backend).collect()
}

/// The ports that the containers of a pod declare.
pub(super) fn ports(pod: &Value) -> impl Iterator<Item = &Value> {
    ["/spec/containers", "/spec/initContainers"]
        .into_iter()
        .flat_map(|all| list(pod, all))
        .flat_map(|container| list(container, "/ports"))
}

/// Finds fault with a port of a pod. A number need not be declared, but usually is if others are.
pub(super) fn check_port(pod: &Value, port: &Value, what: &str) -> Option<Finding> {
    let declared: Vec<String> =
        ports(pod).filter_map(|one| Some(one.get("containerPort")?.to_string())).collect();
    match ports(pod)
        .any(|one| one.get("containerPort") == Some(port) || one.get("name") == Some(port))
    {
        false if port.is_string() => Some(Finding::new(
            8,
            format!("{what} port {port}, and no container has a port of that name"),
        )),
        false if !declared.is_empty() => Some(Finding::new(
            5,
            format!(
                "{what} port {port}, but its containers declare only {} (harmless if they listen there)",
                declared.join(", ")
            ),
        )),
        _ => None,
    }
}

fn check_pod(workload: &Value, pod: &Value) -> Vec<Finding> {
    let claims = list(workload, "/spec/volumeClaimTemplates")
        .iter()
        .map(|claim| text(claim, "/metadata/name"));
    let volumes: Vec<&str> = list(pod, "/spec/volumes")
        .iter()
        .map(|volume| text(volume, "/name"))
        .chain(claims)
        .collect();
    let mut found = Vec::new();
    for container in list(pod, "/spec/containers") {
        let name = text(container, "/name");
        let mounts = list(container, "/volumeMounts").iter().map(|mount| text(mount, "/name"));
        found.extend(mounts.filter(|mount| !volumes.contains(mount)).map(|mount| {
            Finding::new(7, format!("container {name} mounts {mount}, and there is no such volume"))
        }));
        for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
            let port = ["httpGet", "tcpSocket", "grpc"]
                .iter()
                .find_map(|how| container.pointer(&format!("/{probe}/{how}/port")));
            found.extend(port.and_then(|port| {
                check_port(pod, port, &format!("the {probe} of container {name} asks"))
            }));
        }
    }
    found
}
