//! Creates commits directly in the object store, without touching the index, work tree or branches.
//! They are unreferenced until pushed.

use super::Repository;
use super::error::GitError;
use super::name::{ObjectId, check_path};
use super::run::GitCommand;

/// A commit to create.
#[derive(Clone, Debug)]
pub struct NewCommit<'c> {
    /// The parent; `None` for a root commit, which starts from an empty tree.
    pub parent: Option<&'c ObjectId>,
    /// Changes to the parent's tree, at most one per path.
    pub edits: Vec<Edit>,
    /// The author and committer.
    pub author: CommitAuthor,
    /// The subject, optionally followed by a blank line and a body.
    pub message: String,
}

/// A change to one path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// Creates or replaces a file.
    Put {
        /// The path from the repository root.
        path: String,
        /// Its bytes.
        bytes: Vec<u8>,
        /// Whether it is executable.
        executable: bool,
    },
    /// Removes the path.
    Remove {
        /// The path from the repository root.
        path: String,
    },
}

/// The address in Countersign's own commits. Renovate can be told to ignore it.
pub const COMMIT_ADDRESS: &str = "countersign@localhost";

/// The author of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitAuthor {
    /// Name.
    pub name: String,
    /// The email field, which need not be a real address.
    pub address: String,
}

impl CommitAuthor {
    /// The author of commits that no person makes.
    pub fn countersign() -> Self {
        Self { name: "countersign".to_owned(), address: COMMIT_ADDRESS.to_owned() }
    }
}

/// A newly created commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedCommit {
    /// Its id.
    pub commit: ObjectId,
    /// The ids of the blobs of every [`Edit::Put`], in their order.
    pub blobs: Vec<ObjectId>,
}

impl Repository {
    /// Creates an unsigned commit regardless of configuration; see [`Repository::sign_commit`].
    ///
    /// # Errors
    /// [`GitError`]; unreferenced objects may be left behind.
    pub fn commit(&self, new: &NewCommit<'_>) -> Result<CreatedCommit, GitError> {
        let asked = fast_import_stream(
            new,
            self.environment.clock.as_ref()().unix_seconds(),
            &self.null_id(),
        )?;
        // `fast-import` needs one process in total; `hash-object`, `mktree` and `commit-tree` need
        // one per object.
        let arguments = ["fast-import", "--quiet", "--done", "--date-format=raw-permissive"];
        let answer = self.run(GitCommand::new("git fast-import", &arguments).stdin(asked))?;
        let puts = new.edits.iter().filter(|edit| matches!(edit, Edit::Put { .. })).count();
        answer.parse(|bytes| {
            let lines = str::from_utf8(bytes).ok()?.lines();
            let mut blobs: Vec<ObjectId> =
                lines.map(|line| line.parse().ok()).collect::<Option<_>>()?;
            let commit = blobs.pop()?;
            (blobs.len() == puts).then_some(CreatedCommit { commit, blobs })
        })
    }

    /// Whether `commit.gpgsign` is enabled.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn signs_commits(&self) -> Result<bool, GitError> {
        const NAME: &str = "commit.gpgsign";
        let value = self.config_values(&[NAME])?.remove(NAME).unwrap_or_default();
        Ok(["true", "yes", "on", "1"].contains(&value.to_lowercase().as_str()))
    }

    /// Creates a signed copy of a commit, using `gpg.format` and `user.signingkey`.
    ///
    /// # Errors
    /// [`GitError`], including if the signing program fails. There is no passphrase prompt.
    pub fn sign_commit(
        &self,
        commit: &ObjectId,
        new: &NewCommit<'_>,
    ) -> Result<ObjectId, GitError> {
        let NewCommit { parent, edits: _, author, message } = new;
        let (name, address) =
            (format!("user.name={}", author.name), format!("user.email={}", author.address));
        let tree = format!("{commit}^{{tree}}");
        let mut arguments = vec!["-c", &name, "-c", &address, "commit-tree", "--gpg-sign"];
        for parent in parent.iter() {
            arguments.extend(["-p", parent.as_str()]);
        }
        arguments.push(&tree);
        let call = GitCommand::new("git commit-tree --gpg-sign", &arguments);
        let answer = self.run(call.stdin(format!("{}\n", message.trim_end()).into_bytes()))?;
        answer.parse(|bytes| String::from_utf8_lossy(bytes).trim().parse().ok())
    }

    /// Deletes a local ref regardless of its current value.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn remove_ref(&self, name: &super::RefName) -> Result<(), GitError> {
        let call = GitCommand::new(
            format!("git update-ref -d {name}"),
            &["update-ref", "--no-deref", "-d", "--"],
        );
        self.run(call.argument(name.as_str()))?.into_stdout().map(|_| ())
    }
}

/// Builds the input for `git fast-import`.
fn fast_import_stream(new: &NewCommit<'_>, seconds: i64, zero: &str) -> Result<Vec<u8>, GitError> {
    let NewCommit { parent, edits, author, message } = new;
    let mut to = b"feature get-mark\nfeature done\n".to_vec();
    let mut mark = 1_usize;
    let mut changes = Vec::new();
    for edit in edits {
        match edit {
            Edit::Put { path, bytes, executable } => {
                check_path(path)?;
                mark = mark.saturating_add(1);
                let mode = if *executable { "100755" } else { "100644" };
                to.extend_from_slice(
                    format!("blob\nmark :{mark}\ndata {}\n", bytes.len()).as_bytes(),
                );
                to.extend_from_slice(bytes);
                to.extend_from_slice(format!("\nget-mark :{mark}\n").as_bytes());
                changes.push(format!("M {mode} :{mark} {}\n", quote_path(path)));
            }
            Edit::Remove { path } => {
                check_path(path)?;
                changes.push(format!("D {}\n", quote_path(path)));
            }
        }
    }
    // A temporary ref: it is reset before `fast-import` writes any refs.
    let name = "refs/countersign/new";
    let plain = |text: &str| -> String {
        text.chars().map(|c| if c.is_control() || "<>".contains(c) { '-' } else { c }).collect()
    };
    let person = format!("{} <{}> {seconds} +0000", plain(&author.name), plain(&author.address));
    let whole = |c: char| c == '\n' || !c.is_control();
    let message: String = message.chars().filter(|c| whole(*c)).collect();
    let message = format!("{}\n", message.trim_end());
    let mut line = |text: &str| to.extend_from_slice(text.as_bytes());
    line(&format!("commit {name}\nmark :1\nauthor {person}\ncommitter {person}\n"));
    line(&format!("data {}\n{message}\n", message.len()));
    if let Some(parent) = parent {
        line(&format!("from {parent}\n"));
    }
    for change in changes {
        line(&change);
    }
    line(&format!("\nget-mark :1\nreset {name}\nfrom {zero}\n\ndone\n"));
    Ok(to)
}

/// Quotes a path in Git's C style, so that it cannot end the line.
fn quote_path(path: &str) -> String {
    let mut text = "\"".to_owned();
    for c in path.chars() {
        match c {
            '"' | '\\' => text.extend(['\\', c]),
            c if c.is_ascii_control() => text.push_str(&format!("\\{:03o}", u32::from(c))),
            c => text.push(c),
        }
    }
    text.push('"');
    text
}
