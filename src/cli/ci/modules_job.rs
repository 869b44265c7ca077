//! What `ci request` does for the job `modules`, which plans root modules and stacks for an allowed commit.

use countersign_change::request::{RequestError, merge_result};
use countersign_commands::check::PullRequestCheck;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;
use countersign_setup::pipeline::how_to_start_modules_job;

use super::CiContext;

/// Replaces a job's checkout of a pull request's own commit by its merge into the base, so that the plans
/// fit a branch that is behind. Returns that commit; `None` if the checkout stays as it is.
pub(super) fn check_out_merge(step: &CiContext) -> Result<Option<String>, WorkflowError> {
    let CiContext { event, tree, base, .. } = step;
    let repository = tree.repository();
    let head = repository.head()?.ok_or(RequestError::Unborn)?;
    let is_started_by_hand = event.is_job && event.branch.is_none() && !event.is_queue;
    if !is_started_by_hand || tree.branch()?.is_some() || repository.is_ancestor(base, &head)? {
        return Ok(None);
    }
    let files = merge_result(repository, base, head.clone())?;
    let date = repository.committed_at(&head)?;
    repository.switch_to(&repository.commit_of_tree(&files, &[base, &head], "Merge", date)?)?;
    Ok(Some(head.to_string()))
}

/// The sentences of the comment that start the job, if a root module or a stack waits for its plan.
pub(super) fn call_to_start(checked: &PullRequestCheck, step: &CiContext) -> Option<[String; 2]> {
    let CiContext { event, tree, base, trusted, .. } = step;
    let is_waiting = !checked.found.judgement.coverage().unplanned.is_empty();
    if !is_waiting || event.is_fork || trusted.config.pipeline.plan_modules {
        return None;
    }
    let (url, branch, head) = (event.url.as_ref()?, event.branch.as_ref()?, event.head.as_ref()?);
    let command = how_to_start_modules_job(tree, base, url, branch, head)?;
    // That job has no token for comments, and its push to a ref starts no check.
    let approve = format!("countersign approve {}", shell_quote(url));
    Some([
        format!("Read the commit, then {command}."),
        format!("When that job has ended, an approver reads and signs its plans with `{approve}`."),
    ])
}
