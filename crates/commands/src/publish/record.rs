//! The publisher's record: what it has published, when it first saw what waits, and which commit each
//! approval admitted. It is one file, so every write changes all of that or nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_ledger::local::LocalStore;
use countersign_ledger::store::{
    Change, Name, ProcessLockGuard, ProcessLocks as _, Put, Store as _, StoreError, StoredRecord,
};
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use serde::{Deserialize, Serialize};

use super::Route;
use crate::Session;

const FORMAT: u32 = 1;

/// Approvals, each with the commit of the protected branch that it admitted.
pub(super) type UsedApprovals = BTreeMap<ApprovalId, ObjectId>;

/// How far the protected branch is published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Position {
    /// The last commit of the protected branch up to which everything is published.
    pub(super) source: ObjectId,
    /// The later commits whose emergencies were published ahead of their turn.
    pub(super) emergencies: BTreeSet<ObjectId>,
    /// The tip of the published branch. It is `source`, unless an emergency has ever gone ahead.
    pub(super) published: ObjectId,
}

/// A step forward.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Publication {
    pub(super) position: Position,
    pub(super) approvals: UsedApprovals,
}

/// A commit of the protected branch that is not published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Waiting {
    pub(super) commit: ObjectId,
    /// The time at which its approvals must be valid: when it was first seen with all of them.
    pub(super) first_seen: Instant,
    /// The digests of the signatures that it had beside the branch by then.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    signatures: BTreeSet<Digest>,
    /// The rule files that were accepted as this commit has them. They are not judged again.
    pub(super) accepted_rules: BTreeSet<String>,
    /// Whether it may have taken effect, so that the branch must keep it.
    is_kept: bool,
    /// Whether a round has seen the branch point at it.
    #[serde(default)]
    was_tip: bool,
}

impl Waiting {
    /// A signature in a ref comes without a commit, and must not be judged at a time before it arrived.
    /// Returns whether one is new.
    pub(super) fn note_signatures(&mut self, signatures: BTreeSet<Digest>, now: Instant) -> bool {
        // What may have taken effect must pass again as it did then.
        if self.is_kept || signatures.is_subset(&self.signatures) {
            return false;
        }
        self.signatures.extend(signatures);
        self.first_seen = now;
        true
    }
}

/// An approved change of the rules in a waiting commit.
#[derive(Debug)]
pub(super) struct RuleChange {
    pub(super) commit: ObjectId,
    pub(super) paths: BTreeSet<String>,
    pub(super) approvals: UsedApprovals,
}

/// All that a publisher remembers.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Record {
    format: u32,
    /// The project's folder in the repository; empty for its root.
    pub(super) project: String,
    pub(super) position: Position,
    /// Oldest first.
    pub(super) waiting: Vec<Waiting>,
    /// The pushes from `position` that were begun. One without an answer can still land.
    pub(super) pushes: Vec<Publication>,
    pub(super) approvals: UsedApprovals,
    /// The hold that somebody was told about.
    pub(super) reported_hold: Option<ObjectId>,
    /// The emergency that waited behind it then.
    #[serde(default)]
    pub(super) reported_emergency: Option<ObjectId>,
}

impl Record {
    pub(super) fn starting_at(
        position: Position,
        project: String,
        approvals: UsedApprovals,
    ) -> Self {
        Self {
            format: FORMAT,
            project,
            position,
            waiting: Vec::new(),
            pushes: Vec::new(),
            approvals,
            reported_hold: None,
            reported_emergency: None,
        }
    }

    /// The waiting commits that have taken effect, or that a round has seen as the tip. Oldest first.
    pub(super) fn witnessed_commits(&self) -> impl Iterator<Item = &ObjectId> {
        let witnessed = self.waiting.iter().filter(|waiting| waiting.is_kept || waiting.was_tip);
        witnessed.map(|waiting| &waiting.commit)
    }

    /// The newest commit that the branch must keep.
    pub(super) fn last_kept(&self) -> &ObjectId {
        let kept = self.waiting.iter().rfind(|waiting| waiting.is_kept);
        kept.map_or(&self.position.source, |waiting| &waiting.commit)
    }

    /// Replaces the waiting commits. One that has left the branch is new when it comes back. Returns
    /// whether anything changed.
    pub(super) fn set_waiting(&mut self, commits: Vec<ObjectId>, now: Instant) -> bool {
        if self.waiting.iter().map(|one| &one.commit).eq(&commits) {
            return false;
        }
        let mut known: BTreeMap<ObjectId, Waiting> =
            self.waiting.drain(..).map(|one| (one.commit.clone(), one)).collect_map();
        for commit in commits {
            self.waiting.push(known.remove(&commit).unwrap_or(Waiting {
                commit,
                first_seen: now,
                signatures: BTreeSet::new(),
                accepted_rules: BTreeSet::new(),
                is_kept: false,
                was_tip: false,
            }));
        }
        if let Some(tip) = self.waiting.last_mut() {
            tip.was_tip = true;
        }
        true
    }

    /// Makes a change of the rules final, whether or not it can be published.
    pub(super) fn accept_rules(&mut self, change: RuleChange) {
        if let Some(waiting) = self.waiting.iter_mut().find(|one| one.commit == change.commit) {
            waiting.accepted_rules.extend(change.paths);
            waiting.is_kept = true;
        }
        self.approvals.extend(change.approvals);
    }

    /// Notes a push before it is sent.
    pub(super) fn begin(&mut self, publication: &Publication) {
        let Position { source, emergencies, .. } = &publication.position;
        for waiting in &mut self.waiting {
            waiting.is_kept |= waiting.commit == *source || emergencies.contains(&waiting.commit);
        }
        if !self.pushes.contains(publication) {
            self.pushes.push(publication.clone());
        }
    }

    /// Notes that a push has landed. The others expected the old position, and can no longer land.
    pub(super) fn finish(&mut self, Publication { position, approvals }: Publication) {
        if let Some(last) = self.waiting.iter().position(|one| one.commit == position.source) {
            self.waiting.drain(..=last);
        }
        self.position = position;
        self.pushes.clear();
        self.approvals.extend(approvals);
    }
}

/// The place of a record, locked against other publishers on this machine.
pub(super) struct RecordStore {
    folder: PathBuf,
    store: LocalStore,
    _lock: Box<dyn ProcessLockGuard>,
}

impl RecordStore {
    /// Each published branch has a folder of its own. A password in its address is no part of the name.
    pub(super) fn lock(route: &Route, session: &Session<'_>) -> Result<Self, WorkflowError> {
        let name = Digest::of(format!("{} {}", route.to, route.branch).as_bytes()).to_string();
        let state = session.ensure_state(Code::LedgerUnusable)?;
        let folder = state.folder().ensure_private_folder("publish")?;
        let folder = folder.ensure_private_folder(&format!("{name:.16}"))?.path().to_owned();
        let store = LocalStore::create(&folder.join("record")).map_err(unusable)?;
        let Some(lock) = store.try_lock(&record_name()).map_err(unusable)? else {
            let message = format!("another `countersign publish` is working on {}", route.to);
            return Err(WorkflowError::new(Code::LockHeld, message).hint("let it finish"));
        };
        Ok(Self { folder, store, _lock: lock })
    }

    /// The folder for the publisher's other files.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    fn stored(&self) -> Result<Option<StoredRecord>, WorkflowError> {
        Ok(self.store.read(&[record_name()]).map_err(unusable)?.pop().flatten())
    }

    pub(super) fn read(&self) -> Result<Option<Record>, WorkflowError> {
        let Some(stored) = self.stored()? else { return Ok(None) };
        let cause = match serde_json::from_slice::<Record>(&stored.bytes) {
            Ok(record) if record.format == FORMAT => return Ok(Some(record)),
            Ok(record) => {
                format!("it has format {}, and this version reads {FORMAT}", record.format)
            }
            Err(error) => error.to_string(),
        };
        let message = format!("the publisher's record in {} cannot be read", self.store.location());
        Err(WorkflowError::new(Code::LedgerUnusable, message)
            .because(cause)
            .hint("move that directory away, and run `countersign publish --start COMMIT` with the published commit"))
    }

    pub(super) fn write(&self, record: &Record) -> Result<(), WorkflowError> {
        let bytes = serde_json::to_vec(record).map_err(WorkflowError::general)?;
        // Only the holder of the lock writes, so whatever is there is its own.
        let expected = self.stored()?.map(|stored| stored.version);
        let change = Change::single("Publish", Put { name: record_name(), bytes, expected });
        self.store.write(&change).map(drop).map_err(unusable)
    }

    pub(super) fn missing_error(&self, route: &Route) -> WorkflowError {
        let (to, branch) = (&route.to, route.branch.short());
        let message = format!("there is no record of what was published to {branch} of {to}");
        WorkflowError::new(Code::LedgerUnusable, message)
            .because(format!("it would be in {}", self.store.location()))
            .hint("if it was published before, check COUNTERSIGN_STATE, --to and --branch")
            .hint(format!("if the record is lost, check the commit that `git ls-remote {to} {branch}` prints, and add `--start COMMIT`"))
            .hint("otherwise a person names the first commit: add `--start COMMIT`")
    }
}

fn record_name() -> Name {
    Name::from_segments(&[&"publisher"])
}

fn unusable(error: StoreError) -> WorkflowError {
    WorkflowError::from_error(Code::LedgerUnusable, &error)
}
