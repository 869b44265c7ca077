//! Asks Git and SSH how they reach a host, so that our own requests and clones go the same way.
//!
//! Sources: git-config(1), under `http.*`, `core.sshCommand` and `GIT_CONFIG_COUNT`; ssh(1), under `-G`;
//! ssh_config(5), under `StrictHostKeyChecking` and `VerifyHostKeyDNS`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use super::run::GitCommand;
use super::{GitEnvironment, GitError, Repository};
use crate::subprocess::{self, Limits};

/// How the names of the settings begin that say how a person reaches a host, and who makes their commits.
const PERSONAL_SETTINGS: [&str; 10] = [
    "core.sshcommand",
    "ssh.",
    "url.",
    "http.",
    "credential.",
    "user.",
    "author.",
    "committer.",
    "commit.gpgsign",
    "gpg.",
];

/// With these, SSH knows only the hosts in its files. The owner of a name could vouch for it in the DNS.
const KNOWN_HOSTS_ONLY: &str = "-o StrictHostKeyChecking=yes -o VerifyHostKeyDNS=no";

/// Git's proxy and certificates for one address. The proxy may have a password in it.
#[derive(Clone, Default)]
pub struct HttpSettings {
    /// An empty one overrides the proxy variables.
    pub proxy: Option<String>,
    /// How to sign in to the proxy, if the user has chosen that.
    pub proxy_login: Option<String>,
    /// The file with the authorities that are trusted.
    pub ca_file: Option<PathBuf>,
    /// The folder with such files.
    pub ca_folder: Option<PathBuf>,
    /// The certificate by which the user signs in.
    pub client_certificate: Option<PathBuf>,
    /// The private key of that certificate.
    pub client_key: Option<PathBuf>,
}

impl GitEnvironment {
    /// What Git would use for `url` in `folder`, which need not be in a repository.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn http_settings(&self, folder: &Path, url: &str) -> Result<HttpSettings, GitError> {
        let call = GitCommand::new("git config", &["config", "-z", "--get-urlmatch", "http", url]);
        let answer = call.run(folder, self)?;
        // This code says that nothing is set.
        let text = if answer.code == Some(1) { String::new() } else { answer.into_text()? };
        let mut values = BTreeMap::new();
        values.extend(text.split('\0').filter_map(|entry| entry.split_once('\n')));
        let path = |variable: &str, name: &str| {
            let value = self.variable(variable).or(values.get(name).copied())?;
            match (value.strip_prefix("~/"), self.variable("HOME")) {
                (Some(rest), Some(home)) => Some(Path::new(home).join(rest)),
                _ => (!value.is_empty()).then(|| folder.join(value)),
            }
        };
        let proxy_login = self
            .variable("GIT_HTTP_PROXY_AUTHMETHOD")
            .or(values.get("http.proxyauthmethod").copied());
        Ok(HttpSettings {
            proxy_login: proxy_login.map(str::to_owned),
            proxy: values.get("http.proxy").map(|proxy| (*proxy).to_owned()),
            ca_file: path("GIT_SSL_CAINFO", "http.sslcainfo"),
            ca_folder: path("GIT_SSL_CAPATH", "http.sslcapath"),
            client_certificate: path("GIT_SSL_CERT", "http.sslcert"),
            client_key: path("GIT_SSL_KEY", "http.sslkey"),
        })
    }
}

impl Repository {
    /// The host that Git's SSH connects to for a name in a remote's address, which may be an alias.
    /// `None` if that program does not say. Nothing is connected to.
    pub fn ssh_host_name(&self, alias: &str) -> Option<String> {
        let settings = self.ssh_settings(alias, "")?;
        settings.lines().find_map(|line| line.strip_prefix("hostname ")).map(str::to_owned)
    }

    /// Whether the user's SSH command is a wrapper whose own options undo [`Self::with_known_hosts_only`].
    pub fn ssh_insists_on_new_hosts(&self, host: &str) -> bool {
        let settings = self.ssh_settings(host, KNOWN_HOSTS_ONLY).unwrap_or_default();
        settings.lines().filter_map(|line| line.split_once(' ')).any(|(name, value)| {
            (name == "stricthostkeychecking" && value != "true")
                || (name == "verifyhostkeydns" && value != "false")
        })
    }

    /// What Git's SSH prints as its settings for a host, if it is given these options.
    fn ssh_settings(&self, host: &str, options: &str) -> Option<String> {
        if host.starts_with('-') {
            return None;
        }
        let environment = &self.environment;
        let ssh = with_ssh_options(&self.ssh_command().ok()?, &format!("-G {options}"));
        let mut command = subprocess::command("/bin/sh", &environment.child_env(false));
        command.args(["-c", &format!("{ssh} \"$1\""), "sh", host]).current_dir(&self.folder);
        let interrupted = &*environment.interrupted;
        let limits = Limits { timeout: environment.timeout, max_output: 1 << 20, interrupted };
        let output = subprocess::run(&mut command, &[], limits).ok()?;
        Some(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// A handle whose SSH refuses a host that it does not know yet. It neither asks about that host
    /// nor adds it to the known ones.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn with_known_hosts_only(&self) -> Result<Self, GitError> {
        let command = with_ssh_options(&self.ssh_command()?, KNOWN_HOSTS_ONLY);
        let mut repository = self.clone();
        repository.environment.set_variable("GIT_SSH_COMMAND", &command);
        Ok(repository)
    }

    /// The user's variables, and those that give another clone the login, identity and signing key of
    /// this one. Its own settings, and those under `includeIf`, do not apply there.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn variables_for_other_clone(&self) -> Result<Vec<(OsString, OsString)>, GitError> {
        const COUNT: &str = "GIT_CONFIG_COUNT";
        let mut git = self.environment.clone();
        let mut count: usize = git.variable(COUNT).and_then(|text| text.parse().ok()).unwrap_or(0);
        let outside = Self { folder: PathBuf::from("/"), ..self.clone() };
        let everywhere = outside.config_entries()?;
        for entry in self.config_entries()? {
            // The other clone reads the global settings too, and would send such a header twice.
            let is_repeated = entry.0.ends_with(".extraheader") && everywhere.contains(&entry);
            let (name, value) = entry;
            if PERSONAL_SETTINGS.iter().any(|start| name.starts_with(start)) && !is_repeated {
                git.set_variable(&format!("GIT_CONFIG_KEY_{count}"), &name);
                git.set_variable(&format!("GIT_CONFIG_VALUE_{count}"), &value);
                count += 1;
            }
        }
        git.set_variable(COUNT, &count.to_string());
        Ok(git.environment)
    }

    /// The shell command with which Git starts SSH.
    fn ssh_command(&self) -> Result<String, GitError> {
        const SETTING: &str = "core.sshcommand";
        let configured = self.config_values(&[SETTING])?.remove(SETTING);
        let command = self.environment.variable("GIT_SSH_COMMAND").or(configured.as_deref());
        let program = self.environment.variable("GIT_SSH").map_or("ssh", |_| "\"$GIT_SSH\"");
        Ok(command.unwrap_or(program).to_owned())
    }
}

/// SSH takes the first value that it is given, so the options go as far to the front as is safe.
fn with_ssh_options(command: &str, options: &str) -> String {
    match command.split_once(' ') {
        Some((program, own))
            if Path::new(program).file_stem().is_some_and(|name| name == "ssh") =>
        {
            format!("{program} {options} {own}")
        }
        _ => format!("{command} {options}"),
    }
}
