//! The scope and spelling of built-in Kubernetes kinds. A kind that is missing from the tables is
//! treated as unknown, even if its group is built in.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

/// `kinds.toml`: kinds by group.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Kinds {
    cluster_scoped: BTreeMap<String, Vec<String>>,
    namespaced: BTreeMap<String, Vec<String>>,
}

static KINDS: LazyLock<Kinds> =
    LazyLock::new(|| toml::from_str(include_str!("kinds.toml")).unwrap_or_default());

/// Whether a kind has no namespace; `None` for kinds that are not in the tables.
pub fn is_cluster_scoped(group: &str, kind: &str) -> Option<bool> {
    let has = |table: &BTreeMap<String, Vec<String>>| {
        table.get(group).is_some_and(|kinds| kinds.iter().any(|known| known == kind))
    };
    if has(&KINDS.cluster_scoped) {
        return Some(true);
    }
    has(&KINDS.namespaced).then_some(false)
}

/// Whether a word is a built-in kind, ignoring case. File names spell kinds in lower case.
pub fn is_kind_in_any_case(word: &str) -> bool {
    let mut kinds = KINDS.cluster_scoped.values().chain(KINDS.namespaced.values()).flatten();
    kinds.any(|kind| kind.eq_ignore_ascii_case(word))
}

/// The built-in kind that differs from `kind` only in case. Tools that map kinds to resources
/// case-insensitively would confuse the two.
pub fn corrected_spelling(group: &str, kind: &str) -> Option<&'static str> {
    let tables = [KINDS.cluster_scoped.get(group), KINDS.namespaced.get(group)];
    let mut known = tables.into_iter().flatten().flatten();
    let known = known.find(|known| *known != kind && known.eq_ignore_ascii_case(kind));
    known.map(String::as_str)
}

/// Whether an API group is built into Kubernetes.
pub fn is_builtin(group: &str) -> bool {
    matches!(group, "" | "apps" | "batch" | "autoscaling" | "policy" | "extensions")
        || (group.ends_with(".k8s.io") && !group.contains(".x-k8s.io"))
            && !matches!(
                group,
                "gateway.networking.k8s.io"
                    | "groupsnapshot.storage.k8s.io"
                    | "snapshot.storage.k8s.io"
                    | "metrics.k8s.io"
            )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_read_and_no_kind_is_in_both_parts() {
        let Kinds { cluster_scoped, namespaced } =
            toml::from_str(include_str!("kinds.toml")).unwrap();
        assert!(cluster_scoped.values().chain(namespaced.values()).flatten().count() > 90);
        for (group, kinds) in &cluster_scoped {
            let both =
                namespaced.get(group).into_iter().flatten().find(|kind| kinds.contains(kind));
            assert_eq!(both, None, "{group}");
        }
    }
}
