//! Reads the protected branch, as last fetched into this clone.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::text;
use countersign_project::config::Config;
use countersign_project::git::{ObjectId, RefName};

use super::WorkTree;
use super::error::RequestError;

/// Maximum size of the configuration, in bytes.
const MAX_CONFIG_SIZE: u64 = 1 << 20;
/// Maximum total size of the branch's plans, in bytes.
const MAX_PLANS_SIZE: u64 = 1 << 30;
/// Candidate refs for the protected branch. Local ones are used only if no remote one exists.
const REMOTE_REFS: [&str; 3] =
    ["refs/remotes/origin/HEAD", "refs/remotes/origin/main", "refs/remotes/origin/master"];
const LOCAL_REFS: [&str; 2] = ["refs/heads/main", "refs/heads/master"];

/// The configuration on the protected branch; `None` if the clone has no such branch, or the file
/// is missing or invalid.
///
/// # Errors
/// [`RequestError`].
pub fn protected_config(tree: &WorkTree) -> Result<Option<Config>, RequestError> {
    protected_tip(tree)?.map_or(Ok(None), |commit| config_at(tree, &commit))
}

/// The names of the plans on the protected branch.
///
/// # Errors
/// [`RequestError`].
pub fn protected_plans(tree: &WorkTree) -> Result<BTreeSet<String>, RequestError> {
    let Some(commit) = protected_tip(tree)? else { return Ok(BTreeSet::new()) };
    Ok(plan_blobs(tree, &commit)?.into_keys().collect())
}

/// The configuration in a commit or tree; `None` if it is missing or invalid.
///
/// # Errors
/// [`RequestError`].
pub fn config_at(tree: &WorkTree, commit: &ObjectId) -> Result<Option<Config>, RequestError> {
    let path = format!("{}countersign.toml", tree.prefix());
    let text = tree.repository().file(commit, &path, MAX_CONFIG_SIZE)?;
    Ok(text.and_then(|bytes| Config::parse(text::decode(&bytes).ok()?.content()).ok()))
}

/// The bytes of the plans on the protected branch, by folder name. Empty if HEAD is that branch's
/// tip or an ancestor of it.
///
/// # Errors
/// [`RequestError`].
pub fn merged_plans(tree: &WorkTree) -> Result<BTreeMap<String, Vec<u8>>, RequestError> {
    let repository = tree.repository();
    let (Some(commit), Some(head)) = (protected_tip(tree)?, repository.head()?) else {
        return Ok(BTreeMap::new());
    };
    if repository.is_ancestor(&head, &commit)? {
        return Ok(BTreeMap::new());
    }
    let (names, ids): (Vec<String>, Vec<ObjectId>) = plan_blobs(tree, &commit)?.into_iter().unzip();
    let texts = repository.blobs(&ids, MAX_PLANS_SIZE)?;
    let found = names.into_iter().zip(texts);
    Ok(found.filter_map(|(name, text)| Some((name, text?))).collect_map())
}

/// The names of merged plans, which a new plan must not reuse: those in `base`, or else those on
/// the protected branch unless it is checked out.
///
/// # Errors
/// [`RequestError`].
pub fn taken_names(tree: &WorkTree, base: Option<&str>) -> Result<BTreeSet<String>, RequestError> {
    let repository = tree.repository();
    let commit = match (base, repository.head_branch()?) {
        (Some(base), _) => repository.resolve_revision(base)?,
        (None, Some(branch)) if is_protected(tree, &branch)? => None,
        (None, _) => protected_tip(tree)?,
    };
    let Some(commit) = commit else { return Ok(BTreeSet::new()) };
    Ok(plan_blobs(tree, &commit)?.into_keys().collect())
}

/// Whether a branch of the remote `origin` is the protected one.
///
/// # Errors
/// [`RequestError`].
pub fn is_protected(tree: &WorkTree, name: &RefName) -> Result<bool, RequestError> {
    let here = format!("refs/remotes/origin/{}", name.short());
    Ok(match tree.repository().symbolic_ref(REMOTE_REFS[0])? {
        Some(head) => head.as_str() == here,
        None => REMOTE_REFS.contains(&here.as_str()),
    })
}

/// The name of the protected branch, as far as this clone knows it; `main` if it has none.
///
/// # Errors
/// [`RequestError`].
pub fn protected_name(tree: &WorkTree) -> Result<String, RequestError> {
    let repository = tree.repository();
    let [remote_head, remote_main, remote_master] = REMOTE_REFS;
    if let Some(head) = repository.symbolic_ref(remote_head)? {
        return Ok(head.as_str().trim_start_matches("refs/remotes/origin/").to_owned());
    }
    for name in [remote_main, remote_master].into_iter().chain(LOCAL_REFS) {
        if repository.resolve_first(&[name])?.is_some() {
            return Ok(name.rsplit('/').next().unwrap_or(name).to_owned());
        }
    }
    Ok("main".to_owned())
}

/// The `plan.json` of each plan of a commit, by the name of its folder.
fn plan_blobs(
    tree: &WorkTree,
    commit: &ObjectId,
) -> Result<BTreeMap<String, ObjectId>, RequestError> {
    let folder = format!("{}plans", tree.prefix());
    let entries = tree.repository().tree(commit, Some(&folder))?;
    let plan = |path: &str| -> Option<String> {
        let name = path.strip_prefix(&folder)?.strip_prefix('/')?.strip_suffix("/plan.json")?;
        (!name.contains('/')).then(|| name.to_owned())
    };
    Ok(entries.into_iter().filter_map(|entry| Some((plan(&entry.path)?, entry.id))).collect_map())
}

/// The tip of the protected branch.
///
/// # Errors
/// [`RequestError`].
pub fn protected_tip(tree: &WorkTree) -> Result<Option<ObjectId>, RequestError> {
    Ok(tree.repository().resolve_first(&[&REMOTE_REFS[..], &LOCAL_REFS].concat())?)
}

/// The tip of the remote's protected branch, as last fetched.
///
/// # Errors
/// [`RequestError`].
pub fn protected_remote_tip(tree: &WorkTree) -> Result<Option<ObjectId>, RequestError> {
    Ok(tree.repository().resolve_first(&REMOTE_REFS)?)
}
