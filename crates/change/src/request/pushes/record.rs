//! The document that says who pushed which edits to one request.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_core::trust::envelope::{self, Envelope};
use countersign_core::trust::key::PublicKey;
use serde::{Deserialize, Serialize};

/// Keeps a record from being taken for anything else that a planner signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Format {
    #[serde(rename = "countersign-pushes/1")]
    First,
}

/// All that the jobs of one request have seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PushRecord {
    format: Format,
    project: Label,
    pub(super) request: String,
    /// The login of whoever opened the request, if the forge says so.
    pub(in crate::request) opener: Option<String>,
    /// The pushes that brought edits, oldest first.
    pub(in crate::request) pushes: Vec<Push>,
    /// The commits that were checked, oldest first. They lead from a merge back to its record.
    pub(in crate::request) heads: Vec<Head>,
}

/// The edits that one push added to the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::request) struct Push {
    /// A login.
    pub(in crate::request) pusher: String,
    /// The commit of the protected branch that the request was based on.
    pub(super) base: String,
    pub(in crate::request) edits: Edits,
}

/// What a request does to each path, from the repository root.
pub(super) type Edits = BTreeMap<String, Edit>;

/// A path's type and object in the base and in the request; `None` where it does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::request) struct Edit {
    pub(super) before: Option<String>,
    pub(super) after: Option<String>,
}

/// A commit that the request's branch was at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(in crate::request) struct Head {
    pub(in crate::request) commit: String,
    /// With `base`, this identifies a squashed or rebased copy.
    pub(in crate::request) tree: String,
    pub(in crate::request) base: String,
    /// Whether the request's edits were new with this commit.
    pub(in crate::request) has_new_edits: bool,
    /// How many pushes the record had when this commit was last checked.
    pub(in crate::request) known_pushes: usize,
    /// The paths with an edit whose pusher is not known.
    pub(in crate::request) unclaimed: BTreeSet<String>,
}

impl PushRecord {
    pub(super) fn new(project: Label, request: String) -> Self {
        let (pushes, heads) = (Vec::new(), Vec::new());
        Self { format: Format::First, project, request, opener: None, pushes, heads }
    }

    /// Verifies an envelope; `None` unless one of the keys signed a record of this project.
    pub(super) fn open(bytes: &[u8], keys: &[&PublicKey], project: &Label) -> Option<Self> {
        let record: Self = envelope::open(bytes, keys)?;
        (record.project == *project).then_some(record)
    }

    /// The logins that have pushed edits.
    pub fn pushers(&self) -> BTreeSet<&str> {
        self.pushes.iter().map(|push| push.pusher.as_str()).collect()
    }

    /// Whether a login is that of whoever opened the request.
    pub fn is_opener(&self, login: &str) -> bool {
        self.opener.as_ref().is_some_and(|opener| opener.eq_ignore_ascii_case(login))
    }

    /// The paths that a checked commit edits without a known pusher.
    pub fn unclaimed_at(&self, commit: &str) -> impl Iterator<Item = &String> {
        let head = self.heads.iter().find(|head| head.commit == commit);
        head.into_iter().flat_map(|head| &head.unclaimed)
    }
}

/// A record whose signature is checked only once its heads show that it matters.
#[derive(Debug)]
pub(super) struct Unverified {
    pub(super) bytes: Vec<u8>,
    pub(super) heads: Vec<Head>,
}

impl Unverified {
    pub(super) fn read(bytes: Vec<u8>) -> Option<Self> {
        let envelope = Envelope::parse(&bytes).ok()?;
        let record: PushRecord = serde_json::from_slice(envelope.claimed_payload()).ok()?;
        Some(Self { bytes, heads: record.heads })
    }
}
