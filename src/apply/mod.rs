//! Turns an `Authorized` into a receipt. All writes to targets go through here. Each is recorded in
//! the ledger before it starts, and the receipt reports what was done, whatever the outcome.

pub mod commit;
mod error;
mod receipt;
pub(crate) mod report;
pub(crate) mod context;
pub(crate) mod unreachable;

use crate::clock::Instant;
use crate::document::ids::{Digest, Label};
use crate::document::statement::{ApprovalId, Outcome, Receipt};
use crate::error_chain;
use crate::gate::{Authorized, Parts};
use crate::ledger::{Holder, Ledger, LedgerError, Spent};
use crate::plan::{Plan, Watch};
use crate::target::Preview;
use crate::targets;
use crate::trust::quorum::Standing;
use crate::trust::sign::Sign;

use receipt::{Said, receipt};

pub use context::Run;
pub use error::ApplyError;
pub use receipt::receipt_name;
pub use report::{ItemReport, Report, Stop};

/// A connection that can also write to its target. Each write needs the permission that the ledger
/// returns after recording the intention.
pub trait Execute: Preview {
    /// Carries out a plan.
    fn execute(&self, plan: &Plan, run: &Run<'_>) -> Report;

    /// Reports what abandoned attempts left behind. Changes nothing except their own leftovers.
    fn abandoned(&self, plan: &Plan, attempts: &[ApprovalId], ledger: &Ledger) -> Report;
}

/// The external dependencies of an apply.
#[derive(Clone, Copy)]
pub struct World<'a> {
    /// The ledger that the approvals were spent in.
    pub ledger: &'a Ledger,
    /// The connection to the target.
    pub target: &'a dyn Execute,
    /// Signs the receipt.
    pub signer: &'a dyn Sign,
    /// Reads the clock.
    pub clock: &'a dyn Fn() -> Instant,
    /// Whether the apply was interrupted.
    pub interrupted: &'a dyn Fn() -> bool,
    /// Reports what the apply is waiting for, and why.
    pub progress: &'a dyn Fn(&str),
    /// The base to commit the result on, or `None` to commit nothing.
    pub commit: Option<&'a commit::Base>,
}

/// The result of an apply.
#[derive(Clone, Debug)]
pub struct Applied {
    /// The receipt.
    pub receipt: Receipt,
    /// The noun for its items in messages: `file`, `object`.
    pub items: &'static str,
    /// The signed envelope, as stored in the ledger.
    pub envelope: Vec<u8>,
    /// Why it stopped early, outermost cause first; empty if it completed.
    pub stop: Vec<String>,
    /// Whether an interrupt stopped it.
    pub interrupted: bool,
    /// The pushed commit; `None` if none was requested or the plan was not fully applied.
    pub landed: Option<commit::Landed>,
}

/// Applies an authorized plan, consuming the authorization.
///
/// # Errors
/// [`ApplyError`] only where no receipt could be made; a failed write is an outcome, not an error.
pub fn apply(authorized: Authorized, world: World<'_>) -> Result<Applied, ApplyError> {
    let parts = authorized.consume();
    let watch = parts.plan.watch();
    let recheck = |_| still_holds(&watch, &world);
    let run = Run {
        ledger: world.ledger,
        spent: &parts.spent,
        expires_at: parts.expires_at,
        now: world.clock,
        interrupted: world.interrupted,
        progress: world.progress,
        recheck: &recheck,
    };
    let report = world.target.execute(&parts.plan, &run);
    let stop = report.stop().map(told);
    let interrupted = matches!(report.stop(), Some(Stop::Interrupted));
    let Parts { plan, spent, started_at, applier, policy, trust_version, standing, .. } = parts;
    let said = Said {
        principal: applier,
        apply_id: spent.apply_id().clone(),
        outcome: report.outcome(),
        started_at,
        policy_digest: policy,
        trust_version,
        approvals: spent.approvals().iter().cloned().collect(),
        items: report.lines(),
        outputs: report.outputs().clone(),
        reason: String::new(),
    };
    let (receipt, envelope) = receipt(&plan, said, spent.lock().previous(), &world)?;
    let landed = land(&plan, spent, (&receipt, &envelope), &standing, &world)?;
    let (items, stop) = (items(&plan), stop.unwrap_or_default());
    Ok(Applied { receipt, items, envelope, stop, interrupted, landed })
}

/// Reconstructs the result of an earlier apply that stored its receipt but died before reporting.
pub fn recorded(plan: &Plan, receipt: Receipt, envelope: Vec<u8>) -> Applied {
    let (stop, interrupted, landed) = (Vec::new(), false, None);
    Applied { receipt, items: items(plan), envelope, stop, interrupted, landed }
}

/// Ends the attempt with its receipt. If a commit was requested and the whole plan was applied,
/// pushes it atomically with the receipt. A partial change never reaches the branch.
fn land(
    plan: &Plan,
    spent: Spent,
    (receipt, envelope): (&Receipt, &[u8]),
    standing: &Standing,
    world: &World<'_>,
) -> Result<Option<commit::Landed>, ApplyError> {
    let base = world.commit.filter(|_| receipt.outcome == Outcome::Applied);
    let Some(base) = base else {
        world.ledger.finish(spent, envelope, None).map_err(unrecorded)?;
        return Ok(None);
    };
    let committed = base.commit(plan, envelope, &commit::Told { receipt, standing });
    let committed = committed.map_err(|error| ApplyError::Uncommitted(Box::new(error)))?;
    let finished = world.ledger.finish(spent, envelope, Some(base.along(&committed)));
    finished.map_err(|error| {
        let unknown = matches!(error, LedgerError::Unknown { .. });
        let kind = if unknown { ApplyError::Adrift } else { ApplyError::Unlanded };
        kind(Box::new(error))
    })?;
    Ok(Some(base.follow(&committed)))
}

fn unrecorded(error: LedgerError) -> ApplyError {
    ApplyError::Unrecorded(Box::new(error))
}

/// Checks that changes to related objects have not increased the plan's risk.
fn still_holds(watch: &Watch<'_>, world: &World<'_>) -> Result<(), String> {
    match watch.worse_by_now(world.target) {
        Ok(worse) => match worse.lines() {
            lines if lines.is_empty() => Ok(()),
            lines => Err(lines.join("; ")),
        },
        Err(error) => Err(error_chain::line(&error)),
    }
}

/// The noun for what this plan's target writes, such as `file`.
fn items(plan: &Plan) -> &'static str {
    targets::model(&plan.document().effect.target).item()
}

/// Why an apply stopped, outermost first.
fn told(stop: &Stop) -> Vec<String> {
    let mut told = vec![stop.to_string()];
    told.extend(error_chain::of(stop));
    told
}

/// Abandons an unfinished attempt of this plan: stores a receipt and unlocks the target, without
/// applying anything.
///
/// # Errors
/// [`ApplyError`], including [`LedgerError::NothingBegun`].
pub fn abandon(
    plan: &Plan,
    giving_up: GivingUp<'_>,
    world: World<'_>,
) -> Result<Applied, ApplyError> {
    let GivingUp { applier, host, process, ids, policy, trust_version, reason } = giving_up;
    let now = (world.clock)();
    let target = crate::gate::target_key(plan);
    let holder =
        Holder { principal: applier.clone(), host: host.to_owned(), pid: process, since: now };
    let (apply_id, lock_id) = ids;
    let refused = |error| ApplyError::Ledger(Box::new(error));
    let rounds = world.ledger.rounds(plan.digest()).map_err(refused)?;
    let Some(open) = rounds.last().filter(|round| round.state.is_open()) else {
        return Err(refused(LedgerError::NothingBegun(plan.digest())));
    };
    let lock = world.ledger.lock(&target, plan.digest(), lock_id, holder, true).map_err(refused)?;
    let ids: Vec<ApprovalId> = rounds.iter().map(|round| round.apply_id.clone()).collect();
    let report = world.target.abandoned(plan, &ids, world.ledger);
    let said = Said {
        principal: applier,
        apply_id: apply_id.clone(),
        outcome: Outcome::Abandoned,
        started_at: open.started_at,
        policy_digest: policy,
        trust_version,
        approvals: open.approvals.iter().cloned().collect(),
        items: report.lines(),
        outputs: report.outputs().clone(),
        reason: reason.to_owned(),
    };
    let (receipt, envelope) = receipt(plan, said, lock.previous(), &world)?;
    world.ledger.abandon(lock, &apply_id, &envelope, now).map_err(unrecorded)?;
    let stop = report.stop().map(told).unwrap_or_default();
    let items = items(plan);
    Ok(Applied { receipt, items, envelope, stop, interrupted: false, landed: None })
}

/// The arguments of [`abandon`].
pub struct GivingUp<'a> {
    /// Principal of the applier.
    pub applier: Label,
    /// Host name, for the lock.
    pub host: &'a str,
    /// Process id.
    pub process: u32,
    /// Random ids for the attempt that records the abandonment, and for the lock.
    pub ids: (ApprovalId, ApprovalId),
    /// Digest of the policies in force.
    pub policy: Digest,
    /// Version of the trust root in force.
    pub trust_version: u64,
    /// The reason given by the user.
    pub reason: &'a str,
}
