//! The check of a cluster. The server reports each result, which is checked against its operation.

mod omitted_fields;
mod readiness;
mod validate;

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Effect, TargetIdentity};
use countersign_manifest::document::operation::Operation;
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange, validate_pairs};

use crate::check::{CheckInput, DescriptionPart, Undo};

pub use omitted_fields::find_omitted_field;

/// Whether a field manager is any `kubectl` command. Unlike a controller, it will not write the
/// field again by itself, and the plan shows the field's new value.
pub fn is_kubectl(manager: &str) -> bool {
    manager == "kubectl" || manager.starts_with("kubectl-")
}

/// Whether an operation takes fields from this manager without `force`. Countersign's own name is
/// on the fields that an earlier `patch` set.
pub fn yields_to(manager: &str, operation: &Operation) -> bool {
    is_kubectl(manager)
        || manager == "countersign"
        || operation.succeeds.iter().any(|earlier| earlier == manager)
}

/// The check for Kubernetes clusters.
#[derive(Debug)]
pub struct Check;

impl super::Check for Check {
    fn validate<'s>(
        &self,
        input: CheckInput<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
        let CheckInput {
            proposal,
            target: TargetIdentity::Kubernetes { namespaces, .. },
            content: Content::Objects,
        } = input
        else {
            return Err(DeriveError::Target);
        };
        validate::check_namespaces(namespaces, changes)?;
        let makers: BTreeMap<String, &Label> = changes
            .iter()
            .map(|seen| (seen.resource.id().to_string(), &seen.operation))
            .collect_map();
        validate_pairs(proposal, changes, None, |operation, seen, difference| {
            validate::validate_change(operation, seen, difference, &makers)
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

    fn describe(&self, target: &TargetIdentity) -> Vec<DescriptionPart> {
        let TargetIdentity::Kubernetes { cluster_uid, .. } = target else { return Vec::new() };
        vec![DescriptionPart::text("kubernetes, cluster "), DescriptionPart::name(cluster_uid)]
    }

    fn undo(&self, _target: &TargetIdentity) -> Undo {
        Undo::InvertChanges
    }

    fn writes_objects(&self) -> bool {
        true
    }

    fn item_noun(&self) -> &'static str {
        "object"
    }

    fn readiness(&self, group: &str, kind: &str) -> Option<&'static str> {
        readiness::describe_rule(group, kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_kubectl_managers_are_recognized() {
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
