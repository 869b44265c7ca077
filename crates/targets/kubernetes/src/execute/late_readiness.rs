//! Looks again at the objects of an apply that has stopped waiting for them. Never writes.

use std::time::Duration;

use countersign_core::error_chain;
use countersign_manifest::document::tracking::HookPhase;
use countersign_plan::Plan;
use serde_json::Value;

use super::change_task::ChangeTask;
use super::context::ClusterContext;
use super::drift::{EarlierAttempts, LiveState, classify_live_state};
use super::rollout_status::Readiness;
use super::{ExecutionTarget, PlanExecution};

pub(super) fn ensure_ready_as_written(
    plan: &Plan,
    target: ExecutionTarget<'_>,
) -> Result<(), String> {
    let PlanExecution { mut tasks, context, .. } =
        PlanExecution::prepare(plan, target).map_err(|stop| error_chain::to_line(&stop))?;
    // Hooks have succeeded if anything was written after them. They may be deleted by now.
    let is_pre_hook = |task: &ChangeTask<'_>| {
        task.operation.hook.as_ref().is_some_and(|hook| hook.phase == HookPhase::Pre)
    };
    if !tasks.iter().all(is_pre_hook) {
        tasks.retain(|task| !is_pre_hook(task));
    }
    for task in &tasks {
        ensure_done(task, context)
            .map_err(|why| format!("{}: {}", task.display_name(), context.redact(&why)))?;
    }
    Ok(())
}

fn ensure_done(task: &ChangeTask<'_>, context: ClusterContext<'_>) -> Result<(), String> {
    let live = read(task, context)?;
    let is_awaited = task.operation.wait.ready;
    // A rollout that somebody has undone is ready too, so the content is compared.
    let past = EarlierAttempts { resumes: true, begun: true, done: false };
    match classify_live_state(task, live.as_ref(), past, context)? {
        LiveState::Terminating if is_awaited => return Err("it is still being deleted".to_owned()),
        LiveState::After(_) | LiveState::Terminating => {}
        LiveState::Before(_)
        | LiveState::Drifted(_)
        | LiveState::DeletedForReplacement(_)
        | LiveState::TerminatingForReplacement => {
            return Err("it is no longer as it was written".to_owned());
        }
    }
    match live.filter(|_| is_awaited).map(|live| task.readiness(&live, Duration::MAX)) {
        Some(Readiness::Waiting(why) | Readiness::Failed(why)) => Err(why),
        Some(Readiness::Ready | Readiness::Silent) | None => Ok(()),
    }
}

fn read(task: &ChangeTask<'_>, context: ClusterContext<'_>) -> Result<Option<Value>, String> {
    // Its kind is not served, so it cannot exist.
    let Some(place) = task.place.clone() else { return Ok(None) };
    let cluster = context.cluster.clone();
    let answer = context.cluster.run(async move { cluster.get(&place).await });
    answer.ok_or("it could not be looked at")?.map_err(|failure| context.describe_failure(&failure))
}
