//! The exit code and hints that the errors of lower layers get, unless a workflow knows better.

use countersign_core::document::exit_code::Code;
use serde_json::json;

use super::WorkflowError;
use crate::applied::RecordError;
use crate::files::FileError;
use crate::gate::TrustedError;
use crate::git::GitError;
use crate::ledger::LedgerError;
use crate::observe::ObserveError;
use crate::policy::evaluate::PolicyError;
use crate::request::RequestError;

impl From<FileError> for WorkflowError {
    fn from(error: FileError) -> Self {
        Self::general(error)
    }
}

impl From<RequestError> for WorkflowError {
    fn from(error: RequestError) -> Self {
        Self::from_error(Code::Error, &error).hint(error.hint())
    }
}

impl From<GitError> for WorkflowError {
    fn from(error: GitError) -> Self {
        RequestError::from(error).into()
    }
}

impl From<LedgerError> for WorkflowError {
    fn from(error: LedgerError) -> Self {
        Self::from_error(error.code(), &error).hint(error.hint())
    }
}

impl From<RecordError> for WorkflowError {
    fn from(error: RecordError) -> Self {
        Self::from_error(Code::LedgerUnusable, &error)
            .hint("use the version of Countersign that applies to this target")
    }
}

/// Converts an error from loading the trusted side and adds a hint.
impl From<TrustedError> for WorkflowError {
    fn from(error: TrustedError) -> Self {
        let code = match &error {
            TrustedError::Bundle(_) => Code::Error,
            TrustedError::File(_)
            | TrustedError::Config(_)
            | TrustedError::Text(_)
            | TrustedError::Root(_) => Code::TrustInvalid,
        };
        let hint = match &error {
            TrustedError::File(file) if file.is_absent() => {
                "restore it with `git checkout`; in a new project `countersign init` creates countersign.toml, trust.json and policies/"
            }
            TrustedError::File(_) | TrustedError::Text(_) | TrustedError::Config(_) => {
                "fix it on the trusted side; `countersign schema config` describes countersign.toml"
            }
            TrustedError::Root(_) => {
                "restore the last good version; `countersign trust --help` lists commands to edit it"
            }
            TrustedError::Bundle(_) => "fix that file on the trusted side",
        };
        Self::from_error(code, &error).hint(hint)
    }
}

/// Converts a policy error, with the location and hint of each problem.
impl From<PolicyError> for WorkflowError {
    fn from(error: PolicyError) -> Self {
        let mut fault = Self::from_error(Code::Error, &error);
        for (at, problem) in error.problems().iter().enumerate() {
            // The message already includes the first problem.
            if at > 0 {
                fault = fault.because(problem.to_string());
            }
            fault = fault.hint(problem.hint.clone());
        }
        fault
    }
}

/// Converts an observation error. Multiple failures each become a cause and a JSON problem.
impl From<ObserveError> for WorkflowError {
    fn from(error: ObserveError) -> Self {
        let lines = error.lines();
        let code = match error.is_target_mismatch() {
            true => Code::PlanStale,
            false => error.code(),
        };
        let fault = Self::from_error(code, &error).hint(error.hint());
        if lines.len() < 2 {
            return fault;
        }
        lines.into_iter().fold(fault, |fault, line| {
            fault.because(line.clone()).problem(&json!({"message": line}))
        })
    }
}
