//! Sends requests with time and size limits, and tracks whether a failed one may have reached the
//! server. Reads and dry runs are retried after transient failures.

use std::error::Error as StdError;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use http::header::{ACCEPT, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use http::{HeaderMap, Request, StatusCode};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper_util::client::legacy::Error as HttpError;
use kube::client::{AuthError, Body};
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout_at};

use super::cluster::Cluster;
use super::error_text::of_credentials;
use super::response::{Answer, Failure, Reason, Unanswered};
use super::status_reason;

/// Maximum size of a response, after decompression.
const MOST: usize = 512 << 20;
/// Maximum attempts per request. Does not apply to throttling.
const TRIES: u32 = 6;
/// Delay before the first retry. It doubles with each attempt.
const PAUSE: Duration = Duration::from_millis(100);
/// Upper limit for the server's `Retry-After`.
pub const LONGEST_ASKED: Duration = Duration::from_secs(30);

/// A request that is ready to send.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    /// Its URI has only a path and a query.
    pub(super) request: Request<Vec<u8>>,
    /// Context for errors.
    pub(super) about: About,
}

/// Describes a request in errors and logs.
#[derive(Clone, Debug)]
pub(super) struct About {
    /// The RBAC verb.
    pub(super) verb: &'static str,
    /// The object or list, for messages.
    pub(super) what: String,
    /// Plural of the kind.
    pub(super) plural: String,
}

/// The result of one attempt.
enum Reply {
    Heard(Heard),
    Lost(Lost),
}

/// A complete response.
#[derive(Debug, Default)]
pub(super) struct Heard {
    pub(super) status: u16,
    pub(super) retry_after: Option<Duration>,
    pub(super) warnings: Vec<String>,
    /// `None` if the body is not JSON.
    pub(super) body: Option<Value>,
}

/// A missing or incomplete response.
struct Lost {
    unsent: bool,
    untrusted: bool,
    /// Whether retrying cannot help.
    settled: bool,
    message: String,
}

impl Cluster {
    /// Sends a read or a dry run, retrying transient failures.
    pub(super) async fn ask(&self, asked: &Asked) -> Result<Answer, Failure> {
        self.send(asked, Idempotency::ReadOnly).await
    }

    /// Sends a write, retrying only if it certainly had no effect.
    pub(super) async fn tell(&self, asked: &Asked) -> Result<Answer, Failure> {
        self.send(asked, Idempotency::Write).await
    }

    async fn send(&self, asked: &Asked, idempotency: Idempotency) -> Result<Answer, Failure> {
        let (until, end) = self.limits();
        let mut tries = 0;
        loop {
            tries += 1;
            let started = Instant::now();
            let reply = self.once(&asked.request, end).await;
            let status = match &reply {
                Reply::Heard(heard) => heard.status,
                Reply::Lost(_) => 0,
            };
            let About { verb, what, plural: _ } = &asked.about;
            let milliseconds = started.elapsed().as_millis();
            tracing::debug!(status, milliseconds, tries, "{verb} {what}");
            let (failure, again, wait) = match reply {
                Reply::Heard(heard) if is_success(&heard) => return Ok(answer(heard)),
                Reply::Heard(heard) => {
                    let (status, wait) = (heard.status, heard.retry_after);
                    let failure = status_reason::failure(&asked.about, heard);
                    let again = match failure.reason() {
                        // Turned away before anything was done.
                        Some(Reason::Busy) => true,
                        Some(_) => false,
                        None => tries < TRIES && idempotency.may_repeat_after(status),
                    };
                    (failure, again, wait)
                }
                Reply::Lost(lost) => {
                    let again = !lost.settled && tries < TRIES && idempotency.may_repeat(&lost);
                    (lost.of(&asked.about), again, None)
                }
            };
            let pause = pause(&asked.request, tries, wait);
            if !again || Instant::now() + pause >= until {
                return Err(failure);
            }
            sleep(pause).await;
        }
    }

    /// The deadlines for retrying and for the last response. The first attempt always gets the full
    /// response timeout.
    fn limits(&self) -> (Instant, Instant) {
        let now = Instant::now();
        (now + self.whole(), now + self.whole().max(self.patience()))
    }

    async fn once(&self, request: &Request<Vec<u8>>, end: Instant) -> Reply {
        let end = end.min(Instant::now() + self.patience());
        let mut request = request.clone();
        let agent =
            http::HeaderValue::from_static(concat!("countersign/", env!("CARGO_PKG_VERSION")));
        request.headers_mut().insert(USER_AGENT, agent);
        let sent = timeout_at(end, self.client().send(request.map(Body::from))).await;
        let response = match sent {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => return Reply::Lost(self.lost(&error)),
            Err(_) => return Reply::Lost(overdue(self.patience())),
        };
        let (head, body) = response.into_parts();
        let heard = Heard {
            status: head.status.as_u16(),
            retry_after: retry_after(&head.headers),
            warnings: warnings(&head.headers),
            body: None,
        };
        let bytes = match timeout_at(end, Limited::new(body, MOST).collect()).await {
            Ok(Ok(bytes)) => bytes.to_bytes(),
            Ok(Err(error)) => {
                let message = if error.is::<LengthLimitError>() {
                    format!("the answer is larger than {} MiB", MOST >> 20)
                } else {
                    format!("the answer was cut off: {}", chain(&*error))
                };
                let settled = error.is::<LengthLimitError>();
                return Reply::Lost(Lost { settled, ..lost(message) });
            }
            Err(_) => return Reply::Lost(overdue(self.patience())),
        };
        let body = serde_json::from_slice(&bytes).ok();
        if body.is_none() && head.status.is_success() {
            return Reply::Lost(lost("the answer is no JSON".to_owned()));
        }
        Reply::Heard(Heard { body, ..heard })
    }

    /// Classifies a client error. Messages from lower layers contain addresses but no credentials;
    /// the output of a credential plugin is dropped.
    fn lost(&self, error: &kube::Error) -> Lost {
        let mut at: Option<&(dyn StdError + 'static)> = Some(error);
        while let Some(layer) = at {
            if let Some(error) = layer.downcast_ref::<AuthError>() {
                let message = of_credentials(error, self.plugin());
                return Lost { unsent: true, settled: true, ..lost(message) };
            }
            if layer.downcast_ref::<HttpError>().is_some_and(HttpError::is_connect) {
                let message = chain(layer);
                let untrusted = message.contains("invalid peer certificate");
                let message = if untrusted {
                    format!("the server does not belong to the trusted authority: {message}")
                } else {
                    format!("no connection: {message}")
                };
                return Lost { unsent: true, untrusted, settled: untrusted, message };
            }
            at = layer.source();
        }
        // The outermost error only repeats its source.
        lost(format!("no answer: {}", chain(error.source().unwrap_or(error))))
    }
}

/// Determines when a request may be retried.
#[derive(Clone, Copy, Debug)]
enum Idempotency {
    /// A read or a dry run.
    ReadOnly,
    /// It changes something.
    Write,
}

impl Idempotency {
    /// Whether to retry after an inconclusive HTTP status.
    fn may_repeat_after(self, status: u16) -> bool {
        match self {
            Self::ReadOnly => matches!(status, 408 | 500 | 502 | 503 | 504),
            // The write may still have taken effect.
            Self::Write => false,
        }
    }

    /// Whether to retry after a transport error.
    fn may_repeat(self, lost: &Lost) -> bool {
        match self {
            Self::ReadOnly => true,
            Self::Write => lost.unsent,
        }
    }
}

impl Lost {
    fn of(self, about: &About) -> Failure {
        let Self { unsent, untrusted, settled: _, message } = self;
        let About { verb, what, plural: _ } = about;
        let what = what.clone();
        Failure::Unanswered(Box::new(Unanswered { verb, what, message, unsent, untrusted }))
    }
}

impl About {
    /// The error for an unusable response.
    pub(super) fn unanswered(&self, message: String) -> Failure {
        lost(message).of(self)
    }
}

/// Builds an HTTP request; `None` if the URI is invalid.
pub(super) fn request(
    method: http::Method,
    address: &str,
    accept: &'static str,
    content: Option<(&'static str, Vec<u8>)>,
) -> Option<Request<Vec<u8>>> {
    let mut builder = Request::builder().method(method).uri(address).header(ACCEPT, accept);
    if let Some((kind, _)) = &content {
        builder = builder.header(CONTENT_TYPE, *kind);
    }
    builder.body(content.map(|(_, body)| body).unwrap_or_default()).ok()
}

fn is_success(heard: &Heard) -> bool {
    StatusCode::from_u16(heard.status).is_ok_and(|status| status.is_success())
}

fn answer(heard: Heard) -> Answer {
    Answer { object: heard.body.unwrap_or_default(), warnings: heard.warnings }
}

fn lost(message: String) -> Lost {
    Lost { unsent: false, untrusted: false, settled: false, message }
}

fn overdue(patience: Duration) -> Lost {
    lost(format!("nothing came within {} s", patience.as_secs_f32()))
}

/// Joins an error and its causes, removing text that an error repeats from its source.
fn chain(error: &(dyn StdError + 'static)) -> String {
    let mut texts = vec![error.to_string()];
    texts.extend(crate::error_chain::of(error));
    let mut line = String::new();
    for (index, text) in texts.iter().enumerate() {
        let deeper = texts.get(index + 1).is_some_and(|next| text.ends_with(next.as_str()));
        let text = match texts.get(index + 1) {
            Some(next) if deeper => text.strip_suffix(next.as_str()).unwrap_or(text),
            Some(_) | None => text,
        };
        let text = text.trim_end_matches([' ', ':']);
        if !text.is_empty() {
            line.push_str(if line.is_empty() { "" } else { ": " });
            line.push_str(text);
        }
    }
    line
}

/// The delay before the next attempt. Jitter derived from the URI spreads out requests that failed
/// together.
fn pause(request: &Request<Vec<u8>>, tries: u32, asked: Option<Duration>) -> Duration {
    let most = PAUSE.saturating_mul(1 << tries.saturating_sub(1).min(6));
    let mut hasher = DefaultHasher::new();
    (request.uri(), tries).hash(&mut hasher);
    let part = u32::try_from(hasher.finish() % 512).unwrap_or_default();
    let own = most / 2 + (most / 1024) * part;
    asked.map_or(own, |asked| asked.min(LONGEST_ASKED) + own / 4)
}

/// `Retry-After` in seconds; the API server gives no dates.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds))
}

/// The texts of `Warning` headers (RFC 7234, 5.5): `299 - "text"`.
fn warnings(headers: &HeaderMap) -> Vec<String> {
    let mut found = Vec::new();
    for value in headers.get_all(http::header::WARNING) {
        let value = String::from_utf8_lossy(value.as_bytes());
        let mut rest = value.trim_start();
        while let Some(text) = warning(&mut rest) {
            if !found.contains(&text) {
                found.push(text);
            }
        }
    }
    found
}

/// Parses the next warning in a header value.
fn warning(rest: &mut &str) -> Option<String> {
    let (_code_and_agent, after) = rest.split_once('"')?;
    let mut text = String::new();
    let mut letters = after.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '"' => {
                *rest = after.get(at + 1..)?;
                // A date in quotes may follow.
                let next = rest.trim_start();
                if let Some(date) = next.strip_prefix('"') {
                    *rest = date.split_once('"').map_or("", |(_, rest)| rest);
                }
                return Some(text);
            }
            '\\' => text.extend(letters.next().map(|(_, letter)| letter)),
            _ => text.push(letter),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_come_without_code_agent_and_date() {
        let cases: [(&[&str], &[&str]); 4] = [
            (&[r#"299 - "v1 Thing is deprecated""#], &["v1 Thing is deprecated"]),
            (&[r#"299 - "a \"b\" \\ c", 299 host "d" "Sat, 1 Jan""#], &[r#"a "b" \ c"#, "d"]),
            (&[r#"299 - "one""#, r#"299 - "two""#, r#"299 - "one""#], &["one", "two"]),
            (&["299 - no quotes", r#"299 - "no end"#], &[]),
        ];
        for (headers, texts) in cases {
            let mut map = HeaderMap::new();
            for header in headers {
                map.append(http::header::WARNING, header.parse().unwrap());
            }
            assert_eq!(warnings(&map), texts, "{headers:?}");
        }
    }

    #[test]
    fn a_pause_grows_and_what_the_server_asks_for_is_kept_to_within_a_limit() {
        let ask = request(http::Method::GET, "/api", "application/json", None).unwrap();
        for (tries, least, most) in [(1, 50, 100), (3, 200, 400), (6, 1_600, 3_200)] {
            let pause = pause(&ask, tries, None).as_millis();
            assert!((least..=most).contains(&pause), "{tries}: {pause}");
        }
        let asked = |seconds| pause(&ask, 1, Some(Duration::from_secs(seconds))).as_secs();
        assert_eq!((asked(3), asked(100_000)), (3, 30));
    }
}
