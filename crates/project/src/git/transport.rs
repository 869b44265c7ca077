//! Asks Git and SSH how they reach a host, so that our own requests go the same way.
//!
//! Sources: git-config(1), under `http.*` and `core.sshCommand`; ssh(1), under `-G`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::run::GitCommand;
use super::{GitEnvironment, GitError, Repository};
use crate::subprocess::{self, Limits};

/// Git's proxy and certificates for one address. The proxy may have a password in it.
#[derive(Clone, Default)]
pub struct HttpSettings {
    /// An empty one overrides the proxy variables.
    pub proxy: Option<String>,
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
        Ok(HttpSettings {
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
        const SETTING: &str = "core.sshcommand";
        if alias.starts_with('-') {
            return None;
        }
        let environment = &self.environment;
        let configured = self.config_values(&[SETTING]).ok()?.remove(SETTING);
        let ssh = environment.variable("GIT_SSH_COMMAND").or(configured.as_deref());
        let script = format!("{} -G \"$1\"", ssh.unwrap_or("\"${GIT_SSH:-ssh}\""));
        let mut command = subprocess::command("/bin/sh", &environment.child_env(false));
        command.args(["-c", &script, "sh", alias]).current_dir(&self.folder);
        let interrupted = &*environment.interrupted;
        let limits = Limits { timeout: environment.timeout, max_output: 1 << 20, interrupted };
        let output = subprocess::run(&mut command, &[], limits).ok()?;
        let text = String::from_utf8_lossy(&output.stdout);
        text.lines().find_map(|line| line.strip_prefix("hostname ")).map(str::to_owned)
    }
}
