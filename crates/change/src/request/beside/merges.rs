//! Reads and extends the records branch. Each of its commits has the records of one merge, and no
//! others, so its tree does not grow. A merge gets another commit if somebody signs it later.

use countersign_project::git::{Commit, Edit, ObjectId, RefName};
use countersign_verify::beside::{ENTRY_FILE, MergeEntry, RECORDS_BRANCH, REQUESTS};
use countersign_verify::records::PLANS;

use super::{
    MAX_BYTES, MAX_PUSHES, Records, RequestRef, contended_error, fetch_beside, push_on_top,
};
use crate::request::{RequestError, WorkTree};

/// One commit of the records branch.
#[derive(Clone, Debug)]
pub struct RecordedMerge {
    /// That commit.
    pub commit: ObjectId,
    /// What its entry claims. Only [`MergeEntry::verified`] shows that an applier has signed that.
    pub entry: MergeEntry,
    /// The bytes of the entry.
    pub envelope: Vec<u8>,
    /// The plans and decisions of the merge.
    pub records: Records,
}

/// The records branch, as it was last fetched.
#[derive(Debug, Default)]
pub struct RecordedMerges(Vec<RecordedMerge>);

impl RecordedMerges {
    /// Reads the entries and the names of the files. There are none if this clone lacks the branch.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn read(tree: &WorkTree) -> Result<Self, RequestError> {
        let repository = tree.repository();
        let Some(tip) = Self::tip(tree)? else { return Ok(Self::default()) };
        let all = repository.commits(&tip)?;
        let commits = Commit::first_parents(&all, &tip);
        let mut records = Records::default();
        let mut entry = None;
        let mut entries = Vec::new();
        let mut snapshots = Vec::new();
        for (commit, differences) in commits.iter().zip(repository.changes_of(&commits, &[])?) {
            for difference in differences {
                let blob =
                    difference.after.filter(|file| file.kind.is_file()).and_then(|file| file.id);
                match difference.path.strip_prefix(tree.prefix()) {
                    Some(ENTRY_FILE) => entry = blob,
                    Some(path) => records.set(path, blob),
                    None => {}
                }
            }
            // A commit of another project changes neither.
            let is_repeated = entries.last() == entry.as_ref()
                && snapshots.last().is_some_and(|(_, previous)| *previous == records);
            if let Some(blob) = entry.clone().filter(|_| !is_repeated) {
                entries.push(blob);
                snapshots.push((commit.id.clone(), records.clone()));
            }
        }
        let envelopes = repository.blobs(&entries, MAX_BYTES)?;
        let merges =
            snapshots.into_iter().zip(envelopes).filter_map(|((commit, records), envelope)| {
                let envelope = envelope?;
                Some(RecordedMerge {
                    commit,
                    entry: MergeEntry::claimed(&envelope)?,
                    envelope,
                    records,
                })
            });
        Ok(Self(merges.collect()))
    }

    /// The newest commit of the branch.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn tip(tree: &WorkTree) -> Result<Option<ObjectId>, RequestError> {
        Ok(tree.repository().resolve(&tracking_ref(tree)?)?)
    }

    /// All commits, oldest first.
    pub fn all(&self) -> &[RecordedMerge] {
        &self.0
    }

    /// The same without the merge that ends in a commit, whose pull requests then count as open.
    #[must_use]
    pub fn without(&self, last: &ObjectId) -> Self {
        Self(self.0.iter().filter(|merge| merge.entry.last != last.as_str()).cloned().collect())
    }

    /// The newest records of the merge that ends in a commit.
    pub fn ending_at(&self, last: &ObjectId) -> Option<&RecordedMerge> {
        self.0.iter().rfind(|merge| merge.entry.last == last.as_str())
    }

    /// The newest records of the merge of a pull request; `None` if it is open. The summaries must agree,
    /// because without numbers, the next pull request of a branch gets the same ref.
    pub fn of_request(&self, request: &RequestRef) -> Option<&RecordedMerge> {
        let summary = request.summary_path();
        self.0.iter().rfind(|merge| {
            merge.entry.requests.contains(request.id.as_str())
                && (request.commit.is_none()
                    || merge.records.files.get(&summary) == request.records.files.get(&summary))
        })
    }

    /// Creates the branch on the remote if it is missing, so that it can be protected.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn create_branch(tree: &WorkTree) -> Result<(), RequestError> {
        append(tree, &[], "Start the records of merged pull requests")
    }

    /// Pushes the records of the merge that ends in `last`, with the `envelope` of its entry.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn push(
        tree: &WorkTree,
        last: &str,
        envelope: Vec<u8>,
        records: &Records,
    ) -> Result<(), RequestError> {
        let mut edits =
            vec![tree.removal(PLANS), tree.removal(REQUESTS), tree.put(ENTRY_FILE, envelope)];
        edits.extend(records.to_edits(tree)?);
        append(tree, &edits, &format!("Record the merge {last}"))
    }

    /// Pushes files that belong to no entry, and stay in all later commits.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn push_files(tree: &WorkTree, edits: &[Edit], message: &str) -> Result<(), RequestError> {
        append(tree, edits, message)
    }
}

fn append(tree: &WorkTree, edits: &[Edit], message: &str) -> Result<(), RequestError> {
    let repository = tree.repository();
    let name = RefName::branch(RECORDS_BRANCH)?;
    for _ in 0..MAX_PUSHES {
        let parent = RecordedMerges::tip(tree)?;
        if let Some(commit) =
            push_on_top(repository, &name, parent.as_ref(), edits.to_vec(), message)?
        {
            return Ok(repository.set_ref(&tracking_ref(tree)?, &commit)?);
        }
        fetch_beside(repository)?;
    }
    Err(contended_error(&name))
}

fn tracking_ref(tree: &WorkTree) -> Result<RefName, RequestError> {
    Ok(tree.repository().tracking_ref(RECORDS_BRANCH)?.parse()?)
}
