//! Ledger errors.

use countersign_core::document::canonical::CanonicalError;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{ApprovalId, StatementError};
use countersign_core::instant::Instant;
use countersign_project::workflow_error::WorkflowError;
use thiserror::Error;

use crate::lock::LockView;
use crate::record::TargetKey;
use crate::store::{Name, StoreError};

/// Why a ledger operation failed. Nothing was recorded unless the variant says otherwise.
#[derive(Debug, Error)]
pub enum LedgerError {
    /// No ledger exists there. Creating one is a separate command.
    #[error("there is no ledger at {0}")]
    Missing(String),
    /// A ledger already exists there.
    #[error("there is already a ledger at {0}; it was left unchanged")]
    Exists(String),
    /// The ledger belongs to another project.
    #[error("the ledger at {place} belongs to project {found}, not {wanted}")]
    Foreign {
        /// Where it is.
        place: String,
        /// The project it belongs to.
        found: Label,
        /// The expected project.
        wanted: Label,
    },
    /// It was written by another version of this program.
    #[error("the ledger at {place} has format {found}; this version reads format {known}")]
    Format {
        /// Where it is.
        place: String,
        /// Its format.
        found: u32,
        /// The supported format.
        known: u32,
    },
    /// A record has invalid content.
    #[error("the ledger record {record} at {place} is damaged")]
    Damaged {
        /// Where the ledger is.
        place: String,
        /// The record.
        record: Name,
        /// What is wrong with it.
        source: Damage,
    },
    /// It cannot be read or written.
    #[error("the ledger at {place} cannot be used")]
    Unusable {
        /// Where it is.
        place: String,
        /// The cause, which names the file or address.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The ledger was deleted, replaced or rolled back since this machine last saw it.
    #[error("the ledger at {place} is not the one that was there before: {what}")]
    Rewound {
        /// Where it is.
        place: String,
        /// What is now missing from it.
        what: String,
    },
    /// The commit that was to be pushed atomically with the ledger change was rejected.
    #[error("branch {branch} did not take the commit; neither it nor the ledger was changed")]
    Branch {
        /// The branch.
        branch: String,
        /// The cause.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The response to a write was lost and reading back failed. The write may have happened.
    #[error("whether the ledger at {place} was written is not known")]
    Unknown {
        /// Where it is.
        place: String,
        /// The errors from the write and from reading back.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// Others kept changing the same record.
    #[error("the ledger record {0} kept changing while it was to be written; nothing was recorded")]
    Contended(Name),
    /// The target is locked.
    #[error(
        "target {} is locked by {} for plan {} since {}",
        .0.target, .0.lock.holder.principal, .0.lock.plan, .0.lock.holder.since
    )]
    Held(Box<HeldLock>),
    /// Another process is acquiring or releasing the lock right now.
    #[error("target {0} is being locked or unlocked by another process")]
    Busy(TargetKey),
    /// No lock has this id.
    #[error("no target is locked with the lock id {0}")]
    NoLock(ApprovalId),
    /// The lock was removed by a person or not renewed in time, so another process may hold it.
    #[error("the lock on target {0} is lost: somebody unlocked it, or its lease ended unrenewed")]
    Lost(TargetKey),
    /// An earlier apply of the same plan is unfinished.
    #[error("plan {plan} was begun at {started_at} (apply {apply_id}) and has not ended")]
    Begun {
        /// The plan.
        plan: Digest,
        /// The unfinished attempt.
        apply_id: ApprovalId,
        /// When it started.
        started_at: Instant,
    },
    /// There is no attempt to abandon.
    #[error("plan {0} has no unfinished apply")]
    NothingBegun(Digest),
    /// An approval was spent before.
    #[error("approval {approval} was spent by plan {plan}")]
    Spent {
        /// The approval.
        approval: ApprovalId,
        /// The plan that spent or claimed it.
        plan: Digest,
    },
    /// An apply must spend at least one approval.
    #[error("no approval was given to spend")]
    NoApproval,
    /// Another attempt already has this id.
    #[error("apply id {0} is in the ledger already")]
    ApplyId(ApprovalId),
    /// The plan is recorded for a different target, although its digest determines the target.
    #[error("plan {plan} was begun on another target, {recorded}")]
    Target {
        /// The plan.
        plan: Digest,
        /// The recorded target.
        recorded: TargetKey,
    },
    /// A value issued by one ledger was passed to another.
    #[error("the ledger was handed what another ledger gave out")]
    Mismatch,
    /// The trust root is older than one that an earlier apply used.
    #[error(
        "trust.json version {offered} is older than version {seen}, which an earlier apply used"
    )]
    TrustRolledBack {
        /// The highest recorded version.
        seen: u64,
        /// The one offered.
        offered: u64,
    },
    /// Two different trust roots have the same version.
    #[error("trust.json version {version} has digest {offered}; it was {seen} before")]
    TrustDiffers {
        /// The version.
        version: u64,
        /// Digest that was seen.
        seen: Digest,
        /// Digest offered.
        offered: Digest,
    },
    /// The receipt is not next in its target's chain, or belongs to another apply.
    #[error("the receipt does not belong here: {0}")]
    Receipt(&'static str),
    /// The receipt cannot be parsed.
    #[error("the receipt cannot be read")]
    ReceiptUnread(#[source] Box<StatementError>),
}

/// A lock held by another process.
#[derive(Clone, Debug)]
pub struct HeldLock {
    /// The target.
    pub target: TargetKey,
    /// The lock.
    pub lock: LockView,
    /// Whether the process that holds it is alive.
    pub holder_status: HolderStatus,
}

/// Whether the holder of a lock is alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderStatus {
    /// The holder is running.
    Alive,
    /// The holder has exited.
    Gone,
    /// Not checked, because the lock cannot be acquired either way.
    Unknown,
}

/// What is wrong with a record.
#[derive(Debug, Error)]
pub enum Damage {
    /// Not canonical, or not the expected document.
    #[error("{0}")]
    Unread(Box<CanonicalError>),
    /// Its name does not match its content.
    #[error("its name does not match its content")]
    Misplaced,
    /// Contradicts itself or another record.
    #[error("{0}")]
    Contradicts(&'static str),
}

impl LedgerError {
    /// Converts an error from the store at `place`.
    pub fn from_store(error: StoreError, place: &str) -> Self {
        match error {
            StoreError::Conflict(name) => Self::Contended(name),
            StoreError::Missing(place) => Self::Missing(place),
            StoreError::Rewound { place, what } => Self::Rewound { place, what },
            StoreError::Unusable { place, source } => Self::Unusable { place, source },
            StoreError::Branch { branch, source } => Self::Branch { branch, source },
            StoreError::Unknown { place, source } => Self::Unknown { place, source },
            StoreError::Damaged(record) => Self::Damaged {
                place: place.to_owned(),
                record,
                source: Damage::Contradicts("it has bytes that no ledger writes"),
            },
        }
    }
}

impl From<LedgerError> for WorkflowError {
    fn from(error: LedgerError) -> Self {
        Self::from_error(error.code(), &error).hint(error.hint())
    }
}
