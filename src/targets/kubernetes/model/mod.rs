//! The model of a cluster. The server reports each result, which is checked against its operation.

mod omitted_fields;
mod readiness;
mod validate;

use std::collections::BTreeMap;

use crate::document::effect::{Effect, TargetIdentity};
use crate::document::ids::Label;
use crate::objects::observed::ObservedChange;
use crate::objects::validate::{DeriveError, ValidatedChange, pairs};
use crate::target::{self, Basis, Part};

pub use omitted_fields::unshown;

/// Whether a field manager is any `kubectl` command. Unlike a controller, it will not write the
/// field again by itself, and the plan shows the field's new value.
pub fn is_kubectl(manager: &str) -> bool {
    manager == "kubectl" || manager.starts_with("kubectl-")
}

/// The [`target::Model`] for Kubernetes clusters.
#[derive(Debug)]
pub struct Model;

impl target::Model for Model {
    fn validate<'s>(
        &self,
        basis: Basis<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
        let Basis { proposal, target, stack, module: _, files } = basis;
        let TargetIdentity::Kubernetes { namespaces, .. } = target else {
            return Err(DeriveError::Target);
        };
        if stack.is_some() || !files.is_empty() {
            return Err(DeriveError::Target);
        }
        validate::namespaces(namespaces, changes)?;
        let makers: BTreeMap<String, &Label> =
            changes.iter().map(|seen| (seen.resource.id().to_string(), &seen.operation)).collect();
        pairs(proposal, changes, None, |operation, seen, difference| {
            validate::change(operation, seen, difference, &makers)
        })
    }

    fn differences(&self, planned: &Effect, now: &Effect) -> Vec<String> {
        let (
            TargetIdentity::Kubernetes { namespaces: planned, .. },
            TargetIdentity::Kubernetes { namespaces: now, .. },
        ) = (&planned.target, &now.target)
        else {
            return Vec::new();
        };
        let differs = |(name, uid): (&String, &String)| match now.get(name).map(String::as_str) {
            Some(other) if other == uid => None,
            Some(_) if uid.is_empty() => {
                Some(format!("namespace {name} exists now, and did not when planned"))
            }
            Some("") | None => Some(format!("namespace {name} is gone; it was there when planned")),
            Some(_) => Some(format!("namespace {name} was deleted and recreated after planning")),
        };
        planned.iter().filter_map(differs).collect()
    }

    fn describe(&self, target: &TargetIdentity) -> Vec<Part> {
        let TargetIdentity::Kubernetes { cluster_uid, .. } = target else { return Vec::new() };
        vec![Part::words("kubernetes, cluster "), Part::name(cluster_uid)]
    }

    fn item(&self) -> &'static str {
        "object"
    }

    fn readiness(&self, group: &str, kind: &str) -> Option<&'static str> {
        readiness::rule(group, kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubectl_is_known_in_every_command() {
        for (manager, expected) in [
            ("kubectl", true),
            ("kubectl-client-side-apply", true),
            ("kubectl-edit", true),
            ("kubectls", false),
            ("kube-controller-manager", false),
            ("helm", false),
        ] {
            assert_eq!(is_kubectl(manager), expected, "{manager}");
        }
    }
}
