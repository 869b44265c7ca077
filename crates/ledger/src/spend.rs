//! Spends all approvals of an apply in one atomic write. [`Spent`] is the proof, and only this
//! module creates one.

use std::collections::BTreeSet;
use std::sync::Mutex;

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_project::clock::MonotonicTime;

use crate::attempts::{ApprovalUse, approval_use_in, ensure_not_in_progress};
use crate::error::LedgerError;
use crate::lease::VersionedLock;
use crate::lock::{Lock, LockView, lock_trailers};
use crate::record::{
    self, ApplyAttempt, AttemptState, Claim, JournalLine, LockRecord, PlanRecord, TrustRecord,
};
use crate::rollback_guard::GuardUpdate;
use crate::store::{Change, Journal, Name, StoreError, Version};
use crate::{Ledger, MAX_TRIES, trust_version};

/// Proof that an apply's approvals are spent and its target is locked. It cannot be cloned,
/// serialized or constructed elsewhere.
#[derive(Debug)]
pub struct Spent {
    pub(super) lock: Lock,
    pub(super) ledger: ApprovalId,
    pub(super) attempt: ApplyAttempt,
    pub(super) journal: Mutex<Box<dyn Journal>>,
    earlier: Vec<ApprovalId>,
    earlier_writes: EarlierWrites,
}

/// The items in the journals of earlier attempts.
#[derive(Debug, Default)]
struct EarlierWrites {
    begun: BTreeSet<String>,
    done: BTreeSet<String>,
}

impl Spent {
    /// The id of this attempt, which also names its receipt.
    pub fn apply_id(&self) -> &ApprovalId {
        &self.attempt.apply_id
    }

    /// The spent approvals, including those of the attempts it resumes.
    pub fn approvals(&self) -> &BTreeSet<ApprovalId> {
        &self.attempt.approvals
    }

    /// The lock it holds.
    pub fn lock(&self) -> &Lock {
        &self.lock
    }

    /// Checks that the lock is certain to still be held. Required before every write.
    ///
    /// # Errors
    /// [`LedgerError::Lost`].
    pub fn ensure_lock_held(&self) -> Result<(), LedgerError> {
        self.lock.ensure_held()
    }

    /// The unfinished attempts that this one resumes, oldest first.
    pub fn resumes(&self) -> &[ApprovalId] {
        &self.earlier
    }

    /// The items that those attempts started to write, successfully or not.
    pub fn begun_before(&self) -> &BTreeSet<String> {
        &self.earlier_writes.begun
    }

    /// The items that those attempts are known to have written.
    pub fn done_before(&self) -> &BTreeSet<String> {
        &self.earlier_writes.done
    }
}

/// The arguments of [`Ledger::spend`].
#[derive(Clone, Debug)]
pub struct SpendRequest {
    /// All approvals that were counted.
    pub approvals: BTreeSet<ApprovalId>,
    /// Id of the attempt: 128 random bits.
    pub apply_id: ApprovalId,
    /// Whether to resume an unfinished attempt of the same plan, whose approvals then count.
    pub resume: bool,
    /// The branch that will receive the changes, if any.
    pub branch: Option<String>,
    /// Version and digest of the trust root that the apply uses.
    pub trust: (u64, Digest),
    /// The current time.
    pub now: Instant,
}

/// The result of a successful spend.
struct SpendResult {
    attempt: ApplyAttempt,
    earlier: Vec<ApprovalId>,
    before: EarlierWrites,
    journal: Box<dyn Journal>,
}

impl Ledger {
    /// Spends all counted approvals for the plan and target of `lock`, starts an attempt and
    /// records the trust root. On failure, the lock is released as by [`Ledger::release`].
    ///
    /// # Errors
    /// [`LedgerError::Spent`] if another plan or a finished attempt spent one of them;
    /// [`LedgerError::Begun`] if the plan may be partially applied and `resume` is not set;
    /// [`LedgerError::TrustRolledBack`], [`LedgerError::TrustDiffers`],
    /// [`LedgerError::Lost`], [`LedgerError::NoApproval`], [`LedgerError::ApplyId`],
    /// [`LedgerError::Unusable`]. In all these cases nothing was spent. After
    /// [`LedgerError::Unknown`] the approvals may have been spent.
    pub fn spend(&self, mut lock: Lock, spending: SpendRequest) -> Result<Spent, LedgerError> {
        match self.commit(&mut lock, spending) {
            Ok(SpendResult { attempt: round, earlier, before, journal }) => {
                let (journal, ledger) = (Mutex::new(journal), self.id().clone());
                Ok(Spent { lock, ledger, attempt: round, journal, earlier, earlier_writes: before })
            }
            Err(refusal) => {
                // The refusal matters more than a leftover lock, which is visible anyway.
                let _lock_may_stay = self.release(lock);
                Err(refusal)
            }
        }
    }

    /// Performs the spend, up to and including the decisive write.
    fn commit(&self, lock: &mut Lock, spending: SpendRequest) -> Result<SpendResult, LedgerError> {
        let SpendRequest { approvals, apply_id, resume, branch, trust: (version, digest), now } =
            spending;
        if approvals.is_empty() {
            return Err(LedgerError::NoApproval);
        }
        let state = AttemptState::Begun;
        let new = ApplyAttempt { apply_id, approvals, started_at: now, branch, state };
        let trust = TrustRecord { version, digest };
        let found = lock.records.plan.as_ref().map(|(record, _)| record);
        // Without `resume`, this attempt inherits approvals but no earlier work.
        let earlier = found.filter(|_| resume).map_or(&[][..], PlanRecord::open_chain).to_vec();
        let earlier: Vec<_> = earlier.into_iter().map(|round| round.apply_id).collect();
        // Fail before writing anything. The check is repeated for each write below.
        self.append_attempt(found, lock, &new, resume)?;
        let before = self.read_earlier_writes(&earlier)?;
        let journal = match self.backend.journals.start(&record::journal(&new.apply_id)) {
            Ok(journal) => journal,
            Err(StoreError::Conflict(_)) => return Err(LedgerError::ApplyId(new.apply_id.clone())),
            Err(error) => return Err(self.store_error(error)),
        };
        let mut claimed =
            found.and_then(PlanRecord::open_attempt).map(|open| open.approvals.clone());
        for _ in 0..MAX_TRIES {
            lock.ensure_held()?;
            let found = lock.records.plan.as_ref().map(|(record, _)| record);
            let plan = self.append_attempt(found, lock, &new, resume)?;
            trust_version::check(lock.records.trust.as_ref().map(|(seen, _)| seen), &trust)?;
            let claimed = claimed.get_or_insert_default();
            let unclaimed: Vec<_> = new.approvals.difference(claimed).cloned().collect();
            match self.write_attempt(lock, &plan, &unclaimed, &trust)? {
                Ok(version) => {
                    let round = plan.rounds.last().cloned();
                    let news =
                        GuardUpdate { trust: Some(&trust), plan: Some(&plan), receipts: None };
                    // The approvals are spent, even if updating the rollback guard fails.
                    let _only_remembered_elsewhere = self.update_rollback_guard(&news);
                    lock.records.plan = Some((plan, version));
                    let name = record::plan(&lock.plan);
                    let round = round
                        .ok_or_else(|| self.damaged(&name, "it has no attempt after a spend"))?;
                    return Ok(SpendResult { attempt: round, earlier, before, journal });
                }
                // Another process changed one of the records.
                Err(_) => *claimed = self.reload_for_spend(lock, &new.approvals)?,
            }
        }
        Err(LedgerError::Contended(record::plan(&lock.plan)))
    }

    /// Renews the lock, claims each approval and records the trust root, then writes the plan's
    /// record, which is the commit point. Returns that record's version, or the name of a record
    /// that conflicted.
    fn write_attempt(
        &self,
        lock: &Lock,
        plan: &PlanRecord,
        unclaimed: &[ApprovalId],
        trust: &TrustRecord,
    ) -> Result<Result<Version, Name>, LedgerError> {
        let mut held = lock.renewal.record();
        let view = lock.renewal.renewed(&held.view);
        let record = LockRecord::held(lock.target.clone(), view.clone());
        let lock_name = record::lock(&lock.target);
        let mut first =
            vec![self.prepare_put(lock_name.clone(), &record, Some(held.version.clone()))?];
        for approval in unclaimed {
            let claim = Claim { approval: approval.clone(), plan: lock.plan };
            first.push(self.prepare_put(record::claim(approval), &claim, None)?);
        }
        // Written even if unchanged, so that a newer trust root recorded by a concurrent apply to
        // another target causes a conflict.
        let version = lock.records.trust.as_ref().map(|(_, version)| version.clone());
        first.push(self.prepare_put(record::trust(), trust, version)?);
        let version = lock.records.plan.as_ref().map(|(_, version)| version.clone());
        let last = self.prepare_put(record::plan(&lock.plan), plan, version)?;
        let change = Change {
            message: spend_message(&view, lock, plan),
            steps: vec![first, vec![last]],
            branch_update: None,
        };
        let sent = MonotonicTime::now();
        match self.backend.store.write(&change) {
            Ok(versions) => {
                let (first, last) = (versions.first().cloned(), versions.last().cloned());
                let (Some(first), Some(last)) = (first, last) else {
                    return Err(self.damaged(&lock_name, "its store gave no version"));
                };
                lock.renewal.extend_deadline(view.lease, sent);
                *held = VersionedLock { view, version: first };
                Ok(Ok(last))
            }
            // Retry even if the lock conflicted: a renewal with a lost response may have landed.
            Err(StoreError::Conflict(name)) => Ok(Err(name)),
            Err(error) => Err(self.store_error(error)),
        }
    }

    /// Rereads the records that a spend depends on. Returns the approvals this plan has claimed.
    fn reload_for_spend(
        &self,
        lock: &mut Lock,
        approvals: &BTreeSet<ApprovalId>,
    ) -> Result<BTreeSet<ApprovalId>, LedgerError> {
        self.refresh()?;
        // The first step may have been written, which renews the lock.
        self.reload_lock(lock)?;
        lock.records.plan = self.plan_record(&lock.plan)?;
        lock.records.trust = self.trust_record()?;
        let mut claimed = BTreeSet::new();
        for approval in approvals {
            match self.claimed_by(approval)? {
                None => {}
                Some(plan) if plan == lock.plan => drop(claimed.insert(approval.clone())),
                Some(plan) => return Err(LedgerError::Spent { approval: approval.clone(), plan }),
            }
        }
        Ok(claimed)
    }

    /// Rereads the lock record and checks that it still names this lock.
    pub(super) fn reload_lock(&self, lock: &Lock) -> Result<(), LedgerError> {
        let mut held = lock.renewal.record();
        match self.get::<LockRecord>(&record::lock(&lock.target))? {
            Some((LockRecord { held: Some(view), .. }, version)) if view.id == lock.id => {
                *held = VersionedLock { view, version };
                Ok(())
            }
            Some(_) | None => Err(LedgerError::Lost(lock.target.clone())),
        }
    }

    /// Returns the plan's record with the new attempt appended, if the attempt is allowed.
    fn append_attempt(
        &self,
        found: Option<&PlanRecord>,
        lock: &Lock,
        new: &ApplyAttempt,
        resume: bool,
    ) -> Result<PlanRecord, LedgerError> {
        let fresh =
            || PlanRecord { plan: lock.plan, target: lock.target.clone(), rounds: Vec::new() };
        let mut record = found.cloned().unwrap_or_else(fresh);
        if record.target != lock.target {
            return Err(LedgerError::Target { plan: lock.plan, recorded: record.target });
        }
        ensure_not_in_progress(&record, resume)?;
        if record.rounds.iter().any(|round| round.apply_id == new.apply_id) {
            return Err(LedgerError::ApplyId(new.apply_id.clone()));
        }
        for approval in &new.approvals {
            match approval_use_in(&record, approval) {
                ApprovalUse::Unspent | ApprovalUse::Resumable { .. } => {}
                ApprovalUse::Spent { plan } => {
                    return Err(LedgerError::Spent { approval: approval.clone(), plan });
                }
            }
        }
        let mut new = new.clone();
        if let Some(open) = record.rounds.last_mut().filter(|round| round.state.is_open()) {
            open.state = AttemptState::Resumed;
            new.approvals.extend(open.approvals.iter().cloned());
        }
        record.rounds.push(new);
        Ok(record)
    }

    /// Reads the journals of these attempts.
    fn read_earlier_writes(&self, rounds: &[ApprovalId]) -> Result<EarlierWrites, LedgerError> {
        let mut before = EarlierWrites::default();
        for apply_id in rounds {
            for line in self.journal_lines(apply_id)? {
                match line {
                    JournalLine::Begun { item, .. } => before.begun.insert(item),
                    JournalLine::Done { item } => before.done.insert(item),
                    JournalLine::Made { .. } => false,
                };
            }
        }
        Ok(before)
    }
}

/// The history message for a spend.
fn spend_message(view: &LockView, lock: &Lock, plan: &PlanRecord) -> String {
    let Some(round) = plan.rounds.last() else {
        return String::new();
    };
    let count = round.approvals.len();
    let approvals = if count == 1 { "approval" } else { "approvals" };
    let mut why = format!(
        "Spend {count} {approvals} for plan {} on {}\n\nApply: {}\n",
        lock.plan, lock.target, round.apply_id
    );
    for approval in &round.approvals {
        why.push_str(&format!("Approval: {approval}\n"));
    }
    why + &lock_trailers(view)
}
