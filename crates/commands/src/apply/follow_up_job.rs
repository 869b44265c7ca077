//! The job that makes the follow-up plans of root modules and stacks. Planning those runs code, so it has
//! credentials that only read, and plans only what an applier's entry names.

use countersign_change::request::{
    RecordSet, RecordedMerge, RecordedMerges, RequestError, RequestRef, WorkTree, fetch_beside,
};
use countersign_core::document::exit_code::Code;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::follow_up::{CallToSign, ask_for_signatures};
use crate::Session;
use crate::outstanding::{
    FollowUp, FollowUps, Merge, MergeOutcome, TargetOutcome, TargetState, new_plan_hint,
};
use crate::plan::plan_follow_up;
use crate::pull_requests::merged_records::remaining_refs;
use crate::session::{checkout, masker};
use crate::targets::order::target_name;

/// A pull request for which the job has planned, or has tried to.
pub struct FollowedRequest {
    /// Its number, if the Git host has numbers.
    pub number: Option<u64>,
    /// The outcome of its merge afterwards.
    pub outcome: MergeOutcome,
    /// For each of its follow-ups, how to sign it or why it has no plan.
    pub results: Vec<Result<String, WorkflowError>>,
}

/// Plans the follow-ups that wait, each from the commit of its merge. `tree` is a checkout of the protected
/// branch, whose edits are discarded.
///
/// # Errors
/// The job has the applier's key, or Git fails.
pub fn run(
    tree: &WorkTree,
    session: &mut Session<'_>,
) -> Result<Vec<FollowedRequest>, WorkflowError> {
    if session.variable("COUNTERSIGN_APPLIER_KEY").is_some() {
        return Err(WorkflowError::new(Code::Usage, "this job has the applier's key")
            .because("planning runs code, so it gets only credentials that read")
            .hint("run `countersign ci setup` again, which writes a job of its own for it"));
    }
    let tip = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let rules = checkout::extract_rules(tree, &tip, session)?;
    let session = &mut session.with_rules(rules.path());
    let trusted = &session.trusted(true)?;
    fetch_beside(tree.repository())?;
    let (recorded, follow_ups) = (RecordedMerges::read(tree)?, FollowUps::recorded(tree)?);
    let mut followed = Vec::new();
    for (request, merge) in remaining_refs(tree, &recorded, &tip)? {
        let mut waiting = follow_ups.with_ref(&request).unplanned(trusted);
        waiting.retain(|follow_up| follow_up.entry.commit == merge.entry.last);
        if !waiting.is_empty() {
            followed.push(RequestJob { tree, trusted, request, merge }.plan_all(waiting, session)?);
        }
    }
    Ok(followed)
}

/// The part of the job for one pull request.
struct RequestJob<'a> {
    tree: &'a WorkTree,
    trusted: &'a Trusted,
    request: RequestRef,
    merge: &'a RecordedMerge,
}

impl RequestJob<'_> {
    fn plan_all(
        mut self,
        waiting: Vec<FollowUp>,
        session: &mut Session<'_>,
    ) -> Result<FollowedRequest, WorkflowError> {
        let merge = Merge::of_entry(&self.merge.entry)?;
        self.tree.repository().switch_to(&merge.last)?;
        let records = RecordSet::new(self.tree, &merge.last, &self.merge.records)?;
        let mut outcome = MergeOutcome::read(&self.request, self.tree).unwrap_or_default();
        outcome.commit = merge.last.to_string();
        let mut results = Vec::new();
        for follow_up in waiting {
            let name = follow_up.entry.merged_name.to_string();
            let bytes = records.plan_files(&name, self.trusted)?.bytes;
            let merged = Plan::open(bytes).ok();
            let Some(merged) = merged.filter(|plan| plan.digest() == follow_up.entry.merged_plan)
            else {
                continue;
            };
            let target = target_name(&merged.document().proposal);
            let mut row = TargetOutcome::new(target, &name, TargetState::Waiting);
            match self.plan(follow_up, &merged, session) {
                Ok(CallToSign { hint, signers }) => {
                    let noted = outcome.targets.iter().find(|earlier| {
                        earlier.plan == name && earlier.state == TargetState::Waiting
                    });
                    row.causes = noted.map(|earlier| earlier.causes.clone()).unwrap_or_default();
                    row.next.push(hint.clone());
                    row.signers = signers;
                    results.push(Ok(format!("{}: {hint}", row.target)));
                }
                Err(error) => {
                    let error =
                        error.without_hints().hint(new_plan_hint(merged.document(), &merge));
                    let error = error.masked(&masker::for_context(session));
                    row = TargetOutcome { state: TargetState::Failed, ..row }.because_of(&error);
                    results.push(Err(error));
                }
            }
            match outcome.targets.iter_mut().find(|earlier| earlier.plan == name) {
                Some(earlier) => *earlier = row,
                None => outcome.targets.push(row),
            }
        }
        outcome.store(&mut self.request, self.tree)?;
        Ok(FollowedRequest { number: self.request.id.number(), outcome, results })
    }

    fn plan(
        &mut self,
        mut follow_up: FollowUp,
        merged: &Plan,
        session: &mut Session<'_>,
    ) -> Result<CallToSign, WorkflowError> {
        plan_follow_up(&mut follow_up, &merged.document().proposal, session)?;
        let call = ask_for_signatures(&follow_up, merged, &self.request, self.trusted, session)?;
        follow_up.push(&mut self.request, self.tree)?;
        Ok(call)
    }
}
