//! Object store errors. They include a response's status and error code but never its body, which
//! can quote the request and its credentials.

use std::fmt;

use thiserror::Error;

use crate::aws_credentials::CredentialsNotFound;

/// The operation that was requested from the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectOperation {
    pub(super) verb: &'static str,
    pub(super) object: String,
}

impl fmt::Display for ObjectOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.object)
    }
}

/// The root cause of a failure below HTTP, as reported by the OS or the TLS library.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct RootCause(pub(super) String);

/// Why an object store cannot be used.
#[derive(Debug, Error)]
pub enum ObjectError {
    /// No connection: nothing was sent.
    #[error("it cannot be reached to {doing}")]
    Unreachable {
        /// The operation.
        doing: ObjectOperation,
        /// The cause.
        source: RootCause,
    },
    /// The request was sent, but the response is missing or incomplete.
    #[error("it gave no answer when asked to {doing}")]
    NoResponse {
        /// The operation.
        doing: ObjectOperation,
        /// The cause.
        source: RootCause,
    },
    /// The store denied access.
    #[error("it refuses to {doing} (HTTP {status}{code}){hint}")]
    Refused {
        /// The operation.
        doing: ObjectOperation,
        /// The HTTP status.
        status: u16,
        /// The error code with a leading space, or empty.
        code: String,
        /// Another possible explanation, or empty.
        hint: &'static str,
    },
    /// The store returned an error or an unexpected status.
    #[error("it failed to {doing} (HTTP {status}{code})")]
    Failed {
        /// The operation.
        doing: ObjectOperation,
        /// The HTTP status.
        status: u16,
        /// The error code with a leading space, or empty.
        code: String,
    },
    /// The bucket or container does not exist.
    #[error("there is no bucket or container {0}")]
    NoBucket(String),
    /// The bucket is not in the configured region.
    #[error("the bucket is in region {0:?}; the configuration names another one")]
    Region(String),
    /// Credentials are missing, or their provider failed.
    #[error(
        "no credentials: the environment names none that can be used, and {host} gives out none"
    )]
    Credentials {
        /// The credential provider.
        host: String,
        /// The cause.
        source: RootCause,
    },
    /// A login gives no credentials.
    #[error("{0}")]
    Keys(RootCause),
    /// The store does not support conditional writes.
    #[error("it cannot {doing} only if nobody else wrote it meanwhile{hint}")]
    Unconditional {
        /// The operation.
        doing: ObjectOperation,
        /// What to do instead.
        hint: &'static str,
    },
    /// A record exceeds the size limit.
    #[error("{object} is larger than {most} bytes, the most that a record may have")]
    TooLarge {
        /// The object.
        object: String,
        /// The limit, in bytes.
        most: usize,
    },
    /// The response did not identify the object's version.
    #[error("it gives {0} no ETag")]
    Unversioned(String),
    /// Any other client error.
    #[error("it could not be asked to {doing}")]
    Client {
        /// The operation.
        doing: ObjectOperation,
        /// The cause.
        source: RootCause,
    },
    /// The bucket contains an object with an invalid key.
    #[error("it holds an object under a key that no ledger makes")]
    Key(#[source] RootCause),
    /// The request thread could not be started, or aborted a request.
    #[error("the requests to it cannot be run")]
    Worker(#[source] RootCause),
    /// The configured location is invalid.
    #[error(transparent)]
    Location(#[from] LocationError),
}

/// Why a bucket's location or credentials are invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum LocationError {
    /// Unsupported URL scheme.
    #[error(
        "its url is none of s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://ACCOUNT/CONTAINER/PREFIX"
    )]
    Scheme,
    /// A `file://` URL.
    #[error(
        "a directory does not support conditional writes; choose the ledger kind local instead"
    )]
    Folder,
    /// A URL segment is missing or has invalid characters.
    #[error("its url has no valid {0} (letters, digits, - _ and . only)")]
    Part(&'static str),
    /// Without a prefix, the ledger would be mixed with the bucket's other objects.
    #[error("its url has no prefix after the bucket; the ledger needs its own prefix")]
    Prefix,
    /// Bad endpoint. It is not shown, because it may hold a password.
    #[error(
        "its endpoint is not https://HOST[:PORT][/PATH] or http://..., without user, password or query"
    )]
    Endpoint,
    /// An S3 bucket has neither a region nor an endpoint.
    #[error("its region is missing; S3 without an endpoint of its own needs one")]
    Region,
    /// No S3 credentials were found.
    #[error(transparent)]
    Keys(#[from] CredentialsNotFound),
    /// Workload identity federation credentials, which another tool must exchange for a token.
    #[error(
        "GOOGLE_APPLICATION_CREDENTIALS is of type external_account, which has to be exchanged for a token first; give that as GOOGLE_OAUTH_ACCESS_TOKEN (`gcloud auth print-access-token`, or `token_format: access_token` of google-github-actions/auth)"
    )]
    Federated,
    /// A login of Google or Azure that cannot be used.
    #[error("{0}")]
    Login(String),
    /// Credentials that contradict each other or cannot be read.
    #[error("the credentials in the environment cannot be used; those read are: {0}")]
    Credentials(String),
}
