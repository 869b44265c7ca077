//! The plans that one command has made, and their review.

use countersign_core::document::ids::Label;
use countersign_core::trust::quorum::QuorumStatus;
use countersign_manifest::document::effect::FileChange;
use countersign_plan::Plan;
use countersign_policy::verdict::Verdict;
use countersign_project::config::Config;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{ApprovalsView, Page};

use super::edits::EditsToPlan;
use crate::{Event, Session};

/// A plan that was made.
#[derive(Debug)]
pub struct CreatedPlan {
    /// Its folder, as the user would type it.
    pub place: String,
    /// The plan.
    pub plan: Plan,
    /// Whether it was written, and not only compared.
    pub written: bool,
    pub(super) verdict: Verdict,
    /// Who has signed it and who must, if that is known.
    pub(super) quorum: Option<QuorumStatus>,
    /// False if one of the notes says what to do instead.
    pub(super) has_next_step: bool,
    pub(super) notes: Vec<String>,
}

/// The result of planning.
#[derive(Debug, Default)]
pub struct PlanOutcome {
    /// The plans that change something, in the order in which they were made.
    pub plans: Vec<CreatedPlan>,
    /// Whether edited files were planned.
    pub from_edits: bool,
    /// Targets that already match the proposal.
    pub unchanged: Vec<Label>,
    /// Without `sign-sources`, the edits to the sources of built manifests, which no plan has.
    pub sources: Vec<FileChange>,
    /// Edited files that belong to no target.
    pub strays: Vec<String>,
    /// Whether the configuration exempts files.
    pub has_exempt: bool,
}

impl PlanOutcome {
    /// Collects the plans that `plan` makes of edits. If it fails, this shows those that it has
    /// written, since the caller gets only the error.
    pub(super) fn of_edits(
        session: &mut Session<'_>,
        plan: impl FnOnce(&mut Self, &mut Session<'_>) -> Result<(), WorkflowError>,
    ) -> Result<Self, WorkflowError> {
        let mut done = Self { from_edits: true, ..Self::default() };
        if let Err(error) = plan(&mut done, session) {
            done.show(session);
            return Err(error);
        }
        Ok(done)
    }

    /// Notes the edits that no plan has.
    pub(super) fn note_unplanned(
        &mut self,
        found: &EditsToPlan,
        config: &Config,
    ) -> Result<(), WorkflowError> {
        self.sources = found.changes.unsigned_source_texts(&found.tree, config)?;
        self.strays = found.changes.strays(config);
        Ok(())
    }

    /// Shows all plans as one change.
    pub fn show(&self, session: &mut Session<'_>) {
        let approvals: Vec<_> = self.plans.iter().map(CreatedPlan::approvals).collect();
        let pages: Vec<Page<'_>> = std::iter::zip(&self.plans, &approvals)
            .map(|(created, approvals)| Page {
                verdict: Some(&created.verdict),
                approvals: approvals.as_ref(),
                notes: &created.notes,
                ..Page::new(&created.plan, created.has_next_step.then_some(&created.place))
            })
            .collect();
        if !pages.is_empty() {
            session.notify(Event::Plans(&pages));
        }
    }
}

impl CreatedPlan {
    fn approvals(&self) -> Option<ApprovalsView<'_>> {
        let standing = self.quorum.as_ref()?;
        Some(ApprovalsView { standing, expires: None, ignored: &[], reasons: &[] })
    }
}
