//! Sends the requests of an API, and handles redirects, pages, rate limits and short outages.
//!
//! Sources: GitHub, "Best practices for using the REST API"; GitLab, "REST API"; Gitea, "API Usage".

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::sync::Arc;
use std::time::Duration;

use countersign_commands::session::checkout;
use countersign_commands::{Context, Session};
use countersign_project::files::Scratch;
use countersign_project::git::HttpSettings;
use countersign_project::subprocess::{self, Limits, Output};
use serde_json::Value;
use url::Url;

use super::login::Login;
use super::{ApiError, curl};

/// How often a request is sent at most, with redirects and repetitions.
const MAX_TRIES: u32 = 4;
/// A rate limit that lasts longer is reported instead.
const MAX_WAIT_SECONDS: u64 = 120;
/// What GitHub asks for after a secondary rate limit that names no time.
const DEFAULT_WAIT_SECONDS: u64 = 60;
const BODY_FILE: &str = "body";

/// An HTTP method, with its body.
#[derive(Clone, Copy)]
pub(super) enum Method<'a> {
    Get,
    Post(&'a Value),
    Patch(&'a Value),
    Put(&'a Value),
}

pub(super) struct Response {
    pub(super) status: u16,
    /// By their names in lower case.
    headers: BTreeMap<String, String>,
    pub(super) body: String,
}

/// Sends requests with one login.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) context: Arc<Context>,
    pub(super) login: Login,
    pub(super) settings: HttpSettings,
}

impl Client {
    /// A client for the forge of the repository with this web address.
    pub(super) fn new(repository: &str, login: Login, context: Arc<Context>) -> Self {
        Self { settings: curl::settings_for(repository, &context), login, context }
    }

    /// Returns the final response, after redirects, rate limits and short outages.
    pub(super) fn send(&self, method: Method<'_>, url: &Url) -> Result<Response, ApiError> {
        let mut url = url.clone();
        for attempt in 1..MAX_TRIES {
            let response = self.send_once(method, &url)?;
            // A gateway may fail after the server has created something.
            let may_repeat = !matches!(method, Method::Post(_));
            if let Some(location) = response.location(&url) {
                if location.origin() != url.origin() {
                    return Err(ApiError::Redirected(location.origin().ascii_serialization()));
                }
                url = location;
            } else if let Some(seconds) = response.rate_limit(self.context.now().unix_seconds()) {
                if seconds > MAX_WAIT_SECONDS {
                    return Err(ApiError::RateLimited(seconds));
                }
                self.wait(seconds)?;
            } else if may_repeat && matches!(response.status, 502..=504) {
                self.wait(attempt.into())?;
            } else {
                return Ok(response);
            }
        }
        self.send_once(method, &url)
    }

    pub(super) fn wait(&self, seconds: u64) -> Result<(), ApiError> {
        for _ in 0..seconds {
            if self.context.is_interrupted() {
                return Err(ApiError::NoAnswer("the request was interrupted".to_owned()));
            }
            std::thread::sleep(Duration::from_secs(1));
        }
        Ok(())
    }

    fn send_once(&self, method: Method<'_>, url: &Url) -> Result<Response, ApiError> {
        let (name, body) = match method {
            Method::Get => ("GET", None),
            Method::Post(body) => ("POST", Some(body)),
            Method::Patch(body) => ("PATCH", Some(body)),
            Method::Put(body) => ("PUT", Some(body)),
        };
        // A comment can be longer than an argument may be.
        let folder = body.map(|body| self.write_body(body)).transpose()?;
        let file = folder.as_ref().map(|folder| folder.path().join(BODY_FILE));
        let request = curl::Request { method: name, url, credential: None, body: file.as_deref() };
        let output = match &self.login {
            Login::Nobody => request.send(&self.settings, &self.context)?,
            Login::Token(header) => {
                let request = curl::Request { credential: Some(header), ..request };
                request.send(&self.settings, &self.context)?
            }
            Login::Tool(tool) => tool.send(name, url, request.body, &self.context)?,
        };
        // `gh` and `glab` fail for a refusal. Otherwise a failure means that the answer is cut short.
        let response = Response::parse(&String::from_utf8_lossy(&output.stdout));
        response
            .filter(|response| output.status.success() || response.status >= 300)
            .ok_or_else(|| ApiError::NoAnswer(complaint(&output.stderr)))
    }

    fn write_body(&self, body: &Value) -> Result<Scratch, ApiError> {
        let not_written =
            |why: String| ApiError::NoAnswer(format!("the request cannot be written: {why}"));
        let folder = checkout::temp_folder("api", &Session::silent(&self.context))
            .map_err(|error| not_written(error.message().to_owned()))?;
        folder
            .write(BODY_FILE, body.to_string().as_bytes())
            .map_err(|error| not_written(error.to_string()))?;
        Ok(folder)
    }
}

/// The first line of a program's errors that says something. `glab` puts a heading above it.
fn complaint(stderr: &[u8]) -> String {
    let text = String::from_utf8_lossy(stderr);
    let line = text.lines().map(str::trim).find(|line| !["", "ERROR"].contains(line));
    line.unwrap_or("there was no answer").to_owned()
}

/// Runs outside of every checkout, whose remotes and settings `gh` and `glab` would read.
pub(super) fn run_program(
    program: &str,
    arguments: &[&str],
    environment: &[(OsString, OsString)],
    input: &str,
    context: &Context,
) -> Result<Output, ApiError> {
    let mut command = subprocess::command(program, environment);
    command.args(arguments).current_dir("/");
    let interrupted = &|| context.is_interrupted();
    let limits = Limits { timeout: Duration::from_secs(60), max_output: 64 << 20, interrupted };
    subprocess::run(&mut command, &[input.as_bytes()], limits)
        .map_err(|_| ApiError::NoAnswer(format!("{program} is missing, or got no answer")))
}

impl Response {
    fn parse(text: &str) -> Option<Self> {
        let (mut head, mut body) = text.split_once("\r\n\r\n")?;
        // A proxy's answer or `100 Continue` may come first.
        while body.starts_with("HTTP/") {
            (head, body) = body.split_once("\r\n\r\n")?;
        }
        let mut lines = head.lines();
        let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
        let mut headers = BTreeMap::new();
        for (name, value) in lines.filter_map(|line| line.split_once(':')) {
            headers.insert(name.to_ascii_lowercase(), value.trim().to_owned());
        }
        Some(Self { status, headers, body: body.to_owned() })
    }

    fn location(&self, asked: &Url) -> Option<Url> {
        let is_redirect = matches!(self.status, 301 | 302 | 307 | 308);
        asked.join(self.headers.get("location").filter(|_| is_redirect)?).ok()
    }

    /// For how many seconds after `now` the server takes no request, if that is why it refuses this one.
    fn rate_limit(&self, now: i64) -> Option<u64> {
        let number = |name: &str| self.headers.get(name)?.parse::<i64>().ok();
        if !matches!(self.status, 403 | 429) {
            return None;
        }
        let is_used_up = number("x-ratelimit-remaining") == Some(0);
        let until_reset =
            number("x-ratelimit-reset").filter(|_| is_used_up).map(|end| end.saturating_sub(now));
        match number("retry-after").or(until_reset) {
            Some(seconds) => Some(seconds.max(1).unsigned_abs()),
            None if self.status == 429 || self.body.contains("rate limit") => {
                Some(DEFAULT_WAIT_SECONDS)
            }
            None => None,
        }
    }

    /// The address of the next page of a list, which was `asked` for.
    pub(super) fn next_page(&self, asked: &Url) -> Option<Url> {
        let mut links = self.headers.get("link")?.split('<');
        let (address, _) = links.find(|link| link.contains("rel=\"next\""))?.split_once('>')?;
        let next = asked.join(address).ok()?;
        if next.origin() == asked.origin() {
            return Some(next);
        }
        // Behind a proxy, a server knows itself by another name. The token goes only to the one that is given.
        let mut same_server = asked.clone();
        same_server.set_query(next.query());
        Some(same_server)
    }

    /// What the server says about a refusal.
    pub(super) fn message(&self) -> String {
        let body: Value = serde_json::from_str(&self.body).unwrap_or_default();
        match body.get("message").or(body.get("error")) {
            Some(Value::String(message)) => message.clone(),
            Some(details) => details.to_string(),
            None => "no message".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(head: &str, body: &str) -> Response {
        let proxy = "HTTP/1.1 200 Connection established\r\n\r\n";
        Response::parse(&format!("{proxy}HTTP/2 {}\r\n\r\n{body}", head.replace('\n', "\r\n")))
            .unwrap()
    }

    #[test]
    fn a_rate_limit_lasts_as_long_as_the_server_says() {
        for (head, body, seconds) in [
            ("429\nRetry-After: 7", "", Some(7)),
            ("403\nx-ratelimit-remaining: 0\nx-ratelimit-reset: 1030", "", Some(30)),
            ("403\nx-ratelimit-remaining: 0\nx-ratelimit-reset: 999", "", Some(1)),
            ("403", "You have exceeded a secondary rate limit", Some(60)),
            ("403\nx-ratelimit-remaining: 9\nx-ratelimit-reset: 1030", "Forbidden", None),
            ("200\nx-ratelimit-remaining: 0\nx-ratelimit-reset: 1030", "[]", None),
        ] {
            assert_eq!(response(head, body).rate_limit(1000), seconds, "{head}");
        }
    }

    #[test]
    fn the_next_page_is_on_the_same_server() {
        let asked: Url = "https://git.example/api/list?limit=1".parse().unwrap();
        let next = |links: &str| {
            response(&format!("200\nLink: {links}"), "[]").next_page(&asked).map(String::from)
        };
        let links = r#"<https://git.example/7?page=1>; rel="prev", <https://git.example/7?page=3>; rel="next""#;
        assert_eq!(next(links).unwrap(), "https://git.example/7?page=3");
        let elsewhere = next(r#"<http://inner.example/x?page=2>; rel="next""#);
        assert_eq!(elsewhere.unwrap(), "https://git.example/api/list?page=2");
        assert_eq!(next(r#"<https://git.example/7?page=1>; rel="first""#), None);
    }
}
