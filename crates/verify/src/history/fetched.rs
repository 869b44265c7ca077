//! Reads the records that a clone has beside the branch. Anybody may have written them.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_core::instant::Instant;

use super::documents::{Listing, read_files, split_path};
use super::project::set_file;
use crate::beside::{self, ENTRY_FILE, MergeEntry, RECORDS_BRANCH, REQUEST_REFS, REQUESTS};
use crate::git::{Commit, Difference, Entry, GitError, Repository};
use crate::records;
use crate::rules::Rules;

/// The project's files in the ref of a pull request, or in one commit of the records branch.
#[derive(Default, PartialEq)]
pub(super) struct RecordSet {
    /// The directories in `plans/`, by name.
    pub(super) plans: BTreeMap<String, Listing>,
    /// The decisions about whole pull requests, by their numbers.
    requests: BTreeMap<String, Listing>,
    entry: Option<Entry>,
}

/// A commit of the records branch.
pub(super) struct Recorded {
    /// Only [`Recorded::is_signed`] shows that an applier has said this.
    pub(super) entry: MergeEntry,
    pub(super) envelope: Vec<u8>,
    /// How many commits of the branch come before it.
    pub(super) position: usize,
    pub(super) records: RecordSet,
}

#[derive(Default)]
pub(super) struct FetchedRecords {
    /// By the base that they claim, oldest first.
    recorded: BTreeMap<String, Vec<Recorded>>,
    /// The last commits that they claim.
    pub(super) claimed_ends: BTreeSet<String>,
    pub(super) refs: Vec<RecordSet>,
}

impl FetchedRecords {
    pub(super) fn read(
        repository: &mut Repository,
        rules: &Rules,
        now: Instant,
    ) -> Result<Self, GitError> {
        let mut fetched = Self::default();
        for commit in repository.commits_of_refs(&[REQUEST_REFS])? {
            fetched.refs.push(RecordSet::read(repository, &commit, rules)?);
        }
        let local = format!("refs/heads/{RECORDS_BRANCH}");
        let of_remotes = format!("refs/remotes/*/{RECORDS_BRANCH}");
        for tip in repository.commits_of_refs(&[&local, &of_remotes])? {
            for (position, commit) in repository.commits_until(&tip)?.into_iter().enumerate() {
                let records = RecordSet::read(repository, &commit, rules)?;
                let Some(file) = &records.entry else { continue };
                let envelope = repository.read(file)?.bytes;
                let Some(mut entry) = MergeEntry::claimed(&envelope) else { continue };
                entry.time = entry.time.min(now);
                fetched.claimed_ends.insert(entry.last.clone());
                let versions = fetched.recorded.entry(entry.base.clone()).or_default();
                // A commit of another project repeats the files of this one.
                if versions.iter().all(|known| known.records != records) {
                    versions.push(Recorded { entry, envelope, position, records });
                }
            }
        }
        Ok(fetched)
    }

    /// All commits of the records branch.
    pub(super) fn all_recorded(&self) -> impl Iterator<Item = &Recorded> {
        self.recorded.values().flatten()
    }

    /// The sets whose entries claim a merge that ends with `last`, whoever has signed them.
    pub(super) fn ending_at(&self, last: &Commit) -> Vec<&RecordSet> {
        if !self.claimed_ends.contains(&last.id) {
            return Vec::new();
        }
        let claimed = self.all_recorded().filter(|recorded| recorded.entry.last == last.id);
        claimed.map(|recorded| &recorded.records).collect()
    }

    /// The entries that an applier has signed for a merge into `base`, oldest first.
    pub(super) fn signed_after(&self, base: &Commit, rules: &Rules) -> Vec<&Recorded> {
        let claimed = self.recorded.get(&base.id).into_iter().flatten();
        claimed.filter(|recorded| recorded.is_signed(rules)).collect()
    }
}

impl Recorded {
    fn is_signed(&self, rules: &Rules) -> bool {
        MergeEntry::verified(&self.envelope, &rules.settings.name, &rules.root).is_some()
    }
}

impl RecordSet {
    fn read(repository: &mut Repository, commit: &Commit, rules: &Rules) -> Result<Self, GitError> {
        let files = match repository.all_files(&commit.tree) {
            // One malformed ref must not keep the branch from being verified.
            Err(GitError::Path(_)) => Vec::new(),
            files => files?,
        };
        let mut set = Self::default();
        for Difference { path, after, .. } in files {
            let Some(in_project) = path.strip_prefix(&rules.prefix) else { continue };
            if let Some((name, file)) = split_path(&path, rules) {
                set_file(&mut set.plans, name, file, after);
            } else if in_project == ENTRY_FILE {
                set.entry = after;
            } else if let Some((REQUESTS, inner)) = in_project.split_once('/')
                && let Some((request, file)) = inner.split_once('/')
                && file.starts_with("approvals/")
            {
                set_file(&mut set.requests, request, file, after);
            }
        }
        Ok(set)
    }

    /// A person who has rejected one of its pull requests.
    pub(super) fn rejected_by(
        &self,
        repository: &mut Repository,
        rules: &Rules,
    ) -> Result<Option<Label>, GitError> {
        for (request, listing) in &self.requests {
            for file in records::approval_files(&read_files(repository, listing.iter())?) {
                if let Some(rejection) =
                    beside::rejection_in(&file, &rules.settings.name, request, &rules.root)
                {
                    return Ok(Some(rejection.principal));
                }
            }
        }
        Ok(None)
    }
}
