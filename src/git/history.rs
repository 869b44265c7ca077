//! The last commits that touched a folder.

use super::run::GitCommand;
use super::{GitError, Repository};

/// A commit summary for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitSummary {
    /// Its id, shortened.
    pub id: String,
    /// When it was committed, as RFC 3339.
    pub at: String,
    /// Its subject. Untrusted.
    pub subject: String,
    /// Files of the folder that it touched.
    pub files: Vec<String>,
}

impl Repository {
    /// The latest commits on `HEAD` that touch the folder where the repository was opened, newest
    /// first.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn last_commits(&self, limit: usize) -> Result<Vec<CommitSummary>, GitError> {
        if self.head()?.is_none() {
            return Ok(Vec::new());
        }
        let count = format!("--max-count={limit}");
        // Control characters delimit the records and their fields.
        let form = "--format=%x01%h%x02%cI%x02%s";
        let arguments = ["log", &count, form, "--name-only", "--relative", "--no-renames", "-z"];
        let call = GitCommand::new("git log", &arguments).argument("--").argument(".");
        let answer = call.run(&self.folder, &self.environment)?.into_stdout()?;
        let text = String::from_utf8_lossy(&answer);
        let commits = text.split('\u{1}').skip(1).map(|record| {
            let (head, files) = record.split_once(['\0', '\n']).unwrap_or((record, ""));
            let mut head = head.splitn(3, '\u{2}').map(str::to_owned);
            let files = files.split(['\0', '\n']).filter(|file| !file.is_empty());
            CommitSummary {
                id: head.next().unwrap_or_default(),
                at: head.next().unwrap_or_default(),
                subject: head.next().unwrap_or_default(),
                files: files.map(str::to_owned).collect(),
            }
        });
        Ok(commits.collect())
    }
}
