//! Puts off the plan of a root module that reads an output which the same pull request changes. A plan
//! with the old output could never be applied. So people sign the module's code for the merge, and a
//! follow-up plan afterwards.

use std::collections::BTreeMap;

use countersign_core::document::ids::Digest;
use countersign_gate::evaluate_policies;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::root_module::OUTPUT;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::Connection;

use super::parallel::Planned;
use crate::Session;
use crate::outstanding::FOLLOW_UP_JOB;
use crate::plan::PlanningContext;
use crate::targets::connect;
use crate::targets::order::{ApplyOrder, target_name};

impl PlanningContext<'_> {
    /// Plans the modules and stacks of a pull request.
    pub(crate) fn plan_before_merge(
        &self,
        mut proposals: Vec<Proposal>,
        session: &mut Session<'_>,
    ) -> Result<Vec<Planned>, WorkflowError> {
        let can_follow_up = self.trusted.config.keeps_records_in_refs()
            && session.variable(FOLLOW_UP_JOB).is_some();
        if proposals.len() < 2 || !can_follow_up {
            return self.plan_in_parallel(proposals, session);
        }
        let order = ApplyOrder::load(&self.trusted, session)?;
        proposals.sort_by_key(|proposal| order.rank(&target_name(proposal)));
        let attempts = self.plan_in_parallel(proposals.clone(), session)?;

        let mut results: BTreeMap<String, Planned> = BTreeMap::new();
        for (proposal, attempt) in proposals.into_iter().zip(attempts) {
            let name = target_name(&proposal);
            let read = results
                .iter()
                .filter(|(earlier, _)| order.readers(earlier).any(|reader| reader == name))
                .filter_map(|(_, planned)| planned.as_ref().ok());
            let read = Vec::from_iter(read.map(|(plan, ..)| plan));
            let planned = self.put_off_if_waiting(proposal, attempt, &read, session);
            results.insert(name, planned);
        }
        Ok(results.into_values().collect())
    }

    /// `attempt` was made with the old outputs, and `read` are the plans of the modules that have those.
    fn put_off_if_waiting(
        &self,
        proposal: Proposal,
        attempt: Planned,
        read: &[&Plan],
        session: &mut Session<'_>,
    ) -> Planned {
        if read.is_empty() {
            return attempt;
        }
        let module = connect::open_files(&proposal, self.sides(), session)?;
        let Some(earlier) = read.iter().find(|plan| waits_for(plan, &*module, attempt.is_err()))
        else {
            return attempt;
        };
        // What the policies deny already must stop the merge.
        if let Ok((plan, ..)) = &attempt
            && !evaluate_policies(&session.program, &self.trusted, plan)?.passes()
        {
            return attempt;
        }
        let earlier = target_name(&earlier.document().proposal);
        let proposal = self.trusted.bundle.with_risk_rules(proposal);
        let Some(code) = module.observe_code(proposal, &earlier) else { return attempt };
        let plan = Plan::make(code).map_err(WorkflowError::general)?;
        Ok((plan, Vec::new(), Digest::of(earlier.as_bytes())))
    }
}

/// Whether a module uses an output that the `earlier` plan sets. Only an output that does not exist yet
/// explains why the module `has_failed`.
fn waits_for(earlier: &Plan, module: &dyn Connection, has_failed: bool) -> bool {
    let effect = &earlier.document().effect;
    // Any of its outputs may change.
    if effect.planned_after().is_some() {
        return true;
    }
    effect.changes.iter().any(|change| {
        change.id.kind == OUTPUT
            && !change.after.is_null()
            && (change.before.is_null() || !has_failed)
            && module.refers_to_output(&change.id)
    })
}
