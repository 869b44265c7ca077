//! Describes what an apply waits for.

use countersign_manifest::object::is_builtin;

/// Describes when objects of a kind are ready; `None` if the kind reports no readiness. Mirrors
/// the rules of `execute::readiness`.
pub(super) fn describe_rule(group: &str, kind: &str) -> Option<&'static str> {
    Some(match (group, kind) {
        ("apps", "Deployment" | "StatefulSet") => "every replica new and available",
        ("apps", "DaemonSet") => "a new pod on every node",
        ("apps", "ReplicaSet") | ("", "ReplicationController") => "every replica available",
        ("batch", "Job") => "completed",
        ("", "Pod") => "ready, or done",
        ("", "PersistentVolumeClaim") => "bound, unless it waits for a consumer",
        ("policy", "PodDisruptionBudget") => "enough healthy pods",
        ("apiextensions.k8s.io", "CustomResourceDefinition") => "established",
        ("apiregistration.k8s.io", "APIService") => "available",
        (group, _) if !is_builtin(group) => "ready, if it says so",
        _ => return None,
    })
}
