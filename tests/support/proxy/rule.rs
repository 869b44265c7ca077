//! The faults that a proxy injects, and the requests that they apply to.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;

use crate::support::http::{Request, build_response};

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// It is not forwarded and never answered.
    Stall,
    /// It is forwarded, and its answer never comes back.
    StallAfter,
    /// The response is delayed.
    Delay(Duration),
    /// The request is delayed, then forwarded even if the client has left.
    Hold(Duration),
    /// It is held until the test forwards or cuts it; see [`super::Proxy::wait_until_held`].
    Gate,
    /// A part of its head is forwarded, then both connections are cut.
    CutHead,
    /// Cuts after half of the body or, without a body, just before the end of the head.
    CutBody,
    /// The server handles it, but the connection is cut before the response.
    CutAfter,
    /// As [`Fault::CutAfter`], with half of the answer.
    CutWithin,
    /// The proxy answers with this status; nothing is forwarded.
    Answer(u16),
    /// The proxy answers as AWS does when it throttles a client.
    Throttle,
    /// The proxy answers as the Kubernetes API server does, with these seconds in `Retry-After`.
    Status(u16, Option<u32>),
}

impl Fault {
    /// The response that the proxy sends without forwarding, if any.
    pub(super) fn canned_response(self) -> Option<Vec<u8>> {
        match self {
            Self::Answer(status) => {
                let body = format!("the proxy answers {status}\n");
                let status = format!("{status} Answered by the proxy");
                Some(build_response(&status, "Content-Type: text/plain\r\n", body.as_bytes()))
            }
            Self::Throttle => {
                let body = "<ErrorResponse><Error><Type>Sender</Type><Code>Throttling</Code>\
                            <Message>Rate exceeded</Message></Error></ErrorResponse>";
                Some(build_response(
                    "400 Bad Request",
                    "Content-Type: text/xml\r\n",
                    body.as_bytes(),
                ))
            }
            Self::Status(status, wait) => {
                let reason = match status {
                    429 => "TooManyRequests",
                    500 => "InternalError",
                    503 => "ServiceUnavailable",
                    504 => "Timeout",
                    _ => "",
                };
                let body = json!({
                    "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
                    "message": "the proxy answers", "reason": reason, "code": status,
                    "details": wait.map(|seconds| json!({"retryAfterSeconds": seconds})),
                });
                let wait = wait.map(|seconds| format!("Retry-After: {seconds}\r\n"));
                let fields =
                    format!("Content-Type: application/json\r\n{}", wait.unwrap_or_default());
                let status = format!("{status} Answered by the proxy");
                Some(build_response(&status, &fields, body.to_string().as_bytes()))
            }
            _ => None,
        }
    }
}

/// Methods separated by `|`, and a substring of the path or query. Either may be empty.
pub(crate) type RequestPattern = (&'static str, &'static str);

fn matches_pattern((methods, target): RequestPattern, request: &Request) -> bool {
    let method = methods.is_empty() || methods.split('|').any(|one| one == request.method());
    method && request.target().contains(target)
}

/// Whether a request to the Kubernetes API server may change something: no read, no dry run, and no
/// review of the user's own permissions.
pub(crate) fn writes(request: &Request) -> bool {
    !matches!(request.method(), "GET" | "HEAD" | "OPTIONS")
        && !is_dry_run(request)
        && !request.target().contains("/selfsubject")
}

/// Whether a request to the Kubernetes API server is a dry run.
pub(crate) fn is_dry_run(request: &Request) -> bool {
    // The API server ignores the query of a deletion that has a body.
    if request.method() == "DELETE" && !request.body.is_empty() {
        let options: serde_json::Value = serde_json::from_slice(&request.body).unwrap_or_default();
        return options["dryRun"] == json!(["All"]);
    }
    request.target().contains("dryRun=All")
}

/// A fault, and the requests that it applies to.
#[derive(Clone, Debug)]
pub(crate) struct Rule {
    fault: Fault,
    of: RequestPattern,
    which: fn(&Request) -> bool,
    after: Option<RequestPattern>,
    skip: usize,
    times: usize,
    /// The requests it applied to, if it applies once to each.
    met: Option<BTreeSet<(String, String)>>,
}

impl Rule {
    /// Applies `fault` to every request.
    pub(crate) fn each(fault: Fault) -> Self {
        let which = |_: &Request| true;
        Self { fault, of: ("", ""), which, after: None, skip: 0, times: usize::MAX, met: None }
    }

    /// Only requests that match this pattern.
    pub(crate) fn on(self, of: RequestPattern) -> Self {
        Self { of, ..self }
    }

    /// Only requests that satisfy this predicate, such as [`writes`].
    pub(crate) fn filter(self, which: fn(&Request) -> bool) -> Self {
        Self { which, ..self }
    }

    /// Only requests after the first match of this pattern.
    pub(crate) fn after(self, of: RequestPattern) -> Self {
        Self { after: Some(of), ..self }
    }

    /// Starts at the matching request with this number (1-based).
    pub(crate) fn starting_at(self, number: usize) -> Self {
        Self { skip: number - 1, ..self }
    }

    /// At most this many.
    pub(crate) fn times(self, times: usize) -> Self {
        Self { times, ..self }
    }

    /// Only the first request with the same method, path and query.
    pub(crate) fn once_for_each(self) -> Self {
        Self { met: Some(BTreeSet::new()), ..self }
    }

    /// Counts a request, and returns the fault if this rule applies.
    pub(super) fn fault_for(&mut self, request: &Request) -> Option<Fault> {
        if let Some(first) = self.after {
            self.after = self.after.filter(|_| !matches_pattern(first, request));
            return None;
        }
        if !matches_pattern(self.of, request) || !(self.which)(request) {
            return None;
        }
        if let Some(met) = &mut self.met
            && !met.insert((request.method().to_owned(), request.target().to_owned()))
        {
            return None;
        }
        if self.skip > 0 {
            self.skip -= 1;
            return None;
        }
        self.times = self.times.checked_sub(1)?;
        Some(self.fault)
    }
}
