//! Builds the plan for a proposal. Planning, applying and live checks all use this path.

use std::sync::Arc;

use countersign_manifest::document::proposal::Proposal;
use countersign_plan::check::Observed;
use countersign_plan::{MakeError, Plan};
use thiserror::Error;

use crate::observe::{ObserveError, Preview};

/// Why a proposal cannot be planned.
#[derive(Debug, Error)]
pub enum PlanError {
    /// The target could not be observed.
    #[error(transparent)]
    Observe(#[from] ObserveError),
    /// No plan can be derived from the observation.
    #[error(transparent)]
    Make(#[from] MakeError),
}

/// Observes the target of a proposal and derives the plan. Changes nothing.
///
/// # Errors
/// [`PlanError`].
pub fn plan(proposal: Proposal, target: &dyn Preview) -> Result<Plan, PlanError> {
    plan_from_observed(target.observe(proposal)?, target)
}

/// Derives the plan from an observation of a target.
///
/// # Errors
/// [`PlanError`].
pub fn plan_from_observed(observed: Observed, target: &dyn Preview) -> Result<Plan, PlanError> {
    if !target.can_list_related() {
        return Ok(Plan::make(observed)?);
    }
    let known = Arc::new(observed.changes.iter().map(|change| change.resource.id()).collect());
    Ok(Plan::make_with_related(observed, |wanted| target.list_related(wanted, &known))?)
}
