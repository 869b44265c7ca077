//! Reads the changed files of targets that are not built, and finds others that could be deployed
//! with them.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::kustomization::split;
use countersign_manifest::read::{self, Document};
use countersign_manifest::text::GIT_CRYPT_HEADER;
use countersign_manifest::{Limits, object, secret_values};
use countersign_plan::check::directory::{edited_objects, is_manifest_or_kustomization};
use countersign_project::config::{Config, DirectoryTarget, TargetPath};
use countersign_project::git::{Difference, Entry, EntryKind, ObjectId, Repository};
use countersign_verify::records::has_harmless_content;
use serde::de::IgnoredAny;

use super::WorkTree;
use super::error::RequestError;
use super::is_plan_record;
use super::owner::{Owner, deployers, environments_of, owners};
use super::rules::is_only_rule;
use super::source_secrets::is_secret_as_a_whole;

/// A changed file of a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedFile {
    /// Relative to the project.
    pub path: String,
    /// Its old bytes; `None` if it is new, or was not read because it is exempt or cannot be planned.
    pub before: Option<Vec<u8>>,
    /// Its new bytes, likewise.
    pub after: Option<Vec<u8>>,
    /// Why no plan can cover this change, if it is more than a text edit of a regular file.
    pub unplannable_reason: Option<String>,
}

impl ChangedFile {
    /// Its old and new text as a plan records them, with placeholders for secret values.
    ///
    /// # Errors
    /// A plan cannot hold them.
    pub fn masked(&self) -> Result<FileChange, RequestError> {
        let path = self.path.clone();
        let [before, after] = [&self.before, &self.after].map(|side| {
            let text = side.as_deref().map(std::str::from_utf8).transpose();
            text.map_err(|_| RequestError::NotUtf8(path.clone()))
        });
        match secret_values::mask_edit(before?, after?) {
            Ok((before, after)) => Ok(FileChange { path, before, after }),
            Err(source) => Err(RequestError::Secrets { path, source }),
        }
    }

    /// Whether people sign it by its digests, because no plan can hold its text.
    fn is_signed_by_digests(&self, config: &Config) -> bool {
        (self.is_ciphertext() || self.is_prose_with_secret())
            && owners(config, &self.path).iter().all(|owner| owner.directory.is_some())
    }

    /// Whether it is a text beside the manifests, such as a README, that no single plan can stand for. The
    /// plan of a cluster has only objects, and that of a directory speaks for one environment.
    fn is_text_without_planner(&self, config: &Config) -> bool {
        let (_, name) = split(&self.path);
        let sides = Vec::from_iter(self.before.iter().chain(&self.after));
        let is_of_sops =
            name == ".sops.yaml" && sides.iter().all(|text| has_only_sops_settings(text));
        let may_be_manifest = is_manifest_or_kustomization(name) && !is_of_sops;
        if may_be_manifest || sides.is_empty() || self.masked().is_err() {
            return false;
        }
        // YAML without objects is in no namespace.
        let can_plan =
            |directory: &DirectoryTarget| !is_of_sops || directory.covers_cluster_scoped();
        environments_of(&deployers(config, &self.path)).len() > 1
            || !owners(config, &self.path).iter().any(|owner| owner.directory.is_some_and(can_plan))
    }

    /// No other binary file is signed by its digests: `kubectl` reads UTF-16, which would take objects
    /// past the policies.
    fn is_ciphertext(&self) -> bool {
        let sides = Vec::from_iter(self.before.iter().chain(&self.after));
        !sides.is_empty() && sides.iter().all(|bytes| bytes.starts_with(GIT_CRYPT_HEADER))
    }

    /// Such as a README with the sample of a Secret. Only YAML can get placeholders, so it is signed by
    /// its digests.
    fn is_prose_with_secret(&self) -> bool {
        let mut texts = self.before.iter().chain(&self.after).flat_map(|side| str::from_utf8(side));
        [".md", ".rst", ".adoc", ".txt"].iter().any(|extension| self.path.ends_with(extension))
            && texts.any(is_secret_as_a_whole)
            && matches!(self.masked(), Err(RequestError::Secrets { .. }))
    }

    /// Whether `exempt-class-none` lets it pass without a plan.
    pub fn is_exempt_by_class(&self, config: &Config) -> bool {
        config.requests.exempt_class_none
            && self.unplannable_reason.is_none()
            && self.masked().is_ok_and(|edit| changes_nothing(&edit))
    }
}

/// Any other YAML may be a patch, whatever its file is called.
fn has_only_sops_settings(text: &[u8]) -> bool {
    const KEYS: [&str; 3] = ["creation_rules", "destination_rules", "stores"];
    let Ok(text) = str::from_utf8(text) else { return false };
    let Ok(documents) = read::documents(text, &Limits::default()) else { return false };
    documents.iter().all(|document| {
        let settings = document.value.as_object();
        settings.is_some_and(|settings| settings.keys().all(|key| KEYS.contains(&key.as_str())))
    })
}

/// Takes out the files that people sign as sources, outside the plans of their targets. Returns their paths.
pub(super) fn take_signed_as_sources(
    files: &mut Vec<ChangedFile>,
    config: &Config,
) -> BTreeSet<String> {
    if !config.signs_changes() {
        return BTreeSet::new();
    }
    let renamed = find_renamed(files, config);
    let mut paths = BTreeSet::new();
    for file in files.iter() {
        // A plan needs both names of a renamed file, since one of them may be that of a manifest.
        let is_renamed = renamed.contains(&file.path);
        if file.is_signed_by_digests(config)
            || (!is_renamed && file.is_text_without_planner(config))
        {
            paths.insert(file.path.clone());
        }
    }
    files.retain(|file| !paths.contains(&file.path));
    paths
}

/// The old and new paths of the files that move within the same targets, and are neither copied nor merged.
fn find_renamed<'f>(files: &'f [ChangedFile], config: &Config) -> BTreeSet<&'f String> {
    let mut equal_files: BTreeMap<_, Vec<&ChangedFile>> = BTreeMap::new();
    for file in files {
        if let Some(content) = file.before.as_ref().xor(file.after.as_ref()) {
            let targets = Vec::from_iter(deployers(config, &file.path).iter().map(Owner::target));
            equal_files.entry((content, targets)).or_default().push(file);
        }
    }
    let renames = equal_files.into_values().filter(|files| {
        let added = files.iter().filter(|file| file.before.is_none()).count();
        added == files.len() - added
    });
    renames.flatten().map(|file| &file.path).collect()
}

/// Whether an edit has class `none`, that is, changes only comments and whitespace.
pub fn changes_nothing(edit: &FileChange) -> bool {
    // Helm evaluates templates even inside comments.
    let runs = |text: &Option<String>| text.as_ref().is_some_and(|text| text.contains("{{"));
    !runs(&edit.before) && !runs(&edit.after) && changes_no_object(std::slice::from_ref(edit))
}

/// Whether edits leave all that can be parsed in them as it is.
pub(super) fn changes_no_object(edits: &[FileChange]) -> bool {
    edited_objects(edits, &Clone::clone).is_ok_and(|changed| changed.is_empty())
}

/// The changed files of plain targets, sorted by path.
pub(super) fn read(
    tree: &WorkTree,
    differences: &[Difference],
    config: &Config,
) -> Result<Vec<ChangedFile>, RequestError> {
    let (mut owned, mut others) = (Vec::new(), Vec::new());
    for difference in differences {
        let Some(path) = difference.path.strip_prefix(tree.prefix()) else { continue };
        let owners = owners(config, path);
        let only_rule = is_only_rule(&difference.path, &owners)
            && ensure_content_change(path, difference).is_ok();
        if !only_rule && !owners.is_empty() {
            owned.push((path.to_owned(), difference.clone()));
        } else if let Some(entry) = &difference.after {
            others.push((path.to_owned(), entry.clone()));
        }
    }
    let mut files = read_changed_files(tree.repository(), owned, config)?;
    for (path, because) in deployable_outside_targets(others, tree.repository(), config)? {
        let unplannable_reason = Some(because);
        files.push(ChangedFile { path, before: None, after: None, unplannable_reason });
    }
    files.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(files)
}

fn read_changed_files(
    repository: &Repository,
    changed: Vec<(String, Difference)>,
    config: &Config,
) -> Result<Vec<ChangedFile>, RequestError> {
    let id = |side: &Option<Entry>| side.as_ref().and_then(|entry| entry.id.clone());
    let is_read = |file: &ChangedFile| {
        file.unplannable_reason.is_none() && !config.requests.exempt.matches(&file.path, false)
    };
    let mut found: Vec<ChangedFile> = Vec::new();
    let mut ids: Vec<ObjectId> = Vec::new();
    for (path, difference) in &changed {
        let unplannable_reason =
            ensure_content_change(path, difference).err().map(|error| error.to_string());
        let file =
            ChangedFile { path: path.clone(), before: None, after: None, unplannable_reason };
        if is_read(&file) {
            ids.extend(id(&difference.before).into_iter().chain(id(&difference.after)));
        }
        found.push(file);
    }
    let most = config.limits.max_read_bytes();
    let mut blobs = repository.blobs(&ids, most)?.into_iter();
    let mut blob = |side: &Option<Entry>| -> Result<Option<Vec<u8>>, RequestError> {
        let Some(id) = id(side) else { return Ok(None) };
        let bytes = blobs.next().flatten();
        bytes.map(Some).ok_or_else(|| RequestError::MissingBlob(id.to_string()))
    };
    for (file, (_, difference)) in found.iter_mut().zip(&changed) {
        if is_read(file) {
            file.before = blob(&difference.before)?;
            file.after = blob(&difference.after)?;
        }
    }
    Ok(found)
}

/// Files outside every target that could still be deployed, each with the reason: they replace a
/// target's folder, are manifests in a project that is deployed as a whole, or pass unsigned only
/// because they are named like the files of a plan.
fn deployable_outside_targets(
    others: Vec<(String, Entry)>,
    repository: &Repository,
    config: &Config,
) -> Result<Vec<(String, String)>, RequestError> {
    let folders: Vec<&TargetPath> =
        config.all_targets().filter_map(|(.., one)| one.folder()).collect();
    let whole = folders.iter().any(|folder| folder.is_project());
    let (mut found, mut plain, mut records) = (Vec::new(), Vec::new(), Vec::new());
    for (path, entry) in others {
        let taken = folders.iter().find(|folder| {
            let (folder, path) = (folder.as_str().to_lowercase(), path.to_lowercase());
            folder == path || folder.starts_with(&format!("{path}/"))
        });
        let kind = entry.kind.description();
        if let Some(folder) = taken {
            let because = format!("{folder} is the directory of a target, and {path} is {kind}");
            found.push((path, because));
        } else if whole && matches!(entry.kind, EntryKind::Symlink | EntryKind::Submodule) {
            let because = format!("it is {kind}, and a target is the whole project");
            found.push((path, because));
        } else if whole {
            plain.push((path, entry));
        } else if config.sign_sources && is_plan_record("", &path) {
            if entry.kind.is_file() {
                records.push((path, entry));
            } else {
                found.push((path, format!("it is {kind}, and no file of a plan")));
            }
        }
    }
    let most = config.limits.max_read_bytes();
    let because =
        "it is a manifest, and a target is the whole project: a deployment tool may read it";
    let manifests = find_manifests(plain, repository, most)?;
    found.extend(manifests.into_iter().map(|path| (path, because.to_owned())));
    let because = "it is a manifest, and no file of a plan: a deployment tool may read it";
    // A record that is merely damaged gets a better message where it is opened.
    let manifests = find_by_content(records, repository, most, |path, text| {
        may_contain_objects(text)
            || (!has_harmless_content(path, text)
                && serde_json::from_slice::<IgnoredAny>(text).is_ok())
    })?;
    found.extend(manifests.into_iter().map(|path| (path, because.to_owned())));
    Ok(found)
}

/// The files that a deployment tool could treat as manifests.
pub(super) fn find_manifests(
    files: Vec<(String, Entry)>,
    repository: &Repository,
    limit: u64,
) -> Result<Vec<String>, RequestError> {
    find_by_content(files, repository, limit, |_, text| may_contain_objects(text))
}

/// The files that are named like a manifest, and are suspect by their path and content or cannot be read.
pub(super) fn find_by_content(
    files: Vec<(String, Entry)>,
    repository: &Repository,
    limit: u64,
    is_suspect: fn(&str, &[u8]) -> bool,
) -> Result<Vec<String>, RequestError> {
    let named = files.into_iter().filter(|(path, _)| object::is_manifest_name(path));
    let (paths, ids): (Vec<String>, Vec<ObjectId>) =
        named.filter_map(|(path, entry)| Some((path, entry.id?))).unzip();
    let texts = repository.blobs(&ids, limit)?;
    let found = paths.into_iter().zip(texts);
    let found =
        found.filter(|(path, text)| text.as_deref().is_none_or(|text| is_suspect(path, text)));
    Ok(found.map(|(path, _)| path).collect())
}

/// The fields by which `kubectl` recognizes an object.
#[derive(serde::Deserialize)]
struct ManifestHeader {
    #[serde(rename = "apiVersion")]
    version: Option<String>,
    kind: Option<String>,
    items: Option<IgnoredAny>,
}

impl ManifestHeader {
    /// A plan has a version and a kind, too, but no items.
    fn is_object(&self) -> bool {
        let version = self.version.as_deref().unwrap_or_default();
        let own = version.split('/').next() == Some(edited_file::GROUP) && self.items.is_none();
        // Kustomize unpacks a list that has no version.
        let is_list =
            self.items.is_some() && self.kind.as_ref().is_some_and(|kind| kind.ends_with("List"));
        is_list || (self.kind.is_some() && !version.is_empty() && !own)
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

/// Refuses changes that involve symlinks, submodules or file modes.
pub(super) fn ensure_content_change(
    path: &str,
    difference: &Difference,
) -> Result<(), RequestError> {
    let refuse = |what: String| Err(RequestError::NotRegularFile { path: path.to_owned(), what });
    let kind = |side: &Option<Entry>| side.as_ref().map(|entry| entry.kind);
    match (kind(&difference.before), kind(&difference.after)) {
        (_, Some(kind @ (EntryKind::Symlink | EntryKind::Submodule))) => {
            refuse(format!("becomes {}, or changes as one", kind.description()))
        }
        (Some(kind @ (EntryKind::Symlink | EntryKind::Submodule)), _) => {
            refuse(format!("was {}", kind.description()))
        }
        (None, Some(EntryKind::Executable)) => refuse("is a new executable file".to_owned()),
        (Some(EntryKind::File), Some(EntryKind::Executable)) => {
            refuse("becomes executable".to_owned())
        }
        (Some(EntryKind::Executable), Some(EntryKind::File)) => {
            refuse("is no longer executable".to_owned())
        }
        (Some(EntryKind::File | EntryKind::Executable) | None, _) => Ok(()),
    }
}
