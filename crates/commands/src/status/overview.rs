//! One line for each change: its plans, their state, whom they wait for, and what they do.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_gate::OfflineChecks;
use countersign_project::custody::masked::Masker;
use countersign_review::sanitize::sanitize_prose;
use countersign_review::{ChangeContext, ChangeReview, Page};

use super::{PlanState, PlanStatus};

/// The lines about these plans. `quiet` omits the next steps.
pub fn overview(plans: &[PlanStatus], quiet: bool, masker: &Masker) -> String {
    let mut changes: Vec<Vec<&PlanStatus>> = Vec::new();
    for plan in plans {
        // The plans of one change have the same start of their names, so they follow each other.
        match changes.last_mut() {
            Some(change) if change.iter().all(|other| is_same_change(plan, other)) => {
                change.push(plan);
            }
            Some(_) | None => changes.push(vec![plan]),
        }
    }
    let mut text: String =
        changes.iter().filter_map(|change| line(change, quiet, masker)).collect();
    if !quiet && plans.iter().any(|plan| plan.state != PlanState::Applied) {
        if plans.iter().any(|plan| plan.state == PlanState::Waiting) {
            text.push_str("Next: `countersign approve` signs what waits for you. ");
        }
        text.push_str("`countersign status PLAN` has the details.\n");
    }
    text
}

/// What several plans do together, in the first line of their review.
pub fn summary<'e>(plans: impl IntoIterator<Item = &'e OfflineChecks>, masker: &Masker) -> String {
    let pages: Vec<Page<'_>> =
        plans.into_iter().map(|examined| Page::new(examined.plan(), None)).collect();
    if pages.is_empty() {
        return String::new();
    }
    let context = ChangeContext { masker: Some(masker), ..ChangeContext::default() };
    ChangeReview::new(&pages, context).lead().sentence
}

/// ` (alice, bob)`; empty if there is nobody.
fn in_parentheses(people: &BTreeSet<&Label>) -> String {
    let names: Vec<&str> = people.iter().map(|person| person.as_str()).collect();
    if names.is_empty() { String::new() } else { format!(" ({})", names.join(", ")) }
}

/// Whether two plans come from the same edits, and need the same next step.
pub fn is_same_change(plan: &PlanStatus, other: &PlanStatus) -> bool {
    let Some((left, right)) = plan.examined.as_ref().zip(other.examined.as_ref()) else {
        return false;
    };
    let [sources, other_sources] =
        [left, right].map(|examined| &examined.plan().document().proposal.sources);
    !sources.is_empty()
        && sources == other_sources
        && (plan.label(), plan.merged_unapplied) == (other.label(), other.merged_unapplied)
        && waits_for(plan) == waits_for(other)
        && next_step(plan) == next_step(other)
}

fn waits_for(plan: &PlanStatus) -> BTreeSet<&Label> {
    let quorum = plan.examined.as_deref().and_then(OfflineChecks::quorum);
    let missing = quorum.filter(|_| plan.state == PlanState::Waiting).map(|quorum| &quorum.missing);
    missing.into_iter().flatten().flat_map(|role| &role.could).collect()
}

/// One command approves all plans that wait, so they have no step of their own.
fn next_step(plan: &PlanStatus) -> &str {
    if plan.state == PlanState::Waiting { "" } else { &plan.next }
}

/// `plans/web-dev and 5 more: waiting for approvals (bob). Image web 1.4 -> 1.5 in 6 environments.`
fn line(change: &[&PlanStatus], quiet: bool, masker: &Masker) -> Option<String> {
    let (first, others) = change.split_first()?;
    let mut line = first.display_path.clone();
    if !others.is_empty() {
        line.push_str(&format!(" and {} more", others.len()));
    }
    line.push_str(&format!(": {}{}.", first.label(), in_parentheses(&waits_for(first))));
    if first.merged_unapplied {
        line.push_str(" It is merged, and not applied.");
    }
    let mut details =
        vec![summary(change.iter().filter_map(|plan| plan.examined.as_deref()), masker)];
    if first.state == PlanState::Broken {
        details.extend(first.refusals.first().map(|refusal| format!("{}.", refusal.message())));
    }
    if first.state != PlanState::Applied {
        details.extend(first.notes.iter().cloned());
    }
    if !quiet && !next_step(first).is_empty() {
        details.push(format!("Next: {}", next_step(first)));
    }
    for detail in details.iter().filter(|detail| !detail.is_empty()) {
        line.push_str(&format!(" {}", sanitize_prose(detail)));
    }
    Some(line + "\n")
}
