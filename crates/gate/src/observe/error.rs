//! Errors from observing a target of any kind.

use std::any::Any;
use std::error::Error;
use std::fmt;

use countersign_core::document::exit_code::Code;
use countersign_core::error_chain;
use countersign_project::workflow_error::WorkflowError;
use serde_json::json;

/// Implemented by the error type of each kind of target.
pub trait TargetError: Error + Any + Send + Sync {
    /// One line per problem.
    fn lines(&self) -> Vec<String>;

    /// Whether the target differs from the pinned one.
    fn is_target_mismatch(&self) -> bool {
        false
    }

    /// What to do next; empty if the message already explains it.
    fn hint(&self) -> &'static str {
        ""
    }

    /// Whether the target was read, but its current state makes the planned change impossible.
    fn is_state_conflict(&self) -> bool {
        false
    }

    /// The exit code for this error.
    fn code(&self) -> Code {
        Code::Error
    }

    /// Whether the target was read and the problem lies in the operations.
    fn is_operation_error(&self) -> bool {
        false
    }
}

/// Returns `found` if there are no errors. Multiple errors are combined with `several`.
pub fn ok_or_combine<T, E>(mut wrong: Vec<E>, found: T, several: fn(Vec<E>) -> E) -> Result<T, E> {
    let Some(last) = wrong.pop() else { return Ok(found) };
    if wrong.is_empty() {
        return Err(last);
    }
    wrong.push(last);
    Err(several(wrong))
}

/// Why a target could not be observed.
#[derive(Debug)]
pub struct ObserveError(Box<dyn TargetError>);

impl ObserveError {
    /// The underlying error, if it has type `E`.
    pub fn downcast_ref<E: TargetError>(&self) -> Option<&E> {
        (&*self.0 as &dyn Any).downcast_ref()
    }
}

impl std::ops::Deref for ObserveError {
    type Target = dyn TargetError;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl<E: TargetError> From<E> for ObserveError {
    fn from(error: E) -> Self {
        Self(Box::new(error))
    }
}

impl fmt::Display for ObserveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Error for ObserveError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source()
    }
}

/// The target has no usable connection.
#[derive(Debug, thiserror::Error)]
#[error("the target cannot be reached: {0}")]
pub struct UnreachableError(pub String);

impl TargetError for UnreachableError {
    fn lines(&self) -> Vec<String> {
        vec![error_chain::to_line(self)]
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
