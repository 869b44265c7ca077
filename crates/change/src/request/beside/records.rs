//! The files that are kept beside a branch.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::statement::Approval;
use countersign_project::attestations::parse_change;
use countersign_project::files::{self, Mode};
use countersign_project::git::{Difference, Edit, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::approval::ApprovalFile;
use countersign_verify::beside::{REQUESTS, rejection_in};
use countersign_verify::records::{
    CHANGE_FILE, RecordFiles, approval_files, is_record, split_plan_path,
};

use super::lapsed::{SET_ASIDE, is_set_aside};
use super::{MAX_BYTES, SUMMARY_FILE};
use crate::request::{RecordSet, RequestError, WorkTree, is_document};

/// A longer name might not fit into a file system.
const MAX_NAME_BYTES: usize = 200;

/// The records of one or more pull requests. Anybody with push access may have written them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// The blobs, by their paths in the project.
    pub(in crate::request) files: BTreeMap<String, ObjectId>,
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
        self.read_up_to(tree, MAX_BYTES)
    }

    pub(in crate::request) fn read_up_to(
        &self,
        tree: &WorkTree,
        limit: u64,
    ) -> Result<BTreeMap<String, Vec<u8>>, RequestError> {
        if self.files.is_empty() {
            return Ok(BTreeMap::new());
        }
        let blobs = Vec::from_iter(self.files.values().cloned());
        let contents = self.paths().cloned().zip(tree.repository().blobs(&blobs, limit)?);
        Ok(contents.filter_map(|(path, bytes)| Some((path, bytes?))).collect_map())
    }

    /// The names of the changes here that list a plan.
    pub(in crate::request) fn changes_listing(
        &self,
        tree: &WorkTree,
        plan: &str,
    ) -> Result<Vec<String>, RequestError> {
        let Ok(plan) = plan.parse() else { return Ok(Vec::new()) };
        let changes = self.only(|path| {
            split_plan_path(path)
                .is_some_and(|(name, file)| file == CHANGE_FILE && is_document(name, file))
        });
        let listing = changes.read(tree)?.into_iter().filter_map(|(path, bytes)| {
            let (name, _) = split_plan_path(&path)?;
            let change = parse_change(name, bytes)?;
            change.content().plans.contains_key(&plan).then(|| name.to_owned())
        });
        Ok(listing.collect())
    }

    /// The name of the directory for the signatures of a plan. A plan that is committed may not be among
    /// these records, but its change is. Records that cannot be read have none.
    pub fn directory_signing(&self, tree: &WorkTree, plan: &str) -> Option<String> {
        if self.plan_names().contains(plan) {
            return Some(plan.to_owned());
        }
        self.changes_listing(tree, plan).ok()?.into_iter().next()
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

    /// The number of their pull request, or the placeholder `NUMBER` unless there is exactly one.
    pub fn request_for_hints(&self) -> String {
        let requests = self.files.keys().filter_map(|path| Some(split_request_path(path)?.0));
        match Vec::from_iter(BTreeSet::from_iter(requests)).as_slice() {
            [request] if request.parse::<u64>().is_ok() => (*request).to_owned(),
            _ => "NUMBER".to_owned(),
        }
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
            let rejection = valid_rejection(&file, trusted)?;
            Some((file.name, rejection))
        });
        Ok(rejections.collect_map())
    }

    /// Writes the records that HEAD lacks into the work tree, for planning or applying there.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn unpack(&self, tree: &WorkTree) -> Result<(), RequestError> {
        let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
        let top = files::open_folder(tree.top())?;
        for (path, bytes) in RecordSet::new(tree, &head, self)?.beside().read(tree)? {
            if let Some((directory, name)) = path.rsplit_once('/') {
                let directory = top.ensure_folder(&format!("{}{directory}", tree.prefix()))?;
                directory.replace(name, &bytes, Mode::Open)?;
            }
        }
        Ok(())
    }
}

/// The decision in a file, if it rejects the pull request in whose directory it is.
pub(super) fn valid_rejection(file: &ApprovalFile, trusted: &Trusted) -> Option<Approval> {
    let (request, _) = split_request_path(&file.name).filter(|_| !is_set_aside(file))?;
    rejection_in(file, &trusted.config.name, request, &trusted.root)
}

/// The pull request that a file belongs to, and its path in that directory.
pub(super) fn split_request_path(path: &str) -> Option<(&str, &str)> {
    let (request, file) = path.strip_prefix(REQUESTS)?.strip_prefix('/')?.split_once('/')?;
    (file == SUMMARY_FILE || file.starts_with("approvals/") || file.starts_with(SET_ASIDE))
        .then_some((request, file))
}
