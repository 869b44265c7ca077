//! The whole ledger at a glance, for `ledger show`, `status` and `log`.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use serde::Serialize;

use crate::Ledger;
use crate::error::LedgerError;
use crate::lock::LockView;
use crate::record::{self, ApplyAttempt, PlanRecord, TargetKey, TrustRecord};
use crate::store::{Name, Version};

/// What a ledger holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LedgerSummary {
    /// Where it is.
    pub place: String,
    /// Its project.
    pub project: Label,
    /// Its random id.
    pub id: ApprovalId,
    /// When it was created.
    pub created_at: Instant,
    /// The newest trust root that an apply has used.
    pub trust: Option<TrustRecord>,
    /// Held locks, sorted by target.
    pub locks: Vec<TargetLock>,
    /// Plans with at least one attempt, sorted by digest.
    pub plans: Vec<PlanRecord>,
    /// Chains of receipts, sorted by target.
    pub chains: Vec<ChainSummary>,
}

/// A held lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetLock {
    /// The target.
    pub target: TargetKey,
    /// The lock.
    pub lock: LockView,
}

/// The receipts of one target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ChainSummary {
    /// The target.
    pub target: TargetKey,
    /// How many there are.
    pub length: u64,
    /// Digest of the payload of the newest.
    pub head: Digest,
}

impl Ledger {
    /// Reads the whole ledger and checks each receipt chain.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn describe(&self) -> Result<LedgerSummary, LedgerError> {
        let trust = self.trust_record()?.map(|(trust, _)| trust);
        let mut locks: Vec<_> =
            self.locks()?.into_iter().map(|(target, lock)| TargetLock { target, lock }).collect();
        locks.sort_by(|a, b| a.target.cmp(&b.target));
        let plans = self.plan_records()?.into_iter().map(|(_, record)| record).collect();
        let mut chains = Vec::new();
        for target in self.targets()? {
            let receipts = self.receipts(&target)?;
            let newest = receipts.last();
            chains.extend(newest.map(|newest| ChainSummary {
                target: target.clone(),
                length: newest.number,
                head: newest.digest,
            }));
        }
        Ok(LedgerSummary {
            place: self.location(),
            project: self.head.project.clone(),
            id: self.head.id.clone(),
            created_at: self.head.created_at,
            trust,
            locks,
            plans,
            chains,
        })
    }

    /// The last apply of every plan that has one.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Rewound`], [`LedgerError::Unusable`].
    pub fn last_attempts(&self) -> Result<BTreeMap<Digest, ApplyAttempt>, LedgerError> {
        let mut found = BTreeMap::new();
        for (_, mut record) in self.plan_records()? {
            if let Some(guard) = &self.backend.rollback_guard {
                guard.check_plan(&record.plan, Some(&record))?;
            }
            found.extend(record.rounds.pop().map(|last| (record.plan, last)));
        }
        Ok(found)
    }

    /// The plans that may be partially applied to a target.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn unfinished(&self, target: &TargetKey) -> Result<Vec<Digest>, LedgerError> {
        let records = self.plan_records()?.into_iter().map(|(_, record)| record);
        let half_way = |record: &PlanRecord| {
            record.rounds.last().is_some_and(|round| round.state.may_be_partial())
        };
        let found = records.filter(|record| record.target == *target && half_way(record));
        Ok(found.map(|record| record.plan).collect())
    }

    /// All targets that have a receipt, or should have one according to a plan record, sorted.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Rewound`], [`LedgerError::Unusable`].
    pub fn targets(&self) -> Result<Vec<TargetKey>, LedgerError> {
        let names = self.names(&record::all_receipts())?;
        let mut targets = BTreeSet::new();
        for name in names {
            let mut parts = name.as_str().split('/').skip(1);
            let key = (parts.next(), parts.next());
            let (Some(Ok(environment)), Some(Ok(target))) =
                (key.0.map(str::parse::<Label>), key.1.map(str::parse::<Label>))
            else {
                return Err(self.misplaced(&name));
            };
            targets.insert(TargetKey { environment, target });
        }
        let told = |record: &PlanRecord| record.rounds.iter().any(|r| r.state.receipt().is_some());
        let records = self.plan_records()?.into_iter().map(|(_, record)| record);
        targets.extend(records.filter(told).map(|record| record.target));
        if let Some(guard) = &self.backend.rollback_guard {
            guard.check_targets(&targets)?;
        }
        Ok(targets.into_iter().collect())
    }

    /// All plan records, sorted by name.
    pub(super) fn plan_records(&self) -> Result<Vec<(Name, PlanRecord)>, LedgerError> {
        let checked = |(name, found, _): (Name, PlanRecord, Version)| match name {
            name if name == record::plan(&found.plan) => Ok((name, found)),
            name => Err(self.misplaced(&name)),
        };
        self.get_all::<PlanRecord>(&record::plans())?.into_iter().map(checked).collect()
    }
}
