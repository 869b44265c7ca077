//! The reason of a verdict if the effect of a plan is unknown.

use countersign_core::document::ids::Label;
use countersign_manifest::document::build_gap::{BuildGap, GapCause, explain_reason};
use countersign_plan::Plan;

use super::verdict::edited_paths;

/// Names the application that cannot be rendered, or else its target.
pub(super) fn unknown_part(plan: &Plan, environment: &Label, place: &str) -> String {
    let document = plan.document();
    let target = &document.proposal.target;
    if let Some(earlier) = document.effect.planned_after() {
        return format!(
            "target {target} of {environment} can be planned only after {earlier} is applied"
        );
    }
    if let Some(error) = document.effect.build_errors().next() {
        let part = if error.subject.is_empty() { target.as_str() } else { &error.subject };
        let cause = explain_reason(&error.message);
        return format!("a part of {place} cannot be rendered with this change ({part}: {cause})");
    }
    let records = document.effect.gap_records();
    let gaps =
        records.map(|change| [&change.before, &change.after].map(|side| BuildGap::of_side(side)));
    let named = gaps.filter(|sides| sides.iter().any(|gap| !gap.application.is_empty()));
    // A gap that the change opens or closes says more than one that stays. A conflict says least,
    // because it may be with an application that does not build.
    let is_conflict = |gap: &BuildGap<'_>| gap.cause == Some(GapCause::Conflict);
    if let Some([old, new]) = named
        .min_by_key(|[old, new]| (is_conflict(old) || is_conflict(new), old.reason == new.reason))
    {
        let (gap, what) = if old.reason == new.reason {
            (new, "may use the edited files, and cannot be rendered before or after")
        } else if new.application.is_empty() {
            (old, "cannot be rendered without")
        } else {
            (new, "cannot be rendered with")
        };
        let cause = format!("{}: {}", gap.application, explain_reason(gap.reason));
        return format!("a part of {place} {what} this change ({cause})");
    }
    if BuildGap::of_target(&document.effect.target).is_some_and(|gap| gap.is_only_before()) {
        return format!("target {target} of {environment} cannot be rendered without this change");
    }
    // The name of such a plan is not that of a target.
    if document.effect.target.is_edits()
        && let Some(path) = edited_paths(plan).first()
    {
        return format!("no target shows what its edit of {path} does to {environment}");
    }
    format!(
        "what it changes in target {target} of {environment} could not all be rendered or planned"
    )
}
