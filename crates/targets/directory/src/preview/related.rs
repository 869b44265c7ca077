//! The objects that a plan does not change, parsed on demand for classes and the blast radius.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_render::discovery::repository::ancestors;
use countersign_risk::objects::observed::{ResourceList, UnparsedObjects};
use serde_json::Value;

use super::content::ManifestObject;
use super::tree::{ManifestFile, Tree};
use super::word_search::WordMatcher;

/// With at most this many unparsed bytes, everything is parsed at once.
const EAGER_PARSE_BYTES: usize = 256 << 10;

/// A folder's related objects, parsed on demand.
#[derive(Clone, Debug, Default)]
pub struct LazyObjects {
    tree: Tree,
    /// The files that the plan changes, and the folders above them.
    changed: BTreeSet<String>,
    /// Objects that were already returned.
    returned: BTreeSet<ResourceId>,
    /// Their files, until they are taken.
    files: BTreeMap<ResourceId, String>,
}

/// Uses a word search to select the files that may contain objects of the wanted lists.
struct FileFilter<'l> {
    /// Namespaces by kind; `None` for any.
    kinds: BTreeMap<&'l str, Option<BTreeSet<&'l str>>>,
    /// Namespaces in which all objects are wanted.
    contents: BTreeSet<&'l str>,
    /// Groups in which all objects are wanted.
    groups: BTreeSet<&'l str>,
    /// Default namespace for objects.
    default: Option<&'l str>,
}

impl LazyObjects {
    pub(super) fn new(tree: Tree, changed_files: BTreeSet<String>) -> Self {
        let changed = changed_files.iter().flat_map(|file| ancestors(file));
        let changed = changed.map(str::to_owned).collect();
        Self { tree, changed, returned: BTreeSet::new(), files: BTreeMap::new() }
    }

    pub(super) fn has_kustomizations(&self) -> bool {
        !self.tree.kustomizations.is_empty()
    }

    /// Takes the objects parsed since the last call. For duplicates, the file nearest to the
    /// changed files wins.
    pub fn take_parsed(&mut self) -> BTreeMap<ResourceId, Value> {
        let mut found: BTreeMap<ResourceId, Value> = BTreeMap::new();
        let Self { tree, changed, returned: given, files } = self;
        let mut parsed = Vec::new();
        for file in &mut tree.files {
            let Some(content) = &mut file.content else { continue };
            let objects = std::mem::take(&mut content.objects);
            if file.patch_of.is_none() && !objects.is_empty() {
                parsed.push((shared_path_depth(&file.path, changed), file.path.clone(), objects));
            }
        }
        // The sort is stable, so the first file wins a tie.
        parsed.sort_by_key(|(nearness, ..)| Reverse(*nearness));
        for (_, path, objects) in parsed {
            for ManifestObject { named, value, .. } in objects {
                let placed = tree.with_default_namespace(&named);
                let id = placed.id();
                if Tree::has_required_namespace(&placed) && !given.contains(&id) {
                    files.entry(id.clone()).or_insert_with(|| path.clone());
                    found.entry(id).or_insert(value);
                }
            }
        }
        given.extend(found.keys().cloned());
        found
    }
}

impl UnparsedObjects for LazyObjects {
    fn is_small(&self) -> bool {
        let size = |files: &mut dyn Iterator<Item = &ManifestFile>| -> usize {
            files.map(|file| file.bytes.len()).sum()
        };
        let open = size(&mut self.tree.files.iter().filter(|file| file.content.is_none()));
        open <= EAGER_PARSE_BYTES || open < size(&mut self.tree.files.iter()) / 4
    }

    fn take_lists(&mut self, wanted: &BTreeSet<ResourceList>) -> BTreeMap<ResourceId, Value> {
        let default = self.tree.namespace().cloned();
        let filter = FileFilter::new(wanted, default.as_ref().map(|label| label.as_str()));
        let words = WordMatcher::new(filter.words());
        self.tree.parse(|bytes| filter.may_match(&words.find_all(bytes)));
        self.take_parsed()
    }

    fn take_files(&mut self) -> BTreeMap<ResourceId, String> {
        std::mem::take(&mut self.files)
    }

    fn take_remaining(&mut self) -> BTreeMap<ResourceId, Value> {
        self.tree.parse(|_| true);
        self.take_parsed()
    }
}

/// The most leading path components that a file shares with any changed file.
fn shared_path_depth(path: &str, changed: &BTreeSet<String>) -> usize {
    ancestors(path).filter(|above| changed.contains(*above)).count()
}

impl<'l> FileFilter<'l> {
    fn new(lists: &'l BTreeSet<ResourceList>, default: Option<&'l str>) -> Self {
        let mut filter = Self {
            kinds: BTreeMap::new(),
            contents: BTreeSet::new(),
            groups: BTreeSet::new(),
            default,
        };
        for ResourceList { group, kind, namespace } in lists {
            match (kind.as_str(), namespace.as_str()) {
                ("*", "") => _ = filter.groups.insert(group),
                ("*", namespace) => _ = filter.contents.insert(namespace),
                (kind, "") => _ = filter.kinds.insert(kind, None),
                (kind, namespace) => {
                    let spaces = filter.kinds.entry(kind).or_insert_with(|| Some(BTreeSet::new()));
                    if let Some(spaces) = spaces {
                        spaces.insert(namespace);
                    }
                }
            }
        }
        filter
    }

    fn words(&self) -> impl Iterator<Item = &'l str> {
        let spaces = self.kinds.values().flatten().flatten();
        let all = self.kinds.keys().chain(&self.contents).chain(&self.groups).chain(spaces);
        all.copied().collect::<Vec<_>>().into_iter()
    }

    /// Whether a file with these words may contain a wanted object.
    fn may_match(&self, words: &BTreeSet<&str>) -> bool {
        let is_in = |spaces: &BTreeSet<&str>| {
            self.default.is_some_and(|default| spaces.contains(default))
                || words.iter().any(|word| spaces.contains(word))
        };
        // The core group has no name to search for.
        self.groups.iter().any(|group| group.is_empty() || words.contains(group))
            || is_in(&self.contents)
            || words.iter().any(|word| {
                let spaces = self.kinds.get(word);
                spaces.is_some_and(|spaces| spaces.as_ref().is_none_or(is_in))
            })
    }
}
