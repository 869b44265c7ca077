//! The commits that touched some paths, and their authors.

use std::collections::{HashMap, HashSet};

use super::run::GitCommand;
use super::walk::MAX_OUTPUT;
use super::{Commit, GitError, ObjectId, Repository};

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

/// A commit, and the edits that were made in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthoredCommit {
    /// The commit, with the people whom it names.
    pub commit: Commit,
    /// Paths from the repository root.
    pub files: Vec<String>,
    /// Whether its committer may have made those edits too.
    pub is_amended: bool,
}

/// A file that only the history has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedFile {
    /// The path from the repository root.
    pub path: String,
    /// Its last content.
    pub blob: ObjectId,
    /// The last commit that had it.
    pub last_commit: ObjectId,
}

impl Repository {
    /// The commits that `head` has and `base` lacks, each before its parents.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn authored_commits(
        &self,
        base: &ObjectId,
        head: &ObjectId,
    ) -> Result<Vec<AuthoredCommit>, GitError> {
        let range = format!("{base}..{head}");
        let commits = self.list_commits(&["--topo-order", &range])?;
        let with_parents = self.list_commits(&["--boundary", &range])?.into_iter();
        let all = with_parents.map(|commit| (commit.id.clone(), commit)).collect();
        let mut edits = self.own_edits(&commits.iter().collect::<Vec<_>>())?;
        let authored = |commit: Commit| AuthoredCommit {
            files: edits.remove(&commit.id).unwrap_or_default(),
            is_amended: commit.may_be_amended(&all),
            commit,
        };
        Ok(commits.into_iter().map(authored).collect())
    }

    /// The paths that were edited in each commit. In a merge, those are the paths that Git does not
    /// merge to the same result by itself.
    ///
    /// Each commit must come before its ancestors. `git log` can forget the parents of a commit that it
    /// has shown, and would then repeat a later merge on a wrong base.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn own_edits(
        &self,
        commits: &[&Commit],
    ) -> Result<HashMap<ObjectId, Vec<String>>, GitError> {
        // Git does not repeat a merge of more than two parents. There, what no parent has counts.
        let (octopus, usual): (Vec<&Commit>, _) =
            commits.iter().partition(|commit| commit.parents.len() > 2);
        let mut edits = self.logged_paths(&usual, "--diff-merges=remerge")?;
        edits.extend(self.logged_paths(&octopus, "--diff-merges=combined")?);
        Ok(edits)
    }

    fn logged_paths(
        &self,
        commits: &[&Commit],
        merges: &str,
    ) -> Result<HashMap<ObjectId, Vec<String>>, GitError> {
        if commits.is_empty() {
            return Ok(HashMap::new());
        }
        let arguments = [
            "--no-walk=unsorted",
            "--stdin",
            "--format=%x00/%H",
            merges,
            "--root",
            "--ignore-submodules=none",
            "--name-only",
        ];
        let input: String = commits.iter().map(|commit| format!("{}\n", commit.id)).collect();
        let call = log_of_paths(&arguments).stdin(input.into());
        let output = self.run(call)?.into_stdout()?;
        let mut edits = HashMap::new();
        // No path begins with a slash.
        for record in String::from_utf8_lossy(&output).split("\0/").skip(1) {
            let mut fields = record.split('\0').map(|field| field.trim_start_matches('\n'));
            let id = fields.next().unwrap_or_default().parse()?;
            edits.insert(id, fields.filter(|path| !path.is_empty()).map(str::to_owned).collect());
        }
        Ok(edits)
    }

    /// The id that a file with these bytes has. Nothing is stored.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn blob_id(&self, bytes: Vec<u8>) -> Result<ObjectId, GitError> {
        let call = GitCommand::new("git hash-object", &["hash-object", "--stdin"]);
        self.run(call.stdin(bytes))?.into_text()?.trim_end().parse()
    }

    /// Whether any first-parent commit of `tip` had one of these contents in a file below `directory`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn has_had_any(
        &self,
        tip: &ObjectId,
        directory: &str,
        blobs: &[ObjectId],
    ) -> Result<bool, GitError> {
        let wanted = Vec::from_iter(blobs.iter().map(|blob| format!("--find-object={blob}")));
        let place = format!(":(literal){directory}");
        let mut arguments = vec!["--first-parent", "--root", "--format=%H"];
        arguments.extend(wanted.iter().map(String::as_str));
        arguments.extend([tip.as_str(), "--", &place]);
        Ok(!self.run(log_of_paths(&arguments))?.into_stdout()?.is_empty())
    }

    /// The files that match `pattern` and contained `text` in any first-parent commit of `tip`, oldest first.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn files_with_text(
        &self,
        tip: &ObjectId,
        pattern: &str,
        text: &str,
    ) -> Result<Vec<String>, GitError> {
        let arguments = [
            "--first-parent",
            "--reverse",
            "--format=",
            "--name-only",
            "--no-textconv",
            "--diff-filter=AM",
            "-S",
            text,
            tip.as_str(),
            "--",
            pattern,
        ];
        let answer = self.run(log_of_paths(&arguments))?.into_text()?;
        Ok(answer.split('\0').filter(|file| !file.is_empty()).map(str::to_owned).collect())
    }

    /// The files matching `pattern` that first-parent commits up to `tip` have deleted, newest first. Each
    /// comes with the last commit that had it.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn deleted_files(
        &self,
        tip: &ObjectId,
        pattern: &str,
    ) -> Result<Vec<DeletedFile>, GitError> {
        let arguments = [
            "--first-parent",
            "--format=%x01%P",
            "--raw",
            "--diff-filter=D",
            tip.as_str(),
            "--",
            pattern,
        ];
        let answer = self.run(log_of_paths(&arguments))?.into_text()?;
        let mut deleted = Vec::new();
        for commit in answer.split('\u{1}').skip(1) {
            let mut fields = commit.split('\0');
            let parents = fields.next().unwrap_or_default();
            let last_commit: ObjectId = parents.split(' ').next().unwrap_or_default().parse()?;
            // Each file is `:MODE MODE BLOB ZEROS D`, then its path.
            while let (Some(record), Some(path)) = (fields.next(), fields.next()) {
                let blob = record.split(' ').nth(2).unwrap_or_default().parse()?;
                let (path, last_commit) = (path.to_owned(), last_commit.clone());
                deleted.push(DeletedFile { path, blob, last_commit });
            }
        }
        Ok(deleted)
    }

    /// Every content that the regular files matching `pattern` have had, on any line of history that
    /// leads to `tip`. Each comes with its path.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn all_contents(
        &self,
        tip: &ObjectId,
        pattern: &str,
    ) -> Result<Vec<(String, ObjectId)>, GitError> {
        let arguments = [
            "--full-history",
            "--diff-merges=first-parent",
            "--root",
            "--format=",
            "--raw",
            tip.as_str(),
            "--",
            pattern,
        ];
        let call = log_of_paths(&arguments);
        let output = self.run(call)?.into_stdout()?;
        let answer = String::from_utf8_lossy(&output);
        let mut fields = answer.split('\0').filter(|field| !field.is_empty());
        let (mut seen, mut contents) = (HashSet::new(), Vec::new());
        // Each file is `:OLD_MODE MODE OLD_BLOB BLOB STATUS`, then its path.
        while let (Some(record), Some(path)) = (fields.next(), fields.next()) {
            let word = |index| record.split(' ').nth(index).unwrap_or_default();
            if word(1).starts_with("100") && seen.insert((path, word(3))) {
                contents.push((path.to_owned(), word(3).parse()?));
            }
        }
        Ok(contents)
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

    /// The commits that change a path on any line of history that leads to `tip`, newest first.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn versions_of(&self, tip: &ObjectId, path: &str) -> Result<Vec<ObjectId>, GitError> {
        let arguments =
            ["--literal-pathspecs", "rev-list", "--full-history", tip.as_str(), "--", path];
        let call = GitCommand::new("git rev-list", &arguments);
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
    pub fn last_commits(
        &self,
        directories: &[&str],
        limit: usize,
    ) -> Result<Vec<CommitSummary>, GitError> {
        if self.head()?.is_none() {
            return Ok(Vec::new());
        }
        let count = format!("--max-count={limit}");
        // Control characters delimit the records and their fields.
        let form = "--format=%x01%h%x02%cI%x02%s";
        let arguments = ["log", &count, form, "--name-only", "--relative", "--no-renames", "-z"];
        let mut call = GitCommand::new("git log", &arguments).argument("--");
        for directory in if directories.is_empty() { &[""] } else { directories } {
            call = call.argument(format!("./{directory}"));
        }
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

/// A `git log` whose paths and ids do not depend on the user's settings. Each path ends with a NUL.
fn log_of_paths(arguments: &[&str]) -> GitCommand {
    let common =
        ["log", "--no-show-signature", "--no-abbrev", "--no-renames", "--no-relative", "-z"];
    GitCommand::new("git log", &[&common[..], arguments].concat()).max_output(MAX_OUTPUT)
}
