//! Classifies failed AWS requests.

use std::error::Error as StdError;

use aws_sdk_cloudformation::error::{ProvideErrorMetadata, SdkError};
use countersign_core::error_chain;
use thiserror::Error;

/// A failed request.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{call}: {}", said(.why, .code, .message))]
pub struct AwsError {
    /// The IAM action without its service prefix, such as `CreateChangeSet`.
    pub call: &'static str,
    /// What kind of failure it is.
    pub why: AwsErrorKind,
    /// The AWS error code; empty if there was no response.
    pub code: String,
    /// The AWS error message or the transport error. May echo values from the request.
    pub message: String,
}

/// What kind of failure it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AwsErrorKind {
    /// The stack or change set does not exist.
    NotFound,
    /// The caller lacks permission.
    Denied,
    /// The credentials are expired or not recognized.
    Credentials,
    /// The request was still throttled after all retries.
    Throttled,
    /// The change set cannot be executed or deleted in its current status.
    Outdated,
    /// An operation with the same token has already started.
    AlreadyStarted,
    /// The template needs capabilities that were not acknowledged.
    Capabilities,
    /// The request failed validation.
    Invalid,
    /// There was no response, so the request may or may not have taken effect.
    NoResponse,
    /// Any other service error.
    Other,
}

fn said(why: &AwsErrorKind, code: &str, message: &str) -> String {
    match (*why == AwsErrorKind::NoResponse, message.is_empty()) {
        (true, _) => format!("no answer ({message})"),
        (false, true) => code.to_owned(),
        (false, false) => format!("{code}: {message}"),
    }
}

impl AwsError {
    /// Creates an error for a response that lacks required data.
    pub(super) fn invalid_response(call: &'static str, message: &str) -> Self {
        let (code, message) = ("an answer that is of no use".to_owned(), message.to_owned());
        Self { call, why: AwsErrorKind::Other, code, message }
    }

    /// Converts an SDK error.
    pub(super) fn from_sdk<E, R>(call: &'static str, error: SdkError<E, R>) -> Self
    where
        E: ProvideErrorMetadata + StdError + 'static,
        R: std::fmt::Debug + 'static,
    {
        let SdkError::ServiceError(refused) = &error else {
            let (code, message) = (String::new(), error_chain::to_line(&error));
            return Self { call, why: AwsErrorKind::NoResponse, code, message };
        };
        let code = refused.err().code().unwrap_or("unknown error").to_owned();
        let message = refused.err().message().unwrap_or_default().to_owned();
        Self { call, why: classify(&code, &message), code, message }
    }
}

/// The answer to a request; `None` if its stack or change set does not exist.
pub(super) fn if_found<T>(answer: Result<T, AwsError>) -> Result<Option<T>, AwsError> {
    match answer {
        Err(failure) if failure.why == AwsErrorKind::NotFound => Ok(None),
        answer => answer.map(Some),
    }
}

/// Classifies an error. A missing stack can be recognized only by the message text.
fn classify(code: &str, message: &str) -> AwsErrorKind {
    match code {
        "ChangeSetNotFound" | "ChangeSetNotFoundException" => AwsErrorKind::NotFound,
        "ValidationError" if message.contains("does not exist") => AwsErrorKind::NotFound,
        "AccessDenied" | "AccessDeniedException" | "UnauthorizedOperation" => AwsErrorKind::Denied,
        "ExpiredToken"
        | "ExpiredTokenException"
        | "InvalidClientTokenId"
        | "UnrecognizedClientException"
        | "SignatureDoesNotMatch"
        | "RequestExpired"
        | "MissingAuthenticationToken" => AwsErrorKind::Credentials,
        "Throttling"
        | "ThrottlingException"
        | "RequestLimitExceeded"
        | "TooManyRequestsException" => AwsErrorKind::Throttled,
        "InvalidChangeSetStatus" | "InvalidChangeSetStatusException" => AwsErrorKind::Outdated,
        "TokenAlreadyExists" | "TokenAlreadyExistsException" => AwsErrorKind::AlreadyStarted,
        "InsufficientCapabilities" | "InsufficientCapabilitiesException" => {
            AwsErrorKind::Capabilities
        }
        "ValidationError" | "LimitExceeded" | "LimitExceededException" => AwsErrorKind::Invalid,
        // After a server error, the request may still have taken effect.
        "InternalFailure" | "InternalError" | "ServiceUnavailable" => AwsErrorKind::NoResponse,
        _ => AwsErrorKind::Other,
    }
}
