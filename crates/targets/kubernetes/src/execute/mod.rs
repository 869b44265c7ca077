//! Executes a plan on a cluster. All objects are checked before the first write. Writes then run
//! concurrently, wave by wave. Each is recorded first, is conditional on the version that was
//! compared with the plan, and has its result compared with the plan. A wave starts once its
//! dependencies are ready. Everything must be ready before the first deletion and at the end.
//!
//! An apply that resumes after a crash writes objects that are still in their `before` state, skips
//! those in their `after` state, and stops on anything else. Preconditions do not cover related
//! objects, which can change between the check before a wave and that wave's last write.

mod added_fields;
mod field_managers;
mod unknown_outcome;
mod error;
mod context;
mod responses;
mod change_task;
mod drift;
mod hooks;
mod in_flight;
mod late_readiness;
mod rollout_status;
mod replace;
mod compare;
mod send;
mod preflight;
mod wait;
mod write;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant as Monotonic};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::ApprovalId;
use countersign_gate::apply::{Execute, ExecuteContext, Report, StopReason};
use countersign_ledger::Ledger;
use countersign_ledger::applied::WrittenObject;
use countersign_manifest::document::receipt::Fate;
use countersign_manifest::document::tracking::HookPhase;
use countersign_plan::Plan;
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{ApiError, Cluster, ServedKinds};

use super::preview::{ClusterConnection, ClusterTarget};
use change_task::ChangeTask;
use context::ClusterContext;
use drift::EarlierAttempts;
use preflight::{check_namespaces, check_objects, is_pending};

pub use error::{ClusterError, WriteError};
pub use rollout_status::{Readiness, readiness};
pub use send::{RecordedWrite, WriteResponse, send};

/// Timeouts and polling intervals that the plan does not specify.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ApplyTimeouts {
    /// An older dry run is repeated just before the write.
    pub max_preview_age: Duration,
    /// After this long, a request that had no effect will have none: an API server gives one up
    /// after 34 seconds (k8s.io/apiserver, `requestTimeoutUpperBound`).
    pub request_lifetime: Duration,
    /// How long to keep retrying an unresponsive or busy cluster.
    pub max_outage: Duration,
    /// The minimum interval between reads of the same object.
    pub min_poll_interval: Duration,
    /// The maximum interval between reads of the same object.
    pub max_poll_interval: Duration,
}

impl ApplyTimeouts {
    /// The delay until the next read. It grows with the time already spent waiting.
    fn poll_interval(&self, since: Monotonic) -> Duration {
        (since.elapsed() / 4).clamp(self.min_poll_interval, self.max_poll_interval)
    }
}

impl Default for ApplyTimeouts {
    fn default() -> Self {
        Self {
            max_preview_age: Duration::from_secs(60),
            request_lifetime: Duration::from_secs(40),
            max_outage: Duration::from_secs(120),
            min_poll_interval: Duration::from_millis(250),
            max_poll_interval: Duration::from_secs(5),
        }
    }
}

/// The cluster that a plan is executed on.
#[derive(Clone, Copy)]
pub struct ExecutionTarget<'a> {
    /// The target, from the trusted configuration.
    pub target: &'a KubernetesTarget,
    /// The connection to its cluster.
    pub connection: &'a ClusterConnection,
    /// Timeouts and polling intervals.
    pub timeouts: ApplyTimeouts,
}

impl Execute for ClusterTarget<'_> {
    fn execute(&self, plan: &Plan, context: &ExecuteContext<'_>) -> Report {
        execute(plan, context, self.execution_target())
    }

    fn report_abandoned(&self, plan: &Plan, _attempts: &[ApprovalId], _ledger: &Ledger) -> Report {
        report_abandoned(plan, self.execution_target())
    }

    fn ensure_ready_as_written(&self, plan: &Plan) -> Result<(), String> {
        late_readiness::ensure_ready_as_written(plan, self.execution_target())
    }
}

impl ClusterTarget<'_> {
    fn execution_target(&self) -> ExecutionTarget<'_> {
        ExecutionTarget {
            target: self.target,
            connection: &self.connection,
            timeouts: ApplyTimeouts::default(),
        }
    }
}

/// Executes the changes of a plan. `context` determines whether this resumes an earlier attempt.
pub fn execute(plan: &Plan, context: &ExecuteContext<'_>, place: ExecutionTarget<'_>) -> Report {
    let ids = plan.document().effect.waves.iter().flatten();
    let mut report = Report::new(ids.map(ToString::to_string));
    if let Err(stop) = execute_waves(plan, context, place, &mut report) {
        report.set_stop(stop);
    }
    report
}

/// Reports which objects abandoned attempts wrote, which they did not, and which match neither
/// state. Changes nothing.
pub fn report_abandoned(plan: &Plan, place: ExecutionTarget<'_>) -> Report {
    let ids = plan.document().effect.waves.iter().flatten();
    let mut report = Report::new(ids.map(ToString::to_string));
    let past = EarlierAttempts { resumes: true, begun: true, done: false };
    let mut begun = match PlanExecution::prepare(plan, place) {
        Ok(begun) => begun,
        Err(stop) => {
            report.mark_all_unread(&stop);
            report.set_stop(stop);
            return report;
        }
    };
    match check_objects(&mut begun.tasks, begun.context, &|_| past, &mut report) {
        // Drift is reported per object and does not prevent abandoning the apply.
        Ok(()) | Err(StopReason::Stale { .. }) => {}
        Err(stop) => report.set_stop(stop),
    }
    begun.report_objects(&mut report);
    report
}

/// A plan that is prepared for execution.
struct PlanExecution<'p> {
    tasks: Vec<ChangeTask<'p>>,
    waves: Vec<std::ops::Range<usize>>,
    context: ClusterContext<'p>,
    kinds: Arc<ServedKinds>,
}

impl<'p> PlanExecution<'p> {
    fn prepare(plan: &'p Plan, place: ExecutionTarget<'p>) -> Result<Self, StopReason> {
        let ExecutionTarget { target, connection, timeouts } = place;
        let (mut tasks, mut waves) = (Vec::new(), Vec::new());
        for wave in ChangeTask::from_plan(plan).map_err(cluster_stop)? {
            let first = tasks.len();
            tasks.extend(wave);
            waves.push(first..tasks.len());
        }
        let reached = connection.cluster(target).map_err(Box::new);
        let cluster = reached.map_err(|error| cluster_stop(ClusterError::Connect(error)))?;
        let context = ClusterContext { target, connection, cluster, timeouts };
        let kinds = discover_kinds(context, |cluster| async move { cluster.kinds().await })?;
        for task in &mut tasks {
            task.resolve_kind(&kinds);
        }
        Ok(Self { tasks, waves, context, kinds })
    }

    /// Tells the report which objects were written, for the record of the target.
    fn report_objects(self, report: &mut Report) {
        let written = |task: ChangeTask<'_>| {
            Some((task.id, WrittenObject { uid: task.result_uid?, result: task.result }))
        };
        report.objects = self.tasks.into_iter().filter_map(written).collect_map();
    }
}

fn execute_waves(
    plan: &Plan,
    context: &ExecuteContext<'_>,
    place: ExecutionTarget<'_>,
    report: &mut Report,
) -> Result<(), StopReason> {
    let looked = PlanExecution::prepare(plan, place).and_then(|begun| {
        check_namespaces(plan, &begun.tasks, &begun.kinds, begun.context)?;
        Ok(begun)
    });
    let mut begun = match looked {
        Ok(begun) => begun,
        Err(stop) => {
            if !context.spent.begun_before().is_empty() {
                // Writes that earlier attempts started may have taken effect, and were not checked.
                report.mark_changed();
            }
            return Err(stop);
        }
    };
    let ended = write_waves(plan, &mut begun, context, report);
    if let Err(stop) = &ended {
        hooks::clean_up_after_failure(&begun, stop, context);
    }
    begun.report_objects(report);
    ended
}

fn write_waves(
    plan: &Plan,
    begun: &mut PlanExecution<'_>,
    context: &ExecuteContext<'_>,
    report: &mut Report,
) -> Result<(), StopReason> {
    let past = |task: &ChangeTask<'_>| EarlierAttempts {
        resumes: context.resumes(),
        begun: context.spent.begun_before().contains(&task.id),
        done: context.spent.done_before().contains(&task.id),
    };
    hooks::recall_deletions(&mut begun.tasks, context);
    check_objects(&mut begun.tasks, begun.context, &past, report)?;
    // A resumed apply has not repeated the dry runs.
    let previewed = (!context.resumes()).then(Monotonic::now);
    let pre_hooks = hooks::of_phase(&begun.tasks, HookPhase::Pre);
    for (index, of) in begun.waves.clone().into_iter().enumerate() {
        if of.clone().any(|at| is_pending(report, at)) {
            let needed = wave_prerequisites(&begun.tasks, of.clone());
            wait_until_ready(begun, needed, context, report)?;
            (context.recheck)(index)
                .map_err(|found| StopReason::RelatedObjectsChanged { found })?;
            if index > 0 {
                recheck_namespaces(plan, begun, context, report)?;
            }
            wait_for_kinds(begun, of.clone(), context)?;
            write::write_wave(context, begun, of.clone(), report, previewed)?;
        }
        if pre_hooks.last().is_some_and(|last| of.contains(last)) {
            wait_until_ready(begun, pre_hooks.clone(), context, report)?;
            hooks::clean_up(begun, HookPhase::Pre, context, report)?;
        }
    }
    let all = (0..begun.tasks.len()).collect();
    wait_until_ready(begun, all, context, report)?;
    hooks::clean_up(begun, HookPhase::Post, context, report)?;
    let made = |at: usize| report.fate(at) == Some(Fate::Written);
    match (0..begun.tasks.len()).any(made) {
        true => recheck_namespaces(plan, begun, context, report),
        false => Ok(()),
    }
}

/// Waits until these tasks are ready, and marks them so that they are not awaited again.
fn wait_until_ready(
    begun: &mut PlanExecution<'_>,
    these: Vec<usize>,
    context: &ExecuteContext<'_>,
    report: &mut Report,
) -> Result<(), StopReason> {
    wait::wait(context, begun.context, &begun.tasks, &these, report)?;
    for at in these {
        if let Some(task) = begun.tasks.get_mut(at) {
            task.settled = true;
        }
    }
    Ok(())
}

/// The earlier changes that must be ready before a wave starts. These are only its dependencies,
/// since others may be waiting for this wave. A wave that deletes needs all earlier changes, as any
/// of them may take the deleted object's place.
fn wave_prerequisites(tasks: &[ChangeTask<'_>], wave: std::ops::Range<usize>) -> Vec<usize> {
    let of_wave = tasks.get(wave.clone()).unwrap_or_default();
    let deletes = of_wave.iter().any(|task| task.verb == change_task::Verb::Delete);
    let names: BTreeSet<&Label> =
        of_wave.iter().flat_map(|task| &task.operation.depends_on).collect();
    let makers: BTreeSet<&str> =
        of_wave.iter().map(|task| task.change.preview.by.as_str()).collect();
    let is_needed = |task: &ChangeTask<'_>| {
        deletes || names.contains(&task.operation.id) || makers.contains(task.id.as_str())
    };
    let before = tasks.get(..wave.start).unwrap_or_default().iter().enumerate();
    before.filter(|(_, task)| is_needed(task)).map(|(at, _)| at).collect()
}

/// Rechecks the namespaces in which objects are created. A create request identifies its namespace
/// by name, not uid, so it may have gone to a recreated namespace, which was not approved.
fn recheck_namespaces(
    plan: &Plan,
    begun: &PlanExecution<'_>,
    context: &ExecuteContext<'_>,
    report: &mut Report,
) -> Result<(), StopReason> {
    let (since, patience) = (Monotonic::now(), begun.context.timeouts);
    let stop = loop {
        match check_namespaces(plan, &begun.tasks, &begun.kinds, begun.context) {
            Ok(()) => return Ok(()),
            Err(StopReason::Cluster(error))
                if matches!(error.downcast_ref(), Some(ClusterError::Unanswered(_)))
                    && since.elapsed() < patience.max_outage
                    && context.ensure_not_interrupted().is_ok() =>
            {
                std::thread::sleep(patience.poll_interval(since));
            }
            Err(stop) => break stop,
        }
    };
    let other = if let StopReason::Stale { item, .. } = &stop { Some(item) } else { None };
    if other.is_none() && (0..begun.tasks.len()).any(|at| is_pending(report, at)) {
        // There is no evidence of drift, and the unwritten changes already show a partial apply.
        return Err(stop);
    }
    for (at, task) in begun.tasks.iter().enumerate().filter(|(_, task)| task.creates()) {
        let namespace = &task.change.resource.namespace;
        let there = other.is_none_or(|item| *item == format!("Namespace {namespace}"));
        if there && !namespace.is_empty() && report.fate(at) == Some(Fate::Written) {
            let why = "it may stand in another namespace than the one that it was planned for";
            report.mark_failed(at, None, why.to_owned());
            if other.is_some() {
                report.mark_changed();
            } else {
                report.mark_indeterminate();
            }
        }
    }
    Err(stop)
}

/// How long a kind may take to be served once its definition is established.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits until the cluster serves a wave's kinds, which an earlier wave may have defined.
fn wait_for_kinds(
    begun: &mut PlanExecution<'_>,
    of: std::ops::Range<usize>,
    context: &ExecuteContext<'_>,
) -> Result<(), StopReason> {
    let since = Monotonic::now();
    loop {
        let unserved = |task: &&ChangeTask<'_>| !task.is_served();
        let Some(task) = begun.tasks.get(of.clone()).into_iter().flatten().find(unserved) else {
            return Ok(());
        };
        if since.elapsed() >= DISCOVERY_TIMEOUT {
            let resource = &task.change.resource;
            let (kind, api_version) = (resource.kind.clone(), resource.api_version.clone());
            return Err(cluster_stop(ClusterError::KindNotServed { kind, api_version }));
        }
        context.ensure_not_interrupted()?;
        let kinds =
            discover_kinds(begun.context, |cluster| async move { cluster.refresh_kinds().await })?;
        let missing = begun.tasks.get_mut(of.clone()).into_iter().flatten();
        let mut left = false;
        for task in missing.filter(|task| !task.is_served()) {
            task.resolve_kind(&kinds);
            left |= !task.is_served();
        }
        if left {
            std::thread::sleep(begun.context.timeouts.min_poll_interval);
        }
    }
}

/// Runs a discovery request.
fn discover_kinds<F>(
    context: ClusterContext<'_>,
    ask: impl FnOnce(Cluster) -> F,
) -> Result<Arc<ServedKinds>, StopReason>
where
    F: Future<Output = Result<Arc<ServedKinds>, ApiError>> + Send + 'static,
{
    let found = context.cluster.run(ask(context.cluster.clone()));
    let found = found.ok_or_else(|| cluster_stop(ClusterError::Internal))?;
    found.map_err(|failure| {
        cluster_stop(ClusterError::Unanswered(context.describe_failure(&failure)))
    })
}

fn cluster_stop(error: ClusterError) -> StopReason {
    StopReason::Cluster(Box::new(error))
}
