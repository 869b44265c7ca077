//! Keeps the plans that the usual quorum did not sign, as `standing/<digest>` and
//! `emergency/<digest>`. No branch need have them. A record is written before its apply and
//! authorizes nothing: readers verify its files like any others.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label};
use countersign_manifest::document::basis::{Basis, Emergency};
use countersign_manifest::document::receipt::Outcome;
use serde::{Deserialize, Serialize};

use crate::error::LedgerError;
use crate::record::{AttemptState, TargetKey};
use crate::store::{Change, Name, StoreError};
use crate::{Ledger, MAX_TRIES};

/// The most that the files of a stored plan may have together, in bytes.
pub const MAX_STORED_BYTES: usize = 8 << 20;
const STANDING: &str = "standing";
const EMERGENCY: &str = "emergency";

/// A plan in the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StoredPlan {
    /// Its digest.
    pub plan: Digest,
    /// Its name.
    pub name: Label,
    /// Its target.
    pub target: TargetKey,
    /// What allowed its apply.
    pub basis: Basis,
    /// The files of its folder, by path. Empty if they are too large.
    pub files: BTreeMap<String, String>,
}

impl StoredPlan {
    /// Its files, as they are read from a folder. Empty unless `plan.json` has the right digest.
    pub fn file_bytes(&self) -> BTreeMap<String, Vec<u8>> {
        let is_intact = self
            .files
            .get("plan.json")
            .is_some_and(|text| Digest::of(text.as_bytes()) == self.plan);
        let files = self.files.iter().filter(|_| is_intact);
        files.map(|(name, text)| (name.clone(), text.clone().into_bytes())).collect_map()
    }
}

fn name(kind: &str, plan: &Digest) -> Name {
    Name::from_segments(&[&kind, plan])
}

impl Ledger {
    /// Stores a plan. It replaces an earlier record, but not that of an emergency that has taken place.
    ///
    /// # Errors
    /// [`LedgerError::Contended`], [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn store_plan(&self, stored: &StoredPlan) -> Result<(), LedgerError> {
        let name = match stored.basis {
            Basis::Standing(_) | Basis::Unsigned(_) => name(STANDING, &stored.plan),
            Basis::Emergency(_) => name(EMERGENCY, &stored.plan),
        };
        for _ in 0..MAX_TRIES {
            let (found, version) = self.get::<StoredPlan>(&name)?.unzip();
            if let Some(found) = &found
                && (found == stored || self.has_spent_emergency(found)?)
            {
                return Ok(());
            }
            let message = format!("Store plan {} for {}", stored.plan, stored.target);
            let change = Change::single(message, self.prepare_put(name.clone(), stored, version)?);
            match self.backend.store.write(&change) {
                Ok(_) => return Ok(()),
                Err(StoreError::Conflict(_)) => self.refresh()?,
                Err(error) => return Err(self.store_error(error)),
            }
        }
        Err(LedgerError::Contended(name))
    }

    /// Those of `plans` that are stored.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn stored_plans(&self, plans: &[Digest]) -> Result<Vec<StoredPlan>, LedgerError> {
        let mut found = Vec::new();
        // A store limits how much it reads at once.
        for some in plans.chunks(16) {
            let names: Vec<Name> = some
                .iter()
                .flat_map(|plan| [name(STANDING, plan), name(EMERGENCY, plan)])
                .collect();
            let records =
                self.backend.store.read(&names).map_err(|error| self.store_error(error))?;
            for (name, record) in names.iter().zip(records) {
                let Some((stored, _)) = self.decode_record::<StoredPlan>(name, record)? else {
                    continue;
                };
                if name.split().0 != stored.plan.to_string() {
                    return Err(self.misplaced(name));
                }
                found.push(stored);
            }
        }
        Ok(found)
    }

    /// The plans for which an emergency approval was spent by an apply that may have changed something.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn emergencies(&self) -> Result<Vec<(StoredPlan, Emergency)>, LedgerError> {
        let mut found = Vec::new();
        for (name, stored, _) in self.get_all::<StoredPlan>(&Name::from_segments(&[&EMERGENCY]))? {
            let Basis::Emergency(emergency) = stored.basis.clone() else {
                return Err(self.misplaced(&name));
            };
            if self.has_spent_emergency(&stored)? {
                found.push((stored, emergency));
            }
        }
        Ok(found)
    }

    fn has_spent_emergency(&self, stored: &StoredPlan) -> Result<bool, LedgerError> {
        let Basis::Emergency(emergency) = &stored.basis else { return Ok(false) };
        Ok(self.attempts(stored.plan)?.iter().any(|attempt| {
            attempt.approvals.contains(&emergency.approval)
                && !matches!(
                    attempt.state,
                    AttemptState::Stopped { outcome: Outcome::FailedClean, .. }
                )
        }))
    }
}
