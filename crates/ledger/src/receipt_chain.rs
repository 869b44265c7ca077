//! A target's receipts form an append-only chain in which each names its predecessor. They are
//! stored exactly as signed, and callers verify the signatures. The chain and the plan records are
//! checked against each other.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{ApprovalId, Statement, StatementError};
use countersign_core::instant::Instant;
use countersign_manifest::document::receipt::{Outcome, Receipt};

use crate::Ledger;
use crate::error::LedgerError;
use crate::record::{self, AttemptState, PlanRecord, TargetKey};
use crate::store::{Name, StoredRecord};

/// A receipt in the ledger.
#[derive(Clone, Debug)]
pub struct StoredReceipt {
    /// Its position in the target's chain, from 1.
    pub number: u64,
    /// The envelope, byte for byte as it was signed. Its signature has not been verified here.
    pub envelope: Vec<u8>,
    /// Digest of its payload, which the next receipt refers to.
    pub digest: Digest,
    /// The parsed payload.
    pub statement: Statement<Receipt>,
}

/// What the next receipt needs to know about a target's latest one.
#[derive(Clone, Debug)]
pub(super) struct LatestReceipt {
    /// Its position in the chain, from 1.
    pub(super) number: u64,
    /// Digest of its payload.
    pub(super) digest: Digest,
    /// When its apply finished, by the applier's clock.
    pub(super) finished_at: Instant,
    /// Its plan, if that was applied before its merge.
    pub(super) early: Option<EarlyApply>,
}

/// A plan that was applied before its merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EarlyApply {
    /// Its digest.
    pub plan: Digest,
    /// Its name.
    pub name: Label,
}

impl Ledger {
    /// All receipts of a target, oldest first. Checks that the chain is intact and includes every
    /// receipt that a plan record refers to, since a receipt is stored before its attempt ends.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`] if a receipt is missing or names the wrong predecessor.
    pub fn receipts(&self, target: &TargetKey) -> Result<Vec<StoredReceipt>, LedgerError> {
        // Where records are read one by one, an apply that ends between two reads looks like damage.
        match self.read_chain(target) {
            Err(LedgerError::Damaged { .. }) => {
                self.refresh()?;
                self.read_chain(target)
            }
            found => found,
        }
    }

    fn read_chain(&self, target: &TargetKey) -> Result<Vec<StoredReceipt>, LedgerError> {
        let mut chain: Vec<StoredReceipt> = Vec::new();
        for (name, found) in self.read_prefix(&record::receipts(target))? {
            let receipt = self.decode_receipt(&name, target, found)?;
            let before = chain.last().map(|before| before.digest.to_string()).unwrap_or_default();
            let number = u64::try_from(chain.len()).unwrap_or(u64::MAX).saturating_add(1);
            if receipt.number != number || receipt.statement.predicate.previous != before {
                return Err(self.damaged(&name, "it does not follow the receipt before it"));
            }
            chain.push(receipt);
        }
        if let Some(memory) = &self.backend.rollback_guard {
            memory.check_receipts(target, u64::try_from(chain.len()).unwrap_or(u64::MAX))?;
        }
        let records: Vec<_> = self.plan_records()?;
        let records = records.iter().filter(|(_, record)| record.target == *target);
        let records: BTreeMap<Digest, &(Name, PlanRecord)> =
            records.map(|found| (found.1.plan, found)).collect_map();
        for receipt in &chain {
            let plan = receipt.statement.plan;
            self.ensure_attempt_recorded(
                records.get(&plan).map(|(_, record)| record),
                &plan,
                &receipt.statement,
            )?;
        }
        let held: BTreeSet<Digest> = chain.iter().map(|receipt| receipt.digest).collect();
        for (name, record) in records.values() {
            let mut told = record.rounds.iter().filter_map(|round| round.state.receipt());
            if told.any(|receipt| !held.contains(&receipt)) {
                return Err(self.damaged(name, "its receipt is not in the chain of its target"));
            }
        }
        Ok(chain)
    }

    /// Checks that the plan's record contains the receipt's attempt. Otherwise the record is older
    /// than the receipt and would allow its approvals to be reused.
    fn ensure_attempt_recorded(
        &self,
        record: Option<&PlanRecord>,
        plan: &Digest,
        statement: &Statement<Receipt>,
    ) -> Result<(), LedgerError> {
        let Receipt { apply_id, outcome, .. } = &statement.predicate;
        let mut rounds = record.into_iter().flat_map(|record| &record.rounds);
        // An abandonment's receipt is stored before its attempt is recorded.
        let given_up = *outcome == Outcome::Abandoned && record.is_some();
        match given_up || rounds.any(|round| round.apply_id == *apply_id) {
            true => Ok(()),
            false => {
                Err(self.damaged(&record::plan(plan), "an apply that has a receipt is not in it"))
            }
        }
    }

    /// The latest receipt of a target, if any. If it belongs to this plan, the plan's record must
    /// contain its attempt.
    pub(super) fn latest_receipt(
        &self,
        target: &TargetKey,
        (plan, record): (&Digest, Option<&PlanRecord>),
    ) -> Result<Option<LatestReceipt>, LedgerError> {
        let names = self.names(&record::receipts(target))?;
        if let Some(memory) = &self.backend.rollback_guard {
            memory.check_receipts(target, u64::try_from(names.len()).unwrap_or(u64::MAX))?;
        }
        let Some(name) = names.last() else {
            return Ok(None);
        };
        let found = self.backend.read(name).map_err(|error| self.store_error(error))?;
        let StoredReceipt { number, digest, statement, .. } =
            self.decode_receipt(name, target, found)?;
        if statement.plan == *plan
            && self.ensure_attempt_recorded(record, plan, &statement).is_err()
        {
            // It may have been stored since the plan's record was read.
            let again = self.plan_record(plan)?;
            self.ensure_attempt_recorded(
                again.as_ref().map(|(record, _)| record),
                plan,
                &statement,
            )?;
        }
        let name = statement.predicate.awaits_merge().cloned();
        let early = name.map(|name| EarlyApply { plan: statement.plan, name });
        let finished_at = statement.predicate.finished_at;
        Ok(Some(LatestReceipt { number, digest, finished_at, early }))
    }

    /// Refuses a plan record whose last attempt is open although a receipt shows that it finished.
    /// Such a record is older than the receipt and would allow its approvals to be reused.
    pub(super) fn ensure_not_finished(&self, record: &PlanRecord) -> Result<(), LedgerError> {
        let ended = self.unrecorded_receipt(record)?.is_some_and(|receipt| {
            let Receipt { outcome, .. } = receipt.statement.predicate;
            matches!(
                AttemptState::from_outcome(outcome, receipt.digest),
                AttemptState::Finished { .. }
            )
        });
        match ended {
            true => Err(self.damaged(
                &record::plan(&record.plan),
                "it lists an apply as open although a receipt shows that it ended",
            )),
            false => Ok(()),
        }
    }

    /// The receipt that ended a plan's last attempt, if the plan's record does not reflect it yet.
    pub(super) fn unrecorded_receipt(
        &self,
        record: &PlanRecord,
    ) -> Result<Option<StoredReceipt>, LedgerError> {
        let Some(open) = record.open_attempt() else {
            return Ok(None);
        };
        for (name, found) in self.read_prefix(&record::receipts(&record.target))?.into_iter().rev()
        {
            let receipt = self.decode_receipt(&name, &record.target, found)?;
            if receipt.statement.plan != record.plan {
                continue;
            }
            self.ensure_attempt_recorded(Some(record), &record.plan, &receipt.statement)?;
            let Receipt { apply_id, outcome, .. } = &receipt.statement.predicate;
            let ended = match outcome {
                // The attempt that records an abandonment is added after its receipt.
                Outcome::Abandoned => record.rounds.iter().all(|round| round.apply_id != *apply_id),
                Outcome::Applied
                | Outcome::NotReady
                | Outcome::RolledBack
                | Outcome::FailedClean
                | Outcome::Partial
                | Outcome::Indeterminate => {
                    *apply_id == open.apply_id && open.state.receipt() != Some(receipt.digest)
                }
            };
            return Ok(ended.then_some(receipt));
        }
        Ok(None)
    }

    /// Whether a receipt of this plan lists the approval as spent.
    pub(super) fn is_listed_in_receipt(
        &self,
        plan: &Digest,
        approval: &ApprovalId,
    ) -> Result<bool, LedgerError> {
        for (name, found) in self.read_prefix(&record::all_receipts())? {
            let Some(StoredRecord { bytes, .. }) = found else { continue };
            let read =
                parse_receipt(&bytes).map_err(|_| self.damaged(&name, "it is not a receipt"));
            let (Statement { plan: of, predicate }, _) = read?;
            if of == *plan && predicate.approvals.contains(approval) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn decode_receipt(
        &self,
        name: &Name,
        target: &TargetKey,
        found: Option<StoredRecord>,
    ) -> Result<StoredReceipt, LedgerError> {
        let number = name.split().0.parse().unwrap_or_default();
        if *name != record::receipt(target, number) {
            return Err(self.misplaced(name));
        }
        let found = found.ok_or_else(|| self.damaged(name, "it is gone"))?;
        let envelope = found.bytes;
        let read = parse_receipt(&envelope).map_err(|_| self.damaged(name, "it is not a receipt"));
        let (statement, digest) = read?;
        Ok(StoredReceipt { number, envelope, digest, statement })
    }
}

/// The outcome in a receipt's envelope, or `None` if it is not a receipt. Does not verify the
/// signature.
pub fn receipt_outcome(envelope: &[u8]) -> Option<Outcome> {
    parse_receipt(envelope).ok().map(|(statement, _)| statement.predicate.outcome)
}

/// Returns an envelope's statement and payload digest. Does not verify the signature.
///
/// # Errors
/// [`LedgerError::ReceiptUnread`].
pub fn parse_receipt(envelope: &[u8]) -> Result<(Statement<Receipt>, Digest), LedgerError> {
    let unread = |error| LedgerError::ReceiptUnread(Box::new(StatementError::Read(error)));
    let value = canonical::parse_strict(envelope).map_err(unread)?;
    let shape = |message| unread(CanonicalError::Shape(serde::de::Error::custom(message)));
    let payload = value.get("payload").and_then(|payload| payload.as_str());
    let payload = payload.ok_or_else(|| shape("no payload"))?;
    let payload = STANDARD.decode(payload).map_err(|_| shape("the payload is not base64"))?;
    let statement = Statement::from_bytes(&payload)
        .map_err(|error| LedgerError::ReceiptUnread(Box::new(error)))?;
    Ok((statement, Digest::of(&payload)))
}
