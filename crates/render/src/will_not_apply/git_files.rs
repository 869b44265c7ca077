//! Reads from Git and from the catalog what the checks need beside a plan.

use std::path::PathBuf;
use std::sync::OnceLock;

use countersign_manifest::kustomization::{first_document, split};
use countersign_manifest::object;
use countersign_project::files::{join_path, open_folder};
use countersign_project::git::{Entry, ObjectId, Repository};
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use crate::discovery::test_suites;

/// The repository after a change. All targets share it, and nothing is read until one asks.
pub struct GitFiles {
    repository: Repository,
    tree: ObjectId,
    /// The directory that `policy.schemas` names.
    catalog: Option<PathBuf>,
    max_bytes: u64,
    kustomizations: OnceLock<Vec<(String, ObjectId)>>,
    definitions: OnceLock<Vec<String>>,
}

/// A kustomization after the change.
pub(super) struct Kustomization {
    pub(super) path: String,
    pub(super) text: String,
    pub(super) value: Value,
}

impl std::fmt::Debug for GitFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GitFiles").field("tree", &self.tree).finish_non_exhaustive()
    }
}

impl GitFiles {
    /// `max_bytes` limits each read.
    pub fn new(
        repository: Repository,
        tree: ObjectId,
        catalog: Option<PathBuf>,
        max_bytes: u64,
    ) -> Self {
        let (kustomizations, definitions) = Default::default();
        Self { repository, tree, catalog, max_bytes, kustomizations, definitions }
    }

    /// The texts of these files, in order. What is absent, or no plain file, is empty.
    pub(super) fn texts<'e>(
        &self,
        entries: impl Iterator<Item = Option<&'e Entry>>,
    ) -> Result<Vec<String>, WorkflowError> {
        let id_of = |entry: &'e Entry| entry.id.as_ref().filter(|_| entry.kind.is_file());
        let ids: Vec<Option<&ObjectId>> = entries.map(|entry| entry.and_then(id_of)).collect();
        let mut texts = self.read(ids.iter().flatten().copied())?.into_iter();
        Ok(ids.iter().map(|id| id.and_then(|_| texts.next()).unwrap_or_default()).collect())
    }

    /// The kustomizations in the folders above these paths, the deepest first.
    pub(super) fn kustomizations_above(
        &self,
        paths: &[&str],
    ) -> Result<Vec<Kustomization>, WorkflowError> {
        let all = get_or_try(&self.kustomizations, || {
            let mut entries = self.repository.tree(&self.tree, None)?;
            entries.retain(|entry| object::is_kustomization_name(split(&entry.path).1));
            Ok(entries.into_iter().map(|entry| (entry.path, entry.id)).collect())
        })?;
        let is_above = |(own, _): &&(String, ObjectId)| {
            let folder = own.strip_suffix(split(own).1).unwrap_or_default();
            paths.iter().any(|path| path.starts_with(folder))
        };
        let mut above: Vec<_> = all.iter().filter(is_above).collect();
        above.sort_by_key(|(path, _)| std::cmp::Reverse(path.len()));
        let texts = self.read(above.iter().map(|(_, id)| id))?;
        let kustomizations = above.into_iter().zip(texts).map(|((path, _), text)| {
            let value = first_document(text.as_bytes()).ok().flatten().unwrap_or_default();
            Kustomization { path: path.clone(), text, value }
        });
        Ok(kustomizations.collect())
    }

    /// Whether a file belongs to the tests of Chainsaw.
    pub(super) fn is_in_test_suite(&self, path: &str) -> Result<bool, WorkflowError> {
        let definitions: Vec<String> = test_suites::definitions_above(path).collect();
        let Some(outermost) = definitions.last() else { return Ok(false) };
        let entries = self.repository.tree(&self.tree, Some(split(outermost).0))?;
        Ok(entries.iter().any(|entry| definitions.contains(&entry.path)))
    }

    /// The texts of the manifests that may have a custom resource definition.
    pub(super) fn definitions(&self) -> Result<&[String], WorkflowError> {
        Ok(get_or_try(&self.definitions, || self.manifests_containing("openAPIV3Schema"))?)
    }

    /// The texts of the manifests that have a word.
    pub(super) fn manifests_containing(&self, word: &str) -> Result<Vec<String>, WorkflowError> {
        let paths = self.repository.manifests_containing(&self.tree, word)?;
        let mut entries = self.repository.tree(&self.tree, None)?;
        entries.retain(|entry| paths.contains(&entry.path));
        // Without them, custom kinds are only not validated.
        Ok(self.read(entries.iter().map(|entry| &entry.id)).unwrap_or_default())
    }

    /// The schema in the catalog, which has it as `GROUP/kind_VERSION.json`.
    pub(super) fn catalog_schema(
        &self,
        api_version: &str,
        kind: &str,
    ) -> Result<Option<Value>, WorkflowError> {
        let (Some(catalog), Some((group, version))) = (&self.catalog, api_version.split_once('/'))
        else {
            return Ok(None);
        };
        let folder = open_folder(catalog).map_err(|error| {
            WorkflowError::from(error)
                .hint("`policy.schemas` or --schemas names a directory of JSON Schemas")
        })?;
        // The names come from a manifest, and must not lead out of the catalog.
        let is_plain = |part: &str| {
            !part.starts_with('.')
                && part.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c))
        };
        if ![group, version, kind].into_iter().all(is_plain) {
            return Ok(None);
        }
        let path = join_path(group, &format!("{}_{version}.json", kind.to_lowercase()));
        let Some(bytes) = folder.read_below(&path, self.max_bytes)? else { return Ok(None) };
        serde_json::from_slice(&bytes).map_err(|error| {
            WorkflowError::general(error).because(format!("in {path} of the catalog of schemas"))
        })
    }

    fn read<'i>(
        &self,
        ids: impl Iterator<Item = &'i ObjectId>,
    ) -> Result<Vec<String>, WorkflowError> {
        let blobs = self.repository.blobs(&Vec::from_iter(ids.cloned()), self.max_bytes)?;
        let texts = blobs.into_iter().map(|bytes| String::from_utf8(bytes.unwrap_or_default()));
        Ok(texts.map(Result::unwrap_or_default).collect())
    }
}

fn get_or_try<T>(
    cell: &OnceLock<T>,
    make: impl FnOnce() -> Result<T, WorkflowError>,
) -> Result<&T, WorkflowError> {
    if let Some(known) = cell.get() {
        return Ok(known);
    }
    let made = make()?;
    Ok(cell.get_or_init(|| made))
}
