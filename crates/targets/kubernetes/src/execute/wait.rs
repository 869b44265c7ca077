//! Waits for written objects to become ready, and reports those that do not. Never writes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant as Monotonic};

use countersign_core::collect::CollectMap as _;
use countersign_gate::apply::{ExecuteContext, Report, StopReason};
use countersign_manifest::document::receipt::Fate;
use countersign_remote::kubernetes::{ApiError, Kind, StatusReason};
use serde_json::Value;

use super::change_task::{ChangeTask, Verb};
use super::context::ClusterContext;
use super::in_flight::{InFlightRequests, Response};
use super::preflight::{LIST_THRESHOLD, TICK};
use super::replace::describe_pending_deletion;
use super::rollout_status::Readiness;

/// Maximum number of requests in flight.
const MAX_CONCURRENCY: usize = 16;

/// An object that is not ready yet.
struct PendingObject {
    /// Why it is not ready; empty before the first poll.
    why: String,
    /// When to poll next; `None` while a poll is in flight.
    next: Option<Monotonic>,
}

/// A kind and a namespace, which one list request covers.
type Group = (Kind, String);

struct ReadinessPoller<'w, 'r, 'p> {
    run: &'w ExecuteContext<'r>,
    context: ClusterContext<'w>,
    tasks: &'w [ChangeTask<'p>],
    report: &'w mut Report,
    since: Monotonic,
    in_flight: InFlightRequests,
    awaited: BTreeMap<usize, PendingObject>,
    /// Groups that are being listed, keyed by their first task.
    listed: BTreeMap<usize, Group>,
    /// Groups that may not be listed.
    unlistable: BTreeSet<Group>,
    last_progress: String,
}

/// Waits for the given objects, if the plan asks for that.
///
/// # Errors
/// A [`StopReason`] for the first object that is not ready in time, or for an interrupt.
pub(super) fn wait(
    run: &ExecuteContext<'_>,
    context: ClusterContext<'_>,
    tasks: &[ChangeTask<'_>],
    these: &[usize],
    report: &mut Report,
) -> Result<(), StopReason> {
    let since = Monotonic::now();
    let fresh = |at| (at, PendingObject { why: String::new(), next: Some(since) });
    let is_awaited =
        |at: &usize| tasks.get(*at).is_some_and(|task| is_awaited(task, report.fate(*at)));
    let awaited = these.iter().copied().filter(is_awaited);
    let waiting = ReadinessPoller {
        run,
        context,
        tasks,
        awaited: awaited.map(fresh).collect_map(),
        report,
        since,
        in_flight: InFlightRequests::new(context.cluster),
        listed: BTreeMap::new(),
        unlistable: BTreeSet::new(),
        last_progress: String::new(),
    };
    waiting.poll_until_ready()
}

fn is_awaited(task: &ChangeTask<'_>, fate: Option<Fate>) -> bool {
    let written = matches!(fate, Some(Fate::Written | Fate::AlreadyWritten));
    written && task.operation.wait.ready && !task.settled
}

impl ReadinessPoller<'_, '_, '_> {
    fn poll_until_ready(mut self) -> Result<(), StopReason> {
        while !self.awaited.is_empty() {
            if (self.run.interrupted)() {
                self.report_unready(None, "it was interrupted while this was waited for");
                return Err(StopReason::Interrupted);
            }
            self.poll_due();
            if self.in_flight.pending() == 0 {
                std::thread::sleep(self.context.timeouts.min_poll_interval.min(TICK));
                continue;
            }
            let Some((at, told)) = self.in_flight.next(TICK) else { continue };
            let heard = self.on_response(at, told);
            // Schedule all members of a list together, so that one list covers them again.
            let next = Monotonic::now() + self.context.timeouts.poll_interval(self.since);
            for (at, found) in heard {
                self.record_readiness(at, found, next)?;
            }
            self.report_progress();
        }
        Ok(())
    }

    fn group(&self, at: usize) -> Option<Group> {
        let place = self.tasks.get(at)?.place.as_ref()?;
        Some((place.kind.clone(), place.namespace.clone()))
    }

    /// Polls the objects that are due, using a list for large groups.
    fn poll_due(&mut self) {
        let now = Monotonic::now();
        let due = |one: &PendingObject| one.next.is_some_and(|next| next <= now);
        let due: Vec<usize> =
            self.awaited.iter().filter(|(_, one)| due(one)).map(|(at, _)| *at).collect();
        let mut groups: BTreeMap<Group, Vec<usize>> = BTreeMap::new();
        for at in due {
            if let Some(group) = self.group(at) {
                groups.entry(group).or_default().push(at);
            }
        }
        for (group, members) in groups {
            if self.in_flight.pending() >= MAX_CONCURRENCY {
                return;
            }
            let lists = members.len() >= LIST_THRESHOLD && group.0.listable;
            if let (true, Some(first)) =
                (lists && !self.unlistable.contains(&group), members.first())
            {
                self.in_flight.list(*first, group.clone());
                self.listed.insert(*first, group);
                members.iter().for_each(|at| self.mark_in_flight(*at));
                continue;
            }
            for at in members {
                let place = self.tasks.get(at).and_then(|task| task.place.clone());
                let Some(place) = place.filter(|_| self.in_flight.pending() < MAX_CONCURRENCY)
                else {
                    break;
                };
                self.in_flight.get(at, place, Duration::ZERO);
                self.mark_in_flight(at);
            }
        }
    }

    fn mark_in_flight(&mut self, at: usize) {
        if let Some(one) = self.awaited.get_mut(&at) {
            one.next = None;
        }
    }

    fn members_in_flight(&self, group: &Group) -> Vec<usize> {
        let waiting = self.awaited.iter().filter(|(_, one)| one.next.is_none());
        waiting.map(|(at, _)| *at).filter(|at| self.group(*at).as_ref() == Some(group)).collect()
    }

    /// Returns the readiness of each object that a response covers.
    fn on_response(&mut self, at: usize, told: Response) -> Vec<(usize, Readiness)> {
        let waited = self.since.elapsed();
        match told {
            Response::Get(found) => vec![(at, self.task_readiness(at, found.as_ref(), waited))],
            Response::List(found) => {
                let Some(group) = self.listed.remove(&at) else { return Vec::new() };
                let members = self.members_in_flight(&group);
                match found {
                    Ok(objects) => self.list_readiness(&members, objects, waited),
                    Err(failure) if failure.reason() == Some(&StatusReason::Forbidden) => {
                        self.unlistable.insert(group);
                        let now = Monotonic::now();
                        for at in members {
                            if let Some(one) = self.awaited.get_mut(&at) {
                                one.next = Some(now);
                            }
                        }
                        Vec::new()
                    }
                    Err(failure) => {
                        let said = Readiness::Waiting(self.context.describe_failure(&failure));
                        members.into_iter().map(|at| (at, said.clone())).collect()
                    }
                }
            }
            Response::DryRun(_) | Response::Write(_) | Response::Aborted => {
                let group = self.listed.remove(&at);
                let members = group.map_or(vec![at], |group| self.members_in_flight(&group));
                let said = Readiness::Waiting("it could not be looked at".to_owned());
                members.into_iter().map(|at| (at, said.clone())).collect()
            }
        }
    }

    /// Matches listed objects to their tasks and returns the readiness of each.
    fn list_readiness(
        &self,
        members: &[usize],
        objects: Vec<Value>,
        waited: Duration,
    ) -> Vec<(usize, Readiness)> {
        let name = |object: &Value| {
            object.pointer("/metadata/name").and_then(Value::as_str).map(str::to_owned)
        };
        let mut found: BTreeMap<String, Value> =
            objects.into_iter().filter_map(|object| Some((name(&object)?, object))).collect_map();
        let one = |at: &usize| {
            let name = self.tasks.get(*at).map(|task| task.change.id.name.as_str());
            let live = name.and_then(|name| found.remove(name));
            (*at, self.task_readiness(*at, Ok(&live), waited))
        };
        members.iter().map(one).collect()
    }

    fn task_readiness(
        &self,
        at: usize,
        found: Result<&Option<Value>, &ApiError>,
        waited: Duration,
    ) -> Readiness {
        let Some(task) = self.tasks.get(at) else { return Readiness::Silent };
        let live = match found {
            Ok(live) => live,
            // The cluster may recover before the timeout.
            Err(failure) => return Readiness::Waiting(self.context.describe_failure(failure)),
        };
        match (task.verb, live) {
            (Verb::Delete, None) => Readiness::Ready,
            (Verb::Delete, Some(live)) => {
                let uid = live.pointer("/metadata/uid").and_then(Value::as_str);
                match uid == task.change.guard.get("uid").map(String::as_str) {
                    true => Readiness::Waiting(describe_pending_deletion(live)),
                    // The name was reused, so the deleted object is gone.
                    false => Readiness::Ready,
                }
            }
            // The TTL only starts once the Job has finished.
            (_, None) if task.removes_itself() => Readiness::Ready,
            (_, None) => Readiness::Failed("it is gone".to_owned()),
            (_, Some(live)) => task.readiness(live, waited),
        }
    }

    /// Records an object's readiness. If it is not ready, it is polled again at `next`.
    fn record_readiness(
        &mut self,
        at: usize,
        found: Readiness,
        next: Monotonic,
    ) -> Result<(), StopReason> {
        let Some(task) = self.tasks.get(at) else { return Ok(()) };
        let timeout = Duration::from_secs(u64::from(task.operation.wait.timeout_seconds));
        let (why, over) = match found {
            Readiness::Ready | Readiness::Silent => {
                self.awaited.remove(&at);
                return Ok(());
            }
            Readiness::Waiting(why) => (why, self.since.elapsed() >= timeout),
            Readiness::Failed(why) => (why, true),
        };
        let why = self.context.redact(&why);
        if over {
            self.report.mark_not_ready(at, &why);
            self.report_unready(Some(at), "it was not waited for to its end");
            return Err(StopReason::Unready { item: task.display_name(), why });
        }
        // Poll a Job with a TTL often, to see its outcome before it is deleted.
        let soon = task
            .removes_itself()
            .then(|| Monotonic::now() + self.context.timeouts.min_poll_interval);
        if let Some(one) = self.awaited.get_mut(&at) {
            one.why = why;
            one.next = Some(soon.unwrap_or(next));
        }
        Ok(())
    }

    /// Reports all pending objects except `but` as not ready.
    fn report_unready(&mut self, but: Option<usize>, otherwise: &str) {
        for (at, one) in self.awaited.iter().filter(|(at, _)| Some(**at) != but) {
            let why = if one.why.is_empty() { otherwise } else { &one.why };
            self.report.mark_not_ready(*at, why);
        }
    }

    /// Reports the first pending object, its reason, and how many others remain.
    fn report_progress(&mut self) {
        let known = self.awaited.iter().find(|(_, one)| !one.why.is_empty());
        let Some((one, task)) = known.and_then(|(at, one)| Some((one, self.tasks.get(*at)?)))
        else {
            return;
        };
        let more = match self.awaited.len().saturating_sub(1) {
            0 => String::new(),
            more => format!(" (and {more} more)"),
        };
        let until = if task.verb == Verb::Delete { " to be gone" } else { "" };
        let line = format!("waiting for {}{until}: {}{more}", task.display_name(), one.why);
        if line != self.last_progress {
            (self.run.progress)(&line);
            self.last_progress = line;
        }
    }
}
