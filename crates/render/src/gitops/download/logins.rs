//! Finds the user's own logins where Helm, Docker and curl keep them. Renderers never see them.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_project::subprocess::{self, Limits};
use serde_json::Value;
use url::Url;

use super::address;
use crate::gitops::engine::Engine;
use crate::gitops::value::{Fields, parse};

const HELPER_TIMEOUT: Duration = Duration::from_secs(30);

/// Gives values for the header `Authorization`.
pub(super) struct Logins<'e>(&'e [(OsString, OsString)]);

/// What a registry or its token server is shown.
pub(super) enum RegistryLogin {
    /// The value for `Authorization`.
    Basic(String),
    /// A refresh token of OAuth 2, as `az acr login` stores it.
    IdentityToken(String),
}

impl Engine {
    /// The path in an environment variable, unless that is empty.
    pub(super) fn variable(&self, name: &str) -> Option<PathBuf> {
        self.logins().variable(name)
    }

    pub(super) fn logins(&self) -> Logins<'_> {
        Logins(&self.setup.repository.environment().environment)
    }
}

fn basic(user: &str, password: &str) -> Option<String> {
    (!password.is_empty())
        .then(|| format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
}

/// An entry of `auths`. Beside an identity token, `auth` has no password.
fn stored_login(entry: &Value) -> Option<RegistryLogin> {
    match (entry.text("identitytoken"), entry.text("auth")) {
        ("", "") => basic(entry.text("username"), entry.text("password")).map(RegistryLogin::Basic),
        ("", encoded) => Some(RegistryLogin::Basic(format!("Basic {encoded}"))),
        (token, _) => Some(RegistryLogin::IdentityToken(token.to_owned())),
    }
}

fn read(path: Option<PathBuf>) -> Value {
    let bytes = path.and_then(|path| std::fs::read(path).ok()).unwrap_or_default();
    serde_json::from_slice(&bytes).or_else(|_| parse("", &bytes)).unwrap_or_default()
}

impl Logins<'_> {
    fn variable(&self, name: &str) -> Option<PathBuf> {
        self.0
            .iter()
            .find(|(one, value)| one == name && !value.is_empty())
            .map(|(_, one)| one.into())
    }

    fn in_home(&self, variable: &str, default: &str) -> Option<PathBuf> {
        self.variable(variable).or_else(|| Some(self.variable("HOME")?.join(default)))
    }

    fn helm_file(&self, variable: &str, name: &str) -> Value {
        let usual = if cfg!(target_os = "macos") { "Library/Preferences" } else { ".config" };
        let folder = self.variable("HELM_CONFIG_HOME");
        let folder = folder.or_else(|| Some(self.in_home("XDG_CONFIG_HOME", usual)?.join("helm")));
        read(self.variable(variable).or_else(|| Some(folder?.join(name))))
    }

    /// The login from `helm repo add`, or else from `.netrc`.
    pub(super) fn for_file(&self, url: &str) -> Option<String> {
        let helm = self.helm_file("HELM_REPOSITORY_CONFIG", "repositories.yaml");
        let all = helm.list("repositories").iter();
        all.filter(|one| address::below(url, one.text("url")).is_some())
            .find_map(|one| basic(one.text("username"), one.text("password")))
            .or_else(|| self.netrc(Url::parse(url).ok()?.host_str()?))
    }

    fn netrc(&self, host: &str) -> Option<String> {
        let text = std::fs::read_to_string(self.in_home("NETRC", ".netrc")?).ok()?;
        let words: Vec<&str> = text.split_whitespace().collect();
        let mut entries = words.split(|word| matches!(*word, "machine" | "default"));
        let entry = entries.find(|entry| entry.first() == Some(&host))?;
        let value = |name: &str| entry.iter().skip_while(|word| **word != name).nth(1);
        basic(value("login")?, value("password")?)
    }

    /// The login from `helm registry login` or `docker login`.
    pub(super) fn for_registry(&self, host: &str) -> Option<RegistryLogin> {
        let is_hub = matches!(host, "docker.io" | "registry-1.docker.io");
        let host = if is_hub { "https://index.docker.io/v1/" } else { host };
        let docker = self.in_home("DOCKER_CONFIG", ".docker").map(|one| one.join("config.json"));
        let files = [self.helm_file("HELM_REGISTRY_CONFIG", "registry/config.json"), read(docker)];
        files.iter().find_map(|file| {
            let stored = file.at("auths").get(host).and_then(stored_login);
            let helper = file.at("credHelpers").get(host).unwrap_or(file.at("credsStore"));
            stored.or_else(|| self.ask_helper(helper.as_str()?, host))
        })
    }

    fn ask_helper(&self, helper: &str, host: &str) -> Option<RegistryLogin> {
        let mut command = subprocess::command(format!("docker-credential-{helper}"), self.0);
        // In the checkout, a relative entry of `PATH` could run a committed file.
        command.arg("get").current_dir("/");
        let limits =
            Limits { timeout: HELPER_TIMEOUT, max_output: 1 << 20, interrupted: &|| false };
        let output = subprocess::run(&mut command, &[host.as_bytes()], limits).ok()?;
        let answer: Value = serde_json::from_slice(&output.stdout).ok()?;
        match (answer.text("Username"), answer.text("Secret")) {
            ("<token>", token) => Some(RegistryLogin::IdentityToken(token.to_owned())),
            (user, password) => basic(user, password).map(RegistryLogin::Basic),
        }
    }
}
