//! All access to the `git` program. Each run has time and output limits, runs no hooks, and
//! changes only what the caller specifies. Credentials are redacted from its messages. Only fetches,
//! pushes and signatures may prompt, and only at a terminal.
//!
//! Works with git 2.39 and newer.

mod answers;
mod autocrlf;
mod branches;
mod checkout;
mod walk;
mod commit;
mod default_remote;
mod differences;
mod download;
mod error;
mod filters;
mod first_parents;
mod history;
mod ignored;
mod listing;
mod mirror;
mod name;
mod object;
mod reader;
mod records;
mod remote;
mod revisions;
mod run;
mod redact;
mod environment;
mod submodules;
mod transport;
mod version;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

pub use autocrlf::AutoCrlf;
pub use branches::RemoteRefs;
pub use checkout::WorkTreeLocation;
pub use commit::{COMMIT_ADDRESS, CommitAuthor, CreatedCommit, Edit, NewCommit, REFUSED_PUSH_HINT};
pub use differences::{Difference, Entry, MergeOutcome, MergedTree};
pub use environment::GitEnvironment;
pub use error::GitError;
pub use first_parents::BranchStep;
pub use history::{AuthoredCommit, CommitSummary, DeletedFile};
pub use name::{ObjectId, RefName, Remote};
pub use object::{EntryKind, TreeEntry};
pub use redact::redact_urls;
pub use remote::{Depth, PushError, RefPushStatus, RefUpdate, Refspec, UpdateError};
pub use transport::HttpSettings;
pub use walk::Commit;

use crate::subprocess::Conversation;
use run::{GitCommand, GitOutput};

/// A local repository.
#[derive(Clone, Debug)]
pub struct Repository {
    folder: PathBuf,
    common: PathBuf,
    id_len: usize,
    shallow: bool,
    environment: GitEnvironment,
    /// Where new objects are stored, if not in the repository.
    new_objects: Option<PathBuf>,
    /// The process that reads objects, once one was read.
    reader: Arc<Mutex<Option<Conversation>>>,
    answers: Arc<Mutex<answers::Answers>>,
    default_remote: Arc<OnceLock<Remote>>,
}

impl Repository {
    /// Opens the repository that contains a folder.
    ///
    /// # Errors
    /// [`GitError`], also if there is none, or it is one that git does not trust.
    pub fn open(folder: &Path, environment: GitEnvironment) -> Result<Self, GitError> {
        let arguments = [
            "rev-parse",
            "--path-format=absolute",
            "--git-common-dir",
            "--show-object-format",
            "--is-shallow-repository",
        ];
        let call = GitCommand::new(format!("git rev-parse in {}", folder.display()), &arguments);
        let (common, id_len, shallow) = call.run(folder, &environment)?.parse(|bytes| {
            let mut lines = str::from_utf8(bytes).ok()?.lines();
            let common = PathBuf::from(lines.next()?);
            let id_len = match lines.next()? {
                "sha1" => 40,
                "sha256" => 64,
                _ => return None,
            };
            Some((common, id_len, lines.next() == Some("true")))
        })?;
        Ok(Self {
            folder: folder.to_owned(),
            common,
            id_len,
            shallow,
            environment,
            new_objects: None,
            reader: Arc::default(),
            answers: Arc::default(),
            default_remote: Arc::default(),
        })
    }

    /// A handle that ignores interrupts, for recording work that has already started.
    #[must_use]
    pub fn uninterruptible(&self) -> Self {
        let surroundings =
            GitEnvironment { interrupted: Arc::new(|| false), ..self.environment.clone() };
        Self { environment: surroundings, ..self.clone() }
    }

    /// The same repository, with another time limit for each run.
    #[must_use]
    pub fn with_timeout(mut self, timeout: std::time::Duration) -> Self {
        self.environment.timeout = timeout;
        self
    }

    /// The same repository, which stores new objects in `folder` and so stays as it is.
    #[must_use]
    pub fn with_new_objects_in(self, folder: &Path) -> Self {
        let new_objects = Some(folder.to_owned());
        Self { new_objects, reader: Arc::default(), answers: Arc::default(), ..self }
    }

    /// The Git common directory, which all work trees share.
    pub fn common_folder(&self) -> &Path {
        &self.common
    }

    /// The folder that it was opened in.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Whether the repository was shallow when it was opened.
    pub fn is_shallow(&self) -> bool {
        self.shallow
    }

    /// The settings for running git.
    pub fn environment(&self) -> &GitEnvironment {
        &self.environment
    }

    /// The commit that a ref of this repository is at; `None` if there is no such ref.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn resolve(&self, name: &RefName) -> Result<Option<ObjectId>, GitError> {
        self.resolve_revision(name.as_str())
    }

    /// The commit that is checked out; `None` before the first one.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn head(&self) -> Result<Option<ObjectId>, GitError> {
        self.resolve_revision("HEAD")
    }

    /// The commits that the work tree is based on: both sides of an ongoing or just-committed
    /// merge, otherwise `HEAD`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn base_commits(&self) -> Result<Vec<ObjectId>, GitError> {
        let found = |names: &[&str]| -> Result<Vec<ObjectId>, GitError> {
            names.iter().filter_map(|name| self.resolve_revision(name).transpose()).collect()
        };
        let sides = found(&["HEAD", "MERGE_HEAD"])?;
        let parents = found(&["HEAD^1", "HEAD^2"])?;
        Ok(if sides.len() < 2 && parents.len() > 1 { parents } else { sides })
    }

    /// The current branch; `None` if `HEAD` is detached.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn head_branch(&self) -> Result<Option<RefName>, GitError> {
        self.symbolic_ref("HEAD")
    }

    /// The target of a symbolic ref; `None` if the ref is not symbolic.
    fn symbolic_ref(&self, name: &str) -> Result<Option<RefName>, GitError> {
        let call = GitCommand::new("git symbolic-ref", &["symbolic-ref", "--quiet", name]);
        let answer = self.run(call)?;
        if answer.code == Some(1) {
            return Ok(None);
        }
        answer.into_text()?.trim_end().parse().map(Some)
    }

    fn run(&self, call: GitCommand) -> Result<GitOutput, GitError> {
        self.with_own_objects(call).run(&self.folder, &self.environment)
    }

    fn with_own_objects(&self, call: GitCommand) -> GitCommand {
        match &self.new_objects {
            Some(folder) => call.with_objects(folder, &self.common.join("objects")),
            None => call,
        }
    }

    /// The all-zero object id.
    fn null_id(&self) -> String {
        "0".repeat(self.id_len)
    }
}
