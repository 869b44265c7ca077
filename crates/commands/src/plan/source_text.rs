//! Finds the changes that only `plan` and `ci request` approve as source text: rules, and root modules
//! that are not run.

use countersign_change::request::{ChangeSet, TextChange, config_at};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::PlanningContext;
use super::edits::EditsToPlan;
use super::modules::NamedTarget;
use crate::Session;
use crate::evidence::module_files;
use crate::session::checkout;

impl PlanningContext<'_> {
    /// The changed rules, if those of the base want them approved.
    pub(super) fn rule_texts(
        &self,
        found: &EditsToPlan,
        session: &mut Session<'_>,
    ) -> Result<Vec<TextChange>, WorkflowError> {
        let EditsToPlan { tree, changes, .. } = found;
        let ChangeSet { before, after, differences, .. } = changes;
        let Some(config) = config_at(tree, before)?.filter(|config| config.approve_rule_changes)
        else {
            return Ok(Vec::new());
        };
        let rules = tree.changed_rules(differences, after, &config)?;
        if rules.is_empty() {
            return Ok(Vec::new());
        }
        // The work tree has the new rules, and the previous ones say who approves them.
        let folder = checkout::extract_rules(tree, before, session)?;
        let mut texts = tree.rule_changes(&rules, &Trusted::load(folder.path())?)?;
        texts
            .retain(|text| self.args.env.as_ref().is_none_or(|wanted| *wanted == text.environment));
        Ok(texts)
    }

    /// Takes the modules that are deleted out of `targets`, or all of them with `--source-only`, and
    /// returns their edits.
    pub(super) fn module_texts(
        &self,
        targets: &mut Vec<NamedTarget<'_>>,
        found: &EditsToPlan,
        session: &mut Session<'_>,
    ) -> Result<Vec<TextChange>, WorkflowError> {
        let is_deleted = |target| module_files::is_deleted(target, &self.project);
        let as_text =
            targets.extract_if(.., |named| self.args.source_only.is_some() || is_deleted(named.2));
        let mut texts = Vec::new();
        for (environment, name, target) in as_text {
            if let Some(module) = found.module(environment, name) {
                let reason = self.args.source_only.clone().or_else(|| module.obstacle.clone());
                let mut text = module.text.clone();
                text.reason = reason.unwrap_or_default();
                texts.push(text);
            } else if is_deleted(target) {
                session
                    .note(&format!("{environment}/{name} is not planned: its module is deleted"));
            }
        }
        Ok(texts)
    }
}
