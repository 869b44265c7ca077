//! What the job of a merge does about a plan that is no longer true: it offers a follow-up plan for
//! signatures, and takes that in place of the merged plan once it has them.

use std::collections::BTreeSet;

use countersign_change::request::{RecordedMerges, RequestError, RequestId, RequestRef};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::Approval;
use countersign_core::trust::quorum::Editors;
use countersign_gate::{OfflineChecks, Submission, VerifyInputs};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::follow_up_rules::{FollowUpRules, approvals_of};
use super::merged::MergeJob;
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::outstanding::{
    FOLLOW_UP_JOB, FollowUp, FollowUpEntry, FollowUpFormat, FollowUps, Succession,
    is_written_after_merge, left_by_correction,
};
use crate::plan::plan_follow_up;
use crate::pull_requests::merged_records::remaining_refs;
use crate::session::keys;

const PLANNER_KEY: &str = "COUNTERSIGN_PLANNER_KEY";

/// The follow-ups of one merged plan.
#[derive(Default)]
pub(super) struct Successors {
    /// The one that has taken the plan's place, with the gate's checks.
    pub(super) current: Option<(FollowUp, OfflineChecks)>,
    /// The rules of those checks.
    pub(super) rules: FollowUpRules,
    /// Whether another one waits for its plan or its signatures.
    pub(super) has_open: bool,
    /// The pull request whose ref can get one. Deleting that ref gives the plan up.
    pub(super) request: Option<RequestId>,
}

/// What a follow-up would be made of.
pub(super) struct Remainder {
    /// It has had its quorum for the files of the checkout.
    pub(super) merged: Plan,
    pub(super) approvals: Vec<Approval>,
    pub(super) request: RequestId,
    pub(super) editors: Editors,
    pub(super) follows: Digest,
    /// The operations that later merges have taken over.
    pub(super) without: BTreeSet<Label>,
}

/// Asks for the signatures of a follow-up plan.
pub(super) struct CallToSign {
    pub(super) hint: String,
    pub(super) signers: Vec<Label>,
}

/// How far a job has brought a follow-up.
pub(super) enum Offer {
    /// Its plan waits for signatures.
    Planned(CallToSign),
    /// It runs code, so a job with credentials that only read makes its plan.
    LeftToOtherJob,
}

impl MergeJob<'_> {
    /// Finds the follow-ups of a merged plan, and records one that has got its quorum.
    pub(super) fn successors(
        &self,
        checks: &OfflineChecks,
        editors: &Editors,
        recorded: &RecordedMerges,
        session: &mut Session<'_>,
    ) -> Result<Successors, WorkflowError> {
        let Self { tree, trusted, .. } = *self;
        let merged = checks.plan();
        if !trusted.config.keeps_records_in_refs()
            || !is_written_after_merge(merged.document(), &trusted.config)
        {
            return Ok(Successors::default());
        }
        let name = merged.document().proposal.name.as_str();
        let mut refs = self.refs(recorded)?.into_iter();
        let mut request =
            refs.find(|request| request.records.directory_signing(tree, name).is_some());
        let mut succession = self.succession(merged, request.as_ref())?;
        let rules = match succession.open.as_ref().or(succession.recorded.as_ref()) {
            Some(newest) => {
                self.rules_of_started(newest, checks, editors, request.as_ref(), session)?
            }
            None => Some(FollowUpRules::OfMerge),
        };
        // A key that was removed since the merge must not sign under the rules before it.
        if rules.is_none() {
            if let (Some(open), Some(request)) = (&succession.open, &mut request) {
                let removal = tree.removal(&open.directory());
                request.push_decisions(tree, &[removal], "Withdraw a follow-up")?;
            }
            succession = self.succession(merged, None)?;
        }
        let newest = succession.current(merged.bytes());
        let ledger = LedgerSelection::for_plan(merged.bytes()).open(trusted, session)?;
        if ledger.outcome(Digest::of(newest)).is_some_and(Outcome::is_final)
            && left_by_correction(newest, &ledger)?.is_empty()
        {
            succession.open = None;
        }

        let rules = rules.unwrap_or_default();
        let trusted = rules.trusted(self);
        let mut current = None;
        if let Some(open) = &succession.open
            && let Ok(checks) = examine(open, merged, trusted, session)
            && checks.refusals().is_empty()
        {
            current = succession.open.take().map(|signed| (signed, checks));
        } else if let Some(follow_up) = succession.recorded {
            let checks = examine(&follow_up, merged, trusted, session)?;
            current = Some((follow_up, checks));
        }
        if let Some((follow_up, _)) = &current {
            follow_up.record(tree)?;
        }
        let request = request.map(|request| request.id);
        Ok(Successors { current, rules, has_open: succession.open.is_some(), request })
    }

    /// Puts a follow-up into the ref of the pull request, unless that has it. `None` if this job is not set
    /// up for that.
    pub(super) fn offer_follow_up(
        &self,
        remainder: &Remainder,
        session: &mut Session<'_>,
    ) -> Result<Option<Offer>, WorkflowError> {
        let tree = self.tree;
        let Remainder { merged, approvals, .. } = remainder;
        let PlanDocument { proposal, effect, .. } = merged.document();
        let runs_code = effect.module().is_some() || effect.stack().is_some();
        if session.variable(if runs_code { FOLLOW_UP_JOB } else { PLANNER_KEY }).is_none() {
            return Ok(None);
        }
        let rules = self.follow_up_rules(proposal, approvals, session)??;
        let trusted = rules.trusted(self);
        let entry = self.entry_for(remainder, &rules, session)?;
        let mut request = RequestRef::read(tree, remainder.request.clone())?;
        // A fetch during this job may have found it deleted.
        if request.commit.is_none() {
            return Ok(None);
        }
        if let Some(open) = self.succession(merged, Some(&request))?.open
            && open.entry == entry
            && let Ok(call) = ask_for_signatures(&open, merged, &request, trusted, session)
        {
            return Ok(Some(Offer::Planned(call)));
        }

        let mut follow_up = FollowUp::sign(entry, &keys::load_applier(None, trusted, session)?)?;
        let mut offer = Offer::LeftToOtherJob;
        if !runs_code {
            rules.within(session, |session| plan_follow_up(&mut follow_up, proposal, session))?;
            offer =
                Offer::Planned(ask_for_signatures(&follow_up, merged, &request, trusted, session)?);
        }
        follow_up.push(&mut request, tree)?;
        Ok(Some(offer))
    }

    /// The refs that remain of the pull requests of this merge.
    pub(super) fn refs(&self, recorded: &RecordedMerges) -> Result<Vec<RequestRef>, RequestError> {
        if !self.trusted.config.keeps_records_in_refs() {
            return Ok(Vec::new());
        }
        let head = self.head()?;
        let mut remaining = remaining_refs(self.tree, recorded, &head)?;
        remaining.retain(|(_, merge)| merge.entry.last == head.as_str());
        Ok(remaining.into_iter().map(|(request, _)| request).collect())
    }

    /// Only entries for this very merge count.
    fn succession(
        &self,
        merged: &Plan,
        request: Option<&RequestRef>,
    ) -> Result<Succession, RequestError> {
        let mut follow_ups = FollowUps::recorded(self.tree)?;
        if let Some(request) = request {
            follow_ups = follow_ups.with_ref(request);
        }
        let name = &merged.document().proposal.name;
        let Succession { recorded, open } =
            follow_ups.succession(name, merged.digest(), self.trusted);
        let head = self.head()?;
        let is_own = |follow_up: &FollowUp| follow_up.entry.commit == head.as_str();
        Ok(Succession { recorded: recorded.filter(is_own), open: open.filter(is_own) })
    }

    /// The rules for the follow-ups that a plan has already. `None` if they may get no more signatures.
    fn rules_of_started(
        &self,
        newest: &FollowUp,
        merged: &OfflineChecks,
        editors: &Editors,
        request: Option<&RequestRef>,
        session: &mut Session<'_>,
    ) -> Result<Option<FollowUpRules>, WorkflowError> {
        let plan = merged.plan();
        let rules =
            self.follow_up_rules(&plan.document().proposal, &approvals_of(merged), session)?.ok();
        let (Some(newer @ FollowUpRules::Newer { .. }), Some(request)) = (&rules, request) else {
            return Ok(rules);
        };
        // Its entry may be older than these rules, and lack an author whom only they know.
        let authors = self.follow_up_editors(plan, editors, &request.id, newer, session);
        let names_all = authors.is_ok_and(|authors| authors == newest.entry.editors());
        Ok(rules.filter(|_| names_all))
    }

    fn entry_for(
        &self,
        Remainder { merged, request, editors, follows, without, .. }: &Remainder,
        rules: &FollowUpRules,
        session: &mut Session<'_>,
    ) -> Result<FollowUpEntry, WorkflowError> {
        let Editors { named, pushers, has_unclaimed_edit } =
            self.follow_up_editors(merged, editors, request, rules, session)?;
        Ok(FollowUpEntry {
            format: FollowUpFormat::First,
            project: self.trusted.config.name.clone(),
            commit: self.head()?.to_string(),
            merged_name: merged.document().proposal.name.clone(),
            merged_plan: merged.digest(),
            follows: *follows,
            without: without.clone(),
            authors: named,
            pushers,
            has_unclaimed_edit,
        })
    }
}

/// Derives a follow-up again, and has the gate check it.
fn examine(
    follow_up: &FollowUp,
    merged: &Plan,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<OfflineChecks, WorkflowError> {
    let shown = follow_up.directory();
    let plan = follow_up.derived_plan(merged).ok_or_else(|| {
        let message = format!("{shown} is not what is left of its merged plan");
        WorkflowError::new(Code::PlanIntegrity, message)
    })?;
    let ledger = LedgerSelection::for_plan(plan.bytes()).open_if_available(trusted, session)?;
    let checks = countersign_gate::verify_offline(VerifyInputs {
        plan: plan.bytes(),
        attestations: &Attestations::from_files(&follow_up.files),
        trusted,
        submission: &Submission::Merged { editors: follow_up.entry.editors() },
        ledger: ledger.as_deref(),
        worker: &session.program,
        now: session.now(),
    });
    checks.map_err(|refusal| refusal.to_error(&shown))
}

/// Says who can sign a follow-up, and how.
///
/// # Errors
/// No signatures would let it be applied, so nobody is asked.
pub(super) fn ask_for_signatures(
    follow_up: &FollowUp,
    merged: &Plan,
    request: &RequestRef,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<CallToSign, WorkflowError> {
    let checks = examine(follow_up, merged, trusted, session)?;
    let mut refusals = checks.refusals().iter();
    if let Some(refusal) = refusals.find(|one| !one.awaits_approvals() && !one.is_freeze()) {
        return Err(refusal.to_error(&follow_up.directory()));
    }
    let missing = checks.quorum().map(|quorum| quorum.missing.as_slice()).unwrap_or_default();
    if missing.iter().any(|role| role.could.len() < role.count as usize) {
        let message =
            "too few approvers are left, because the authors of what it carries do not count";
        return Err(WorkflowError::new(Code::ApprovalRequired, message));
    }
    let signers: BTreeSet<&Label> = missing.iter().flat_map(|role| &role.could).collect();
    let hint = format!(
        "a follow-up plan has what is left (sha256 {}): an approver runs `countersign approve --pr {}`",
        checks.plan().digest(),
        request.id.number().map_or_else(|| "BRANCH".to_owned(), |number| number.to_string()),
    );
    Ok(CallToSign { hint, signers: signers.into_iter().cloned().collect() })
}
