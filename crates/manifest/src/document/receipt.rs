//! The statement that an applier signs after each apply.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::denial::Denial;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{ApprovalId, Predicate};
use countersign_core::instant::Instant;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::basis::Basis;

/// How an apply ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// Everything was written.
    Applied,
    /// Everything was written, but something did not become ready in time.
    NotReady,
    /// Something failed, and the target rolled everything back.
    RolledBack,
    /// Nothing was written.
    FailedClean,
    /// Some changes were written.
    Partial,
    /// The result of a write is not known.
    Indeterminate,
    /// A person abandoned a partial apply.
    Abandoned,
}

impl Outcome {
    /// The serialized name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Applied => "applied",
            Self::NotReady => "not-ready",
            Self::RolledBack => "rolled-back",
            Self::FailedClean => "failed-clean",
            Self::Partial => "partial",
            Self::Indeterminate => "indeterminate",
            Self::Abandoned => "abandoned",
        }
    }

    /// Whether nothing can be resumed or retried after it.
    pub fn is_final(self) -> bool {
        match self {
            Self::Applied | Self::NotReady | Self::RolledBack | Self::Abandoned => true,
            Self::FailedClean | Self::Partial | Self::Indeterminate => false,
        }
    }
}

/// The result of one change, or of one file for a directory target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Fate {
    /// Written by this apply.
    Written,
    /// An earlier part of this apply had written it.
    AlreadyWritten,
    /// Not attempted.
    NotWritten,
    /// Attempted and failed.
    Failed,
}

/// One line of a receipt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReceiptItem {
    /// Resource id, or path of a file.
    pub item: String,
    /// The result.
    pub fate: Fate,
    /// SHA-256 of the masked result; empty if deleted or not written.
    pub digest: String,
    /// Why it failed, or is not ready; else empty.
    pub because: String,
}

/// Who let a plan pass despite its denials. Each of them accepted all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    /// The people whose approvals counted.
    pub by: BTreeSet<Label>,
    /// What they accepted, sorted.
    pub denials: Vec<Denial>,
}

/// The result of an apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Receipt {
    /// Principal that applied.
    pub principal: Label,
    /// Id of the apply attempt in the ledger; also names the receipt.
    pub apply_id: ApprovalId,
    /// How it ended.
    pub outcome: Outcome,
    /// When it began.
    pub started_at: Instant,
    /// When it ended.
    pub finished_at: Instant,
    /// `countersign <version>`.
    pub generator: String,
    /// Environment of the plan.
    pub environment: Label,
    /// Target of the plan.
    pub target: Label,
    /// Digest of the policies.
    pub policy_digest: Digest,
    /// Version of the trust root, as a decimal number.
    pub trust_version: String,
    /// Approvals spent, sorted.
    pub approvals: Vec<ApprovalId>,
    /// Per change or file, in the order of execution.
    pub items: Vec<ReceiptItem>,
    /// Outputs returned by the target, such as stack outputs, by name.
    pub outputs: BTreeMap<String, String>,
    /// SHA-256 of the payload of the previous receipt of this target; empty for the first.
    pub previous: String,
    /// The reason given for abandoning the apply; otherwise empty.
    pub reason: String,
    /// What allowed the apply. Omitted if the usual quorum signed the plan.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub basis: Option<Basis>,
    /// Who accepted which denials. Omitted if no rule denied the plan.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub accepted: Option<Acceptance>,
    /// The plan's name, if the protected branch did not have the plan yet. Omitted otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub before_merge: Option<Label>,
}

impl Receipt {
    /// The plan's name, if it has been applied before its merge. The target then waits for that merge.
    pub fn awaits_merge(&self) -> Option<&Label> {
        self.before_merge.as_ref().filter(|_| self.outcome == Outcome::Applied)
    }
}

/// Rejects null: the field must be omitted instead, so that each statement has one encoding.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

impl Predicate for Receipt {
    const TYPE: &'static str = "urn:countersign:receipt:v1";
}
