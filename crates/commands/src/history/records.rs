//! Reads what is kept beside the branch: the records branch, and the refs of pull requests.

use countersign_change::request::{
    RecordedMerge, RecordedMerges, Records, RequestError, RequestRef, WorkTree, config_at,
    fetch_beside,
};
use countersign_core::document::source_edit::SourceEdit;
use countersign_project::git::ObjectId;

/// Whether a commit keeps records in refs. If not, nothing protects the records branch.
pub(crate) fn uses_refs(tree: &WorkTree, commit: &ObjectId) -> bool {
    config_at(tree, commit).ok().flatten().is_some_and(|config| config.keeps_records_in_refs())
}

/// Fetches the records, if the project has kept any in refs up to `tip`. It may have switched back since.
pub(crate) fn fetch_if_used(tree: &WorkTree, tip: &ObjectId) -> Result<(), RequestError> {
    let path = format!("{}countersign.toml", tree.prefix());
    for commit in tree.repository().commits_changing(tip, &[path])?.iter().rev() {
        if uses_refs(tree, commit) {
            return Ok(fetch_beside(tree.repository())?);
        }
    }
    Ok(())
}

/// The records as they were last fetched.
pub(crate) struct FetchedRecords {
    pub(crate) recorded: RecordedMerges,
    /// The refs that remain after their merge is recorded, each with the last commit of that merge.
    remaining: Vec<(RequestRef, String)>,
    /// The other refs, each with its diffs. Their pull requests are open, or `ci merged` has not run.
    pub(super) unrecorded: Vec<(RequestRef, Vec<SourceEdit>)>,
}

impl FetchedRecords {
    pub(crate) fn read(tree: &WorkTree) -> Result<Self, RequestError> {
        let recorded = RecordedMerges::read(tree)?;
        let mut remaining = Vec::new();
        let mut unrecorded = Vec::new();
        for (request, edits) in RequestRef::with_diffs(tree, RequestRef::all(tree)?) {
            if let Some(merge) = recorded.of_request(&request) {
                remaining.push((request, merge.entry.last.clone()));
            } else {
                unrecorded.push((request, edits));
            }
        }
        Ok(Self { recorded, remaining, unrecorded })
    }

    /// The refs that no entry names.
    pub(crate) fn unrecorded_refs(&self) -> impl Iterator<Item = &RequestRef> {
        self.unrecorded.iter().map(|(request, _)| request)
    }

    /// The records of a merge, with what people have signed or withdrawn in its refs since.
    pub(crate) fn with_late_decisions(&self, merge: &RecordedMerge) -> Records {
        let mut records = merge.records.clone();
        for (request, _) in self.remaining.iter().filter(|(_, last)| *last == merge.entry.last) {
            add_late_decisions(&mut records, request);
        }
        records
    }
}

/// Adds what people have signed in a ref since its merge, and drops the rejections that they have withdrawn.
pub(crate) fn add_late_decisions(records: &mut Records, request: &RequestRef) {
    let rejections = format!("{}/approvals/", request.directory());
    *records = records.only(|path| !path.starts_with(&rejections));
    records.join(&request.records.only(|path| path.contains("/approvals/")));
}
