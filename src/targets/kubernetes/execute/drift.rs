//! Classifies a live object as being in a change's `before` state, its `after` state, or neither.
//! Only the first permits a write.

use serde_json::Value;

use super::change_task::{ChangeTask, Known, Verb, ours};
use super::compare;
use super::context::ClusterContext;
use crate::document::effect::Change;
use crate::document::ids::{Digest, Pointer};
use crate::targets::kubernetes::preview::{handover, is_aggregated, kept};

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
pub(super) enum Standing {
    /// Unchanged since planning, so the change may be made.
    Before(Known),
    /// Already written by an earlier attempt.
    After(Option<Digest>),
    /// Deleted by an earlier attempt and still terminating.
    Going,
    /// Deleted for a replacement by an earlier attempt, and gone.
    Cleared(Known),
    /// Deleted for a replacement by an earlier attempt, and still terminating.
    Clearing,
    /// Any other state, with a description.
    Other(String),
}

/// Classifies a live object relative to a change.
///
/// # Errors
/// A message if the object cannot be masked.
pub(super) fn judge(
    task: &ChangeTask<'_>,
    live: Option<&Value>,
    past: EarlierAttempts,
    context: ClusterContext<'_>,
) -> Result<Standing, String> {
    let other = |words: &str| Ok(Standing::Other(words.to_owned()));
    let lens = context.lens(task, live);
    let Some(live) = live else {
        return Ok(match task.verb {
            Verb::Create | Verb::Replace if past.done && task.removes_itself() => {
                Standing::After(None)
            }
            Verb::Create | Verb::Replace if past.done => {
                Standing::Other("it was created by this apply, and is gone since".to_owned())
            }
            Verb::Create => Standing::Before(Known::of(lens, None)),
            Verb::Delete if past.resumes => Standing::After(None),
            Verb::Replace if past.begun => Standing::Cleared(Known::of(lens, None)),
            Verb::Update | Verb::Delete | Verb::Replace => Standing::Other("it is gone".to_owned()),
        });
    };
    let seen = context.seen(task, &lens, live)?;
    let text = |pointer: &str| live.pointer(pointer).and_then(Value::as_str);
    let same_object = text("/metadata/uid") == task.change.guard.get("uid").map(String::as_str);
    let differs = if past.resumes { task.differs(&seen) } else { Vec::new() };
    let grown = || past.begun && task.has_grown(&seen);
    let after = || past.resumes && (differs.is_empty() || grown());
    if text("/metadata/deletionTimestamp").is_some() {
        return match task.verb {
            Verb::Delete if past.begun && same_object => Ok(Standing::Going),
            Verb::Replace if past.begun && same_object => Ok(Standing::Clearing),
            Verb::Create | Verb::Update | Verb::Delete | Verb::Replace => {
                other("it is being deleted")
            }
        };
    }
    match task.verb {
        Verb::Create if after() => return Ok(Standing::After(compare::digest(&seen))),
        Verb::Create if past.begun => {
            let shown = compare::shown(&differs);
            return other(&format!("it exists, and is not what was to be created, at {shown}"));
        }
        Verb::Create => return other("it exists, and was to be created"),
        Verb::Replace if !same_object && past.begun && after() => {
            return Ok(Standing::After(compare::digest(&seen)));
        }
        Verb::Update | Verb::Delete | Verb::Replace if !same_object => {
            return other("it was deleted and recreated after planning");
        }
        Verb::Update | Verb::Delete | Verb::Replace => {}
    }
    // After this plan changes a CRD, the same resource version may be served with new defaults.
    let changed = match task.is_same_version(live) {
        true => Vec::new(),
        false => since_planned(task, &seen),
    };
    if changed.is_empty() && past.done {
        return other("it was written by this apply, and is as it was before since");
    }
    if changed.is_empty() {
        // A GitOps owner may be named in fields that plans omit, and a patch raises no conflict.
        if let Some(why) = kept(task.operation, live) {
            return Ok(Standing::Other(why));
        }
        if let Some(why) = task.takes_otherwise(live) {
            return Ok(Standing::Other(why));
        }
        let Change { before, after, .. } = task.change;
        let handover = handover(&task.operation.action, live, before, after);
        return Ok(Standing::Before(Known { handover, ..Known::of(lens, Some(live)) }));
    }
    if task.verb == Verb::Update && after() {
        return Ok(Standing::After(compare::digest(&seen)));
    }
    other(&format!("it is not what it was when planned, at {}", compare::shown(&changed)))
}

/// The paths that changed since planning. Ignores `apiVersion`, because the plan may introduce a
/// version that was not served then, and the aggregated rules of a ClusterRole.
fn since_planned(task: &ChangeTask<'_>, seen: &Value) -> Vec<Pointer> {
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
pub(super) enum Fate {
    /// It took effect, with this result (`None` for a deletion).
    Landed(Option<Value>),
    /// The object still has the version that the request was for: no effect so far.
    Untouched,
    /// Another writer changed the object first, so the request can no longer take effect.
    Barred,
    /// It took effect and was then reverted.
    Undone,
    /// The outcome cannot be determined.
    Unclear(String),
}

/// Infers the outcome of an unanswered write from the live object.
///
/// # Errors
/// A message if the object cannot be masked.
pub(super) fn fate(
    task: &ChangeTask<'_>,
    live: Option<&Value>,
    context: ClusterContext<'_>,
) -> Result<Fate, String> {
    let Some(known) = &task.known else {
        return Ok(Fate::Unclear("what was there before is not known".to_owned()));
    };
    let of = |object: &Value, member: &str| object.get("metadata")?.get(member).cloned();
    let was = known.version.as_ref();
    let keeps = |member: &str| {
        let (was, is) = (was.and_then(|was| of(was, member)), live.and_then(|is| of(is, member)));
        was.is_some() && was == is
    };
    match (live, task.deletes()) {
        (None, true) => Ok(Fate::Landed(None)),
        (None, false) if was.is_none() => Ok(Fate::Untouched),
        (None, false) => Ok(Fate::Unclear("it is gone".to_owned())),
        (Some(_), _) if keeps("uid") && keeps("resourceVersion") => Ok(Fate::Untouched),
        (Some(live), true) => {
            let going = of(live, "deletionTimestamp").is_some();
            Ok(match keeps("uid") {
                true if going => Fate::Landed(None),
                true => Fate::Barred,
                // Either this request or the client that recreated the object deleted it.
                false => Fate::Unclear("another object has its name now".to_owned()),
            })
        }
        (Some(live), false) => {
            if was.is_some() && !keeps("uid") {
                return Ok(Fate::Unclear("another object has its name now".to_owned()));
            }
            let seen = context.seen(task, &known.lens, live)?;
            if task.differs(&seen).is_empty() {
                return Ok(Fate::Landed(Some(seen)));
            }
            if was.is_some() && since_planned(task, &seen).is_empty() {
                let counted = keeps("generation") && task.is_counted();
                return Ok(match (&known.ours, ours(live)) {
                    _ if counted => Fate::Barred,
                    (then, Some(now)) if then.as_ref().is_none_or(|then| *then < now) => {
                        Fate::Undone
                    }
                    // A patch that only removes fields leaves no timestamp.
                    (Some(then), Some(now)) if *then == now && !task.is_patch() => Fate::Barred,
                    _ => Fate::Unclear(
                        "it is as it was, and somebody else has changed it meanwhile".to_owned(),
                    ),
                });
            }
            Ok(match task.has_grown(&seen) {
                true => Fate::Landed(Some(seen)),
                false => {
                    Fate::Unclear("it has neither its earlier state nor the planned one".to_owned())
                }
            })
        }
    }
}
