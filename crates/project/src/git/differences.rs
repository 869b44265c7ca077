//! Diffs between two commits, or between a commit and the work tree.

use std::collections::BTreeMap;
use std::path::Path;

use countersign_core::collect::CollectMap as _;
use countersign_verify::git::decode_path;

use super::Repository;
use super::error::GitError;
use super::name::ObjectId;
use super::object::EntryKind;
use super::run::GitCommand;
use crate::files::Scratch;

/// A path that differs between two trees. A rename appears as a deletion and an addition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The path from the repository root. A non-UTF-8 path gets a trailing NUL, so that it never
    /// equals a valid one.
    pub path: String,
    /// The entry in the first tree, if any.
    pub before: Option<Entry>,
    /// The entry in the second tree, if any.
    pub after: Option<Entry>,
}

/// One side of a [`Difference`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The entry type.
    pub kind: EntryKind,
    /// Its object; `None` for a file of the work tree.
    pub id: Option<ObjectId>,
}

/// The result of a merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MergeOutcome {
    /// The merged tree, which no commit references.
    Tree(ObjectId),
    /// The paths that conflict.
    Conflicts(Vec<String>),
}

/// A merged tree, which no commit references.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergedTree {
    /// Its id.
    pub tree: ObjectId,
    /// The paths that conflict. What the tree has there means nothing.
    pub conflicts: Vec<String>,
    is_clean: bool,
}

impl Repository {
    /// The best common ancestor; `None` if the local history has none.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn merge_base(&self, a: &ObjectId, b: &ObjectId) -> Result<Option<ObjectId>, GitError> {
        let call = GitCommand::new("git merge-base", &["merge-base"]);
        let answer = self.walk_or_recall(call.argument(a.as_str()).argument(b.as_str()))?;
        if answer.code == Some(1) {
            return Ok(None);
        }
        answer.into_text()?.trim_end().parse().map(Some)
    }

    /// Merges two commits without a work tree. Writes only unreferenced objects.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn merge(&self, a: &ObjectId, b: &ObjectId) -> Result<MergeOutcome, GitError> {
        let MergedTree { tree, conflicts, is_clean } = self.merge_commits(a, b)?;
        Ok(if is_clean { MergeOutcome::Tree(tree) } else { MergeOutcome::Conflicts(conflicts) })
    }

    /// Merges two trees or commits as if `base` were their common ancestor. Writes only unreferenced
    /// objects.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn merge_trees(
        &self,
        base: &ObjectId,
        a: &ObjectId,
        b: &ObjectId,
    ) -> Result<MergedTree, GitError> {
        // Before git 2.40, only a history can say what the base is.
        let base = self.commit_tree(base, None)?;
        self.merge_commits(&self.commit_tree(a, Some(&base))?, &self.commit_tree(b, Some(&base))?)
    }

    fn commit_tree(
        &self,
        tree: &ObjectId,
        parent: Option<&ObjectId>,
    ) -> Result<ObjectId, GitError> {
        let tree = format!("{tree}^{{tree}}");
        let mut arguments =
            vec!["-c", "user.name=countersign", "-c", "user.email=countersign@localhost"];
        arguments.extend(["commit-tree", "--no-gpg-sign", "-m", "merge", &tree]);
        arguments.extend(parent.into_iter().flat_map(|parent| ["-p", parent.as_str()]));
        self.run(GitCommand::new("git commit-tree", &arguments))?.into_text()?.trim_end().parse()
    }

    fn merge_commits(&self, a: &ObjectId, b: &ObjectId) -> Result<MergedTree, GitError> {
        let arguments = ["merge-tree", "--write-tree", "--no-messages", "--name-only", "-z"];
        let call = GitCommand::new("git merge-tree", &arguments);
        let answer = self.run(call.argument(a.as_str()).argument(b.as_str()))?;
        let code = answer.code;
        if !matches!(code, Some(0 | 1)) {
            return Err(answer.into_error());
        }
        let text = String::from_utf8_lossy(&answer.stdout).into_owned();
        let mut parts = text.split('\0').filter(|part| !part.is_empty());
        let tree = parts.next().ok_or_else(|| answer.into_parse_error())?.trim_end().parse()?;
        Ok(MergedTree {
            tree,
            conflicts: parts.map(str::to_owned).collect(),
            is_clean: code == Some(0),
        })
    }

    /// Writes the work tree, except ignored files, as an unreferenced tree object. Works on a copy
    /// of the index in `scratch`, so that the user's index is unchanged.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn snapshot_work_tree(&self, scratch: &Scratch) -> Result<ObjectId, GitError> {
        let arguments = ["rev-parse", "--path-format=absolute", "--git-path", "index"];
        let own = self.run(GitCommand::new("git rev-parse", &arguments))?.into_text()?;
        // Without a copy, git reads every file.
        let _new_repository = scratch.copy(Path::new(own.trim_end()), "index");
        let index = scratch.path().join("index");
        let add = ["-c", "advice.addEmbeddedRepo=false", "add", "--all"];
        self.run(GitCommand::new("git add", &add).with_index(&index))?.into_stdout()?;
        let call = GitCommand::new("git write-tree", &["write-tree"]).with_index(&index);
        self.run(call)?.into_text()?.trim_end().parse()
    }

    /// Writes an unreferenced tree that has these paths as the work tree has them, and all others as a
    /// commit does.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn snapshot_paths(
        &self,
        commit: &ObjectId,
        paths: &[String],
        scratch: &Scratch,
    ) -> Result<ObjectId, GitError> {
        let input = paths.iter().flat_map(|path| [path, "\0"]).collect();
        self.edit_tree(commit, &["--add", "--remove", "--stdin"], input, scratch)
    }

    /// Writes an unreferenced tree that differs from `tree` in the content of one file.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn tree_with_file(
        &self,
        tree: &ObjectId,
        path: &str,
        bytes: Vec<u8>,
        scratch: &Scratch,
    ) -> Result<ObjectId, GitError> {
        let store = GitCommand::new("git hash-object", &["hash-object", "-w", "--stdin"]);
        let blob = self.run(store.stdin(bytes))?.into_text()?;
        let entry = format!("100644 {}\t{path}\0", blob.trim_end());
        self.edit_tree(tree, &["--index-info"], entry, scratch)
    }

    /// Writes the tree that `git update-index` makes of `tree`, with these options and this input.
    pub(super) fn edit_tree(
        &self,
        tree: &ObjectId,
        options: &[&str],
        input: String,
        scratch: &Scratch,
    ) -> Result<ObjectId, GitError> {
        let index = scratch.path().join("index");
        let read = GitCommand::new("git read-tree", &["read-tree", tree.as_str()]);
        self.run(read.with_index(&index))?.into_stdout()?;
        let arguments = [&["update-index", "-z"], options].concat();
        let update = GitCommand::new("git update-index", &arguments);
        self.run(update.with_index(&index).stdin(input.into()))?.into_stdout()?;
        let write = GitCommand::new("git write-tree", &["write-tree"]).with_index(&index);
        self.run(write)?.into_text()?.trim_end().parse()
    }

    /// Where two commits or trees differ, sorted by path.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn differences(&self, a: &ObjectId, b: &ObjectId) -> Result<Vec<Difference>, GitError> {
        // Otherwise a request's own `.gitmodules` could hide its submodules.
        let submodules = "--ignore-submodules=none";
        let arguments =
            ["diff-tree", "-r", "--raw", "-z", "--no-renames", "--no-ext-diff", submodules];
        let call = GitCommand::new("git diff-tree", &arguments);
        self.run_or_recall(call.argument(a.as_str()).argument(b.as_str()))?.parse(parse_raw_diff)
    }

    /// Paths in the work tree that may differ from a commit, optionally only those under `beneath`.
    /// Includes untracked files unless they are ignored. The index is not refreshed, so files that
    /// were merely touched are included too.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn work_tree_changes(
        &self,
        commit: &ObjectId,
        beneath: Option<&str>,
    ) -> Result<Vec<Difference>, GitError> {
        let arguments = [
            "--literal-pathspecs",
            "diff-index",
            "--raw",
            "-z",
            "--no-renames",
            "--no-ext-diff",
            "--ignore-submodules=dirty",
        ];
        let call =
            GitCommand::new("git diff-index", &arguments).argument(commit.as_str()).argument("--");
        let found = self.run(call.beneath(beneath)?)?.parse(parse_raw_diff)?;
        let mut found: BTreeMap<String, Difference> =
            found.into_iter().map(|one| (one.path.clone(), one)).collect_map();
        let arguments =
            ["--literal-pathspecs", "ls-files", "--others", "--exclude-standard", "-z", "--"];
        let call = GitCommand::new("git ls-files", &arguments);
        let answer = self.run(call.beneath(beneath)?)?;
        for path in answer.into_stdout()?.split(|byte| *byte == 0).filter(|path| !path.is_empty()) {
            let path = decode_path(path);
            // The file may be in the commit but not in the index.
            let new = Difference { path: path.clone(), before: None, after: None };
            let known = found.entry(path).or_insert(new);
            known.after = Some(Entry { kind: EntryKind::File, id: None });
        }
        Ok(found.into_values().collect())
    }
}

/// Parses a sequence of `:<mode> <mode> <id> <id> <letter>\0<path>\0` records.
fn parse_raw_diff(bytes: &[u8]) -> Option<Vec<Difference>> {
    let mut parts = bytes.split(|byte| *byte == 0);
    let mut found = Vec::new();
    while let Some(head) = parts.next().filter(|head| !head.is_empty()) {
        found.push(parse_raw_record(head, parts.next()?)?);
    }
    Some(found)
}

pub(super) fn parse_raw_record(head: &[u8], path: &[u8]) -> Option<Difference> {
    let mut words = std::str::from_utf8(head).ok()?.strip_prefix(':')?.split(' ');
    let (old, new) = (words.next()?, words.next()?);
    let (before, after) = (parse_entry(old, words.next()?)?, parse_entry(new, words.next()?)?);
    Some(Difference { path: decode_path(path), before, after })
}

fn parse_entry(mode: &str, id: &str) -> Option<Option<Entry>> {
    if mode == "000000" {
        return Some(None);
    }
    let kind = EntryKind::from_mode(mode)?;
    let id = if id.bytes().all(|digit| digit == b'0') { None } else { Some(id.parse().ok()?) };
    Some(Some(Entry { kind, id }))
}
