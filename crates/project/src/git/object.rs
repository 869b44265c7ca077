//! Reads trees and files. A read either returns everything or fails.

use std::collections::BTreeSet;

use super::Repository;
use super::error::GitError;
use super::name::ObjectId;
use super::run::GitCommand;

/// An entry in a commit's tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TreeEntry {
    /// Path from the top of the tree; bytes that are not UTF-8 are replaced.
    pub path: String,
    /// The entry type.
    pub kind: EntryKind,
    /// Id of its blob; of its commit for a submodule.
    pub id: ObjectId,
}

/// The type of a tree entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A file.
    File,
    /// An executable file.
    Executable,
    /// A symlink.
    Symlink,
    /// A submodule.
    Submodule,
}

impl Repository {
    /// Lists a commit's files recursively, sorted bytewise by path, optionally only those under
    /// `beneath`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn tree(
        &self,
        commit: &ObjectId,
        beneath: Option<&str>,
    ) -> Result<Vec<TreeEntry>, GitError> {
        let mut call = GitCommand::new(
            "git ls-tree",
            &["--literal-pathspecs", "ls-tree", "-r", "-z", "--full-tree"],
        )
        .argument(commit.as_str());
        if let Some(path) = beneath {
            super::name::check_path(path)?;
            call = call.argument("--").argument(path);
        }
        self.run_or_recall(call)?.parse(|bytes| {
            let lines = bytes.split(|byte| *byte == 0).filter(|line| !line.is_empty());
            lines.map(parse_tree_entry).collect()
        })
    }

    /// Reads a regular file of up to `limit` bytes from a commit; `None` if there is no such file.
    ///
    /// # Errors
    /// As [`Repository::blobs`].
    pub fn file(
        &self,
        commit: &ObjectId,
        path: &str,
        limit: u64,
    ) -> Result<Option<Vec<u8>>, GitError> {
        let is_it = |entry: &TreeEntry| entry.path == path && entry.kind.is_file();
        let entry = self.tree(commit, Some(path))?.into_iter().find(is_it);
        let ids: Vec<ObjectId> = entry.into_iter().map(|entry| entry.id).collect();
        Ok(self.blobs(&ids, limit)?.pop().flatten())
    }

    /// The paths of the YAML and JSON files in a commit or tree that have a word.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn manifests_containing(
        &self,
        commit: &ObjectId,
        word: &str,
    ) -> Result<BTreeSet<String>, GitError> {
        let options = ["grep", "--no-color", "--full-name", "-l", "-z", "-F", "-e", word];
        let mut call = GitCommand::new("git grep", &options).argument(commit.as_str());
        for argument in ["--", ":/*.yaml", ":/*.yml", ":/*.json"] {
            call = call.argument(argument);
        }
        let output = self.run(call)?;
        // This code says that no file has the word.
        if output.code == Some(1) {
            return Ok(BTreeSet::new());
        }
        let (listed, prefix) = (output.into_text()?, format!("{commit}:"));
        let paths = listed.split('\0').filter_map(|entry| entry.strip_prefix(&prefix));
        Ok(paths.map(str::to_owned).collect())
    }

    /// The tree of a commit.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn tree_of(&self, commit: &ObjectId) -> Result<ObjectId, GitError> {
        let call = GitCommand::new("git rev-parse", &["rev-parse", "--verify"]);
        self.run(call.argument(format!("{commit}^{{tree}}")))?.into_text()?.trim_end().parse()
    }

    /// Whether a commit is in the repository.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn contains(&self, commit: &ObjectId) -> Result<bool, GitError> {
        Ok(self.read_commit_id(commit.as_str())?.as_ref() == Some(commit))
    }

    /// Whether `earlier` is `later` or an ancestor of it. Both must be in the repository.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn is_ancestor(&self, earlier: &ObjectId, later: &ObjectId) -> Result<bool, GitError> {
        if earlier == later {
            return Ok(true);
        }
        let call = GitCommand::new("git merge-base", &["merge-base", "--is-ancestor"]);
        let answer =
            self.walk_or_recall(call.argument(earlier.as_str()).argument(later.as_str()))?;
        match answer.code {
            Some(0) => Ok(true),
            Some(1) => Ok(false),
            Some(_) | None => Err(answer.into_error()),
        }
    }
}

impl EntryKind {
    /// Parses a tree entry's mode.
    pub(super) fn from_mode(mode: &str) -> Option<Self> {
        Some(match mode {
            "100755" => Self::Executable,
            "120000" => Self::Symlink,
            "160000" => Self::Submodule,
            // Old tools wrote other modes, such as 100664.
            file if file.starts_with("100") => Self::File,
            _ => return None,
        })
    }

    /// The mode that Git writes for it.
    pub fn mode(self) -> &'static str {
        match self {
            Self::File => "100644",
            Self::Executable => "100755",
            Self::Symlink => "120000",
            Self::Submodule => "160000",
        }
    }

    /// Whether it is a file.
    pub fn is_file(self) -> bool {
        matches!(self, Self::File | Self::Executable)
    }

    /// A description for messages.
    pub fn description(self) -> &'static str {
        match self {
            Self::File => "a file",
            Self::Executable => "an executable file",
            Self::Symlink => "a symlink",
            Self::Submodule => "a submodule",
        }
    }
}

/// `<mode> <kind> <id>\t<path>`
fn parse_tree_entry(line: &[u8]) -> Option<TreeEntry> {
    let at = line.iter().position(|byte| *byte == b'\t')?;
    let head = std::str::from_utf8(line.get(..at)?).ok()?;
    let path = String::from_utf8_lossy(line.get(at.checked_add(1)?..)?).into_owned();
    let mut parts = head.split(' ');
    let (mode, _, id) = (parts.next()?, parts.next()?, parts.next()?);
    let kind = EntryKind::from_mode(mode)?;
    Some(TreeEntry { path, kind, id: id.parse().ok()? })
}
