//! Previews one operation with server-side dry runs. Each response becomes a change, a reason why
//! the change is blocked, or an operation error. Success is never assumed.

use std::sync::Arc;

use countersign_core::document::ids::Pointer;
use countersign_gate::observe::TargetError as _;
use countersign_manifest::document::effect::{Because, Preview, PreviewState};
use countersign_manifest::document::operation::{Action, Consent, Propagation};
use countersign_remote::kubernetes::{ObjectRef, ObjectRequest};
use countersign_risk::objects::observed::ObservedChange;
use serde_json::Value;

use super::dry_run_result::{self, DryRunResult};
use super::error::ObserveError;
use super::observer::Observer;
use super::preview_builder::{self, PreviewBuilder, masker_for, plain_change, plain_preview};
use super::request::{self, NOT_PRESENT};
use super::resolve::{Deferral, ResolvedOperation};
use super::{crd, kubectl, permissions, replacement_preview};

/// How many times a concurrently modified object is read again.
const MAX_REREADS: usize = 4;

/// The result of one attempt.
enum PreviewAttempt {
    Done(Box<ObservedChange>),
    /// The object changed after it was read.
    ObjectChanged,
}

impl From<ObservedChange> for PreviewAttempt {
    fn from(change: ObservedChange) -> Self {
        Self::Done(Box::new(change))
    }
}

/// Previews an operation on the object that was read. If the object changes concurrently, it is
/// read again, and eventually reported as unstable.
///
/// # Errors
/// [`ObserveError`].
pub(super) async fn preview(
    observer: &Observer,
    subject: &ResolvedOperation,
    place: &ObjectRef,
    mut live: Option<Value>,
) -> Result<ObservedChange, ObserveError> {
    if let Some(because) = subject.external_writers.no_dry_run_reason.clone() {
        let preview = plain_preview(PreviewState::Unpreviewable, because);
        return PreviewBuilder::new(observer, subject, place, live.as_ref())?
            .without_result(preview);
    }
    for _ in 0..=MAX_REREADS {
        match attempt_preview(&PreviewBuilder::new(observer, subject, place, live.as_ref())?)
            .await?
        {
            PreviewAttempt::Done(change) => return Ok(*change),
            PreviewAttempt::ObjectChanged => live = observer.read(place).await?,
        }
    }
    let because = "unstable: the object changes faster than it can be read";
    PreviewBuilder::new(observer, subject, place, live.as_ref())?.blocked(because)
}

/// Builds the change from the request alone, for an object that cannot have a dry run yet.
///
/// # Errors
/// [`ObserveError::Operation`].
pub(super) fn preview_deferred(
    observer: &Observer,
    subject: &ResolvedOperation,
    deferral: &Deferral,
    live: Option<&Value>,
) -> Result<ObservedChange, ObserveError> {
    let preview = Preview {
        state: PreviewState::Deferred,
        because: deferral.because.clone(),
        by: deferral.by.to_string(),
    };
    check_against_crd(subject)?;
    if let (Some(older), Some(live)) = (&deferral.older, live) {
        return PreviewBuilder::new(observer, subject, older, Some(live))?.without_result(preview);
    }
    let action = &subject.operation.action;
    let Action::Apply(body) = action else { return Err(subject.error(NOT_PRESENT)) };
    let after = masker_for(observer, subject, &Value::Null).mask(body.clone());
    let after = after.map_err(|message| subject.error(&message))?;
    Ok(plain_change(subject, Arc::default(), after, preview))
}

/// Validates an object against the CRD that the plan applies.
///
/// # Errors
/// [`ObserveError::Operation`].
fn check_against_crd(subject: &ResolvedOperation) -> Result<(), ObserveError> {
    let (Some(definition), Action::Apply(body)) = (&subject.definition, &subject.operation.action)
    else {
        return Ok(());
    };
    crd::describe_violation(definition, body).map_or(Ok(()), |why| Err(subject.error(&why)))
}

async fn attempt_preview(builder: &PreviewBuilder<'_>) -> Result<PreviewAttempt, ObserveError> {
    let needs_one = matches!(builder.action(), Action::Patch(_) | Action::Delete(_));
    if builder.live.is_none() && needs_one {
        return Err(builder.subject.error(NOT_PRESENT));
    }
    let ending = |live: &Value| live.pointer("/metadata/deletionTimestamp").is_some();
    if builder.live.is_some_and(ending) {
        return Ok(builder.blocked("the object is being deleted already")?.into());
    }
    let operation = &builder.subject.operation;
    if builder.live.is_some() && operation.hook.is_some() && operation.replace == Consent::Allowed {
        // A hook runs by being created.
        let hook = Pointer::default().join("metadata").join("annotations").join("helm.sh/hook");
        return handle_immutable_fields(builder, &[hook]).await;
    }
    let (answer, taken) = dry_run_with_conflicts(builder).await?;
    if let Some(round) = preview_without_dropped_fields(builder, &answer, &taken).await? {
        return Ok(round);
    }
    let answer = answer?;
    if let DryRunResult::Immutable(paths) = &answer {
        return handle_immutable_fields(builder, paths).await;
    }
    let DryRunResult::Accepted { object, mut warnings } = answer else {
        return handle_rejection(builder, answer);
    };
    if builder.live.is_some() {
        return Ok(builder.with_result(&object, None, &taken, &warnings)?.into());
    }
    let answer = dry_run_operation(builder, !taken.is_empty()).await?;
    let DryRunResult::Accepted { object: again, warnings: more } = answer else {
        return handle_rejection(builder, answer);
    };
    warnings.extend(more);
    Ok(builder.with_result(&object, Some(&again), &taken, &warnings)?.into())
}

/// Fields of other managers that an operation changes, each with its manager.
type FieldConflicts = Vec<(String, String)>;

/// Sends the dry run, repeating it with force if there are conflicts. Also returns the conflicts.
async fn dry_run_with_conflicts(
    builder: &PreviewBuilder<'_>,
) -> Result<(Result<DryRunResult, ObserveError>, FieldConflicts), ObserveError> {
    match dry_run_operation(builder, false).await {
        Ok(DryRunResult::Conflict(fields)) => Ok((dry_run_operation(builder, true).await, fields)),
        Err(error) if !error.is_operation_error() => Err(error),
        answer @ (Ok(_) | Err(_)) => Ok((answer, Vec::new())),
    }
}

/// Previews the change without any fields that only `kubectl` applied and the manifest now omits.
/// Also tried after a rejection, which those leftover fields may have caused.
async fn preview_without_dropped_fields(
    builder: &PreviewBuilder<'_>,
    answer: &Result<DryRunResult, ObserveError>,
    taken: &[(String, String)],
) -> Result<Option<PreviewAttempt>, ObserveError> {
    let result = match answer {
        Ok(DryRunResult::Accepted { object, .. }) => Some(object),
        Err(error) if error.is_operation_error() => None,
        Ok(_) | Err(_) => return Ok(None),
    };
    let (operation, Some(live)) = (&*builder.subject.operation, builder.live) else {
        return Ok(None);
    };
    let Some(operations) = kubectl::patch_without_dropped_fields(operation, live, result) else {
        return Ok(None);
    };
    let call = request::json_patch_request(builder.place, live, operations);
    let (object, warnings) = match send_dry_run(builder, call).await {
        Ok(DryRunResult::Accepted { object, warnings }) => (object, warnings),
        Ok(DryRunResult::ObjectChanged) => return Ok(Some(PreviewAttempt::ObjectChanged)),
        Err(error) if !error.is_operation_error() => return Err(error),
        // The server does not report a failed `test` as a conflict.
        Err(_)
            if dry_run_result::has_changed(builder.observer, builder.place, Some(live)).await? =>
        {
            return Ok(Some(PreviewAttempt::ObjectChanged));
        }
        // The dropped fields cannot be removed, so they stay.
        Ok(_) | Err(_) => return Ok(None),
    };
    let change = builder.with_result(&object, None, taken, &warnings)?;
    let handed = kubectl::prepare_handover(operation, live, &change.before, &change.after);
    Ok(handed.map(|_| change.into()))
}

/// Builds and sends the operation's dry run.
async fn dry_run_operation(
    builder: &PreviewBuilder<'_>,
    force: bool,
) -> Result<DryRunResult, ObserveError> {
    let vault = builder.observer.vault();
    let call =
        request::operation_request(builder.action(), builder.place, builder.live, force, vault);
    send_dry_run(builder, call).await
}

async fn send_dry_run(
    builder: &PreviewBuilder<'_>,
    call: Result<ObjectRequest, String>,
) -> Result<DryRunResult, ObserveError> {
    let PreviewBuilder { observer, subject, place, live, .. } = *builder;
    let call = call.map_err(|message| subject.error(&message))?;
    let answer = observer.cluster().dry_run().send(call).await;
    dry_run_result::interpret(observer, subject, place, live, answer).await
}

/// Handles a dry run that returned no object.
fn handle_rejection(
    builder: &PreviewBuilder<'_>,
    answer: DryRunResult,
) -> Result<PreviewAttempt, ObserveError> {
    let change = match answer {
        DryRunResult::ObjectChanged => return Ok(PreviewAttempt::ObjectChanged),
        DryRunResult::Blocked(because) => builder.blocked(&because)?,
        DryRunResult::Unpreviewable(because) => {
            builder.without_result(plain_preview(PreviewState::Unpreviewable, because))?
        }
        DryRunResult::AwaitsCrd(by) => {
            check_against_crd(builder.subject)?;
            builder.without_result(Preview {
                state: PreviewState::Deferred,
                because: Because::Kind,
                by: by.to_string(),
            })?
        }
        // A forced request has no conflicts, and one that passed once changes no immutable fields.
        DryRunResult::Accepted { .. } | DryRunResult::Immutable(_) | DryRunResult::Conflict(_) => {
            builder.blocked("unstable: two dry runs gave two answers")?
        }
    };
    Ok(change.into())
}

/// Handles a change to immutable fields by replacing the object, if that is allowed.
async fn handle_immutable_fields(
    builder: &PreviewBuilder<'_>,
    paths: &[Pointer],
) -> Result<PreviewAttempt, ObserveError> {
    let paths = preview_builder::immutable_paths(paths);
    let replaceable = matches!(builder.action(), Action::Apply(_));
    let (Consent::Allowed, Some(live), true) =
        (builder.subject.operation.replace, builder.live, replaceable)
    else {
        let lacks = match replaceable {
            true => "the operation lacks `replace: allowed`",
            false => "only an `apply` can replace the object",
        };
        let because = format!("immutable: {}; {lacks}", preview_builder::format_paths(&paths));
        let change = builder.blocked(&because)?;
        return Ok(ObservedChange { replace_paths: paths, ..change }.into());
    };
    if let Some(because) = builder.force_required_reason(&[]) {
        return Ok(builder.blocked(&because)?.into());
    }
    let call = request::delete_request(builder.place, live, Propagation::Foreground);
    let answer = send_dry_run(builder, call).await?;
    if !matches!(answer, DryRunResult::Accepted { .. }) {
        return handle_rejection(builder, answer);
    }
    // A user who may delete but not create would lose the object.
    let create = permissions::for_object("create", builder.place);
    permissions::require(builder.observer, vec![create]).await?;
    let preview = Preview {
        state: PreviewState::Deferred,
        because: Because::Replacement,
        by: builder.subject.resource.id().to_string(),
    };
    let change = replacement_preview::preview_replacement(builder, preview).await?;
    Ok(ObservedChange { replace_paths: paths, ..change }.into())
}
