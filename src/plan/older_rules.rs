//! Supports plans made by older versions of the rules. Their bytes and digest do not change. Class,
//! certainty, flags and impact are recomputed with the current rules, and the more severe value
//! applies. Every other derived member must still match.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::sealed_plan::OpenError;
use crate::document::canonical::{self, CanonicalError};
use crate::document::effect::{Certainty, Change, Edge, Effect, Impact, PreviewState};
use crate::document::plan::{PlanDocument, RULES};
use crate::objects::assessment::Assessment;

/// The oldest supported version.
const OLDEST_SUPPORTED: u64 = 1;

/// Whether a document has an older but still supported version.
pub(super) fn is_older(document: &Value) -> bool {
    let rules = document.get("rules").and_then(Value::as_u64);
    rules.is_some_and(|rules| (OLDEST_SUPPORTED..u64::from(RULES)).contains(&rules))
}

/// Adds the members that a document's version did not have.
pub(super) fn upgrade(document: &mut Value) {
    if let Some(Value::Object(effect)) = document.get_mut("effect") {
        // If an old document already has this member, it fails the round-trip check.
        effect.insert("unread".to_owned(), json!([]));
    }
}

/// Serializes a document as its own version did.
///
/// # Errors
/// [`CanonicalError`].
pub(super) fn to_original_bytes(document: &PlanDocument) -> Result<Vec<u8>, CanonicalError> {
    let mut value = serde_json::to_value(document).map_err(CanonicalError::Shape)?;
    if let Some(Value::Object(effect)) = value.get_mut("effect") {
        effect.remove("unread");
        if let Some(Value::Object(target)) = effect.get_mut("target")
            && target.get("kind").is_some_and(|kind| kind == "directory")
        {
            target.remove("namespace");
        }
    }
    canonical::to_bytes(&value)
}

/// Merges the signed effect with the newly derived one. Both get the more severe values.
///
/// # Errors
/// [`OpenError::DerivedPlan`], if another member differs.
pub(super) fn reconcile(
    signed: &mut Effect,
    derived: &mut Effect,
    judgements: &mut [Assessment],
) -> Result<(), OpenError> {
    for ((signed, derived), judgement) in
        signed.changes.iter_mut().zip(&mut derived.changes).zip(judgements)
    {
        merge_risk(signed, derived);
        judgement.class = signed.class;
        judgement.certainty = signed.certainty;
        judgement.flags.clone_from(&signed.flags);
    }
    // For a stack, the edges depend on the classes.
    let edges: BTreeSet<Edge> =
        signed.facts.edges.drain(..).chain(derived.facts.edges.drain(..)).collect();
    signed.facts.edges = edges.into_iter().collect();
    derived.facts.edges.clone_from(&signed.facts.edges);
    merge_impact(&mut signed.impact, &derived.impact);
    signed.impact.by_class.values_mut().for_each(|count| *count = 0);
    for change in &signed.changes {
        *signed.impact.by_class.entry(change.class).or_default() += 1;
    }
    signed.complete &= derived.complete;
    derived.impact.clone_from(&signed.impact);
    derived.complete = signed.complete;
    match signed == derived {
        true => Ok(()),
        false => Err(OpenError::DerivedPlan {
            at: super::sealed_plan::first_difference(derived, signed),
        }),
    }
}

fn merge_risk(signed: &mut Change, derived: &mut Change) {
    match derived.class.cmp(&signed.class) {
        std::cmp::Ordering::Greater => {
            (signed.class, signed.certainty) = (derived.class, derived.certainty);
        }
        std::cmp::Ordering::Equal if signed.certainty != derived.certainty => {
            signed.certainty = Certainty::Unknown;
        }
        std::cmp::Ordering::Equal | std::cmp::Ordering::Less => {}
    }
    if derived.preview.state == PreviewState::Blocked {
        signed.preview.clone_from(&derived.preview);
    }
    signed.flags.extend(&derived.flags);
    (derived.class, derived.certainty) = (signed.class, signed.certainty);
    derived.flags.clone_from(&signed.flags);
}

/// Extends the signed impact to the union of both.
fn merge_impact(signed: &mut Impact, derived: &Impact) {
    fn union<T: Clone + Ord>(signed: &mut Vec<T>, derived: &[T]) {
        let both: BTreeSet<T> = signed.drain(..).chain(derived.iter().cloned()).collect();
        signed.extend(both);
    }
    union(&mut signed.namespaces, &derived.namespaces);
    union(&mut signed.cluster_scoped, &derived.cluster_scoped);
    union(&mut signed.stateful, &derived.stateful);
    union(&mut signed.dependents, &derived.dependents);
    union(&mut signed.unresolved, &derived.unresolved);
    signed.truncated |= derived.truncated;
}
