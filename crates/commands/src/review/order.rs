//! Says in a review which targets are applied before that of a plan.

use countersign_manifest::document::plan::PlanDocument;
use countersign_project::trusted::read_settings;

use crate::Context;
use crate::outstanding::is_written_after_merge;
use crate::targets::order::planned_after_note;

/// More targets are only counted.
const MAX_NAMED: usize = 5;

/// `None` unless the job of the merge holds the plan back for other targets.
pub(super) fn order_note(plan: &PlanDocument, context: &Context) -> Option<String> {
    if let Some(note) = planned_after_note(plan) {
        return Some(note);
    }
    let (config, _) = read_settings(&context.trusted_folder(false).ok()?).ok()?;
    let environment = &plan.proposal.environment;
    let target = config.target(environment, &plan.proposal.target).ok()?;
    let mut earlier = config.applied_before(environment, target);
    if earlier.is_empty() || !is_written_after_merge(plan, &config) {
        return None;
    }
    let others = earlier.split_off(earlier.len().min(MAX_NAMED));
    earlier.extend((!others.is_empty()).then(|| format!("{} more", others.len())));
    Some(format!("Within its merge, it is applied after {}.", earlier.join(", ")))
}
