//! Describes given and missing approvals, for `status` and reviews.

use std::collections::BTreeSet;

use super::labels;
use super::span::{Line, Span};
use crate::clock::Instant;
use crate::document::ids::Label;
use crate::document::statement::Decision;
use crate::trust::quorum::{Counted, Demand, Missing, Standing};

/// An approval that does not count towards the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAside {
    /// File that holds it.
    pub file: String,
    /// Why it does not count.
    pub because: String,
}

/// The reason that a person gave for a decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    /// Who decided.
    pub principal: Label,
    /// Approval or rejection.
    pub decision: Decision,
    /// Their reason, verbatim.
    pub reason: String,
}

/// The approval status of a plan.
#[derive(Clone, Copy, Debug)]
pub struct StandingView<'a> {
    /// Progress towards the quorum.
    pub standing: &'a Standing,
    /// When the first of the counted approvals expires.
    pub expires: Option<Instant>,
    /// Approvals that do not count.
    pub set_aside: &'a [SetAside],
    /// The reasons given with the decisions that count.
    pub reasons: &'a [Reason],
}

/// Lists given and missing approvals, and rejections. `open` is whether the plan can be approved.
pub(super) fn count(view: &StandingView<'_>, open: bool) -> Vec<Line> {
    let StandingView { standing, expires, set_aside: _, reasons: _ } = *view;
    let Standing { required, counted, missing, rejected } = standing;
    let mut lines = Vec::new();
    if open {
        let needed: u64 = required.iter().map(|demand| u64::from(demand.count)).sum();
        let given: Vec<String> = counted.iter().map(given).collect();
        let who = if given.is_empty() { String::new() } else { format!(": {}", given.join(", ")) };
        let mut told = format!("Approvals: {} of {needed}{who}.", counted.len());
        if let Some(expires) = expires {
            told.push_str(&format!(" Valid until {expires}."));
        }
        lines.push(vec![Span::words(told)]);
        lines.extend(missing.iter().map(|place| vec![Span::words(open_place(place))]));
    } else {
        let demands: Vec<String> =
            required.iter().map(|Demand { role, count }| format!("{count} {role}")).collect();
        let told = match demands.is_empty() {
            true => "Approvals: none can be given yet.".to_owned(),
            false => {
                format!("Approvals: none can be given yet; would need {}.", demands.join(" + "))
            }
        };
        lines.push(vec![Span::words(told)]);
    }
    if !rejected.is_empty() {
        let names: Vec<String> = rejected.iter().map(ToString::to_string).collect();
        lines.push(vec![Span::words(format!("Rejected by {}.", labels::list(&names, "and")))]);
    }
    lines
}

/// Lists the reasons for decisions, and the approvals that do not count.
pub(super) fn statements(view: &StandingView<'_>) -> Vec<Line> {
    let reasons = view.reasons.iter().map(reason);
    let aside = view.set_aside.iter().map(|SetAside { file, because }| {
        vec![
            Span::words("Not counted: "),
            Span::name(file),
            Span::words(": "),
            Span::prose(because),
        ]
    });
    reasons.chain(aside).collect()
}

/// `alice approved: "read it"`
pub(super) fn reason(given: &Reason) -> Line {
    let Reason { principal, decision, reason } = given;
    let verb = match decision {
        Decision::Approve => "approved",
        Decision::Reject => "rejected",
    };
    if reason.trim().is_empty() {
        return vec![Span::words(format!("{principal} {verb}, without a reason."))];
    }
    vec![Span::words(format!("{principal} {verb}: ")), Span::prose(reason)]
}

fn given(counted: &Counted) -> String {
    let Counted { principal, role, approval: _, self_approved } = counted;
    let note = if *self_approved { ", self-approved" } else { "" };
    format!("{principal} ({role}{note})")
}

fn open_place(missing: &Missing) -> String {
    let Missing { role, count, could } = missing;
    match could.is_empty() {
        true => format!("Missing: {count} {role}; no eligible approver is left."),
        false => format!("Missing: {count} {role} ({}).", labels::some_of(could, "or")),
    }
}

/// Lists who could give a missing approval; empty if no one can.
pub(super) fn who_could(view: &StandingView<'_>) -> String {
    let all = view.standing.missing.iter().flat_map(|missing| &missing.could);
    let names: BTreeSet<&Label> = all.collect();
    labels::some_of(&names.into_iter().collect::<Vec<_>>(), "or")
}
