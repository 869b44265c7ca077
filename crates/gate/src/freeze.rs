//! Decides what a freeze of an environment stops. It spends nothing, so a plan passes afterwards if its
//! approvals still hold.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_core::instant::Instant;
use countersign_ledger::ApplyAttempt;
use countersign_manifest::document::basis::Basis;
use countersign_plan::{Plan, diff};
use countersign_project::config::{Config, Freeze};

use crate::refusal::Refusal;

/// The freeze that concerns a plan at `time`. None concerns a rule change, which is how one is lifted.
pub fn in_force(plan: &Plan, config: &Config, time: Instant) -> Option<Freeze> {
    find(plan, config, time).map(|(_, freeze)| freeze)
}

fn find(plan: &Plan, config: &Config, time: Instant) -> Option<(Label, Freeze)> {
    if plan.document().effect.target.is_rules() {
        return None;
    }
    let mut environments = plan.environments().into_iter();
    environments.find_map(|name| Some((name.clone(), config.freeze_at(name, time)?)))
}

/// Refuses a plan of a frozen environment, unless its `basis` is an emergency, or its last apply has
/// stopped half-way: leaving it so would not lower the risk.
///
/// `last_attempt` may read a remote ledger, so it is called only in a freeze.
pub fn refusal(
    plan: &Plan,
    basis: Option<&Basis>,
    config: &Config,
    time: Instant,
    last_attempt: impl FnOnce() -> Option<ApplyAttempt>,
) -> Option<Refusal> {
    if matches!(basis, Some(Basis::Emergency(_))) {
        return None;
    }
    let (environment, Freeze { until, reason, .. }) = find(plan, config, time)?;
    if last_attempt().is_some_and(|attempt| attempt.state.may_be_partial()) {
        return None;
    }
    Some(Refusal::Frozen { environment, until, reason })
}

/// An object to which `emergency` would also make a change of `waiting`, an earlier plan of its target
/// that is not applied. That happens where a target is planned as a whole, like a root module.
pub fn carried_object<'p>(emergency: &'p Plan, waiting: &Plan) -> Option<&'p ResourceId> {
    let changes = &waiting.document().effect.changes;
    let waiting_changes: BTreeMap<_, _> = changes.iter().map(|one| (&one.id, one)).collect_map();
    let carried = emergency.document().effect.changes.iter().find(|change| {
        let Some(earlier) = waiting_changes.get(&change.id) else { return false };
        // Creating or deleting the object is the same change, whatever its fields are.
        if earlier.before.is_null() || earlier.after.is_null() {
            return earlier.actions == change.actions;
        }
        let fields = diff::fields(&change.before, &change.after);
        diff::fields(&earlier.before, &earlier.after).iter().any(|field| fields.contains(field))
    });
    carried.map(|change| &change.id)
}
