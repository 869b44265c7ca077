//! A folder of manifests. Files are read once, and parsed only if a word search shows that they may
//! be relevant. Non-manifests are skipped, and Kustomize transformations are not applied.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{kustomization, object, parallel};
use countersign_project::config::{DirectoryTarget, Limits};
use serde_json::Value;

use super::ObserveError;
use super::content::{ManifestObject, ParsedManifest};
use super::kind_scope::KindScopes;
use super::snapshot::{SkippedEntry, Snapshot};
use super::word_search::WordMatcher;

/// The file and line of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectLocation {
    /// Path beneath the target's folder, `/`-separated.
    pub path: String,
    /// Line of its document.
    pub line: u32,
}

/// A folder of manifests.
#[derive(Clone, Debug, Default)]
pub struct Tree {
    /// Sorted by path.
    pub(super) files: Vec<ManifestFile>,
    /// Files that tell Kustomize how to build the folder, by path.
    pub(super) kustomizations: BTreeMap<String, Vec<u8>>,
    pub(super) skipped: Vec<SkippedEntry>,
    /// Default namespace for objects.
    namespace: Option<Label>,
    scopes: KindScopes,
    /// Kinds whose CRD was already searched for.
    searched_kinds: BTreeSet<(String, String)>,
    /// Bytes that aliases may still expand to, in all files together.
    alias_budget: usize,
    max_depth: usize,
}

/// One file.
#[derive(Clone, Debug)]
pub(super) struct ManifestFile {
    pub(super) path: String,
    pub(super) bytes: Vec<u8>,
    /// `None` until the file is parsed.
    pub(super) content: Option<ParsedManifest>,
    /// The Kustomization that uses it as a patch, in which case its objects are defined elsewhere.
    pub(super) patch_of: Option<String>,
}

impl Tree {
    /// Reads the files of the target's folder.
    ///
    /// # Errors
    /// [`ObserveError`] if the folder is missing or exceeds the limits.
    pub fn read(
        project: &Path,
        target: &DirectoryTarget,
        limits: &Limits,
    ) -> Result<Self, ObserveError> {
        Self::read_before(project, target, limits, (&[], false))
    }

    /// Reads the tree as it was at plan time. A planned file is read as its `before` text if it
    /// matches that apart from line endings or, when the flag is set, if it matches `after`. Other
    /// files are read as is.
    ///
    /// # Errors
    /// As [`Tree::read`].
    pub fn read_before(
        project: &Path,
        target: &DirectoryTarget,
        limits: &Limits,
        planned: (&[FileChange], bool),
    ) -> Result<Self, ObserveError> {
        Ok(Self::from_snapshot(Snapshot::take(project, target, limits, planned)?, target, limits))
    }

    /// Reads the tree as it was before these edits, regardless of the files' current contents.
    ///
    /// # Errors
    /// As [`Tree::read`].
    pub fn read_without_edits(
        project: &Path,
        target: &DirectoryTarget,
        limits: &Limits,
        edits: &[FileChange],
    ) -> Result<Self, ObserveError> {
        let snapshot =
            Snapshot::take(project, target, limits, (edits, false))?.revert_edits(edits, target);
        Ok(Self::from_snapshot(snapshot, target, limits))
    }

    /// Takes built files, and resets those in `edits` to their old contents.
    pub(super) fn from_built(
        files: &BTreeMap<String, String>,
        target: &DirectoryTarget,
        limits: &Limits,
        edits: &[FileChange],
    ) -> Result<Self, ObserveError> {
        let snapshot = Snapshot::from_built(files, limits)?.revert_edits(edits, target);
        Ok(Self::from_snapshot(snapshot, target, limits))
    }

    fn from_snapshot(snapshot: Snapshot, target: &DirectoryTarget, limits: &Limits) -> Self {
        let Snapshot { manifests, kustomizations, skipped: closed } = snapshot;
        let bytes = manifests.values().fold(0, |sum: usize, one| sum.saturating_add(one.len()));
        let mut patches = patch_files(&kustomizations);
        let file = |(path, bytes): (String, Vec<u8>)| {
            let patch_of = patches.remove(&path);
            ManifestFile { path, bytes, content: None, patch_of }
        };
        Self {
            files: manifests.into_iter().map(file).collect(),
            kustomizations,
            skipped: closed,
            namespace: target.namespace.clone(),
            alias_budget: limits.max_tree_bytes.saturating_sub(bytes),
            max_depth: limits.max_depth,
            ..Self::default()
        }
    }

    /// The bytes of a file; `None` if it does not exist.
    pub fn bytes(&self, path: &str) -> Option<&[u8]> {
        match self.files.binary_search_by(|file| file.path.as_str().cmp(path)) {
            Ok(at) => self.files.get(at).map(|file| file.bytes.as_slice()),
            Err(_) => self.kustomizations.get(path).map(Vec::as_slice),
        }
    }

    /// Parses the files whose bytes are `wanted`, and were not parsed yet.
    pub(super) fn parse(&mut self, wanted: impl Fn(&[u8]) -> bool + Sync) {
        let max_depth = self.max_depth;
        let files = self.files.iter().enumerate();
        let open: Vec<(usize, &ManifestFile)> =
            files.filter(|(_, file)| file.content.is_none()).collect();
        // All files share one budget for alias expansion, so the parallel pass limits each file to
        // its own size.
        let parsed = parallel::map(&open, |(at, file)| {
            let bytes = &file.bytes;
            wanted(bytes).then(|| (*at, ParsedManifest::parse(bytes, bytes.len(), max_depth)))
        });
        for (at, content) in parsed.into_iter().flatten() {
            self.store_parsed(at, content);
        }
        self.load_crds_for_default_namespace();
    }

    /// Stores a parsed file. If aliases may have made parsing fail, retries with the shared budget.
    fn store_parsed(&mut self, at: usize, mut content: ParsedManifest) {
        let Some(file) = self.files.get_mut(at) else { return };
        let expands = || file.bytes.contains(&b'*') && file.bytes.contains(&b'&');
        if content.objects.is_empty() && !content.others.is_empty() && expands() {
            let most = countersign_manifest::Limits::default().max_bytes.min(self.alias_budget);
            content =
                ParsedManifest::parse(&file.bytes, file.bytes.len().max(most), self.max_depth);
        }
        self.alias_budget = self.alias_budget.saturating_sub(content.expanded);
        file.bytes = content.masked.take().unwrap_or_else(|| std::mem::take(&mut file.bytes));
        for ManifestObject { named, value, .. } in &content.objects {
            self.scopes.record_crd(&named.id(), value);
        }
        file.content = Some(content);
    }

    /// Loads the CRDs of objects without a namespace, if the target has a default namespace.
    fn load_crds_for_default_namespace(&mut self) {
        if self.namespace.is_none() {
            return;
        }
        let objects = self.objects().filter(|(_, object)| object.named.namespace.is_empty());
        let kinds: Vec<_> = objects.map(|(_, object)| kind_of(&object.named)).collect();
        self.load_crds(kinds);
    }

    /// Parses the files that may contain the CRDs of these kinds.
    pub(super) fn load_crds(&mut self, kinds: Vec<(String, String)>) {
        const DEFINITION: &str = "CustomResourceDefinition";
        let open = |(group, kind): &(String, String)| {
            object::is_cluster_scoped(group, kind).is_none()
                && !self.searched_kinds.contains(&(group.clone(), kind.clone()))
        };
        let kinds: BTreeSet<_> = kinds.into_iter().filter(open).collect();
        if kinds.is_empty() {
            return;
        }
        self.searched_kinds.extend(kinds.iter().cloned());
        let definitions = WordMatcher::new([DEFINITION]);
        let words = WordMatcher::new(kinds.iter().map(|(_, kind)| kind.as_str()));
        self.parse(|bytes| definitions.is_match(bytes) && words.is_match(bytes));
    }

    /// Every object that was parsed, with its file.
    pub(super) fn objects(&self) -> impl Iterator<Item = (&ManifestFile, &ManifestObject)> {
        let parsed = self.files.iter().filter_map(|file| Some((file, file.content.as_ref()?)));
        parsed.flat_map(|(file, content)| content.objects.iter().map(move |object| (file, object)))
    }

    /// Default namespace for objects.
    pub(super) fn namespace(&self) -> Option<&Label> {
        self.namespace.as_ref()
    }

    /// The parsed contents of a file; `None` if it does not exist.
    pub(super) fn content(&mut self, path: &str) -> Option<&ParsedManifest> {
        let at = self.files.binary_search_by(|file| file.path.as_str().cmp(path)).ok()?;
        let file = self.files.get(at)?;
        if file.content.is_none() {
            self.store_parsed(
                at,
                ParsedManifest::parse(&file.bytes, file.bytes.len(), self.max_depth),
            );
            self.load_crds_for_default_namespace();
        }
        self.files.get(at)?.content.as_ref()
    }

    /// Whether a file directly in the target's folder contains an object.
    pub(super) fn has_top_level_objects(&mut self) -> bool {
        let on_top = self.files.iter().map(|file| &file.path).filter(|path| !path.contains('/'));
        let on_top: Vec<String> = on_top.cloned().collect();
        on_top.iter().any(|path| self.content(path).is_some_and(|one| !one.objects.is_empty()))
    }

    /// Adds the default namespace to a reference, where it applies.
    pub(super) fn with_default_namespace(&self, named: &ResourceRef) -> ResourceRef {
        self.scopes.with_default_namespace(named, self.namespace.as_ref())
    }

    /// Whether an object has the namespace that its kind needs.
    pub(super) fn has_required_namespace(placed: &ResourceRef) -> bool {
        !placed.namespace.is_empty()
            || object::is_cluster_scoped(placed.group(), &placed.kind) != Some(false)
    }

    /// The scopes of the CRDs parsed so far.
    pub(super) fn scopes(&self) -> &KindScopes {
        &self.scopes
    }

    /// Parses all files and returns every identifiable object, by id.
    pub fn into_objects(mut self) -> BTreeMap<ResourceId, Value> {
        self.parse(|_| true);
        let mut related = super::related::LazyObjects::new(self, BTreeSet::new());
        related.take_parsed()
    }
}

pub(super) fn kind_of(named: &ResourceRef) -> (String, String) {
    (named.group().to_owned(), named.kind.clone())
}

/// Maps each patch file to the first Kustomization that uses it.
fn patch_files(kustomizations: &BTreeMap<String, Vec<u8>>) -> BTreeMap<String, String> {
    let all: Vec<(&String, &Vec<u8>)> = kustomizations.iter().collect();
    let named = parallel::map(&all, |(path, bytes)| {
        let (folder, _) = kustomization::split(path);
        let value = kustomization::first_document(bytes).ok().flatten();
        let patches = value.iter().flat_map(kustomization::patches);
        patches.filter_map(|entry| kustomization::resolve(folder, entry)).collect::<Vec<_>>()
    });
    let mut found = BTreeMap::new();
    for ((path, _), named) in all.into_iter().zip(named) {
        for patch in named {
            found.entry(patch).or_insert_with(|| path.clone());
        }
    }
    found
}
