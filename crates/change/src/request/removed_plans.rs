//! Finds the plans that only the history of the checkout or the records branch has.

use countersign_project::git::ObjectId;

use super::{RecordedMerges, RequestError, WorkTree, is_document, split_plan_path};

/// A plan whose folder was deleted.
#[derive(Clone, Debug)]
pub struct RemovedPlan {
    /// The name of its folder.
    pub name: String,
    /// Its `plan.json`.
    pub blob: ObjectId,
    /// The last commit that had the folder.
    pub last_commit: ObjectId,
}

/// The recorded plans, then those that were removed on the way to a commit, each newest first.
///
/// # Errors
/// [`RequestError`].
pub fn removed_plans(tree: &WorkTree, tip: &ObjectId) -> Result<Vec<RemovedPlan>, RequestError> {
    let folder = format!(":(literal){}plans", tree.prefix());
    let deleted = tree.repository().deleted_files(tip, &folder)?;
    let plans = deleted.into_iter().filter_map(|file| {
        let (name, inner) = split_plan_path(file.path.strip_prefix(tree.prefix())?)?;
        let (name, blob, last_commit) = (name.to_owned(), file.blob, file.last_commit);
        is_document(&name, inner).then_some(RemovedPlan { name, blob, last_commit })
    });
    let mut recorded = Vec::new();
    for merge in RecordedMerges::read(tree)?.all().iter().rev() {
        for (name, blob) in merge.records.documents() {
            let last_commit = merge.commit.clone();
            recorded.push(RemovedPlan { name: name.to_owned(), blob: blob.clone(), last_commit });
        }
    }
    Ok(recorded.into_iter().chain(plans).collect())
}
