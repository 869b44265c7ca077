//! Divides the history of the protected branch into merges. It follows first parents only, so that no
//! pull request chooses the rules that it is checked by.

use countersign_core::document::exit_code::Code;
use countersign_project::git::{ObjectId, Repository};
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
    repository: &'a Repository,
    /// Knows which commits a rebase has merged together. Without it, each commit is a merge.
    api: Option<Api>,
}

impl<'a> MergeFinder<'a> {
    pub(super) fn new(repository: &'a Repository, api: Option<Api>) -> Self {
        Self { repository, api }
    }

    /// The merges after `start` up to `end`, the oldest first.
    pub(super) fn between(
        &self,
        start: &ObjectId,
        end: &ObjectId,
    ) -> Result<Vec<Merge>, WorkflowError> {
        let commits = self.repository.first_parents_after(start, end)?;
        let mut merges = Vec::new();
        let mut last = end.clone();
        while commits.contains(&last) {
            let merge = self.ending_at(&last, Some(start))?;
            last = merge.base.clone();
            merges.push(merge);
        }
        merges.reverse();
        Ok(merges)
    }

    /// The merge whose last commit has this name, on the branch that ends in `tip`.
    pub(super) fn named(&self, name: &str, tip: &ObjectId) -> Result<Merge, WorkflowError> {
        if let Some(commit) = self.repository.resolve_revision(name)? {
            let later = self.repository.first_parents_after(&commit, tip)?;
            let before_later =
                later.first().map(|next| self.parent(next, 1)).transpose()?.flatten();
            if commit == *tip || before_later.as_ref() == Some(&commit) {
                return self.ending_at(&commit, None);
            }
        }
        let message = format!("{} is no merge into the protected branch", Untrusted::value(name));
        Err(WorkflowError::new(Code::Error, message)
            .hint("`git log --first-parent` on that branch lists its merges"))
    }

    /// The merge whose last commit is `last`. It does not reach back beyond `limit`.
    pub(super) fn ending_at(
        &self,
        last: &ObjectId,
        limit: Option<&ObjectId>,
    ) -> Result<Merge, WorkflowError> {
        let mut base = self.parent(last, 1)?.ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{last} has no parent in this clone"))
                .hint("fetch the whole history: `git fetch --unshallow`, or `fetch-depth: 0` in a pipeline")
        })?;
        if let Some(api) = &self.api
            && self.only_parent(last)?.is_some()
        {
            let mut own_requests = None;
            while Some(&base) != limit
                && let Some(earlier) = self.only_parent(&base)?
            {
                let own = match &own_requests {
                    Some(known) => known,
                    None => own_requests.insert(api.merged_requests_of(last)?),
                };
                if own.is_empty() || api.merged_requests_of(&base)? != *own {
                    break;
                }
                base = earlier;
            }
        }
        Ok(Merge { base, last: last.clone() })
    }

    fn parent(&self, commit: &ObjectId, number: u8) -> Result<Option<ObjectId>, WorkflowError> {
        Ok(self.repository.resolve_revision(&format!("{commit}^{number}"))?)
    }

    /// The parent of a commit that has exactly one, as those of a rebase have.
    fn only_parent(&self, commit: &ObjectId) -> Result<Option<ObjectId>, WorkflowError> {
        if self.parent(commit, 2)?.is_some() { Ok(None) } else { self.parent(commit, 1) }
    }
}
