//! Reads a module's files from a Git tree, and records what was asked, so that it is known for which
//! other trees the analysis holds.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;

use countersign_project::files::{FileError, ResolvedFile};
use countersign_project::git::{GitError, ObjectId, Repository};

use super::checkout::Storage;
use super::error::SourceError;
use super::listing::{Destination, Listing, Node, missing_blob};

/// The files of a tree.
#[derive(Debug)]
pub(super) struct TreeFiles {
    repository: Repository,
    listing: Rc<Listing>,
    /// Contents that were read ahead, until they are asked for.
    prefetched: HashMap<ObjectId, Vec<u8>>,
    asked: RefCell<BTreeSet<Question>>,
}

/// Something that an analysis has asked about a path.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Question {
    Node(String),
    NamesIn(String),
    PathsIn(String),
}

impl TreeFiles {
    pub(super) fn new(repository: &Repository, listing: Rc<Listing>) -> Self {
        let repository = repository.clone();
        Self { repository, listing, prefetched: HashMap::new(), asked: RefCell::default() }
    }

    /// Switches to another tree if that gives the same answer to everything asked so far.
    pub(super) fn switch_if_equivalent(&mut self, other: &Rc<Listing>) -> bool {
        let own = &self.listing;
        let has_same_answer = |question: &Question| match question {
            Question::Node(path) => own.node(path) == other.node(path),
            Question::NamesIn(folder) => own.names_in(folder) == other.names_in(folder),
            Question::PathsIn(folder) => own.paths_in(folder).eq(other.paths_in(folder)),
        };
        let is_equivalent = own.folder_links == other.folder_links
            && self.asked.borrow().iter().all(has_same_answer);
        if is_equivalent {
            self.listing = Rc::clone(other);
        }
        is_equivalent
    }

    fn record(&self, question: Question) {
        self.asked.borrow_mut().insert(question);
    }

    fn follow(&self, path: &str) -> Destination {
        self.listing.follow(path, |step| self.record(Question::Node(step.to_owned())))
    }

    fn blob_id(&self, path: &str) -> Option<ObjectId> {
        let node = self.listing.node(&self.resolve(path)?)?;
        if let Node::File { id, .. } = node { Some(id.clone()) } else { None }
    }
}

impl Storage for TreeFiles {
    const HAS_IGNORED_FILES: bool = false;

    fn is_listed(&self, path: &str) -> bool {
        self.record(Question::Node(path.to_owned()));
        matches!(self.listing.node(path), Some(Node::File { .. } | Node::Symlink { .. }))
    }

    fn listed_in(&self, folder: &str) -> impl Iterator<Item = &String> {
        self.record(Question::PathsIn(folder.to_owned()));
        self.listing.paths_in(folder)
    }

    fn folder_links(&self) -> &BTreeMap<String, String> {
        &self.listing.folder_links
    }

    fn resolve(&self, path: &str) -> Option<String> {
        if let Destination::Found(real) = self.follow(path) { Some(real) } else { None }
    }

    fn exists(&self, path: &str) -> bool {
        self.resolve(path).is_some()
    }

    fn is_elsewhere(&self, path: &str) -> bool {
        matches!(self.follow(path), Destination::Submodule | Destination::Outside)
    }

    fn entry_names(&self, folder: &str) -> Vec<String> {
        let Some(real) = self.resolve(folder) else { return Vec::new() };
        let names = self.listing.names_in(&real).into_iter().map(str::to_owned).collect();
        self.record(Question::NamesIn(real));
        names
    }

    fn prefetch(&mut self, paths: &[&String], limit: u64) {
        let ids: Vec<ObjectId> = paths.iter().filter_map(|path| self.blob_id(path)).collect();
        // After a failure, `read` finds out which file it concerns.
        let blobs = self.repository.blobs(&ids, limit).unwrap_or_default();
        let contents = ids.into_iter().zip(blobs).filter_map(|(id, bytes)| Some((id, bytes?)));
        self.prefetched = contents.collect();
    }

    fn read(&mut self, path: &str, limit: u64) -> Result<Option<ResolvedFile>, SourceError> {
        let real = match self.follow(path) {
            Destination::Found(real) => real,
            Destination::Missing | Destination::Submodule => return Ok(None),
            Destination::Outside => {
                let what = "a link that leaves the repository";
                return Err(FileError::Unsupported { path: path.into(), what }.into());
            }
        };
        let Some(Node::File { id, executable }) = self.listing.node(&real) else { return Ok(None) };
        let bytes = match self.prefetched.remove(id) {
            Some(bytes) => bytes,
            None => match self.repository.blobs(std::slice::from_ref(id), limit) {
                Err(GitError::TooLarge { .. }) => {
                    return Err(FileError::TooLarge { path: path.into(), most: limit }.into());
                }
                blobs => blobs?.pop().flatten().ok_or_else(|| missing_blob(path))?,
            },
        };
        Ok(Some(ResolvedFile { bytes, executable: *executable, resolved_path: real.into() }))
    }
}
