//! The client for the APIs of GitHub, GitLab and Gitea.

mod connect;
mod curl;
mod http;
mod login;
mod merged_job;
mod pull_requests;
mod push_log;
mod rerun;

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use serde_json::Value;
use thiserror::Error;
use url::Url;

pub use connect::JOB_TOKEN;
pub use merged_job::{OUTCOME_MARK, start_merged_job};
pub use pull_requests::COMMENT_MARK;
pub use rerun::{Rerun, rerun_check};

use self::http::{Client, Method, Response};
use self::login::Login;
use crate::pipeline::Forge;

/// A list with more pages is an error, because a part of it would pass for the whole.
const MAX_PAGES: usize = 100;

/// Why a forge did not do what it was asked.
#[derive(Clone, Debug, Error)]
pub enum ApiError {
    /// The remote is a local path.
    #[error("set COUNTERSIGN_FORGE_URL to the web address of the repository")]
    NoAddress,
    /// The user has no token.
    #[error(
        "sign in to `gh` or `glab`, or set COUNTERSIGN_FORGE_TOKEN to an administrator's access token"
    )]
    NoToken,
    /// The user's token shows only a part of the settings.
    #[error("sign in as an administrator of the repository")]
    NoAdministrator,
    /// The request was not sent, or not answered.
    #[error("{0}")]
    NoAnswer(String),
    /// The answer has a status that is no success.
    #[error("{path} answers {status} ({})", Untrusted::value(.message))]
    Refused {
        /// The path below the root of the API.
        path: String,
        /// The HTTP status.
        status: u16,
        /// What the server says. Untrusted text.
        message: String,
    },
    /// The token's rate limit lasts for this many seconds.
    #[error("the Git host's rate limit is reached: try again in {0} seconds")]
    RateLimited(u64),
    /// The server redirects to this other one, which gets no token.
    #[error("the Git host redirects to another server, {0}")]
    Redirected(String),
    /// The answer for this path is no JSON, or an endless list.
    #[error("{0} does not answer as the API of the Git host does")]
    Malformed(String),
}

impl From<ApiError> for WorkflowError {
    fn from(error: ApiError) -> Self {
        let message = "a request to the Git host's API has failed";
        let hint = if matches!(error, ApiError::Refused { status: 401 | 403 | 404, .. }) {
            "check that COUNTERSIGN_API_TOKEN has not expired, and has the permissions that `ci setup` gives it"
        } else {
            "run the job again"
        };
        Self::new(Code::Error, message).because(error.to_string()).hint(hint)
    }
}

/// The API of one repository.
#[derive(Clone)]
pub struct Api {
    forge: Forge,
    /// The web address of the forge.
    server: String,
    /// The address of its API.
    root: String,
    /// The repository's path in the API.
    repository: String,
    client: Client,
}

pub(crate) fn encode(text: &str) -> String {
    url::form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The value at a JSON pointer, or null.
pub(crate) fn at<'v>(value: &'v Value, pointer: &str) -> &'v Value {
    value.pointer(pointer).unwrap_or(&Value::Null)
}

fn repository_path(forge: Forge, path: &str) -> String {
    match forge {
        Forge::Github | Forge::Gitea => format!("repos/{path}"),
        Forge::Gitlab => format!("projects/{}", encode(path)),
    }
}

impl Api {
    /// The API of another repository of the same forge.
    pub(crate) fn of_repository(&self, path: &str) -> Self {
        Self { repository: repository_path(self.forge, path), ..self.clone() }
    }

    /// Reads what is at the repository's address followed by `rest`, with all its pages.
    pub(crate) fn get_existing(&self, rest: &str) -> Result<Value, ApiError> {
        self.read_pages(&format!("{}{rest}", self.repository), MAX_PAGES)
    }

    /// The same, but null if there is nothing.
    pub(crate) fn get(&self, rest: &str) -> Result<Value, ApiError> {
        null_if_absent(self.get_existing(rest))
    }

    /// Reads only the first page of a list, which has its newest items; null if there is no list.
    pub(crate) fn get_newest(&self, rest: &str) -> Result<Value, ApiError> {
        null_if_absent(self.read_pages(&format!("{}{rest}", self.repository), 1))
    }

    /// Whether something is at the repository's address followed by `rest`.
    pub(crate) fn exists(&self, rest: &str) -> Result<bool, ApiError> {
        let path = format!("{}{rest}", self.repository);
        match self.send(Method::Get, &self.url_of(&path)?, &path) {
            Ok(_) => Ok(true),
            Err(ApiError::Refused { status: 404, .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The public SSH keys of an account, as lines of `.pub` files.
    pub(crate) fn keys_of(&self, login: &str) -> Result<Vec<String>, ApiError> {
        // This page needs no token, unless the server shows nothing to strangers.
        let stranger = Client { login: Login::Nobody, ..self.client.clone() };
        if let Ok(url) = format!("{}/{login}.keys", self.server).parse()
            && let Ok(Response { status: 200, body, .. }) = stranger.send(Method::Get, &url)
            && !body.trim_start().starts_with('<')
        {
            return Ok(body.lines().map(str::to_owned).collect());
        }
        let keys = self.read_pages(&format!("users/{login}/keys?per_page=100"), MAX_PAGES)?;
        Ok(items(&keys).filter_map(|key| at(key, "/key").as_str()).map(str::to_owned).collect())
    }

    fn write(&self, method: Method<'_>, rest: &str) -> Result<(), ApiError> {
        let path = format!("{}{rest}", self.repository);
        self.send(method, &self.url_of(&path)?, &path).map(drop)
    }

    /// Reads up to `pages` pages as one. Only with 1 may there be more.
    fn read_pages(&self, path: &str, pages: usize) -> Result<Value, ApiError> {
        let malformed = || ApiError::Malformed(format!("{}/{path}", self.root));
        let mut url = self.url_of(path)?;
        let mut all = Value::Null;
        for _ in 0..pages {
            let response = self.send(Method::Get, &url, path)?;
            append_page(&mut all, serde_json::from_str(&response.body).map_err(|_| malformed())?);
            match response.next_page(&url).filter(|_| pages > 1) {
                Some(next) => url = next,
                None => return Ok(all),
            }
        }
        Err(malformed())
    }

    fn url_of(&self, path: &str) -> Result<Url, ApiError> {
        let address = format!("{}/{path}", self.root.trim_end_matches('/'));
        address.parse().map_err(|_| ApiError::Malformed(address.clone()))
    }

    /// Fails unless the status is a success. `path` names the request in the error.
    fn send(&self, method: Method<'_>, url: &Url, path: &str) -> Result<Response, ApiError> {
        if matches!(self.client.login, Login::Nobody) {
            return Err(ApiError::NoToken);
        }
        let response = self.client.send(method, url)?;
        if !(200..300).contains(&response.status) {
            let (status, message) = (response.status, response.message());
            return Err(ApiError::Refused { path: path.to_owned(), status, message });
        }
        Ok(response)
    }
}

fn null_if_absent(answer: Result<Value, ApiError>) -> Result<Value, ApiError> {
    match answer {
        Err(ApiError::Refused { status: 404, .. }) => Ok(Value::Null),
        answer => answer,
    }
}

/// GitHub wraps some lists in an object, as in `{"total_count": 2, "secrets": […]}`.
fn append_page(all: &mut Value, page: Value) {
    match (all, page) {
        (Value::Array(all), Value::Array(more)) => all.extend(more),
        (Value::Object(all), Value::Object(more)) => {
            for (name, value) in more {
                append_page(all.entry(name).or_insert(Value::Null), value);
            }
        }
        (all, page) => *all = page,
    }
}
