//! Classifies a live object as being in a change's `before` state, its `after` state, or neither.
//! Only the first permits a write.

use countersign_core::document::ids::{Digest, Pointer};
use countersign_manifest::document::effect::Change;
use countersign_target::values::digest;
use serde_json::Value;

use super::change_task::{ChangeTask, LastRead, Verb, last_write_time};
use super::compare;
use super::context::ClusterContext;
use crate::preview::{gitops_conflict, is_aggregated, prepare_handover};

/// What earlier apply attempts may have done.
#[derive(Clone, Copy, Debug)]
pub(super) struct EarlierAttempts {
    /// Whether there were any.
    pub(super) resumes: bool,
    /// Whether one of them started this change.
    pub(super) begun: bool,
    /// Whether one of them completed it. A later revert is then treated as deliberate.
    pub(super) done: bool,
}

impl EarlierAttempts {
    /// No earlier attempts.
    pub(super) const NONE: Self = Self { resumes: false, begun: false, done: false };
}

/// The state of a live object relative to a change.
#[derive(Debug)]
pub(super) enum LiveState {
    /// Unchanged since planning, so the change may be made.
    Before(LastRead),
    /// Already written by an earlier attempt.
    After(Option<Digest>),
    /// Deleted by an earlier attempt and still terminating.
    Terminating,
    /// Deleted for a replacement by an earlier attempt, and gone.
    DeletedForReplacement(LastRead),
    /// Deleted for a replacement by an earlier attempt, and still terminating.
    TerminatingForReplacement,
    /// Any other state, with a description.
    Drifted(String),
}

/// Classifies a live object relative to a change.
///
/// # Errors
/// A message if the object cannot be masked.
pub(super) fn classify_live_state(
    task: &ChangeTask<'_>,
    live: Option<&Value>,
    past: EarlierAttempts,
    context: ClusterContext<'_>,
) -> Result<LiveState, String> {
    let other = |words: &str| Ok(LiveState::Drifted(words.to_owned()));
    let lens = context.normalizer(task, live);
    let is_going = |live: &Value| live.pointer("/metadata/deletionTimestamp").is_some();
    if task.hook_succeeded && live.is_none_or(is_going) {
        return Ok(LiveState::After(None));
    }
    let Some(live) = live else {
        return Ok(match task.verb {
            // A hook that is gone may have failed, and what follows it must not be written then.
            Verb::Create | Verb::Replace
                if past.done && task.removes_itself() && task.operation.hook.is_none() =>
            {
                LiveState::After(None)
            }
            Verb::Create | Verb::Replace if past.done => {
                LiveState::Drifted("it was created by this apply, and is gone since".to_owned())
            }
            Verb::Create => LiveState::Before(LastRead::new(lens, None)),
            Verb::Delete if past.resumes => LiveState::After(None),
            Verb::Replace if past.begun => {
                LiveState::DeletedForReplacement(LastRead::new(lens, None))
            }
            Verb::Update | Verb::Delete | Verb::Replace => {
                LiveState::Drifted("it is gone".to_owned())
            }
        });
    };
    let seen = context.normalize_and_mask(task, &lens, live)?;
    let text = |pointer: &str| live.pointer(pointer).and_then(Value::as_str);
    let same_object = text("/metadata/uid") == task.change.guard.get("uid").map(String::as_str);
    let differs = if past.resumes { task.differing_paths(&seen) } else { Vec::new() };
    let grown = || past.begun && task.only_gained_fields(&seen);
    let after = || past.resumes && (differs.is_empty() || grown());
    if text("/metadata/deletionTimestamp").is_some() {
        return match task.verb {
            Verb::Delete if past.begun && same_object => Ok(LiveState::Terminating),
            Verb::Replace if past.begun && same_object => Ok(LiveState::TerminatingForReplacement),
            Verb::Create | Verb::Update | Verb::Delete | Verb::Replace => {
                other("it is being deleted")
            }
        };
    }
    match task.verb {
        Verb::Create if after() => return Ok(LiveState::After(digest(&seen))),
        Verb::Create if past.begun => {
            let shown = compare::format_paths(&differs);
            return other(&format!("it exists, and is not what was to be created, at {shown}"));
        }
        Verb::Create => return other("it exists, and was to be created"),
        Verb::Replace if !same_object && past.begun && after() => {
            return Ok(LiveState::After(digest(&seen)));
        }
        Verb::Update | Verb::Delete | Verb::Replace if !same_object => {
            return other("it was deleted and recreated after planning");
        }
        Verb::Update | Verb::Delete | Verb::Replace => {}
    }
    // After this plan changes a CRD, the same resource version may be served with new defaults.
    let changed = match task.is_same_version(live) {
        true => Vec::new(),
        false => drifted_paths(task, &seen),
    };
    if changed.is_empty() && past.done {
        return other("it was written by this apply, and is as it was before since");
    }
    if changed.is_empty() {
        // A GitOps owner may be named in fields that plans omit, and a patch raises no conflict.
        if let Some(why) = gitops_conflict(task.operation, live) {
            return Ok(LiveState::Drifted(why));
        }
        if let Some(why) = task.describe_conflict_drift(live) {
            return Ok(LiveState::Drifted(why));
        }
        let Change { before, after, .. } = task.change;
        let handover = prepare_handover(task.operation, live, before, after);
        return Ok(LiveState::Before(LastRead { handover, ..LastRead::new(lens, Some(live)) }));
    }
    if task.verb == Verb::Update && after() {
        return Ok(LiveState::After(digest(&seen)));
    }
    other(&format!("it is not what it was when planned, at {}", compare::format_paths(&changed)))
}

/// The paths that changed since planning. Ignores `apiVersion`, because the plan may introduce a
/// version that was not served then, and the aggregated rules of a ClusterRole.
fn drifted_paths(task: &ChangeTask<'_>, seen: &Value) -> Vec<Pointer> {
    let before = &*task.change.before;
    let was = before.get("apiVersion");
    let version = (was.is_some() && was != seen.get("apiVersion")).then_some("apiVersion");
    let rules = is_aggregated(seen).then_some("rules");
    if version.is_none() && rules.is_none() {
        return compare::differences(before, seen);
    }
    let mut seen = seen.clone();
    if let Some(members) = seen.as_object_mut() {
        for name in version.into_iter().chain(rules) {
            members.remove(name);
            members.extend(before.get(name).map(|value| (name.to_owned(), value.clone())));
        }
    }
    compare::differences(before, &seen)
}

/// The outcome of an unanswered write.
#[derive(Debug)]
pub(super) enum WriteOutcome {
    /// It took effect, with this result (`None` for a deletion).
    Applied(Option<Value>),
    /// The object still has the version that the request was for: no effect so far.
    Untouched,
    /// Another writer changed the object first, so the request can no longer take effect.
    Superseded,
    /// It took effect and was then reverted.
    Undone,
    /// The outcome cannot be determined.
    Unclear(String),
}

/// Infers the outcome of an unanswered write from the live object.
///
/// # Errors
/// A message if the object cannot be masked.
pub(super) fn infer_outcome(
    task: &ChangeTask<'_>,
    live: Option<&Value>,
    context: ClusterContext<'_>,
) -> Result<WriteOutcome, String> {
    let Some(known) = &task.last_read else {
        return Ok(WriteOutcome::Unclear("what was there before is not known".to_owned()));
    };
    let of = |object: &Value, member: &str| object.get("metadata")?.get(member).cloned();
    let was = known.version.as_ref();
    let keeps = |member: &str| {
        let (was, is) = (was.and_then(|was| of(was, member)), live.and_then(|is| of(is, member)));
        was.is_some() && was == is
    };
    match (live, task.deletes()) {
        (None, true) => Ok(WriteOutcome::Applied(None)),
        (None, false) if was.is_none() => Ok(WriteOutcome::Untouched),
        (None, false) => Ok(WriteOutcome::Unclear("it is gone".to_owned())),
        (Some(_), _) if keeps("uid") && keeps("resourceVersion") => Ok(WriteOutcome::Untouched),
        (Some(live), true) => {
            let going = of(live, "deletionTimestamp").is_some();
            Ok(match keeps("uid") {
                true if going => WriteOutcome::Applied(None),
                true => WriteOutcome::Superseded,
                // Either this request or the client that recreated the object deleted it.
                false => WriteOutcome::Unclear("another object has its name now".to_owned()),
            })
        }
        (Some(live), false) => {
            if was.is_some() && !keeps("uid") {
                return Ok(WriteOutcome::Unclear("another object has its name now".to_owned()));
            }
            let seen = context.normalize_and_mask(task, &known.lens, live)?;
            if task.differing_paths(&seen).is_empty() {
                return Ok(WriteOutcome::Applied(Some(seen)));
            }
            if was.is_some() && drifted_paths(task, &seen).is_empty() {
                let counted = keeps("generation") && task.bumps_generation();
                return Ok(match (&known.last_write_time, last_write_time(live)) {
                    _ if counted => WriteOutcome::Superseded,
                    (then, Some(now)) if then.as_ref().is_none_or(|then| *then < now) => {
                        WriteOutcome::Undone
                    }
                    // A patch that only removes fields leaves no timestamp.
                    (Some(then), Some(now)) if *then == now && !task.is_patch() => {
                        WriteOutcome::Superseded
                    }
                    _ => WriteOutcome::Unclear(
                        "it is as it was, and somebody else has changed it meanwhile".to_owned(),
                    ),
                });
            }
            Ok(match task.only_gained_fields(&seen) {
                true => WriteOutcome::Applied(Some(seen)),
                false => WriteOutcome::Unclear(
                    "it has neither its earlier state nor the planned one".to_owned(),
                ),
            })
        }
    }
}
