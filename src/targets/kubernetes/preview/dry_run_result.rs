//! Interprets the response to a dry run.

use serde_json::Value;

use super::crd;
use super::error::ObserveError;
use super::field_path;
use super::observer::Observer;
use super::request::{NOT_PRESENT, Version};
use super::resolve::Subject;
use crate::document::ids::{Pointer, ResourceId};
use crate::document::operation::{Action, Patch};
use crate::targets::kubernetes::client::{Answer, Cause, Failure, Managed, Place, Reason, Refused};

/// The outcome of a dry run.
#[derive(Debug)]
pub(super) enum Asked {
    /// The server accepted the request.
    Result {
        /// The resulting object, or the response body for a deletion.
        object: Value,
        /// The server's warnings, not redacted yet.
        warnings: Vec<String>,
    },
    /// The object changed after it was read.
    Moved,
    /// Other managers own fields: pairs of field, in the server's notation, and manager.
    Conflict(Vec<(String, String)>),
    /// Fields that cannot be changed.
    Immutable(Vec<Pointer>),
    /// It would be refused.
    Blocked(String),
    /// The cluster cannot preview it.
    Unpreviewable(String),
    /// It is invalid under the current CRD, which the plan changes.
    Redefined(ResourceId),
}

/// Interprets a response.
///
/// # Errors
/// An operation error if the request is to blame, otherwise the failure itself.
pub(super) async fn meaning(
    observer: &Observer,
    subject: &Subject,
    place: &Place,
    live: Option<&Value>,
    answer: Result<Answer, Failure>,
) -> Result<Asked, ObserveError> {
    let refused = match answer {
        Ok(Answer { object, warnings }) => return Ok(Asked::Result { object, warnings }),
        Err(Failure::Refused(refused)) => refused,
        Err(failure @ Failure::Unanswered(_)) => return Err(observer.failed(failure)),
    };
    let said = observer.vault().filter(&refused.message);
    let of_operation = |message: String| ObserveError::Operation {
        operation: subject.operation.id.clone(),
        message: format!("{}: {message}", subject.words()),
    };
    match &refused.reason {
        Reason::Conflict(fields) => Ok(Asked::Conflict(fields.clone())),
        Reason::Changed | Reason::OtherObject | Reason::Exists => Ok(Asked::Moved),
        Reason::Absent if live.is_some() => Ok(Asked::Moved),
        Reason::Absent => Err(of_operation(NOT_PRESENT.to_owned())),
        Reason::NamespaceAbsent => {
            Err(of_operation(format!("namespace {} is not there", place.namespace)))
        }
        Reason::NamespaceEnding => {
            Ok(Asked::Blocked(format!("namespace {} is being deleted", place.namespace)))
        }
        Reason::KindAbsent => Err(of_operation("the cluster does not serve its kind".to_owned())),
        Reason::Immutable(paths) => Ok(Asked::Immutable(paths.clone())),
        Reason::NoDryRun => Ok(Asked::Unpreviewable(said)),
        Reason::Denied => Ok(Asked::Blocked(format!("denied: {said}"))),
        Reason::Forbidden => {
            let Refused { verb, what, .. } = &*refused;
            let operation = subject.operation.id.clone();
            Err(ObserveError::Forbidden { operation, request: format!("{verb} {what}") })
        }
        // The server does not report a failed JSON Patch `test` as a conflict. Read the object to
        // see whether the version test failed.
        Reason::Invalid | Reason::Malformed | Reason::Other
            if is_json_patch(&subject.operation.action) && moved(observer, place, live).await? =>
        {
            Ok(Asked::Moved)
        }
        Reason::Invalid | Reason::Malformed
            if let Some(definition) = &subject.definition
                && crd::changes(observer, subject).await? =>
        {
            Ok(Asked::Redefined(definition.id.clone()))
        }
        Reason::Invalid | Reason::Malformed => {
            // The server's wording for a missing required field.
            let lacks = live.is_some() && said.contains("Required value");
            let action = &subject.operation.action;
            let advice = if lacks { lacking(action).to_owned() } else { String::new() };
            let left = live.and_then(|live| left_over(action, live, &refused.causes));
            let advice = left.unwrap_or(advice);
            Err(of_operation(format!("the cluster refuses it: {said}{advice}")))
        }
        Reason::Other => {
            let status = refused.status;
            Err(of_operation(format!("the cluster refuses it ({status}): {said}")))
        }
        Reason::Unauthorized | Reason::Busy | Reason::Expired => {
            Err(observer.failed(Failure::Refused(refused)))
        }
    }
}

/// Explains how an operation can remove a required field, and how to avoid that.
fn lacking(action: &Action) -> &'static str {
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
fn left_over(action: &Action, live: &Value, causes: &[Cause]) -> Option<String> {
    let Action::Apply(body) = action else { return None };
    let unasked = |cause: &Cause| {
        let field = Managed::pointer(&format!(".{}", cause.field), live);
        let asked = field_path::sets(action, &field_path::steps(&field, live), live);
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

fn is_json_patch(action: &Action) -> bool {
    match action {
        Action::Patch(body) => matches!(body.patch, Patch::Operations(_)),
        Action::Apply(_)
        | Action::Delete(_)
        | Action::Stack(_)
        | Action::Module(_)
        | Action::Edit(_) => false,
    }
}

/// Whether the object's uid or version has changed since it was read.
pub(super) async fn moved(
    observer: &Observer,
    place: &Place,
    live: Option<&Value>,
) -> Result<bool, ObserveError> {
    let now = observer.read(place).await?;
    Ok(now.as_ref().and_then(Version::of) != live.and_then(Version::of))
}
