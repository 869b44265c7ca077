//! Sums up a verdict.

use countersign_policy::verdict::Verdict;

use super::labels;
use super::span::{Line, Span, fact};

/// Counts the policy findings.
pub(super) fn policies(verdict: &Verdict) -> Line {
    let Verdict { deny, warn, require_approval, rules, accepted, .. } = verdict;
    let mut told = format!(
        "{}, {}",
        labels::count(deny.len() as u64, "denial"),
        labels::count(warn.len() as u64, "warning")
    );
    if !accepted.is_empty() {
        told.push_str(&format!(", {} accepted", accepted.len()));
    }
    if !require_approval.is_empty() {
        told.push_str(&format!(", {} asking for approvals", require_approval.len()));
    }
    told.push_str(&format!(" ({rules} evaluated)."));
    fact("Policies: ", told)
}

/// The digest of the policies.
pub(super) fn policy_digest(verdict: &Verdict) -> Line {
    vec![Span::text(format!("Policy sha256 {}", verdict.policy))]
}
