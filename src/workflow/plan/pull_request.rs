//! Plans a pull request, with one plan per edited target.

use super::{
    PlanOutcome, PlanRequest, PlanningContext, edits, existing, stray_files_message, write,
};
use crate::document::ids::{Digest, Label};
use crate::files;
use crate::plan::Plan;
use crate::request::changes_nothing;
use crate::review::Detail;
use crate::workflow::plan_folder::file_error;
use crate::workflow::{Session, WorkflowError, keys};

/// The options for planning a pull request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PullRequestOptions<'r> {
    /// The protected branch.
    pub(crate) base: &'r str,
    /// The pull request's branch, which the plans are named after.
    pub(crate) branch: &'r str,
    /// Whether a maintainer allowed running its modules and providers.
    pub(crate) may_run: bool,
}

/// The result of planning a pull request.
#[derive(Debug, Default)]
pub(crate) struct PullRequestOutcome {
    /// Names of the plans.
    pub(crate) names: Vec<String>,
    /// The first error from planning an allowed module.
    pub(crate) error: Option<WorkflowError>,
}

/// Plans the edits of a pull request. Unchanged plans are kept, with their approvals.
pub(crate) fn plan_pull_request(
    asked: PullRequestOptions<'_>,
    requested_by: Option<Label>,
    session: &mut Session<'_>,
) -> Result<PullRequestOutcome, WorkflowError> {
    let args = &PlanRequest {
        base: Some(asked.base.to_owned()),
        requested_by,
        detail: Some(Detail::Folded),
        ..PlanRequest::default()
    };
    let (project, trusted) = (session.project()?, session.trusted(false)?);
    let planner = keys::load_machine("planner", "COUNTERSIGN_PLANNER_KEY", &trusted, session)?;
    let root = files::open_folder(&project).map_err(|error| file_error(&error))?;
    let planning = PlanningContext { args, project, root, trusted, planner };
    let found = edits::find(args, &planning, session)?.with_branch(asked.branch);
    if let Some(strays) = stray_files_message(&found.strays) {
        session.note(&strays);
    }
    let mut names = Vec::new();
    let exempts = planning.trusted.config.requests.exempt_class_none;
    for target in &found.targets {
        if exempts && target.files.iter().all(changes_nothing) {
            continue;
        }
        let (plan, notes, input) = found.plan(target, args, &planning, session)?;
        if plan.is_empty() {
            continue;
        }
        if !write::is_on_disk(&planning.root, &plan) {
            let other = existing::find_with_same_edits(plan.document(), &found.taken, &planning);
            let name = &plan.document().proposal.name;
            if let Some(other) = other.filter(|other| other != name.as_str()) {
                names.push(other);
                continue;
            }
            planning.validate_edits(&plan)?;
        }
        names.push(planning.write_if_changed(plan, &notes, input, session)?);
    }
    let mut fault = None;
    if asked.may_run {
        session.enable_sandbox();
        for proposal in planning.edited_module_proposals(asked.branch, &found.taken, session)? {
            // One failure must not block the other plans.
            let made = planning.plan_module(proposal, session).and_then(|found| match found {
                Some((plan, notes, input)) => {
                    planning.write_if_changed(plan, &notes, input, session).map(Some)
                }
                None => Ok(None),
            });
            match made {
                Ok(name) => names.extend(name),
                Err(error) => _ = fault.get_or_insert(error),
            }
        }
    }
    Ok(PullRequestOutcome { names, error: fault })
}

impl PlanningContext<'_> {
    /// Writes a plan unless it is already on disk, and returns its name.
    fn write_if_changed(
        &self,
        plan: Plan,
        notes: &[String],
        input: Digest,
        session: &mut Session<'_>,
    ) -> Result<String, WorkflowError> {
        let name = plan.document().proposal.name.to_string();
        if !write::is_on_disk(&self.root, &plan) {
            self.finish(plan, notes, input, &mut PlanOutcome::default(), session)?;
        }
        Ok(name)
    }
}
