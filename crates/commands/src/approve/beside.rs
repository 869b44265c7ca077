//! Decisions about a pull request whose records are in its ref.

use countersign_change::request::{
    RemoteBranches, RequestError, RequestRef, WorkTree, merge_result,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::{Decision, Purpose, Statement};
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::beside::request_subject;

use super::{ApproveOutcome, SignedDecision, confirm, new_decision, signature_files};
use crate::outstanding::FollowUps;
use crate::pull_requests::key_recovery::revokes_key;
use crate::pull_requests::merged_records::{has_same_trust, signed_for};
use crate::pull_requests::open_requests::{Origin, PullRequest};
use crate::session::keys;
use crate::{Event, Session};

/// A pull request whose check has not seen its newest signatures.
#[derive(Clone, Debug)]
pub struct RequestToCheck {
    /// The clone that it was read in.
    pub tree: WorkTree,
    /// The newest commit of the protected branch.
    pub tip: ObjectId,
    /// The pull request.
    pub request: PullRequest,
}

/// A fetched pull request, and its ref.
pub(super) struct InRef<'a> {
    pub(super) origin: &'a Origin,
    pub(super) request: &'a PullRequest,
    pub(super) beside: RequestRef,
}

impl InRef<'_> {
    /// Rejects the pull request itself, whatever it changes now or later.
    pub(super) fn reject(
        mut self,
        reason: &str,
        key: Option<&str>,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<ApproveOutcome, WorkflowError> {
        if self.request.merged_onto.is_some() {
            return Err(WorkflowError::new(Code::Error, "the pull request is merged already")
                .hint("revert it in a new pull request"));
        }
        let person = keys::load_person(key, false, trusted, session)?;
        confirm::show_signing_key(&person, session);
        // A branch with a merge conflict can be rejected too.
        if revokes_key(self.origin, self.request, &person, trusted).unwrap_or(false) {
            session.warn(
                "Your rejection does not stop this pull request, because it revokes your key. Its signers must confirm that they have seen your reason. To stop it, ask a colleague to reject it.",
            );
        }
        let seconds = i64::from(trusted.root.approval_max_hours()) * 3_600;
        let predicate =
            new_decision(Decision::Reject, seconds, reason, trusted, &person, session.now())?;
        let statement = Statement {
            plan: request_subject(&trusted.config.name, self.beside.id.as_str()),
            predicate,
        };
        let bytes =
            statement.to_bytes_for_change(Purpose::Apply).map_err(WorkflowError::general)?;
        let mut file = None;
        let mut edits = Vec::new();
        for (name, bytes) in
            signature_files(bytes, &person, &statement.predicate.approval_id, session)?
        {
            let path = format!("{}/approvals/{name}", self.beside.directory());
            edits.push(self.origin.tree.put(&path, bytes));
            file.get_or_insert(path);
        }
        self.beside.push_decisions(&self.origin.tree, &edits, "Reject").map_err(discarded)?;
        let signed = SignedDecision {
            decision: Decision::Reject,
            purpose: Purpose::Apply,
            id: statement.predicate.approval_id,
            principal: person.principal,
            plan: statement.plan,
            expires: statement.predicate.expires_at,
            file: file.unwrap_or_default(),
            sign: None,
            next: String::new(),
        };
        session.notify(Event::Signed(&signed));
        Ok(self.outcome(vec![signed]))
    }

    pub(super) fn outcome(self, signed: Vec<SignedDecision>) -> ApproveOutcome {
        let Origin { tree, tip, .. } = self.origin;
        let to_check =
            RequestToCheck { tree: tree.clone(), tip: tip.clone(), request: self.request.clone() };
        ApproveOutcome { signed, pushed: None, to_check: Some(to_check) }
    }

    pub(super) fn no_plan_error(&self) -> Result<WorkflowError, RequestError> {
        let PullRequest { head, number, merged_onto, .. } = self.request;
        let error = WorkflowError::new(Code::Error, "the pull request has no plan to sign");
        let tree = &self.origin.tree;
        let is_checked = self.beside.summary(tree).is_some_and(|seen| seen.head == head.as_str());
        if is_checked || merged_onto.is_some() {
            return Ok(error.hint(
                "its check has made none; the check's comment says whether it passes without one",
            ));
        }
        let tip = &self.origin.tip;
        if tree
            .repository()
            .differences(tip, &merge_result(tree.repository(), tip, head.clone())?)?
            .is_empty()
        {
            return Ok(error
                .because("it has no edit that the protected branch lacks")
                .hint("if it is merged, the job `merged` says how to approve it afterwards"));
        }
        let is_fork = RemoteBranches::list(tree)?.all().all(|branch| branch.head != *head);
        Ok(match number.filter(|_| is_fork) {
            Some(number) => error.because("it comes from a fork, whose check has no key to plan with").hint(format!(
                "somebody with write access reads it, copies it to a branch, and opens a pull request from there: `git fetch origin {head} && git push origin {head}:refs/heads/pr-{number}`"
            )),
            None => error.hint("wait for the check's comment, which says whether it needs signatures"),
        })
    }
}

/// A merge is judged by the trust.json before it, under which nobody can sign once it is replaced.
/// Follow-up plans are signed under the newest one.
pub(super) fn ensure_not_too_late(
    Origin { tree, tip, .. }: &Origin,
    request: &PullRequest,
    trusted: &Trusted,
) -> Result<(), WorkflowError> {
    let (Some(base), Some(beside)) = (&request.merged_onto, &request.beside) else { return Ok(()) };
    let is_emergency = !signed_for(Purpose::Emergency, &beside.records, tree, trusted)?.is_empty();
    if is_emergency
        || has_same_trust(tree, base, tip)?
        || FollowUps::recorded(tree)?.with_ref(beside).has_any_in_ref()
    {
        return Ok(());
    }
    Err(WorkflowError::new(Code::Error, "the pull request is merged, and trust.json has changed since")
        .hint(format!("if it is not applied: on a new branch, run `countersign plan --base {base}`, and merge that plan with its approvals")))
}

pub(super) fn discarded(error: impl Into<WorkflowError>) -> WorkflowError {
    error.into().because("the signatures were not pushed, and are discarded")
}
