//! Assesses what a build of Flux or Argo CD knows beyond the objects.
//!
//! The build writes it into the files that the check compares, so a plan cannot claim it: as
//! `records`, which are objects that no cluster has, and as `marks`, which are annotations.

mod guesses;
mod left_behind;
pub mod marks;
pub mod records;
pub mod secrets;

use std::sync::Arc;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class, Facts, Step};
use countersign_manifest::placeholder::VARYING_VALUE;
use countersign_risk::objects::assessment::{Assessment, ChangeView, LOST_REFERENCE_RULE, Reason};
use countersign_risk::objects::class;
use countersign_risk::objects::object_fields::annotation;
use serde_json::Value;

pub use self::guesses::without_built_fields;
use self::marks::{Cause, Listed};

/// The rule which says that the other changes of a plan show the effect of an application's edit.
pub const BUILT_RULE: &str = "gitops.built";

static NULL: Value = Value::Null;

/// Corrects the assessments of an entry point's changes, which are in the order of `changes`.
pub(super) fn reassess(changes: &[ChangeView<'_>], facts: &Facts, assessments: &mut [Assessment]) {
    left_behind::reassess_renamed_access(changes, facts, assessments);
    reassess_without_waiting(changes, facts, assessments);
    let mut recreated = Vec::new();
    for (change, assessment) in changes.iter().zip(assessments) {
        if change.actions.is_empty() {
            continue;
        }
        if let Some(record) = records::assess(change) {
            *assessment = record;
            continue;
        }
        match Listed::of(change.before) {
            Some(_) if change.after.is_null() => list_removal(assessment),
            Some(listed) => guesses::drop_guesses(change, listed, assessment),
            None if change.after.is_null() => guesses::admit_unknown_contents(change, assessment),
            None => guesses::admit_unknown_pruning(change, changes, assessment),
        }
        guesses::lower_unexamined_inputs(change, assessment);
        match Cause::of(change.before) {
            Some(cause) if change.after.is_null() => explain_deletion(cause, assessment),
            Some(cause) => recreated.push((change, cause, assessment)),
            None => {}
        }
    }
    // They are classified together, because they go together.
    let deletions: Vec<_> = recreated.iter().map(|(change, ..)| as_deletion(change)).collect();
    let deletions = class::classify(&deletions, facts);
    for ((change, cause, assessment), deletion) in recreated.into_iter().zip(deletions) {
        let is_listed = Listed::of(change.before) == Some(Listed::WithDescendants);
        add_recreation(cause, if is_listed { removed_application() } else { deletion }, assessment);
    }
}

/// Classifies the deletions as if the objects that wait were not created.
fn reassess_without_waiting(
    changes: &[ChangeView<'_>],
    facts: &Facts,
    assessments: &mut [Assessment],
) {
    let is_applied = |change: &ChangeView<'_>| annotation(change.after, marks::WAITING).is_empty();
    if changes.iter().all(is_applied) {
        return;
    }
    let (applied, assessments): (Vec<_>, Vec<_>) =
        changes.iter().cloned().zip(assessments).filter(|(change, _)| is_applied(change)).unzip();
    let assessed_again = class::classify(&applied, facts);
    for ((change, assessment), again) in applied.iter().zip(assessments).zip(assessed_again) {
        if change.after.is_null() && again.class > assessment.class {
            *assessment = again;
        }
    }
}

/// Whether a value is the placeholder for one that is random or depends on the time.
pub fn is_varying(value: &Value) -> bool {
    let digest = value.as_str().and_then(|text| text.strip_prefix(VARYING_VALUE));
    digest.is_some_and(|digest| digest.bytes().all(|c| c.is_ascii_hexdigit() || c == b'-'))
}

/// An assessment with one reason.
fn assessment(class: Class, certainty: Certainty, rule: &str, says: &str) -> Assessment {
    let reasons = vec![reason(class, certainty, rule, says)];
    Assessment { class, certainty, flags: Default::default(), reasons, unexamined: false }
}

fn reason(class: Class, certainty: Certainty, rule: &str, says: &str) -> Reason {
    Reason { rule: rule.into(), class, certainty, path: Pointer::default(), says: says.into() }
}

fn removed_application() -> Assessment {
    let says = "the plan lists what happens to its objects";
    assessment(Class::Mutating, Certainty::Certain, "gitops.removed", says)
}

/// The other changes have the class of what goes. But none of them tells of an application that waits for this one.
fn list_removal(assessment: &mut Assessment) {
    let old = std::mem::replace(assessment, removed_application());
    let lost = old.reasons.into_iter().filter(|reason| reason.rule == LOST_REFERENCE_RULE);
    let (class, certainty) = (assessment.class, assessment.certainty);
    assessment.reasons.extend(lost.map(|reason| Reason { class, certainty, ..reason }));
}

fn as_deletion<'a>(change: &ChangeView<'a>) -> ChangeView<'a> {
    let difference = Arc::default();
    ChangeView { actions: &[Step::Delete], after: &NULL, difference, ..change.clone() }
}

/// Puts the cause first. Policies still get the class of the deletion.
fn explain_deletion(cause: Cause, assessment: &mut Assessment) {
    if cause != Cause::RootSwitched {
        doubt(assessment);
    }
    if cause.lacks_build() {
        // These sentences tell of a deletion as a fact.
        assessment.reasons.iter_mut().for_each(|reason| reason.says.clear());
    }
    let first = reason(assessment.class, assessment.certainty, &cause.rule(), cause.says());
    assessment.reasons.insert(0, first);
}

/// Adds what the deletion of an object would do, although Git still has it.
fn add_recreation(cause: Cause, mut deletion: Assessment, assessment: &mut Assessment) {
    // The marks are no change of the object.
    assessment.reasons.retain(|reason| !marks::is_mark(&reason.path));
    doubt(&mut deletion);
    // A sentence that calls a deletion harmless is no possible effect.
    for reason in deletion.reasons.iter_mut().filter(|reason| reason.class <= Class::Mutating) {
        reason.says.clear();
    }
    assessment.reasons.splice(0..0, deletion.reasons);
    let worst = assessment.reasons.iter().map(|reason| (reason.class, reason.certainty)).max();
    let least = (deletion.class, deletion.certainty).max((Class::Mutating, Certainty::Unknown));
    (assessment.class, assessment.certainty) = worst.unwrap_or(least).max(least);
    assessment.unexamined |= deletion.unexamined;
    assessment.reasons.insert(0, reason(least.0, least.1, &cause.rule(), cause.says()));
}

/// Nothing about a deletion is certain if the deletion is not.
fn doubt(assessment: &mut Assessment) {
    assessment.certainty = assessment.certainty.min(Certainty::Unknown);
    for reason in &mut assessment.reasons {
        reason.certainty = reason.certainty.min(Certainty::Unknown);
    }
}
