//! Finds the tree that merging a pull request gives.

use countersign_project::git::{MergeOutcome, ObjectId, Repository};

use super::WorkTree;
use super::error::RequestError;
use super::plain_files::{ensure_content_change, find_manifests};

/// Maximum total size of the files in a pull request that only fixes rules.
const MAX_RULES_SIZE: u64 = 64 << 20;

/// The commit or tree that results from merging `head` into `base`.
///
/// # Errors
/// They are unrelated, or in conflict.
pub fn merge_result(
    repository: &Repository,
    base: &ObjectId,
    head: ObjectId,
) -> Result<ObjectId, RequestError> {
    if repository.is_ancestor(base, &head)? {
        return Ok(head);
    }
    if repository.merge_base(base, &head)?.is_none() {
        return Err(RequestError::Unrelated(base.to_string()));
    }
    match repository.merge(base, &head)? {
        MergeOutcome::Tree(tree) => Ok(tree),
        MergeOutcome::Conflicts(paths) => Err(RequestError::Conflicts(paths)),
    }
}

/// Returns the merge result if it changes only the configuration, the trust root or `policies/`.
///
/// # Errors
/// [`RequestError`].
pub fn rules_only_merge(
    tree: &WorkTree,
    base: &ObjectId,
) -> Result<Option<ObjectId>, RequestError> {
    let repository = tree.repository();
    let head = repository.head()?.ok_or(RequestError::Unborn)?;
    let merged = merge_result(repository, base, head)?;
    let differences = repository.differences(base, &merged)?;
    let changes_any = !differences.is_empty();
    let mut rules = Vec::new();
    for difference in differences {
        let Some(path) = difference.path.strip_prefix(tree.prefix()) else { return Ok(None) };
        let settings = matches!(path, "countersign.toml" | "trust.json");
        if !(settings || path.starts_with("policies/"))
            || ensure_content_change(path, &difference).is_err()
        {
            return Ok(None);
        }
        rules.extend(difference.after.map(|entry| (path.to_owned(), entry)));
    }
    let fixes = changes_any && find_manifests(rules, repository, MAX_RULES_SIZE)?.is_empty();
    Ok(fixes.then_some(merged))
}
