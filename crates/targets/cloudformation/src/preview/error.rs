//! Errors from observing a stack. Secrets are redacted from all AWS messages.

use std::time::Duration;

use countersign_core::document::ids::Label;
use countersign_core::error_chain;
use countersign_gate::observe::TargetError;
use countersign_manifest::document::operation::Operation;
use thiserror::Error;

use crate::client::{AwsError, AwsErrorKind, ConnectError};

/// Why a stack could not be observed.
#[derive(Debug, Error)]
pub enum ObserveError {
    /// There are no credentials, or no connection.
    #[error("AWS cannot be asked")]
    Connect(#[source] Box<ConnectError>),
    /// The credentials do not belong to the pinned account.
    #[error(transparent)]
    OtherAccount(Box<AccountMismatch>),
    /// A request failed.
    #[error("the stack cannot be observed")]
    Failure(#[source] Box<AwsError>),
    /// The proposal is empty.
    #[error("the proposal has no operation")]
    NoOperation,
    /// The operation cannot be applied to the current state.
    #[error("operation {operation}: {message}")]
    Operation {
        /// The operation.
        operation: Label,
        /// Why.
        message: String,
    },
    /// A stack outside the target's scope.
    #[error("operation {operation}: stack {stack:?} is outside the scope of target {target}")]
    Scope {
        /// The operation.
        operation: Label,
        /// The stack.
        stack: String,
        /// The target.
        target: Label,
    },
    /// Another operation is in progress.
    #[error("stack {stack} is {status}: another operation is under way")]
    Busy {
        /// The stack.
        stack: String,
        /// Its status.
        status: String,
    },
    /// The stack cannot be updated in its current status.
    #[error("stack {stack} is {status} and cannot be updated")]
    Stuck {
        /// The stack.
        stack: String,
        /// Its status.
        status: String,
    },
    /// The stack to delete does not exist.
    #[error("stack {0} is not there, so there is nothing to delete")]
    Absent(String),
    /// The stack to delete has termination protection.
    #[error("stack {0} is protected from deletion")]
    Protected(String),
    /// The stack is managed by a parent stack.
    #[error("stack {stack} is a nested stack managed by {parent}")]
    Nested {
        /// The stack.
        stack: String,
        /// ARN of the parent.
        parent: String,
    },
    /// The deployed template cannot be parsed.
    #[error("the deployed template cannot be read: {0}")]
    Deployed(String),
    /// The change set vanished.
    #[error(
        "the change set was deleted before it could be read: someone else is changing this stack"
    )]
    Vanished,
    /// Creating the change set timed out.
    #[error("the change set is not ready after {} seconds", .0.as_secs())]
    Timeout(Duration),
    /// The run was interrupted.
    #[error("interrupted")]
    Interrupted,
}

/// The credentials do not belong to the pinned account.
#[derive(Debug, Error)]
#[error(
    "the credentials{} are of account {found} ({arn}), and target {target} is pinned to {pinned}",
    .profile.as_ref().map(|name| format!(" of profile {name:?}")).unwrap_or_default()
)]
pub struct AccountMismatch {
    /// The profile that is configured.
    pub profile: Option<String>,
    /// Account of the credentials.
    pub found: String,
    /// The caller's ARN.
    pub arn: String,
    /// The target.
    pub target: Label,
    /// Account of the target.
    pub pinned: String,
}

impl ObserveError {
    pub(super) fn operation(operation: &Operation, message: impl Into<String>) -> Self {
        Self::Operation { operation: operation.id.clone(), message: message.into() }
    }
}

impl TargetError for ObserveError {
    fn lines(&self) -> Vec<String> {
        vec![error_chain::to_line(self)]
    }

    fn is_target_mismatch(&self) -> bool {
        matches!(self, Self::OtherAccount(_))
    }

    fn is_state_conflict(&self) -> bool {
        match self {
            Self::Operation { .. }
            | Self::Busy { .. }
            | Self::Stuck { .. }
            | Self::Absent(_)
            | Self::Protected(_)
            | Self::Nested { .. }
            | Self::Vanished => true,
            Self::Connect(_)
            | Self::OtherAccount(_)
            | Self::Failure(_)
            | Self::NoOperation
            | Self::Scope { .. }
            | Self::Deployed(_)
            | Self::Timeout(_)
            | Self::Interrupted => false,
        }
    }

    fn is_operation_error(&self) -> bool {
        matches!(self, Self::Operation { .. } | Self::Scope { .. })
    }

    fn hint(&self) -> &'static str {
        match self {
            Self::Connect(_) => {
                "sign in as you would for the AWS CLI (`aws sso login`, AWS_PROFILE or the runner's role)"
            }
            Self::OtherAccount(_) => {
                "use credentials of the pinned account, or change `account` in countersign.toml"
            }
            Self::Failure(failure) => match failure.why {
                AwsErrorKind::Denied => {
                    "docs/reference/cloudformation.md#iam-actions lists what planning and applying need"
                }
                AwsErrorKind::Credentials => "sign in again as you would for the AWS CLI",
                AwsErrorKind::Throttled | AwsErrorKind::NoResponse => "try again",
                AwsErrorKind::Capabilities => "acknowledge them: `--capabilities CAPABILITY_IAM`",
                AwsErrorKind::NotFound
                | AwsErrorKind::Outdated
                | AwsErrorKind::AlreadyStarted
                | AwsErrorKind::Invalid
                | AwsErrorKind::Other => "",
            },
            Self::Busy { .. } => "wait until it has ended, then plan again",
            Self::Stuck { status, .. } => match status.as_str() {
                "UPDATE_ROLLBACK_FAILED" => {
                    "fix the errors in the stack's events, then run `aws cloudformation continue-update-rollback --stack-name NAME`"
                }
                "CREATE_FAILED" | "UPDATE_FAILED" => {
                    "`aws cloudformation rollback-stack --stack-name NAME`, then plan again; or plan its deletion"
                }
                _ => {
                    "it can only be deleted: `countersign plan --stack NAME --delete`, then plan again"
                }
            },
            Self::Vanished | Self::Timeout(_) => "try again",
            Self::Protected(_) => {
                "turn off termination protection first: `aws cloudformation update-termination-protection --no-enable-termination-protection --stack-name NAME`, then plan again"
            }
            Self::Nested { .. } => "change the template of that stack instead",
            Self::NoOperation
            | Self::Operation { .. }
            | Self::Scope { .. }
            | Self::Absent(_)
            | Self::Deployed(_)
            | Self::Interrupted => "",
        }
    }
}
