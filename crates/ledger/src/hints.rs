//! Exit codes and hints for ledger errors.

use countersign_core::document::exit_code::Code;
use countersign_project::git::REFUSED_PUSH_HINT;

use crate::{HolderStatus, LedgerError};

impl LedgerError {
    /// The exit code.
    pub fn code(&self) -> Code {
        match self {
            Self::Missing(_)
            | Self::Exists(_)
            | Self::Foreign { .. }
            | Self::Format { .. }
            | Self::Damaged { .. }
            | Self::Rewound { .. }
            | Self::Unusable { .. }
            | Self::Branch { .. }
            | Self::Unknown { .. }
            | Self::Contended(_)
            | Self::Lost(_)
            | Self::ApplyId(_)
            | Self::Target { .. }
            | Self::Mismatch
            | Self::Receipt(_)
            | Self::ReceiptUnread(_) => Code::LedgerUnusable,
            Self::Held(_) | Self::Busy(_) | Self::Begun { .. } => Code::LockHeld,
            Self::NoLock(_) | Self::NothingBegun(_) => Code::Error,
            Self::Spent { .. } | Self::NoApproval => Code::ApprovalInvalid,
            Self::TrustRolledBack { .. } | Self::TrustDiffers { .. } => Code::TrustInvalid,
        }
    }

    /// What to do next; `{plan}` stands for the plan's folder.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Missing(_) => {
                "`countersign ledger create` makes an empty one; an apply never does"
            }
            Self::Exists(_) => "keep using it: its records prevent approvals from being reused",
            Self::Foreign { .. } => {
                "rename this project, or change its ledger's location in countersign.toml (for a local ledger, set COUNTERSIGN_STATE to another directory)"
            }
            Self::Format { .. } => "use the version of countersign that wrote it",
            Self::Damaged { .. } => {
                "restore it from a backup; an empty ledger would let used approvals count again"
            }
            Self::Unusable { source, .. } if crate::git::is_refused_push(&**source) => {
                REFUSED_PUSH_HINT
            }
            Self::Unusable { .. } => {
                "check that it exists and that you can reach, read and write it. A shared ledger must answer within `timeout-seconds`; a local one must be private to you, on a disk with free space"
            }
            Self::Rewound { .. } => {
                "find out who rolled it back, deleted or replaced it, and restore it, or used approvals would count again (if it was intentional: `countersign ledger forget ID`)"
            }
            Self::Branch { .. } => {
                "check the branch out again, then `countersign apply {plan} --resume --commit`"
            }
            Self::Unknown { .. } => {
                "once it is reachable, run `countersign status`, then apply again, with `--resume` if the apply had started"
            }
            Self::Contended(_) | Self::Busy(_) => "wait for the other apply, then try again",
            Self::Lost(_) => {
                "`countersign ledger show` says who holds it now; if nobody unlocked it, the ledger is too slow: raise `lease-seconds` well above its response time"
            }
            Self::Held(held) => match held.holder_status {
                HolderStatus::Alive => "wait for that apply to end",
                HolderStatus::Gone => {
                    "its process is gone: finish it with `--resume`, or look at the target and `countersign ledger unlock ID`"
                }
                HolderStatus::Unknown => {
                    "wait for that apply to end; if its process is gone, finish it with `--resume`, or look at the target and `countersign ledger unlock ID`"
                }
            },
            Self::Begun { .. } => {
                "finish it with `countersign apply {plan} --resume`, or give it up with `--abandon --reason …`"
            }
            Self::NoLock(_) => "`countersign ledger show` lists the locks",
            Self::NothingBegun(_) => "there is nothing to resume or to give up",
            Self::Spent { .. } | Self::NoApproval => "ask for new approvals",
            Self::TrustRolledBack { .. } | Self::TrustDiffers { .. } => {
                "use the current trust.json of the protected branch"
            }
            Self::ApplyId(_) | Self::Target { .. } | Self::Mismatch => "try again",
            Self::Receipt(_) | Self::ReceiptUnread(_) => {
                "look at the target, then `countersign apply {plan} --resume`"
            }
        }
    }
}
