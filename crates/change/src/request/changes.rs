//! Finds a pull request's changes by comparing the protected branch with the merge result.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::document::edited_file;
use countersign_core::document::ids::{Digest, Label};
use countersign_plan::manifest::read::{self, Document};
use countersign_plan::manifest::{Limits, object};

use super::edits::{WorkTree, ensure_content_change};
use super::error::RequestError;
use super::owner::owners;
use super::rules::is_only_rule;
use super::{ModuleChange, TextChange};
use crate::config::{Config, TargetPath};
use crate::git::{Difference, Entry, EntryKind, MergeOutcome, ObjectId, Repository};
use countersign_project::standing;
use countersign_project::trusted::Trusted;

/// An environment and one of its targets.
pub type TargetName = (Label, Label);

/// Maximum total size of the files in a pull request that only fixes rules.
const MAX_RULES_SIZE: u64 = 64 << 20;

/// A target's file that a pull request changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedFile {
    /// Relative to the project.
    pub path: String,
    /// Its bytes on the protected branch; `None` if it is not there.
    pub before: Option<Vec<u8>>,
    /// Its bytes once the pull request is merged.
    pub after: Option<Vec<u8>>,
    /// Why no plan can cover this change, if it is more than a text edit of a regular file.
    pub unplannable_reason: Option<String>,
}

/// How the manifests of a rendered target change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BuiltChange {
    /// The rendered files that differ.
    pub files: Vec<ChangedFile>,
    /// The changed paths that they are built from.
    pub sources: BTreeSet<String>,
}

/// The changes in a pull request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PullRequestChanges {
    /// Every changed path, from the repository root.
    pub differences: Vec<Difference>,
    /// The project's path in the repository.
    pub prefix: String,
    /// Root modules whose inputs change.
    pub modules: Vec<ModuleChange>,
    /// Their inputs that the trusted configuration exempts.
    pub exempt: BTreeSet<String>,
    /// Rules that need approval, and targets that cannot be built.
    pub texts: Vec<TextChange>,
    /// Plans with new approvals.
    pub signed: BTreeSet<String>,
    /// Files of targets, sorted by path.
    pub files: Vec<ChangedFile>,
    /// Changes to the manifests of rendered targets, by environment and target.
    pub built: BTreeMap<TargetName, BuiltChange>,
    /// The plans of Helm releases that have what the merged chart gives.
    pub current_releases: BTreeSet<Digest>,
    /// Changed files of the trusted side, and changed CI workflows.
    pub rules: Vec<String>,
    /// Plans whose `plan.json` is new or changed, by the names of their folders.
    pub plans: BTreeSet<String>,
    /// The merge result: a commit or a tree.
    pub merged: Option<ObjectId>,
}

/// What the base commit is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompareWith {
    /// The result of merging HEAD into it.
    Merge,
    /// HEAD itself, for a commit that was pushed.
    Checkout,
}

impl PullRequestChanges {
    /// The commit that is checked out in the folder of the trusted side.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn base(tree: &WorkTree, trusted: &Path) -> Result<ObjectId, RequestError> {
        let surroundings = tree.repository().environment().clone();
        Repository::open(trusted, surroundings)?.head()?.ok_or(RequestError::Unborn)
    }

    /// Compares the tip of the protected branch with HEAD or with the merge result. Targets come
    /// from the trusted configuration.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn find(
        tree: &WorkTree,
        (base, with): (&ObjectId, CompareWith),
        trusted: &Trusted,
    ) -> Result<Self, RequestError> {
        let repository = tree.repository();
        if !repository.contains(base)? {
            return Err(RequestError::NoBase(base.to_string()));
        }
        let merged = merge_result(repository, base, with)?;
        Self::from_differences(tree, repository.differences(base, &merged)?, merged, trusted)
    }

    /// Like [`Self::find`], for a branch that is not checked out.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn of_branch(
        tree: &WorkTree,
        base: &ObjectId,
        head: &ObjectId,
        trusted: &Trusted,
    ) -> Result<Self, RequestError> {
        let merged = merge(tree.repository(), base, head.clone())?;
        Self::from_differences(tree, tree.repository().differences(base, &merged)?, merged, trusted)
    }

    /// The changes that lead to the commit or tree `merged`.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn from_differences(
        tree: &WorkTree,
        differences: Vec<Difference>,
        merged: ObjectId,
        trusted: &Trusted,
    ) -> Result<Self, RequestError> {
        let (config, repository) = (&trusted.config, tree.repository());
        let mut request = Self { merged: Some(merged.clone()), ..Self::default() };
        let (mut changed, mut others) = (Vec::new(), Vec::new());
        request.prefix = tree.prefix().to_owned();
        request.differences = differences;
        let rules = tree.changed_rules(&request.differences, &merged, config)?;
        if config.approve_rule_changes {
            request.texts = tree.rule_changes(&rules, trusted)?;
        }
        request.rules = rules.into_iter().map(|one| one.path).collect();
        for difference in request.differences.clone() {
            let whole = difference.path.clone();
            let Some(path) = whole.strip_prefix(tree.prefix()) else { continue };
            match split_plan_path(path).filter(|_| difference.after.is_some()) {
                Some((plan, "plan.json")) => _ = request.plans.insert(plan.to_owned()),
                Some((plan, file)) if file.starts_with("approvals/") => {
                    _ = request.signed.insert(plan.to_owned())
                }
                Some(_) | None => {}
            }
            let owners = owners(config, path);
            let only_rule =
                is_only_rule(&whole, &owners) && ensure_content_change(path, &difference).is_ok();
            if !only_rule && !owners.is_empty() {
                changed.push((path.to_owned(), difference));
            } else if let Some(entry) = difference.after {
                others.push((path.to_owned(), entry));
            }
        }
        request.files = read_changed_files(repository, changed, config)?;
        for (path, because) in deployable_outside_targets(others, repository, config)? {
            let unplannable_reason = Some(because);
            request.files.push(ChangedFile { path, before: None, after: None, unplannable_reason });
        }
        request.files.sort_by(|a, b| a.path.cmp(&b.path));
        Ok(request)
    }

    /// All changes that a plan of source text may be about.
    pub fn all_texts(&self) -> impl Iterator<Item = &TextChange> {
        self.texts.iter().chain(self.modules.iter().map(|one| &one.text))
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
    let merged = merge_result(repository, base, CompareWith::Merge)?;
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

/// The tree or commit to compare `base` with.
fn merge_result(
    repository: &Repository,
    base: &ObjectId,
    with: CompareWith,
) -> Result<ObjectId, RequestError> {
    let head = repository.head()?.ok_or(RequestError::Unborn)?;
    if with == CompareWith::Checkout { Ok(head) } else { merge(repository, base, head) }
}

fn merge(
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

/// Files outside every target that could still be deployed, each with the reason: they replace a
/// target's folder, or are manifests in a project that is deployed as a whole.
fn deployable_outside_targets(
    others: Vec<(String, Entry)>,
    repository: &Repository,
    config: &Config,
) -> Result<Vec<(String, String)>, RequestError> {
    let folders: Vec<&TargetPath> =
        config.all_targets().filter_map(|(.., one)| one.folder()).collect();
    let whole = folders.iter().any(|folder| folder.is_project());
    let (mut found, mut plain) = (Vec::new(), Vec::new());
    for (path, entry) in others {
        let taken = folders.iter().find(|folder| {
            let (folder, path) = (folder.as_str().to_lowercase(), path.to_lowercase());
            folder == path || folder.starts_with(&format!("{path}/"))
        });
        let kind = entry.kind.description();
        if let Some(folder) = taken {
            let because = format!("{folder} is the folder of a target, and {path} is {kind}");
            found.push((path, because));
        } else if whole && matches!(entry.kind, EntryKind::Symlink | EntryKind::Submodule) {
            let because = format!("it is {kind}, and a target is the whole project");
            found.push((path, because));
        } else if whole {
            plain.push((path, entry));
        }
    }
    let most = u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX);
    let because =
        "it is a manifest, and a target is the whole project: a deployment tool may read it";
    let manifests = find_manifests(plain, repository, most)?;
    found.extend(manifests.into_iter().map(|path| (path, because.to_owned())));
    Ok(found)
}

/// The files that a deployment tool could treat as manifests.
fn find_manifests(
    files: Vec<(String, Entry)>,
    repository: &Repository,
    limit: u64,
) -> Result<Vec<String>, RequestError> {
    let named = files.into_iter().filter(|(path, _)| object::is_manifest_name(path));
    let (paths, ids): (Vec<String>, Vec<ObjectId>) =
        named.filter_map(|(path, entry)| Some((path, entry.id?))).unzip();
    let texts = repository.blobs(&ids, limit)?;
    let found = paths.into_iter().zip(texts);
    let found = found.filter(|(_, text)| text.as_deref().is_none_or(may_contain_objects));
    Ok(found.map(|(path, _)| path).collect())
}

/// The fields by which `kubectl` recognizes an object.
#[derive(serde::Deserialize)]
struct ManifestHeader {
    #[serde(rename = "apiVersion")]
    version: Option<String>,
    kind: Option<String>,
    items: Option<serde::de::IgnoredAny>,
}

impl ManifestHeader {
    /// A plan has a version and a kind, too, but no items.
    fn is_object(&self) -> bool {
        let version = self.version.as_deref().unwrap_or_default();
        let own = version.split('/').next() == Some(edited_file::GROUP) && self.items.is_none();
        self.kind.is_some() && !version.is_empty() && !own
    }
}

/// Whether a text contains objects. True if it cannot be parsed.
fn may_contain_objects(text: &[u8]) -> bool {
    // Fast path for large plans.
    if let Ok(head) = serde_json::from_slice::<ManifestHeader>(text) {
        return head.is_object();
    }
    let documents =
        std::str::from_utf8(text).ok().map(|text| read::documents(text, &Limits::default()));
    let Some(Ok(documents)) = documents else { return true };
    documents.into_iter().any(|Document { value, .. }| {
        value.is_object()
            && serde_json::from_value(value).map_or(true, |head: ManifestHeader| head.is_object())
    })
}

/// The plan that a project file belongs to, and its path in that folder.
pub fn split_plan_path(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix("plans/")?.split_once('/')
}

/// The standing approval that a project file belongs to, and its path in that folder.
pub fn split_standing_path(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix(standing::FOLDER)?.strip_prefix('/')?.split_once('/')
}

/// Whether a path, from the repository root, is a plan, a standing approval or one of their statements.
pub fn is_plan_record(prefix: &str, path: &str) -> bool {
    let is_record = |file: &str, documents: &[&str]| match file.split_once('/') {
        None => documents.contains(&file),
        Some((folder, name)) => {
            matches!(folder, "approvals" | "receipts")
                && name.trim_end_matches(".sig").ends_with(".json")
                && !name.contains('/')
        }
    };
    let Some(path) = path.strip_prefix(prefix) else { return false };
    split_plan_path(path).is_some_and(|(_, file)| {
        is_record(file, &["plan.json", "planner.intoto.json", "edits.patch"])
    }) || split_standing_path(path)
        .is_some_and(|(_, file)| is_record(file, &[standing::TERMS_FILE]))
}

fn read_changed_files(
    repository: &Repository,
    changed: Vec<(String, Difference)>,
    config: &Config,
) -> Result<Vec<ChangedFile>, RequestError> {
    let id = |side: &Option<Entry>| side.as_ref().and_then(|entry| entry.id.clone());
    let mut found: Vec<ChangedFile> = Vec::new();
    let mut ids: Vec<ObjectId> = Vec::new();
    for (path, difference) in &changed {
        let unplannable_reason =
            ensure_content_change(path, difference).err().map(|error| error.to_string());
        if unplannable_reason.is_none() {
            ids.extend(id(&difference.before).into_iter().chain(id(&difference.after)));
        }
        found.push(ChangedFile {
            path: path.clone(),
            before: None,
            after: None,
            unplannable_reason,
        });
    }
    let most = u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX);
    let mut blobs = repository.blobs(&ids, most)?.into_iter();
    let mut blob = |side: &Option<Entry>| -> Result<Option<Vec<u8>>, RequestError> {
        let Some(id) = id(side) else { return Ok(None) };
        let bytes = blobs.next().flatten();
        bytes.map(Some).ok_or_else(|| RequestError::NoBase(id.to_string()))
    };
    for (file, (_, difference)) in found.iter_mut().zip(&changed) {
        if file.unplannable_reason.is_none() {
            file.before = blob(&difference.before)?;
            file.after = blob(&difference.after)?;
        }
    }
    Ok(found)
}
