//! The formats of records that are kept beside the branch, with `requests.records = "ref"`.
//!
//! While a pull request is open, its ref has its `plans/` and `requests/NUMBER/`, both below the
//! project's directory. After the merge, one commit of the records branch has the same files and a
//! [`MergeEntry`]. Where a record was found proves nothing: only its signatures count.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, ApprovalId, Decision};
use countersign_core::instant::Instant;
use countersign_core::trust::envelope::{self, Envelope};
use countersign_core::trust::principal::APPLIER;
use countersign_core::trust::root::TrustRoot;
use serde::{Deserialize, Serialize};

use crate::approval::{self, ApprovalFile};

/// Each pull request has one ref below this.
pub const REQUEST_REFS: &str = "refs/countersign-requests";
/// The protected branch that has one commit for each merge.
pub const RECORDS_BRANCH: &str = "countersign-records";
/// Has a directory for each pull request, with its rejections in `approvals/`.
pub const REQUESTS: &str = "requests";
/// The envelope of a [`MergeEntry`].
pub const ENTRY_FILE: &str = "merge.json";

/// Keeps an entry from being taken for anything else that an applier signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryFormat {
    /// The only version.
    #[serde(rename = "countersign-merge/1")]
    First,
}

/// The applier's statement that a range of commits was one merge, and when it saw that merge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MergeEntry {
    /// The version of this format.
    pub format: EntryFormat,
    /// The `name` in countersign.toml.
    pub project: Label,
    /// The commit that the protected branch was at before.
    pub base: String,
    /// The commit that it was at afterwards.
    pub last: String,
    /// The applier's clock. Unlike the date of a commit, no author can choose it.
    pub time: Instant,
    /// The pull requests whose records these are.
    pub requests: BTreeSet<String>,
    /// The decisions that were among the records at that time.
    pub approvals: BTreeSet<ApprovalId>,
}

impl MergeEntry {
    /// What an envelope says, whoever has signed it.
    pub fn claimed(envelope: &[u8]) -> Option<Self> {
        serde_json::from_slice(Envelope::parse(envelope).ok()?.claimed_payload()).ok()
    }

    /// The entry, if an applier of `root` has signed it for this project.
    pub fn verified(envelope: &[u8], project: &Label, root: &TrustRoot) -> Option<Self> {
        let entry: Self = envelope::open(envelope, &root.keys_of_role(APPLIER))?;
        (entry.project == *project).then_some(entry)
    }
}

/// The subject of a rejection of a whole pull request. It names no diff, so no edit ends the rejection.
/// The text is no JSON, and so cannot be a plan or a change.
pub fn request_subject(project: &Label, request: &str) -> Digest {
    Digest::of(format!("pull request {request} of {project}\n").as_bytes())
}

/// The decision in a file, if a person of `root` rejects this pull request with it. It does not expire.
pub fn rejection_in(
    file: &ApprovalFile,
    project: &Label,
    request: &str,
    root: &TrustRoot,
) -> Option<Approval> {
    let (_, decision) =
        approval::authenticate(file, request_subject(project, request), root).ok()?;
    (decision.decision == Decision::Reject).then_some(decision)
}
