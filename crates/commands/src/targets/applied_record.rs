//! Reads and updates the record of what was applied to a target. The receipts are the truth: what the
//! stored record lacks, for example because an earlier version applied it, is added from them.

use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::Statement;
use countersign_core::error_chain;
use countersign_core::trust::sign::Sign;
use countersign_gate::apply::Report;
use countersign_ledger::applied::{AppliedPlan, Position, Record};
use countersign_ledger::store::Version;
use countersign_ledger::{AppliedUpdate, Ledger, StoredReceipt, TargetKey};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::{Outcome, Receipt};
use countersign_plan::Plan;
use countersign_project::git::GitEnvironment;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::index::{PlanIndex, git_for_history};
use crate::plan_files::receipts::verify_receipt;

/// The most that every kind of ledger takes in one record.
const MAX_RECORD_BYTES: usize = 64 << 20;

/// The applies of one target.
pub(crate) struct History<'h> {
    pub(crate) ledger: &'h Ledger,
    pub(crate) trusted: &'h Trusted,
    pub(crate) plans: PlanIndex<'h>,
    pub(crate) key: TargetKey,
}

/// The current record of a target.
#[derive(Default)]
pub(crate) struct CurrentRecord {
    pub(crate) record: Record,
    /// Why it may be wrong.
    pub(crate) doubts: Vec<String>,
    /// The version of the stored one.
    version: Option<Version>,
}

/// The record of a target whose ledger must be there. Warns of doubts.
pub(crate) fn record_of(
    (environment, target): (&Label, &Label),
    (project, trusted): (&Path, &Trusted),
    session: &mut Session<'_>,
) -> Result<Record, WorkflowError> {
    let ledger = LedgerSelection::of(environment, target).open(trusted, session)?;
    let git = git_for_history(session);
    let current =
        History::new(&ledger, (environment, target), (project, trusted), git).current()?;
    current.doubts.iter().for_each(|doubt| session.warn(&format!("warning: {doubt}")));
    Ok(current.record)
}

fn has_effect(receipt: &Receipt) -> bool {
    !matches!(receipt.outcome, Outcome::FailedClean | Outcome::RolledBack)
}

impl<'h> History<'h> {
    pub(crate) fn new(
        ledger: &'h Ledger,
        (environment, target): (&Label, &Label),
        (project, trusted): (&'h Path, &'h Trusted),
        git: GitEnvironment,
    ) -> Self {
        let key = TargetKey { environment: environment.clone(), target: target.clone() };
        Self { ledger, trusted, plans: PlanIndex::new(project, trusted, git), key }
    }

    /// The record after the last receipt.
    pub(crate) fn current(&self) -> Result<CurrentRecord, WorkflowError> {
        self.load(None)
    }

    /// `last` is the digest of the last receipt, if the caller knows it.
    fn load(&self, last: Option<&str>) -> Result<CurrentRecord, WorkflowError> {
        let (mut current, mut position) = (CurrentRecord::default(), None);
        if let Some(stored) = self.ledger.applied(&self.key)? {
            current.version = Some(stored.version);
            match Record::open(&stored.bytes, &self.trusted.root) {
                Ok((record, at))
                    if (&at.environment, &at.target)
                        == (&self.key.environment, &self.key.target) =>
                {
                    (current.record, position) = (record, Some(at));
                }
                Ok(_) => current.doubt("the record of what was applied is that of another target"),
                Err(error) => current.doubt(&error_chain::to_line(&error)),
            }
        }
        if last == Some(&position.as_ref().map(|at| at.receipt.to_string()).unwrap_or_default()) {
            return Ok(current);
        }
        let receipts = self.ledger.receipts(&self.key)?;
        let after =
            |digest: Digest| Some(receipts.iter().position(|one| one.digest == digest)? + 1);
        // Its own receipt is missing if the apply was killed between the two writes.
        let included =
            position.map(|at| after(at.receipt).or_else(|| at.previous.map_or(Some(0), after)));
        if included == Some(None) {
            current.record = Record::default();
            current.doubt("the record of what was applied does not fit the receipts");
        }
        let later = receipts.get(included.flatten().unwrap_or_default()..).unwrap_or_default();
        // Each receipt has the digest of the one before, so the last signature covers all.
        if let Some(last) = later.last()
            && let Err(why) =
                verify_receipt(&last.envelope, last.statement.plan, &self.trusted.root)
        {
            current.doubts.push(format!("receipt {} cannot be verified: {why}", last.number));
        }
        self.replay(later, &mut current.record)?;
        Ok(current)
    }

    fn replay(&self, receipts: &[StoredReceipt], record: &mut Record) -> Result<(), WorkflowError> {
        let TargetKey { environment, target } = &self.key;
        let target =
            self.trusted.config.target(environment, target).map_err(WorkflowError::general)?;
        let statements = receipts.iter().map(|one| &one.statement);
        for Statement { plan, predicate } in statements.filter(|one| has_effect(&one.predicate)) {
            match self.plans.document(*plan) {
                Some(document) => {
                    record.add(&AppliedPlan::by_receipt(&document, *plan, predicate))?
                }
                None => record.add_receipt(*plan, predicate, target)?,
            }
        }
        Ok(())
    }

    /// The plans that were applied, the last one first. `None` stands for one that is not at hand.
    pub(crate) fn applied_plans(
        &self,
    ) -> Result<impl Iterator<Item = Option<PlanDocument>>, WorkflowError> {
        let statements =
            self.ledger.receipts(&self.key)?.into_iter().rev().map(|one| one.statement);
        Ok(statements
            .filter(|one| has_effect(&one.predicate))
            .map(|one| self.plans.document(one.plan)))
    }

    /// The record before a plan was applied, and those plans after it that are at hand.
    pub(crate) fn around(
        &self,
        plan: Digest,
    ) -> Result<(Record, Vec<PlanDocument>), WorkflowError> {
        let mut receipts = self.ledger.receipts(&self.key)?;
        receipts.retain(|one| has_effect(&one.statement.predicate));
        let own = receipts.iter().position(|one| one.statement.plan == plan).unwrap_or_default();
        let (earlier, later) = receipts.split_at(own);
        let mut record = Record::default();
        self.replay(earlier, &mut record)?;
        let later = later.iter().map(|one| one.statement.plan).filter(|other| *other != plan);
        Ok((record, later.filter_map(|other| self.plans.document(other)).collect()))
    }

    /// The signed record after an apply, whose receipt is not stored yet; `None` if nothing changed.
    pub(crate) fn next(
        &self,
        signed: Digest,
        (plan, report, receipt): (&Plan, &Report, &Receipt),
        signer: &dyn Sign,
    ) -> Result<Option<AppliedUpdate>, WorkflowError> {
        let TargetKey { environment, target } = self.key.clone();
        if !has_effect(receipt) || self.trusted.config.target(&environment, &target).is_err() {
            return Ok(None);
        }
        let CurrentRecord { mut record, version, .. } = self.load(Some(&receipt.previous))?;
        let applied = AppliedPlan::by_receipt(plan.document(), signed, receipt);
        record.add(&applied.with_objects(&report.objects))?;
        let payload = Statement { plan: signed, predicate: receipt.clone() }
            .to_bytes()
            .map_err(WorkflowError::general)?;
        let (receipt, previous) = (Digest::of(&payload), receipt.previous.parse().ok());
        let position = Position { environment, target, receipt, previous };
        let bytes = record.seal(signed, position, signer)?;
        if bytes.len() > MAX_RECORD_BYTES {
            return Err(WorkflowError::new(Code::Error, "it is too large for a ledger"));
        }
        Ok(Some(AppliedUpdate { bytes, replaces: version }))
    }
}

impl CurrentRecord {
    fn doubt(&mut self, what: &str) {
        self.doubts.push(format!(
            "{what}; it is rebuilt from the receipts and plans/, and the next apply stores that"
        ));
    }
}
