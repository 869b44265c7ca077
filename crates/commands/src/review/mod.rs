//! Loads plans for review, with the verdict and approvals that are available locally.

mod order;
pub(crate) mod unrendered;
pub mod view;

use std::path::PathBuf;

use countersign_gate::{OfflineChecks, Submission};
use countersign_plan::Plan;
use countersign_project::config::Limits;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::plan_files::folder::{self, PlanFolder};
use crate::plan_files::receipts::was_applied;
use crate::plan_files::restore::{open_even_if_recorded, plans_named_by};
use crate::rules::rule_history::rules_before;

/// A plan, with its verdict and approvals if available.
#[derive(Debug)]
pub enum ReviewContent {
    /// With the verdict and the approvals.
    Examined(Box<OfflineChecks>),
    /// Only the plan, with notes that explain why.
    PlanOnly(Box<Plan>, Vec<String>),
}

/// A plan loaded for review.
#[derive(Debug)]
pub struct PlanReview {
    /// The plan's folder, sanitized for the terminal.
    pub place: String,
    /// The plan.
    pub content: ReviewContent,
}

/// Loads plans. This also works without a trusted side, but omits the verdict and approvals.
///
/// # Errors
/// One of the paths is not a valid plan.
pub fn review(
    plans: &[PathBuf],
    session: &mut Session<'_>,
) -> Result<Vec<PlanReview>, WorkflowError> {
    let trusted = session.trusted(false);
    let most = trusted.as_ref().map_or(Limits::default(), |trusted| trusted.config.limits);
    let mut found = Vec::with_capacity(plans.len());
    for typed in &plans_named_by(plans, trusted.as_ref().ok(), session)? {
        let (folder, recorded) = match &trusted {
            Ok(trusted) => open_even_if_recorded(typed, trusted, session)?,
            Err(_) => (folder::open(typed, most.max_plan_bytes, session)?, None),
        };
        let read = if recorded.is_some() {
            let place = &folder.display_path;
            plan_alone(
                &folder,
                format!("It was merged: `countersign status {place}` shows the result."),
            )?
        } else {
            load_content(&folder, trusted.as_ref(), session)?
        };
        found.push(PlanReview { place: folder.display_path, content: read });
    }
    Ok(found)
}

fn load_content(
    folder: &PlanFolder,
    trusted: Result<&Trusted, &WorkflowError>,
    session: &mut Session<'_>,
) -> Result<ReviewContent, WorkflowError> {
    let trusted = match trusted {
        Ok(trusted) => trusted,
        Err(fault) => {
            let why = fault.message();
            return plan_alone(
                folder,
                format!("The verdict and the approvals are not known: {why}."),
            );
        }
    };
    if was_applied(&folder.folder)? {
        let place = &folder.display_path;
        return plan_alone(
            folder,
            format!("It was applied: `countersign log {place}` shows the result."),
        );
    }
    let papers = folder.attestations(&[], &trusted.root, session)?;
    // Skip the ledger, which may be remote. `status` and `verify` query it.
    let examined = folder.check_offline(
        &papers,
        &rules_before(&folder.bytes, trusted),
        &Submission::Draft,
        None,
        session,
    );
    let examined = examined.map_err(|refusal| refusal.to_error(&folder.display_path))?;
    Ok(ReviewContent::Examined(Box::new(examined)))
}

fn plan_alone(folder: &PlanFolder, why: String) -> Result<ReviewContent, WorkflowError> {
    let plan = folder.plan()?;
    let notes = [plan.risk_notes(), &[why]].concat();
    Ok(ReviewContent::PlanOnly(Box::new(plan), notes))
}
