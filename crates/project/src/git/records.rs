//! Reads and writes the refs that hold records, which clones do not fetch.

use std::collections::BTreeMap;

use super::remote::fetch_command;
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
        self.fetch_refspecs(remote, "--no-prune", &[format!("+{prefix}/*:{prefix}/*")])
    }

    /// Makes local refs equal to those of a remote, in one connection. A refspec with `*` may match
    /// nothing, and deletes the local refs that the remote lacks.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn mirror_refs(&self, remote: &Remote, refspecs: &[String]) -> Result<(), GitError> {
        self.fetch_refspecs(remote, "--prune", refspecs)
    }

    fn fetch_refspecs(
        &self,
        remote: &Remote,
        pruning: &str,
        refspecs: &[String],
    ) -> Result<(), GitError> {
        let mut arguments = vec![pruning, "--", remote.as_str()];
        arguments.extend(refspecs.iter().map(String::as_str));
        self.run(fetch_command(remote, &arguments))?.into_stdout().map(drop)
    }

    /// The commit of each local ref below a prefix, by the rest of its name.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commits_below(&self, prefix: &str) -> Result<BTreeMap<String, ObjectId>, GitError> {
        let arguments = ["for-each-ref", "--format=%(objectname) %(objecttype) %(refname)", prefix];
        let listed = self.run(GitCommand::new("git for-each-ref", &arguments))?.into_stdout()?;
        let mut commits = BTreeMap::new();
        for line in String::from_utf8_lossy(&listed).lines() {
            if let Some((id, name)) = line.split_once(&format!(" commit {prefix}/")) {
                commits.insert(name.to_owned(), id.parse()?);
            }
        }
        Ok(commits)
    }

    /// Deletes a ref of a remote, unless it has moved from `expected`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn delete_remote_ref(
        &self,
        remote: &Remote,
        name: &RefName,
        expected: &ObjectId,
    ) -> Result<(), GitError> {
        let lease = format!("--force-with-lease={name}:{expected}");
        let arguments = ["push", "--quiet", "--no-verify", &lease, "--", remote.as_str()];
        let call = GitCommand::new(format!("git push to {remote}"), &arguments);
        self.run(call.argument(format!(":{name}")).with_login())?.into_stdout().map(drop)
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
