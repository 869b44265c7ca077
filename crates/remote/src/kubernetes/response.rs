//! Responses and errors of the API server. An unrecognized rejection is [`StatusReason::Other`],
//! which is never treated as success.

use std::time::Duration;

use countersign_core::document::ids::Pointer;
use serde_json::Value;
use thiserror::Error;

/// A successful response.
#[derive(Clone, Debug, PartialEq)]
pub struct ApiResponse {
    /// The object, or the Status of a deletion.
    pub object: Value,
    /// The `Warning` headers, without code and agent. Untrusted text.
    pub warnings: Vec<String>,
}

/// Why a request failed.
#[derive(Clone, Debug, Error)]
pub enum ApiError {
    /// The server rejected the request. Nothing changed.
    #[error(transparent)]
    Refused(Box<StatusError>),
    /// No conclusive response (timeout, 5xx, truncated). The request may have taken effect.
    #[error(transparent)]
    Unanswered(Box<NoResponseError>),
}

/// A rejection by the server.
#[derive(Clone, Debug, Error)]
#[error("{verb} {what}: {reason_words}{}", code(*.status))]
pub struct StatusError {
    /// The RBAC verb.
    pub verb: &'static str,
    /// The object or list, for messages.
    pub what: String,
    /// HTTP status; 0 if the request was not sent because it has no valid URL.
    pub status: u16,
    /// The classified reason.
    pub reason: StatusReason,
    /// Our description of the reason.
    pub reason_words: String,
    /// The server's message. It is untrusted and may echo the request, so redact it before display
    /// if a Secret was sent.
    pub message: String,
    /// The causes, as received.
    pub causes: Vec<StatusCause>,
    /// The `Retry-After` delay, if any.
    pub retry_after: Option<Duration>,
}

fn code(status: u16) -> String {
    if status == 0 { String::new() } else { format!(" ({status})") }
}

/// One cause of a rejection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusCause {
    /// `FieldValueInvalid`, `FieldManagerConflict` ...
    pub reason: String,
    /// The field, in the server's notation.
    pub field: String,
    /// The server's message. Untrusted.
    pub message: String,
}

/// Why the server rejected a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatusReason {
    /// Other managers own fields (409): pairs of field, in the server's notation, and manager.
    Conflict(Vec<(String, String)>),
    /// The object was changed since it was read (409).
    Changed,
    /// The object was deleted or recreated since it was read (409 or 422 about the uid).
    OtherObject,
    /// The object exists already (409).
    Exists,
    /// The object does not exist (404).
    Absent,
    /// Its namespace does not exist (404).
    NamespaceAbsent,
    /// Its namespace is being deleted (403).
    NamespaceEnding,
    /// The kind is not served (404).
    KindAbsent,
    /// Immutable fields were changed (422); lists those that could be identified.
    Immutable(Vec<Pointer>),
    /// The object is not valid (422).
    Invalid,
    /// The body does not match the schema (400, strict decoding).
    Malformed,
    /// An admission webhook does not support dry runs (400).
    NoDryRun,
    /// The caller lacks a permission (403).
    Forbidden,
    /// Denied at admission by a quota, policy or webhook (403 and others).
    Denied,
    /// The caller is not authenticated (401).
    Unauthorized,
    /// Still throttled (429) when the retry timeout ran out.
    Busy,
    /// A list took too long and has to begin again (410).
    Expired,
    /// Anything else.
    Other,
}

/// A request without a conclusive response.
#[derive(Clone, Debug, Error)]
#[error("{verb} {what}: {message}")]
pub struct NoResponseError {
    /// The verb.
    pub verb: &'static str,
    /// The object or list, for messages.
    pub what: String,
    /// What went wrong. Never includes the request body.
    pub message: String,
    /// Whether it certainly did not reach the server (no connection was made).
    pub unsent: bool,
    /// Whether the peer failed certificate verification.
    pub untrusted: bool,
}

impl ApiError {
    /// The reason for a rejection; `None` if there was no conclusive response.
    pub fn reason(&self) -> Option<&StatusReason> {
        match self {
            Self::Refused(refused) => Some(&refused.reason),
            Self::Unanswered(_) => None,
        }
    }
}

impl StatusReason {
    /// A description for error messages.
    pub(super) fn description(&self) -> &'static str {
        match self {
            Self::Conflict(_) => "other managers own some of its fields",
            Self::Changed => "it was changed since it was read",
            Self::OtherObject => "it is another object than the one that was read, or is gone",
            Self::Exists => "it exists already",
            Self::Absent => "it is not there",
            Self::NamespaceAbsent => "its namespace is not there",
            Self::NamespaceEnding => "its namespace is being deleted",
            Self::KindAbsent => "the cluster does not serve its kind",
            Self::Immutable(_) => "a field of it cannot be changed",
            Self::Invalid => "it is not valid",
            Self::Malformed => "what was sent is not in the form of its kind",
            Self::NoDryRun => "a webhook on the way does not support dry runs",
            Self::Forbidden => "a permission is missing",
            Self::Denied => "an admission rule says no",
            Self::Unauthorized => "the server does not accept the credentials",
            Self::Busy => "the server is too busy",
            Self::Expired => "the list took too long",
            Self::Other => "refused",
        }
    }
}
