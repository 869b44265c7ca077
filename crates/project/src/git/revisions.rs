//! Finds the commit that a name stands for. Anybody with push access can add a tag. Git prefers it to a
//! branch of the same name, and even takes the tag `refs/remotes/origin/HEAD` for that ref if it is missing.

use std::collections::BTreeSet;

use super::{GitCommand, GitError, ObjectId, Repository};

/// Where Git looks for a short name.
const NAMESPACES: [&str; 4] = ["refs/", "refs/tags/", "refs/heads/", "refs/remotes/"];
/// From this many hexadecimal digits on, a name may be meant as the id of a commit.
const SHORT_ID_DIGITS: usize = 7;

impl Repository {
    /// Resolves any Git revision, such as a branch, `origin/main` or `HEAD~2`, to a commit.
    ///
    /// # Errors
    /// [`GitError`], also if the name can mean several commits.
    pub fn resolve_revision(&self, revision: &str) -> Result<Option<ObjectId>, GitError> {
        let (name, steps) = revision.split_at(revision.find(['^', '~']).unwrap_or(revision.len()));
        if name.starts_with("refs/") && !name.contains("@{") {
            return match self.resolve_first(&[name.to_owned()])? {
                Some(commit) if !steps.is_empty() => self.rev_parse(&format!("{commit}{steps}")),
                found => Ok(found),
            };
        }
        // These two win against any ref.
        if name != "HEAD" && name.parse::<ObjectId>().is_err() {
            self.ensure_unambiguous(name)?;
        }
        self.rev_parse(revision)
    }

    /// The commit of the first of these full names of refs that exists.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn resolve_first(&self, names: &[String]) -> Result<Option<ObjectId>, GitError> {
        Ok(self.commits_of_refs(names)?.into_iter().next())
    }

    fn ensure_unambiguous(&self, name: &str) -> Result<(), GitError> {
        let mut refs = NAMESPACES.map(|namespace| format!("{namespace}{name}")).to_vec();
        refs.push(format!("refs/remotes/{name}/HEAD"));
        let commits = self.commits_of_refs(&refs)?;
        let mut meanings = BTreeSet::from_iter(commits.iter().map(ToString::to_string));
        if !meanings.is_empty()
            && name.len() >= SHORT_ID_DIGITS
            && name.bytes().all(|byte| byte.is_ascii_hexdigit())
        {
            let call = GitCommand::new("git rev-parse", &["rev-parse"]);
            let objects = self.run(call.argument(format!("--disambiguate={name}")))?.into_text()?;
            meanings.extend(objects.lines().map(str::to_owned));
        }
        if meanings.len() > 1 { Err(GitError::Ambiguous(name.to_owned())) } else { Ok(()) }
    }

    /// The commits of the refs with exactly these names, in their order.
    fn commits_of_refs(&self, names: &[String]) -> Result<Vec<ObjectId>, GitError> {
        let format = "--format=%(refname) %(objecttype) %(objectname)";
        let call = GitCommand::new("git for-each-ref", &["for-each-ref", format]);
        let listing = self.run(names.iter().fold(call, GitCommand::argument))?.into_text()?;
        let mut commits = Vec::new();
        for name in names {
            let start = format!("{name} ");
            match listing.lines().find_map(|line| line.strip_prefix(&start)?.split_once(' ')) {
                Some(("commit", id)) => commits.push(id.parse()?),
                Some(("tag", id)) => commits.extend(self.rev_parse(id)?),
                Some(_) | None => {}
            }
        }
        Ok(commits)
    }

    fn rev_parse(&self, revision: &str) -> Result<Option<ObjectId>, GitError> {
        let is_id = revision.len() == self.id_len && revision.parse::<ObjectId>().is_ok();
        if is_id || revision == "HEAD" {
            return self.read_commit_id(revision);
        }
        let call = GitCommand::new(
            "git rev-parse",
            &["rev-parse", "--verify", "--quiet", "--end-of-options"],
        );
        let answer = self.run(call.argument(format!("{revision}^{{commit}}")))?;
        if answer.code == Some(1) && answer.stdout.is_empty() {
            return Ok(None);
        }
        // Some versions repeat `--end-of-options`.
        answer.into_text()?.lines().last().unwrap_or_default().parse().map(Some)
    }
}
