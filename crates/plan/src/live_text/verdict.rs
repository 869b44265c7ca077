//! What a project's policies found while they could see the live text. A plan has this only if they find
//! something else without the text, so that every reader reaches the verdict that `apply` will.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Digest, Label};
use serde::{Deserialize, Serialize};

/// All findings of a project's own policies. The planner states them, and `apply` evaluates them again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LiveVerdict {
    /// The digest of those policies.
    pub policy: Digest,
    /// What they found.
    pub findings: BTreeSet<LiveFinding>,
}

/// A finding without its message, which may quote the text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LiveFinding {
    /// What follows from it.
    pub consequence: Consequence,
    /// The name of the rule.
    pub rule: String,
    /// The id of the change; empty for the plan as a whole.
    pub change: String,
    /// The file of the rule, as `bundle/path`.
    pub file: String,
    /// The line of the rule.
    pub line: u32,
}

/// What follows from a finding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Consequence {
    /// The plan is denied.
    Deny,
    /// Reviewers are warned.
    Warn,
    /// More people must approve.
    RequireApproval {
        /// Their role.
        role: Label,
        /// How many.
        count: u32,
    },
}
