//! The spellings of a kind that `kubectl` accepts: `Deployment`, `deployments.apps`, `deploy`.

/// Short names, with the kind and whether its objects have a namespace. Source: `kubectl
/// api-resources`, and the definitions of Flux and cert-manager.
const KINDS: [(&str, &str, bool); 29] = [
    ("cert", "Certificate", true),
    ("cj", "CronJob", true),
    ("cm", "ConfigMap", true),
    ("crd", "CustomResourceDefinition", false),
    ("crds", "CustomResourceDefinition", false),
    ("deploy", "Deployment", true),
    ("ds", "DaemonSet", true),
    ("hpa", "HorizontalPodAutoscaler", true),
    ("hr", "HelmRelease", true),
    ("ing", "Ingress", true),
    ("job", "Job", true),
    ("ks", "Kustomization", true),
    ("limits", "LimitRange", true),
    ("netpol", "NetworkPolicy", true),
    ("no", "Node", false),
    ("ns", "Namespace", false),
    ("pc", "PriorityClass", false),
    ("pdb", "PodDisruptionBudget", true),
    ("po", "Pod", true),
    ("pv", "PersistentVolume", false),
    ("pvc", "PersistentVolumeClaim", true),
    ("quota", "ResourceQuota", true),
    ("rolebinding", "RoleBinding", true),
    ("rs", "ReplicaSet", true),
    ("sa", "ServiceAccount", true),
    ("sc", "StorageClass", false),
    ("secret", "Secret", true),
    ("sts", "StatefulSet", true),
    ("svc", "Service", true),
];

/// Whether a word names a kind.
pub fn matches(word: &str, group: &str, kind: &str) -> bool {
    let (word, lower) = (word.to_ascii_lowercase(), kind.to_ascii_lowercase());
    let (name, qualifier) = word.split_once('.').unwrap_or((&word, group));
    let is_plural = name.strip_prefix(&lower).is_some_and(|end| matches!(end, "" | "s" | "es"))
        || name.strip_suffix("ies").is_some_and(|stem| lower.strip_suffix('y') == Some(stem));
    // A version may come before the group.
    let is_group = qualifier == group
        || qualifier
            .split_once('.')
            .is_some_and(|(version, rest)| version.starts_with('v') && rest == group);
    is_group && (is_plural || KINDS.iter().any(|(short, long, _)| (*short, *long) == (name, kind)))
}

/// Whether a word names a common kind whose objects have a namespace.
pub fn is_known_namespaced(word: &str) -> bool {
    let name = word.split('.').next().unwrap_or_default();
    KINDS.iter().any(|(_, kind, is_namespaced)| *is_namespaced && matches(name, "", kind))
}
