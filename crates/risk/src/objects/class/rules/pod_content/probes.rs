//! Rules for how a container is probed and stopped.

use serde_json::Value;

use super::{ContainerEdit, PodEdit};
use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::Findings;
use crate::objects::object_fields::{container_ports, number, strings, text};
use crate::rules::quote;

const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

pub(super) fn check(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    for probe in PROBES {
        check_port(edit, container, probe, out);
        check_request(edit, container, probe, out);
    }
    check_patience(edit, container, out);
    check_shutdown(edit, container, out);
}

/// A probe that asks a port on which nothing listens keeps the pod from getting traffic, or kills it.
fn check_port(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, probe: &str, out: &mut Findings) {
    let port_of = |container: &Value| {
        let handlers = ["httpGet", "tcpSocket", "grpc"].into_iter();
        handlers
            .filter_map(|handler| container.get(probe)?.get(handler)?.get("port"))
            .find_map(quote::scalar)
    };
    let declares = |pod: &Value, port: &str| {
        container_ports(pod).any(|(name, number)| name == port || number.to_string() == port)
    };
    let Some(port) = port_of(container.after).filter(|port| !declares(edit.after, port)) else {
        return;
    };
    let old_port = port_of(container.before);
    let is_name = port.parse::<u16>().is_err();
    // Ports need not be declared, so a number counts only where the probe's port used to be.
    let was_declared = old_port.as_ref().is_some_and(|old| declares(edit.before, old));
    let lists_ports = container_ports(edit.after).next().is_some();
    if (was_declared && (is_name || lists_ports)) || (is_name && old_port.as_ref() != Some(&port)) {
        let says = format!(
            "its {probe} asks port {port}, which the pod does not declare, so {}",
            on_failure(probe)
        );
        let certainty = if is_name { CERTAIN } else { POSSIBLE };
        out.add_at(&container.at.join(probe), OUTAGE, certainty, "pod.probe-port", says);
    }
}

fn on_failure(probe: &str) -> &'static str {
    if probe == "readinessProbe" { "its pods get no traffic" } else { "its pods keep being killed" }
}

fn check_request(
    edit: &PodEdit<'_>,
    container: &ContainerEdit<'_>,
    probe: &str,
    out: &mut Findings,
) {
    let at = container.at.join(probe);
    let (old, new) = match [container.before, container.after].map(|side| side.get(probe)) {
        [Some(old), Some(new)] => (old, new),
        [Some(_), None] if probe == "readinessProbe" => {
            let says = "without a readinessProbe, its pods get requests before they can answer";
            return edit.warn(&at, DISRUPTIVE, "pod.probe-removed", says, out);
        }
        [None, Some(_)] if probe == "livenessProbe" => {
            let says = "a new livenessProbe kills its pods whenever they answer late";
            return edit.warn(&at, DISRUPTIVE, "pod.probe-added", says, out);
        }
        _ => return,
    };
    let [old_path, path] = [old, new].map(|side| text(side, "/httpGet/path"));
    let [old_scheme, scheme] = [old, new].map(|side| text(side, "/httpGet/scheme") == "HTTPS");
    let shown = quote::name(path);
    if old_path != path && !path.is_empty() {
        let readiness = text(container.before, "/readinessProbe/httpGet/path");
        if probe == "livenessProbe" && path == readiness {
            let says = format!(
                "its livenessProbe now asks {shown} like its readinessProbe, so all pods are killed when a dependency fails"
            );
            edit.warn(&at, OUTAGE, "pod.probe-path", says, out);
        } else {
            let says =
                format!("its {probe} now asks {shown}; if that fails, {}", on_failure(probe));
            edit.warn(&at, DISRUPTIVE, "pod.probe-path", says, out);
        }
    } else if old_scheme != scheme {
        let scheme = if scheme { "HTTPS" } else { "HTTP" };
        let says = format!("its {probe} now speaks {scheme}; if that fails, {}", on_failure(probe));
        edit.warn(&at, edit.when_stuck, "pod.probe-scheme", says, out);
    }
    let [old_timeout, timeout] =
        [old, new].map(|side| number(side, "/timeoutSeconds").unwrap_or(1));
    let [old_tries, tries] = [old, new].map(|side| number(side, "/failureThreshold").unwrap_or(3));
    if timeout < old_timeout || (tries == 1 && old_tries > 1) {
        let says = format!(
            "its {probe} gives up after {tries} times {timeout}s instead of {old_tries} times {old_timeout}s; under load, {}",
            on_failure(probe)
        );
        edit.warn(&at, DISRUPTIVE, "pod.probe-stricter", says, out);
    }
}

/// How many seconds a container may take to start before it is killed; `None` if there is no limit.
fn seconds_to_start(container: &Value) -> Option<i64> {
    let of_probe = |name: &str| {
        let probe = container.get(name)?;
        let period = number(probe, "/periodSeconds").unwrap_or(10);
        let failing = period.saturating_mul(number(probe, "/failureThreshold").unwrap_or(3));
        Some(failing.saturating_add(number(probe, "/initialDelaySeconds").unwrap_or(0)))
    };
    of_probe("startupProbe").max(of_probe("livenessProbe"))
}

fn check_patience(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    if let [Some(old), Some(new)] = [container.before, container.after].map(seconds_to_start)
        && new < old / 2
    {
        let says = format!(
            "its probes kill a pod that needs more than {new}s to start, where they allowed {old}s"
        );
        edit.warn(&container.at, OUTAGE, "pod.start-time-cut", says, out);
    }
}

fn check_shutdown(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    const RULE: &str = "pod.shutdown";
    let [old_grace, grace] = [edit.before, edit.after]
        .map(|pod| number(pod, "/spec/terminationGracePeriodSeconds").unwrap_or(30));
    let [old_hook, hook] =
        [container.before, container.after].map(|side| side.pointer("/lifecycle/preStop"));
    let at = container.at.join("lifecycle");
    let uses_up =
        |hook: Option<&Value>, grace| hook.and_then(seconds_asleep).filter(|all| *all >= grace);
    if let Some(sleep) = uses_up(hook, grace).filter(|_| uses_up(old_hook, old_grace).is_none()) {
        let says = format!(
            "its preStop hook sleeps {sleep}s of a grace period of {grace}s, so its pods are killed with work in flight"
        );
        edit.warn(&at, DISRUPTIVE, RULE, says, out);
    } else if grace < old_grace / 2 {
        let says = format!(
            "its pods are killed {grace}s after they are told to stop, not {old_grace}s, so work in flight is cut off"
        );
        edit.warn(&edit.field("terminationGracePeriodSeconds"), DISRUPTIVE, RULE, says, out);
    } else if old_hook.is_some() && hook.is_none() {
        let says = "without their preStop hook, its pods stop while they still get requests";
        edit.warn(&at, DISRUPTIVE, RULE, says, out);
    }
}

fn seconds_asleep(hook: &Value) -> Option<i64> {
    number(hook, "/sleep/seconds").or_else(|| {
        let words = strings(hook, "/exec/command").flat_map(str::split_whitespace);
        let seconds = words.skip_while(|word| !word.ends_with("sleep")).nth(1)?;
        seconds.trim_end_matches([';', 's']).parse().ok()
    })
}
