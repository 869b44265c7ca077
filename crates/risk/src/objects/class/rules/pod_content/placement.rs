//! Rules for where pods may run, and whether they get their image there.

use std::collections::BTreeSet;

use serde_json::Value;

use super::PodEdit;
use crate::objects::class::aliases::{DISRUPTIVE, OUTAGE};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{list, text};
use crate::objects::selectors::Requirements;
use crate::rules::quote;

const RULE: &str = "pod.placement";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

pub(super) fn check(context: &RuleContext<'_>, edit: &PodEdit<'_>, out: &mut Findings) {
    check_nodes(context, edit, out);
    check_spread(edit, out);
    check_tolerations(edit, out);
    check_pulls(edit, out);
    let [old, new] = [edit.before, edit.after].map(|pod| text(pod, "/spec/priorityClassName"));
    if !old.is_empty() && old != new {
        let says = format!(
            "its pods leave PriorityClass {}, and may be evicted for others",
            quote::name(old)
        );
        edit.warn(&edit.field("priorityClassName"), DISRUPTIVE, "pod.priority", says, out);
    }
}

/// The alternatives that a pod's affinity leaves it.
fn node_terms(pod: &Value) -> Vec<Requirements> {
    let terms = list(pod, &format!("/spec/affinity/nodeAffinity/{REQUIRED}/nodeSelectorTerms"));
    let terms: Vec<Requirements> = terms.iter().filter_map(Requirements::parse).collect();
    if terms.is_empty() { vec![Requirements::default()] } else { terms }
}

fn check_nodes(context: &RuleContext<'_>, edit: &PodEdit<'_>, out: &mut Findings) {
    let [old, new] = [edit.before, edit.after].map(|pod| {
        pod.pointer("/spec/nodeSelector").and_then(Requirements::parse).unwrap_or_default()
    });
    let [old_terms, new_terms] = [edit.before, edit.after].map(node_terms);
    let lost_term = old_terms.iter().find(|old| !new_terms.iter().any(|new| new.covers(old)));
    let by_affinity = || new_terms.first()?.first_beyond(lost_term?);
    let Some(label) = new.first_beyond(&old).or_else(by_affinity) else { return };
    let at = edit.field("nodeSelector");
    match context.outgoing(edge_types::FITS_NODE).next() {
        Some(edge) if edge.after => {}
        Some(_) => {
            let says = format!("its new pods stay Pending: no Node of this folder has {label}");
            edit.warn(&at, OUTAGE, RULE, says, out);
        }
        None if label == "kubernetes.io/os=linux" => {}
        None => {
            let says =
                format!("its new pods need a node with {label}, and stay Pending without one");
            edit.warn(&at, edit.when_stuck, RULE, says, out);
        }
    }
}

/// The hard rules between pods, each as a demand and the label of nodes that it is about.
fn spread_rules(pod: &Value) -> BTreeSet<(&'static str, &str)> {
    let topology = |term| text(term, "/topologyKey");
    let mut rules = BTreeSet::new();
    for (field, demand) in [
        ("podAntiAffinity", "each need another value of"),
        ("podAffinity", "must join certain other pods in"),
    ] {
        let terms = list(pod, &format!("/spec/affinity/{field}/{REQUIRED}")).iter();
        rules.extend(terms.map(|term| (demand, topology(term))));
    }
    let constraints = list(pod, "/spec/topologySpreadConstraints").iter();
    let hard = constraints.filter(|one| text(one, "/whenUnsatisfiable") == "DoNotSchedule");
    rules.extend(hard.map(|one| ("must be spread evenly over", topology(one))));
    rules
}

fn check_spread(edit: &PodEdit<'_>, out: &mut Findings) {
    let [old, new] = [edit.before, edit.after].map(spread_rules);
    let at = edit.field("affinity");
    if let Some((demand, key)) = new.difference(&old).next() {
        let key = quote::name(key);
        let says = format!("its pods {demand} {key}, and stay Pending where no node allows that");
        edit.warn(&at, edit.when_stuck, RULE, says, out);
    } else if let Some((_, key)) = old.difference(&new).next() {
        let says = format!("its pods may all land in one {}, and fail together", quote::name(key));
        edit.warn(&at, DISRUPTIVE, RULE, says, out);
    }
}

fn check_tolerations(edit: &PodEdit<'_>, out: &mut Findings) {
    let [old, new] = [edit.before, edit.after].map(|pod| list(pod, "/spec/tolerations"));
    let covers = |wide: &Value, narrow: &Value| {
        let is_any_or_same = |at| [text(narrow, at), ""].contains(&text(wide, at));
        is_any_or_same("/key")
            && is_any_or_same("/effect")
            && (text(wide, "/operator") == "Exists" || wide.get("value") == narrow.get("value"))
    };
    if let Some(lost) = old.iter().find(|old| !new.iter().any(|new| covers(new, old))) {
        let taint = quote::word(text(lost, "/key")).map(|key| format!("the taint {key}"));
        let says = format!(
            "its new pods no longer tolerate {}, and cannot run on nodes that have it",
            taint.as_deref().unwrap_or("every taint")
        );
        edit.warn(&edit.field("tolerations"), edit.when_stuck, RULE, says, out);
    }
}

fn check_pulls(edit: &PodEdit<'_>, out: &mut Findings) {
    const RULE: &str = "pod.image-pull";
    let [old, new] = [edit.before, edit.after].map(|pod| -> BTreeSet<&str> {
        list(pod, "/spec/imagePullSecrets").iter().map(|one| text(one, "/name")).collect()
    });
    if let Some(name) = old.difference(&new).next() {
        let name = quote::name(name);
        let says = format!("without the pull secret {name}, its new pods may not get their image");
        edit.warn(&edit.field("imagePullSecrets"), edit.when_stuck, RULE, says, out);
    }
    for container in &edit.containers {
        let is_never = |side| text(side, "/imagePullPolicy") == "Never";
        if is_never(container.after) && !is_never(container.before) {
            let says =
                "with imagePullPolicy Never, its pods cannot start on a node that lacks the image";
            edit.warn(&container.at.join("imagePullPolicy"), edit.when_stuck, RULE, says, out);
        }
    }
}
