//! Validates custom resources against CRDs in the same plan, which the cluster does not have yet.

use countersign_manifest::document::json::list;
use countersign_manifest::document::operation::Action;
use countersign_manifest::subset;
use countersign_render::schema::{Mismatch, custom_mismatches};
use serde_json::Value;

use super::error::ObserveError;
use super::observer::Observer;
use super::resolve::{PlannedCrd, ResolvedOperation};

/// Whether the plan changes the object's CRD, so that an object that the cluster rejects now may
/// become valid.
///
/// # Errors
/// [`ObserveError`].
pub(super) async fn is_changed_by_plan(
    observer: &Observer,
    subject: &ResolvedOperation,
) -> Result<bool, ObserveError> {
    let applies = matches!(subject.operation.action, Action::Apply(_));
    let Some(definition) = subject.definition.as_ref().filter(|_| applies) else {
        return Ok(false);
    };
    let Some(place) = &definition.place else { return Ok(false) };
    let Some(live) = observer.read(place).await? else { return Ok(true) };
    let (planned, name) = (&definition.version, definition.version.get("name"));
    let mut versions = list(&live, "/spec/versions").iter();
    let same = |live: &Value| {
        subset::missing(planned, live).is_empty() && subset::missing(live, planned).is_empty()
    };
    Ok(!versions.any(|live| live.get("name") == name && same(live)))
}

/// Describes the first way in which an object violates its CRD.
pub(super) fn describe_violation(definition: &PlannedCrd, object: &Value) -> Option<String> {
    let schema = definition.version.pointer("/schema/openAPIV3Schema")?;
    // Another manager may hold a missing field, and a webhook may add it.
    let mut mismatches = custom_mismatches(schema, object).into_iter();
    let Mismatch { pointer, message, .. } = mismatches.find(|mismatch| !mismatch.is_omission)?;
    Some(format!("{pointer}: {message}, by the definition that the plan applies"))
}
