//! Reads from a forge, with `gh` or `curl`: the settings of a repository, and people's public keys.

use std::ffi::OsString;
use std::time::Duration;

use countersign_commands::Context;
use countersign_project::subprocess::{self, Limits};
use serde_json::Value;

use super::Forge;

const TOKEN: &str = "COUNTERSIGN_FORGE_TOKEN";

/// The API of one repository. Its errors say how to make it readable.
#[derive(Clone)]
pub(crate) struct Api {
    forge: Forge,
    /// The web address of the forge.
    server: String,
    /// The repository's path in the API.
    repository: String,
    token: Option<String>,
    environment: Vec<(OsString, OsString)>,
}

struct Answer {
    status: String,
    body: String,
}

pub(crate) fn encode(text: &str) -> String {
    url::form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

fn repository_path(forge: Forge, path: &str) -> String {
    match forge {
        Forge::Github | Forge::Gitea => format!("repos/{path}"),
        Forge::Gitlab => format!("projects/{}", encode(path)),
    }
}

impl Api {
    /// `url` is the web address that the repository's remote suggests.
    pub(crate) fn new(
        forge: Forge,
        url: Option<String>,
        context: &Context,
    ) -> Result<Self, String> {
        let unknown =
            || "set COUNTERSIGN_FORGE_URL to the web address of the repository".to_owned();
        let url = context.variable("COUNTERSIGN_FORGE_URL").or(url).ok_or_else(unknown)?;
        let url = url.trim_end_matches('/');
        let address = url.split_once("://").filter(|(scheme, _)| scheme.starts_with("http"));
        let (host, path) =
            address.and_then(|(_, rest)| rest.split_once('/')).ok_or_else(unknown)?;
        // Gitea may be served below a path, and has no subgroups.
        let path = match path.rmatch_indices('/').nth(1) {
            Some((at, _)) if forge == Forge::Gitea => path.get(at + 1..).unwrap_or(path),
            Some(_) | None => path,
        };
        let server = url.strip_suffix(path).unwrap_or(url).trim_end_matches('/').to_owned();
        let repository = repository_path(forge, path);
        let mut environment = context.environment.clone();
        environment.push(("GH_HOST".into(), host.into()));
        // Never a variable that is set for other tools: the checkout chooses the server.
        Ok(Self { forge, server, repository, token: context.variable(TOKEN), environment })
    }

    /// The API of another repository of the same forge.
    pub(crate) fn of_repository(&self, path: &str) -> Self {
        Self { repository: repository_path(self.forge, path), ..self.clone() }
    }

    /// Reads what is at the repository's address followed by `rest`; null if there is nothing.
    pub(crate) fn get(&self, rest: &str) -> Result<Value, String> {
        let path = format!("{}{rest}", self.repository);
        let Answer { status, body } = self.ask_api(&path)?;
        match status.as_str() {
            "200" => serde_json::from_str(&body)
                .map_err(|_| format!("{} is not the API of the forge", self.server)),
            "404" if !rest.is_empty() => Ok(Value::Null),
            _ => {
                let said: Value = serde_json::from_str(&body).unwrap_or_default();
                let message = said.get("message").and_then(Value::as_str).unwrap_or_default();
                Err(format!(
                    "{path} answers {status} ({message}): sign in as an administrator of the repository"
                ))
            }
        }
    }

    /// Whether something is at the repository's address followed by `rest`.
    pub(crate) fn exists(&self, rest: &str) -> Result<bool, String> {
        let path = format!("{}{rest}", self.repository);
        match self.ask_api(&path)?.status.as_str() {
            "200" | "204" => Ok(true),
            "404" => Ok(false),
            status => Err(format!("{path} answers {status}")),
        }
    }

    /// The public SSH keys of an account, as lines of `.pub` files.
    pub(crate) fn keys_of(&self, login: &str) -> Result<Vec<String>, String> {
        // This page needs no token, unless the server shows nothing to strangers.
        let page = self.curl(&format!("{}/{login}.keys", self.server), "");
        if let Ok(Answer { status, body }) = &page
            && status == "200"
            && !body.trim_start().starts_with('<')
        {
            return Ok(body.lines().map(str::to_owned).collect());
        }
        let unknown = format!("{} shows no account {login}", self.server);
        let answer = self.ask_api(&format!("users/{login}/keys?per_page=100"));
        let answer = answer.map_err(|why| format!("{unknown} to strangers; {why}"))?;
        let keys: Vec<Value> = serde_json::from_str(&answer.body)
            .map_err(|_| format!("{unknown} (status {})", answer.status))?;
        Ok(keys.iter().filter_map(|key| Some(key.get("key")?.as_str()?.to_owned())).collect())
    }

    fn ask_api(&self, path: &str) -> Result<Answer, String> {
        let (version, header) = match self.forge {
            Forge::Github => return self.run("gh", &["api", "--include", path], ""),
            Forge::Gitlab => ("v4", "PRIVATE-TOKEN:"),
            Forge::Gitea => ("v1", "Authorization: token"),
        };
        let token = self.token.as_ref();
        let token =
            token.ok_or_else(|| format!("set {TOKEN} to an administrator's access token"))?;
        self.curl(&format!("{}/api/{version}/{path}", self.server), &format!("{header} {token}"))
    }

    /// The header goes to the input, so that a token is no argument.
    fn curl(&self, address: &str, header: &str) -> Result<Answer, String> {
        self.run(
            "curl",
            &["--silent", "--show-error", "--include", "--header", "@-", address],
            header,
        )
    }

    fn run(&self, program: &str, arguments: &[&str], input: &str) -> Result<Answer, String> {
        let mut command = subprocess::command(program, &self.environment);
        command.args(arguments).current_dir("/");
        let limits = Limits {
            timeout: Duration::from_secs(60),
            max_output: 16 << 20,
            interrupted: &|| false,
        };
        let output = subprocess::run(&mut command, &[input.as_bytes()], limits)
            .map_err(|_| format!("{program} is missing, or got no answer"))?;
        let text = String::from_utf8_lossy(&output.stdout);
        // A proxy's answer may come first.
        let (head, body) = text.rsplit_once("\r\n\r\n").unwrap_or_default();
        let status_line = head.lines().rfind(|line| line.starts_with("HTTP/"));
        match status_line.and_then(|line| line.split(' ').nth(1)) {
            Some(status) => Ok(Answer { status: status.to_owned(), body: body.to_owned() }),
            None => {
                let complaint = String::from_utf8_lossy(&output.stderr);
                Err(complaint.lines().next().unwrap_or("there was no answer").to_owned())
            }
        }
    }
}
