//! Rules for Gateways, the backends of routes, and endpoints: traffic that is cut off or allowed.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Flag, Known, PreviewState};
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::network_policies::selector_covers;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::facts::references::{self, managed_by};
use crate::objects::object_fields::{controller, id, label, list, members, protocol, text};
use crate::rules::pattern::glob;
use crate::rules::{cause, quote};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    match (context.group(), context.kind()) {
        ("networking.k8s.io", "Ingress") => check_backends(context, out),
        ("gateway.networking.k8s.io", "Gateway") => check_listeners(context, out),
        ("gateway.networking.k8s.io", "ReferenceGrant") => check_reference_grant(context, out),
        ("gateway.networking.k8s.io", kind) if kind.ends_with("Route") => {
            check_backends(context, out)
        }
        ("discovery.k8s.io", "EndpointSlice") | ("", "Endpoints") => check_endpoints(context, out),
        _ => {}
    }
}

fn check_listeners(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb != ChangeKind::Update {
        return;
    }
    let [before, after] =
        [context.before(), context.after()].map(|side| list(side, "/spec/listeners"));
    let name = |listener| quote::name(text(listener, "/name"));
    for old in before.iter().filter(|listener| !after.contains(listener)) {
        let new = after.iter().find(|new| new.get("name") == old.get("name"));
        if let Some(loss) = describe_listener_loss(old, new) {
            let says = format!("its listener {} {loss}", name(old));
            out.add(OUTAGE, POSSIBLE, "traffic.way-gone", says);
        } else if new.is_some_and(|new| new.get("tls") != old.get("tls")) {
            let says = format!("its listener {} gets other TLS settings", name(old));
            out.add(MUTATING, UNKNOWN, "unknown.listener-tls", says);
            out.mark_unexamined();
        }
    }
    if let Some(listener) =
        after.iter().find(|new| !before.iter().any(|old| lets_in_no_more(old, new)))
    {
        let says = format!("is reached through the listener {}", name(listener));
        out.flag(Flag::Exposure, "traffic.way-added", says);
    }
}

/// Other certificates, further options of TLS or fewer routes let nobody else in.
fn lets_in_no_more(old: &Value, new: &Value) -> bool {
    let [old_fields, new_fields] = [old, new].map(|listener| {
        members(listener, "").filter(|(field, _)| !matches!(*field, "allowedRoutes" | "tls"))
    });
    let client_check = "/tls/frontendValidation";
    let mut options = members(old, "/tls/options");
    old_fields.eq(new_fields)
        && admits_routes_of(old, new)
        && options.all(|option| members(new, "/tls/options").any(|kept| kept == option))
        && old.pointer(client_check) == new.pointer(client_check)
}

/// How a listener stops serving what it did; `None` if it only serves more.
fn describe_listener_loss(old: &Value, new: Option<&Value>) -> Option<String> {
    let Some(new) = new else {
        return Some("is gone, and its routes are no longer served".to_owned());
    };
    for field in ["hostname", "port", "protocol"] {
        let sides = [old, new].map(|side| side.get(field));
        let is_wildcard = field == "hostname"
            && old.get(field).is_some()
            && glob(text(new, "/hostname"), text(old, "/hostname"));
        if old.get(field) != new.get(field) && new.get(field).is_some() && !is_wildcard {
            let values = cause::change(sides).unwrap_or_default();
            return Some(format!("no longer serves its clients ({field}: {values})"));
        }
    }
    (!admits_routes_of(new, old)).then(|| {
        let from = quote::name(admitted_namespaces(new));
        format!(
            "admits other routes (namespaces: {from}), and drops those that it no longer admits"
        )
    })
}

/// `Same`, `Selector` or `All`.
fn admitted_namespaces(listener: &Value) -> &str {
    match text(listener, "/allowedRoutes/namespaces/from") {
        "" => "Same",
        from => from,
    }
}

/// Whether a listener admits all routes that another does.
fn admits_routes_of(wide: &Value, narrow: &Value) -> bool {
    let selectors = [wide, narrow].map(|side| side.pointer("/allowedRoutes/namespaces/selector"));
    let has_namespaces = match ([wide, narrow].map(admitted_namespaces), selectors) {
        (["All", _] | ["Same", "Same"], _) => true,
        (["Selector", "Selector"], [Some(wide), Some(narrow)]) => selector_covers(wide, narrow),
        ([wide, narrow], [wide_selector, narrow_selector]) => {
            wide == narrow && wide_selector == narrow_selector
        }
    };
    // Without a list, the protocol decides the kinds.
    let [wide_kinds, kinds] = [wide, narrow].map(|side| list(side, "/allowedRoutes/kinds"));
    has_namespaces
        && wide_kinds.is_empty() == kinds.is_empty()
        && kinds.iter().all(|kind| wide_kinds.contains(kind))
}

/// Checks for backends that will not exist after the plan is applied.
fn check_backends(context: &RuleContext<'_>, out: &mut Findings) {
    let moved = match context.verb {
        ChangeKind::Update => context.touches("/spec"),
        ChangeKind::Replace => true,
        // A new route without a backend breaks no existing traffic.
        ChangeKind::Create | ChangeKind::Delete | ChangeKind::NoOp => false,
    };
    if !moved {
        return;
    }
    let mut wanted = backends(&context.case.id, context.after());
    if !super::routing::moves_requests(context) {
        // A backend that was missing before is not this change's fault.
        let old = backends(&context.case.id, context.before());
        wanted.retain(|backend @ (service, _)| {
            !old.contains(backend) || context.change_for(service).is_some()
        });
    }
    let rule = "traffic.backend";
    for (service, port) in &wanted {
        match context.exists_after(edge_types::BACKEND, service) {
            Known::No => {
                let says =
                    format!("leads to Service {}, which is not there", quote::name(&service.name));
                out.add(OUTAGE, POSSIBLE, rule, says);
            }
            // A folder need not have the Service. The check of references warns if it should.
            Known::Unread if context.case.preview.state == PreviewState::Local => {}
            Known::Unread => {
                out.add(OUTAGE, UNKNOWN, rule, "may lead to a Service that is not there")
            }
            Known::Yes if !port.is_empty() && !has_port(context, service, port) => {
                let (service, port) = (quote::object(service), quote::name(port));
                out.add(
                    OUTAGE,
                    POSSIBLE,
                    rule,
                    format!("leads to port {port}, which {service} lacks"),
                );
            }
            Known::Yes => {}
        }
    }
}

/// The Services of a route, and the ports that it names.
fn backends<'a>(own: &'a ResourceId, route: &'a Value) -> BTreeSet<(ResourceId, &'a str)> {
    references::extract(own, route)
        .into_iter()
        .filter(|link| matches!(link.edge_type, edge_types::BACKEND | edge_types::BACKEND_PORT))
        .map(|link| (id(link.to.0, link.to.1, link.to.2, link.to.3), link.part))
        .collect()
}

fn has_port(context: &RuleContext<'_>, service: &ResourceId, port: &str) -> bool {
    match context.change_for(service) {
        Some(case) => list(case.after, "/spec/ports").iter().any(|p| text(p, "/name") == port),
        None => context
            .outgoing(edge_types::BACKEND_PORT)
            .any(|edge| edge.after && edge.to == *service && edge_types::part(&edge.by) == port),
    }
}

fn check_reference_grant(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb != ChangeKind::Update {
        return;
    }
    // An entry without a name covers those with one.
    let has_all = |wide: &Value, narrow: &Value| {
        let covers = |wide: &Value, narrow: &Value| {
            members(wide, "").all(|(key, value)| narrow.get(key) == Some(value))
        };
        ["/spec/from", "/spec/to"].iter().all(|at| {
            list(narrow, at).iter().all(|one| list(wide, at).iter().any(|other| covers(other, one)))
        })
    };
    if !has_all(context.after(), context.before()) {
        let (class, says) = match context.outgoing(edge_types::PERMITS).next() {
            Some(edge) if edge.after => (
                MUTATING,
                "grants less, and still all that the routes of this directory use".to_owned(),
            ),
            Some(edge) => {
                let user = quote::object(&edge.to);
                (OUTAGE, format!("{user} may no longer use its backend or certificate here"))
            }
            None => {
                let says = "routes in other namespaces may lose their backends or certificates";
                (OUTAGE, says.to_owned())
            }
        };
        out.add(class, POSSIBLE, "grant.narrowed", says);
    }
    if !has_all(context.before(), context.after()) {
        let says = "lets objects of other namespaces use more of this one";
        out.flag(Flag::Privilege, "grant.widened", says);
    }
}

/// A controller restores its own slices within seconds. Manually managed ones are not restored.
fn check_endpoints(context: &RuleContext<'_>, out: &mut Findings) {
    let object = if context.before().is_null() { context.after() } else { context.before() };
    let managed = controller(object).is_some()
        || !managed_by(object).is_empty()
        || !label(object, "endpoints.kubernetes.io/managed-by").is_empty();
    if managed {
        return;
    }
    match context.verb {
        ChangeKind::Delete | ChangeKind::Replace => classify_lost_endpoints(context, out),
        ChangeKind::Update
            if ["/endpoints", "/ports", "/subsets", "/addressType"]
                .iter()
                .any(|pattern| context.touches(pattern)) =>
        {
            classify_edited_endpoints(context, out);
        }
        ChangeKind::Update | ChangeKind::Create | ChangeKind::NoOp => {}
    }
}

fn classify_edited_endpoints(context: &RuleContext<'_>, out: &mut Findings) {
    let rule = "slice.by-hand";
    // An EndpointSlice is like one subset of an Endpoints object.
    let [old, new] = [context.before(), context.after()].map(|object| match context.kind() {
        "Endpoints" => list(object, "/subsets"),
        _ => std::slice::from_ref(object),
    });
    let addresses = ["addresses", "addressType", "notReadyAddresses"];
    let mut subsets = old.iter().zip(new);
    if old.len() != new.len()
        || endpoints_of_slice(context.before()) != endpoints_of_slice(context.after())
        || subsets
            .clone()
            .any(|(old, new)| addresses.iter().any(|key| old.get(key) != new.get(key)))
    {
        out.add(OUTAGE, POSSIBLE, rule, "its Service sends traffic to other addresses");
    } else if subsets
        .all(|(old, new)| list(old, "/ports").iter().all(|port| list(new, "/ports").contains(port)))
    {
        out.add(MUTATING, POSSIBLE, rule, "keeps its addresses and all its ports");
        out.leave_to_people();
    } else {
        out.add(OUTAGE, POSSIBLE, rule, "edits or removes a port that its Service may use");
    }
}

/// Kubernetes writes the endpoints of a Service that has a selector.
fn classify_lost_endpoints(context: &RuleContext<'_>, out: &mut Findings) {
    let name = match context.kind() {
        "Endpoints" => context.case.id.name.as_str(),
        _ => label(context.before(), "kubernetes.io/service-name"),
    };
    let service = id("", "Service", &context.case.id.namespace, name);
    let changed = context.change_for(&service).map_or(&Value::Null, |change| change.after);
    let has_selector = members(changed, "/spec/selector").next().is_some();
    let rule = "slice.by-hand";
    let mut slices = context.plan().creations("EndpointSlice").filter(|slice| {
        slice.id.namespace == service.namespace
            && label(slice.after, "kubernetes.io/service-name") == name
    });
    if let Some(slice) = slices.next() {
        let successor = quote::object(&slice.id);
        if has_same_endpoints(context.before(), slice.after) {
            out.add(MUTATING, POSSIBLE, rule, format!("{successor} has its addresses and ports"));
            out.leave_to_people();
        } else {
            out.add(OUTAGE, POSSIBLE, rule, format!("its Service uses {successor} instead"));
        }
    } else if has_selector {
        let says = "its Service selects pods instead, and has no endpoints unless one is ready";
        let has_pods =
            context.selects(&service, edge_types::SELECTS).any(|workload| workload.after);
        out.add(if has_pods { DISRUPTIVE } else { OUTAGE }, POSSIBLE, rule, says);
        out.leave_to_people();
    } else if text(changed, "/spec/type") == "ExternalName" {
        out.add(OUTAGE, POSSIBLE, rule, "its Service points at an external name instead");
    } else if context.change_for(&service).is_some() && changed.is_null() {
        out.add(
            OUTAGE,
            POSSIBLE,
            rule,
            "its Service is deleted too, so clients fail if they still use it",
        );
    } else {
        out.add(OUTAGE, CERTAIN, rule, "its Service has no endpoints left");
    }
}

/// Whether a slice has just the ready addresses and the ports of an Endpoints object with one subset.
fn has_same_endpoints(endpoints: &Value, slice: &Value) -> bool {
    let [subset] = list(endpoints, "/subsets") else { return false };
    let old = list(subset, "/addresses").iter().map(|address| text(address, "/ip"));
    let ready = list(slice, "/endpoints")
        .iter()
        .filter(|one| one.pointer("/conditions/ready").is_none_or(|ready| ready == true));
    let new = ready.flat_map(|one| list(one, "/addresses")).filter_map(Value::as_str);
    let [old_ports, new_ports] = [subset, slice].map(|side| {
        let ports = list(side, "/ports").iter();
        Vec::from_iter(ports.map(|port| (text(port, "/name"), port.get("port"), protocol(port))))
    });
    old.eq(new) && old_ports == new_ports
}

/// The endpoints without a lone `ready: true`, since the API defines an endpoint without conditions as ready.
fn endpoints_of_slice(slice: &Value) -> Vec<Value> {
    let ready = serde_json::json!({"ready": true});
    let mut endpoints = list(slice, "/endpoints").to_vec();
    for endpoint in endpoints.iter_mut().filter_map(Value::as_object_mut) {
        endpoint.retain(|field, value| field != "conditions" || *value != ready);
    }
    endpoints
}
