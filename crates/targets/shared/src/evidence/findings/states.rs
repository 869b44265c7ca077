//! Objects that are suspended, stuck or in the way, and the conditions of custom resources.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::object::is_cluster_scoped;
use serde_json::Value;

use super::{Coverage, Finding};
use crate::evidence::object::{describe_condition, list, text};

/// Parts of the types of conditions that are bad when true.
const BAD_TYPES: [&str; 8] =
    ["Conflict", "Degraded", "Error", "Fail", "Invalid", "Pressure", "Stalled", "Unhealthy"];
/// Endings of the types that are bad unless true. Of other types, neither is known.
const GOOD_TYPES: [&str; 10] = [
    "Accepted",
    "Available",
    "Established",
    "Healthy",
    "Programmed",
    "Ready",
    "Reconciled",
    "Released",
    "ResolvedRefs",
    "Synced",
];

pub(super) fn check(id: &ResourceId, object: &Value, coverage: &Coverage) -> Vec<Finding> {
    let is = |pointer: &str| object.pointer(pointer).is_some_and(|value| *value == true);
    let is_zero =
        |pointer: &str| object.pointer(pointer).is_some_and(|value| *value == 0 || *value == "0%");
    let is_budget = id.kind == "PodDisruptionBudget";
    let is_full = is_zero("/status/disruptionsAllowed") && !is_zero("/status/expectedPods");
    let lacks_address = text(object, "/spec/type") == "LoadBalancer"
        && list(object, "/status/loadBalancer/ingress").is_empty();
    let states = [
        (is("/spec/suspend"), 5, "is suspended, so it does not run"),
        (is("/spec/paused"), 5, "is paused, so changes do not roll out"),
        (is("/spec/unschedulable"), 5, "is cordoned, so no pods are scheduled on it"),
        (
            is_budget
                && (is_full
                    || is_zero("/spec/maxUnavailable")
                    || text(object, "/spec/minAvailable") == "100%"),
            5,
            "allows no eviction, so it blocks draining nodes",
        ),
        (
            lacks_address && matches!(coverage, Coverage::Listed { .. }),
            5,
            "has no external address yet",
        ),
        (text(object, "/status/health/status") == "Degraded", 7, "is degraded"),
        (text(object, "/status/sync/status") == "OutOfSync", 4, "is out of sync"),
    ];
    let mut found: Vec<Finding> = states
        .into_iter()
        .filter(|(applies, ..)| *applies)
        .map(|(_, weight, text)| Finding::new(weight, text.to_owned()))
        .collect();
    let (since, finalizers) =
        (text(object, "/metadata/deletionTimestamp"), list(object, "/metadata/finalizers"));
    if !since.is_empty() {
        let names: Vec<&str> = finalizers.iter().filter_map(Value::as_str).collect();
        found.push(Finding::new(
            6,
            format!(
                "is being deleted since {since}, and waits for the finalizers [{}]",
                names.join(", ")
            ),
        ));
    }
    // Built-in kinds have facts of their own.
    if is_cluster_scoped(&id.group, &id.kind).is_none() || id.group == "gateway.networking.k8s.io" {
        let of_parents =
            list(object, "/status/parents").iter().flat_map(|parent| list(parent, "/conditions"));
        found.extend(
            list(object, "/status/conditions").iter().chain(of_parents).filter_map(check_condition),
        );
    }
    found
}

fn check_condition(condition: &Value) -> Option<Finding> {
    let (kind, status) = (text(condition, "/type"), text(condition, "/status"));
    let is_bad = match BAD_TYPES.iter().any(|part| kind.contains(part)) {
        true => matches!(status, "True" | ""),
        false => status != "True" && GOOD_TYPES.iter().any(|end| kind.ends_with(end)),
    };
    // A controller chooses these words, so they are quoted.
    let quotes = vec![describe_condition(condition)];
    let word: String = kind.chars().filter(char::is_ascii_alphanumeric).take(40).collect();
    is_bad.then(|| Finding {
        weight: if status == "Unknown" { 4 } else { 7 },
        text: format!("reports a bad condition {word}"),
        quotes,
    })
}
