//! Rules for the ports of a Service, compared by the port of the pods that each one leads to.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::json::walk;
use serde_json::Value;

use super::evidence;
use crate::objects::class::aliases::{DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::{Evidence, Side, edge_types};
use crate::objects::object_fields::{list, number, protocol, target_port, text};
use crate::rules::quote;

const RULE: &str = "service.port";

/// Ports by number and protocol.
fn port_map(service: &Value) -> BTreeMap<(i64, &str), &Value> {
    let key = |port| (number(port, "/port").unwrap_or(0), protocol(port));
    list(service, "/spec/ports").iter().map(|port| (key(port), port)).collect_map()
}

pub(super) fn check(context: &RuleContext<'_>, out: &mut Findings) {
    if !context.differs("/spec/ports") {
        return;
    }
    let after = port_map(context.after());
    for (key @ (port, protocol), old) in port_map(context.before()) {
        let Some(new) = after.get(&key) else {
            let over = if protocol == "TCP" {
                String::new()
            } else {
                format!(" over {}", quote::name(protocol))
            };
            match evidence::sentence(context, Evidence::PortsUnused) {
                Some(says) => out.add(DISRUPTIVE, POSSIBLE, RULE, says),
                None => {
                    let says = format!("clients no longer reach port {port}{over}");
                    out.add(OUTAGE, POSSIBLE, RULE, says);
                }
            }
            continue;
        };
        check_target(context, port, [old, new], out);
        if let (Some(was), Some(is)) = (number(old, "/nodePort"), number(new, "/nodePort"))
            && was != is
        {
            out.add(OUTAGE, POSSIBLE, RULE, format!("clients no longer reach node port {was}"));
        }
        check_name(context, text(old, "/name"), out);
        check_protocol(port, old, new, out);
    }
}

/// The protocol of a port as a mesh reads it: from `appProtocol`, or else from the start of its name.
fn declared_protocol(port: &Value) -> Option<&str> {
    const NAMES: [&str; 9] =
        ["grpc", "http", "http2", "https", "mongo", "mysql", "redis", "tcp", "tls"];
    let by_name = || text(port, "/name").split('-').next().filter(|start| NAMES.contains(start));
    port.get("appProtocol").and_then(Value::as_str).or_else(by_name)
}

fn check_protocol(port: i64, old: &Value, new: &Value, out: &mut Findings) {
    let [was, is] = [old, new].map(declared_protocol);
    if old.get("appProtocol") == new.get("appProtocol") || was == is {
        return;
    }
    // WebSocket starts as HTTP, so a proxy sends other requests as before.
    if is == Some("kubernetes.io/ws") && was.is_none_or(|was| was == "http") {
        return;
    }
    // A proxy that starts to parse what was declared to be no HTTP resets the connections.
    let is_http =
        |protocol: &str| matches!(protocol, "http" | "http2" | "grpc" | "kubernetes.io/h2c");
    let contradicts = was.is_some_and(|was| !is_http(was)) && is.is_some_and(is_http);
    let says = format!(
        "proxies now speak {} to port {port}, and fail if its pods do not",
        is.and_then(quote::word).unwrap_or("another protocol")
    );
    out.add(if contradicts { OUTAGE } else { DISRUPTIVE }, POSSIBLE, RULE, says);
}

/// The ports that the selected pods declare on one side, as pairs of name and number.
fn pod_ports<'a>(
    context: &RuleContext<'a>,
    side: Side,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let edges = context.outgoing(edge_types::PORT_NUMBER).filter(move |edge| side.has(edge));
    edges.filter_map(|edge| edge_types::port_number(&edge.by))
}

fn check_target(context: &RuleContext<'_>, port: i64, sides: [&Value; 2], out: &mut Findings) {
    let [old, new] = sides.map(target_port);
    if old == new {
        return;
    }
    let numbers = |target: &str, side| -> BTreeSet<String> {
        if target.parse::<u16>().is_ok() {
            return BTreeSet::from([target.to_owned()]);
        }
        let named = pod_ports(context, side).filter(|(name, _)| *name == target);
        named.map(|(_, number)| number.to_owned()).collect()
    };
    let (was, is) = (numbers(&old, Side::Before), numbers(&new, Side::After));
    if !was.is_empty() && was == is {
        if numbers(&new, Side::Before) != is {
            let says = format!("port {port} leads nowhere until pods with the new name run");
            out.add(DISRUPTIVE, POSSIBLE, RULE, says);
        }
        return;
    }
    let is_declared =
        |number: &String| pod_ports(context, Side::After).any(|(_, own)| own == number);
    let pods_follow = !is.is_empty()
        && is.iter().all(is_declared)
        && !was.is_empty()
        && !was.iter().any(is_declared);
    let probes_follow =
        !pods_follow && !was.iter().any(is_declared) && probes_move(context, &old, &new);
    if probes_follow {
        out.leave_to_people();
    }
    let (old, new) = (quote::name(&old), quote::name(&new));
    let was_declared =
        |number: &String| pod_ports(context, Side::Before).any(|(_, own)| own == number);
    if pods_follow && is.iter().all(was_declared) {
        let says = format!("port {port} leads to {new}, which its pods declare, instead of {old}");
        out.add(DISRUPTIVE, POSSIBLE, RULE, says);
    } else if pods_follow || probes_follow {
        let says = format!(
            "port {port} follows its pods from {old} to {new}, with a gap during the rollout"
        );
        out.add(DISRUPTIVE, POSSIBLE, RULE, says);
    } else {
        out.add(
            OUTAGE,
            POSSIBLE,
            RULE,
            format!("port {port} leads to port {new} of its pods instead of {old}"),
        );
    }
}

/// Pods need not declare their ports, but their probes show where they listen.
fn probes_move(context: &RuleContext<'_>, old: &str, new: &str) -> bool {
    let is_probed = |workload: &Value, port: &str| {
        let probes =
            walk(workload).filter_map(|part| part.get("httpGet").or(part.get("tcpSocket")));
        probes.filter_map(|probe| number(probe, "/port")).any(|own| own.to_string() == port)
    };
    let mut selected = context.selects(&context.case.id, edge_types::SELECTS).peekable();
    selected.peek().is_some()
        && selected.all(|matched| {
            context.change_for(matched.workload).is_some_and(|workload| {
                is_probed(workload.before, old)
                    && is_probed(workload.after, new)
                    && !is_probed(workload.after, old)
            })
        })
}

/// Ingresses and monitors may refer to a port by its name.
fn check_name(context: &RuleContext<'_>, name: &str, out: &mut Findings) {
    if name.is_empty()
        || list(context.after(), "/spec/ports").iter().any(|port| text(port, "/name") == name)
    {
        return;
    }
    let mut users = context.incoming(edge_types::BACKEND_PORT);
    let shown = quote::name(name);
    match users.find(|edge| edge.after && edge_types::part(&edge.by) == name) {
        Some(edge) => {
            let says = format!(
                "Ingress {} still points to the port {shown}",
                quote::name(&edge.from.name)
            );
            out.add(OUTAGE, POSSIBLE, RULE, says);
        }
        None => out.add(
            DISRUPTIVE,
            POSSIBLE,
            RULE,
            format!("what looks for the port {shown} no longer finds it"),
        ),
    }
}
