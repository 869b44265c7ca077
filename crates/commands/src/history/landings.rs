//! Divides the new commits of the protected branch into merges, for which no entry exists yet. The Git
//! host knows which commits were rebased together. Without it, committed changes tell.

use std::collections::BTreeSet;

use countersign_change::request::{WorkTree, config_at};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_project::git::{Commit, ObjectId};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_verify::history::find::ends_of_change;

use super::{Clues, History, MAX_COMMITS, line_after};

/// What one pull request or one push has brought.
#[derive(Debug)]
pub struct Landing {
    /// The commit that the branch was at before.
    pub base: ObjectId,
    /// The commit that it was at afterwards.
    pub last: ObjectId,
}

/// Asks the Git host for the numbers of the merged pull requests that have a commit.
pub type RequestsOf = Box<dyn Fn(&ObjectId) -> Result<BTreeSet<u64>, WorkflowError>>;

/// Finds the merges that `ci merged` takes one by one.
pub struct LandingFinder<'a> {
    /// The checkout.
    pub tree: &'a WorkTree,
    /// `None` for a job that cannot ask the Git host.
    pub host: Option<RequestsOf>,
    /// The current time.
    pub now: Instant,
}

impl LandingFinder<'_> {
    /// The merges after `start` up to `end`, the oldest first.
    ///
    /// # Errors
    /// The history cannot be read, or the Git host does not answer.
    pub fn between(&self, start: &ObjectId, end: &ObjectId) -> Result<Vec<Landing>, WorkflowError> {
        let mut line = line_after(self.tree, Some(start), end)?;
        let unfinished = self.unfinished_by_changes(Some(start), &line)?;
        let mut landings = Vec::new();
        while let Some(last) = self.take_last_merge(&mut line, &unfinished)? {
            let base = line.last().map_or(start, |previous| &previous.id).clone();
            landings.push(Landing { base, last });
        }
        landings.reverse();
        Ok(landings)
    }

    /// The merge whose last commit has this name, on the branch that ends in `tip`.
    ///
    /// # Errors
    /// The same, or the branch has not pointed at that commit.
    pub fn named(&self, name: &str, tip: &ObjectId) -> Result<Landing, WorkflowError> {
        let named = self.tree.repository().resolve_revision(name)?;
        let mut line = line_after(self.tree, None, tip)?;
        let position = line.iter().position(|commit| Some(&commit.id) == named.as_ref());
        line.truncate(position.map_or(0, |position| position + 1));
        let newest = line.rchunks(MAX_COMMITS).next().unwrap_or_default();
        let unfinished = self.unfinished_by_changes(None, newest)?;
        let Some(last) = self.take_last_merge(&mut line, &unfinished)? else {
            let message =
                format!("{} is no merge into the protected branch", Untrusted::value(name));
            return Err(WorkflowError::new(Code::Error, message)
                .hint("`git log --first-parent` on that branch lists its merges"));
        };
        let base = line.pop().ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{last} has no parent in this clone"))
                .hint("fetch the whole history: `git fetch --unshallow`, or `fetch-depth: 0` in a pipeline")
        })?;
        Ok(Landing { base: base.id, last })
    }

    /// The commits of a line that are followed by more of a pull request which commits its change.
    fn unfinished_by_changes(
        &self,
        base: Option<&ObjectId>,
        line: &[Commit],
    ) -> Result<BTreeSet<ObjectId>, WorkflowError> {
        let mut unfinished = BTreeSet::new();
        let ([_, .., last], None) = (line, &self.host) else { return Ok(unfinished) };
        let config = config_at(self.tree, &last.id)?;
        let Some(config) = config.filter(|config| !config.keeps_records_in_refs()) else {
            return Ok(unfinished);
        };
        let history = History::of_paths(self.tree, base, &Vec::from_iter(line), &[], self.now)?;
        for at in 0..line.len() {
            let end = ends_of_change(&mut Clues::new(&history, &config), at).pop().unwrap_or(at);
            unfinished.extend(line.iter().take(end).skip(at).map(|commit| commit.id.clone()));
        }
        Ok(unfinished)
    }

    /// Takes the commits of the newest merge off a line, and returns the last of them.
    fn take_last_merge(
        &self,
        line: &mut Vec<Commit>,
        unfinished: &BTreeSet<ObjectId>,
    ) -> Result<Option<ObjectId>, WorkflowError> {
        let Some(last) = line.pop() else { return Ok(None) };
        while line.pop_if(|previous| unfinished.contains(&previous.id)).is_some() {}
        // The commits of a rebase have one parent each.
        let may_be_rebased = |commit: &Commit| commit.parents.len() == 1;
        if let Some(requests_of) = &self.host
            && may_be_rebased(&last)
            && line.last().is_some_and(may_be_rebased)
        {
            let requests = requests_of(&last.id)?;
            while let Some(previous) = line.last()
                && !requests.is_empty()
                && may_be_rebased(previous)
                && requests_of(&previous.id)? == requests
            {
                line.pop();
            }
        }
        Ok(Some(last.id))
    }
}
