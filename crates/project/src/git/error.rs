//! Git errors. They are safe to display: URL credentials are redacted and control characters are
//! escaped.

use std::path::PathBuf;
use std::time::Duration;

use thiserror::Error;

/// An error running git.
#[derive(Debug, Error)]
pub enum GitError {
    /// The program cannot be started, or its pipes fail.
    #[error("{program} cannot be run", program = .program.display())]
    Program {
        /// The program.
        program: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// Git exited unsuccessfully.
    #[error("{what} failed ({status}): {words}")]
    Failed {
        /// A short description of the command.
        what: String,
        /// How it ended: `exit status 128`, `signal 9`.
        status: String,
        /// The last lines that it wrote on stderr, joined by `; `.
        words: String,
    },
    /// Git timed out and was terminated along with its children.
    #[error("{what} did not end within {seconds} seconds{said}", seconds = .patience.as_secs())]
    Timeout {
        /// A short description of the command.
        what: String,
        /// The timeout.
        patience: Duration,
        /// `: ` and the last lines that it wrote on stderr; or empty.
        said: String,
    },
    /// The user interrupted the run.
    #[error("{0} was interrupted")]
    Interrupted(String),
    /// The output exceeds the size limit.
    #[error("{what} gave more than {most} bytes, the most that is read")]
    TooLarge {
        /// A short description of the command.
        what: String,
        /// The limit, in bytes.
        most: u64,
    },
    /// The output cannot be parsed.
    #[error("unexpected output from {0}")]
    UnexpectedOutput(String),
    /// A short name has several meanings, for example as a tag and as a branch.
    #[error("{0:?} can mean several commits")]
    Ambiguous(String),
    /// A file changed between being written and being committed.
    #[error("{0} changed after it was written")]
    Changed(String),
    /// A name that is invalid or that git would misinterpret.
    #[error("{text:?} cannot be used as {kind}")]
    Name {
        /// The expected kind of name: `a branch`, `a remote`, `a path in a commit`.
        kind: &'static str,
        /// The text.
        text: String,
    },
}

impl GitError {
    /// Whether the remote was reached but has no such branch or tag.
    pub fn is_missing_ref(&self) -> bool {
        self.says("couldn't find remote ref")
    }

    /// Whether another git process holds, or left behind, a conflicting lock.
    pub fn is_locked(&self) -> bool {
        self.says("cannot lock ref")
            || self.says("Unable to create '") && self.says(".lock'")
            || self.says("shallow file has changed since we read it")
    }

    /// Whether the remote does not support atomic pushes.
    pub fn is_atomic_unsupported(&self) -> bool {
        self.says("does not support --atomic")
    }

    /// Whether SSH could not sign in. A host can fake these words, so they only choose a hint.
    pub fn is_ssh_login_refused(&self) -> bool {
        self.says("Permission denied (")
    }

    /// Whether one of the clone and the remote uses SHA-1, and the other SHA-256.
    pub fn is_other_object_format(&self) -> bool {
        // The words of version 2 of Git's protocol, and of version 0.
        self.says("mismatched algorithms") || self.says("support this repository's object format")
    }

    /// The status with which an HTTP server refused a request.
    pub fn http_status(&self) -> Option<u16> {
        let Self::Failed { words, .. } = self else { return None };
        let (_, rest) = words.split_once("The requested URL returned error: ")?;
        rest.get(..3)?.parse().ok()
    }

    /// What to do next.
    pub fn hint(&self) -> &'static str {
        let is_about_remote = self.says("unable to access '")
            || self.says("Could not read from remote repository")
            || self.says("could not read Username")
            || self.says("Authentication failed");
        if matches!(self, Self::Failed { what, .. } if what == super::commit::SIGNING) {
            "`commit.gpgsign` is on, so check that `git commit` can sign here; without a terminal, the key must be in its agent"
        } else if matches!(self, Self::Ambiguous(_)) {
            "give the full name, such as refs/remotes/origin/main, or the full id; `git tag` may show a tag that hides it"
        } else if self.is_ssh_login_refused() {
            "check your login for the remote: `git ls-remote`; without a terminal, a key with a passphrase must be in the agent: `ssh-add`"
        } else if self.says("'origin' does not appear to be a git repository") {
            "add the repository on your Git host as a remote: `git remote add origin URL`"
        } else if is_about_remote {
            "check the network and your login for the remote: `git ls-remote`"
        } else {
            "check that git works here: `git status`"
        }
    }

    /// Whether git exited unsuccessfully and wrote this to stderr.
    fn says(&self, text: &str) -> bool {
        matches!(self, Self::Failed { words, .. } if words.contains(text))
    }
}
