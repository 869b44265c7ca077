//! Describes given and missing approvals, for `status` and reviews.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_core::document::statement::Decision;
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::{
    CountedApproval, MissingApprovals, QuorumStatus, RoleRequirement,
};

use super::labels;
use super::span::{Line, Span, fact};

/// An approval that does not count towards the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IgnoredApproval {
    /// File that holds it.
    pub file: String,
    /// Why it does not count.
    pub because: String,
}

/// The reason that a person gave for a decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecisionReason {
    /// Who decided.
    pub principal: Label,
    /// Approval or rejection.
    pub decision: Decision,
    /// Their reason, verbatim.
    pub reason: String,
}

/// The approval status of a plan.
#[derive(Clone, Copy, Debug)]
pub struct ApprovalsView<'a> {
    /// Progress towards the quorum.
    pub standing: &'a QuorumStatus,
    /// When the first of the counted approvals expires.
    pub expires: Option<Instant>,
    /// Approvals that do not count.
    pub ignored: &'a [IgnoredApproval],
    /// The reasons given with the decisions that count.
    pub reasons: &'a [DecisionReason],
}

/// Lists given and missing approvals, and rejections. `open` is whether the plan can be approved.
pub(super) fn quorum_lines(view: &ApprovalsView<'_>, open: bool) -> Vec<Line> {
    let ApprovalsView { standing, expires, ignored: _, reasons: _ } = *view;
    let QuorumStatus { required, counted, missing, rejected, .. } = standing;
    let mut lines = Vec::new();
    if open {
        let needed: u64 = required.iter().map(|demand| u64::from(demand.count)).sum();
        let given: Vec<String> = counted.iter().map(describe_approver).collect();
        let who = if given.is_empty() { String::new() } else { format!(": {}", given.join(", ")) };
        let mut told = format!("{} of {needed}{who}.", counted.len());
        if let Some(expires) = expires {
            told.push_str(&format!(" Valid until {expires}."));
        }
        lines.push(fact("Approvals: ", told));
        lines.extend(missing.iter().map(|place| fact("Missing: ", describe_missing(place))));
    } else {
        let demands: Vec<String> = required
            .iter()
            .map(|RoleRequirement { role, count }| format!("{count} {role}"))
            .collect();
        let told = match demands.is_empty() {
            true => "none can be given yet.".to_owned(),
            false => {
                format!("none can be given yet; would need {}.", demands.join(" + "))
            }
        };
        lines.push(fact("Approvals: ", told));
    }
    if !rejected.is_empty() {
        let names: Vec<String> = rejected.iter().map(ToString::to_string).collect();
        lines.push(fact("Rejected by ", format!("{}.", labels::list(&names, "and"))));
    }
    lines
}

/// Lists the reasons for decisions, and the approvals that do not count.
pub(super) fn detail_lines(view: &ApprovalsView<'_>) -> Vec<Line> {
    let reasons = view.reasons.iter().map(reason_line);
    let aside = view.ignored.iter().map(|IgnoredApproval { file, because }| {
        vec![Span::text("Not counted: "), Span::name(file), Span::text(": "), Span::prose(because)]
    });
    reasons.chain(aside).collect()
}

/// `alice approved: "read it"`
pub(super) fn reason_line(given: &DecisionReason) -> Line {
    let DecisionReason { principal, decision, reason } = given;
    let verb = match decision {
        Decision::Approve => "approved",
        Decision::Reject => "rejected",
    };
    if reason.trim().is_empty() {
        return vec![Span::text(format!("{principal} {verb}, without a reason."))];
    }
    vec![Span::text(format!("{principal} {verb}: ")), Span::prose(reason)]
}

fn describe_approver(counted: &CountedApproval) -> String {
    let CountedApproval { principal, role, approval: _, self_approved } = counted;
    let note = if *self_approved { ", self-approved" } else { "" };
    format!("{principal} ({role}{note})")
}

fn describe_missing(missing: &MissingApprovals) -> String {
    let MissingApprovals { role, count, could } = missing;
    let places = match (count, role.as_str()) {
        (1, _) => format!("1 {role}"),
        (_, "approver") => format!("{count} approvers"),
        // Roles are the team's own words, whose plural is not known.
        _ => format!("{count} people with the role {role}"),
    };
    match could.is_empty() {
        true => format!("{places}; nobody who can sign is left."),
        false => format!("{places} ({}).", who_must_sign(missing)),
    }
}

/// `bob or carol`, `bob and carol`, or `any 2 of alice, bob and carol`.
pub fn who_must_sign(MissingApprovals { count, could, .. }: &MissingApprovals) -> String {
    match *count as usize {
        1 => labels::short_list(could, "or"),
        all if all == could.len() => labels::short_list(could, "and"),
        too_many if too_many > could.len() => format!("only {}", labels::short_list(could, "and")),
        some => format!("any {some} of {}", labels::short_list(could, "and")),
    }
}

/// Lists who could give a missing approval; empty if no one can.
pub(super) fn eligible_approvers(view: &ApprovalsView<'_>) -> String {
    let all = view.standing.missing.iter().flat_map(|missing| &missing.could);
    let names: BTreeSet<&Label> = all.collect();
    labels::short_list(&names.into_iter().collect::<Vec<_>>(), "or")
}
