//! Detects changes to plans that others have pushed to the checked-out branch.

use std::collections::BTreeSet;

use countersign_project::git::{Depth, ObjectId, Refspec};

use super::WorkTree;
use super::error::RequestError;
use super::publish::Destination;

/// The local ref that the remote branch is fetched into.
const UPSTREAM_REF: &str = "refs/countersign/upstream";

/// Plans that others changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpstreamChanges {
    /// The branch's short name.
    pub branch: String,
    /// The tip of the remote branch.
    pub commit: ObjectId,
    /// Names of the plans that changed there.
    pub plans: Vec<String>,
    /// Whether the checkout has no commits of its own and can be fast-forwarded.
    pub can_fast_forward: bool,
}

/// Queries the remote. Returns `None` if no plans changed there.
///
/// # Errors
/// [`RequestError`], also if there is no branch or no remote.
pub fn fetch_changes(tree: &WorkTree) -> Result<Option<UpstreamChanges>, RequestError> {
    let repository = tree.repository();
    let Destination { remote, branch, parent } = Destination::from_checkout(tree)?;
    let Some(commit) = repository.remote_ref(&remote, &branch)? else { return Ok(None) };
    if commit == parent {
        return Ok(None);
    }
    if !repository.contains(&commit)? {
        let refs = [Refspec { from: branch.clone(), to: UPSTREAM_REF.parse()? }];
        repository.fetch(&remote, &refs, Depth::Missing)?;
    }
    if repository.is_ancestor(&commit, &parent)? {
        return Ok(None);
    }
    let follows = repository.is_ancestor(&parent, &commit)?;
    let base = if follows { Some(parent) } else { repository.merge_base(&parent, &commit)? };
    let Some(base) = base else { return Ok(None) };
    let folder = format!("{}plans/", tree.prefix());
    let plans: BTreeSet<String> = repository
        .differences(&base, &commit)?
        .iter()
        .filter_map(|difference| difference.path.strip_prefix(&folder)?.split_once('/'))
        .map(|(name, _)| name.to_owned())
        .collect();
    let branch = branch.short().to_owned();
    let plans: Vec<String> = plans.into_iter().collect();
    Ok((!plans.is_empty()).then_some(UpstreamChanges {
        branch,
        commit,
        plans,
        can_fast_forward: follows,
    }))
}

/// Fast-forwards the checkout to the remote branch.
///
/// # Errors
/// [`RequestError`] if a local edit would be overwritten. Nothing changes in that case.
pub fn fast_forward(tree: &WorkTree, news: &UpstreamChanges) -> Result<(), RequestError> {
    Ok(tree.repository().fast_forward(&news.commit)?)
}
