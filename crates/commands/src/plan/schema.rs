//! Records in a plan why it will not apply, and refuses an input that does not match its schema.

use std::collections::BTreeSet;

use countersign_change::proposal::{self, Defaults, Source};
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::{FileChange, PreviewState};
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::object;
use countersign_plan::Plan;
use countersign_project::config::{Limits, Target, TargetPath};
use countersign_project::trusted::Trusted;
use countersign_render::will_not_apply::{self, Origin};

use super::{PlanningContext, WorkflowError};

/// The input that a proposal was read from.
pub(crate) struct ProposalInput {
    sources: Vec<Source>,
    defaults: Defaults,
}

impl ProposalInput {
    /// Keeps the input for directory targets. Clusters and stacks do their own validation.
    pub(crate) fn for_directory_target(
        proposal: &Proposal,
        trusted: &Trusted,
        (sources, defaults): (Vec<Source>, Defaults),
    ) -> Option<Self> {
        let target = trusted.config.target(&proposal.environment, &proposal.target);
        target.ok().and_then(Target::as_directory).map(|_| Self { sources, defaults })
    }

    /// The edited files of a plan.
    pub(crate) fn from_edits(plan: &Plan, trusted: &Trusted) -> Self {
        let document = plan.document();
        let Proposal { project, planner, name, environment, target, .. } = &document.proposal;
        let folder = trusted.config.target(environment, target).ok().and_then(Target::folder);
        let prefix = folder.map(TargetPath::prefix).unwrap_or_default();
        let source = |file: &FileChange| {
            let bytes = file.after.as_ref()?.clone().into_bytes();
            Some(Source { name: format!("{prefix}{}", file.path), bytes })
        };
        let defaults = Defaults {
            project: project.clone(),
            planner: planner.clone(),
            name: Some(name.clone()),
            environment: None,
            target: None,
            only_target: Some((environment.clone(), target.clone())),
            requested_by: None,
            stack: None,
            has_default_namespace: true,
            wait: None,
            namespace: None,
            not_secret: BTreeSet::new(),
        };
        Self { sources: document.effect.files().iter().filter_map(source).collect(), defaults }
    }
}

/// Adds to a fresh plan what its change newly breaks.
pub(super) fn record_apply_errors(
    plan: Plan,
    origin: &Origin,
    replace: Consent,
) -> Result<Plan, WorkflowError> {
    let found = will_not_apply::find(&plan.document().effect, origin, replace)?;
    plan.with_findings(found.errors, found.warnings, found.secrets).map_err(WorkflowError::general)
}

impl PlanningContext<'_> {
    /// Refuses a plan that will not apply, as long as the model that wrote it can correct it.
    ///
    /// # Errors
    /// [`WorkflowError`], with each reason as a cause.
    pub fn ensure_will_apply(&self, plan: &Plan) -> Result<(), WorkflowError> {
        if self.args.agent.is_some_and(|agent| agent.can_correct) {
            Self::refuse_apply_errors(plan)?;
        }
        Ok(())
    }

    /// Refuses a plan that will not apply.
    ///
    /// # Errors
    /// [`WorkflowError`], with each reason as a cause.
    pub fn refuse_apply_errors(plan: &Plan) -> Result<(), WorkflowError> {
        let effect = &plan.document().effect;
        let mut reasons = Vec::new();
        for error in &effect.will_not_apply {
            let parts = [&error.file, &error.subject, &error.message].map(String::as_str);
            reasons.push(
                parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": "),
            );
        }
        for change in
            effect.changes.iter().filter(|change| change.preview.state == PreviewState::Blocked)
        {
            reasons.push(format!(
                "{}: {}",
                object::display_id(&change.id),
                change.preview.because.as_str()
            ));
        }
        if reasons.is_empty() {
            return Ok(());
        }
        Err(WorkflowError::new(Code::NotApplyable, "the change will not apply")
            .because_all(reasons))
    }
}

/// Rejects a plan whose objects do not match their schemas. Each mismatch becomes a cause.
pub(crate) fn check(
    plan: &Plan,
    written: Option<&ProposalInput>,
    limits: &Limits,
) -> Result<(), WorkflowError> {
    let wrong = countersign_render::schema::plan::mismatches(plan.document());
    if wrong.is_empty() || plan.document().effect.target.is_entry_point() {
        return Ok(());
    }
    let wrong = match written {
        Some(ProposalInput { sources, defaults }) => {
            proposal::locate(sources, defaults, limits, wrong)
        }
        None => wrong.into_iter().map(|(_, problem)| problem).collect(),
    };
    let fault = WorkflowError::new(Code::Error, "the planned objects do not match their schemas");
    Err(wrong
        .iter()
        .fold(fault, |fault, one| fault.because(one.to_string_with_hint()).problem(one)))
}
