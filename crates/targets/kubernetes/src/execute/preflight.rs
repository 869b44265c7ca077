//! Checks every object before the first write, to find most problems while nothing has changed. A
//! resumed apply also learns here how far it got.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_gate::apply::{Report, StopReason};
use countersign_manifest::document::effect::TargetIdentity;
use countersign_manifest::document::receipt::Fate;
use countersign_plan::Plan;
use countersign_remote::kubernetes::{
    ApiError, Cluster, CompactObject, Kind, ObjectRef, ServedKinds,
};
use serde_json::Value;

use super::change_task::{ChangeTask, TaskState, uid};
use super::cluster_stop;
use super::context::ClusterContext;
use super::drift::{EarlierAttempts, LiveState, classify_live_state};
use super::error::ClusterError;
use super::in_flight::{InFlightRequests, Response};

/// Maximum number of concurrent reads.
const MAX_CONCURRENCY: usize = 32;
/// With at least this many objects of one kind and namespace, one list replaces the reads.
pub(super) const LIST_THRESHOLD: usize = 32;
/// How long to wait for a response before checking for an interrupt.
pub(super) const TICK: Duration = Duration::from_millis(200);

/// Checks the object of every task. Reports each one that cannot be written and returns the first
/// error. `past` tells what earlier attempts did to a task.
///
/// # Errors
/// [`StopReason`].
pub(super) fn check_objects<'p>(
    tasks: &mut [ChangeTask<'p>],
    context: ClusterContext<'_>,
    past: &dyn Fn(&ChangeTask<'p>) -> EarlierAttempts,
    report: &mut Report,
) -> Result<(), StopReason> {
    let mut in_flight = InFlightRequests::new(context.cluster);
    let mut stop: Option<(usize, StopReason)> = None;
    let mut left: BTreeSet<usize> = (0..tasks.len()).collect();
    for group in listable_groups(tasks) {
        let Some(mut found) = list_group(&group, context) else { continue };
        for (at, name) in group.members {
            left.remove(&at);
            let Some(task) = tasks.get_mut(at) else { continue };
            let live = found.remove(&name).map(|object| object.to_value());
            if let Err(other) = check_object(task, at, (live.as_ref(), past(task)), context, report)
            {
                keep_first(&mut stop, at, other);
            }
        }
    }
    loop {
        while in_flight.pending() < MAX_CONCURRENCY
            && let Some(at) = left.pop_first()
        {
            let Some(task) = tasks.get_mut(at) else { continue };
            match task.place.clone() {
                Some(place) => in_flight.get(at, place, Duration::ZERO),
                // The kind is not served, so the object cannot exist.
                None => {
                    if let Err(found) = check_object(task, at, (None, past(task)), context, report)
                    {
                        keep_first(&mut stop, at, found);
                    }
                }
            }
        }
        if in_flight.pending() == 0 {
            break;
        }
        let Some((at, told)) = in_flight.next(TICK) else { continue };
        let Some(task) = tasks.get_mut(at) else { continue };
        let settled = match told {
            Response::Get(Ok(live)) => {
                check_object(task, at, (live.as_ref(), past(task)), context, report)
            }
            Response::Get(Err(failure)) => {
                if past(task).begun {
                    // An earlier attempt may have written it.
                    report.mark_changed();
                }
                let said = context.describe_failure(&failure);
                Err(report.mark_refused(at, cluster_stop(ClusterError::Unanswered(said))))
            }
            Response::List(_) | Response::DryRun(_) | Response::Write(_) | Response::Aborted => {
                Err(report.mark_refused(at, cluster_stop(ClusterError::Internal)))
            }
        };
        if let Err(found) = settled {
            keep_first(&mut stop, at, found);
        }
    }
    stop.map_or(Ok(()), |(_, stop)| Err(stop))
}

/// Objects of one kind and namespace.
struct Group {
    kind: Kind,
    namespace: String,
    /// Index and name of each.
    members: Vec<(usize, String)>,
}

/// The groups that are large enough to list.
fn listable_groups(tasks: &[ChangeTask<'_>]) -> Vec<Group> {
    let mut found: BTreeMap<(&Kind, &str), Vec<(usize, String)>> = BTreeMap::new();
    for (at, task) in tasks.iter().enumerate() {
        let Some(ObjectRef { kind, namespace, name }) = &task.place else { continue };
        if kind.listable {
            found.entry((kind, namespace)).or_default().push((at, name.clone()));
        }
    }
    let group = |((kind, namespace), members): ((&Kind, &str), Vec<_>)| Group {
        kind: kind.clone(),
        namespace: namespace.to_owned(),
        members,
    };
    found.into_iter().filter(|(_, members)| members.len() >= LIST_THRESHOLD).map(group).collect()
}

/// A group's objects by name; `None` if listing fails and they must be read individually.
fn list_group(
    group: &Group,
    context: ClusterContext<'_>,
) -> Option<BTreeMap<String, CompactObject>> {
    let Group { kind, namespace, members } = group;
    let (cluster, kind, namespace) = (context.cluster.clone(), kind.clone(), namespace.clone());
    let wanted: BTreeSet<String> = members.iter().map(|(_, name)| name.clone()).collect();
    let found = context.cluster.run(async move {
        let named = |object: Value| {
            let name = object.pointer("/metadata/name").and_then(Value::as_str)?.to_owned();
            wanted.contains(&name).then(|| (name, CompactObject::new(&object)))
        };
        cluster.list_filter_map(&kind, &namespace, named).await
    });
    Some(found?.ok()?.into_iter().collect_map())
}

/// Keeps the error that is first in plan order, regardless of response order.
fn keep_first(stop: &mut Option<(usize, StopReason)>, at: usize, found: StopReason) {
    if stop.as_ref().is_none_or(|(first, _)| at < *first) {
        *stop = Some((at, found));
    }
}

fn check_object(
    task: &mut ChangeTask<'_>,
    at: usize,
    (live, past): (Option<&Value>, EarlierAttempts),
    context: ClusterContext<'_>,
    report: &mut Report,
) -> Result<(), StopReason> {
    task.state = TaskState::Idle;
    let stale =
        |task: &ChangeTask<'_>, found| StopReason::Stale { item: task.display_name(), found };
    match classify_live_state(task, live, past, context) {
        Ok(LiveState::Before(known)) => task.last_read = Some(known),
        Ok(LiveState::After(digest)) => {
            task.result_uid = live.and_then(uid);
            report.mark_already_written(at, digest);
        }
        Ok(LiveState::Terminating) => report.mark_already_written(at, None),
        Ok(LiveState::DeletedForReplacement(known)) => {
            report.mark_changed();
            task.deleted_uid = Some(planned_uid(task));
            task.last_read = Some(known);
        }
        Ok(LiveState::TerminatingForReplacement) => {
            report.mark_changed();
            task.deleted_uid = Some(planned_uid(task));
        }
        Ok(LiveState::Drifted(found)) => {
            if past.begun {
                // This apply may have written it before another writer changed it.
                report.mark_changed();
            }
            return Err(report.mark_refused(at, stale(task, found)));
        }
        Err(found) => return Err(report.mark_refused(at, stale(task, found))),
    }
    Ok(())
}

fn namespace_id(name: &str) -> ResourceId {
    let (group, kind, namespace) = (String::new(), "Namespace".to_owned(), String::new());
    IdParts { group, kind, namespace, name: name.to_owned() }.into()
}

fn planned_uid(task: &ChangeTask<'_>) -> String {
    task.change.guard.get("uid").cloned().unwrap_or_default()
}

/// Whether a change still has to be written.
pub(super) fn is_pending(report: &Report, at: usize) -> bool {
    report.fate(at) == Some(Fate::NotWritten)
}

/// Checks that namespaces still have the uid that was planned or that this apply created, since a
/// new object has no uid of its own to check. Skips namespaces in which nothing is created; the
/// plan may delete those.
///
/// # Errors
/// [`StopReason::Stale`], [`StopReason::Cluster`].
pub(super) fn check_namespaces(
    plan: &Plan,
    tasks: &[ChangeTask<'_>],
    kinds: &ServedKinds,
    context: ClusterContext<'_>,
) -> Result<(), StopReason> {
    let none = BTreeMap::new();
    let target = &plan.document().effect.target;
    let named =
        if let TargetIdentity::Kubernetes { namespaces, .. } = target { namespaces } else { &none };
    let kind = kinds.find("v1", "Namespace").ok_or_else(|| {
        let (kind, api_version) = ("Namespace".to_owned(), "v1".to_owned());
        cluster_stop(ClusterError::KindNotServed { kind, api_version })
    })?;
    // Namespaces that the plan itself creates have no planned uid.
    let made: BTreeMap<&ResourceId, &str> = tasks
        .iter()
        .filter_map(|task| Some((&task.change.id, task.result_uid.as_deref()?)))
        .collect_map();
    let uid_of = |name: &String, uid: &String| match uid.as_str() {
        "" => made.get(&namespace_id(name)).map(|uid| (*uid).to_owned()),
        uid => Some(uid.to_owned()),
    };
    let with_new: BTreeSet<&String> = tasks
        .iter()
        .filter(|task| task.creates())
        .map(|task| &task.change.resource.namespace)
        .collect();
    let named_here = named.iter().filter(|(name, _)| with_new.contains(name));
    let known: Vec<(&String, String)> =
        named_here.filter_map(|(name, uid)| Some((name, uid_of(name, uid)?))).collect();
    let places = known.iter().map(|(name, _)| ObjectRef {
        kind: kind.clone(),
        namespace: String::new(),
        name: (*name).clone(),
    });
    let (cluster, places) = (context.cluster.clone(), places.collect::<Vec<_>>());
    let found = context.cluster.run(async move {
        let look = |cluster: Cluster, place| async move { cluster.get(&place).await };
        cluster.map_concurrently(places, MAX_CONCURRENCY, look).await
    });
    let found = found.ok_or_else(|| cluster_stop(ClusterError::Internal))?;
    for ((name, uid), found) in known.into_iter().zip(found) {
        let live = found.map_err(|failure| {
            let said = context.describe_failure(&failure);
            cluster_stop(match failure {
                ApiError::Refused(_) => ClusterError::Refused(said),
                ApiError::Unanswered(_) => ClusterError::Unanswered(said),
            })
        })?;
        let text = |pointer| live.as_ref().and_then(|live| live.pointer(pointer)?.as_str());
        let stale = |found: &str| {
            Err(StopReason::Stale { item: format!("Namespace {name}"), found: found.to_owned() })
        };
        match text("/metadata/uid") {
            None => return stale("it is gone"),
            Some(found) if found != uid => {
                let after = match named.get(name).is_some_and(String::is_empty) {
                    true => "this apply made it",
                    false => "planning",
                };
                return stale(&format!("it was deleted and recreated after {after}"));
            }
            Some(_) if text("/metadata/deletionTimestamp").is_some() => {
                return stale("it is being deleted");
            }
            Some(_) => {}
        }
    }
    Ok(())
}
