//! Rules for the names in a pod template that lead nowhere after an edit: ports, variables and hosts.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{ContainerEdit, PodEdit};
use crate::objects::class::aliases::{CERTAIN, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::Findings;
use crate::objects::object_fields::{container_ports, is_true_at, list, strings, text};
use crate::rules::quote;

pub(super) fn check(edit: &PodEdit<'_>, out: &mut Findings) {
    check_dns(edit, out);
    for container in &edit.containers {
        for probe in ["livenessProbe", "readinessProbe", "startupProbe"] {
            check_probe_port(edit, container, probe, out);
        }
        check_variables(container, out);
    }
}

/// Source: Kubernetes documentation, "DNS for Services and Pods".
fn check_dns(edit: &PodEdit<'_>, out: &mut Findings) {
    if uses_cluster_dns(edit.before) && !uses_cluster_dns(edit.after) {
        let cause = match text(edit.after, "/spec/dnsPolicy") {
            "" | "ClusterFirst" => "on the host network without ClusterFirstWithHostNet".to_owned(),
            policy => format!("with dnsPolicy {}", quote::name(policy)),
        };
        let says = format!("{cause}, its pods can no longer resolve the names of Services");
        out.add_at(&edit.field("dnsPolicy"), OUTAGE, POSSIBLE, "pod.dns", says);
    }
}

fn uses_cluster_dns(pod: &Value) -> bool {
    match text(pod, "/spec/dnsPolicy") {
        "ClusterFirstWithHostNet" => true,
        "" | "ClusterFirst" => !is_true_at(pod, "/spec/hostNetwork"),
        _ => false,
    }
}

fn check_probe_port(
    edit: &PodEdit<'_>,
    container: &ContainerEdit<'_>,
    probe: &str,
    out: &mut Findings,
) {
    let Some(port) = probed_port(container.after, probe) else { return };
    if declares_port(edit.after, &port) {
        return;
    }
    let is_name = port.parse::<u16>().is_err();
    let is_lost = if probed_port(container.before, probe).as_ref() == Some(&port) {
        // A pod need not declare its ports, so a number is lost only if the pod now declares others.
        let declares_others = container_ports(edit.after).next().is_some();
        declares_port(edit.before, &port) && (is_name || declares_others)
    } else {
        is_name
    };
    if is_lost {
        let effect = match probe {
            "readinessProbe" => "its pods get no traffic",
            _ => "its pods keep being killed",
        };
        let says =
            format!("its {probe} asks port {port}, which the pod does not declare, so {effect}");
        let certainty = if is_name { CERTAIN } else { POSSIBLE };
        out.add_at(&container.at.join(probe), OUTAGE, certainty, "pod.probe-port", says);
    }
}

/// The name or number of the port that a probe asks.
fn probed_port(container: &Value, probe: &str) -> Option<String> {
    ["httpGet", "tcpSocket", "grpc"]
        .into_iter()
        .filter_map(|handler| container.get(probe)?.get(handler)?.get("port"))
        .find_map(quote::scalar)
}

fn declares_port(pod: &Value, port: &str) -> bool {
    container_ports(pod).any(|(name, number)| name == port || number.to_string() == port)
}

/// Finds a `$(NAME)` that Kubernetes replaced before the edit, and now leaves as it is.
fn check_variables(container: &ContainerEdit<'_>, out: &mut Findings) {
    let resolved_before = UsedVariables::of(container.before).resolved;
    let unresolved = UsedVariables::of(container.after).unresolved;
    // A name that has left `env` may have moved to a ConfigMap or Secret.
    let may_have_moved = |name: &str| {
        !list(container.after, "/envFrom").is_empty()
            && list(container.after, "/env").iter().all(|variable| text(variable, "/name") != name)
    };
    if let Some(name) = resolved_before.intersection(&unresolved).find(|name| !may_have_moved(name))
    {
        let says = format!(
            "the variable {} is no longer defined where it is used, so its pods get the bare name for a value",
            quote::name(name)
        );
        out.add_at(&container.at.join("env"), OUTAGE, POSSIBLE, "pod.variable-undefined", says);
    }
}

/// The names in `$(NAME)`, by whether an earlier entry of `env` defines them.
#[derive(Default)]
struct UsedVariables<'a> {
    resolved: BTreeSet<&'a str>,
    unresolved: BTreeSet<&'a str>,
}

impl<'a> UsedVariables<'a> {
    fn of(container: &'a Value) -> Self {
        let mut used = Self::default();
        let mut defined = BTreeSet::new();
        for variable in list(container, "/env") {
            used.add(text(variable, "/value"), &defined);
            defined.insert(text(variable, "/name"));
        }
        for argument in strings(container, "/command").chain(strings(container, "/args")) {
            used.add(argument, &defined);
        }
        // A name that is also used before its definition was never right everywhere.
        used.resolved.retain(|name| !used.unresolved.contains(name));
        used
    }

    fn add(&mut self, value: &'a str, defined: &BTreeSet<&str>) {
        for (name, _) in value.split("$(").skip(1).filter_map(|rest| rest.split_once(')')) {
            if defined.contains(name) {
                self.resolved.insert(name);
            } else {
                self.unresolved.insert(name);
            }
        }
    }
}
