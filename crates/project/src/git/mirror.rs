//! What a repository without a checkout needs in order to follow a branch and pass it on.

use std::collections::HashMap;

use super::run::GitCommand;
use super::{Commit, Difference, GitError, ObjectId, Repository};
use crate::files::Scratch;

impl Repository {
    /// Makes later fetches refuse malformed objects. Two programs can read different files from a
    /// tree that has a name twice.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn refuse_malformed_objects(&self) -> Result<(), GitError> {
        let arguments = ["config", "--local", "fetch.fsckObjects", "true"];
        self.run(GitCommand::new("git config", &arguments))?.into_stdout().map(drop)
    }

    /// `tip` and its first parents, oldest first, as far as they descend from `base`. Empty if `tip`
    /// is `base`, or does not descend from it.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn first_parents_after(
        &self,
        base: &ObjectId,
        tip: &ObjectId,
    ) -> Result<Vec<ObjectId>, GitError> {
        let descendants = self.list_commits(&["--ancestry-path", &format!("{base}..{tip}")])?;
        let descendants: HashMap<ObjectId, Commit> =
            descendants.into_iter().map(|commit| (commit.id.clone(), commit)).collect();
        let line = Commit::first_parents(&descendants, tip);
        Ok(line.into_iter().map(|commit| commit.id.clone()).collect())
    }

    /// Writes an unreferenced tree that differs from `tree` by these differences.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn tree_with_differences(
        &self,
        tree: &ObjectId,
        differences: &[Difference],
        scratch: &Scratch,
    ) -> Result<ObjectId, GitError> {
        let mut entries = String::new();
        for Difference { path, after, .. } in differences {
            super::name::check_path(path)?;
            let entry = after.as_ref().and_then(|entry| Some((entry.kind, entry.id.as_ref()?)));
            entries.push_str(&match entry {
                Some((kind, id)) => format!("{} {id}\t{path}\0", kind.mode()),
                None => format!("0 {}\t{path}\0", self.null_id()),
            });
        }
        self.edit_tree(tree, &["--index-info"], entries, scratch)
    }

    /// The files of a commit or tree that match one of `patterns` and contain one of `words`, each with its text.
    ///
    /// # Errors
    /// [`GitError`], also if they have more than `limit` bytes.
    pub fn texts_with(
        &self,
        files: &ObjectId,
        patterns: &[&str],
        words: &[&str],
        limit: u64,
    ) -> Result<Vec<(String, String)>, GitError> {
        let arguments = ["grep", "--files-with-matches", "--fixed-strings", "--full-name", "-z"];
        let mut call = GitCommand::new("git grep", &arguments);
        for word in words {
            call = call.argument("-e").argument(word);
        }
        call = call.argument("--no-color").argument(files.as_str()).argument("--");
        for pattern in patterns {
            call = call.argument(pattern);
        }
        let answer = self.run(call)?;
        if answer.code == Some(1) {
            return Ok(Vec::new());
        }
        // Each match is `FILES:PATH`, which names its blob.
        let listed = answer.into_text()?;
        let names: Vec<&str> = listed.split_terminator('\0').collect();
        let input: String = names.iter().flat_map(|name| [name, "\0"]).collect();
        let arguments = ["cat-file", "--batch-check=%(objectname)", "-z"];
        let found = self.run(GitCommand::new("git cat-file", &arguments).stdin(input.into()))?;
        let ids: Vec<ObjectId> =
            found.into_text()?.lines().map(str::parse).collect::<Result<_, _>>()?;
        let paths = names.iter().map(|name| name.split_once(':').unwrap_or_default().1.to_owned());
        let texts = self.blobs(&ids, limit)?.into_iter();
        let texts = texts.map(|bytes| String::from_utf8_lossy(&bytes.unwrap_or_default()).into());
        Ok(paths.zip(texts).collect())
    }
}
