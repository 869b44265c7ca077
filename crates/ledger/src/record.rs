//! The stored form of ledger records: canonical JSON with every field present. Unknown fields are
//! rejected.

use std::collections::BTreeSet;
use std::fmt;

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_manifest::document::receipt::Outcome;
use serde::{Deserialize, Serialize};

use crate::lock::LockView;
use crate::store::Name;

/// The format of all records.
pub(super) const FORMAT: u32 = 2;

/// A target: its environment and its name there.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TargetKey {
    /// The environment.
    pub environment: Label,
    /// The target's name in it.
    pub target: Label,
}

impl fmt::Display for TargetKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.environment, self.target)
    }
}

/// `head`: identifies the ledger and its project. Immutable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Head {
    pub(super) format: u32,
    pub(super) project: Label,
    pub(super) id: ApprovalId,
    pub(super) created_at: Instant,
}

/// `lock/<environment>/<target>`: who may write to the target; nobody if null.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LockRecord {
    pub(super) target: TargetKey,
    /// The lock, unless it was released.
    pub held: Option<LockView>,
    /// Id of the released lock. It makes every state of the record unique, so an unchanged record
    /// proves that nobody held the lock in between.
    pub(super) freed: Option<ApprovalId>,
}

impl LockRecord {
    pub(super) fn held(target: TargetKey, lock: LockView) -> Self {
        Self { target, held: Some(lock), freed: None }
    }

    pub(super) fn free(target: TargetKey, lock: &ApprovalId) -> Self {
        Self { target, held: None, freed: Some(lock.clone()) }
    }
}

/// `approval/<id>`: the only plan that can spend an approval. Immutable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Claim {
    pub(super) approval: ApprovalId,
    pub(super) plan: Digest,
}

/// `plan/<digest>`: all apply attempts of a plan. An approval is spent once it is listed here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PlanRecord {
    /// The plan.
    pub plan: Digest,
    /// Its target.
    pub target: TargetKey,
    /// Oldest first. All but the last have ended.
    pub rounds: Vec<ApplyAttempt>,
}

/// One attempt to apply a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ApplyAttempt {
    /// Its id, which names its receipt and its journal.
    pub apply_id: ApprovalId,
    /// The approvals it spent, including those of the attempts it resumes.
    pub approvals: BTreeSet<ApprovalId>,
    /// When it started.
    pub started_at: Instant,
    /// The branch that receives its changes atomically when it ends, or null.
    pub branch: Option<String>,
    /// Its current state.
    pub state: AttemptState,
}

/// The state of an apply attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    tag = "is",
    rename_all = "kebab-case",
    rename_all_fields = "camelCase",
    deny_unknown_fields
)]
pub enum AttemptState {
    /// Started, with no receipt yet. Its process is running or has died.
    Begun,
    /// Stopped early, with a receipt. It can be resumed or abandoned.
    Stopped {
        /// How it stopped.
        outcome: Outcome,
        /// Digest of the payload of its receipt.
        receipt: Digest,
    },
    /// The next attempt continues its work and inherits its approvals.
    Resumed,
    /// Ended permanently, with a receipt. Its approvals can no longer be used.
    Finished {
        /// How it ended.
        outcome: Outcome,
        /// Digest of the payload of its receipt.
        receipt: Digest,
    },
}

impl AttemptState {
    /// The state of an attempt that ended with this outcome and receipt.
    pub(super) fn from_outcome(outcome: Outcome, receipt: Digest) -> Self {
        if outcome.is_final() {
            Self::Finished { outcome, receipt }
        } else {
            Self::Stopped { outcome, receipt }
        }
    }

    /// Whether the attempt can still be resumed.
    pub fn is_open(&self) -> bool {
        match self {
            Self::Begun | Self::Stopped { .. } => true,
            Self::Resumed | Self::Finished { .. } => false,
        }
    }

    /// Digest of the attempt's receipt, if it has one.
    pub(super) fn receipt(&self) -> Option<Digest> {
        match self {
            Self::Stopped { receipt, .. } | Self::Finished { receipt, .. } => Some(*receipt),
            Self::Begun | Self::Resumed => None,
        }
    }

    /// Whether the plan may be partially applied, which blocks other applies until a person acts.
    pub fn may_be_partial(&self) -> bool {
        match self {
            Self::Begun => true,
            Self::Stopped { outcome, .. } => match outcome {
                Outcome::Partial | Outcome::Indeterminate => true,
                Outcome::Applied
                | Outcome::NotReady
                | Outcome::RolledBack
                | Outcome::FailedClean
                | Outcome::Abandoned => false,
            },
            Self::Resumed | Self::Finished { .. } => false,
        }
    }
}

impl PlanRecord {
    /// The attempt that can be resumed, if any.
    pub(super) fn open_attempt(&self) -> Option<&ApplyAttempt> {
        self.rounds.last().filter(|round| round.state.is_open())
    }

    /// The open attempt, preceded by the attempts it resumes, oldest first.
    pub(super) fn open_chain(&self) -> &[ApplyAttempt] {
        if self.open_attempt().is_none() {
            return &[];
        }
        let before = self.rounds.len().saturating_sub(1);
        let resumed = self.rounds.get(..before).unwrap_or_default().iter().rev();
        let resumed = resumed.take_while(|round| round.state == AttemptState::Resumed).count();
        self.rounds.get(before.saturating_sub(resumed)..).unwrap_or_default()
    }
}

/// `trust`: the highest trust root version that an apply has used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TrustRecord {
    /// Its version.
    pub version: u64,
    /// Its digest.
    pub digest: Digest,
}

/// One line of `journal/<apply id>`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    tag = "is",
    rename_all = "kebab-case",
    rename_all_fields = "camelCase",
    deny_unknown_fields
)]
pub enum JournalLine {
    /// A write is about to start, and may have happened.
    Begun {
        /// Resource id, or path of a file.
        item: String,
        /// Digest of the old content; null if absent.
        before: Option<Digest>,
        /// Digest of the new content; null if absent.
        after: Option<Digest>,
    },
    /// The write was made.
    Done {
        /// The item of the matching `Begun` line.
        item: String,
    },
    /// The target created an object and assigned it an id.
    Made {
        /// The item of the matching `Begun` line.
        item: String,
        /// Id that the target gave it.
        id: String,
    },
}

pub(super) fn head() -> Name {
    Name::from_segments(&[&"head"])
}

pub(super) fn trust() -> Name {
    Name::from_segments(&[&"trust"])
}

pub(super) fn locks() -> Name {
    Name::from_segments(&[&"lock"])
}

pub(super) fn lock(target: &TargetKey) -> Name {
    Name::from_segments(&[&"lock", &target.environment, &target.target])
}

/// The name of the process lock that accompanies a target's lock record.
pub(super) fn process_lock(target: &TargetKey) -> Name {
    Name::from_segments(&[&target.environment, &target.target])
}

pub(super) fn plans() -> Name {
    Name::from_segments(&[&"plan"])
}

pub(super) fn plan(digest: &Digest) -> Name {
    Name::from_segments(&[&"plan", digest])
}

pub(super) fn claim(approval: &ApprovalId) -> Name {
    Name::from_segments(&[&"approval", approval])
}

pub(super) fn journal(apply_id: &ApprovalId) -> Name {
    Name::from_segments(&[&"journal", apply_id])
}

pub(super) fn applied(target: &TargetKey) -> Name {
    Name::from_segments(&[&"applied", &target.environment, &target.target])
}

pub(super) fn all_receipts() -> Name {
    Name::from_segments(&[&"receipt"])
}

pub(super) fn receipts(target: &TargetKey) -> Name {
    Name::from_segments(&[&"receipt", &target.environment, &target.target])
}

pub(super) fn receipt(target: &TargetKey, number: u64) -> Name {
    // Zero-padded so that names sort numerically.
    let number = format!("{number:012}");
    Name::from_segments(&[&"receipt", &target.environment, &target.target, &number])
}
