//! What an apply waits for, and how long.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Step;
use countersign_manifest::document::operation::{Operation, Wait};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::check;

use super::span::{Line, Span, listing};

/// One line per timeout, shortest first, and one for objects that are not waited for. Empty for
/// targets without readiness checks.
pub(super) fn lines(plan: &PlanDocument) -> Vec<Line> {
    let check = check::of(&plan.effect.target);
    let operations: BTreeMap<&Label, &Operation> =
        plan.proposal.operations.iter().map(|operation| (&operation.id, operation)).collect_map();
    // Keyed by timeout (no wait sorts last), then by kind, with the kind's readiness rule.
    let mut waits: BTreeMap<u32, BTreeMap<&str, &str>> = BTreeMap::new();
    for change in &plan.effect.changes {
        let Some(operation) = operations.get(&change.operation) else { continue };
        if change.actions.is_empty() || change.actions == [Step::Delete] {
            continue;
        }
        let Some(rule) = check.readiness(&change.id.group, &change.id.kind) else { continue };
        let Wait { ready, timeout_seconds } = &operation.wait;
        let most = if *ready { *timeout_seconds } else { u32::MAX };
        waits.entry(most).or_default().insert(&change.id.kind, rule);
    }
    waits.iter().filter_map(|(most, kinds)| line(*most, kinds)).collect()
}

fn line(most: u32, kinds: &BTreeMap<&str, &str>) -> Option<Line> {
    let waits = most < u32::MAX;
    let lead = match waits {
        true => format!("Apply waits at most {} for each: ", format_duration(most)),
        false => "Apply does not wait until these are ready: ".to_owned(),
    };
    let kinds = kinds.iter().map(|(kind, rule)| match waits {
        true => vec![Span::name(*kind), Span::text(format!(" ({rule})"))],
        false => vec![Span::name(*kind)],
    });
    listing(lead, kinds, usize::MAX)
}

fn format_duration(seconds: u32) -> String {
    match (seconds / 60, seconds % 60) {
        (minutes @ 1.., 0) => format!("{minutes} min"),
        _ => format!("{seconds} s"),
    }
}
