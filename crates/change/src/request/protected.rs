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
/// What the protected branch is called, unless the clone or the project says otherwise.
pub const USUAL_BRANCHES: [&str; 2] = ["main", "master"];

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

/// Whether a branch of the default remote is the protected one.
///
/// # Errors
/// [`RequestError`].
pub fn is_protected(tree: &WorkTree, name: &RefName) -> Result<bool, RequestError> {
    Ok(match tree.repository().default_branch()? {
        Some(default) => default == name.short(),
        None => USUAL_BRANCHES.contains(&name.short()) || protected_name(tree)? == name.short(),
    })
}

/// The name of the protected branch, as far as this clone knows it; `main` if it has none.
///
/// # Errors
/// [`RequestError`].
pub fn protected_name(tree: &WorkTree) -> Result<String, RequestError> {
    let repository = tree.repository();
    if let Some(default) = repository.default_branch()? {
        return Ok(default);
    }
    for prefix in [repository.tracking_ref("")?, "refs/heads/".to_owned()] {
        for name in USUAL_BRANCHES {
            if repository.resolve_revision(&format!("{prefix}{name}"))?.is_some() {
                return Ok(name.to_owned());
            }
        }
    }
    Ok(recorded_name(tree)?.unwrap_or_else(|| "main".to_owned()))
}

/// The name in the checkout's `protected-branch`. A pull request can change that, so it is asked last.
fn recorded_name(tree: &WorkTree) -> Result<Option<String>, RequestError> {
    let Some(head) = tree.repository().head()? else { return Ok(None) };
    let name = config_at(tree, &head)?.and_then(|config| config.protected_branch);
    Ok(name.filter(|name| RefName::branch(name).is_ok()))
}

/// The document of each plan and change of a commit, by the name of its folder.
fn plan_blobs(
    tree: &WorkTree,
    commit: &ObjectId,
) -> Result<BTreeMap<String, ObjectId>, RequestError> {
    let folder = format!("{}plans", tree.prefix());
    let entries = tree.repository().tree(commit, Some(&folder))?;
    let plan = |path: &str| -> Option<String> {
        let (name, file) = super::split_plan_path(path.strip_prefix(tree.prefix())?)?;
        super::is_document(name, file).then(|| name.to_owned())
    };
    Ok(entries.into_iter().filter_map(|entry| Some((plan(&entry.path)?, entry.id))).collect_map())
}

/// The tip of the protected branch.
///
/// # Errors
/// [`RequestError`].
pub fn protected_tip(tree: &WorkTree) -> Result<Option<ObjectId>, RequestError> {
    find_tip(tree, &[tree.repository().tracking_ref("")?, "refs/heads/".to_owned()])
}

/// The tip of the remote's protected branch, as last fetched.
///
/// # Errors
/// [`RequestError`].
pub fn protected_remote_tip(tree: &WorkTree) -> Result<Option<ObjectId>, RequestError> {
    find_tip(tree, &[tree.repository().tracking_ref("")?])
}

/// Looks for the protected branch below each prefix in turn.
fn find_tip(tree: &WorkTree, prefixes: &[String]) -> Result<Option<ObjectId>, RequestError> {
    let repository = tree.repository();
    let mut refs = vec![repository.tracking_ref("HEAD")?];
    for prefix in prefixes {
        refs.extend(USUAL_BRANCHES.map(|name| format!("{prefix}{name}")));
    }
    if let Some(tip) = repository.resolve_first(&refs)? {
        return Ok(Some(tip));
    }
    let Some(name) = recorded_name(tree)? else { return Ok(None) };
    let refs: Vec<String> = prefixes.iter().map(|prefix| format!("{prefix}{name}")).collect();
    Ok(repository.resolve_first(&refs)?)
}
