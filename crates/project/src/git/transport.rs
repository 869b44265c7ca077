//! Asks Git and SSH how they reach a host, so that our own requests and clones go the same way.
//!
//! Sources: git-config(1), under `http.*`, `remote.<name>.proxy`, `core.sshCommand` and `GIT_CONFIG_COUNT`;
//! ssh(1), under `-G`; ssh_config(5), under `StrictHostKeyChecking` and `VerifyHostKeyDNS`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use countersign_core::collect::CollectMap as _;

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

/// A remote can have these settings, in place of those with the same name under `http`.
const PROXY_SETTINGS: [&str; 2] = ["proxy", "proxyauthmethod"];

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
        let config = self.config_entries(folder)?.into_iter().collect_map();
        let [proxy, proxy_login] = PROXY_SETTINGS.map(|setting| {
            setting_of_remote(&config, url, setting)
                .or(values.get(format!("http.{setting}").as_str()).copied())
        });
        let proxy_login = self.variable("GIT_HTTP_PROXY_AUTHMETHOD").or(proxy_login);
        Ok(HttpSettings {
            proxy_login: proxy_login.map(str::to_owned),
            proxy: proxy.map(|proxy| {
                self.with_stored_password(folder, proxy).unwrap_or_else(|| proxy.to_owned())
            }),
            ca_file: path("GIT_SSL_CAINFO", "http.sslcainfo"),
            ca_folder: path("GIT_SSL_CAPATH", "http.sslcapath"),
            client_certificate: path("GIT_SSL_CERT", "http.sslcert"),
            client_key: path("GIT_SSL_KEY", "http.sslkey"),
        })
    }

    /// The password that Git's credential helper has for an address. Nobody is prompted.
    pub(super) fn stored_password(
        &self,
        folder: &Path,
        url: &str,
    ) -> Result<Option<String>, GitError> {
        let arguments = ["-c", "credential.interactive=false", "credential", "fill"];
        let call =
            GitCommand::new("git credential", &arguments).stdin(format!("url={url}\n").into());
        let answer = call.run(folder, self)?.into_text().unwrap_or_default();
        Ok(answer.lines().find_map(|line| line.strip_prefix("password=")).map(str::to_owned))
    }

    /// Adds the password from Git's credential helper to a proxy's address that names only the user.
    fn with_stored_password(&self, folder: &Path, proxy: &str) -> Option<String> {
        let (scheme, address) = proxy.split_once("://").unwrap_or(("http", proxy));
        let (login, _) = address.rsplit_once('@')?;
        if login.contains(':') {
            return None;
        }
        let password = self.stored_password(folder, &format!("{scheme}://{address}")).ok()??;
        let escaped: Vec<String> = password.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let server = address.strip_prefix(login)?;
        Some(format!("{scheme}://{login}:{}{server}", escaped.concat()))
    }

    /// Gives every Git that starts from this environment one more setting.
    fn add_setting(&mut self, name: &str, value: &str) {
        const COUNT: &str = "GIT_CONFIG_COUNT";
        let count: usize = self.variable(COUNT).and_then(|text| text.parse().ok()).unwrap_or(0);
        self.set_variable(&format!("GIT_CONFIG_KEY_{count}"), name);
        self.set_variable(&format!("GIT_CONFIG_VALUE_{count}"), value);
        self.set_variable(COUNT, &(count + 1).to_string());
    }

    /// All names and values of the configuration in `folder`, in the order in which Git reads them.
    pub(super) fn config_entries(&self, folder: &Path) -> Result<Vec<(String, String)>, GitError> {
        let call = GitCommand::new("git config", &["config", "--list", "-z"]);
        let text = call.run(folder, self)?.into_text()?;
        let entries = text.split_terminator('\0').map(|entry| {
            // A key without a value means true.
            let (name, value) = entry.split_once('\n').unwrap_or((entry, "true"));
            (name.to_owned(), value.to_owned())
        });
        Ok(entries.collect())
    }
}

/// A setting of the remote whose address is `url`.
fn setting_of_remote<'c>(
    config: &'c BTreeMap<String, String>,
    url: &str,
    setting: &str,
) -> Option<&'c str> {
    let repository = repository_of(url)?;
    config.iter().find_map(|(name, address)| {
        let remote = name.strip_prefix("remote.")?.strip_suffix(".url")?;
        let value = config.get(&format!("remote.{remote}.{setting}"))?;
        repository_of(address)?.eq_ignore_ascii_case(repository).then_some(value.as_str())
    })
}

/// The host and path of a repository's URL, however that is written.
fn repository_of(url: &str) -> Option<&str> {
    let (_, with_login) = url.split_once("://")?;
    let place = with_login.rsplit('@').next()?.trim_end_matches('/');
    Some(place.strip_suffix(".git").unwrap_or(place))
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
        let mut git = self.environment.clone();
        for (name, value) in self.personal_settings()? {
            git.add_setting(&name, &value);
        }
        Ok(git.environment)
    }

    /// The settings that another clone needs, whose remote is `origin`.
    fn personal_settings(&self) -> Result<Vec<(String, String)>, GitError> {
        // Global settings can depend on the address of the remote.
        let mut elsewhere = self.environment.clone();
        elsewhere.add_setting("remote.origin.url", &self.default_remote_url()?.unwrap_or_default());
        let global = elsewhere.config_entries(Path::new("/"))?;
        let of_remote = format!("remote.{}.", self.default_remote()?);
        let mut settings = Vec::new();
        for entry in self.environment.config_entries(&self.folder)? {
            // The other clone reads the global settings too, and would send such a header twice.
            let is_repeated = entry.0.ends_with(".extraheader") && global.contains(&entry);
            let (name, value) = entry;
            if PERSONAL_SETTINGS.iter().any(|start| name.starts_with(start)) && !is_repeated {
                settings.push((name, value));
            } else if let Some(setting) = name.strip_prefix(&of_remote)
                && PROXY_SETTINGS.contains(&setting)
            {
                settings.push((format!("remote.origin.{setting}"), value));
            }
        }
        Ok(settings)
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
        // The first word may set a variable.
        Some((program, own))
            if !program.contains('=')
                && Path::new(program).file_stem().is_some_and(|name| name == "ssh") =>
        {
            format!("{program} {options} {own}")
        }
        _ => format!("{command} {options}"),
    }
}

#[cfg(test)]
mod tests {
    use super::with_ssh_options;

    #[test]
    fn options_follow_the_program_and_never_a_variable() {
        assert_eq!(with_ssh_options("/bin/ssh -i key", "-G"), "/bin/ssh -G -i key");
        assert_eq!(with_ssh_options("SOCK=/run/ssh.sock ssh", "-G"), "SOCK=/run/ssh.sock ssh -G");
    }
}
