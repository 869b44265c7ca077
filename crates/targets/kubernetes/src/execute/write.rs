//! Writes the objects of one wave concurrently. Each is written only if it still matches the plan,
//! and only after the ledger has recorded it. After the first failure, requests in flight finish
//! and no new ones start.
//!
//! Each request is conditional on the version that was compared with the plan. If the object has
//! changed, the cluster rejects the request and the object is compared again. No write starts while
//! the outcome of another is unknown.

use std::collections::VecDeque;
use std::time::{Duration, Instant as Monotonic};

use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use countersign_gate::apply::{ExecuteContext, Report, StopReason};
use countersign_ledger::Recorded;
use countersign_remote::kubernetes::{ObjectRef, ObjectRequest};
use countersign_target::values::digest;
use serde_json::{Value, json};

use super::PlanExecution;
use super::change_task::{ChangeTask, LastRead, NextRequest, TaskState, Verb};
use super::context::ClusterContext;
use super::error::{SideEffect, WriteError};
use super::in_flight::InFlightRequests;
use super::preflight::{TICK, is_pending};
use super::send::RecordedWrite;
use crate::preview::{delete_request, json_patch_request, operation_request};

/// Maximum number of requests in flight.
const MAX_CONCURRENCY: usize = 16;
/// Changes recorded per durable ledger write.
const RECORD_BATCH_SIZE: usize = 256;

/// Writes one wave.
pub(super) struct WaveWriter<'w, 'r, 'p> {
    pub(super) run: &'w ExecuteContext<'r>,
    pub(super) context: ClusterContext<'w>,
    pub(super) tasks: &'w mut [ChangeTask<'p>],
    pub(super) report: &'w mut Report,
    /// When the changes were last previewed; `None` if this process has not previewed them.
    previewed: Option<Monotonic>,
    pub(super) in_flight: InFlightRequests,
    /// Not recorded yet.
    queue: VecDeque<usize>,
    /// Recorded but not started.
    recorded: VecDeque<(usize, Recorded)>,
    /// The number of writes whose outcome is unknown.
    pub(super) unknown_outcomes: usize,
    pub(super) stop: Option<StopReason>,
}

/// Writes those objects of a wave that are not written yet.
///
/// # Errors
/// Why it stopped.
pub(super) fn write_wave(
    run: &ExecuteContext<'_>,
    begun: &mut PlanExecution<'_>,
    of: std::ops::Range<usize>,
    report: &mut Report,
    previewed: Option<Monotonic>,
) -> Result<(), StopReason> {
    let mut writing = WaveWriter {
        run,
        context: begun.context,
        tasks: &mut begun.tasks,
        previewed,
        in_flight: InFlightRequests::new(begun.context.cluster),
        queue: of.filter(|at| is_pending(report, *at)).collect(),
        report,
        recorded: VecDeque::new(),
        unknown_outcomes: 0,
        stop: None,
    };
    writing.write_all();
    writing.stop.map_or(Ok(()), Err)
}

/// Whether the apply has stopped, or stops now because it may no longer write.
pub(super) fn must_stop(stop: &mut Option<StopReason>, run: &ExecuteContext<'_>) -> bool {
    if stop.is_none() {
        *stop = run.ensure_may_write().err();
    }
    stop.is_some()
}

impl WaveWriter<'_, '_, '_> {
    fn write_all(&mut self) {
        loop {
            self.start_queued();
            if self.in_flight.pending() == 0 {
                break;
            }
            if let Some((at, told)) = self.in_flight.next(TICK) {
                self.on_response(at, told);
            }
        }
        // Anything left was never started because the apply stopped.
        let recorded = std::mem::take(&mut self.recorded).into_iter().map(|(at, _)| at);
        for at in recorded.chain(std::mem::take(&mut self.queue)) {
            self.abandon(at);
        }
    }

    /// Starts changes up to the concurrency limit.
    fn start_queued(&mut self) {
        while self.stop.is_none()
            && self.unknown_outcomes == 0
            && self.in_flight.pending() < MAX_CONCURRENCY
        {
            let Some((at, recorded)) = self.recorded.pop_front() else {
                if self.queue.is_empty() {
                    return;
                }
                if let Err(stop) = self.record_batch() {
                    self.stop.get_or_insert(stop);
                }
                continue;
            };
            self.start_task(at, recorded);
        }
    }

    /// Records the next batch in the ledger.
    fn record_batch(&mut self) -> Result<(), StopReason> {
        self.run.ensure_may_write()?;
        let some: Vec<usize> =
            self.queue.drain(..RECORD_BATCH_SIZE.min(self.queue.len())).collect();
        let tasks = &self.tasks;
        let items = some.iter().filter_map(|at| tasks.get(*at)).map(|task| {
            let (before, after) = task.digests();
            (task.id.as_str(), before, after)
        });
        let begun = self.run.ledger.begin_all(self.run.spent, items);
        let begun = begun.map_err(|error| StopReason::Ledger(Box::new(error)))?;
        self.recorded.extend(some.into_iter().zip(begun));
        Ok(())
    }

    /// Whether the changes were previewed too long ago, or never.
    pub(super) fn is_preview_old(&self) -> bool {
        self.previewed.is_none_or(|then| then.elapsed() >= self.context.timeouts.max_preview_age)
    }

    fn start_task(&mut self, at: usize, recorded: Recorded) {
        let again = self.is_preview_old();
        let Some(task) = self.tasks.get_mut(at) else { return };
        match (&task.last_read, &task.deleted_uid) {
            (Some(_), _) => {
                task.pending_requests = task.required_requests(again);
                self.send_next(at, recorded);
            }
            (None, Some(_)) => self.await_deletion(at, recorded, Duration::ZERO),
            (None, None) => self.reread(at, recorded, Duration::ZERO),
        }
    }

    /// Sends the next request that a change needs.
    pub(super) fn send_next(&mut self, at: usize, recorded: Recorded) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let (Some(need), Some(known), Some(place)) =
            (task.pending_requests.pop_front(), &task.last_read, &task.place)
        else {
            return self.fail(at, WriteError::Unrecorded);
        };
        let (action, vault) = (&task.operation.action, self.context.connection.vault());
        let live = known.version.as_ref();
        let force = !task.change.force.is_empty() || !task.conflicts.is_empty();
        let made = match (need, task.deletes(), live) {
            (NextRequest::Handover, _, _) => handover_request(place, known),
            (NextRequest::ConflictCheck, _, _) => {
                operation_request(action, place, live, false, vault)
            }
            (NextRequest::Write, true, Some(live)) if task.verb == Verb::Replace => {
                match task.change.propagation {
                    Some(propagation) => delete_request(place, live, propagation),
                    None => {
                        Err("the plan does not say what becomes of what the object owns".into())
                    }
                }
            }
            (NextRequest::DryRun | NextRequest::Write, _, _) => {
                operation_request(action, place, live, force, vault)
            }
        };
        let call = match made {
            Ok(call) => call,
            Err(why) => return self.fail(at, WriteError::RequestNotBuilt(why)),
        };
        match need {
            NextRequest::ConflictCheck | NextRequest::DryRun => {
                task.state = TaskState::DryRunSent(recorded, need);
                self.in_flight.dry_run(at, call);
            }
            NextRequest::Handover | NextRequest::Write => {
                if self.unknown_outcomes > 0 {
                    // Start over once all outcomes are known.
                    task.state = TaskState::Idle;
                    return self.recorded.push_front((at, recorded));
                }
                if must_stop(&mut self.stop, self.run) {
                    return self.abandon(at);
                }
                match RecordedWrite::of(recorded, call) {
                    Ok(ask) => {
                        let hands_over = need == NextRequest::Handover;
                        task.state =
                            if hands_over { TaskState::HandingOver } else { TaskState::Sent };
                        self.in_flight.send(at, ask);
                    }
                    Err(_) => self.fail(at, WriteError::Unrecorded),
                }
            }
        }
    }

    /// Gives up a change because the apply has stopped.
    pub(super) fn abandon(&mut self, at: usize) {
        if let Some(task) = self.tasks.get_mut(at) {
            task.state = TaskState::Idle;
            if task.deleted_uid.is_some() {
                let why = "the apply was stopped".to_owned();
                self.report.mark_failed(at, None, WriteError::DeletedNotRecreated(why).to_string());
            }
        }
    }

    /// Schedules another read of the object, after which its requests are sent.
    pub(super) fn reread(&mut self, at: usize, recorded: Recorded, after: Duration) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let Some(place) = task.place.clone() else {
            let why = format!("the cluster does not serve {}", task.change.resource.kind);
            return self.fail(at, WriteError::PreflightFailed(why));
        };
        task.state = TaskState::Rereading(recorded);
        self.in_flight.get(at, place, after);
    }

    /// Reports and records that an object was written as planned.
    pub(super) fn mark_written(&mut self, at: usize, recorded: Recorded, seen: &Value) {
        self.report.mark_written(at, digest(seen));
        if let Some(more) = self.tasks.get(at).and_then(|task| task.describe_added_fields(seen)) {
            self.report.note_additions(at, more);
        }
        if let Some(task) = self.tasks.get_mut(at)
            && (task.is_deferred() || !task.change.unknown.is_empty())
        {
            task.result = Some(seen.clone());
        }
        self.record_done(recorded);
    }

    pub(super) fn record_done(&mut self, recorded: Recorded) {
        if let Err(error) = self.run.ledger.record_done(self.run.spent, recorded.written()) {
            self.stop.get_or_insert(StopReason::Ledger(Box::new(error)));
        }
    }

    pub(super) fn fail(&mut self, at: usize, error: WriteError) {
        self.fail_with_digest(at, None, error);
    }

    pub(super) fn fail_with_digest(
        &mut self,
        at: usize,
        digest: Option<Digest>,
        error: WriteError,
    ) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        task.state = TaskState::Idle;
        let error = match (&task.deleted_uid, error.side_effect()) {
            (Some(_), SideEffect::No) => {
                WriteError::DeletedNotRecreated(error_chain::to_line(&error))
            }
            (Some(_) | None, SideEffect::No | SideEffect::Yes | SideEffect::Unknown) => error,
        };
        match error.side_effect() {
            SideEffect::No => {}
            SideEffect::Yes => self.report.mark_changed(),
            SideEffect::Unknown => self.report.mark_indeterminate(),
        }
        self.report.mark_failed(at, digest, error_chain::to_line(&error));
        self.stop
            .get_or_insert(StopReason::Object { id: task.display_name(), source: Box::new(error) });
    }
}

/// Builds the request that transfers `kubectl`'s fields to us.
fn handover_request(place: &ObjectRef, known: &LastRead) -> Result<ObjectRequest, String> {
    let (Some(live), Some(managed)) = (&known.version, &known.handover) else {
        return Err("there is no object whose fields could be handed over".to_owned());
    };
    let step = json!({"op": "replace", "path": "/metadata/managedFields", "value": managed});
    json_patch_request(place, live, vec![step])
}
