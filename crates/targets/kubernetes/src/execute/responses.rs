//! Handles the responses in a wave. Each leads to the object's next request, another read of the
//! object, or the end of the apply.

use std::time::{Duration, Instant as Monotonic};

use countersign_gate::apply::StopReason;
use countersign_ledger::Recorded;
use countersign_plan::check::kubernetes::yields_to;
use countersign_remote::kubernetes::{ApiError, ApiResponse, MAX_RETRY_AFTER, StatusReason};
use countersign_target::values::digest;
use serde_json::Value;

use super::change_task::{
    ChangeTask, LastRead, NextRequest, TaskState, UnansweredRequest, Verb, uid,
};
use super::drift::{EarlierAttempts, LiveState, classify_live_state};
use super::error::WriteError;
use super::in_flight::Response;
use super::rollout_status::Readiness;
use super::send::WriteResponse;
use super::write::{WaveWriter, must_stop};
use super::{compare, field_managers};
use crate::preview::resolve_conflicts;

/// How long an API server may keep using an old CRD after accepting the new one.
const CRD_PROPAGATION_TIMEOUT: Duration = Duration::from_secs(30);
/// How many times an object that keeps changing is read and compared again.
const MAX_REREADS: usize = 4;

impl WaveWriter<'_, '_, '_> {
    pub(super) fn on_response(&mut self, at: usize, told: Response) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let state = std::mem::replace(&mut task.state, TaskState::Idle);
        match (state, told) {
            (TaskState::Rereading(recorded), Response::Get(found)) => {
                self.on_reread(at, recorded, found)
            }
            (TaskState::DryRunSent(recorded, need), Response::DryRun(answer)) => {
                self.on_dry_run(at, recorded, need, answer);
            }
            (TaskState::Sent, Response::Write(sent)) => self.on_write_response(at, *sent),
            (TaskState::HandingOver, Response::Write(sent)) => self.on_handover(at, *sent),
            (TaskState::AwaitingDeletion(recorded, since), Response::Get(found)) => {
                self.on_deletion_checked(at, recorded, since, found);
            }
            (TaskState::ReadingBack(doubt), Response::Get(found)) => {
                self.on_read_back(at, doubt, found)
            }
            (TaskState::ReadingBack(_), _) => {
                self.unknown_outcomes = self.unknown_outcomes.saturating_sub(1);
                self.fail(at, WriteError::Internal);
            }
            (TaskState::Sent, _) => self.fail(at, WriteError::Internal),
            _ => {
                let why = "it was broken off by a bug in Countersign".to_owned();
                self.fail(at, WriteError::PreflightFailed(why));
            }
        }
    }

    /// Handles the response to a handover of `kubectl`'s fields, which changes only ownership.
    fn on_handover(&mut self, at: usize, WriteResponse { recorded, answer }: WriteResponse) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        match answer {
            Ok(ApiResponse { object, .. }) => {
                task.postponed_since = None;
                task.last_read =
                    Some(LastRead::new(context.normalizer(task, Some(&object)), Some(&object)));
                self.send_next(at, recorded);
            }
            // Whether or not it took effect, reading the object shows what is still needed.
            Err(ApiError::Unanswered(lost)) if !lost.unsent => {
                if self.try_reread(at, recorded).is_some() {
                    self.fail(at, WriteError::PreflightFailed(context.redact(&lost.to_string())));
                }
            }
            Err(failure) => {
                let Some(recorded) = self.try_postpone(at, recorded, &failure) else { return };
                self.on_dry_run_failed(at, recorded, &failure);
            }
        }
    }

    /// Handles the new read of an object that had changed.
    fn on_reread(&mut self, at: usize, recorded: Recorded, found: Result<Option<Value>, ApiError>) {
        let (context, again) = (self.context, self.is_preview_old());
        let Some(task) = self.tasks.get_mut(at) else { return };
        let live = match found {
            Ok(live) => live,
            Err(failure) => {
                if self.try_postpone_preflight(at, recorded, &failure).is_some() {
                    self.fail(at, WriteError::PreflightFailed(context.describe_failure(&failure)));
                }
                return;
            }
        };
        if task.deleted_uid.is_some() {
            return match live {
                None => self.create_replacement(at, recorded),
                Some(_) => {
                    let why = "another object has its name now".to_owned();
                    self.fail(at, WriteError::Refused(why));
                }
            };
        }
        match classify_live_state(task, live.as_ref(), EarlierAttempts::NONE, context) {
            Ok(LiveState::Before(known)) => {
                task.last_read = Some(known);
                task.pending_requests = task.required_requests(again);
                self.send_next(at, recorded);
            }
            Ok(LiveState::Drifted(found)) => {
                let stop = StopReason::Stale { item: task.display_name(), found };
                let stop = self.report.mark_refused(at, stop);
                self.stop.get_or_insert(stop);
            }
            Ok(_) => self.fail(at, WriteError::Internal),
            Err(why) => self.fail(at, WriteError::PreflightFailed(why)),
        }
    }

    /// Reads and compares the object again because its version changed. Returns the record instead
    /// once `MAX_REREADS` is reached.
    pub(super) fn try_reread(&mut self, at: usize, recorded: Recorded) -> Option<Recorded> {
        let task = self.tasks.get_mut(at)?;
        if task.rereads >= MAX_REREADS {
            return Some(recorded);
        }
        task.rereads += 1;
        self.reread(at, recorded, Duration::ZERO);
        None
    }

    fn on_dry_run(
        &mut self,
        at: usize,
        recorded: Recorded,
        need: NextRequest,
        answer: Result<ApiResponse, ApiError>,
    ) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        match (need, answer) {
            (NextRequest::ConflictCheck, answer) => {
                task.conflicts = match &answer {
                    Ok(_) => Vec::new(),
                    Err(failure) => match failure.reason() {
                        Some(StatusReason::Conflict(held)) => held.clone(),
                        _ => return self.on_dry_run_failed(at, recorded, failure),
                    },
                };
                self.send_next(at, recorded);
            }
            (_, Err(failure)) => self.on_dry_run_failed(at, recorded, &failure),
            (_, Ok(ApiResponse { object, .. })) => {
                let Some(known) = &task.last_read else {
                    return self.fail(at, WriteError::Internal);
                };
                let mut held = resolve_conflicts(&task.conflicts, &object);
                if task.is_deferred() {
                    let planned = &task.change.force;
                    held.retain(|field| {
                        !yields_to(&field.manager, task.operation) || planned.contains(field)
                    });
                }
                // A patch's conflicts were already checked when the object was read.
                if !task.is_patch()
                    && let Some(why) =
                        field_managers::describe_difference(&task.change.force, &held)
                {
                    return self.fail(at, WriteError::ConflictsChanged(why));
                }
                match context.normalize_and_mask(task, &known.lens, &object) {
                    Err(why) => self.fail(at, WriteError::PreflightFailed(why)),
                    Ok(seen) => match task.differing_paths(&seen) {
                        differs if differs.is_empty() => match task.describe_risk_increase(&seen) {
                            None => self.send_next(at, recorded),
                            Some(why) => self.fail(at, WriteError::PreviewExceedsPlan(why)),
                        },
                        differs => self
                            .fail(at, WriteError::PreviewChanged(compare::format_paths(&differs))),
                    },
                }
            }
        }
    }

    fn on_dry_run_failed(&mut self, at: usize, recorded: Recorded, failure: &ApiError) {
        let recorded = self.try_postpone_preflight(at, recorded, failure);
        if self.try_reread_if_changed(at, recorded, failure).is_some() {
            let said = self.context.describe_failure(failure);
            self.fail(at, WriteError::PreflightFailed(said));
        }
    }

    /// Reads the object again if it may have changed. Returns the record if the failure is final.
    fn try_reread_if_changed(
        &mut self,
        at: usize,
        held: Option<Recorded>,
        why: &ApiError,
    ) -> Option<Recorded> {
        if self.may_have_changed(at, why) { self.try_reread(at, held?) } else { held }
    }

    /// Whether a rejection might just mean that the object's version changed.
    fn may_have_changed(&self, at: usize, failure: &ApiError) -> bool {
        match failure.reason() {
            Some(
                StatusReason::Changed
                | StatusReason::OtherObject
                | StatusReason::Exists
                | StatusReason::Absent,
            ) => true,
            Some(StatusReason::Invalid | StatusReason::Other | StatusReason::Malformed) => {
                self.tasks.get(at).is_some_and(ChangeTask::has_ambiguous_errors)
            }
            // An outdated version can also cause conflicts, so read the object again once.
            Some(StatusReason::Conflict(_)) => {
                self.tasks.get(at).is_some_and(|task| task.rereads == 0)
            }
            _ => false,
        }
    }

    fn on_write_response(&mut self, at: usize, WriteResponse { recorded, answer }: WriteResponse) {
        match answer {
            Ok(ApiResponse { object, .. }) => {
                let Some(task) = self.tasks.get_mut(at) else { return };
                task.postponed_since = None;
                match task.deletes() {
                    true => self.on_deleted(at, recorded),
                    false => self.check_result(at, recorded, &object),
                }
            }
            Err(ApiError::Unanswered(unanswered)) if !unanswered.unsent => {
                let why = self.context.redact(&unanswered.to_string());
                self.unknown_outcomes += 1;
                let since = Monotonic::now();
                self.start_read_back(
                    at,
                    UnansweredRequest { recorded, since, why },
                    Duration::ZERO,
                );
            }
            Err(failure) => {
                let recorded = self.try_postpone(at, recorded, &failure);
                if self.try_reread_if_changed(at, recorded, &failure).is_some() {
                    let said = self.context.describe_failure(&failure);
                    let error = match failure {
                        ApiError::Refused(_) => WriteError::Refused(said),
                        ApiError::Unanswered(_) => WriteError::Lost(said),
                    };
                    self.fail(at, error);
                }
            }
        }
    }

    /// Postpones a request if the server was busy, unreachable or still using an old CRD. The retry
    /// starts over: it reads the object and checks that writing is still allowed. Returns the
    /// record if the request cannot be postponed.
    fn try_postpone(
        &mut self,
        at: usize,
        recorded: Recorded,
        failure: &ApiError,
    ) -> Option<Recorded> {
        let silence = self.context.timeouts.max_outage;
        let (asked, most) = match failure {
            ApiError::Refused(no) if no.reason == StatusReason::Busy => {
                (no.retry_after.unwrap_or_default(), silence)
            }
            ApiError::Unanswered(lost) if lost.unsent && !lost.untrusted => {
                (Duration::ZERO, silence)
            }
            ApiError::Refused(_) if self.may_be_stale_crd(at, failure) => {
                (Duration::ZERO, CRD_PROPAGATION_TIMEOUT.min(silence))
            }
            ApiError::Refused(_) | ApiError::Unanswered(_) => return Some(recorded),
        };
        if must_stop(&mut self.stop, self.run) {
            self.abandon(at);
            return None;
        }
        let Some(task) = self.tasks.get_mut(at) else { return Some(recorded) };
        let since = *task.postponed_since.get_or_insert_with(Monotonic::now);
        let after = self.context.timeouts.poll_interval(since).max(asked.min(MAX_RETRY_AFTER));
        if since.elapsed() + after >= most {
            return Some(recorded);
        }
        let (words, said) = (task.display_name(), self.context.describe_failure(failure));
        (self.run.progress)(&format!("writing {words} a little later: {said}"));
        self.reread(at, recorded, after);
        None
    }

    /// The same for a read or dry run, if the write was already postponed or the CRD may be stale.
    fn try_postpone_preflight(
        &mut self,
        at: usize,
        recorded: Recorded,
        why: &ApiError,
    ) -> Option<Recorded> {
        let was_late = self.tasks.get(at).is_some_and(|task| task.postponed_since.is_some());
        match was_late || self.may_be_stale_crd(at, why) {
            true => self.try_postpone(at, recorded, why),
            false => Some(recorded),
        }
    }

    /// Whether a rejection may be based on the old version of a CRD that this plan just changed.
    fn may_be_stale_crd(&self, at: usize, failure: &ApiError) -> bool {
        matches!(failure.reason(), Some(StatusReason::Invalid | StatusReason::Malformed))
            && self.tasks.get(at).is_some_and(|task| task.crd_change.is_some())
    }

    /// Handles an accepted deletion.
    pub(super) fn on_deleted(&mut self, at: usize, recorded: Recorded) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        match task.verb {
            Verb::Replace => {
                self.report.mark_changed();
                let uid = task.last_read.take().and_then(|known| uid(known.version.as_ref()?));
                task.deleted_uid = Some(uid.unwrap_or_default());
                self.await_deletion(at, recorded, Duration::ZERO);
            }
            Verb::Create | Verb::Update | Verb::Delete => {
                self.report.mark_written(at, None);
                self.record_done(recorded);
            }
        }
    }

    /// Handles a result that matches the plan, apart from fields that the cluster added.
    pub(super) fn on_applied(&mut self, at: usize, recorded: Recorded, seen: &Value) {
        match self.tasks.get(at).and_then(|task| task.describe_risk_increase(seen)) {
            None => self.mark_written(at, recorded, seen),
            Some(why) => {
                self.fail_with_digest(at, digest(seen), WriteError::ResultExceedsPlan(why))
            }
        }
    }

    /// Compares the object that a write returned with the plan.
    fn check_result(&mut self, at: usize, recorded: Recorded, object: &Value) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        let Some(known) = &task.last_read else { return self.fail(at, WriteError::Internal) };
        let ready = task.readiness(object, Duration::ZERO);
        task.result_uid = uid(object);
        match context.normalize_and_mask(task, &known.lens, object) {
            Ok(seen) => match task.differing_paths(&seen) {
                differs if differs.is_empty() => {
                    task.settled = matches!(ready, Readiness::Ready | Readiness::Silent);
                    self.on_applied(at, recorded, &seen);
                }
                differs => {
                    let error = WriteError::ResultDiffers(compare::format_paths(&differs));
                    self.fail_with_digest(at, digest(&seen), error);
                }
            },
            Err(why) => self.fail(at, WriteError::ResultUnverified(why)),
        }
    }
}
