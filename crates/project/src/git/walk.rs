//! Reads a whole history with two processes, however long it is.

use std::collections::HashMap;

use super::differences::parse_raw_record;
use super::run::GitCommand;
use super::{Difference, GitError, ObjectId, Repository};

pub(super) const MAX_OUTPUT: u64 = 2 << 30;

/// A commit. Its date and author are only claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// Its id.
    pub id: ObjectId,
    /// Its parents, in order.
    pub parents: Vec<ObjectId>,
    /// When it was committed, in seconds since 1970.
    pub date: i64,
    /// The author's name.
    pub name: String,
    /// The author's mail address.
    pub address: String,
    /// When the author wrote it, in seconds since 1970.
    pub authored: i64,
    /// The committer's name.
    pub committer: String,
    /// The committer's mail address.
    pub committer_address: String,
    /// Its tree.
    pub tree: ObjectId,
}

impl Commit {
    /// Whether its committer may have changed it. A rebase sets the committer too, but puts the commit
    /// on a parent that is newer than its contents.
    pub fn may_be_amended(&self, all: &HashMap<ObjectId, Self>) -> bool {
        let parent = self.parents.first().and_then(|parent| all.get(parent));
        parent.is_none_or(|parent| parent.date <= self.authored)
    }

    /// `tip` and its ancestors among `all`, each before its parents.
    pub fn children_first<'c>(all: &'c HashMap<ObjectId, Self>, tip: &ObjectId) -> Vec<&'c Self> {
        let mut children_left: HashMap<&ObjectId, usize> = HashMap::new();
        for parent in all.values().flat_map(|commit| &commit.parents) {
            *children_left.entry(parent).or_default() += 1;
        }
        let (mut ordered, mut ready) = (Vec::new(), Vec::from_iter(all.get(tip)));
        while let Some(commit) = ready.pop() {
            ordered.push(commit);
            for parent in &commit.parents {
                let left = children_left.entry(parent).or_default();
                *left = left.saturating_sub(1);
                if *left == 0 {
                    ready.extend(all.get(parent));
                }
            }
        }
        ordered
    }

    /// The first parents of `tip` among `all`, oldest first and with `tip` itself.
    pub fn first_parents<'c>(all: &'c HashMap<ObjectId, Self>, tip: &ObjectId) -> Vec<&'c Self> {
        let parent = |commit: &&Self| all.get(commit.parents.first()?);
        let mut found: Vec<&Self> = std::iter::successors(all.get(tip), parent).collect();
        found.reverse();
        found
    }
}

impl Repository {
    /// All commits that `tip` has.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commits(&self, tip: &ObjectId) -> Result<HashMap<ObjectId, Commit>, GitError> {
        let commits = self.list_commits(&[tip.as_str()])?;
        Ok(commits.into_iter().map(|commit| (commit.id.clone(), commit)).collect())
    }

    /// The commits that a rebase of `head` onto `base` would copy.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn commits_to_rebase(
        &self,
        base: &ObjectId,
        head: &ObjectId,
    ) -> Result<Vec<Commit>, GitError> {
        self.list_commits(&["--no-merges", &format!("{base}..{head}")])
    }

    /// The commits that some arguments of `git rev-list` select by their ids, in its order.
    pub(super) fn list_commits(&self, selection: &[&str]) -> Result<Vec<Commit>, GitError> {
        let format = "--format=%H %T %P%x00%ct%x00%an%x00%ae%x00%at%x00%cn%x00%ce";
        let arguments = [&["rev-list", "--no-commit-header", format], selection, &["--"]].concat();
        let call = GitCommand::new("git rev-list", &arguments).max_output(MAX_OUTPUT);
        let parse = |line: &str| {
            let mut fields = line.split('\0');
            let mut ids = fields.next()?.split_whitespace().map(|id| id.parse().ok());
            Some(Commit {
                id: ids.next()??,
                tree: ids.next()??,
                parents: ids.collect::<Option<_>>()?,
                date: fields.next()?.parse().unwrap_or_default(),
                name: fields.next()?.to_owned(),
                address: fields.next()?.to_owned(),
                authored: fields.next()?.parse().unwrap_or_default(),
                committer: fields.next()?.to_owned(),
                committer_address: fields.next()?.to_owned(),
            })
        };
        let answer = self.walk_or_recall(call)?;
        answer.parse(|bytes| {
            String::from_utf8_lossy(bytes).split_terminator('\n').map(parse).collect()
        })
    }

    /// How each commit differs from its first parent, optionally only in some `pathspecs`.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn changes_of(
        &self,
        commits: &[&Commit],
        pathspecs: &[String],
    ) -> Result<Vec<Vec<Difference>>, GitError> {
        let pairs = commits.iter().map(|commit| (&commit.id, commit.parents.first()));
        self.changes_between(&Vec::from_iter(pairs), pathspecs)
    }

    /// The same for commits that each come with the one to compare them with.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn changes_between(
        &self,
        commits: &[(&ObjectId, Option<&ObjectId>)],
        pathspecs: &[String],
    ) -> Result<Vec<Vec<Difference>>, GitError> {
        if commits.is_empty() {
            return Ok(Vec::new());
        }
        let line = |(commit, parent): &(&ObjectId, Option<&ObjectId>)| match parent {
            Some(parent) => format!("{commit} {parent}\n"),
            None => format!("{commit}\n"),
        };
        let arguments = [
            "diff-tree",
            "--stdin",
            "--always",
            "--root",
            "-r",
            "--raw",
            "-z",
            "--no-renames",
            "--no-ext-diff",
            "--ignore-submodules=none",
            "--",
        ];
        let call = GitCommand::new("git diff-tree", &arguments).max_output(MAX_OUTPUT);
        let call = pathspecs.iter().fold(call, |call, pathspec| call.argument(pathspec));
        let input: String = commits.iter().map(line).collect();
        let output = self.walk_or_recall(call.stdin(input.into_bytes()))?.into_stdout()?;
        let mut parts = output.split(|byte| *byte == 0).peekable();
        let mut parse = |(commit, _): &(&ObjectId, _)| {
            parts.next().filter(|id| *id == commit.as_str().as_bytes())?;
            let mut found = Vec::new();
            while let Some(head) = parts.next_if(|part| part.starts_with(b":")) {
                found.push(parse_raw_record(head, parts.next()?)?);
            }
            Some(found)
        };
        let found: Option<_> = commits.iter().map(&mut parse).collect();
        found.ok_or_else(|| GitError::UnexpectedOutput("git diff-tree".to_owned()))
    }
}
