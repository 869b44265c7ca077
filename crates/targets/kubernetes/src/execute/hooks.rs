//! Deletes Helm hooks as their deletion policies say. Only the very object that this apply created
//! is deleted. Compare Helm, `pkg/action/hooks.go`.

use std::time::Instant as Monotonic;

use countersign_core::error_chain;
use countersign_gate::apply::{ExecuteContext, Report, StopReason};
use countersign_manifest::document::operation::Propagation;
use countersign_manifest::document::tracking::{Hook, HookPhase};
use countersign_remote::kubernetes::{ApiError, ObjectRequest, StatusReason};

use super::PlanExecution;
use super::change_task::{ChangeTask, uid};
use super::context::ClusterContext;
use super::in_flight::{InFlightRequests, Response};
use super::preflight::TICK;
use super::replace::describe_pending_deletion;
use super::send::{HOOK_DELETED, RecordedWrite};
use crate::preview::delete_request;

/// The tasks of the hooks that are created in a phase, in order.
pub(super) fn of_phase(tasks: &[ChangeTask<'_>], phase: HookPhase) -> Vec<usize> {
    let is_of_phase = |task: &ChangeTask<'_>| hook(task).is_some_and(|hook| hook.phase == phase);
    tasks.iter().enumerate().filter(|(_, task)| is_of_phase(task)).map(|(at, _)| at).collect()
}

fn hook<'p>(task: &ChangeTask<'p>) -> Option<&'p Hook> {
    task.operation.hook.as_ref()
}

/// The journal item that says that a hook succeeded and is being deleted.
fn deletion_item(task: &ChangeTask<'_>) -> String {
    format!("{}{HOOK_DELETED}", task.id)
}

/// Marks the hooks that an earlier attempt ran to their end, so that they do not run again.
pub(super) fn recall_deletions(tasks: &mut [ChangeTask<'_>], run: &ExecuteContext<'_>) {
    for task in tasks.iter_mut().filter(|task| hook(task).is_some()) {
        task.hook_succeeded = run.spent.begun_before().contains(&deletion_item(task));
        task.settled = task.hook_succeeded;
    }
}

/// Deletes the hooks that are no longer needed once a phase has succeeded, last first.
///
/// # Errors
/// [`StopReason::Unready`] for the first that stays.
pub(super) fn clean_up(
    begun: &PlanExecution<'_>,
    phase: HookPhase,
    run: &ExecuteContext<'_>,
    report: &mut Report,
) -> Result<(), StopReason> {
    for (at, task) in begun.tasks.iter().enumerate().rev() {
        if hook(task).is_some_and(|hook| hook.until == phase && hook.delete_on_success)
            && let Err(why) = delete(task, &deletion_item(task), begun.context, run)
        {
            let why = format!("the hook succeeded, and is not deleted: {why}");
            report.mark_not_ready(at, &why);
            return Err(StopReason::Unready { item: task.display_name(), why });
        }
    }
    Ok(())
}

/// If a hook stopped the apply, deletes it and those before it, as far as their policies say so.
pub(super) fn clean_up_after_failure(
    begun: &PlanExecution<'_>,
    stop: &StopReason,
    run: &ExecuteContext<'_>,
) {
    let StopReason::Unready { item, .. } = stop else { return };
    let has_failed = |task: &ChangeTask<'_>| {
        hook(task).is_some() && !task.settled && task.display_name() == *item
    };
    let Some(failed) = begun.tasks.iter().position(has_failed) else { return };
    for (at, task) in begun.tasks.iter().enumerate().take(failed + 1).rev() {
        let goes = |hook: &Hook| {
            if at == failed { hook.delete_on_failure } else { hook.delete_on_success }
        };
        if hook(task).is_some_and(goes)
            && let Err(why) = delete(task, &task.id, begun.context, run)
        {
            // The failure of the hook is the result of the apply.
            (run.progress)(&format!("{} is not deleted: {why}", task.display_name()));
        }
    }
}

/// Deletes the object that a task created, and waits until it is gone. `item` is recorded first, also
/// if the object has removed itself.
fn delete(
    task: &ChangeTask<'_>,
    item: &str,
    context: ClusterContext<'_>,
    run: &ExecuteContext<'_>,
) -> Result<(), String> {
    let (Some(place), Some(_)) = (&task.place, &task.result_uid) else { return Ok(()) };
    let record = || {
        run.ensure_may_write().map_err(|stop| error_chain::to_line(&stop))?;
        let recorded = run.ledger.begin(run.spent, item, task.digests().1, None);
        recorded.map_err(|error| error_chain::to_line(&error))
    };
    let (since, mut recorded) = (Monotonic::now(), Some(record()?));
    let mut has_waited = false;
    loop {
        let (cluster, asked) = (context.cluster.clone(), place.clone());
        let found = context.cluster.run(async move { cluster.get(&asked).await });
        let why = match found.ok_or("it could not be looked at")? {
            Ok(live) => match live.filter(|live| uid(live) == task.result_uid) {
                None => return Ok(()),
                Some(live) if live.pointer("/metadata/deletionTimestamp").is_some() => {
                    describe_pending_deletion(&live)
                }
                Some(live) => {
                    let call = delete_request(place, &live, Propagation::Background)?;
                    match send(recorded.take().map_or_else(record, Ok)?, call, context)? {
                        Some(failure) if is_final(&failure) => {
                            return Err(context.describe_failure(&failure));
                        }
                        Some(failure) => context.describe_failure(&failure),
                        None => describe_pending_deletion(&live),
                    }
                }
            },
            Err(failure) => context.describe_failure(&failure),
        };
        if since.elapsed() >= context.timeouts.max_outage || (run.interrupted)() {
            return Err(why);
        }
        // Most objects are gone at once.
        if std::mem::replace(&mut has_waited, true) {
            std::thread::sleep(context.timeouts.poll_interval(since));
        }
    }
}

fn is_final(failure: &ApiError) -> bool {
    matches!(failure.reason(), Some(StatusReason::Forbidden | StatusReason::Denied))
}

/// Sends a deletion, and returns its failure if it has one.
fn send(
    recorded: countersign_ledger::Recorded,
    call: ObjectRequest,
    context: ClusterContext<'_>,
) -> Result<Option<ApiError>, String> {
    let write = RecordedWrite::of(recorded, call).map_err(|_| "its deletion is not recorded")?;
    let mut in_flight = InFlightRequests::new(context.cluster);
    in_flight.send(0, write);
    loop {
        match in_flight.next(TICK) {
            Some((_, Response::Write(sent))) => return Ok(sent.answer.err()),
            Some(_) => return Err("it was broken off by a bug in Countersign".to_owned()),
            None => {}
        }
    }
}
