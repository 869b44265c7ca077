//! Finds out how the user signs in to a forge's API, and leaves that to `gh` or `glab` where they can.
//!
//! Sources: `gh help environment`, `gh api --help` and `glab api --help`.

use std::ffi::OsString;
use std::path::Path;

use countersign_commands::Context;
use countersign_project::subprocess::Output;
use url::Url;

use super::http::run_program;
use super::{ApiError, connect::api_root};
use crate::pipeline::Forge;

const PERSONAL_TOKEN: &str = "COUNTERSIGN_FORGE_TOKEN";
/// `gh` would send these to every Enterprise Server.
const GH_ENTERPRISE_TOKENS: [&str; 2] = ["GH_ENTERPRISE_TOKEN", "GITHUB_ENTERPRISE_TOKEN"];
const GH_TOKENS: [&str; 2] = ["GH_TOKEN", "GITHUB_TOKEN"];
/// `glab` would send these to every host.
const GLAB_TOKENS: [&str; 3] = ["GITLAB_TOKEN", "GITLAB_ACCESS_TOKEN", "OAUTH_TOKEN"];
const GLAB_HOSTS: [&str; 3] = ["GITLAB_HOST", "GITLAB_URI", "GL_HOST"];
/// These would put colours into the answer.
const COLOUR_VARIABLES: [&str; 2] = ["GH_FORCE_TTY", "CLICOLOR_FORCE"];

/// Who sends the requests.
#[derive(Clone)]
pub(super) enum Login {
    /// A stranger, with `curl`.
    Nobody,
    /// `curl`, with this header.
    Token(String),
    /// `gh` or `glab`, which renews its token and has its own settings for the host.
    Tool(Tool),
}

/// Where the address of a server comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NamedBy {
    /// The user, or the user's Git or SSH.
    User,
    /// Only a link, which anybody can write. A token that names no host does not go there.
    Link,
}

/// `gh` or `glab`, for one host.
#[derive(Clone)]
pub(super) struct Tool {
    program: &'static str,
    environment: Vec<(OsString, OsString)>,
    /// The address of the API, to which the program adds a path.
    root: String,
}

impl Login {
    pub(super) fn with_token(forge: Forge, token: &str) -> Self {
        Self::Token(match forge {
            Forge::Github => format!("Authorization: Bearer {token}"),
            Forge::Gitlab => format!("PRIVATE-TOKEN: {token}"),
            Forge::Gitea => format!("Authorization: token {token}"),
        })
    }

    /// The user's login for the forge at this web address.
    pub(super) fn of_user(
        forge: Forge,
        server: &str,
        named_by: NamedBy,
        context: &Context,
    ) -> Self {
        let personal = context.variable(PERSONAL_TOKEN).filter(|_| named_by == NamedBy::User);
        let personal = personal.map(|token| Self::with_token(forge, &token));
        // The tools' tokens go only over HTTPS.
        let host = server.strip_prefix("https://");
        let login = match forge {
            Forge::Github => host.and_then(|host| of_gh(host, named_by, context)).or(personal),
            Forge::Gitlab => personal.or_else(|| of_glab(host?, named_by, context)),
            Forge::Gitea => personal,
        };
        login.unwrap_or(Self::Nobody)
    }
}

fn first_variable(names: &[&str], context: &Context) -> Option<String> {
    names.iter().find_map(|name| context.environment(name))
}

fn of_gh(host: &str, named_by: NamedBy, context: &Context) -> Option<Login> {
    if let Some(token) = first_variable(&GH_TOKENS, context).filter(|_| host == "github.com") {
        return Some(Login::with_token(Forge::Github, &token));
    }
    let is_meant = named_by == NamedBy::User
        || context.environment("GH_HOST").is_some_and(|meant| meant == host);
    let mut gh = Tool::new("gh", Forge::Github, host, context).with_variable("GH_HOST", host);
    if !is_meant {
        gh = gh.without(&GH_TOKENS).without(&GH_ENTERPRISE_TOKENS);
    }
    gh.ask(&["auth", "token", "--hostname", host], context).map(|_| Login::Tool(gh))
}

fn of_glab(host: &str, named_by: NamedBy, context: &Context) -> Option<Login> {
    let glab = Tool::new("glab", Forge::Gitlab, host, context)
        .without(&GLAB_TOKENS)
        // Its host would count instead of GITLAB_HOST.
        .without(&["GITLAB_REPO"])
        .with_variable("GLAB_COLOR", "never")
        .with_variable("GLAB_CHECK_UPDATE", "false");
    if let Some(token) = first_variable(&GLAB_TOKENS, context) {
        let meant = first_variable(&GLAB_HOSTS, context)
            .or_else(|| glab.ask(&["config", "get", "host"], context))
            .unwrap_or_else(|| "gitlab.com".to_owned());
        if meant.trim_start_matches("https://").trim_end_matches('/') == host {
            // It may be an OAuth token, which GitLab takes only as a bearer's.
            return Some(Login::Token(format!("Authorization: Bearer {token}")));
        }
    }
    let stored_for = |host: &str| glab.ask(&["config", "get", "token", "--host", host], context);
    let stored = stored_for(host)?;
    // Its configuration can have one token for all hosts.
    if named_by == NamedBy::Link && stored_for("any-host.invalid") == Some(stored) {
        return None;
    }
    // The option `--hostname` takes no port.
    Some(Login::Tool(glab.with_variable("GITLAB_HOST", host)))
}

impl Tool {
    fn new(program: &'static str, forge: Forge, host: &str, context: &Context) -> Self {
        let root = format!("{}/", api_root(forge, &format!("https://{host}")));
        Self { program, environment: context.environment.clone(), root }.without(&COLOUR_VARIABLES)
    }

    fn without(mut self, names: &[&str]) -> Self {
        self.environment.retain(|(name, _)| names.iter().all(|removed| name != removed));
        self
    }

    fn with_variable(self, name: &str, value: &str) -> Self {
        let mut tool = self.without(&[name]);
        tool.environment.push((name.into(), value.into()));
        tool
    }

    /// What a command prints, unless it fails or prints nothing.
    fn ask(&self, arguments: &[&str], context: &Context) -> Option<String> {
        let output = run_program(self.program, arguments, &self.environment, "", context).ok()?;
        let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
        (output.status.success() && !text.is_empty()).then_some(text)
    }

    /// Sends one request, whose JSON is in the file `body`. The output begins with the headers.
    pub(super) fn send(
        &self,
        method: &str,
        url: &Url,
        body: Option<&Path>,
        context: &Context,
    ) -> Result<Output, ApiError> {
        let path = url.as_str().strip_prefix(&self.root);
        let path = path.ok_or_else(|| ApiError::Malformed(url.to_string()))?;
        let mut arguments = vec!["api", "--include", "--method", method];
        let body = body.map(Path::to_string_lossy);
        if let Some(file) = &body {
            arguments.extend(["--header", "Content-Type: application/json", "--input", file]);
        }
        arguments.extend(["--", path]);
        run_program(self.program, &arguments, &self.environment, "", context)
    }
}
