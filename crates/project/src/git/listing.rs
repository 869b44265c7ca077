//! Lists the files of a work tree, and makes a repository of a copy of them.

use std::path::Path;

use super::run::GitCommand;
use super::{GitEnvironment, GitError, ObjectId, Repository};

impl Repository {
    /// Whether a patch fits the work tree. Its paths begin in `folder`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn patch_applies(&self, patch: &str, folder: &str) -> Result<bool, GitError> {
        let call = GitCommand::new("git apply", &["apply", "--check"]);
        let call = call.argument(format!("--directory={folder}")).argument(format!("./{patch}"));
        Ok(self.run(call)?.code == Some(0))
    }

    /// The tracked files and the others that Git does not ignore, from the repository root.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn listed_paths(&self) -> Result<Vec<String>, GitError> {
        let arguments = ["ls-files", "--cached", "--others", "--exclude-standard", "-z"];
        let listed = self.run(GitCommand::new("git ls-files", &arguments))?.into_text()?;
        Ok(listed.split_terminator('\0').map(str::to_owned).collect())
    }

    /// The tracked text files of the work tree that have this line, or part of a line, from the
    /// repository root. The text may be secret, so it is no argument.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn tracked_paths_with(&self, text: &str) -> Result<Vec<String>, GitError> {
        let arguments = ["grep", "-l", "-z", "-I", "--no-color", "--fixed-strings", "-f", "-"];
        let call = GitCommand::new("git grep", &arguments).stdin(text.as_bytes().to_vec());
        let answer = self.run(call)?;
        if answer.code == Some(1) {
            return Ok(Vec::new());
        }
        Ok(answer.into_text()?.split_terminator('\0').map(str::to_owned).collect())
    }

    /// Makes a repository of a folder that is in none.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn create_in(folder: &Path, environment: GitEnvironment) -> Result<Self, GitError> {
        GitCommand::new("git init", &["init", "--quiet", "--template="])
            .run(folder, &environment)?
            .into_stdout()?;
        Self::open(folder, environment)
    }

    /// Replaces an empty repository of [`Repository::create_in`] with one that has the other of the
    /// object formats SHA-1 and SHA-256. The caller has removed its `.git`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn recreate_in_other_format(&self) -> Result<Self, GitError> {
        let format = if self.id_len == 40 { "sha256" } else { "sha1" };
        let arguments = ["init", "--quiet", "--template=", "--object-format", format];
        self.run(GitCommand::new("git init", &arguments))?.into_stdout()?;
        Self::open(&self.folder, self.environment.clone())
    }

    /// Commits every file of a disposable work tree, ignored or not.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commit_everything(&self) -> Result<ObjectId, GitError> {
        let add = ["-c", "core.compression=0", "add", "--all", "--force"];
        self.run(GitCommand::new("git add", &add))?.into_stdout()?;
        let author = ["-c", "user.name=countersign", "-c", "user.email=countersign@localhost"];
        let commit = ["commit", "--quiet", "--allow-empty", "--no-gpg-sign", "--message=copy"];
        self.run(GitCommand::new("git commit", &[&author[..], &commit].concat()))?.into_stdout()?;
        self.head()?.ok_or_else(|| GitError::UnexpectedOutput("git commit".to_owned()))
    }
}
