//! The environment and settings that make git behave consistently, prompt only where a person can
//! answer, and run no code from the clone.

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use countersign_core::instant::Instant;
use rustix::fs::{Access, access};

/// How git is run.
#[derive(Clone)]
pub struct GitEnvironment {
    /// The program: `git`, looked for in the `PATH` of the environment, or a path.
    pub program: PathBuf,
    /// The user's full environment, which git needs for credentials. Variables that redirect git,
    /// such as `GIT_DIR`, are filtered out.
    pub environment: Vec<(OsString, OsString)>,
    /// How long one run may take.
    pub timeout: Duration,
    /// Whether a person is at the terminal, whom Git and SSH may ask for a password or passphrase.
    pub may_prompt: bool,
    /// Returns true after an interrupt, which terminates git.
    pub interrupted: Arc<dyn Fn() -> bool + Send + Sync>,
    /// The clock for commit timestamps.
    pub clock: Arc<dyn Fn() -> Instant + Send + Sync>,
}

/// The `GIT_` variables that are passed through: transport, identity and configuration. Those
/// that select a repository, index or object store are dropped.
const INHERITED_VARS: [&str; 20] = [
    "GIT_ALLOW_PROTOCOL",
    "GIT_ASKPASS",
    "GIT_AUTHOR_EMAIL",
    "GIT_AUTHOR_NAME",
    "GIT_COMMITTER_EMAIL",
    "GIT_COMMITTER_NAME",
    "GIT_CONFIG_COUNT",
    "GIT_CONFIG_GLOBAL",
    "GIT_CONFIG_NOSYSTEM",
    "GIT_CONFIG_PARAMETERS",
    "GIT_CONFIG_SYSTEM",
    "GIT_CEILING_DIRECTORIES",
    "GIT_DISCOVERY_ACROSS_FILESYSTEM",
    "GIT_EXEC_PATH",
    "GIT_PROTOCOL_FROM_USER",
    "GIT_PROXY_COMMAND",
    "GIT_SSH",
    "GIT_SSH_COMMAND",
    "GIT_SSH_VARIANT",
    TERMINAL_PROMPT,
];
/// Prefixes of further variables that are passed through.
const INHERITED_PREFIXES: [&str; 5] =
    ["GIT_CONFIG_KEY_", "GIT_CONFIG_VALUE_", "GIT_HTTP_", "GIT_PROXY_SSL_", "GIT_SSL_"];

/// Variables set for every run.
const FORCED_VARS: [(&str, &str); 3] =
    [("LC_ALL", "C"), ("GIT_NO_REPLACE_OBJECTS", "1"), ("GIT_OPTIONAL_LOCKS", "0")];

/// With the value 0, git does not ask for a password.
const TERMINAL_PROMPT: &str = "GIT_TERMINAL_PROMPT";

/// Defaults that make ssh fail immediately instead of prompting on a terminal that its process
/// group cannot read.
const NO_SSH_PROMPT: [(&str, &str); 2] =
    [("SSH_ASKPASS", "false"), ("SSH_ASKPASS_REQUIRE", "force")];

/// Settings that override all configuration files. Hooks, fsmonitor and maintenance are meant for
/// interactive use; the `ext` protocol runs a command taken from a URL.
const CONFIG_OVERRIDES: [&str; 9] = [
    "core.hooksPath=/dev/null",
    "core.fsmonitor=false",
    "gc.auto=0",
    "maintenance.auto=false",
    "fetch.writeCommitGraph=false",
    "color.ui=false",
    "protocol.ext.allow=never",
    "protocol.fd.allow=never",
    "core.ignoreCase=false",
];

impl GitEnvironment {
    /// Global options passed before every subcommand.
    pub(super) fn options() -> impl Iterator<Item = &'static str> {
        let settings = CONFIG_OVERRIDES.iter().flat_map(|setting| ["-c", setting]);
        ["--no-pager"].into_iter().chain(settings)
    }

    /// Resolves the program in the environment's `PATH`, falling back to its bare name.
    ///
    /// A full path allows `posix_spawn` instead of `fork`, whose cost grows with memory use.
    pub(super) fn resolve_program(&self) -> PathBuf {
        let named = self.program.components().count() == 1;
        let path = self.environment.iter().find(|(name, _)| name == "PATH").filter(|_| named);
        let folders = path.into_iter().flat_map(|(_, value)| std::env::split_paths(value));
        // A relative `PATH` entry would resolve inside the clone and could run a committed file.
        let mut files = folders.filter(|one| one.is_absolute()).map(|one| one.join(&self.program));
        let runs = |file: &PathBuf| file.is_file() && access(file, Access::EXEC_OK).is_ok();
        files.find(runs).unwrap_or_else(|| self.program.clone())
    }

    /// The value of one of the user's variables, unless it is empty.
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        let (_, value) = self.environment.iter().find(|(known, _)| known == name)?;
        value.to_str().filter(|value| !value.is_empty())
    }

    /// Replaces one of the user's variables.
    pub(super) fn set_variable(&mut self, name: &str, value: &str) {
        self.environment.retain(|(known, _)| known != name);
        self.environment.push((name.into(), value.into()));
    }

    /// The environment variables to pass to git, which may or may not use the terminal.
    pub(super) fn child_env(&self, has_terminal: bool) -> Vec<(OsString, OsString)> {
        let mut found = Vec::new();
        for (name, value) in &self.environment {
            let text = name.to_string_lossy();
            let of_git = text.starts_with("GIT_");
            let kept = INHERITED_VARS.contains(&&*text)
                || INHERITED_PREFIXES.iter().any(|k| text.starts_with(k));
            if (of_git && !kept) || FORCED_VARS.iter().any(|(set, _)| *set == text) {
                continue;
            }
            let mut value = value.clone();
            if text == "GIT_ALLOW_PROTOCOL" {
                // This variable overrides the `protocol.*.allow` settings.
                let allowed = value.to_string_lossy().into_owned();
                let allowed: Vec<_> =
                    allowed.split(':').filter(|kind| !matches!(*kind, "ext" | "fd")).collect();
                value = allowed.join(":").into();
            }
            found.push((name.clone(), value));
        }
        if !has_terminal {
            found.retain(|(name, _)| name != TERMINAL_PROMPT);
            found.push((TERMINAL_PROMPT.into(), "0".into()));
            for (name, value) in NO_SSH_PROMPT {
                if !found.iter().any(|(known, _)| known == name) {
                    found.push((name.into(), value.into()));
                }
            }
        }
        found.extend(FORCED_VARS.map(|(name, value)| (name.into(), value.into())));
        found
    }
}

impl fmt::Debug for GitEnvironment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The environment holds secrets.
        f.debug_struct("GitEnvironment")
            .field("program", &self.program)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn git_environment(given: &[(&str, &str)]) -> GitEnvironment {
        GitEnvironment {
            program: "git".into(),
            environment: given.iter().map(|(name, value)| (name.into(), value.into())).collect(),
            timeout: Duration::from_secs(1),
            may_prompt: false,
            interrupted: Arc::new(|| false),
            clock: Arc::new(crate::clock::now),
        }
    }

    #[test]
    fn relative_path_entries_are_ignored() {
        let machine = std::env::var("PATH").unwrap_or_default();
        let found = git_environment(&[("PATH", &format!(".:{machine}"))]).resolve_program();
        assert!(found.is_absolute() && found.ends_with("git"), "{found:?}");
        assert_eq!(
            git_environment(&[("PATH", "/nowhere")]).resolve_program(),
            PathBuf::from("git")
        );
    }

    #[test]
    fn variables_that_redirect_git_are_dropped() {
        let given = [
            ("HOME", "/h"),
            ("LC_ALL", "de"),
            ("GIT_DIR", "/x"),
            ("GIT_INDEX_FILE", "/x"),
            ("GIT_TRACE2_EVENT", "/x"),
            ("GIT_QUARANTINE_PATH", "/x"),
            ("GIT_TERMINAL_PROMPT", "1"),
            ("GIT_SSH_COMMAND", "ssh -v"),
            ("GIT_CONFIG_KEY_0", "a.b"),
            ("GIT_SSL_KEY", "/k"),
            ("GIT_SSL_VERSION", "tlsv1.3"),
            ("GIT_HTTP_PROXY_AUTHMETHOD", "basic"),
            ("GIT_ALLOW_PROTOCOL", "https:ext:ssh"),
            ("SSH_ASKPASS", "ask"),
        ];
        let mut found = git_environment(&given).child_env(false);
        found.sort();
        let mut expected = [
            ("HOME", "/h"),
            ("LC_ALL", "C"),
            ("GIT_TERMINAL_PROMPT", "0"),
            ("GIT_NO_REPLACE_OBJECTS", "1"),
            ("GIT_OPTIONAL_LOCKS", "0"),
            ("GIT_SSH_COMMAND", "ssh -v"),
            ("GIT_CONFIG_KEY_0", "a.b"),
            ("GIT_SSL_KEY", "/k"),
            ("GIT_SSL_VERSION", "tlsv1.3"),
            ("GIT_HTTP_PROXY_AUTHMETHOD", "basic"),
            ("GIT_ALLOW_PROTOCOL", "https:ssh"),
            ("SSH_ASKPASS", "ask"),
            ("SSH_ASKPASS_REQUIRE", "force"),
        ];
        expected.sort();
        assert_eq!(found, expected.map(|(name, value)| (name.into(), value.into())));
    }
}
