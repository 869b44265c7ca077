//! The files of the repository around a project, from which targets and settings are proposed.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::kustomization::{first_document, resolve, split};
use countersign_manifest::object;
use countersign_project::files::{self, FileError, Folder, RawEntryKind};
use countersign_project::git::{GitEnvironment, GitError, ObjectId, Repository};
use serde_json::Value;

/// Larger files are not read.
const MAX_FILE_BYTES: u64 = 32 << 20;
/// How much is read from Git at once.
const MAX_BATCH_BYTES: u64 = 512 << 20;
/// How deep folders are listed where Git cannot list them.
const MAX_DEPTH: usize = 64;
/// The project's folders that Countersign writes itself.
const OWN_FOLDERS: [&str; 2] = ["plans/", "standing-approvals/"];

/// The files that Git tracks or would add. All paths are relative to the repository root.
pub struct RepositoryFiles {
    contents: Contents,
    /// The project's path, each segment followed by `/`.
    prefix: String,
    paths: BTreeSet<String>,
}

/// Where the texts of the files are.
enum Contents {
    /// On the disk, below the root of the repository.
    WorkTree(Folder),
    /// In Git.
    Stored {
        repository: Box<Repository>,
        /// The blobs of the regular files.
        ids: BTreeMap<String, ObjectId>,
        /// The texts that were read so far.
        texts: RefCell<BTreeMap<String, String>>,
    },
}

impl RepositoryFiles {
    /// Lists the files. A project outside Git counts as the root of its future repository.
    pub fn list(project: &Path, git: GitEnvironment) -> Result<Self, FileError> {
        let checkout = files::git_work_tree_above(project)?;
        let real = project.canonicalize().unwrap_or_else(|_| project.to_owned());
        let top_path = checkout.as_deref().unwrap_or(&real);
        let below = real.strip_prefix(top_path).unwrap_or(Path::new(""));
        let prefix = below.iter().map(|part| format!("{}/", part.to_string_lossy())).collect();
        let top = files::open_folder(top_path)?;
        let from_git = checkout.as_deref().and_then(|checkout| {
            Repository::open(checkout, git).and_then(|opened| opened.listed_paths()).ok()
        });
        let paths = from_git.map_or_else(|| list_folder(&top, "", 0), BTreeSet::from_iter);
        Ok(Self { contents: Contents::WorkTree(top), prefix, paths })
    }

    /// Lists the files of a commit or tree. `prefix` is the project's path, each segment followed by `/`.
    pub fn of_tree(
        repository: &Repository,
        tree: &ObjectId,
        prefix: &str,
    ) -> Result<Self, GitError> {
        let entries = repository.tree(tree, None)?;
        let paths = entries.iter().map(|entry| entry.path.clone()).collect();
        let files = entries.into_iter().filter(|entry| entry.kind.is_file());
        let contents = Contents::Stored {
            repository: Box::new(repository.clone()),
            ids: files.map(|entry| (entry.path, entry.id)).collect_map(),
            texts: RefCell::default(),
        };
        let files = Self { contents, prefix: prefix.to_owned(), paths };
        let names_others = |name: &str| object::is_kustomization_name(name) || name == "Chart.yaml";
        files.read_ahead(files.paths().filter(|path| names_others(split(path).1)));
        Ok(files)
    }

    /// Reads files from Git with one process, so that [`Self::text`] needs none for each.
    pub fn read_ahead<'p>(&self, paths: impl Iterator<Item = &'p str>) {
        let Contents::Stored { repository, ids, texts } = &self.contents else { return };
        let mut texts = texts.borrow_mut();
        let unread = paths.filter(|path| !texts.contains_key(*path));
        let (paths, ids): (Vec<&str>, Vec<ObjectId>) =
            unread.filter_map(|path| Some((path, ids.get(path)?.clone()))).unzip();
        // What cannot be read now is tried again by itself.
        let blobs = repository.blobs(&ids, MAX_BATCH_BYTES).unwrap_or_default();
        for (path, bytes) in paths.into_iter().zip(blobs) {
            texts.extend(
                bytes.map(|bytes| (path.to_owned(), String::from_utf8_lossy(&bytes).into_owned())),
            );
        }
    }

    /// Whether there is a file at this path.
    pub fn contains(&self, path: &str) -> bool {
        self.paths.contains(path)
    }

    /// Whether a file or folder belongs to the tests of Chainsaw.
    pub fn is_in_test_suite(&self, path: &str) -> bool {
        super::test_suites::definitions_above(path).any(|definition| self.contains(&definition))
    }

    /// The project's path, each segment followed by `/`.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Every file.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.paths.iter().map(String::as_str)
    }

    /// The files of the project that could be in a target: neither hidden nor Countersign's own.
    pub fn project_paths(&self) -> impl Iterator<Item = &str> {
        self.paths().filter(|path| {
            path.strip_prefix(&self.prefix).is_some_and(|inner| {
                !inner.split('/').any(|part| part.starts_with('.'))
                    && !OWN_FOLDERS.iter().any(|folder| inner.starts_with(folder))
            })
        })
    }

    /// A file or folder relative to the project, `.` for the project itself; `None` if it is outside.
    pub fn in_project<'p>(&self, path: &'p str) -> Option<&'p str> {
        if path == self.prefix.trim_end_matches('/') {
            return Some(".");
        }
        path.strip_prefix(&self.prefix)
    }

    /// The text of a file; `None` if it is a symlink, too large or unreadable.
    pub fn text(&self, path: &str) -> Option<String> {
        match &self.contents {
            Contents::WorkTree(top) => {
                let bytes = top.read_below(path, MAX_FILE_BYTES).ok()??;
                Some(String::from_utf8_lossy(&bytes).into_owned())
            }
            Contents::Stored { texts, .. } => {
                self.read_ahead([path].into_iter());
                texts.borrow().get(path).cloned()
            }
        }
    }

    /// The first YAML document of a file; null if there is none.
    pub fn document(&self, path: &str) -> Value {
        let text = self.text(path).unwrap_or_default();
        first_document(text.as_bytes()).ok().flatten().unwrap_or_default()
    }

    /// The path of the kustomization in a directory.
    pub fn kustomization(&self, directory: &str) -> Option<String> {
        let mut paths =
            object::KUSTOMIZATION_NAMES.iter().filter_map(|name| resolve(directory, name));
        paths.find(|path| self.contains(path))
    }

    /// Whether a file is a chart's `Chart.yaml`, or seems to declare Kubernetes objects. It is not
    /// parsed, so that templates count too.
    pub fn is_manifest(&self, path: &str) -> bool {
        let (_, name) = split(path);
        let declares_objects =
            |text: String| ["apiVersion", "kind", "metadata"].iter().all(|key| text.contains(key));
        name == "Chart.yaml"
            || (object::is_manifest_name(name) && self.text(path).is_some_and(declares_objects))
    }
}

/// A path followed by the folders above it, without the root.
pub fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| path.rsplit_once('/').map(|(above, _)| above))
}

/// The [`ancestors`] of a path, and then the root, which is the empty path.
pub fn ancestors_and_root(path: &str) -> impl Iterator<Item = &str> {
    ancestors(path).filter(|above| !above.is_empty()).chain([""])
}

/// Lists what is below a folder, apart from hidden folders and installed packages.
fn list_folder(folder: &Folder, prefix: &str, depth: usize) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for entry in folder.raw_entries().unwrap_or_default() {
        let path = format!("{prefix}{}", entry.name);
        if entry.kind != RawEntryKind::Folder {
            paths.insert(path);
        } else if depth < MAX_DEPTH
            && !entry.name.starts_with('.')
            && entry.name != "node_modules"
            && let Ok(inner) = folder.folder(&entry.name)
        {
            paths.extend(list_folder(&inner, &format!("{path}/"), depth + 1));
        }
    }
    paths
}

const ARCHIVES: [&str; 7] =
    ["archive", "archived", "deprecated", "disabled", "obsolete", "retired", "unused"];

/// Whether the first directory of a path has a name like `_archive`, `00-obsolete` or `apps.bak`. Further
/// down, that may be the name of an application.
pub fn is_retired(path: &str) -> bool {
    path.split('/').next().is_some_and(is_name_of_archive)
}

pub(crate) fn is_name_of_archive(directory: &str) -> bool {
    let directory = directory.to_ascii_lowercase();
    let name = directory.trim_start_matches(|letter: char| !letter.is_alphabetic());
    ARCHIVES.contains(&name) || is_name_of_copy(name)
}

/// `clusters.bak` or `clusters_backup_2026-07-08`. Without a date, `db-backup` may be an application.
fn is_name_of_copy(name: &str) -> bool {
    let words = name.trim_end_matches(|letter: char| !letter.is_alphabetic());
    let last_word = words.rsplit(|letter: char| !letter.is_alphabetic()).next().unwrap_or_default();
    let end = name.strip_prefix(words).unwrap_or_default();
    let says_copy =
        ["backup", "bak", "copy", "old"].contains(&last_word) || ARCHIVES.contains(&last_word);
    name.ends_with(".bak") || (says_copy && starts_with_date(end))
}

/// `_20260708_1942` or `-2026-07-08`, but not the number of an account.
fn starts_with_date(text: &str) -> bool {
    let numbers = text.split(|letter: char| !letter.is_ascii_digit());
    let lengths = Vec::from_iter(numbers.map(str::len).filter(|length| *length > 0));
    text.trim_start_matches(['-', '_', '.']).starts_with("20")
        && matches!(lengths.as_slice(), [8 | 14, ..] | [4, 2, 2, ..])
}
