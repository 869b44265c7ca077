//! Edits that only give a container more room or more time: a higher limit, and a more lenient probe.
//!
//! Source: Kubernetes API reference, `ResourceRequirements` and `Probe`.

use countersign_manifest::subset::quantity_in_nanos;
use serde_json::Value;

use super::{ContainerEdit, differing};

/// Other resources, such as GPUs and huge pages, are reserved by their limit.
const SHARED_RESOURCES: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];

/// A pod gets no traffic before its first readiness or startup probe, so a longer wait can be an outage.
const MAX_SECONDS_UNTIL_READY: u64 = 300;

/// Whether the edit of this field of a container only gives its pods more room or more time.
pub(super) fn is_relaxed(container: &ContainerEdit<'_>, field: &str) -> bool {
    let Some((before, after)) = container.before.get(field).zip(container.after.get(field)) else {
        return false;
    };
    match field {
        "resources" => has_only_higher_limits(before, after),
        "livenessProbe" => is_more_lenient(before, after, u64::MAX),
        "readinessProbe" | "startupProbe" => {
            is_more_lenient(before, after, MAX_SECONDS_UNTIL_READY)
        }
        _ => false,
    }
}

fn has_only_higher_limits(before: &Value, after: &Value) -> bool {
    let limits = differing(before, after, "/limits");
    let is_higher = |name: &&str| {
        let [old, new] =
            [before, after].map(|resources| quantity_in_nanos(resources.get("limits")?.get(name)?));
        let Some((old, new)) = old.zip(new) else { return false };
        // Without a request, the limit is what a node must have free. A large step may fit no node.
        let has_request =
            after.get("requests").is_some_and(|requests| requests.get(name).is_some());
        // A limit of zero is no limit.
        SHARED_RESOURCES.contains(name)
            && 0 < old
            && old <= new
            && (has_request || new - old <= old)
    };
    differing(before, after, "").into_iter().eq(["limits"])
        && !limits.is_empty()
        && limits.iter().all(is_higher)
}

fn is_more_lenient(before: &Value, after: &Value, longest_wait: u64) -> bool {
    let settings = differing(before, after, "");
    let is_lenient = |name: &&str| {
        let Some((old, new)) = setting(before, name).zip(setting(after, name)) else {
            return false;
        };
        match *name {
            "successThreshold" => new <= old,
            "initialDelaySeconds" | "periodSeconds" => old <= new && new <= longest_wait,
            _ => old <= new,
        }
    };
    !settings.is_empty() && settings.iter().all(is_lenient)
}

/// A number of a probe. `None` for its other members, and for a value that is no number.
fn setting(probe: &Value, name: &str) -> Option<u64> {
    let default = match name {
        "initialDelaySeconds" => 0,
        "timeoutSeconds" | "successThreshold" => 1,
        "failureThreshold" => 3,
        "periodSeconds" => 10,
        _ => return None,
    };
    // The API server takes zero for absent.
    let number = probe.get(name).map_or(Some(0), Value::as_u64)?;
    Some(if number == 0 { default } else { number })
}
