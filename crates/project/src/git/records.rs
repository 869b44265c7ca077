//! Keeps small texts as the messages of commits, under refs that clones do not fetch.

use super::run::GitCommand;
use super::{GitError, ObjectId, RefName, Remote, Repository};

/// The limit on the total size of the texts under one prefix.
const MAX_BYTES: u64 = 1 << 30;

impl Repository {
    /// The message bodies of the commits at a ref, or at all refs below it.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn message_bodies(&self, refs: &RefName) -> Result<Vec<Vec<u8>>, GitError> {
        let arguments = ["for-each-ref", "--format=%(contents:body)%00", refs.as_str()];
        let call = GitCommand::new("git for-each-ref", &arguments).max_output(MAX_BYTES);
        let output = self.run(call)?.into_stdout()?;
        let bodies = output.split(|byte| *byte == 0).map(|body| body.trim_ascii_start().to_vec());
        Ok(bodies.filter(|body| !body.is_empty()).collect())
    }

    /// Copies all refs below a prefix from a remote.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn fetch_all_below(&self, remote: &Remote, prefix: &RefName) -> Result<(), GitError> {
        let refspec = format!("+{prefix}/*:{prefix}/*");
        let arguments = [
            "fetch",
            "--quiet",
            "--no-tags",
            "--no-prune",
            "--no-write-fetch-head",
            "--no-recurse-submodules",
            "--no-auto-maintenance",
            "--refmap=",
            "--",
            remote.as_str(),
            &refspec,
        ];
        self.run(GitCommand::new(format!("git fetch from {remote}"), &arguments))?
            .into_stdout()
            .map(drop)
    }

    /// Points a local ref at a commit, regardless of its current value.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn set_ref(&self, name: &RefName, to: &ObjectId) -> Result<(), GitError> {
        let arguments = ["update-ref", "--no-deref", "--", name.as_str(), to.as_str()];
        self.run(GitCommand::new(format!("git update-ref {name}"), &arguments))?
            .into_stdout()
            .map(drop)
    }
}
