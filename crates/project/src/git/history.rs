//! The commits that touched some paths, and their authors.

use super::run::GitCommand;
use super::{GitError, ObjectId, Repository};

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

/// Who a commit claims as its author, and what it touched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthoredCommit {
    /// The author's name.
    pub name: String,
    /// The author's mail address.
    pub address: String,
    /// Paths from the repository root.
    pub files: Vec<String>,
}

impl Repository {
    /// The commits that `head` has and `base` lacks. A merge lists no files.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn authored_commits(
        &self,
        base: &ObjectId,
        head: &ObjectId,
    ) -> Result<Vec<AuthoredCommit>, GitError> {
        let range = format!("{}..{}", base.as_str(), head.as_str());
        let arguments = [
            "log",
            "--format=%x00/%an%x00%ae",
            "--no-show-signature",
            "--name-only",
            "--no-renames",
            "-z",
            &range,
            "--",
        ];
        let answer = self.run(GitCommand::new("git log", &arguments))?.into_text()?;
        // No path begins with a slash.
        let commit = |record: &str| {
            let mut fields =
                record.split('\0').map(|field| field.trim_start_matches('\n').to_owned());
            AuthoredCommit {
                name: fields.next().unwrap_or_default(),
                address: fields.next().unwrap_or_default(),
                files: fields.filter(|file| !file.is_empty()).collect(),
            }
        };
        Ok(answer.split("\0/").skip(1).map(commit).collect())
    }

    /// The files that match `pattern` and contained `text` in any first-parent commit of HEAD, oldest first.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn files_with_text(&self, pattern: &str, text: &str) -> Result<Vec<String>, GitError> {
        let arguments = [
            "log",
            "--first-parent",
            "--reverse",
            "--format=",
            "--no-show-signature",
            "--name-only",
            "--no-renames",
            "--no-textconv",
            "--diff-filter=AM",
            "-z",
            "-S",
            text,
            "--",
            pattern,
        ];
        let answer = self.run(GitCommand::new("git log", &arguments))?.into_text()?;
        Ok(answer.split('\0').filter(|file| !file.is_empty()).map(str::to_owned).collect())
    }

    /// The first-parent commits up to `tip` that change any of `paths`, oldest first.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commits_changing(
        &self,
        tip: &ObjectId,
        paths: &[String],
    ) -> Result<Vec<ObjectId>, GitError> {
        let arguments =
            ["--literal-pathspecs", "rev-list", "--first-parent", "--reverse", tip.as_str(), "--"];
        let call = paths
            .iter()
            .fold(GitCommand::new("git rev-list", &arguments), |call, path| call.argument(path));
        self.run(call)?.into_text()?.lines().map(str::parse).collect()
    }

    /// The author and time of the last commit since `since` that changed a file, relative to where the
    /// repository was opened.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn last_author(
        &self,
        path: &str,
        since: &str,
    ) -> Result<Option<(String, String)>, GitError> {
        let since = format!("--since={since}");
        let arguments = [
            "--literal-pathspecs",
            "log",
            "-1",
            "--format=%an%x00%cI",
            "--no-show-signature",
            &since,
            "--",
            path,
        ];
        let answer = self.run(GitCommand::new("git log", &arguments))?.into_text()?;
        Ok(answer.trim_end().split_once('\0').map(|(name, at)| (name.to_owned(), at.to_owned())))
    }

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
        let text = self.run(call)?.into_text()?;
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
