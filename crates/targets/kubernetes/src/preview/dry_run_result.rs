//! Interprets the response to a dry run.

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::operation::{Action, Patch};
use countersign_remote::kubernetes::{
    ApiError, ApiResponse, ManagedFields, ObjectRef, StatusCause, StatusError, StatusReason,
};
use serde_json::Value;

use super::error::ObserveError;
use super::observer::Observer;
use super::request::{NOT_PRESENT, ObjectVersion, is_json_patch};
use super::resolve::ResolvedOperation;
use super::{crd, field_path};

/// The outcome of a dry run.
#[derive(Debug)]
pub(super) enum DryRunResult {
    /// The server accepted the request.
    Accepted {
        /// The resulting object, or the response body for a deletion.
        object: Value,
        /// The server's warnings, not redacted yet.
        warnings: Vec<String>,
    },
    /// The object changed after it was read.
    ObjectChanged,
    /// Other managers own fields: pairs of field, in the server's notation, and manager.
    Conflict(Vec<(String, String)>),
    /// Fields that cannot be changed.
    Immutable(Vec<Pointer>),
    /// It would be refused.
    Blocked(String),
    /// The cluster cannot preview it.
    Unpreviewable(String),
    /// It is invalid under the current CRD, which the plan changes.
    AwaitsCrd(ResourceId),
}

/// Interprets a response.
///
/// # Errors
/// An operation error if the request is to blame, otherwise the failure itself.
pub(super) async fn interpret(
    observer: &Observer,
    subject: &ResolvedOperation,
    place: &ObjectRef,
    live: Option<&Value>,
    answer: Result<ApiResponse, ApiError>,
) -> Result<DryRunResult, ObserveError> {
    let refused = match answer {
        Ok(ApiResponse { object, warnings }) => {
            return Ok(DryRunResult::Accepted { object, warnings });
        }
        Err(ApiError::Refused(refused)) => refused,
        Err(failure @ ApiError::Unanswered(_)) => return Err(observer.redact_error(failure)),
    };
    let said = observer.vault().redact(&refused.message);
    match &refused.reason {
        StatusReason::Conflict(fields) => Ok(DryRunResult::Conflict(fields.clone())),
        StatusReason::Changed | StatusReason::OtherObject | StatusReason::Exists => {
            Ok(DryRunResult::ObjectChanged)
        }
        StatusReason::Absent if live.is_some() => Ok(DryRunResult::ObjectChanged),
        StatusReason::Absent => Err(subject.error(NOT_PRESENT)),
        StatusReason::NamespaceAbsent => {
            Err(subject.error(&format!("namespace {} is not there", place.namespace)))
        }
        StatusReason::NamespaceEnding => {
            Ok(DryRunResult::Blocked(format!("namespace {} is being deleted", place.namespace)))
        }
        StatusReason::KindAbsent => Err(subject.error("the cluster does not serve its kind")),
        StatusReason::Immutable(paths) => Ok(DryRunResult::Immutable(paths.clone())),
        StatusReason::NoDryRun => Ok(DryRunResult::Unpreviewable(said)),
        StatusReason::Denied => Ok(DryRunResult::Blocked(format!("denied: {said}"))),
        StatusReason::Forbidden => {
            let StatusError { verb, what, .. } = &*refused;
            let operation = subject.operation.id.clone();
            Err(ObserveError::Forbidden { operation, request: format!("{verb} {what}") })
        }
        // The server does not report a failed JSON Patch `test` as a conflict. Read the object to
        // see whether the version test failed.
        StatusReason::Invalid | StatusReason::Malformed | StatusReason::Other
            if is_json_patch(&subject.operation.action)
                && has_changed(observer, place, live).await? =>
        {
            Ok(DryRunResult::ObjectChanged)
        }
        StatusReason::Invalid | StatusReason::Malformed
            if let Some(definition) = &subject.definition
                && crd::is_changed_by_plan(observer, subject).await? =>
        {
            Ok(DryRunResult::AwaitsCrd(definition.id.clone()))
        }
        StatusReason::Invalid | StatusReason::Malformed => {
            // The server's wording for a missing required field.
            let lacks = live.is_some() && said.contains("Required value");
            let action = &subject.operation.action;
            let advice = if lacks { missing_field_hint(action).to_owned() } else { String::new() };
            let left = live.and_then(|live| leftover_default_hint(action, live, &refused.causes));
            let advice = left.unwrap_or(advice);
            Err(subject.error(&format!("the cluster refuses it: {said}{advice}")))
        }
        StatusReason::Other => {
            let status = refused.status;
            Err(subject.error(&format!("the cluster refuses it ({status}): {said}")))
        }
        StatusReason::Unauthorized | StatusReason::Busy | StatusReason::Expired => {
            Err(observer.redact_error(ApiError::Refused(refused)))
        }
    }
}

/// Explains how an operation can remove a required field, and how to avoid that.
fn missing_field_hint(action: &Action) -> &'static str {
    match action {
        Action::Apply(_) => {
            " (what an earlier apply set and this one leaves out is removed: give the whole object, or change parts of it by `patch`)"
        }
        Action::Patch(body) if matches!(body.patch, Patch::Merge(_)) => {
            " (a merge patch replaces the whole list: give every item in full, or change one with `operations`)"
        }
        Action::Patch(_)
        | Action::Delete(_)
        | Action::Stack(_)
        | Action::Module(_)
        | Action::Edit(_) => "",
    }
}

/// A hint for an old default that conflicts with a new setting, such as `rollingUpdate` after a
/// switch to `Recreate`. Server-side apply only removes fields that were applied.
fn leftover_default_hint(action: &Action, live: &Value, causes: &[StatusCause]) -> Option<String> {
    let Action::Apply(body) = action else { return None };
    let unasked = |cause: &StatusCause| {
        let field = ManagedFields::pointer(&format!(".{}", cause.field), live);
        let asked = field_path::sets_field(action, &field_path::from_pointer(&field, live), live);
        (!asked && live.pointer(field.as_str()).is_some()).then_some(field)
    };
    let forbidden = causes.iter().filter(|cause| cause.reason == "FieldValueForbidden");
    let field = forbidden.into_iter().find_map(unasked)?;
    let mut names: Vec<String> = field.segments().collect();
    let last = names.pop()?;
    let (parent, _) = field.as_str().rsplit_once('/')?;
    // A merge patch cannot change a single list item.
    let in_list = names.iter().any(|name| name.bytes().all(|digit| digit.is_ascii_digit()));
    let Some(Value::Object(asked)) = body.pointer(parent).filter(|_| !in_list) else {
        return Some(format!(
            " ({field} was set by default, and an `apply` does not remove it: remove it by a `patch`)"
        ));
    };
    let mut merge = asked.clone();
    merge.insert(last, Value::Null);
    let merge = names.into_iter().rev().fold(Value::Object(merge), |inner, name| {
        Value::Object([(name, inner)].into_iter().collect())
    });
    Some(format!(
        " ({field} was set by default, and an `apply` does not remove it: use `patch` with `merge: {merge}`)"
    ))
}

/// Whether the object's uid or version has changed since it was read.
pub(super) async fn has_changed(
    observer: &Observer,
    place: &ObjectRef,
    live: Option<&Value>,
) -> Result<bool, ObserveError> {
    let now = observer.read(place).await?;
    Ok(now.as_ref().and_then(ObjectVersion::from_object)
        != live.and_then(ObjectVersion::from_object))
}
