//! Gets an apply past what earlier applies have left behind. A running apply is never taken over.

use std::sync::Arc;
use std::time::{Duration, Instant};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::apply::{ApplyResult, result_from_receipt};
use countersign_ledger::{Holder, Ledger, LockView, StoredReceipt, TargetKey};
use countersign_manifest::document::receipt::Outcome;
use countersign_project::config::Edition;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::{WorkflowError, short_digest};
use countersign_review::shell_quote;

use super::supersede::supersede;
use super::{AppliedPlan, ApplyRequest, apply_once, save_receipt};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::folder::{self, PlanFolder};
use crate::plan_files::index::{PlanIndex, git_for_history};
use crate::plan_files::receipts::verify_receipt;
use crate::pull_requests::own_runner::RunnerCheckout;
use crate::session::keys::{self, Machine};

/// How long the job of a merge waits for a running apply, and the delay between its attempts.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// Whether an apply resumes its own plan, and supersedes a plan that it corrects, without being told.
pub(super) fn is_automatic(args: &ApplyRequest, trusted: &Trusted) -> bool {
    !args.abandon && (args.is_job_of_merge() || trusted.config.edition >= Edition::Second)
}

/// Applies a plan, and tries again if the lock of its target can be had.
pub(super) fn apply_when_free(
    args: &ApplyRequest,
    runner: Option<&RunnerCheckout>,
    session: &mut Session<'_>,
) -> Result<AppliedPlan, WorkflowError> {
    let started = Instant::now();
    let mut ended_before = None;
    loop {
        let locked = match apply_once(args, runner, session) {
            Err(error) if error.code() == Code::LockHeld && !session.is_interrupted() => error,
            result => return result,
        };
        let blocked = BlockedApply::open(args, session)?;
        if !is_automatic(args, &blocked.trusted) {
            return Err(blocked.explain(locked, runner.is_some(), session)?);
        }
        let ended = blocked.ledger.ended_lock(&blocked.target)?;
        if let Some(lock) = &ended
            && blocked.is_of_other_unfinished_plan(lock)?
        {
            blocked.free_target(lock, args, session)?;
            continue;
        }
        // Trying again changes nothing about a holder that had ended before the last attempt.
        let ended = ended.map(|lock| lock.id);
        let is_stuck = ended.is_some() && ended == ended_before;
        if !args.is_job_of_merge() || is_stuck || started.elapsed() >= LOCK_TIMEOUT {
            return Err(locked);
        }
        ended_before = ended;
        session.progress("waiting for another apply");
        std::thread::sleep(RETRY_DELAY);
        if let Some(applied) = blocked.applied_meanwhile()? {
            session.note(&format!("Another job has applied the plan of {}.", blocked.target));
            return Ok(save_receipt(args, blocked.folder, blocked.digest, applied, session));
        }
    }
}

/// An apply that has found its target locked.
struct BlockedApply {
    trusted: Trusted,
    folder: PlanFolder,
    digest: Digest,
    target: TargetKey,
    ledger: Arc<Ledger>,
}

impl BlockedApply {
    fn open(args: &ApplyRequest, session: &mut Session<'_>) -> Result<Self, WorkflowError> {
        let trusted = session.trusted(true)?;
        let folder = folder::open(&args.plan, trusted.config.limits.max_plan_bytes, session)?;
        let plan = folder.plan()?;
        let ledger = LedgerSelection::for_plan(&folder.bytes).open(&trusted, session)?;
        let target = countersign_gate::target_key(&plan);
        Ok(Self { trusted, folder, digest: plan.digest(), target, ledger })
    }

    fn is_of_other_unfinished_plan(&self, lock: &LockView) -> Result<bool, WorkflowError> {
        Ok(lock.plan != self.digest && self.ledger.may_be_partially_applied(lock.plan)?)
    }

    /// Ends the unfinished apply that has left this lock.
    fn free_target(
        &self,
        lock: &LockView,
        args: &ApplyRequest,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        // It may have died after its last write, and then needs no successor.
        let applier = keys::load_applier(args.key.as_deref(), &self.trusted, session)?;
        close_from_receipt(&self.target, lock.plan, &self.ledger, &applier, session)?;
        if self.ledger.may_be_partially_applied(lock.plan)? {
            supersede(lock, &self.folder, args, &self.ledger, session)?;
        }
        Ok(())
    }

    /// The result of another job that has applied the same plan.
    fn applied_meanwhile(&self) -> Result<Option<ApplyResult>, WorkflowError> {
        self.ledger.refresh()?;
        if self.ledger.outcome(self.digest) != Some(Outcome::Applied) {
            return Ok(None);
        }
        let mut receipts = self.ledger.receipts(&self.target)?.into_iter();
        let own = receipts.rfind(|stored| {
            verify_receipt(&stored.envelope, self.digest, &self.trusted.root).is_ok()
        });
        own.map(|stored| result_of(stored, &self.folder, &self.trusted)).transpose()
    }

    /// Names the commands that end another plan's unfinished apply, if that has the lock.
    fn explain(
        &self,
        locked: WorkflowError,
        has_runner: bool,
        session: &Session<'_>,
    ) -> Result<WorkflowError, WorkflowError> {
        let mut locks = self.ledger.locks()?.into_iter();
        let Some((_, lock)) = locks.find(|(target, _)| *target == self.target) else {
            return Ok(locked);
        };
        if !self.is_of_other_unfinished_plan(&lock)? {
            return Ok(locked);
        }
        let project = session.project()?;
        let plans = PlanIndex::new(&project, &self.trusted, git_for_history(session));
        let way_on = match plans.name_in_work_tree(lock.plan) {
            Some(name) => {
                // A runner's copy of the rules is gone when this command ends.
                let rules =
                    if has_runner { project.clone() } else { session.trusted_folder(true)? };
                let plan = shell_quote(&project.join("plans").join(name).display().to_string());
                let rules = shell_quote(&rules.display().to_string());
                format!(
                    "otherwise give it up: `countersign apply {plan} --trusted {rules} --abandon --reason corrected`; or finish it, with `--resume`"
                )
            }
            None => format!(
                "otherwise look at the target, then free it: `{}`",
                unlock_command(&self.target, &lock)
            ),
        };
        Ok(WorkflowError::new(locked.code(), locked.message())
            .because_all(locked.causes())
            .hint(format!("if the apply of plan {} is running, wait", short_digest(&lock.plan)))
            .hint(way_on)
            .hint(
                "with `edition = 2` in countersign.toml, an approved correction does that itself",
            ))
    }
}

/// The command that removes a lock whose plan is not at hand.
pub(super) fn unlock_command(target: &TargetKey, lock: &LockView) -> String {
    let TargetKey { environment, target } = target;
    format!("countersign ledger unlock {} --env {environment} --target {target}", lock.id)
}

/// Closes an apply that stored its receipt, and died before the ledger marked it as finished.
/// Returns that receipt.
pub(super) fn close_from_receipt(
    target: &TargetKey,
    plan: Digest,
    ledger: &Ledger,
    applier: &Machine,
    session: &Session<'_>,
) -> Result<Option<StoredReceipt>, WorkflowError> {
    let holder = Holder {
        principal: applier.principal.clone(),
        host: session.host.clone(),
        pid: std::process::id(),
        since: session.now(),
    };
    Ok(ledger.conclude(target, plan, keys::random_id()?, holder)?)
}

/// Whether an earlier apply with this outcome has done what a resume, or else an abandon, asks for.
pub(super) fn is_done_by(outcome: Outcome, args: &ApplyRequest) -> bool {
    if outcome == Outcome::Abandoned { args.abandon } else { outcome.is_final() && !args.abandon }
}

/// The result of an earlier apply of the plan in `folder`.
pub(super) fn result_of(
    stored: StoredReceipt,
    folder: &PlanFolder,
    trusted: &Trusted,
) -> Result<ApplyResult, WorkflowError> {
    let plan = folder.plan()?;
    let receipt = verify_receipt(&stored.envelope, plan.digest(), &trusted.root);
    let receipt = receipt.map_err(|because| {
        WorkflowError::new(
            Code::LedgerUnusable,
            "an apply of this plan has a receipt that cannot be verified",
        )
        .because(because)
        .hint("look at the target, and find out who wrote to the ledger: `countersign log`")
    })?;
    Ok(result_from_receipt(&plan, receipt, stored.envelope))
}
