//! Pins a root module to the state of its last applied plan, where `init` could not pin it.

use countersign_core::document::exit_code::Code;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::config::planned_lineage;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan::PlanningContext;
use crate::plan_files::index::git_for_history;
use crate::targets::applied_record::History;

impl PlanningContext<'_> {
    /// For a module without `lineage`, a note that shows its state if no applied plan confirms it.
    ///
    /// # Errors
    /// The last applied plan of the module had another state.
    pub(crate) fn pin_state(
        &self,
        plan: &PlanDocument,
        session: &mut Session<'_>,
    ) -> Result<Option<String>, WorkflowError> {
        // Its state has not been read.
        if plan.effect.planned_after().is_some() || plan.effect.target.source_scope().is_some() {
            return Ok(None);
        }
        let (config, proposal) = (&self.trusted.config, &plan.proposal);
        let target = config.target(&proposal.environment, &proposal.target).ok();
        let is_unpinned =
            target.and_then(|one| one.as_module()).is_some_and(|one| one.lineage.is_none());
        // Projects without `sign-sources` accept any state, as their configuration says.
        if !is_unpinned || !config.sign_sources {
            return Ok(None);
        }
        let name = (&proposal.environment, &proposal.target);
        let ledger = LedgerSelection::of(name.0, name.1)
            .open_if_available(&self.trusted, session)
            .ok()
            .flatten();
        let history = ledger
            .as_ref()
            .map(|ledger| History::new(ledger, name, self.sides(), git_for_history(session)));
        let last =
            history.as_ref().and_then(|one| one.applied_plans().ok()).map(|mut all| all.next());
        // No `lineage` could allow a state that was deleted on purpose, so people decide.
        let Some(lineage) = planned_lineage(&plan.effect.target) else {
            return Ok(last.flatten().flatten().map(|applied| {
                format!(
                    "The Terraform state is missing, although plan {} was applied. This plan would create everything again, so check the backend.",
                    applied.proposal.name
                )
            }));
        };
        let shown = Untrusted::value(lineage);
        let applied = match last {
            Some(Some(Some(applied))) => applied,
            Some(None) => {
                return Ok(Some(format!(
                    "First plan of this target, for the Terraform state with lineage {shown}. Later plans must use the same state."
                )));
            }
            Some(Some(None)) | None => {
                return Ok(Some(format!(
                    "The target's state is not pinned. To pin it, add `lineage = \"{shown}\"` to the target."
                )));
            }
        };
        match planned_lineage(&applied.effect.target).filter(|pinned| *pinned != lineage) {
            None => Ok(None),
            Some(pinned) => {
                let message = format!("target {} has another state than before", proposal.target);
                let (name, pinned) = (&applied.proposal.name, Untrusted::value(pinned));
                Err(WorkflowError::new(Code::PlanStale, message)
                    .because(format!(
                        "it has state {shown}, and plan {name} was applied to {pinned}"
                    ))
                    .hint("check the credentials and the settings of the backend")
                    .hint(format!(
                        "if the new state is right, add `lineage = \"{shown}\"` to the target"
                    )))
            }
        }
    }
}
