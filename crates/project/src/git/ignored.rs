//! Lists the files that Git ignores.

use super::Repository;
use super::error::GitError;
use super::run::GitCommand;

impl Repository {
    /// Whether Git would ignore a new file.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn would_ignore(&self, path: &str) -> Result<bool, GitError> {
        let call = GitCommand::new("git check-ignore", &["check-ignore", "--quiet", "--no-index"]);
        let answer = self.run(call.argument(format!("./{path}")))?;
        match answer.code {
            Some(1) => Ok(false),
            _ => answer.into_stdout().map(|_| true),
        }
    }

    /// The untracked files that Git ignores, from the repository root. A folder that is ignored as a
    /// whole is one entry.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn ignored_paths(&self) -> Result<Vec<String>, GitError> {
        let arguments =
            ["ls-files", "--others", "--ignored", "--exclude-standard", "--directory", "-z"];
        let listed = self.run(GitCommand::new("git ls-files", &arguments))?.into_text()?;
        Ok(listed.split_terminator('\0').map(str::to_owned).collect())
    }
}
