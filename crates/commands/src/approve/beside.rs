//! Approves or rejects a pull request whose records are in its ref.

use countersign_change::request::{
    Identity, RemoteBranches, RequestError, RequestRef, WorkTree, merge_result,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::{Decision, Purpose, Statement};
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_verify::beside::request_subject;

use super::request::{approve_plans, signature_edits, warn_of_unplanned};
use super::{
    ApproveOutcome, ApproveRequest, SignedDecision, confirm, new_decision, signature_files,
};
use crate::pull_requests::merged_records::{has_same_trust, signed_for};
use crate::pull_requests::open_requests::{Origin, PullRequest, RequestPlans};
use crate::session::keys;
use crate::standing::request::StandingSigner;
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
    origin: &'a Origin,
    request: &'a PullRequest,
    beside: RequestRef,
}

impl<'a> InRef<'a> {
    /// `None` if the project keeps records on the branch.
    pub(super) fn of(origin: &'a Origin) -> Option<Self> {
        let request = origin.requests.first()?;
        Some(Self { origin, request, beside: request.beside.clone()? })
    }

    /// Signs what waits for this person, and withdraws their rejection.
    pub(super) fn approve(
        mut self,
        args: &ApproveRequest,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<ApproveOutcome, WorkflowError> {
        session.warn_of_expiry(&trusted.root);
        let tree = &self.origin.tree;
        self.ensure_not_too_late(trusted)?;
        let RequestPlans { plans, unplanned, standing, rejections, files } =
            self.origin.plans(self.request, trusted, session)?;
        let person = keys::load_person(args.key.as_deref(), false, trusted, session)?;
        let mut edits = Vec::new();
        for (path, rejection) in &rejections {
            let reason = Untrusted::value(&rejection.reason);
            session
                .warn(&format!("{} has rejected this pull request: {reason}", rejection.principal));
            if rejection.principal == person.principal {
                edits.extend([tree.removal(path), tree.removal(&format!("{path}.sig"))]);
            }
        }
        let withdraws = !edits.is_empty();
        if plans.is_empty() && standing.is_empty() && !withdraws {
            return Err(self.no_plan_error()?);
        }
        warn_of_unplanned(&plans, &unplanned, session);
        let mut signed = approve_plans(plans, args, &person, withdraws, session)?;
        edits.extend(signature_edits(&signed, tree.prefix(), &files)?);
        if withdraws
            && signed.is_empty()
            && session.can_prompt()
            && !session.confirms("Withdraw your rejection? [y/N]")
        {
            return Err(WorkflowError::new(Code::Error, "your rejection stays"));
        }
        if !edits.is_empty() {
            session.progress("pushing the signatures");
            self.beside.push_decisions(tree, &edits, "Approve").map_err(discarded)?;
        }
        if withdraws {
            session.note("You have withdrawn your rejection.");
        }

        // An auto-approval rule is configuration: it counts where the protected branch has its signatures.
        let signer = StandingSigner { request: &standing, trusted, person: &person, copy: &files };
        let of_rules = signer.sign_proposals(&args.digest, session)?;
        let mut on_branch = signature_edits(&of_rules, tree.prefix(), &files)?;
        on_branch.extend(standing.withdrawals(&person));
        signed.extend(of_rules);
        if on_branch.is_empty() {
            return Ok(self.outcome(signed));
        }
        let subject = "Sign an auto-approval rule";
        let commit = self
            .origin
            .push(self.request, on_branch, subject, Identity::User)
            .map_err(discarded)?;
        let commit = Some(format!("{:.12}", commit.as_str()));
        let pushed = Some(super::PushedBranch { branch: self.request.branch.clone(), commit });
        Ok(ApproveOutcome { signed, pushed, to_check: None })
    }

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

    /// A merge is judged by the trust.json before it, under which nobody can sign once it is replaced.
    fn ensure_not_too_late(&self, trusted: &Trusted) -> Result<(), WorkflowError> {
        let Origin { tree, tip, .. } = self.origin;
        let Some(base) = &self.request.merged_onto else { return Ok(()) };
        let is_emergency =
            !signed_for(Purpose::Emergency, &self.beside.records, tree, trusted)?.is_empty();
        if is_emergency || has_same_trust(tree, base, tip)? {
            return Ok(());
        }
        Err(WorkflowError::new(Code::Error, "the pull request is merged, and trust.json has changed since")
            .hint(format!("if it is not applied: on a new branch, run `countersign plan --base {base}`, and merge that plan with its approvals")))
    }

    fn outcome(self, signed: Vec<SignedDecision>) -> ApproveOutcome {
        let Origin { tree, tip, .. } = self.origin;
        let to_check =
            RequestToCheck { tree: tree.clone(), tip: tip.clone(), request: self.request.clone() };
        ApproveOutcome { signed, pushed: None, to_check: Some(to_check) }
    }

    fn no_plan_error(&self) -> Result<WorkflowError, RequestError> {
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
                .because("its edits are merged, and its records are missing")
                .hint("the job `merged` says how to approve them afterwards"));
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

fn discarded(error: RequestError) -> WorkflowError {
    WorkflowError::from(error).because("the signatures were not pushed, and are discarded")
}
