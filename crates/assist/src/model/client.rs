//! Sends requests to a model provider, with retries. Never follows redirects.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

use countersign_project::config::{ModelEntry, Wire};
use countersign_project::custody::masked::Masked;
use countersign_project::runtime::RequestRuntime;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use reqwest::redirect::Policy;
use zeroize::Zeroizing;

#[cfg(feature = "cloudformation")]
use super::bedrock::signature;
use super::{AnswerFormat, Completion, Message, ModelError, Request, endpoint, wire};

/// Timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a complete response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum size of a response body.
const MAX_RESPONSE_BYTES: usize = 8 << 20;
/// Includes the first attempt.
const MAX_ATTEMPTS: u32 = 3;
/// Caps the retry delay that a provider can request.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);
/// How often to check for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A header of each request. Its value may be secret.
pub struct Header {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: Zeroizing<String>,
}

impl Header {
    /// The header that carries an API key: the one that is named, or the provider's.
    pub fn for_key(entry: &ModelEntry, name: Option<&str>, key: &str) -> Self {
        let name = name
            .filter(|name| !name.is_empty())
            .unwrap_or_else(|| endpoint::key_header(entry, key));
        let scheme = if name.eq_ignore_ascii_case("authorization") { "Bearer " } else { "" };
        Self { name: name.to_owned(), value: Zeroizing::new(format!("{scheme}{key}")) }
    }
}

impl fmt::Debug for Header {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Header").field("name", &self.name).finish_non_exhaustive()
    }
}

/// An HTTP client bound to one model endpoint and one key.
#[derive(Debug)]
pub struct Client {
    http: reqwest::Client,
    worker: RequestRuntime,
    entry: ModelEntry,
    address: String,
    host: String,
}

impl Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// [`ModelError::Client`].
    pub fn new(entry: &ModelEntry, own: &[Header]) -> Result<Self, ModelError> {
        let failed = ModelError::Client;
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if entry.wire == Wire::Messages {
            headers.insert("anthropic-version", HeaderValue::from_static("2023-06-01"));
        }
        for Header { name, value } in own {
            let name: HeaderName =
                name.parse().map_err(|_| failed(format!("{name:?} is not a valid header name")))?;
            let value = HeaderValue::from_str(value);
            let mut value = value.map_err(|_| {
                failed(format!("the key or value for {name} contains invalid characters"))
            })?;
            value.set_sensitive(true);
            headers.insert(name, value);
        }
        let mut builder = reqwest::Client::builder();
        if entry.url.starts_with("http://") {
            // Plain HTTP is allowed because it stays on loopback. A proxy would see key and evidence.
            builder = builder.no_proxy();
        }
        let http = builder
            // A redirect would forward the key.
            .redirect(Policy::none())
            .default_headers(headers)
            .user_agent(concat!("countersign/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(RESPONSE_TIMEOUT)
            .build()
            .map_err(|error| failed(countersign_core::error_chain::to_line(&error)))?;
        let worker = RequestRuntime::start().map_err(|error| failed(error.to_string()))?;
        let address = endpoint::endpoint_url(entry);
        let host = address.split('/').nth(2).unwrap_or_default().to_owned();
        Ok(Self { http, worker, entry: entry.clone(), address, host })
    }

    /// The endpoint URL.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Builds a request without sending it.
    pub fn request(&self, system: &Masked, messages: &[Message], format: &AnswerFormat) -> Request {
        wire::build_request(&self.entry, system, messages, format)
    }

    /// Sends a request and waits for the complete response, retrying transient errors. Calls `tell`
    /// periodically with the elapsed time.
    ///
    /// # Errors
    /// [`ModelError`].
    pub fn send(
        &self,
        request: &Request,
        interrupted: &Arc<AtomicBool>,
        tell: &dyn Fn(Duration),
    ) -> Result<Completion, ModelError> {
        let started = Instant::now();
        let mut tries = 1;
        loop {
            let (found, advice) =
                self.send_once(request, interrupted, &|| tell(started.elapsed()))?;
            let (bytes, milliseconds) = (request.bytes.len(), started.elapsed().as_millis());
            let why = found.as_ref().err().map(ToString::to_string);
            tracing::debug!(host = self.host, bytes, milliseconds, tries, why, "asked a model");
            let error = match found {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let pause =
                advice.delay.unwrap_or(Duration::from_millis(500 << tries)).min(MAX_RETRY_DELAY);
            let may_retry = advice.should_retry.unwrap_or(error.is_transient());
            if !may_retry || tries >= MAX_ATTEMPTS || started.elapsed() + pause > RESPONSE_TIMEOUT {
                return Err(error);
            }
            tries += 1;
            let until = Instant::now() + pause;
            while Instant::now() < until {
                if interrupted.load(Ordering::SeqCst) {
                    return Err(ModelError::Interrupted);
                }
                std::thread::sleep(
                    POLL_INTERVAL.min(until.saturating_duration_since(Instant::now())),
                );
            }
        }
    }

    /// Makes one attempt. Also returns the retry delay, if the provider gave one.
    fn send_once(
        &self,
        request: &Request,
        interrupted: &Arc<AtomicBool>,
        tell: &dyn Fn(),
    ) -> Result<(Result<Completion, ModelError>, RetryAdvice), ModelError> {
        let asked = self.http.post(&self.address).body(request.bytes.clone());
        let (host, wire, sent) = (self.host.clone(), self.entry.wire, request.bytes.len());
        let (say, heard) = std::sync::mpsc::channel();
        let signing =
            self.entry.aws.clone().map(|aws| (aws, self.address.clone(), request.bytes.clone()));
        self.worker.spawn(async move {
            let signature = match &signing {
                Some((aws, url, body)) => signature(aws, url, body).await,
                None => Ok(HeaderMap::new()),
            };
            let found = match signature {
                Ok(headers) => fetch_completion(asked.headers(headers), &host, wire, sent).await,
                Err(why) => (Err(ModelError::Client(why)), RetryAdvice::default()),
            };
            // The caller may have stopped waiting.
            let _late = say.send(found);
        });
        loop {
            match heard.recv_timeout(POLL_INTERVAL) {
                Ok(found) => return Ok(found),
                Err(std::sync::mpsc::RecvTimeoutError::Timeout) => {}
                Err(std::sync::mpsc::RecvTimeoutError::Disconnected) => {
                    return Err(ModelError::Client("internal error".to_owned()));
                }
            }
            if interrupted.load(Ordering::SeqCst) {
                return Err(ModelError::Interrupted);
            }
            tell();
        }
    }
}

#[cfg(not(feature = "cloudformation"))]
async fn signature(
    _: &countersign_project::config::AwsSigning,
    _: &str,
    _: &[u8],
) -> Result<HeaderMap, String> {
    Err("this binary was built without `cloudformation`, which has the AWS credentials".to_owned())
}

/// What the response headers say about sending a request again.
#[derive(Clone, Copy, Default)]
struct RetryAdvice {
    /// Overrides what the status implies.
    should_retry: Option<bool>,
    delay: Option<Duration>,
}

async fn fetch_completion(
    asked: reqwest::RequestBuilder,
    host: &str,
    wire: Wire,
    sent: usize,
) -> (Result<Completion, ModelError>, RetryAdvice) {
    let lost = |error: reqwest::Error| {
        // Omit the URL; the error already names the host.
        let why = countersign_core::error_chain::to_line(&error.without_url());
        ModelError::Unanswered { host: host.to_owned(), why }
    };
    let mut response = match asked.send().await {
        Ok(response) => response,
        Err(error) => return (Err(lost(error)), RetryAdvice::default()),
    };
    let status = response.status();
    if status.is_redirection() {
        return (Err(ModelError::Redirected { host: host.to_owned() }), RetryAdvice::default());
    }
    let should_retry = response.headers().get("x-should-retry");
    let advice = RetryAdvice {
        should_retry: should_retry.and_then(|value| value.to_str().ok()?.parse().ok()),
        delay: retry_after(response.headers()),
    };
    let mut body = Vec::new();
    loop {
        match response.chunk().await {
            Ok(Some(piece)) => body.extend_from_slice(&piece),
            Ok(None) => break,
            Err(error) => return (Err(lost(error)), advice),
        }
        if body.len() > MAX_RESPONSE_BYTES {
            return (Err(ModelError::TooLarge(MAX_RESPONSE_BYTES)), RetryAdvice::default());
        }
    }
    (wire::parse_response(wire, host, (status.as_u16(), &body), sent), advice)
}

/// Parses the retry delay, given in milliseconds, in seconds or as a date.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name: &str| headers.get(name)?.to_str().ok().map(str::trim);
    if let Some(milliseconds) = text("retry-after-ms").and_then(|text| text.parse::<f64>().ok()) {
        return Duration::try_from_secs_f64(milliseconds / 1_000.0).ok();
    }
    let asked = text(RETRY_AFTER.as_str())?;
    if let Ok(seconds) = asked.parse::<f64>() {
        return Duration::try_from_secs_f64(seconds).ok();
    }
    let date =
        time::OffsetDateTime::parse(asked, &time::format_description::well_known::Rfc2822).ok()?;
    SystemTime::from(date).duration_since(SystemTime::now()).ok()
}
