//! What allowed an apply in place of the usual quorum. Receipts record it.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::class::Class;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The exceptions to a quorum that signs each plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum Basis {
    /// The quorum approved such changes in advance.
    Standing(StandingUse),
    /// One person approved the plan.
    Emergency(Emergency),
    /// Nobody signed: the class is below the environment's `sign-from`.
    Unsigned(PushRange),
}

impl Basis {
    /// The merge that the pipeline has made the plan from; `None` if a person has signed the plan.
    pub fn merge(&self) -> Option<&PushRange> {
        match self {
            Self::Standing(StandingUse { merge, .. }) | Self::Unsigned(merge) => Some(merge),
            Self::Emergency(_) => None,
        }
    }
}

/// A push to the protected branch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Merge")]
pub struct PushRange {
    /// The commit that the branch was at.
    pub base: String,
    /// The commit that it is at afterwards.
    pub commit: String,
}

impl PushRange {
    /// The id that the ledger spends, so that a standing approval counts once per merge and target.
    pub fn approval_id(&self, environment: &Label, target: &Label) -> ApprovalId {
        let text = format!("standing approval\0{}\0{environment}\0{target}", self.commit);
        let digest = Digest::of(text.as_bytes());
        ApprovalId::from_random(digest.as_bytes().first_chunk().copied().unwrap_or_default())
    }
}

/// One use of a standing approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StandingUse {
    /// The name of the standing approval.
    pub name: Label,
    /// Digest of its `standing.json`.
    pub digest: Digest,
    /// Everybody whose signature of it is valid.
    pub signers: BTreeSet<Label>,
    /// The merge that it was used for.
    pub merge: PushRange,
}

/// An emergency approval, and the review that it calls for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Emergency {
    /// The approval's id.
    pub approval: ApprovalId,
    /// Who signed it.
    pub signer: Label,
    /// Why. Untrusted text.
    pub reason: String,
    /// When it was signed.
    pub signed_at: Instant,
    /// When the review is overdue.
    pub review_by: Instant,
    /// Version of the trust root that allowed it, as a decimal number.
    pub trust_version: String,
    /// The class that selects the usual quorum.
    pub class: Class,
    /// That quorum, with what policies added: a decimal number for each role.
    pub required: BTreeMap<Label, String>,
    /// The people who could not have approved the plan, such as its authors.
    pub excluded: BTreeSet<Label>,
}
