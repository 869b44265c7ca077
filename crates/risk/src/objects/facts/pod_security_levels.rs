//! Compares the workloads of a folder with the Pod Security level that their namespace enforces.
//!
//! Source: Kubernetes documentation, "Pod Security Standards".

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::declared_links::edge;
use super::edge_types::{self, edge_label};
use super::evidence::{Evidence, has_injected_containers, known_workloads};
use super::graph::Graph;
use super::required_lists;
use crate::objects::assessment::ChangeView;
use crate::objects::class::has_host_access;
use crate::objects::object_fields::{
    containers, id, is_workload, label, list, members, security_setting, strings, template, text,
};

const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

/// The members that a volume may have at the level `restricted`.
const RESTRICTED_VOLUMES: [&str; 9] = [
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "name",
    "persistentVolumeClaim",
    "projected",
    "secret",
];

/// For an update: a workload whose pods are refused from now on, or the evidence that none is.
pub(super) fn compare(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if is_workload(&change.id) {
        return edited_workload(graph, change);
    }
    let [old_level, level] = [change.before, change.after].map(|side| label(side, ENFORCE));
    if change.id.kind != "Namespace" || old_level == level {
        return None;
    }
    let name = change.id.name.as_str();
    graph.request(|lists| required_lists::workloads(lists, name));
    for workload in graph.in_namespace(name).filter(|node| node.workload.is_some()) {
        let Some(object) = workload.after else { continue };
        if let Some(control) = broken_control(level, workload.id, object) {
            return Some(refusal(workload.id, &change.id, control));
        }
    }
    // A mesh adds containers of its own, which may need more rights.
    if has_injected_containers(graph, name) {
        return None;
    }
    let workloads = known_workloads(graph, name);
    let mut pods =
        workloads.iter().filter_map(|node| template(&node.id.group, &node.id.kind, node.after?));
    if pods.any(sets_selinux_identity) {
        return None;
    }
    Some(Evidence::CompliantPods.edge(&change.id, workloads.first()?.id))
}

/// Which SELinux types a level allows depends on the version of Kubernetes.
fn sets_selinux_identity(pod: &Value) -> bool {
    containers(pod).chain(pod.get("spec")).any(|owner| {
        members(owner, "/securityContext/seLinuxOptions")
            .any(|(field, _)| matches!(field, "type" | "user" | "role"))
    })
}

fn edited_workload(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let starts_to_break = |level| match broken_control(level, &change.id, change.before) {
        Some(_) => None,
        None => broken_control(level, &change.id, change.after),
    };
    // Most edits break neither level, and need no Namespace to be read.
    starts_to_break("baseline").or_else(|| starts_to_break("restricted"))?;
    graph.request(required_lists::namespaces);
    let namespace = graph.node(&id("", "Namespace", "", &change.id.namespace))?;
    let control = starts_to_break(label(namespace.after?, ENFORCE))?;
    Some(refusal(&change.id, namespace.id, control))
}

fn refusal(workload: &ResourceId, namespace: &ResourceId, control: &str) -> Edge {
    edge(workload, namespace, &edge_label(edge_types::LEVEL_BROKEN, control))
}

/// The first control of a level that the pods of a workload do not meet.
fn broken_control(level: &str, id: &ResourceId, workload: &Value) -> Option<&'static str> {
    let pod = template(&id.group, &id.kind, workload)?;
    if matches!(level, "baseline" | "restricted") && has_host_access(pod) {
        return Some("host-access");
    }
    if level != "restricted" {
        return None;
    }
    let mut sources = list(pod, "/spec/volumes").iter().flat_map(|volume| members(volume, ""));
    if sources.any(|(source, _)| !RESTRICTED_VOLUMES.contains(&source)) {
        return Some("volumes");
    }
    containers(pod).find_map(|container| broken_in_container(pod, container))
}

fn broken_in_container(pod: &Value, container: &Value) -> Option<&'static str> {
    let setting = |name| security_setting(pod, container, name).unwrap_or(&Value::Null);
    let capabilities = setting("capabilities");
    if *setting("allowPrivilegeEscalation") != false {
        Some("allowPrivilegeEscalation")
    } else if *setting("runAsNonRoot") != true || *setting("runAsUser") == 0 {
        Some("runAsNonRoot")
    } else if !matches!(text(setting("seccompProfile"), "/type"), "RuntimeDefault" | "Localhost") {
        Some("seccompProfile")
    } else if !strings(capabilities, "/drop").any(|name| name == "ALL")
        || strings(capabilities, "/add").any(|name| name != "NET_BIND_SERVICE")
    {
        Some("capabilities")
    } else {
        None
    }
}
