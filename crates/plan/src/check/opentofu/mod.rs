//! Derives the class, certainty, flags and dependents of each change to a root module. The actions
//! come from the program's plan, and their impact from the resource type tables.

mod annotate;
mod assess;
mod drift;
mod files;
mod kubernetes_objects;
mod relevance;
mod validate;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Effect, Facts, TargetIdentity};
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange};

use crate::check::{CheckInput, DescriptionPart};

pub use assess::may_interrupt;
pub use drift::changed_code;
pub use files::strip_instance_keys;
pub use relevance::disregard_irrelevant;

/// The check for OpenTofu and Terraform root modules.
#[derive(Debug)]
pub struct Check;

impl super::Check for Check {
    fn validate<'s>(
        &self,
        input: CheckInput<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
        match input.content.module() {
            Some(module) => validate::validate_changes(input.proposal, module, changes),
            None => Err(DeriveError::Target),
        }
    }

    /// The rules need nothing but the plan's module data.
    fn assess(
        &self,
        input: CheckInput<'_>,
        cases: &[ChangeView<'_>],
        facts: Facts,
    ) -> (Facts, Vec<Assessment>) {
        match (input.content.module(), input.target) {
            (Some(module), TargetIdentity::Opentofu { program, .. }) => {
                let (facts, mut assessments) = assess::assess_changes(cases, module, program);
                annotate::annotate(input.proposal, module, cases, &mut assessments);
                (facts, assessments)
            }
            _ => (facts, cases.iter().map(|_| Assessment::unknown()).collect()),
        }
    }

    /// Returns a single wave, because the program orders the changes itself.
    fn order(&self, changes: &[ValidatedChange<'_>]) -> Result<Vec<Vec<ResourceId>>, DeriveError> {
        Ok(ValidatedChange::single_wave(changes))
    }

    fn differences(&self, planned: &Effect, now: &Effect) -> Vec<String> {
        drift::differences(planned, now)
    }

    fn describe(&self, target: &TargetIdentity) -> Vec<DescriptionPart> {
        let TargetIdentity::Opentofu { program, path, workspace, lineage } = target else {
            return Vec::new();
        };
        let mut parts = vec![
            DescriptionPart::name(program),
            DescriptionPart::text(", module "),
            DescriptionPart::name(path),
            DescriptionPart::text(if lineage.is_empty() { " (no state yet)" } else { "" }),
        ];
        if workspace != "default" {
            parts.extend([DescriptionPart::text(", workspace "), DescriptionPart::name(workspace)]);
        }
        parts
    }

    fn item_noun(&self) -> &'static str {
        "resource"
    }
}
