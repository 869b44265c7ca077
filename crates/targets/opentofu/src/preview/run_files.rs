//! The files among which the program applies a plan.

use std::collections::BTreeMap;
use std::path::PathBuf;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_manifest::kustomization::is_within;
use countersign_project::files::FileError;
use countersign_render::modules::LOCK_FILE;

use super::checkout::Sources;
use super::tree_copy::{Snapshot, TreeCopy};

/// Where the program finds the files of a module.
#[derive(Debug)]
pub(crate) enum RunFiles {
    /// In a private copy, which nobody else changes.
    Copy(TreeCopy),
    /// In the user's folder. Has the digest that each bound file had when it was read.
    WorkTree(BTreeMap<PathBuf, Digest>),
}

impl RunFiles {
    pub(super) fn in_work_tree(sources: &Sources) -> Self {
        let storage = &sources.checkout.storage;
        // The program itself compares the lock file with that of the saved plan.
        let files = sources.checkout.files.iter().filter(|(path, _)| !path.ends_with(LOCK_FILE));
        let digests = files
            .map(|(path, file)| (storage.top.join(path), Digest::of(storage.bytes_on_disk(file))));
        Self::WorkTree(digests.collect_map())
    }

    /// Whether the program lacks a path, or something in it, that the work tree has.
    pub(super) fn lacks(&self, path: &str) -> bool {
        let Self::Copy(copy) = self else { return false };
        copy.not_copied.iter().any(|missing| is_within(path, missing) || is_within(missing, path))
    }

    /// Notes how the files are just before an apply. Fails if a bound one has changed since it was read.
    pub(crate) fn snapshot(&self) -> Result<Snapshot, FileError> {
        let digests = match self {
            Self::Copy(copy) => return copy.snapshot(),
            Self::WorkTree(digests) => digests,
        };
        for (path, digest) in digests {
            if !std::fs::read(path).is_ok_and(|bytes| Digest::of(&bytes) == *digest) {
                return Err(FileError::Changed { path: path.clone() });
            }
        }
        Ok(Snapshot::default())
    }

    /// Brings what the apply has written into the work tree, unless it was written there.
    pub(crate) fn write_back(&self, before: &Snapshot) -> Result<(), FileError> {
        match self {
            Self::Copy(copy) => copy.write_back(before),
            Self::WorkTree(_) => Ok(()),
        }
    }
}
