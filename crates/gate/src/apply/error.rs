//! Errors that leave an apply without a receipt. A failed write is an outcome, not an error.

use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::StatementError;
use countersign_core::trust::envelope::SealError;
use countersign_ledger::LedgerError;
use countersign_project::git::GitError;
use thiserror::Error;

/// Why there is no receipt. The ledger's journal shows what was already done to the target.
#[derive(Debug, Error)]
pub enum ApplyError {
    /// The receipt cannot be serialized.
    #[error("the receipt cannot be made")]
    Statement(#[from] StatementError),
    /// The receipt cannot be signed.
    #[error("the receipt cannot be signed")]
    Sign(#[from] SealError),
    /// The ledger refused to start. Nothing was done.
    #[error("the ledger refuses")]
    Ledger(#[source] Box<LedgerError>),
    /// The receipt could not be stored in the ledger.
    #[error("the ledger did not take the receipt")]
    ReceiptNotStored(#[source] Box<LedgerError>),
    /// The commit could not be created. The branch is unchanged.
    #[error("the commit cannot be made; the files are written in this checkout only")]
    CommitFailed(#[source] Box<GitError>),
    /// The atomic push to the branch and the ledger failed. Both are unchanged.
    #[error("nothing was committed; the files are written in this checkout only")]
    PushFailed(#[source] Box<LedgerError>),
    /// The outcome of the atomic push to the branch and the ledger is unknown.
    #[error("cannot tell whether the commit was pushed; the files are written in this checkout")]
    PushOutcomeUnknown(#[source] Box<LedgerError>),
}

impl ApplyError {
    /// The exit code. Without a receipt, only the journal shows how far the apply got.
    pub fn code(&self) -> Code {
        match self {
            Self::Statement(_)
            | Self::Sign(_)
            | Self::ReceiptNotStored(_)
            | Self::PushOutcomeUnknown(_) => Code::Indeterminate,
            // With `--commit` the real target is the branch, which is unchanged.
            Self::CommitFailed(_) | Self::PushFailed(_) => Code::ApplyFailedClean,
            Self::Ledger(error) => error.code(),
        }
    }

    /// What to do next; `{plan}` stands for the plan's folder.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Statement(_) | Self::Sign(_) => {
                "fix the cause, then `countersign apply {plan} --resume`: the ledger knows what was begun"
            }
            Self::ReceiptNotStored(error) if matches!(**error, LedgerError::Unusable { .. }) => {
                "check that the ledger exists, is writable and is not full; then `countersign apply {plan} --resume`"
            }
            Self::CommitFailed(_) => {
                "fix the cause, then `countersign apply {plan} --resume --commit`"
            }
            Self::PushFailed(error) if matches!(**error, LedgerError::Branch { .. }) => {
                "stash the files (`git stash -u`), check out the current tip of the branch, then `countersign apply {plan} --resume --commit`"
            }
            Self::PushFailed(_) => {
                "fix the cause, then `countersign apply {plan} --resume --commit`, here or in another checkout"
            }
            Self::Ledger(error)
            | Self::ReceiptNotStored(error)
            | Self::PushOutcomeUnknown(error) => error.hint(),
        }
    }
}
