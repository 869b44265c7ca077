//! Classifies failed requests at the HTTP level, because whether a request may have taken effect
//! decides whether an approval was spent.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt as _;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    ReqwestConnector,
};
use thiserror::Error;

use super::error::{ObjectError, ObjectOperation, RootCause};
use super::tokens::LoginError;
use crate::aws_credentials::CredentialsNotFound;
use crate::ledger::compare_and_swap::{Failure, FailureKind};

/// How many bytes of an error body are read.
const MAX_ERROR_BODY: usize = 64 << 10;

/// An unsuccessful HTTP response.
#[derive(Debug, Error)]
#[error("HTTP {status} from {host}")]
struct HttpStatusError {
    host: String,
    of_store: bool,
    status: u16,
    code: String,
    region: Option<String>,
    retry_after: Option<Duration>,
}

/// A transport error from a host other than the store, that is, a credential provider.
#[derive(Debug, Error)]
#[error("no answer from {host}")]
struct CredentialHostError {
    host: String,
    #[source]
    source: HttpError,
}

/// Creates HTTP clients that preserve the details of failed requests.
#[derive(Debug)]
pub(super) struct Connector {
    /// The store's host and port, to distinguish it from credential providers.
    authority: String,
}

impl Connector {
    /// Creates a connector for the store at this host and port.
    pub(super) fn new(authority: &str) -> Self {
        Self { authority: normalize_authority(authority) }
    }
}

/// Lowercases a host and strips a default port.
fn normalize_authority(authority: &str) -> String {
    let plain = authority.strip_suffix(":443").or_else(|| authority.strip_suffix(":80"));
    plain.unwrap_or(authority).to_ascii_lowercase()
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let inner = ReqwestConnector::default().connect(options)?;
        Ok(HttpClient::new(InspectingClient { inner, authority: self.authority.clone() }))
    }
}

struct InspectingClient {
    inner: HttpClient,
    authority: String,
}

impl fmt::Debug for InspectingClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InspectingClient")
            .field("authority", &self.authority)
            .finish_non_exhaustive()
    }
}

#[async_trait]
impl HttpService for InspectingClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let asked =
            request.uri().authority().map(|authority| normalize_authority(authority.as_str()));
        let host = asked.unwrap_or_default();
        let of_store = host == self.authority;
        let response = match self.inner.execute(request).await {
            Ok(response) => response,
            Err(error) if of_store => return Err(error),
            Err(source) => {
                let kind = source.kind();
                return Err(HttpError::new(kind, CredentialHostError { host, source }));
            }
        };
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status().as_u16();
        let region = response.headers().get("x-amz-bucket-region");
        let region = region.and_then(|value| value.to_str().ok()).map(sanitize_word);
        let seconds = response.headers().get("retry-after").and_then(|value| value.to_str().ok());
        let retry_after = seconds.and_then(|text| text.parse::<u16>().ok());
        let retry_after = retry_after.map(|seconds| Duration::from_secs(seconds.into()));
        let mut text = Vec::new();
        let mut body = response.into_body().bytes_stream();
        // The status is still useful if the body cannot be read.
        while let Some(Ok(more)) = body.next().await {
            text.extend_from_slice(&more);
            if text.len() > MAX_ERROR_BODY {
                break;
            }
        }
        let answer = HttpStatusError {
            host,
            of_store,
            status,
            code: error_code(&text),
            region,
            retry_after,
        };
        Err(HttpError::new(HttpErrorKind::Decode, answer))
    }
}

/// The error code in an XML response body, or an empty string.
fn error_code(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    let inner = text.split_once("<Code>").and_then(|(_, rest)| rest.split_once("</Code>"));
    inner.map(|(code, _)| sanitize_word(code)).unwrap_or_default()
}

/// Returns untrusted text if it is one short word, and an empty string otherwise.
fn sanitize_word(text: &str) -> String {
    let word = text.len() <= 64 && text.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-');
    if word { text.to_owned() } else { String::new() }
}

/// Classifies an `object_store` error.
pub(super) fn classify_error(
    error: &object_store::Error,
    doing: ObjectOperation,
    bucket: &str,
) -> Failure {
    let (mut answer, mut elsewhere, mut transport, mut keys) = (None, None, None, None);
    let mut innermost: &(dyn std::error::Error + 'static) = error;
    while let Some(source) = innermost.source() {
        innermost = source;
        answer = answer.or(source.downcast_ref::<HttpStatusError>());
        elsewhere = elsewhere.or(source.downcast_ref::<CredentialHostError>());
        transport = transport.or(source.downcast_ref::<HttpError>());
        keys = keys.or(source.downcast_ref::<CredentialsNotFound>());
    }
    let reason = RootCause(innermost.to_string());
    if let Some(answer) = answer {
        let is_throttled =
            answer.status == 429 || matches!(answer.code.as_str(), "SlowDown" | "ServerBusy");
        let failure = classify_response(answer, doing, bucket);
        return Failure { is_throttled, retry_after: answer.retry_after, ..failure };
    }
    if innermost.is::<LoginError>() {
        return refused(ObjectError::Keys(reason));
    }
    if let Some(keys) = keys {
        return refused(ObjectError::Keys(RootCause(keys.to_string())));
    }
    if let Some(CredentialHostError { host, .. }) = elsewhere {
        let host = host.clone();
        return refused(ObjectError::Credentials { host, source: reason });
    }
    if let Some(transport) = transport {
        return match transport.kind() {
            HttpErrorKind::Connect => Failure::new(
                FailureKind::Unsent,
                ObjectError::Unreachable { doing, source: reason },
            ),
            // Includes future kinds: a request may have taken effect unless it is known unsent.
            HttpErrorKind::Request
            | HttpErrorKind::Timeout
            | HttpErrorKind::Interrupted
            | HttpErrorKind::Decode
            | HttpErrorKind::Unknown
            | _ => Failure::new(
                FailureKind::NoResponse,
                ObjectError::NoResponse { doing, source: reason },
            ),
        };
    }
    classify_client_error(error, doing, safe_cause(innermost))
}

/// Keeps only the message of I/O errors. Others may quote their input, which can be a token.
fn safe_cause(innermost: &(dyn std::error::Error + 'static)) -> RootCause {
    match innermost.downcast_ref::<std::io::Error>() {
        Some(error) => RootCause(error.to_string()),
        None => RootCause("its answer, or what the credentials are in, cannot be read".to_owned()),
    }
}

/// Classifies an error from a non-HTTP store, or one raised before anything was sent.
fn classify_client_error(
    error: &object_store::Error,
    doing: ObjectOperation,
    source: RootCause,
) -> Failure {
    use object_store::Error;
    match error {
        Error::NotFound { .. } => {
            Failure::new(FailureKind::RecordNotFound, ObjectError::Client { doing, source })
        }
        Error::AlreadyExists { .. } | Error::Precondition { .. } | Error::NotModified { .. } => {
            Failure::new(FailureKind::PreconditionFailed, ObjectError::Client { doing, source })
        }
        Error::NotImplemented { implementer, .. } => {
            let folder = implementer.contains("LocalFileSystem");
            let hint = if folder { "; choose the ledger kind local for a directory" } else { "" };
            refused(ObjectError::Unconditional { doing, hint })
        }
        Error::InvalidPath { .. } => refused(ObjectError::Key(source)),
        Error::NotSupported { .. } => refused(ObjectError::Unconditional { doing, hint: "" }),
        Error::Generic { .. }
        | Error::JoinError { .. }
        | Error::PermissionDenied { .. }
        | Error::Unauthenticated { .. }
        | Error::UnknownConfigurationKey { .. }
        | _ => Failure::new(FailureKind::NoResponse, ObjectError::Client { doing, source }),
    }
}

fn classify_response(answer: &HttpStatusError, doing: ObjectOperation, bucket: &str) -> Failure {
    let HttpStatusError { host, of_store, status, code, region, retry_after: _ } = answer;
    let status = *status;
    if !of_store {
        let source = RootCause(format!("it answered with HTTP {status}"));
        let fate =
            if status >= 500 || status == 429 { FailureKind::Unsent } else { FailureKind::Refused };
        return Failure::new(fate, ObjectError::Credentials { host: host.clone(), source });
    }
    let spaced = if code.is_empty() { String::new() } else { format!(" {code}") };
    let failed = |doing| ObjectError::Failed { doing, status, code: spaced.clone() };
    let says = |fate, doing| Failure::new(fate, failed(doing));
    match (status, code.as_str()) {
        (404, "NoSuchBucket" | "ContainerNotFound") => {
            refused(ObjectError::NoBucket(bucket.to_owned()))
        }
        (404, "NoSuchKey" | "BlobNotFound") => says(FailureKind::RecordNotFound, doing),
        (301 | 307, _) | (400, "AuthorizationHeaderMalformed") if region.is_some() => {
            refused(ObjectError::Region(region.clone().unwrap_or_default()))
        }
        (304 | 409 | 412, _) => says(FailureKind::PreconditionFailed, doing),
        (501, _) => refused(ObjectError::Unconditional { doing, hint: "" }),
        // A gateway gave up, but the store may still process the request.
        (502 | 504, _) => says(FailureKind::NoResponse, doing),
        (408 | 429 | 500.., _) => says(FailureKind::ServerError, doing),
        (401 | 403, code) => {
            let reads = doing.verb == "read" && code == "AccessDenied";
            let hint = if reads {
                "; S3 also says so of an object that is not there to whom may not list the bucket"
            } else {
                ""
            };
            refused(ObjectError::Refused { doing, status, code: spaced, hint })
        }
        _ => says(FailureKind::Refused, doing),
    }
}

fn refused(error: ObjectError) -> Failure {
    Failure::new(FailureKind::Refused, error)
}

/// The failure for a request that timed out.
pub(super) fn timeout_failure(doing: ObjectOperation, seconds: f32) -> Failure {
    let source = RootCause(format!("nothing came within {seconds:.1} s"));
    Failure::new(FailureKind::NoResponse, ObjectError::NoResponse { doing, source })
}
