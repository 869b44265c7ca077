//! Steps 1 to 6: all checks that need no access to the target. Every refusal is collected,
//! and the first one determines the exit code.

mod results;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;

use countersign_core::document::denial::Denial;
use countersign_core::document::statement::{Approval, ApprovalId};
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::QuorumStatus;
use countersign_ledger::{ApprovalUse, Ledger};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::effect::Class;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::trusted::Trusted;

use crate::planner::verify_planner;
use crate::quorum::{
    Demands, check_approvals, count_quorum, quorum_class, quorum_refusals, raised_by,
    recorded_quorum_class,
};
use crate::refusal::Refusal;
use crate::scope::{check_target, check_trust_root};
use crate::submission::Submission;
use crate::{acceptance, emergency, freeze, standing, unsigned};
pub use results::{CheckedApproval, ClearedPlan, OfflineChecks, UncountedApproval};
use results::{lapsed_approvals, valid_approvals};

/// The inputs for the offline checks.
#[derive(Clone, Copy)]
pub struct VerifyInputs<'a> {
    /// The bytes of plan.json, read once.
    pub plan: &'a [u8],
    /// The plan's attestations.
    pub attestations: &'a Attestations,
    /// The trusted side.
    pub trusted: &'a Trusted,
    /// How the plan comes before the gate.
    pub submission: &'a Submission,
    /// The ledger. Without it, spent approvals and trust root rollbacks are not detected.
    pub ledger: Option<&'a Ledger>,
    /// The program that runs the policy worker.
    pub worker: &'a Path,
    /// The current time.
    pub now: Instant,
}

/// A standing or emergency approval that takes the place of the usual quorum.
pub(super) struct Exception {
    pub(super) basis: Basis,
    /// What the ledger spends.
    pub(super) approval: Approval,
    pub(super) quorum: QuorumStatus,
}

/// Runs steps 1 to 6.
///
/// # Errors
/// [`Refusal::Plan`] if the bytes are not a valid plan, since no other check can run then.
pub fn verify_offline(inputs: VerifyInputs<'_>) -> Result<OfflineChecks, Refusal> {
    verify_unused(inputs, &|_| false)
}

/// Like [`verify_offline`], for a caller with a record of its own of which approvals it has used.
pub(super) fn verify_unused(
    inputs: VerifyInputs<'_>,
    is_used: &dyn Fn(&ApprovalId) -> bool,
) -> Result<OfflineChecks, Refusal> {
    let VerifyInputs { plan, attestations, trusted, submission, ledger, worker, now } = inputs;
    let plan = Plan::open(plan.to_vec()).map_err(|error| Refusal::Plan(Box::new(error)))?;
    let digest = plan.digest();
    let mut checks = OfflineChecks::begin(plan, attestations, trusted, submission, ledger, now);
    let stale_position = checks.refusals.len();
    checks.evaluate_policies(trusted, worker);
    let unread = RefCell::new(None);
    // An unfinished attempt of this plan may be resumed with the approvals it spent.
    let spent = |id: &ApprovalId| match ledger.map(|ledger| ledger.approval_use(digest, id)) {
        None | Some(Ok(ApprovalUse::Unspent | ApprovalUse::Resumable { .. })) => is_used(id),
        Some(Ok(ApprovalUse::Spent { .. })) => true,
        Some(Err(error)) => {
            unread.replace(Some(error));
            true
        }
    };
    let refusals = checks.count(quorum_class(&checks.plan), attestations, trusted, &spent, now);
    checks.settle_denials();
    let last_attempt = || ledger.and_then(|ledger| ledger.attempts(digest).ok()?.pop());
    // This comes before missing approvals, which may expire before a freeze ends.
    let frozen = freeze::refusal(&checks.plan, checks.basis(), &trusted.config, now, last_attempt);
    checks.refusals.extend(frozen);
    checks.refusals.extend(unread.into_inner().map(|error| Refusal::Ledger(Box::new(error))));
    checks.refusals.extend(refusals);
    if !checks.plan.understated().is_empty() {
        let differences = checks.plan.understated().to_vec();
        let stale = crate::drift::stale(digest, differences);
        match last_attempt() {
            None => checks.refusals.insert(stale_position, stale),
            // It may be finished in spite of a higher class: half of it is no safer.
            Some(attempt) if attempt.state.may_be_partial() => {}
            // That its approvals are spent is the better message.
            Some(_) => checks.refusals.push(stale),
        }
    }
    Ok(checks)
}

/// The inputs for judging a plan at a time in the past.
#[derive(Clone, Copy)]
pub struct PastInputs<'a> {
    /// The plan's attestations.
    pub attestations: &'a Attestations,
    /// The trusted side of that time.
    pub trusted: &'a Trusted,
    /// How the plan came before the gate.
    pub submission: &'a Submission,
    /// The program that runs the policy worker; `None` if a receipt shows that the policies passed.
    pub worker: Option<&'a Path>,
    /// The denials that such a receipt shows to have been accepted.
    pub accepted: &'a [Denial],
    /// Whether an approval was not available for this change.
    pub spent: &'a dyn Fn(&ApprovalId) -> bool,
    /// The time.
    pub at: Instant,
}

/// Runs steps 2 to 6 for the audit, with the class that the plan records. The result clears no plan.
pub fn verify_past(plan: Plan, inputs: PastInputs<'_>) -> OfflineChecks {
    let PastInputs { attestations, trusted, submission, worker, accepted, spent, at } = inputs;
    let mut checks = OfflineChecks::begin(plan, attestations, trusted, submission, None, at);
    match worker {
        Some(worker) => checks.evaluate_policies(trusted, worker),
        None => checks.denials = accepted.to_vec(),
    }
    let class = recorded_quorum_class(&checks.plan);
    let refusals = checks.count(class, attestations, trusted, spent, at);
    checks.settle_denials();
    checks.refusals.extend(refusals);
    OfflineChecks { verdict: None, ..checks }
}

impl OfflineChecks {
    /// Steps 2 and 3.
    fn begin(
        plan: Plan,
        attestations: &Attestations,
        trusted: &Trusted,
        submission: &Submission,
        ledger: Option<&Ledger>,
        now: Instant,
    ) -> Self {
        let mut refusals = check_trust_root(&trusted.root, ledger, now);
        if plan.document().effect.target.is_rules() {
            // As in TUF, an expired trust root can still approve its successor.
            refusals.retain(|refusal| !matches!(refusal, Refusal::TrustExpired { .. }));
        }
        check_target(&plan, trusted, &mut refusals);
        let planned = if submission.made_from().is_some() {
            // No planner vouches for what this program has made itself.
            None
        } else {
            let verified = verify_planner(&plan, attestations, &trusted.root);
            verified.map_err(|refusal| refusals.push(refusal)).ok()
        };
        Self {
            plan: plan.with_diffs_of(attestations.change.as_deref()),
            attestations: attestations.clone(),
            submission: submission.clone(),
            verdict: None,
            denials: Vec::new(),
            approvals: Vec::new(),
            exceptions: Vec::new(),
            emergency_signers: BTreeSet::new(),
            quorum: None,
            basis: None,
            refusals,
            planned,
            trust: (trusted.root.version(), trusted.root.digest()),
        }
    }

    /// Step 4.
    fn evaluate_policies(&mut self, trusted: &Trusted, worker: &Path) {
        match acceptance::evaluate_policies(worker, trusted, &self.plan) {
            Ok(verdict) => {
                self.denials.clone_from(&verdict.acceptable);
                self.verdict = Some(verdict);
            }
            Err(error) => self.refusals.push(Refusal::NoVerdict(Box::new(error))),
        }
    }

    /// Ends step 4, once the approvals are counted: refuses a denied plan, unless people accepted that.
    fn settle_denials(&mut self) {
        let is_accepted = self.acceptance().is_some();
        let Some(verdict) = self.verdict.as_mut().filter(|verdict| !verdict.passes()) else {
            return;
        };
        if is_accepted {
            verdict.accepted = std::mem::take(&mut verdict.deny);
            verdict.allowed_by.clear();
        } else {
            self.refusals.push(Refusal::Denied(Box::new(verdict.clone())));
        }
    }

    /// Steps 5 and 6. Returns their refusals.
    fn count(
        &mut self,
        class: Class,
        attestations: &Attestations,
        trusted: &Trusted,
        spent: &dyn Fn(&ApprovalId) -> bool,
        now: Instant,
    ) -> Vec<Refusal> {
        let (plan, submission, denials) = (&self.plan, &self.submission, self.denials.as_slice());
        let demands = Demands { class, raised: raised_by(self.verdict.as_ref()), denials };
        let exception = if let Submission::Standing(merge) = submission {
            match standing::find(plan, merge, trusted, &demands.raised, now) {
                Ok(found) => found,
                Err(reasons) => return vec![Refusal::NotStanding(reasons)],
            }
        } else if let Submission::Unsigned(merge) = submission {
            match unsigned::find(plan, merge, &demands, trusted, now) {
                Ok(found) => found,
                Err(reason) => return vec![Refusal::NotUnsigned(reason.to_string())],
            }
        } else {
            let all = check_approvals(plan, attestations, trusted, submission, denials, spent, now);
            self.exceptions = [all.set_aside.as_slice(), &all.emergencies].concat();
            (self.approvals, self.emergency_signers) = (all.checked, all.emergency_signers);
            let valid: Vec<Approval> = valid_approvals(&self.approvals).cloned().collect();
            let lapsed = lapsed_approvals(&self.approvals);
            let usual = |some: &[Approval]| {
                let planned = self.planned.as_ref();
                count_quorum(plan, planned, &demands, trusted, submission, (some, &lapsed))
            };
            let counted = usual(&valid).and_then(|status| {
                // Nobody takes the place of a quorum that has denials to accept.
                let emergencies = if denials.is_empty() { all.emergencies.as_slice() } else { &[] };
                let is_frozen = freeze::in_force(plan, &trusted.config, now).is_some();
                let signed = emergency::Signed { usual: &valid, emergencies, is_frozen };
                Ok((status, emergency::find(plan, class, &trusted.root, signed, &usual)?))
            });
            match counted {
                Err(error) => return vec![Refusal::Quorum(Box::new(error))],
                Ok((_, Some(found))) => found,
                Ok((status, None)) => {
                    return quorum_refusals(self.quorum.insert(status), &self.approvals);
                }
            }
        };
        let Exception { basis, approval, quorum } = exception;
        self.exceptions.retain(|other| *other != approval);
        self.exceptions.push(approval);
        self.basis = Some(basis);
        quorum_refusals(self.quorum.insert(quorum), &self.approvals)
    }
}
