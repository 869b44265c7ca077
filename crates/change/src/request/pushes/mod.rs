//! Remembers who pushed the edits of a pull request.
//!
//! A forge names a pusher only to the job that the push starts. That job writes the name down for
//! all later ones, signed with the planner's key, under a ref that is not the request's branch.
//! Whoever can push can also delete that ref or put an older record there. That gains nothing,
//! because an edit which no record explains is never taken for nobody's: see `attribute`.

mod attribute;
mod graph;
mod record;
mod versions;

use std::collections::{BTreeSet, HashMap};

use countersign_core::document::ids::Digest;
use countersign_core::trust::envelope;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::PLANNER;
use countersign_core::trust::sign::Sign;
use countersign_project::trusted::Trusted;

pub use attribute::{LoggedPush, RequestEvent, Trigger};
pub(super) use graph::Graph;
pub(super) use record::Head;
pub use record::PushRecord;

use countersign_project::git::{
    CommitAuthor, Depth, GitError, NewCommit, ObjectId, RefName, RefUpdate, Refspec, Remote,
    Repository, UpdateError,
};

use super::{RequestError, WorkTree};

/// Each request has one ref below this.
const REFS: &str = "refs/countersign-pushes";
/// Jobs of one request can run at the same time.
const MAX_TRIES: usize = 5;

/// Which request a record is about: its number, or else a digest of its branch's name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(String);

impl From<u64> for RequestId {
    fn from(number: u64) -> Self {
        Self(number.to_string())
    }
}

impl RequestId {
    /// Bots use a branch again for their next request, so the number comes first.
    pub fn new(number: Option<u64>, branch: Option<&str>) -> Option<Self> {
        let by_branch = || branch.map(|name| Digest::of(name.as_bytes()).to_string());
        number.map(|number| number.to_string()).or_else(by_branch).map(Self)
    }

    /// The inverse of [`RequestId::as_str`].
    pub fn parse(text: &str) -> Option<Self> {
        let by_branch = || text.parse::<Digest>().ok().map(|digest| Self(digest.to_string()));
        Self::new(text.parse().ok(), None).or_else(by_branch).filter(|id| id.0 == text)
    }

    /// The number of the pull request, if it has one.
    pub fn number(&self) -> Option<u64> {
        self.0.parse().ok()
    }

    /// What the names of the plans in its ref begin with, if it has a number.
    pub fn plan_prefix(&self) -> Option<String> {
        self.number().map(|number| format!("pr-{number}-"))
    }

    /// Fetches the record of its pushes, if there is one.
    pub(super) fn refspec_of_pushes(&self) -> String {
        format!("+{REFS}/{0}*:{REFS}/{0}*", self.0)
    }

    /// The part of a ref's name that stands for the request.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn ref_name(&self) -> Result<RefName, GitError> {
        format!("{REFS}/{}", self.0).parse()
    }
}

/// The record of a request after a job has added its event.
#[derive(Debug)]
pub struct RecordedPush {
    /// The record, which this clone has from now on.
    pub record: PushRecord,
    /// Why the remote does not have it, so that later jobs will not know it.
    pub not_stored: Option<String>,
}

/// Adds an event to the record of its request, in this clone and on `origin`. `read_log` gives the
/// pushes to the request's branch, oldest first, as far as the Git host knows them.
///
/// # Errors
/// Git fails, or the record cannot be signed. A refused push is part of the result.
pub fn record_push(
    tree: &WorkTree,
    event: &RequestEvent,
    read_log: &dyn Fn() -> Vec<LoggedPush>,
    trusted: &Trusted,
    planner: &dyn Sign,
) -> Result<RecordedPush, RequestError> {
    let (repository, name) = (tree.repository(), event.request.ref_name()?);
    let mut tries = 0;
    loop {
        let expected = fetch_record(repository, &event.request)?;
        // Other planner keys are on people's own machines, and must not explain their edits away.
        let stored = read_record(repository, &event.request, &[planner.public()], trusted)?;
        let record = stored.clone().unwrap_or_else(|| {
            PushRecord::new(trusted.config.name.clone(), event.request.0.clone())
        });
        let record = record.with_event(tree, event, read_log, &trusted.config.requests)?;
        if stored.as_ref() == Some(&record) {
            return Ok(RecordedPush { record, not_stored: None });
        }
        let new = commit_record(repository, &record, planner)?;
        repository.set_ref(&name, &new)?;
        let update = RefUpdate { name: name.clone(), expected, new };
        tries += 1;
        let not_stored = match repository.update_remote_ref(&repository.default_remote()?, update) {
            Ok(()) => None,
            Err(UpdateError::Moved | UpdateError::Contended(_)) if tries < MAX_TRIES => continue,
            Err(why) => Some(format!("origin did not take {name}: {why}")),
        };
        return Ok(RecordedPush { record, not_stored });
    }
}

/// The record of one request in this clone, if one of the keys has signed it.
pub(super) fn read_record(
    repository: &Repository,
    request: &RequestId,
    keys: &[&PublicKey],
    trusted: &Trusted,
) -> Result<Option<PushRecord>, GitError> {
    let bytes = repository.message_bodies(&request.ref_name()?)?.pop();
    let record = bytes.and_then(|bytes| PushRecord::open(&bytes, keys, &trusted.config.name));
    Ok(record.filter(|record| record.request == request.0))
}

/// Copies the record of one request from `origin`, and returns its commit.
///
/// # Errors
/// [`GitError`].
pub fn fetch_record(
    repository: &Repository,
    request: &RequestId,
) -> Result<Option<ObjectId>, GitError> {
    let (origin, name): (Remote, _) = (repository.default_remote()?, request.ref_name()?);
    if repository.remote_ref(&origin, &name)?.is_none() {
        return Ok(None);
    }
    repository.fetch(
        &origin,
        &[Refspec { from: name.clone(), to: name.clone() }],
        Depth::Missing,
    )?;
    repository.resolve(&name)
}

/// Copies the records of all requests from `origin`, if there is such a remote.
///
/// # Errors
/// [`GitError`].
pub fn fetch_records(repository: &Repository) -> Result<(), GitError> {
    if repository.default_remote_url()?.is_none() {
        return Ok(());
    }
    fetch_records_from(repository, &repository.default_remote()?)
}

/// Copies the records of all requests from a remote.
///
/// # Errors
/// [`GitError`].
pub fn fetch_records_from(repository: &Repository, remote: &Remote) -> Result<(), GitError> {
    repository.fetch_all_below(remote, &REFS.parse()?)
}

/// The commit has no parent, so it keeps nothing alive that a force push has removed.
fn commit_record(
    repository: &Repository,
    record: &PushRecord,
    planner: &dyn Sign,
) -> Result<ObjectId, RequestError> {
    let not_signed = |error: &dyn std::error::Error| RequestError::NotSigned(error.to_string());
    let payload = serde_json::to_vec(record).map_err(|error| not_signed(&error))?;
    let sealed = envelope::seal(&payload, planner).map_err(|error| not_signed(&error))?;
    let message = format!("Record who pushed to a request\n\n{}", String::from_utf8_lossy(&sealed));
    let author = CommitAuthor::countersign();
    Ok(repository.commit(&NewCommit { parent: None, edits: Vec::new(), author, message })?.commit)
}

/// The records that this clone has.
#[derive(Debug, Default)]
pub struct PushRecords {
    records: Vec<record::Unverified>,
    /// The positions of the records by the trees of their heads. An audit asks about every commit.
    by_tree: HashMap<String, BTreeSet<usize>>,
}

impl PushRecords {
    /// Reads them without asking the remote.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn load(repository: &Repository) -> Result<Self, GitError> {
        let bodies = repository.message_bodies(&REFS.parse()?)?;
        let records: Vec<_> = bodies.into_iter().filter_map(record::Unverified::read).collect();
        let mut by_tree: HashMap<String, BTreeSet<usize>> = HashMap::new();
        for (position, record) in records.iter().enumerate() {
            for head in &record.heads {
                by_tree.entry(head.tree.clone()).or_default().insert(position);
            }
        }
        Ok(Self { records, by_tree })
    }

    /// The records that a planner has signed, among those that have a head with one of these trees.
    pub(super) fn select<'t>(
        &self,
        trees: impl Iterator<Item = &'t ObjectId>,
        trusted: &Trusted,
    ) -> Vec<PushRecord> {
        let keys = trusted.root.keys_of_role(PLANNER);
        let positions: BTreeSet<&usize> =
            trees.filter_map(|tree| self.by_tree.get(tree.as_str())).flatten().collect();
        let wanted = positions.into_iter().filter_map(|position| self.records.get(*position));
        wanted
            .filter_map(|record| PushRecord::open(&record.bytes, &keys, &trusted.config.name))
            .collect()
    }
}
