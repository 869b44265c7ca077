//! Keeps the changes and plans that the waiting commits of a walk bring, and the approvals that are
//! used up. An approval is for the merge that brings it, whether that merge needs it or not.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{ApprovalId, Decision};
use countersign_core::instant::Instant;

use super::fetched::{FetchedRecords, RecordSet};
use super::project::{record_path, set_file};
use crate::approval::{self, CLOCK_SKEW_SECONDS};
use crate::change::Change;
use crate::document::{Circumstances, Document};
use crate::git::{Commit, Difference, Entry, GitError, Repository};
use crate::records::{self, CHANGE_FILE, PLAN_FILE, RecordFiles, crlf_to_lf};
use crate::rules::Rules;

/// The entries of one directory, by their paths in it.
pub(super) type Listing = BTreeMap<String, Entry>;

/// The documents of some records beside the branch.
pub(super) type OpenSet = Rc<[Document]>;

/// The directory `plans/` at the newest commit of a walk.
#[derive(Default)]
pub(super) struct Documents {
    /// Its directories, by name.
    listings: BTreeMap<String, Listing>,
    /// Those that the waiting commits have touched.
    pending: BTreeMap<String, Pending>,
    used: BTreeSet<ApprovalId>,
    /// How far back the search for used approvals went. Older approvals count as used, so that a later
    /// and higher `approvalMaxHours` does not bring them back.
    searched_since: Option<Instant>,
    /// What each ref has, by its position. It is kept, because verifying signatures is slow.
    opened_refs: BTreeMap<usize, OpenRef>,
}

/// The documents of a ref. They hold until the rules change, or one of the `directories` does.
struct OpenRef {
    /// Empty if its pull request is rejected.
    documents: OpenSet,
    directories: BTreeSet<String>,
}

/// The files of a document, and what they say under the current rules.
struct Pending {
    files: RecordFiles,
    /// `None` if it is a plan, or invalid.
    change: Option<Change>,
    /// The directory of the change that lists it; else its own.
    group: String,
    /// `None` if it is invalid.
    document: Option<Document>,
    /// Whether it passed in some environment when it was last touched. This only spares searches.
    has_quorum: bool,
}

impl Documents {
    /// Reads the directory at the pinned commit, and uses up the approvals that were merged until then.
    /// Anybody can delete records, so it takes the earlier commits to find those. It goes back only as
    /// far as an approval could still be valid at `time`.
    pub(super) fn open(
        repository: &mut Repository,
        pinned: &Commit,
        fetched: &FetchedRecords,
        rules: &Rules,
        time: Instant,
    ) -> Result<Self, GitError> {
        let since = time.plus_seconds(-i64::from(rules.root.approval_max_hours()) * 3_600);
        let first_merge = since.plus_seconds(-CLOCK_SKEW_SECONDS);
        let commits = repository.commits_until(pinned)?;
        // A commit with an earlier date than its parent must not end the search.
        let old = commits.iter().take_while(|commit| commit.time < first_merge).count();
        let mut documents = Self { searched_since: Some(since), ..Self::default() };
        // An entry only takes approvals away here, so it also counts if its applier is gone since.
        let ancestors = repository.ancestry(pinned)?;
        let merged: BTreeSet<&String> = ancestors.iter().map(|commit| &commit.id).collect();
        for recorded in
            fetched.all_recorded().filter(|recorded| merged.contains(&recorded.entry.last))
        {
            documents.use_up(recorded.entry.approvals.clone());
        }
        let mut previous = commits.iter().take(old).next_back();
        if let Some(start) = previous {
            documents.update_listings(&repository.all_files(&start.tree)?, rules);
        }
        for commit in commits.iter().skip(old) {
            let differences = match previous.replace(commit) {
                Some(parent) => repository.differences(&parent.tree, &commit.tree)?,
                None => repository.all_files(&commit.tree)?,
            };
            for name in documents.update_listings(&differences, rules) {
                documents.use_up_directory(repository, &name, rules)?;
            }
        }
        Ok(documents)
    }

    /// Reads the documents that a commit adds or signs. Returns the groups of those that have diffs
    /// and a quorum. If there is one, the commit may be the last of a pull request.
    pub(super) fn follow(
        &mut self,
        repository: &mut Repository,
        differences: &[Difference],
        rules: &Rules,
        time: Instant,
    ) -> Result<BTreeSet<String>, GitError> {
        let touched = self.update_listings(differences, rules);
        let touched = self.read_documents(repository, touched, &RecordSet::default(), rules)?;
        self.close_refs(&touched);

        let circumstances =
            Circumstances { time: Some(time), is_used: &|id| self.used.contains(id) };
        let mut approved = BTreeSet::new();
        for name in &touched {
            let Some(pending) = self.pending.get_mut(name) else { continue };
            let document = pending.document.as_ref();
            pending.has_quorum = document.is_some_and(|new| may_sign(new, rules, circumstances));
            if pending.has_quorum {
                approved.insert(pending.group.clone());
            }
        }
        Ok(approved)
    }

    /// The documents of some records beside the branch, as if the newest commit had those files too.
    pub(super) fn open_beside(
        &mut self,
        repository: &mut Repository,
        records: &RecordSet,
        rules: &Rules,
    ) -> Result<Vec<Document>, GitError> {
        Ok(documents_of(self.read_beside(repository, records, rules)?))
    }

    fn read_beside(
        &mut self,
        repository: &mut Repository,
        records: &RecordSet,
        rules: &Rules,
    ) -> Result<BTreeMap<String, Pending>, GitError> {
        let committed = std::mem::take(&mut self.pending);
        let own = records.plans.keys().cloned().collect();
        let read = self.read_documents(repository, own, records, rules)?;
        // A committed plan stays with its committed change, which has its diffs and may be rejected.
        let groups = read.iter().filter_map(|name| Some(committed.get(name)?.group.clone()));
        let unread = groups.filter(|group| !read.contains(group)).collect();
        self.read_documents(repository, unread, records, rules)?;
        Ok(std::mem::replace(&mut self.pending, committed))
    }

    /// Opens each of the sets whose pull request is not rejected.
    pub(super) fn open_unrejected<'r>(
        &mut self,
        repository: &mut Repository,
        sets: impl Iterator<Item = &'r RecordSet>,
        rules: &Rules,
    ) -> Result<Vec<OpenSet>, GitError> {
        let mut opened = Vec::new();
        for records in sets {
            if records.rejected_by(repository, rules)?.is_none() {
                opened.push(self.open_beside(repository, records, rules)?.into());
            }
        }
        Ok(opened)
    }

    /// The same for the refs of all pull requests.
    pub(super) fn open_refs(
        &mut self,
        repository: &mut Repository,
        fetched: &FetchedRecords,
        rules: &Rules,
    ) -> Result<Vec<OpenSet>, GitError> {
        for (position, records) in fetched.refs.iter().enumerate() {
            if !self.opened_refs.contains_key(&position) {
                let opened = self.open_ref(repository, records, rules)?;
                self.opened_refs.insert(position, opened);
            }
        }
        Ok(self.opened_refs.values().map(|opened| Rc::clone(&opened.documents)).collect())
    }

    fn open_ref(
        &mut self,
        repository: &mut Repository,
        records: &RecordSet,
        rules: &Rules,
    ) -> Result<OpenRef, GitError> {
        let read = match records.rejected_by(repository, rules)? {
            Some(_) => BTreeMap::new(),
            None => self.read_beside(repository, records, rules)?,
        };
        let directories = read.keys().cloned().collect();
        Ok(OpenRef { documents: documents_of(read).into(), directories })
    }

    /// Forgets the documents of the refs that depend on one of these directories.
    fn close_refs(&mut self, names: &BTreeSet<String>) {
        self.opened_refs.retain(|_, opened| opened.directories.is_disjoint(names));
    }

    /// Leaves out the approvals that are neither committed nor `listed` in an entry. The applier has not
    /// seen them at the time of that entry.
    pub(super) fn remove_unlisted(
        &self,
        documents: &mut [Document],
        listed: &BTreeSet<ApprovalId>,
    ) {
        let committed = self.pending.values().filter_map(|pending| pending.document.as_ref());
        let known: BTreeSet<_> = committed.flat_map(Document::approval_ids).chain(listed).collect();
        for document in documents {
            document.retain_decisions(|said| {
                said.decision == Decision::Reject || known.contains(&said.approval_id)
            });
        }
    }

    /// Verifies the signatures of the pending documents again, under new rules.
    pub(super) fn reopen(&mut self, rules: &Rules) {
        self.opened_refs.clear();
        self.open_documents(&self.pending.keys().cloned().collect(), rules);
    }

    /// Whether a pending document has diffs and a quorum.
    pub(super) fn has_quorum(&self) -> bool {
        self.pending.values().any(|pending| pending.has_quorum)
    }

    /// The pending documents whose files are among the differences. A change and its plans go together.
    pub(super) fn brought_by(&self, differences: &[Difference], rules: &Rules) -> Vec<&Document> {
        let names = differences.iter().filter_map(|change| split_path(&change.path, rules));
        let touched = names.filter_map(|(name, _)| self.pending.get(name));
        let groups: BTreeSet<&String> = touched.map(|pending| &pending.group).collect();
        let brought = self.pending.values().filter(|pending| groups.contains(&pending.group));
        brought.filter_map(|pending| pending.document.as_ref()).collect()
    }

    /// The pending documents that have a diff of one of the paths.
    pub(super) fn about(&self, differences: &[Difference]) -> Vec<&Document> {
        let paths: BTreeSet<&String> = differences.iter().map(|change| &change.path).collect();
        let documents = self.pending.values().filter_map(|pending| pending.document.as_ref());
        documents
            .filter(|document| document.edits.iter().any(|edit| paths.contains(&edit.path)))
            .collect()
    }

    pub(super) fn is_used(&self, id: &ApprovalId) -> bool {
        self.used.contains(id)
    }

    pub(super) fn use_up(&mut self, ids: BTreeSet<ApprovalId>) {
        self.used.extend(ids);
    }

    /// Ends the pending documents, because the commits that brought them are judged.
    pub(super) fn use_up_pending(&mut self) {
        let pending = std::mem::take(&mut self.pending);
        self.close_refs(&pending.keys().cloned().collect());
        for document in documents_of(pending) {
            self.used.extend(document.approval_ids().cloned());
        }
    }

    fn use_up_directory(
        &mut self,
        repository: &mut Repository,
        name: &str,
        rules: &Rules,
    ) -> Result<(), GitError> {
        let entries = self.listings.get(name).into_iter().flatten();
        let approvals = entries.filter(|(path, _)| path.starts_with("approvals/"));
        for file in records::approval_files(&read_files(repository, approvals)?) {
            if let Ok(statement) = approval::read_for_audit(&file, &rules.root) {
                self.used.insert(statement.predicate.approval_id);
            }
        }
        Ok(())
    }

    /// Returns the names of the directories that change.
    fn update_listings(&mut self, differences: &[Difference], rules: &Rules) -> BTreeSet<String> {
        let mut touched = BTreeSet::new();
        for Difference { path, after, .. } in differences {
            if let Some((name, file)) = split_path(path, rules) {
                set_file(&mut self.listings, name, file, after.clone());
                touched.insert(name.to_owned());
            }
        }
        touched
    }

    /// Makes directories pending. What happens to a change also concerns the plans that it lists or has
    /// listed, so this reads those too, and returns the names of all.
    fn read_documents(
        &mut self,
        repository: &mut Repository,
        mut names: BTreeSet<String>,
        beside: &RecordSet,
        rules: &Rules,
    ) -> Result<BTreeSet<String>, GitError> {
        // Otherwise a plan would keep the approvals of a change that is deleted or replaced.
        let members = self.pending.iter().filter(|(_, pending)| names.contains(&pending.group));
        names.extend(Vec::from_iter(members.map(|(name, _)| name.clone())));
        self.read_directories(repository, &names, beside)?;
        let changes = names.iter().filter_map(|name| self.pending.get(name)?.change.as_ref());
        let listed = changes.flat_map(|change| change.content().plans.keys());
        let listed: BTreeSet<String> = listed.map(ToString::to_string).collect();
        self.read_directories(repository, &(&listed - &names), beside)?;
        names.extend(listed);
        self.open_documents(&names, rules);
        Ok(names)
    }

    fn read_directories(
        &mut self,
        repository: &mut Repository,
        names: &BTreeSet<String>,
        beside: &RecordSet,
    ) -> Result<(), GitError> {
        for name in names {
            // What is committed comes last and wins, so that a ref cannot hide a rejection.
            let listings = beside.plans.get(name).into_iter().chain(self.listings.get(name));
            let files = read_files(repository, listings.flatten())?;
            let change = files.get(CHANGE_FILE).and_then(|bytes| Change::parse(bytes).ok());
            let pending =
                Pending { files, change, group: name.clone(), document: None, has_quorum: false };
            self.pending.insert(name.clone(), pending);
        }
        Ok(())
    }

    fn open_documents(&mut self, names: &BTreeSet<String>, rules: &Rules) {
        // Changes come first, because their plans take over their decisions.
        for name in names {
            let Some(Pending { files, change, document, .. }) = self.pending.get_mut(name) else {
                continue;
            };
            let opened = change.as_ref().and_then(|change| {
                Document::of_change(change, &records::approval_files(files), rules).ok()
            });
            // A copy in another directory could leave a rejection behind.
            *document = opened.filter(|opened| opened.name == *name);
        }
        for name in names {
            if let Some((plan, group)) = self.open_plan(name, rules)
                && let Some(pending) = self.pending.get_mut(name)
            {
                pending.document = Some(plan);
                pending.group = group;
            }
        }
        let opened = names.iter().filter_map(|name| self.pending.get(name)?.document.as_ref());
        if let Some(since) = self.searched_since {
            self.used.extend(opened.flat_map(|document| document.approvals_before(since)).cloned());
        }
    }

    /// The plan in a directory, and its group.
    fn open_plan(&self, name: &str, rules: &Rules) -> Option<(Document, String)> {
        let Pending { files, change: None, .. } = self.pending.get(name)? else { return None };
        let bytes = files.get(PLAN_FILE)?;
        let digest = Digest::of(bytes);
        let listings = self.pending.values().filter_map(|other| {
            let change = other.change.as_ref()?;
            let entry = change.content().plans.get(&name.parse().ok()?)?;
            (entry.digest == digest).then_some((change, other.document.as_ref()?))
        });
        // Anybody can add a change that lists the plan. That must not take it from one that is signed.
        let listing =
            listings.min_by_key(|(_, change)| (!change.has_rejection(), !change.has_decision()));
        let approvals = records::approval_files(files);
        let change = listing.map(|(change, _)| change);
        let mut plan = Document::of_plan(name, bytes, change, &approvals, rules).ok()?;
        let Some((_, change)) = listing else { return Some((plan, name.to_owned())) };
        plan.adopt_decisions(change);
        Some((plan, change.name.clone()))
    }
}

fn documents_of(directories: BTreeMap<String, Pending>) -> Vec<Document> {
    directories.into_values().filter_map(|pending| pending.document).collect()
}

/// The directory in `plans/` that a path belongs to, and its path in there. A receipt comes after the
/// merge, and is no part of what signs it.
pub(super) fn split_path<'p>(path: &'p str, rules: &Rules) -> Option<(&'p str, &'p str)> {
    let (name, file) = records::split_plan_path(record_path(path, &rules.prefix)?)?;
    (!file.starts_with("receipts/")).then_some((name, file))
}

pub(super) fn read_files<'l>(
    repository: &mut Repository,
    entries: impl Iterator<Item = (&'l String, &'l Entry)>,
) -> Result<RecordFiles, GitError> {
    let mut files = RecordFiles::new();
    for (path, entry) in entries {
        files.insert(path.clone(), crlf_to_lf(repository.read(entry)?.bytes));
    }
    Ok(files)
}

pub(super) fn may_sign(
    document: &Document,
    rules: &Rules,
    circumstances: Circumstances<'_>,
) -> bool {
    !document.edits.is_empty()
        && document.environments.keys().any(|environment| {
            document.signers(environment, &rules.root, circumstances).is_ok()
                || document.highest_signers(environment, &rules.root, circumstances).is_ok()
        })
}
