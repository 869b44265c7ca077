//! The texts that stand for values which a build cannot know.

/// Starts the placeholder for a value that only the cluster has. It is valid in names and labels.
pub const UNKNOWN_VALUE: &str = "unknown--";

/// Begins the placeholder for the name of Argo CD's own cluster, if Git has its Secret without the name.
/// Argo CD calls such a Secret `cluster-HOST-NUMBER`.
pub const UNNAMED_OWN_CLUSTER: &str = "unknown--cluster-kubernetes-default-svc-";

/// Starts the placeholder for a field that a chart renders differently each time.
pub const VARYING_VALUE: &str = "unknown--varies-";

/// The placeholder for the unknown value with this name, such as `unknown--db-host` for `DB_HOST`.
pub fn placeholder(name: &str) -> String {
    let valid = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '-' };
    let name: String = name.to_lowercase().chars().map(valid).take(253).collect();
    format!("{UNKNOWN_VALUE}{}", name.trim_matches('-'))
}
