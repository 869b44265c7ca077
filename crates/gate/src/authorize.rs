//! Steps 7 and 8: locks the target, checks for drift, rechecks expiry and revocation, and spends
//! the approvals. Nothing changes before the spend. The result is an [`Authorized`], which owns the
//! verified bytes.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, ApprovalId};
use countersign_core::instant::Instant;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::{APPLIER, Principal};
use countersign_core::trust::quorum::QuorumStatus;
use countersign_ledger::{
    ApplyAttempt, ApprovalUse, EarlyApply, Holder, Ledger, LedgerError, Lock, SpendRequest, Spent,
    TargetKey,
};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::receipt::Acceptance;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;

use crate::drift::{CurrentPlan, ensure_no_drift};
use crate::observe::Preview;
use crate::refusal::Refusal;
use crate::verify::ClearedPlan;
use crate::{approval, freeze};

/// The inputs for the gate's online checks.
#[derive(Clone, Copy)]
pub struct AuthorizeInputs<'a> {
    /// The trusted side that cleared the plan.
    pub trusted: &'a Trusted,
    /// The program that runs the policy worker.
    pub worker: &'a std::path::Path,
    /// The ledger.
    pub ledger: &'a Ledger,
    /// How to reach the target.
    pub target: &'a dyn Preview,
    /// Key that will sign the receipt.
    pub applier: &'a PublicKey,
    /// Host name, for the lock.
    pub host: &'a str,
    /// Process id, for the lock.
    pub process: u32,
    /// Reads the clock.
    pub clock: &'a dyn Fn() -> Instant,
    /// Random ids for the attempt and the lock.
    pub ids: (&'a ApprovalId, &'a ApprovalId),
    /// Whether to resume an unfinished attempt.
    pub resume: bool,
    /// The branch that will receive the changes, if any.
    pub branch: Option<&'a str>,
    /// Whether a plan that was applied before its merge is known to be merged, or is replaced by this one.
    pub is_settled: &'a dyn Fn(&EarlyApply) -> bool,
}

/// Permission to apply one plan once. Only this module creates it, and the apply consumes it. It
/// cannot be cloned or serialized.
#[derive(Debug)]
pub struct Authorized {
    parts: AuthorizedParts,
}

/// What an [`Authorized`] turns into when it is consumed.
#[derive(Debug)]
pub struct AuthorizedParts {
    /// The plan whose bytes were verified.
    pub plan: CurrentPlan,
    /// The approvals that were spent for it.
    pub spent: Spent,
    /// No write may start at or after this time.
    pub expires_at: Instant,
    /// When the apply began.
    pub started_at: Instant,
    /// Principal of the applier.
    pub applier: Label,
    /// Digest of the policies that passed it.
    pub policy: Digest,
    /// Version of the trust root.
    pub trust_version: u64,
    /// Who approved.
    pub quorum: QuorumStatus,
    /// What allowed the apply, if not the usual quorum.
    pub basis: Option<Basis>,
    /// Who accepted which denials, if there were any.
    pub accepted: Option<Acceptance>,
}

impl Authorized {
    /// Consumes the permission. Only for `apply`.
    pub(crate) fn consume(self) -> AuthorizedParts {
        self.parts
    }
}

/// Returns the applier that owns this key.
///
/// # Errors
/// [`Refusal::NotApplier`].
pub fn find_applier(trusted: &Trusted, key: &PublicKey) -> Result<Label, Refusal> {
    let root = &trusted.root;
    let applies = |found: &&Principal| found.roles().any(|role| role.as_str() == APPLIER);
    let found = root.principal_of(key).filter(applies);
    found.map(|found| found.id().clone()).ok_or_else(|| Refusal::NotApplier {
        key: key.fingerprint().to_string(),
        version: root.version(),
    })
}

/// Name of a plan's target in the ledger.
pub fn target_key(plan: &Plan) -> TargetKey {
    let proposal = &plan.document().proposal;
    TargetKey { environment: proposal.environment.clone(), target: proposal.target.clone() }
}

/// Runs steps 7 and 8.
///
/// # Errors
/// [`Refusal`]. Nothing was changed, and the lock is released unless the plan is partially applied.
pub fn authorize(cleared: ClearedPlan, live: AuthorizeInputs<'_>) -> Result<Authorized, Refusal> {
    let refuse = |error| Refusal::Ledger(Box::new(error));
    let applier = find_applier(live.trusted, live.applier)?;
    let digest = cleared.plan.digest();
    let rounds = live.ledger.attempts(digest).map_err(refuse)?;
    match (rounds.last().filter(|round| round.state.is_open()), live.resume) {
        (Some(open), false) if open.state.may_be_partial() => return Err(Refusal::Begun),
        (None, true) => return Err(Refusal::NothingBegun),
        (Some(open), true) => ensure_same_branch(open, live.branch)?,
        // An attempt that stopped before its first write left nothing to resume.
        (Some(_) | None, false) => {}
    }
    let started_at = (live.clock)();
    let holder = Holder {
        principal: applier.clone(),
        host: live.host.to_owned(),
        pid: live.process,
        since: started_at,
    };
    let key = target_key(&cleared.plan);
    let (apply_id, lock_id) = live.ids;
    let lock = live.ledger.lock(&key, digest, lock_id.clone(), holder, live.resume);
    let lock = lock.map_err(refuse)?;
    let ClearedPlan {
        plan,
        verdict,
        quorum: standing,
        basis,
        accepted,
        counted,
        surplus,
        is_merged,
        trust,
    } = cleared;
    let rechecked = recheck_under_lock(plan, (&counted, trust.1), &live, &lock).and_then(|found| {
        let (plan, now, expires_at) = found;
        let plan = if is_merged { plan } else { plan.ensure_same_base()? };
        // Observing the target can take minutes, in which a freeze may have begun.
        let last_attempt = || rounds.last().cloned();
        freeze::refusal(plan.fresh(), basis.as_ref(), &live.trusted.config, now, last_attempt)
            .map_or(Ok((plan, now, expires_at)), Err)
    });
    let (plan, now, expires_at) = match rechecked {
        Ok(found) => found,
        Err(refusal) => {
            // The refusal matters more than a leftover lock, which is visible anyway.
            let _lock_may_stay = live.ledger.release(lock);
            return Err(refusal);
        }
    };
    let unspent =
        |one: &Approval| matches!(lock.approval_use(&one.approval_id), ApprovalUse::Unspent);
    let surplus = surplus.into_iter().filter(unspent);
    let approvals: BTreeSet<ApprovalId> =
        counted.into_iter().chain(surplus).map(|approval| approval.approval_id).collect();
    let (apply_id, resume) = (apply_id.clone(), live.resume);
    let branch = live.branch.map(str::to_owned);
    let spending = SpendRequest { approvals, apply_id, resume, branch, trust, now };
    let spent = live.ledger.spend(lock, spending);
    let spent = spent.map_err(refuse)?;
    let (policy, trust_version) = (verdict.policy, trust.0);
    let parts = AuthorizedParts {
        plan,
        spent,
        expires_at,
        started_at,
        applier,
        policy,
        trust_version,
        quorum: standing,
        basis,
        accepted,
    };
    Ok(Authorized { parts })
}

/// An apply that was started with a branch to commit to must be resumed with the same branch.
fn ensure_same_branch(open: &ApplyAttempt, branch: Option<&str>) -> Result<(), Refusal> {
    match &open.branch {
        Some(begun) if branch != Some(begun) => Err(Refusal::BegunForBranch(begun.clone())),
        Some(_) | None => Ok(()),
    }
}

/// Runs the checks between locking and spending. Returns the rederived plan, the time of the spend,
/// and the earliest expiry of an approval or the trust root.
fn recheck_under_lock(
    plan: Plan,
    (counted, trust): (&[Approval], Digest),
    live: &AuthorizeInputs<'_>,
    lock: &Lock,
) -> Result<(CurrentPlan, Instant, Instant), Refusal> {
    ensure_unspent(counted, lock)?;
    if let Some(early) = lock.early_apply().filter(|early| !(live.is_settled)(early)) {
        return Err(Refusal::AwaitsMerge(early.clone()));
    }
    let plan = ensure_no_drift(plan, live.trusted, live.worker, live.target, live.resume)?;
    let again = live.trusted.reread_root().map_err(|e| Refusal::TrustUnreadable(Box::new(e)))?;
    if again.digest() != trust {
        return Err(Refusal::TrustChanged);
    }
    let now = (live.clock)();
    if let Some(last) = lock.last_finished()
        && last.seconds_since(now) > approval::CLOCK_SKEW_SECONDS
    {
        return Err(Refusal::ClockBehind { now, last });
    }
    if again.is_expired(now) {
        let (version, at) = (again.version(), again.expires_at());
        return Err(Refusal::TrustExpired { version, at });
    }
    let late =
        |approval: &&Approval| approval::check_validity_period(approval, &again, now).is_err();
    if let Some(approval) = counted.iter().find(late) {
        return Err(Refusal::ExpiredMeanwhile { at: approval.expires_at });
    }
    let seen = lock.check_trust(again.version(), again.digest());
    seen.map_err(|error| Refusal::Ledger(Box::new(error)))?;
    let first = counted.iter().map(|approval| approval.expires_at).min();
    Ok((plan, now, first.unwrap_or_else(|| again.expires_at()).min(again.expires_at())))
}

/// Rechecks the approvals under the lock. If another apply spent them in the meantime, that is a
/// clearer error than the drift it caused.
fn ensure_unspent(counted: &[Approval], lock: &Lock) -> Result<(), Refusal> {
    for approval in counted {
        let id = &approval.approval_id;
        match lock.approval_use(id) {
            ApprovalUse::Unspent | ApprovalUse::Resumable { .. } => {}
            ApprovalUse::Spent { plan } => {
                let spent = LedgerError::Spent { approval: id.clone(), plan };
                return Err(Refusal::Ledger(Box::new(spent)));
            }
        }
    }
    Ok(())
}
