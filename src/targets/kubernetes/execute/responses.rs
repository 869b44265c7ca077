//! Handles the responses in a wave. Each leads to the object's next request, another read of the
//! object, or the end of the apply.

use std::time::{Duration, Instant as Monotonic};

use serde_json::Value;

use super::change_task::{ChangeTask, Known, NextRequest, State, UnansweredRequest, Verb, uid};
use super::compare;
use super::drift::{EarlierAttempts, Standing, judge};
use super::error::WriteError;
use super::field_managers;
use super::in_flight::Response;
use super::rollout_status::{Readiness, readiness};
use super::send::Sent;
use super::write::WaveWriter;
use crate::apply::report::Stop;
use crate::ledger::Recorded;
use crate::targets::kubernetes::client::{Answer, Failure, LONGEST_ASKED, Reason};
use crate::targets::kubernetes::model::is_kubectl;
use crate::targets::kubernetes::preview::forced;

/// How long an API server may keep using an old CRD after accepting the new one.
const REDEFINES: Duration = Duration::from_secs(30);
/// How many times an object that keeps changing is read and compared again.
const LOOKS: usize = 4;

impl WaveWriter<'_, '_, '_> {
    pub(super) fn heard(&mut self, at: usize, told: Response) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let state = std::mem::replace(&mut task.state, State::Idle);
        match (state, told) {
            (State::Looked(recorded), Response::Found(found)) => self.found(at, recorded, found),
            (State::DryRunSent(recorded, need), Response::DryRun(answer)) => {
                self.on_dry_run(at, recorded, need, answer);
            }
            (State::Sent, Response::Sent(sent)) => self.answered(at, *sent),
            (State::HandingOver, Response::Sent(sent)) => self.handed_over(at, *sent),
            (State::Going(recorded, since), Response::Found(found)) => {
                self.gone(at, recorded, since, found);
            }
            (State::Doubted(doubt), Response::Found(found)) => self.read_back(at, doubt, found),
            (State::Doubted(_), _) => {
                self.doubts = self.doubts.saturating_sub(1);
                self.failed(at, WriteError::Broken);
            }
            (State::Sent, _) => self.failed(at, WriteError::Broken),
            (
                State::Idle
                | State::Looked(_)
                | State::DryRunSent(..)
                | State::HandingOver
                | State::Going(..),
                Response::Found(_)
                | Response::Listed(_)
                | Response::DryRun(_)
                | Response::Sent(_)
                | Response::Broken,
            ) => {
                let why = "it was broken off by a fault of this program".to_owned();
                self.failed(at, WriteError::Unseen(why));
            }
        }
    }

    /// Handles the response to a handover of `kubectl`'s fields, which changes only ownership.
    fn handed_over(&mut self, at: usize, Sent { recorded, answer }: Sent) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        match answer {
            Ok(Answer { object, .. }) => {
                task.late = None;
                task.known = Some(Known::of(context.lens(task, Some(&object)), Some(&object)));
                self.go_on(at, recorded);
            }
            // Whether or not it took effect, reading the object shows what is still needed.
            Err(Failure::Unanswered(lost)) if !lost.unsent => {
                if self.looked_again(at, recorded).is_some() {
                    self.failed(at, WriteError::Unseen(context.filter(&lost.to_string())));
                }
            }
            Err(failure) => {
                let Some(recorded) = self.later(at, recorded, &failure) else { return };
                self.dry_run_failed(at, recorded, &failure);
            }
        }
    }

    /// Handles the new read of an object that had changed.
    fn found(&mut self, at: usize, recorded: Recorded, found: Result<Option<Value>, Failure>) {
        let (context, again) = (self.context, self.is_preview_old());
        let Some(task) = self.tasks.get_mut(at) else { return };
        let live = match found {
            Ok(live) => live,
            Err(failure) => {
                if self.still_later(at, recorded, &failure).is_some() {
                    self.failed(at, WriteError::Unseen(context.said(&failure)));
                }
                return;
            }
        };
        if task.cleared.is_some() {
            return match live {
                None => {
                    self.created(at, recorded);
                }
                Some(_) => {
                    let why = "another object has its name now".to_owned();
                    self.failed(at, WriteError::Refused(why));
                }
            };
        }
        match judge(task, live.as_ref(), EarlierAttempts::NONE, context) {
            Ok(Standing::Before(known)) => {
                task.known = Some(known);
                task.needs = task.needed(again);
                self.go_on(at, recorded);
            }
            Ok(Standing::Other(found)) => {
                let stop = Stop::Stale { item: task.words(), found };
                let stop = self.report.refused(at, stop);
                self.stop.get_or_insert(stop);
            }
            Ok(
                Standing::After(_) | Standing::Going | Standing::Cleared(_) | Standing::Clearing,
            ) => self.failed(at, WriteError::Broken),
            Err(why) => self.failed(at, WriteError::Unseen(why)),
        }
    }

    /// Reads and compares the object again because its version changed. Returns the record instead
    /// once `MAX_REREADS` is reached.
    pub(super) fn looked_again(&mut self, at: usize, recorded: Recorded) -> Option<Recorded> {
        let task = self.tasks.get_mut(at)?;
        if task.looks >= LOOKS {
            return Some(recorded);
        }
        task.looks += 1;
        self.look(at, recorded, Duration::ZERO);
        None
    }

    fn on_dry_run(
        &mut self,
        at: usize,
        recorded: Recorded,
        need: NextRequest,
        answer: Result<Answer, Failure>,
    ) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        match (need, answer) {
            (NextRequest::ConflictCheck, answer) => {
                task.held = match &answer {
                    Ok(_) => Vec::new(),
                    Err(failure) => match field_managers::of(failure) {
                        Some(held) => held,
                        None => return self.dry_run_failed(at, recorded, failure),
                    },
                };
                self.go_on(at, recorded);
            }
            (NextRequest::Handover | NextRequest::DryRun | NextRequest::Write, Err(failure)) => {
                self.dry_run_failed(at, recorded, &failure);
            }
            (
                NextRequest::Handover | NextRequest::DryRun | NextRequest::Write,
                Ok(Answer { object, .. }),
            ) => {
                let Some(known) = &task.known else { return self.failed(at, WriteError::Broken) };
                let mut held = forced(&task.held, &object);
                if task.is_deferred() {
                    let planned = &task.change.force;
                    held.retain(|field| !is_kubectl(&field.manager) || planned.contains(field));
                }
                // A patch's conflicts were already checked when the object was read.
                if !task.is_patch()
                    && let Some(why) = field_managers::differ(&task.change.force, &held)
                {
                    return self.failed(at, WriteError::Taken(why));
                }
                match context.seen(task, &known.lens, &object) {
                    Err(why) => self.failed(at, WriteError::Unseen(why)),
                    Ok(seen) => match task.differs(&seen) {
                        differs if differs.is_empty() => match task.grows_worse(&seen) {
                            None => self.go_on(at, recorded),
                            Some(why) => self.failed(at, WriteError::Worse(why)),
                        },
                        differs => {
                            self.failed(at, WriteError::PreviewChanged(compare::shown(&differs)))
                        }
                    },
                }
            }
        }
    }

    fn dry_run_failed(&mut self, at: usize, recorded: Recorded, failure: &Failure) {
        let mut recorded = self.still_later(at, recorded, failure);
        if self.may_have_changed(at, failure)
            && let Some(held) = recorded.take()
        {
            recorded = self.looked_again(at, held);
        }
        if recorded.is_some() {
            let said = self.context.said(failure);
            self.failed(at, WriteError::Unseen(said));
        }
    }

    /// Whether a rejection might just mean that the object's version changed.
    fn may_have_changed(&self, at: usize, failure: &Failure) -> bool {
        match failure.reason() {
            Some(Reason::Changed | Reason::OtherObject | Reason::Exists | Reason::Absent) => true,
            Some(Reason::Invalid | Reason::Other | Reason::Malformed) => {
                self.tasks.get(at).is_some_and(ChangeTask::is_vague)
            }
            // An outdated version can also cause conflicts, so read the object again once.
            Some(Reason::Conflict(_)) => self.tasks.get(at).is_some_and(|task| task.looks == 0),
            Some(
                Reason::NamespaceAbsent
                | Reason::NamespaceEnding
                | Reason::KindAbsent
                | Reason::Immutable(_)
                | Reason::NoDryRun
                | Reason::Forbidden
                | Reason::Denied
                | Reason::Unauthorized
                | Reason::Busy
                | Reason::Expired,
            )
            | None => false,
        }
    }

    fn answered(&mut self, at: usize, Sent { recorded, answer }: Sent) {
        match answer {
            Ok(Answer { object, .. }) => {
                let Some(task) = self.tasks.get_mut(at) else { return };
                task.late = None;
                match task.deletes() {
                    true => self.deleted(at, recorded),
                    false => self.resulted(at, recorded, &object),
                }
            }
            Err(Failure::Unanswered(unanswered)) if !unanswered.unsent => {
                let why = self.context.filter(&unanswered.to_string());
                self.doubts += 1;
                let since = Monotonic::now();
                self.doubt(at, UnansweredRequest { recorded, since, why }, Duration::ZERO);
            }
            Err(failure) => {
                let mut recorded = self.later(at, recorded, &failure);
                if self.may_have_changed(at, &failure)
                    && let Some(held) = recorded.take()
                {
                    recorded = self.looked_again(at, held);
                }
                if recorded.is_some() {
                    let said = self.context.said(&failure);
                    let error = match failure {
                        Failure::Refused(_) => WriteError::Refused(said),
                        Failure::Unanswered(_) => WriteError::Lost(said),
                    };
                    self.failed(at, error);
                }
            }
        }
    }

    /// Postpones a request if the server was busy, unreachable or still using an old CRD. The retry
    /// starts over: it reads the object and checks that writing is still allowed. Returns the
    /// record if the request cannot be postponed.
    fn later(&mut self, at: usize, recorded: Recorded, failure: &Failure) -> Option<Recorded> {
        let silence = self.context.patience.silence;
        let (asked, most) = match failure {
            Failure::Refused(no) if no.reason == Reason::Busy => {
                (no.retry_after.unwrap_or_default(), silence)
            }
            Failure::Unanswered(lost) if lost.unsent && !lost.untrusted => {
                (Duration::ZERO, silence)
            }
            Failure::Refused(_) if self.is_by_old_definition(at, failure) => {
                (Duration::ZERO, REDEFINES.min(silence))
            }
            Failure::Refused(_) | Failure::Unanswered(_) => return Some(recorded),
        };
        if self.stop.is_none()
            && let Err(stop) = self.run.may_begin()
        {
            self.stop = Some(stop);
        }
        if self.stop.is_some() {
            self.abandoned(at);
            return None;
        }
        let Some(task) = self.tasks.get_mut(at) else { return Some(recorded) };
        let since = *task.late.get_or_insert_with(Monotonic::now);
        let after = self.context.patience.pause(since).max(asked.min(LONGEST_ASKED));
        if since.elapsed() + after >= most {
            return Some(recorded);
        }
        let (words, said) = (task.words(), self.context.said(failure));
        (self.run.progress)(&format!("writing {words} a little later: {said}"));
        self.look(at, recorded, after);
        None
    }

    /// The same for a read or dry run, if the write was already postponed or the CRD may be stale.
    fn still_later(&mut self, at: usize, recorded: Recorded, why: &Failure) -> Option<Recorded> {
        let was_late = self.tasks.get(at).is_some_and(|task| task.late.is_some());
        match was_late || self.is_by_old_definition(at, why) {
            true => self.later(at, recorded, why),
            false => Some(recorded),
        }
    }

    /// Whether a rejection may be based on the old version of a CRD that this plan just changed.
    fn is_by_old_definition(&self, at: usize, failure: &Failure) -> bool {
        matches!(failure.reason(), Some(Reason::Invalid | Reason::Malformed))
            && self.tasks.get(at).is_some_and(|task| task.redefined)
    }

    /// Handles an accepted deletion.
    pub(super) fn deleted(&mut self, at: usize, recorded: Recorded) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        match task.verb {
            Verb::Replace => {
                self.report.took_effect();
                let uid = task.known.take().and_then(|known| uid(known.version.as_ref()?));
                task.cleared = Some(uid.unwrap_or_default());
                self.going(at, recorded, Duration::ZERO);
            }
            Verb::Create | Verb::Update | Verb::Delete => {
                self.report.wrote(at, None);
                self.noted(recorded);
            }
        }
    }

    /// Handles a result that matches the plan, apart from fields that the cluster added.
    pub(super) fn landed(&mut self, at: usize, recorded: Recorded, seen: &Value) {
        match self.tasks.get(at).and_then(|task| task.grows_worse(seen)) {
            None => self.wrote(at, recorded, seen),
            Some(why) => self.failed_with(at, compare::digest(seen), WriteError::Grown(why)),
        }
    }

    /// Compares the object that a write returned with the plan.
    fn resulted(&mut self, at: usize, recorded: Recorded, object: &Value) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        let Some(known) = &task.known else { return self.failed(at, WriteError::Broken) };
        let ready = readiness(object, Duration::ZERO);
        task.made = uid(object);
        match context.seen(task, &known.lens, object) {
            Ok(seen) => match task.differs(&seen) {
                differs if differs.is_empty() => {
                    task.settled = matches!(ready, Readiness::Ready | Readiness::Silent);
                    self.landed(at, recorded, &seen);
                }
                differs => {
                    let error = WriteError::Differs(compare::shown(&differs));
                    self.failed_with(at, compare::digest(&seen), error);
                }
            },
            Err(why) => self.failed(at, WriteError::Unread(why)),
        }
    }
}
