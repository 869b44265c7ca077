//! Divides the new commits of the protected branch into merges, for which no entry exists yet. It follows
//! the same line as the audit and the verifier, and asks the Git host which commits were rebased together.

use countersign_change::request::WorkTree;
use countersign_commands::line_after;
use countersign_core::document::exit_code::Code;
use countersign_project::git::{Commit, ObjectId};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_setup::host::Api;

/// What one pull request or one push has brought.
pub(super) struct Merge {
    /// The commit that the branch was at before.
    pub(super) base: ObjectId,
    /// The commit that it was at afterwards.
    pub(super) last: ObjectId,
}

pub(super) struct MergeFinder<'a> {
    tree: &'a WorkTree,
    /// Without it, each commit is a merge.
    api: Option<Api>,
}

impl<'a> MergeFinder<'a> {
    pub(super) fn new(tree: &'a WorkTree, api: Option<Api>) -> Self {
        Self { tree, api }
    }

    /// The merges after `start` up to `end`, the oldest first.
    pub(super) fn between(
        &self,
        start: &ObjectId,
        end: &ObjectId,
    ) -> Result<Vec<Merge>, WorkflowError> {
        let mut line = line_after(self.tree, Some(start), end)?;
        let mut merges = Vec::new();
        while let Some(last) = self.take_last_merge(&mut line)? {
            let base = line.last().map_or(start, |previous| &previous.id).clone();
            merges.push(Merge { base, last });
        }
        merges.reverse();
        Ok(merges)
    }

    /// The merge whose last commit has this name, on the branch that ends in `tip`.
    pub(super) fn named(&self, name: &str, tip: &ObjectId) -> Result<Merge, WorkflowError> {
        let named = self.tree.repository().resolve_revision(name)?;
        let mut line = line_after(self.tree, None, tip)?;
        let position = line.iter().position(|commit| Some(&commit.id) == named.as_ref());
        line.truncate(position.map_or(0, |position| position + 1));
        let Some(last) = self.take_last_merge(&mut line)? else {
            let message =
                format!("{} is no merge into the protected branch", Untrusted::value(name));
            return Err(WorkflowError::new(Code::Error, message)
                .hint("`git log --first-parent` on that branch lists its merges"));
        };
        let base = line.pop().ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{last} has no parent in this clone"))
                .hint("fetch the whole history: `git fetch --unshallow`, or `fetch-depth: 0` in a pipeline")
        })?;
        Ok(Merge { base: base.id, last })
    }

    /// Takes the commits of the newest merge off a line, and returns the last of them.
    fn take_last_merge(&self, line: &mut Vec<Commit>) -> Result<Option<ObjectId>, WorkflowError> {
        let Some(last) = line.pop() else { return Ok(None) };
        // The commits of a rebase have one parent each.
        let may_be_rebased = |commit: &Commit| commit.parents.len() == 1;
        if let Some(api) = &self.api
            && may_be_rebased(&last)
            && line.last().is_some_and(may_be_rebased)
        {
            let requests = api.merged_requests_of(&last.id)?;
            while let Some(previous) = line.last()
                && !requests.is_empty()
                && may_be_rebased(previous)
                && api.merged_requests_of(&previous.id)? == requests
            {
                line.pop();
            }
        }
        Ok(Some(last.id))
    }
}
