//! Creates commits directly in the object store, without touching the index, work tree or branches.
//! They are unreferenced until pushed. Each has the identity and the signature that `git commit` would
//! give it, because a Git host may have rules about both.

use super::Repository;
use super::error::GitError;
use super::name::{ObjectId, check_path};
use super::run::GitCommand;

/// What errors call the step that signs.
pub(super) const SIGNING: &str = "git commit-tree --gpg-sign";
/// What the errors of a push advise if the Git host has refused it.
pub const REFUSED_PUSH_HINT: &str = "that takes write access; if the Git host has a rule about commits, set `user.name`, `user.email` and `commit.gpgsign` in Git to follow it; then run the same command again";

const USER_NAME: &str = "user.name";
const USER_EMAIL: &str = "user.email";
const SIGNS: &str = "commit.gpgsign";

/// A commit to create.
#[derive(Clone, Debug)]
pub struct NewCommit<'c> {
    /// The parent; `None` for a root commit, which starts from an empty tree.
    pub parent: Option<&'c ObjectId>,
    /// Changes to the parent's tree, at most one per path.
    pub edits: Vec<Edit>,
    /// The author and committer, where Git is not configured with any.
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

/// The address in commits where Git has none, and in those that Renovate is told to ignore.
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

/// Whose address a commit has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Address {
    Configured,
    /// [`COMMIT_ADDRESS`], unless the commit is signed: a Git host checks the signer's address.
    IgnoredByBots,
}

/// All of a commit but its files.
struct Header<'h> {
    parents: &'h [&'h ObjectId],
    fallback_author: &'h CommitAuthor,
    address: Address,
    message: &'h str,
    /// In seconds since 1970.
    date: i64,
}

impl Repository {
    /// Creates a commit with some edits.
    ///
    /// # Errors
    /// [`GitError`], also if signing fails; unreferenced objects may be left behind.
    pub fn commit(&self, new: &NewCommit<'_>) -> Result<CreatedCommit, GitError> {
        self.commit_edits(new, Address::Configured)
    }

    /// Like [`Repository::commit`], for a branch that a bot is to keep updating. Unless the commit is
    /// signed, it has the address [`COMMIT_ADDRESS`].
    ///
    /// # Errors
    /// As [`Repository::commit`].
    pub fn commit_ignored_by_bots(&self, new: &NewCommit<'_>) -> Result<CreatedCommit, GitError> {
        self.commit_edits(new, Address::IgnoredByBots)
    }

    /// Creates a commit with the files of a commit or tree. `date` is in seconds since 1970.
    ///
    /// # Errors
    /// As [`Repository::commit`].
    pub fn commit_of_tree(
        &self,
        files: &ObjectId,
        parents: &[&ObjectId],
        message: &str,
        date: i64,
    ) -> Result<ObjectId, GitError> {
        let fallback_author = &CommitAuthor::countersign();
        let address = Address::Configured;
        self.write_commit(files, &Header { parents, fallback_author, address, message, date })
    }

    /// Whether `commit.gpgsign` is enabled.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn signs_commits(&self) -> Result<bool, GitError> {
        Ok(is_true(self.config_values(&[SIGNS])?.get(SIGNS)))
    }

    fn commit_edits(
        &self,
        new: &NewCommit<'_>,
        address: Address,
    ) -> Result<CreatedCommit, GitError> {
        let CreatedCommit { commit: draft, blobs } = self.write_files(new)?;
        let header = Header {
            parents: new.parent.as_slice(),
            fallback_author: &new.author,
            address,
            message: &new.message,
            date: (self.environment.clock)().unix_seconds(),
        };
        Ok(CreatedCommit { commit: self.write_commit(&draft, &header)?, blobs })
    }

    /// Writes the blobs and trees, with a draft of the commit. `fast-import` needs one process for all
    /// of them, but knows nothing of identities and signatures.
    fn write_files(&self, new: &NewCommit<'_>) -> Result<CreatedCommit, GitError> {
        let stream = fast_import_stream(new, &self.null_id())?;
        let arguments = ["fast-import", "--quiet", "--done"];
        let answer = self.run(GitCommand::new("git fast-import", &arguments).stdin(stream))?;
        let puts = new.edits.iter().filter(|edit| matches!(edit, Edit::Put { .. })).count();
        answer.parse(|bytes| {
            let lines = str::from_utf8(bytes).ok()?.lines();
            let mut blobs: Vec<ObjectId> =
                lines.map(|line| line.parse().ok()).collect::<Option<_>>()?;
            let commit = blobs.pop()?;
            (blobs.len() == puts).then_some(CreatedCommit { commit, blobs })
        })
    }

    /// Makes every commit that is pushed.
    fn write_commit(&self, files: &ObjectId, header: &Header<'_>) -> Result<ObjectId, GitError> {
        let mut settings = self.config_values(&[USER_NAME, USER_EMAIL, SIGNS])?;
        settings.retain(|_, value| !value.is_empty());
        let signs = is_true(settings.get(SIGNS));
        let description = if signs { SIGNING } else { "git commit-tree" };
        let mut call = GitCommand::new(description, &[]).with_date(header.date);

        // Git would guess from the machine's name, or fail. It prefers its variables, `author.*` and
        // `committer.*` to these two settings.
        let CommitAuthor { name, address } = header.fallback_author;
        let address = self.environment.variable("EMAIL").unwrap_or(address);
        for (setting, fallback) in [(USER_NAME, name.as_str()), (USER_EMAIL, address)] {
            if !settings.contains_key(setting) {
                call = call.argument("-c").argument(format!("{setting}={fallback}"));
            }
        }
        if header.address == Address::IgnoredByBots && !signs {
            call = call.with_address(COMMIT_ADDRESS);
        }

        call = call.argument("commit-tree");
        if signs {
            call = call.argument("--gpg-sign").with_signing(&self.environment);
        }
        for parent in header.parents {
            call = call.argument("-p").argument(parent.as_str());
        }
        let mut message = header.message.to_owned();
        message.retain(|c| c == '\n' || !c.is_control());
        let call = call.argument(format!("{files}^{{tree}}"));
        let answer = self.run(call.stdin(format!("{}\n", message.trim_end()).into()))?;
        answer.into_text()?.trim_end().parse()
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

fn is_true(setting: Option<&String>) -> bool {
    setting.is_some_and(|value| ["true", "yes", "on", "1"].contains(&value.to_lowercase().as_str()))
}

/// Builds the input for `git fast-import`.
fn fast_import_stream(new: &NewCommit<'_>, zero: &str) -> Result<Vec<u8>, GitError> {
    let NewCommit { parent, edits, .. } = new;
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
    let mut line = |text: &str| to.extend_from_slice(text.as_bytes());
    line(&format!("commit {name}\nmark :1\ncommitter draft <> 0 +0000\ndata 0\n"));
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
