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
mod in_flight;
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

use super::client::{Cluster, Failure, Kinds};
use super::preview::{ClusterTarget, Reach};
use crate::apply::report::{Report, Stop};
use crate::apply::{Execute, Run};
use crate::config::KubernetesTarget;
use crate::document::ids::Label;
use crate::document::statement::ApprovalId;
use crate::document::statement::Fate;
use crate::ledger::Ledger;
use crate::plan::Plan;

use change_task::ChangeTask;
use context::ClusterContext;
use drift::EarlierAttempts;
use preflight::{is_open, namespaces, survey};

pub use error::{ClusterError, WriteError};
pub use rollout_status::{Readiness, readiness};
pub use send::{Ask, Sent, send};

/// Timeouts and polling intervals that the plan does not specify.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Patience {
    /// An older dry run is repeated just before the write.
    pub previewed: Duration,
    /// After this long, a request that had no effect will have none: an API server gives one up
    /// after 34 seconds (k8s.io/apiserver, `requestTimeoutUpperBound`).
    pub settles: Duration,
    /// How long to keep retrying an unresponsive or busy cluster.
    pub silence: Duration,
    /// The minimum interval between reads of the same object.
    pub shortest: Duration,
    /// The maximum interval between reads of the same object.
    pub longest: Duration,
}

impl Patience {
    /// The delay until the next read. It grows with the time already spent waiting.
    fn pause(&self, since: Monotonic) -> Duration {
        (since.elapsed() / 4).clamp(self.shortest, self.longest)
    }
}

impl Default for Patience {
    fn default() -> Self {
        Self {
            previewed: Duration::from_secs(60),
            settles: Duration::from_secs(40),
            silence: Duration::from_secs(120),
            shortest: Duration::from_millis(250),
            longest: Duration::from_secs(5),
        }
    }
}

/// The cluster that a plan is executed on.
#[derive(Clone, Copy)]
pub struct Place<'a> {
    /// The target, from the trusted configuration.
    pub target: &'a KubernetesTarget,
    /// The connection to its cluster.
    pub reach: &'a Reach,
    /// Timeouts and polling intervals.
    pub patience: Patience,
}

impl Execute for ClusterTarget<'_> {
    fn execute(&self, plan: &Plan, run: &Run<'_>) -> Report {
        execute(plan, run, self.place())
    }

    fn abandoned(&self, plan: &Plan, _attempts: &[ApprovalId], _ledger: &Ledger) -> Report {
        given_up(plan, self.place())
    }
}

impl ClusterTarget<'_> {
    fn place(&self) -> Place<'_> {
        Place { target: self.target, reach: &self.reach, patience: Patience::default() }
    }
}

/// Executes the changes of a plan. `run` determines whether this resumes an earlier attempt.
pub fn execute(plan: &Plan, run: &Run<'_>, place: Place<'_>) -> Report {
    let ids = plan.document().effect.waves.iter().flatten();
    let mut report = Report::new(ids.map(ToString::to_string));
    if let Err(stop) = go(plan, run, place, &mut report) {
        report.stopped(stop);
    }
    report
}

/// Reports which objects abandoned attempts wrote, which they did not, and which match neither
/// state. Changes nothing.
pub fn given_up(plan: &Plan, place: Place<'_>) -> Report {
    let ids = plan.document().effect.waves.iter().flatten();
    let mut report = Report::new(ids.map(ToString::to_string));
    let past = EarlierAttempts { resumes: true, begun: true, done: false };
    let mut begun = match Begun::of(plan, place) {
        Ok(begun) => begun,
        Err(stop) => {
            report.unseen(&stop);
            report.stopped(stop);
            return report;
        }
    };
    match survey(&mut begun.tasks, begun.context, &|_| past, &mut report) {
        // Drift is reported per object and does not prevent abandoning the apply.
        Ok(()) | Err(Stop::Stale { .. }) => {}
        Err(stop) => report.stopped(stop),
    }
    report
}

/// A plan that is prepared for execution.
struct Begun<'p> {
    tasks: Vec<ChangeTask<'p>>,
    waves: Vec<std::ops::Range<usize>>,
    context: ClusterContext<'p>,
    kinds: Arc<Kinds>,
}

impl<'p> Begun<'p> {
    fn of(plan: &'p Plan, place: Place<'p>) -> Result<Self, Stop> {
        let Place { target, reach, patience } = place;
        let (mut tasks, mut waves) = (Vec::new(), Vec::new());
        for wave in ChangeTask::all(plan).map_err(cluster)? {
            let first = tasks.len();
            tasks.extend(wave);
            waves.push(first..tasks.len());
        }
        let reached = reach.cluster(target);
        let reached = reached.map_err(|error| cluster(ClusterError::Unreached(Box::new(error))))?;
        let context = ClusterContext { target, reach, cluster: reached, patience };
        let kinds = served(context, |cluster| async move { cluster.kinds().await })?;
        for task in &mut tasks {
            task.find(&kinds);
        }
        Ok(Self { tasks, waves, context, kinds })
    }
}

fn go(plan: &Plan, run: &Run<'_>, place: Place<'_>, report: &mut Report) -> Result<(), Stop> {
    let looked = Begun::of(plan, place).and_then(|begun| {
        namespaces(plan, &begun.tasks, &begun.kinds, begun.context)?;
        Ok(begun)
    });
    let mut begun = match looked {
        Ok(begun) => begun,
        Err(stop) => {
            if !run.spent.begun_before().is_empty() {
                // Writes that earlier attempts started may have taken effect, and were not checked.
                report.took_effect();
            }
            return Err(stop);
        }
    };
    let past = |task: &ChangeTask<'_>| EarlierAttempts {
        resumes: run.resumes(),
        begun: run.spent.begun_before().contains(&task.id),
        done: run.spent.done_before().contains(&task.id),
    };
    survey(&mut begun.tasks, begun.context, &past, report)?;
    // A resumed apply has not repeated the dry runs.
    let previewed = (!run.resumes()).then(Monotonic::now);
    for (index, of) in begun.waves.clone().into_iter().enumerate() {
        if of.clone().any(|at| is_open(report, at)) {
            let needed = needed_by(&begun.tasks, of.clone());
            ready(&mut begun, needed, run, report)?;
            (run.recheck)(index).map_err(|found| Stop::Facts { found })?;
            if index > 0 {
                placed(plan, &begun, run, report)?;
            }
            find(&mut begun, of.clone(), run)?;
            write::write(run, &mut begun, of, report, previewed)?;
        }
    }
    let all = (0..begun.tasks.len()).collect();
    ready(&mut begun, all, run, report)?;
    let made = |at: usize| report.fate(at) == Some(Fate::Written);
    match (0..begun.tasks.len()).any(made) {
        true => placed(plan, &begun, run, report),
        false => Ok(()),
    }
}

/// Waits until these tasks are ready, and marks them so that they are not awaited again.
fn ready(
    begun: &mut Begun<'_>,
    these: Vec<usize>,
    run: &Run<'_>,
    report: &mut Report,
) -> Result<(), Stop> {
    wait::wait(run, begun.context, &begun.tasks, &these, report)?;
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
fn needed_by(tasks: &[ChangeTask<'_>], wave: std::ops::Range<usize>) -> Vec<usize> {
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
fn placed(plan: &Plan, begun: &Begun<'_>, run: &Run<'_>, report: &mut Report) -> Result<(), Stop> {
    let (since, patience) = (Monotonic::now(), begun.context.patience);
    let stop = loop {
        match namespaces(plan, &begun.tasks, &begun.kinds, begun.context) {
            Ok(()) => return Ok(()),
            Err(Stop::Cluster(error))
                if matches!(error.downcast_ref(), Some(ClusterError::Unanswered(_)))
                    && since.elapsed() < patience.silence
                    && run.wanted().is_ok() =>
            {
                std::thread::sleep(patience.pause(since));
            }
            Err(stop) => break stop,
        }
    };
    let other = if let Stop::Stale { item, .. } = &stop { Some(item) } else { None };
    if other.is_none() && (0..begun.tasks.len()).any(|at| is_open(report, at)) {
        // There is no evidence of drift, and the unwritten changes already show a partial apply.
        return Err(stop);
    }
    for (at, task) in begun.tasks.iter().enumerate().filter(|(_, task)| task.creates()) {
        let namespace = &task.change.resource.namespace;
        let there = other.is_none_or(|item| *item == format!("Namespace {namespace}"));
        if there && !namespace.is_empty() && report.fate(at) == Some(Fate::Written) {
            let why = "it may stand in another namespace than the one that it was planned for";
            report.failed(at, None, why.to_owned());
            if other.is_some() {
                report.took_effect();
            } else {
                report.lost_sight();
            }
        }
    }
    Err(stop)
}

/// How long a kind may take to be served once its definition is established.
const SERVED: Duration = Duration::from_secs(30);

/// Waits until the cluster serves a wave's kinds, which an earlier wave may have defined.
fn find(begun: &mut Begun<'_>, of: std::ops::Range<usize>, run: &Run<'_>) -> Result<(), Stop> {
    let since = Monotonic::now();
    loop {
        let unserved = |task: &&ChangeTask<'_>| !task.is_served();
        let Some(task) = begun.tasks.get(of.clone()).into_iter().flatten().find(unserved) else {
            return Ok(());
        };
        if since.elapsed() >= SERVED {
            let resource = &task.change.resource;
            let (kind, api_version) = (resource.kind.clone(), resource.api_version.clone());
            return Err(cluster(ClusterError::Unserved { kind, api_version }));
        }
        run.wanted()?;
        let kinds = served(begun.context, |cluster| async move { cluster.kinds_again().await })?;
        let missing = begun.tasks.get_mut(of.clone()).into_iter().flatten();
        let mut left = false;
        for task in missing.filter(|task| !task.is_served()) {
            task.find(&kinds);
            left |= !task.is_served();
        }
        if left {
            std::thread::sleep(begun.context.patience.shortest);
        }
    }
}

/// Runs a discovery request.
fn served<F>(
    context: ClusterContext<'_>,
    ask: impl FnOnce(Cluster) -> F,
) -> Result<Arc<Kinds>, Stop>
where
    F: Future<Output = Result<Arc<Kinds>, Failure>> + Send + 'static,
{
    let found = context.cluster.run(ask(context.cluster.clone()));
    let found = found.ok_or_else(|| cluster(ClusterError::Broken))?;
    found.map_err(|failure| cluster(ClusterError::Unanswered(context.said(&failure))))
}

fn cluster(error: ClusterError) -> Stop {
    Stop::Cluster(Box::new(error))
}
