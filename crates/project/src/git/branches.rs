//! Reads the branches of a remote without changing any ref of this clone.

use std::collections::BTreeMap;

use super::remote::fetch_command;
use super::run::GitCommand;
use super::{GitError, ObjectId, RefName, Remote, Repository};

/// What a remote advertises.
#[derive(Clone, Debug, Default)]
pub struct RemoteRefs {
    /// The branch that its `HEAD` names.
    pub default: Option<RefName>,
    /// The commit of each ref, by its full name.
    pub refs: BTreeMap<String, ObjectId>,
}

impl Repository {
    /// Lists the refs of a remote that match any of the patterns.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn remote_refs(&self, remote: &Remote, patterns: &[&str]) -> Result<RemoteRefs, GitError> {
        let arguments =
            [&["ls-remote", "--symref", "--", remote.as_str(), "HEAD"], patterns].concat();
        let call = GitCommand::new(format!("git ls-remote {remote}"), &arguments);
        let listed = self.run(call.with_login())?.into_text()?;
        let mut found = RemoteRefs::default();
        for (value, name) in listed.lines().filter_map(|line| line.split_once('\t')) {
            match value.strip_prefix("ref: ") {
                Some(branch) if name == "HEAD" => found.default = branch.parse().ok(),
                Some(_) => {}
                None => _ = found.refs.insert(name.to_owned(), value.parse()?),
            }
        }
        Ok(found)
    }

    /// Fetches commits that a remote advertises, with their history.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn fetch_commits(&self, remote: &Remote, commits: &[&ObjectId]) -> Result<(), GitError> {
        let wanted: String = commits.iter().map(|commit| format!("{commit}\n")).collect();
        let call = fetch_command(remote, &["--stdin", "--no-prune", "--", remote.as_str()]);
        self.run(call.stdin(wanted.into()))?.into_stdout().map(drop)
    }

    /// Whether a commit that `head` has and `base` lacks changes something beneath `path`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn adds_changes(
        &self,
        base: &ObjectId,
        head: &ObjectId,
        path: &str,
    ) -> Result<bool, GitError> {
        let range = format!("{base}..{head}");
        let arguments = ["--literal-pathspecs", "rev-list", "--max-count=1", &range, "--", path];
        Ok(!self.run(GitCommand::new("git rev-list", &arguments))?.into_stdout()?.is_empty())
    }

    /// The names of the branches of the default remote, as last fetched.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn fetched_branches(&self) -> Result<Vec<String>, GitError> {
        let arguments = ["for-each-ref", "--format=%(refname:lstrip=3)", &self.tracking_ref("")?];
        let call =
            GitCommand::new("git for-each-ref", &arguments).max_output(super::walk::MAX_OUTPUT);
        let output = self.run(call)?.into_stdout()?;
        Ok(String::from_utf8_lossy(&output).lines().map(str::to_owned).collect())
    }

    /// When a commit claims to have been made, in seconds since 1970.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn committed_at(&self, commit: &ObjectId) -> Result<i64, GitError> {
        let arguments = ["rev-list", "--max-count=1", "--timestamp", commit.as_str(), "--"];
        let answer = self.run(GitCommand::new("git rev-list", &arguments))?;
        answer.parse(|line| String::from_utf8_lossy(line).split(' ').next()?.parse().ok())
    }
}
