//! The files that are kept beside a branch, and how they join its own.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::statement::Approval;
use countersign_project::files::{self, Mode, Scratch};
use countersign_project::git::{Difference, Edit, Entry, EntryKind, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::approval::ApprovalFile;
use countersign_verify::beside::{REQUESTS, rejection_in};
use countersign_verify::records::{PLANS, RecordFiles, approval_files, is_record, split_plan_path};

use super::{MAX_BYTES, SUMMARY_FILE};
use crate::request::{RequestError, WorkTree, is_document};

/// A longer name might not fit into a file system.
const MAX_NAME_BYTES: usize = 200;

/// The records of one or more pull requests. Anybody with push access may have written them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// The blobs, by their paths in the project.
    pub(super) files: BTreeMap<String, ObjectId>,
}

impl Records {
    /// Those that a commit or tree has. All its other files are ignored.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn at(tree: &WorkTree, commit: &ObjectId) -> Result<Self, RequestError> {
        let mut records = Self::default();
        for entry in tree.repository().tree(commit, None)? {
            if let Some(path) = entry.path.strip_prefix(tree.prefix()) {
                records.set(path, entry.kind.is_file().then_some(entry.id));
            }
        }
        Ok(records)
    }

    /// The same for many commits, with two runs of Git: each is compared with the one before it.
    pub(super) fn at_each(
        tree: &WorkTree,
        commits: &[&ObjectId],
    ) -> Result<Vec<Self>, RequestError> {
        let Some((first, others)) = commits.split_first() else { return Ok(Vec::new()) };
        let mut records = Self::at(tree, first)?;
        let mut all = vec![records.clone()];
        let pairs = others.iter().zip(commits).map(|(commit, previous)| (*commit, Some(*previous)));
        for differences in tree.repository().changes_between(&Vec::from_iter(pairs), &[])? {
            for Difference { path, after, .. } in differences {
                if let Some(path) = path.strip_prefix(tree.prefix()) {
                    records.set(
                        path,
                        after.filter(|file| file.kind.is_file()).and_then(|file| file.id),
                    );
                }
            }
            all.push(records.clone());
        }
        Ok(all)
    }

    /// Adds, replaces or removes a file, if its path is that of a record.
    pub(super) fn set(&mut self, path: &str, blob: Option<ObjectId>) {
        let is_of_plan = split_plan_path(path).is_some() && is_record("", path);
        // Git trees can have `..` and `.git` as names.
        let is_plain = path
            .split('/')
            .all(|name| (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.starts_with('.'));
        match blob.filter(|_| is_plain && (is_of_plan || split_request_path(path).is_some())) {
            Some(blob) => self.files.insert(path.to_owned(), blob),
            None => self.files.remove(path),
        };
    }

    /// Adds the files of `other`. A file that is here already stays as it is.
    pub fn join(&mut self, other: &Self) {
        for (path, blob) in &other.files {
            self.files.entry(path.clone()).or_insert_with(|| blob.clone());
        }
    }

    /// The files whose paths in the project are `wanted`.
    #[must_use]
    pub fn only(&self, wanted: impl Fn(&str) -> bool) -> Self {
        let mut records = self.clone();
        records.files.retain(|path, _| wanted(path));
        records
    }

    /// The paths in the project.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        self.files.keys()
    }

    /// The names of the directories in `plans/`.
    pub fn plan_names(&self) -> BTreeSet<&str> {
        self.paths().filter_map(|path| Some(split_plan_path(path)?.0)).collect()
    }

    /// Each `plan.json` and `change.json`, by the name of its directory.
    pub fn documents(&self) -> BTreeMap<&str, &ObjectId> {
        let documents = self.files.iter().filter_map(|(path, blob)| {
            let (name, file) = split_plan_path(path)?;
            is_document(name, file).then_some((name, blob))
        });
        documents.collect_map()
    }

    /// The contents, by their paths in the project.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn read(&self, tree: &WorkTree) -> Result<BTreeMap<String, Vec<u8>>, RequestError> {
        if self.files.is_empty() {
            return Ok(BTreeMap::new());
        }
        let blobs = Vec::from_iter(self.files.values().cloned());
        let contents = self.paths().cloned().zip(tree.repository().blobs(&blobs, MAX_BYTES)?);
        Ok(contents.filter_map(|(path, bytes)| Some((path, bytes?))).collect_map())
    }

    /// The edits that write these files into a commit.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn to_edits(&self, tree: &WorkTree) -> Result<Vec<Edit>, RequestError> {
        Ok(self.read(tree)?.into_iter().map(|(path, bytes)| tree.put(&path, bytes)).collect())
    }

    /// The files of all approvals and rejections, unverified. Each is named by its path in the project.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn decisions(&self, tree: &WorkTree) -> Result<Vec<ApprovalFile>, RequestError> {
        let mut directories: BTreeMap<String, RecordFiles> = BTreeMap::new();
        for (path, bytes) in self.only(|path| path.contains("/approvals/")).read(tree)? {
            if let Some((directory, name)) = path.rsplit_once("/approvals/") {
                let files = directories.entry(directory.to_owned()).or_default();
                files.insert(format!("approvals/{name}"), bytes);
            }
        }
        let mut decisions = Vec::new();
        for (directory, files) in directories {
            for file in approval_files(&files) {
                decisions.push(ApprovalFile { name: format!("{directory}/{}", file.name), ..file });
            }
        }
        Ok(decisions)
    }

    /// The valid rejections of whole pull requests, by their paths in the project.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn rejections(
        &self,
        tree: &WorkTree,
        trusted: &Trusted,
    ) -> Result<BTreeMap<String, Approval>, RequestError> {
        let files = self.only(|path| split_request_path(path).is_some()).decisions(tree)?;
        let rejections = files.into_iter().filter_map(|file| {
            let (request, _) = split_request_path(&file.name)?;
            let rejection = rejection_in(&file, &trusted.config.name, request, &trusted.root)?;
            Some((file.name, rejection))
        });
        Ok(rejections.collect_map())
    }

    /// The files of `plans/` that a commit or tree lacks. What is committed always wins, so that a ref
    /// cannot hide it from the check. Statements count only beside the document that they were made for.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn missing_from(&self, tree: &WorkTree, commit: &ObjectId) -> Result<Self, RequestError> {
        let mut committed = Self::default();
        if !self.plan_names().is_empty() {
            for entry in
                tree.repository().tree(commit, Some(&format!("{}{PLANS}", tree.prefix())))?
            {
                committed.set(
                    entry.path.strip_prefix(tree.prefix()).unwrap_or_default(),
                    Some(entry.id),
                );
            }
        }
        let own_documents = self.documents();
        let committed_documents = committed.documents();
        Ok(self.only(|path| {
            let Some((name, _)) = split_plan_path(path) else { return false };
            let has_its_document = match (own_documents.get(name), committed_documents.get(name)) {
                (Some(own), Some(committed)) => own == committed,
                (own, committed) => own.or(committed).is_some(),
            };
            has_its_document && !committed.files.contains_key(path)
        }))
    }

    /// An unreferenced tree with the files of `commit`, and the records that it lacks. That is `commit`
    /// itself if it lacks none.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn add_to(
        &self,
        tree: &WorkTree,
        commit: &ObjectId,
        scratch: &Scratch,
    ) -> Result<ObjectId, RequestError> {
        let mut additions = Vec::new();
        for (path, blob) in self.missing_from(tree, commit)?.files {
            let after = Some(Entry { kind: EntryKind::File, id: Some(blob) });
            additions.push(Difference {
                path: format!("{}{path}", tree.prefix()),
                before: None,
                after,
            });
        }
        if additions.is_empty() {
            return Ok(commit.clone());
        }
        let joined = tree.repository().tree_with_differences(commit, &additions, scratch)?;
        // Git replaces a file that has the name of a new directory, and the other way round.
        let mut differences = tree.repository().differences(commit, &joined)?.into_iter();
        match differences.find(|difference| difference.before.is_some()) {
            Some(replaced) => Err(RequestError::InTheWay(replaced.path)),
            None => Ok(joined),
        }
    }

    /// Writes the records that HEAD lacks into the work tree, as untracked files.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn unpack(&self, tree: &WorkTree) -> Result<(), RequestError> {
        let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
        let top = files::open_folder(tree.top())?;
        for (path, bytes) in self.missing_from(tree, &head)?.read(tree)? {
            if let Some((directory, name)) = path.rsplit_once('/') {
                let directory = top.ensure_folder(&format!("{}{directory}", tree.prefix()))?;
                directory.replace(name, &bytes, Mode::Open)?;
            }
        }
        Ok(())
    }
}

/// The pull request that a file belongs to, and its path in that directory.
fn split_request_path(path: &str) -> Option<(&str, &str)> {
    let (request, file) = path.strip_prefix(REQUESTS)?.strip_prefix('/')?.split_once('/')?;
    (file == SUMMARY_FILE || file.starts_with("approvals/")).then_some((request, file))
}
