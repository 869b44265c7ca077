//! Rejects environments that cover the same object, which would let a plan choose its quorum.

use countersign_core::document::ids::Label;

use super::{Config, ConfigError, DirectoryTarget, Target};

pub(super) fn check(config: &Config) -> Result<(), ConfigError> {
    let all: Vec<_> = config.all_targets().collect();
    for (index, (env, name, target)) in all.iter().enumerate() {
        let others = all.iter().skip(index + 1).filter(|(other, ..)| other != env);
        for (other_env, other_name, other) in others {
            if targets_overlap(target, other) {
                let first = format!("{env}/{name}");
                let second = format!("{other_env}/{other_name}");
                let hint = match target {
                    Target::Directory(_) => {
                        "; `exclude` leaves the directory of one out of the other"
                    }
                    Target::Kubernetes(_) | Target::Cloudformation(_) | Target::Opentofu(_) => "",
                };
                return Err(ConfigError::Overlap { first, second, hint });
            }
        }
    }
    Ok(())
}

fn targets_overlap(a: &Target, b: &Target) -> bool {
    match (a, b) {
        (Target::Directory(a), Target::Directory(b)) => {
            let scopes = namespaces_overlap(a.namespaces.as_deref(), b.namespaces.as_deref());
            let cluster = a.covers_cluster_scoped() && b.covers_cluster_scoped();
            let folders = match (a.render, b.render) {
                (None, None) => folders_overlap(a, b),
                // A folder's rendered output is distinct from its files.
                (Some(_), Some(_)) => {
                    (&a.path, &a.helm, &a.destination, &a.command)
                        == (&b.path, &b.helm, &b.destination, &b.command)
                }
                (None, Some(_)) | (Some(_), None) => false,
            };
            folders && (scopes || cluster)
        }
        (Target::Kubernetes(a), Target::Kubernetes(b)) => {
            let scopes = namespaces_overlap(Some(&a.namespaces), Some(&b.namespaces));
            a.cluster == b.cluster && (scopes || (a.cluster_scoped && b.cluster_scoped))
        }
        (Target::Cloudformation(a), Target::Cloudformation(b)) => {
            let both = |x: &String| b.stacks.iter().any(|y| patterns_overlap(x, y));
            a.account == b.account && a.region == b.region && a.stacks.iter().any(both)
        }
        (Target::Opentofu(a), Target::Opentofu(b)) => a.shares_state_with(b),
        (
            Target::Directory(_)
            | Target::Kubernetes(_)
            | Target::Cloudformation(_)
            | Target::Opentofu(_),
            _,
        ) => false,
    }
}

/// Whether two targets share a folder, taking exclusions into account.
fn folders_overlap(a: &DirectoryTarget, b: &DirectoryTarget) -> bool {
    let holds = |outer: &DirectoryTarget, inner: &DirectoryTarget| {
        let inner = inner.path.relative_to(&outer.path);
        inner.is_some_and(|path| path.is_empty() || outer.includes(&path, true))
    };
    holds(a, b) || holds(b, a)
}

fn namespaces_overlap(a: Option<&[Label]>, b: Option<&[Label]>) -> bool {
    match (a, b) {
        (Some(a), Some(b)) => a.iter().any(|name| b.contains(name)),
        (None, _) | (_, None) => true,
    }
}

/// Whether some name matches both patterns, each of which may end in `*`.
fn patterns_overlap(a: &str, b: &str) -> bool {
    match (a.strip_suffix('*'), b.strip_suffix('*')) {
        (Some(a), Some(b)) => a.starts_with(b) || b.starts_with(a),
        (Some(a), None) => b.starts_with(a),
        (None, Some(b)) => a.starts_with(b),
        (None, None) => a == b,
    }
}
