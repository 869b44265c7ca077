//! Reads and writes follow-ups. One waits in the ref of its pull request, and is copied to the records
//! branch before it is applied. Their directory is not `plans/`, so nothing that judges a merge sees them.

use std::collections::BTreeMap;

use countersign_change::request::{RecordedMerges, RequestError, RequestRef, WorkTree};
use countersign_core::document::ids::{Digest, Label};
use countersign_project::attestations::STATEMENT_FILE;
use countersign_project::git::{Edit, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::records::{PLAN_FILE, RecordFiles};

use super::follow_up::{ENTRY_FILE, FollowUp, FollowUpEntry, name_after};

/// Has one directory for each follow-up, beside `plans/`.
pub(crate) const FOLLOW_UPS: &str = "follow-ups";
/// The most that is read of one directory, in bytes.
const MAX_BYTES: u64 = 1 << 30;
/// How many follow-ups one merged plan can have.
const MAX_FOLLOW_UPS: usize = 100;

/// The blobs of each directory, by their paths in it.
type Listing = BTreeMap<String, BTreeMap<String, ObjectId>>;

/// The follow-ups of a project, as they were last fetched.
#[derive(Clone, Debug)]
pub(crate) struct FollowUps {
    tree: WorkTree,
    recorded: Listing,
    in_refs: Listing,
}

/// Where the succession of a merged plan stands.
#[derive(Debug, Default)]
pub(crate) struct Succession {
    /// The newest follow-up that has had its quorum. It has taken the place of the merged plan.
    pub(crate) recorded: Option<FollowUp>,
    /// The one after that, which waits for its plan or its signatures.
    pub(crate) open: Option<FollowUp>,
}

impl Succession {
    /// The bytes of the plan whose applies count: a recorded follow-up, or else the `merged` plan.
    pub(crate) fn current<'s>(&'s self, merged: &'s [u8]) -> &'s [u8] {
        self.recorded.as_ref().and_then(FollowUp::plan_bytes).unwrap_or(merged)
    }
}

impl FollowUps {
    /// Lists those of the records branch.
    pub(crate) fn recorded(tree: &WorkTree) -> Result<Self, RequestError> {
        let recorded = RecordedMerges::tip(tree)?.map(|tip| list(tree, &tip)).transpose()?;
        Ok(Self {
            tree: tree.clone(),
            recorded: recorded.unwrap_or_default(),
            in_refs: Listing::new(),
        })
    }

    /// The same with those of a ref. One that cannot be read has none.
    pub(crate) fn with_ref(&self, request: &RequestRef) -> Self {
        let listed = request.commit.as_ref().and_then(|commit| list(&self.tree, commit).ok());
        Self { in_refs: listed.unwrap_or_default(), ..self.clone() }
    }

    /// Follows the entries from a merged plan on.
    pub(crate) fn succession(&self, name: &Label, merged: Digest, trusted: &Trusted) -> Succession {
        let mut succession = Succession::default();
        let mut follows = merged;
        for _ in 0..MAX_FOLLOW_UPS {
            let name = name_after(name, follows);
            let next = self.read(&name, trusted);
            let next = next
                .filter(|next| next.entry.follows == follows && next.entry.merged_plan == merged);
            let plan = next.as_ref().and_then(FollowUp::plan_bytes);
            let Some(plan) = plan.filter(|_| self.recorded.contains_key(&name)) else {
                succession.open = next;
                break;
            };
            follows = Digest::of(plan);
            succession.recorded = next;
        }
        succession
    }

    /// Those of the ref that wait for a job to plan them.
    pub(crate) fn unplanned(&self, trusted: &Trusted) -> Vec<FollowUp> {
        let waiting = self.in_refs.iter().filter(|(_, files)| !files.contains_key(PLAN_FILE));
        let read = waiting.filter_map(|(name, _)| self.read(name, trusted));
        read.filter(|follow_up| follow_up.plan_bytes().is_none()).collect()
    }

    /// The name and the files of the recorded follow-up that has this plan. Nothing of it is verified.
    pub(crate) fn find(&self, plan: Digest) -> Option<(String, RecordFiles)> {
        self.recorded.iter().find_map(|(name, blobs)| {
            let files = self.read_blobs(blobs)?;
            (Digest::of(files.get(PLAN_FILE)?) == plan).then(|| (name.clone(), files))
        })
    }

    /// The recorded follow-up that has this plan.
    pub(crate) fn find_verified(&self, plan: Digest, trusted: &Trusted) -> Option<FollowUp> {
        self.read(&self.find(plan)?.0, trusted)
    }

    /// Whether the ref has any.
    pub(crate) fn has_any_in_ref(&self) -> bool {
        !self.in_refs.is_empty()
    }

    /// A ref adds only decisions to what is recorded.
    pub(super) fn read(&self, name: &str, trusted: &Trusted) -> Option<FollowUp> {
        let mut blobs = self.in_refs.get(name).cloned().unwrap_or_default();
        blobs.extend(self.recorded.get(name).cloned().unwrap_or_default());
        blobs.get(ENTRY_FILE)?;
        let files = self.read_blobs(&blobs)?;
        let entry = FollowUpEntry::verified(files.get(ENTRY_FILE)?, trusted)?;
        (entry.name() == name).then_some(FollowUp { entry, files })
    }

    fn read_blobs(&self, blobs: &BTreeMap<String, ObjectId>) -> Option<RecordFiles> {
        let ids = Vec::from_iter(blobs.values().cloned());
        let mut files = RecordFiles::new();
        for (path, bytes) in blobs.keys().zip(self.tree.repository().blobs(&ids, MAX_BYTES).ok()?) {
            files.insert(path.clone(), bytes?);
        }
        Some(files)
    }
}

impl FollowUp {
    /// Its directory in the project.
    pub(crate) fn directory(&self) -> String {
        format!("{FOLLOW_UPS}/{}", self.entry.name())
    }

    /// Replaces its directory in the ref of its pull request.
    pub(crate) fn push(
        &self,
        request: &mut RequestRef,
        tree: &WorkTree,
    ) -> Result<(), RequestError> {
        request.push_decisions(tree, &self.edits(tree), "Follow the merge up")
    }

    /// Copies it to the records branch, for the audit and for later jobs.
    pub(crate) fn record(&self, tree: &WorkTree) -> Result<(), RequestError> {
        let message = format!("Record a follow-up of the merge {}", self.entry.commit);
        RecordedMerges::push_files(tree, &self.edits(tree), &message)
    }

    fn edits(&self, tree: &WorkTree) -> Vec<Edit> {
        let directory = self.directory();
        let mut edits = vec![tree.removal(&directory)];
        for (path, bytes) in &self.files {
            edits.push(tree.put(&format!("{directory}/{path}"), bytes.clone()));
        }
        edits
    }
}

fn list(tree: &WorkTree, commit: &ObjectId) -> Result<Listing, RequestError> {
    let top = format!("{}{FOLLOW_UPS}", tree.prefix());
    let mut listing = Listing::new();
    for entry in tree.repository().tree(commit, Some(&top))? {
        let below = entry.path.strip_prefix(&top).and_then(|rest| rest.strip_prefix('/'));
        if let Some((name, file)) = below.and_then(|path| path.split_once('/'))
            && entry.kind.is_file()
            && is_file_of_follow_up(file)
        {
            listing.entry(name.to_owned()).or_default().insert(file.to_owned(), entry.id);
        }
    }
    Ok(listing)
}

/// Git trees can have `..` and `.git` as names.
fn is_file_of_follow_up(path: &str) -> bool {
    let is_plain = |name: &str| name.len() <= 200 && !name.starts_with('.') && !name.contains('/');
    [ENTRY_FILE, PLAN_FILE, STATEMENT_FILE].contains(&path)
        || path.strip_prefix("approvals/").is_some_and(is_plain)
}
