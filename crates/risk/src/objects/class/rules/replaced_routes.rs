//! A deleted route is no certain outage if a new one, of whatever kind, has its hosts.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::objects::class::aliases::OUTAGE;
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{list, strings, text};
use crate::rules::quote;

const KINDS: [&str; 3] = ["HTTPRoute", "Ingress", "IngressRoute"];
const DELETION_RULES: [&str; 3] = ["httproute.delete", "ingress.delete", "ingressroute.delete"];

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb != ChangeKind::Delete || !KINDS.contains(&context.kind()) {
        return;
    }
    let served = hosts(context.before());
    let created = KINDS.into_iter().flat_map(|kind| context.plan().creations(kind));
    let successors =
        created.filter(|new| !served.is_empty() && served.is_subset(&hosts(new.after)));
    if let Some(successor) = successors.map(|new| &new.id).min() {
        let says = format!(
            "{} takes its hosts over, but may serve them in another way",
            quote::object(successor)
        );
        out.lower(&DELETION_RULES, OUTAGE, &says);
    }
}

fn hosts(route: &Value) -> BTreeSet<&str> {
    let of_ingress = list(route, "/spec/rules").iter().map(|rule| text(rule, "/host"));
    let matches = list(route, "/spec/routes").iter().map(|rule| text(rule, "/match"));
    let of_traefik = matches
        .flat_map(|expression| expression.split("Host(`").skip(1))
        .filter_map(|rest| rest.split('`').next());
    let all = strings(route, "/spec/hostnames").chain(of_ingress).chain(of_traefik);
    all.filter(|host| !host.is_empty()).collect()
}
