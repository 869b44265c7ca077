//! Locates a folder in its work tree, and updates the checkout after its branch gains a commit.
//! Only `fast_forward` and `switch_to` touch files; other methods change only the given index entries.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use countersign_core::collect::CollectMap as _;

use super::Repository;
use super::commit::Edit;
use super::environment::GitEnvironment;
use super::error::GitError;
use super::name::{ObjectId, RefName, Remote, check_path};
use super::run::GitCommand;

/// The location of a folder in a work tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkTreeLocation {
    /// The root of the work tree.
    pub top: PathBuf,
    /// The path from the root, with a trailing `/`; empty for the root itself.
    pub prefix: String,
}

impl WorkTreeLocation {
    /// Locates a folder; `None` if it is not in a work tree.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn discover(folder: &Path, environment: &GitEnvironment) -> Result<Option<Self>, GitError> {
        let arguments = ["rev-parse", "--is-inside-work-tree", "--show-toplevel", "--show-prefix"];
        let call = GitCommand::new(format!("git rev-parse in {}", folder.display()), &arguments);
        let answer = call.run(folder, environment)?;
        if answer.code != Some(0) && (answer.stdout.is_empty() || answer.stdout == b"false\n") {
            let nowhere = |line: &String| {
                line.contains("not a git repository") || line.contains("must be run in a work tree")
            };
            return match answer.stderr_lines.iter().any(nowhere) {
                true => Ok(None),
                false => Err(answer.into_error()),
            };
        }
        answer.parse(|bytes| match *str::from_utf8(bytes).ok()?.split('\n').collect::<Vec<_>>() {
            ["true", top, prefix, ""] => {
                Some(Some(Self { top: top.into(), prefix: prefix.into() }))
            }
            // This includes folder names that contain a newline.
            _ => None,
        })
    }
}

impl Repository {
    /// The commit that a ref of a remote is at; `None` if there is no such ref.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn remote_ref(
        &self,
        remote: &Remote,
        name: &RefName,
    ) -> Result<Option<ObjectId>, GitError> {
        // The pattern also matches longer names with the same suffix.
        Ok(self.remote_refs(remote, &[name.as_str()])?.refs.remove(name.as_str()))
    }

    /// Reads Git configuration values by lower-case name. Unset ones are omitted.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn config_values(&self, names: &[&str]) -> Result<BTreeMap<String, String>, GitError> {
        let entries = self.environment.config_entries(&self.folder)?.into_iter();
        // If a key is repeated, the last value wins.
        Ok(entries.filter(|(name, _)| names.contains(&name.as_str())).collect_map())
    }

    /// The Git attributes that are set or unset for each path. Paths are relative to the folder
    /// where the repository was opened.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn attributes(
        &self,
        paths: &[&str],
    ) -> Result<BTreeMap<String, BTreeMap<String, String>>, GitError> {
        let mut asked = Vec::new();
        for path in paths {
            check_path(path)?;
            asked.extend_from_slice(path.as_bytes());
            asked.push(0);
        }
        if asked.is_empty() {
            return Ok(BTreeMap::new());
        }
        let call = GitCommand::new("git check-attr", &["check-attr", "-z", "--stdin", "-a"]);
        self.run(call.stdin(asked))?.parse(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            let mut found: BTreeMap<String, BTreeMap<String, String>> = BTreeMap::new();
            let mut parts = text.split_terminator('\0').map(str::to_owned);
            while let Some(path) = parts.next() {
                found.entry(path).or_default().insert(parts.next()?, parts.next()?);
            }
            Some(found)
        })
    }

    /// The sorted paths whose index entries differ from a commit, optionally only those under
    /// `beneath`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn staged_paths(
        &self,
        commit: &ObjectId,
        beneath: Option<&str>,
    ) -> Result<Vec<String>, GitError> {
        let arguments = [
            "--literal-pathspecs",
            "diff-index",
            "--cached",
            "--name-only",
            "--no-renames",
            "--no-ext-diff",
            "-z",
        ];
        let call = GitCommand::new("git diff-index", &arguments);
        let call = call.argument(commit.as_str()).argument("--").beneath(beneath)?;
        let text = self.run(call)?.into_text()?;
        Ok(text.split('\0').filter(|path| !path.is_empty()).map(str::to_owned).collect())
    }

    /// Updates the index entries of the edited files only. `blobs` are those of their commit.
    ///
    /// # Errors
    /// [`GitError`]; the index is then unchanged.
    pub fn stage(&self, edits: &[Edit], blobs: &[ObjectId]) -> Result<(), GitError> {
        let (mut lines, mut blobs) = (Vec::new(), blobs.iter());
        for edit in edits {
            let (path, blob) = match edit {
                Edit::Put { path, executable, .. } => (path, blobs.next().zip(Some(*executable))),
                Edit::Remove { path } => (path, None),
            };
            check_path(path)?;
            let line = match blob {
                Some((id, true)) => format!("100755 {id}\t{path}\0"),
                Some((id, false)) => format!("100644 {id}\t{path}\0"),
                None => format!("0 {}\t{path}\0", self.null_id()),
            };
            lines.extend_from_slice(line.as_bytes());
        }
        let call = GitCommand::new("git update-index", &["update-index", "-z", "--index-info"]);
        self.run(call.stdin(lines))?.into_stdout().map(|_| ())
    }

    /// Fast-forwards the branch, index and files to a descendant commit. If that would overwrite
    /// local edits, Git fails without changing anything.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn fast_forward(&self, to: &ObjectId) -> Result<(), GitError> {
        let call =
            GitCommand::new("git merge", &["merge", "--ff-only", "--no-stat", "--quiet", "--"]);
        self.run(call.argument(to.as_str()))?.into_stdout().map(|_| ())
    }

    /// Detaches `HEAD` at a commit, and discards all edits of tracked files.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn switch_to(&self, commit: &ObjectId) -> Result<(), GitError> {
        let arguments = ["checkout", "--quiet", "--force", "--detach", commit.as_str(), "--"];
        self.run(GitCommand::new("git checkout", &arguments))?.into_stdout().map(drop)
    }

    /// Moves the current branch, or a detached `HEAD`, from one commit to another. Does not touch
    /// the index or files.
    ///
    /// # Errors
    /// [`GitError`], also if it is not at `from`.
    pub fn move_head(
        &self,
        branch: Option<&RefName>,
        from: &ObjectId,
        to: &ObjectId,
        why: &str,
    ) -> Result<(), GitError> {
        let name = branch.map_or("HEAD", RefName::as_str);
        let call =
            GitCommand::new(format!("git update-ref {name}"), &["update-ref", "--no-deref", "-m"]);
        let call = call.argument(why).argument("--");
        self.run(call.argument(name).argument(to.as_str()).argument(from.as_str()))?
            .into_stdout()
            .map(|_| ())
    }
}
