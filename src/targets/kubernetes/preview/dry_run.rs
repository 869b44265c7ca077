//! Previews one operation with server-side dry runs. Each response becomes a change, a reason why
//! the change is blocked, or an operation error. Success is never assumed.

use std::sync::Arc;

use serde_json::Value;

use super::crd;
use super::dry_run_result::{self, Asked};
use super::error::ObserveError;
use super::kubectl;
use super::observer::Observer;
use super::permissions;
use super::preview_builder::{self, Scene, change, masked, plain, refuse};
use super::replacement_preview;
use super::request::{self, NOT_PRESENT};
use super::resolve::{Deferral, Subject};
use crate::document::effect::{Because, Preview, PreviewState};
use crate::document::ids::Pointer;
use crate::document::operation::{Action, Consent, Propagation};
use crate::objects::observed::ObservedChange;
use crate::target::TargetError as _;
use crate::targets::kubernetes::client::{Call, Place};

/// How many times a concurrently modified object is read again.
const AGAIN: usize = 4;

/// The result of one attempt.
enum Round {
    Settled(Box<ObservedChange>),
    /// The object changed after it was read.
    Moved,
}

impl From<ObservedChange> for Round {
    fn from(change: ObservedChange) -> Self {
        Self::Settled(Box::new(change))
    }
}

/// Previews an operation on the object that was read. If the object changes concurrently, it is
/// read again, and eventually reported as unstable.
///
/// # Errors
/// [`ObserveError`].
pub(super) async fn preview(
    observer: &Observer,
    subject: &Subject,
    place: &Place,
    mut live: Option<Value>,
) -> Result<ObservedChange, ObserveError> {
    if let Some(because) = subject.aside.elsewhere.clone() {
        let preview = Preview { because: because.into(), ..plain(PreviewState::Unpreviewable) };
        return Scene::of(observer, subject, place, live.as_ref())?.without_result(preview);
    }
    for _ in 0..=AGAIN {
        match round(&Scene::of(observer, subject, place, live.as_ref())?).await? {
            Round::Settled(change) => return Ok(*change),
            Round::Moved => live = observer.read(place).await?,
        }
    }
    let because = "unstable: the object changes faster than it can be read";
    Scene::of(observer, subject, place, live.as_ref())?.blocked(because)
}

/// Builds the change from the request alone, for an object that cannot have a dry run yet.
///
/// # Errors
/// [`ObserveError::Operation`].
pub(super) fn deferred(
    observer: &Observer,
    subject: &Subject,
    deferral: &Deferral,
    live: Option<&Value>,
) -> Result<ObservedChange, ObserveError> {
    let preview = Preview {
        state: PreviewState::Deferred,
        because: deferral.because.clone(),
        by: deferral.by.to_string(),
    };
    defined(subject)?;
    if let (Some(older), Some(live)) = (&deferral.older, live) {
        return Scene::of(observer, subject, older, Some(live))?.without_result(preview);
    }
    let action = &subject.operation.action;
    let Action::Apply(body) = action else { return Err(refuse(subject, NOT_PRESENT)) };
    let after = masked(observer, subject, body.clone())?;
    Ok(change(subject, Arc::default(), after, preview))
}

/// Validates an object against the CRD that the plan applies.
///
/// # Errors
/// [`ObserveError::Operation`].
fn defined(subject: &Subject) -> Result<(), ObserveError> {
    let (Some(definition), Action::Apply(body)) = (&subject.definition, &subject.operation.action)
    else {
        return Ok(());
    };
    crd::mismatch(definition, body).map_or(Ok(()), |why| Err(refuse(subject, &why)))
}

async fn round(scene: &Scene<'_>) -> Result<Round, ObserveError> {
    let needs_one = matches!(scene.action(), Action::Patch(_) | Action::Delete(_));
    if scene.live.is_none() && needs_one {
        return Err(refuse(scene.subject, NOT_PRESENT));
    }
    let ending = |live: &Value| live.pointer("/metadata/deletionTimestamp").is_some();
    if scene.live.is_some_and(ending) {
        return Ok(scene.blocked("the object is being deleted already")?.into());
    }
    let (answer, taken) = evaluate(scene).await?;
    if let Some(round) = without_dropped(scene, &answer, &taken).await? {
        return Ok(round);
    }
    let (object, mut warnings) = match answer? {
        Asked::Result { object, warnings } => (object, warnings),
        Asked::Immutable(paths) => return immutable(scene, &paths).await,
        other @ (Asked::Moved
        | Asked::Blocked(_)
        | Asked::Redefined(_)
        | Asked::Unpreviewable(_)
        | Asked::Conflict(_)) => return refused(scene, other),
    };
    if scene.live.is_some() {
        return Ok(scene.result(&object, None, &taken, &warnings)?.into());
    }
    match ask(scene, !taken.is_empty()).await? {
        Asked::Result { object: again, warnings: more } => {
            warnings.extend(more);
            Ok(scene.result(&object, Some(&again), &taken, &warnings)?.into())
        }
        other @ (Asked::Moved
        | Asked::Blocked(_)
        | Asked::Redefined(_)
        | Asked::Unpreviewable(_)
        | Asked::Immutable(_)
        | Asked::Conflict(_)) => refused(scene, other),
    }
}

/// Fields of other managers that an operation changes, each with its manager.
type Taken = Vec<(String, String)>;

/// Sends the dry run, repeating it with force if there are conflicts. Also returns the conflicts.
async fn evaluate(scene: &Scene<'_>) -> Result<(Result<Asked, ObserveError>, Taken), ObserveError> {
    match ask(scene, false).await {
        Ok(Asked::Conflict(fields)) => Ok((ask(scene, true).await, fields)),
        Err(error) if !error.is_of_an_operation() => Err(error),
        answer @ (Ok(_) | Err(_)) => Ok((answer, Vec::new())),
    }
}

/// Previews the change without any fields that only `kubectl` applied and the manifest now omits.
/// Also tried after a rejection, which those leftover fields may have caused.
async fn without_dropped(
    scene: &Scene<'_>,
    answer: &Result<Asked, ObserveError>,
    taken: &[(String, String)],
) -> Result<Option<Round>, ObserveError> {
    let result = match answer {
        Ok(Asked::Result { object, .. }) => Some(object),
        Err(error) if error.is_of_an_operation() => None,
        Ok(_) | Err(_) => return Ok(None),
    };
    let (action, Some(live)) = (scene.action(), scene.live) else { return Ok(None) };
    let Some(operations) = kubectl::without_dropped(action, live, result) else { return Ok(None) };
    let call = request::patched(scene.place, live, operations);
    let (object, warnings) = match asked(scene, call).await {
        Ok(Asked::Result { object, warnings }) => (object, warnings),
        Ok(Asked::Moved) => return Ok(Some(Round::Moved)),
        Err(error) if !error.is_of_an_operation() => return Err(error),
        // The server does not report a failed `test` as a conflict.
        Err(_) if dry_run_result::moved(scene.observer, scene.place, Some(live)).await? => {
            return Ok(Some(Round::Moved));
        }
        // The dropped fields cannot be removed, so they stay.
        Ok(_) | Err(_) => return Ok(None),
    };
    let change = scene.result(&object, None, taken, &warnings)?;
    let handed = kubectl::handover(action, live, &change.before, &change.after);
    Ok(handed.map(|_| change.into()))
}

/// Builds and sends the operation's dry run.
async fn ask(scene: &Scene<'_>, force: bool) -> Result<Asked, ObserveError> {
    let vault = scene.observer.vault();
    let call = request::call(scene.action(), scene.place, scene.live, force, vault);
    asked(scene, call).await
}

async fn asked(scene: &Scene<'_>, call: Result<Call, String>) -> Result<Asked, ObserveError> {
    let Scene { observer, subject, place, live, .. } = *scene;
    let call = call.map_err(|message| refuse(subject, &message))?;
    let answer = observer.cluster().dry_run().ask(call).await;
    dry_run_result::meaning(observer, subject, place, live, answer).await
}

/// Handles a dry run that returned no object.
fn refused(scene: &Scene<'_>, answer: Asked) -> Result<Round, ObserveError> {
    let change = match answer {
        Asked::Moved => return Ok(Round::Moved),
        Asked::Blocked(because) => scene.blocked(&because)?,
        Asked::Unpreviewable(because) => scene.without_result(Preview {
            because: because.into(),
            ..plain(PreviewState::Unpreviewable)
        })?,
        Asked::Redefined(by) => {
            defined(scene.subject)?;
            scene.without_result(Preview {
                state: PreviewState::Deferred,
                because: Because::Kind,
                by: by.to_string(),
            })?
        }
        // A forced request has no conflicts, and one that passed once changes no immutable fields.
        Asked::Result { .. } | Asked::Immutable(_) | Asked::Conflict(_) => {
            scene.blocked("unstable: two dry runs gave two answers")?
        }
    };
    Ok(change.into())
}

/// Handles a change to immutable fields by replacing the object, if that is allowed.
async fn immutable(scene: &Scene<'_>, paths: &[Pointer]) -> Result<Round, ObserveError> {
    let paths = preview_builder::fixed(paths);
    let replaceable = matches!(scene.action(), Action::Apply(_));
    let (Consent::Allowed, Some(live), true) =
        (scene.subject.operation.replace, scene.live, replaceable)
    else {
        let lacks = match replaceable {
            true => "the operation lacks `replace: allowed`",
            false => "only an `apply` can replace the object",
        };
        let because = format!("immutable: {}; {lacks}", preview_builder::named(&paths));
        let change = scene.blocked(&because)?;
        return Ok(ObservedChange { replace_paths: paths, ..change }.into());
    };
    if let Some(because) = scene.obstacle(&[]) {
        return Ok(scene.blocked(&because)?.into());
    }
    let call = request::deletion(scene.place, live, Propagation::Foreground);
    match asked(scene, call).await? {
        Asked::Result { .. } => {}
        other @ (Asked::Moved
        | Asked::Blocked(_)
        | Asked::Redefined(_)
        | Asked::Unpreviewable(_)
        | Asked::Immutable(_)
        | Asked::Conflict(_)) => return refused(scene, other),
    }
    // A user who may delete but not create would lose the object.
    permissions::check_creation(scene.observer, scene.place).await?;
    let preview = Preview {
        because: Because::Replacement,
        by: scene.subject.resource.id().to_string(),
        ..plain(PreviewState::Deferred)
    };
    let change = replacement_preview::change(scene, preview).await?;
    Ok(ObservedChange { replace_paths: paths, ..change }.into())
}
