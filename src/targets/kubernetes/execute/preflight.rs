//! Checks every object before the first write, to find most problems while nothing has changed. A
//! resumed apply also learns here how far it got.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use super::change_task::{ChangeTask, State, uid};
use super::context::ClusterContext;
use super::drift::{EarlierAttempts, Standing, judge};
use super::error::ClusterError;
use super::in_flight::{InFlightRequests, Look, Response};
use crate::apply::report::{Report, Stop};
use crate::document::effect::TargetIdentity;
use crate::document::ids::{IdParts, ResourceId};
use crate::document::statement::Fate;
use crate::plan::Plan;
use crate::targets::kubernetes::client::{Cluster, Failure, Kind, Kinds, Packed, Place};

/// Maximum number of concurrent reads.
const WIDTH: usize = 32;
/// With at least this many objects of one kind and namespace, one list replaces the reads.
pub(super) const MANY: usize = 32;
/// How long to wait for a response before checking for an interrupt.
pub(super) const TICK: Duration = Duration::from_millis(200);

/// Checks the object of every task. Reports each one that cannot be written and returns the first
/// error. `past` tells what earlier attempts did to a task.
///
/// # Errors
/// [`Stop`].
pub(super) fn survey<'p>(
    tasks: &mut [ChangeTask<'p>],
    context: ClusterContext<'_>,
    past: &dyn Fn(&ChangeTask<'p>) -> EarlierAttempts,
    report: &mut Report,
) -> Result<(), Stop> {
    let mut in_flight = InFlightRequests::new(context.cluster);
    let mut stop: Option<(usize, Stop)> = None;
    let mut left: BTreeSet<usize> = (0..tasks.len()).collect();
    for group in many(tasks) {
        let Some(mut found) = listed(&group, context) else { continue };
        for (at, name) in group.members {
            left.remove(&at);
            let Some(task) = tasks.get_mut(at) else { continue };
            let live = found.remove(&name).map(|object| object.open());
            if let Err(other) = settle(task, at, (live.as_ref(), past(task)), context, report) {
                keep_first(&mut stop, at, other);
            }
        }
    }
    loop {
        while in_flight.under_way() < WIDTH
            && let Some(at) = left.pop_first()
        {
            let Some(task) = tasks.get_mut(at) else { continue };
            match task.place.clone() {
                Some(place) => in_flight.look(at, Look { after: Duration::ZERO, place }),
                // The kind is not served, so the object cannot exist.
                None => {
                    if let Err(found) = settle(task, at, (None, past(task)), context, report) {
                        keep_first(&mut stop, at, found);
                    }
                }
            }
        }
        if in_flight.under_way() == 0 {
            break;
        }
        let Some((at, told)) = in_flight.next(TICK) else { continue };
        let Some(task) = tasks.get_mut(at) else { continue };
        let settled = match told {
            Response::Found(Ok(live)) => {
                settle(task, at, (live.as_ref(), past(task)), context, report)
            }
            Response::Found(Err(failure)) => {
                if past(task).begun {
                    // An earlier attempt may have written it.
                    report.took_effect();
                }
                let said = context.said(&failure);
                let stop = Stop::Cluster(Box::new(ClusterError::Unanswered(said)));
                Err(report.refused(at, stop))
            }
            Response::Listed(_) | Response::DryRun(_) | Response::Sent(_) | Response::Broken => {
                Err(report.refused(at, Stop::Cluster(Box::new(ClusterError::Broken))))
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
fn many(tasks: &[ChangeTask<'_>]) -> Vec<Group> {
    let mut found: BTreeMap<(&Kind, &str), Vec<(usize, String)>> = BTreeMap::new();
    for (at, task) in tasks.iter().enumerate() {
        let Some(Place { kind, namespace, name }) = &task.place else { continue };
        if kind.listable {
            found.entry((kind, namespace)).or_default().push((at, name.clone()));
        }
    }
    let group = |((kind, namespace), members): ((&Kind, &str), Vec<_>)| Group {
        kind: kind.clone(),
        namespace: namespace.to_owned(),
        members,
    };
    found.into_iter().filter(|(_, members)| members.len() >= MANY).map(group).collect()
}

/// A group's objects by name; `None` if listing fails and they must be read individually.
fn listed(group: &Group, context: ClusterContext<'_>) -> Option<BTreeMap<String, Packed>> {
    let Group { kind, namespace, members } = group;
    let (cluster, kind, namespace) = (context.cluster.clone(), kind.clone(), namespace.clone());
    let wanted: BTreeSet<String> = members.iter().map(|(_, name)| name.clone()).collect();
    let found = context.cluster.run(async move {
        let named = |object: Value| {
            let name = object.pointer("/metadata/name").and_then(Value::as_str)?.to_owned();
            wanted.contains(&name).then(|| (name, Packed::of(&object)))
        };
        cluster.list_of(&kind, &namespace, named).await
    });
    Some(found?.ok()?.into_iter().collect())
}

/// Keeps the error that is first in plan order, regardless of response order.
fn keep_first(stop: &mut Option<(usize, Stop)>, at: usize, found: Stop) {
    if stop.as_ref().is_none_or(|(first, _)| at < *first) {
        *stop = Some((at, found));
    }
}

fn settle(
    task: &mut ChangeTask<'_>,
    at: usize,
    (live, past): (Option<&Value>, EarlierAttempts),
    context: ClusterContext<'_>,
    report: &mut Report,
) -> Result<(), Stop> {
    task.state = State::Idle;
    match judge(task, live, past, context) {
        Ok(Standing::Before(known)) => task.known = Some(known),
        Ok(Standing::After(digest)) => {
            task.made = live.and_then(uid);
            report.already_written(at, digest);
        }
        Ok(Standing::Going) => report.already_written(at, None),
        Ok(Standing::Cleared(known)) => {
            report.took_effect();
            task.cleared = Some(guard(task));
            task.known = Some(known);
        }
        Ok(Standing::Clearing) => {
            report.took_effect();
            task.cleared = Some(guard(task));
        }
        Ok(Standing::Other(found)) => {
            if past.begun {
                // This apply may have written it before another writer changed it.
                report.took_effect();
            }
            return Err(report.refused(at, Stop::Stale { item: task.words(), found }));
        }
        Err(found) => {
            return Err(report.refused(at, Stop::Stale { item: task.words(), found }));
        }
    }
    Ok(())
}

fn namespace_id(name: &str) -> ResourceId {
    let (group, kind, namespace) = (String::new(), "Namespace".to_owned(), String::new());
    IdParts { group, kind, namespace, name: name.to_owned() }.into()
}

fn guard(task: &ChangeTask<'_>) -> String {
    task.change.guard.get("uid").cloned().unwrap_or_default()
}

/// Whether a change still has to be written.
pub(super) fn is_open(report: &Report, at: usize) -> bool {
    match report.fate(at) {
        Some(Fate::NotWritten) => true,
        Some(Fate::Written | Fate::AlreadyWritten | Fate::Failed) | None => false,
    }
}

/// Checks that namespaces still have the uid that was planned or that this apply created, since a
/// new object has no uid of its own to check. Skips namespaces in which nothing is created; the
/// plan may delete those.
///
/// # Errors
/// [`Stop::Stale`], [`Stop::Cluster`].
pub(super) fn namespaces(
    plan: &Plan,
    tasks: &[ChangeTask<'_>],
    kinds: &Kinds,
    context: ClusterContext<'_>,
) -> Result<(), Stop> {
    let none = BTreeMap::new();
    let named = match &plan.document().effect.target {
        TargetIdentity::Kubernetes { namespaces, .. } => namespaces,
        TargetIdentity::Directory { .. }
        | TargetIdentity::Cloudformation { .. }
        | TargetIdentity::Opentofu { .. } => &none,
    };
    let broken = |error| Stop::Cluster(Box::new(error));
    let kind = kinds.find("v1", "Namespace").ok_or_else(|| {
        let (kind, api_version) = ("Namespace".to_owned(), "v1".to_owned());
        broken(ClusterError::Unserved { kind, api_version })
    })?;
    // Namespaces that the plan itself creates have no planned uid.
    let made: BTreeMap<&ResourceId, &str> =
        tasks.iter().filter_map(|task| Some((&task.change.id, task.made.as_deref()?))).collect();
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
    let places = known.iter().map(|(name, _)| Place {
        kind: kind.clone(),
        namespace: String::new(),
        name: (*name).clone(),
    });
    let (cluster, places) = (context.cluster.clone(), places.collect::<Vec<_>>());
    let found = context.cluster.run(async move {
        let look = |cluster: Cluster, place| async move { cluster.get(&place).await };
        cluster.side_by_side(places, WIDTH, look).await
    });
    let found = found.ok_or_else(|| broken(ClusterError::Broken))?;
    for ((name, uid), found) in known.into_iter().zip(found) {
        let live = found.map_err(|failure| {
            let said = context.said(&failure);
            broken(match failure {
                Failure::Refused(_) => ClusterError::Refused(said),
                Failure::Unanswered(_) => ClusterError::Unanswered(said),
            })
        })?;
        let text = |pointer| live.as_ref().and_then(|live| live.pointer(pointer)?.as_str());
        let stale = |found: &str| {
            Err(Stop::Stale { item: format!("Namespace {name}"), found: found.to_owned() })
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
