//! Plans source text: rule changes, and edits to targets that cannot be built.

use countersign_change::request::{
    ChangeSet, ProposalMetadata, RULES_TARGET, TargetEdits, TextChange, config_at, edit_proposal,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_manifest::document::effect::SourceScope;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::Intent;
use countersign_plan::Plan;
use countersign_project::custody::masked::Masker;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::edits::{EditsToPlan, branch_label};
use super::modules::NamedTarget;
use super::{PlanOutcome, PlanningContext, check_size, existing, write};
use crate::Session;
use crate::evidence::module_files;
use crate::session::checkout;

/// A change of source text, and the name of its plan.
pub(super) type NamedText = (Label, TextChange);

impl PlanningContext<'_> {
    /// The changed rules, if those of the base want them approved.
    pub(super) fn rule_texts(
        &self,
        found: &EditsToPlan,
        session: &mut Session<'_>,
    ) -> Result<Vec<NamedText>, WorkflowError> {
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
        self.name_texts(texts, found)
    }

    /// Takes the modules that are deleted out of `targets`, or all of them with `--source-only`, and
    /// returns their edits.
    pub(super) fn module_texts(
        &self,
        targets: &mut Vec<NamedTarget<'_>>,
        found: &EditsToPlan,
        session: &mut Session<'_>,
    ) -> Result<Vec<NamedText>, WorkflowError> {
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
        self.name_texts(texts, found)
    }

    /// The rendered targets that cannot be built. Their plans get the usual names, so that the plan of
    /// a fix replaces them.
    pub(super) fn unbuilt_texts(
        &self,
        found: &EditsToPlan,
    ) -> Result<Vec<NamedText>, WorkflowError> {
        let name = |text: &TextChange| {
            let edits = TargetEdits::none(text.name());
            let usual = found.plan_name(&edits, self)?;
            let is_used = found
                .targets
                .iter()
                .any(|one| (&one.environment, &one.target) == (&text.environment, &text.target));
            let name = match is_used {
                true => self.free_name(usual.as_str(), "source", |name| {
                    found.taken.contains(name.as_str())
                })?,
                false => usual,
            };
            Ok((name, text.clone()))
        };
        found.unbuilt.iter().map(name).collect()
    }

    fn name_texts(
        &self,
        texts: Vec<TextChange>,
        found: &EditsToPlan,
    ) -> Result<Vec<NamedText>, WorkflowError> {
        let mut taken = found.taken.clone();
        let start = self.args.name.as_ref().or(found.name.as_ref()).map_or("change", Label::as_str);
        let (mut named, is_only) = (Vec::new(), texts.len() == 1);
        for text in texts {
            let stays = |name: &Label| {
                taken.contains(name.as_str())
                    || existing::is_for_other_target(name, (&text.environment, &text.target), self)
            };
            let name = match (&self.args.name, text.scope) {
                (Some(name), _) if is_only => name.clone(),
                (_, SourceScope::Rules) => self.free_name(start, RULES_TARGET, stays)?,
                (_, SourceScope::Unbuilt | SourceScope::Edits) => {
                    self.free_name(start, "source", stays)?
                }
            };
            taken.insert(name.to_string());
            named.push((name, text));
        }
        Ok(named)
    }

    fn free_name(
        &self,
        start: &str,
        end: &str,
        stays: impl Fn(&Label) -> bool,
    ) -> Result<Label, WorkflowError> {
        let name =
            branch_label(start).map_or_else(|| end.to_owned(), |start| format!("{start}-{end}"));
        write::available_name(&self.root, &name, stays).ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{name} cannot name a plan"))
                .hint("choose another with --name")
        })
    }

    /// Makes, writes and shows the plan of each text.
    pub(super) fn plan_texts(
        &self,
        texts: Vec<NamedText>,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        for named in texts {
            let (plan, input) = self.plan_text(named)?;
            self.finish(plan, &[], input, done, session)?;
        }
        Ok(())
    }

    /// The plan of a text, and the digest of its input.
    pub fn plan_text(&self, (name, text): NamedText) -> Result<(Plan, Digest), WorkflowError> {
        let names = self.metadata(name, &text.environment, &text.target);
        let input: String = text.files.iter().filter_map(|file| file.after.as_deref()).collect();
        let plan = plan_of_text(names, text, &self.args.intent, &self.trusted)?;
        check_size(&plan, &self.trusted)?;
        Ok((plan, Digest::of(input.as_bytes())))
    }
}

/// Makes the plan of a change of source text.
pub(crate) fn plan_of_text(
    names: ProposalMetadata,
    mut text: TextChange,
    intent: &Intent,
    trusted: &Trusted,
) -> Result<Plan, WorkflowError> {
    text.reason = Masker::with_secrets([]).mask_message(&text.reason).as_str().to_owned();
    let names = ProposalMetadata { sources: text.sources.clone(), ..names };
    let mut proposal =
        edit_proposal(names, &text.files, Consent::Allowed).map_err(WorkflowError::general)?;
    if text.scope == SourceScope::Edits {
        proposal.intent = intent.clone();
    }
    if text.scope != SourceScope::Rules {
        proposal = trusted.bundle.with_risk_rules(proposal);
    }
    Plan::make(text.observe(proposal)).map_err(WorkflowError::general)
}
