//! Evidence about workloads: readiness, containers and recent rollouts.

use std::collections::BTreeMap;

use countersign_target::evidence::object::{
    bad_conditions, describe_containers, format_pairs, list, namespace_and_name, number, path,
    strip_annotations, text,
};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};
use serde_json::Value;

use super::ClusterSnapshot;

/// How many of the newest rollouts are reported.
const MAX_ROLLOUTS: usize = 20;
/// Names the revision of a ReplicaSet.
const REVISION: &str = "/metadata/annotations/deployment.kubernetes.io~1revision";

/// Trims a workload. Of its annotations, only the revision is kept.
pub(super) fn trim_workload(object: Value) -> Option<Value> {
    let revision = text(&object, REVISION).to_owned();
    // Old revisions without pods are only needed to show what changed.
    let mut object = strip_annotations(object)?;
    if let Some(object) = object.as_object_mut() {
        object.insert("revision".to_owned(), Value::String(revision));
    }
    Some(object)
}

pub(super) fn add_facts(snapshot: &ClusterSnapshot, question: &Question, gathered: &mut FactSet) {
    for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
        for object in snapshot.of_kind(kind) {
            gathered.facts.push(workload_fact(kind, object, snapshot, question));
        }
    }
    for job in snapshot.of_kind("Job") {
        let wrong = bad_conditions(job, &[], &["Failed"]);
        if !wrong.is_empty() {
            let mut fact = object_fact("Job", job, Topic::Broken, "failed".to_owned(), question);
            fact.weight = 6;
            fact.is_quoted = true;
            fact.details = wrong;
            gathered.facts.push(fact);
        }
    }
    gathered.facts.extend(rollout_facts(snapshot, question));
}

pub(super) fn object_fact(
    kind: &str,
    object: &Value,
    topic: Topic,
    line: String,
    question: &Question,
) -> Fact {
    let (namespace, name) = namespace_and_name(object);
    let id = format!("{}/{}", kind.to_ascii_lowercase(), path(object));
    let fact = Fact::new(topic, Source::Objects, id, line);
    Fact { is_asked_for: question.is_about(kind, namespace, name), ..fact }
}

fn workload_fact(
    kind: &str,
    object: &Value,
    snapshot: &ClusterSnapshot,
    question: &Question,
) -> Fact {
    let (wanted, ready) = match kind {
        "DaemonSet" => (
            number(object, "/status/desiredNumberScheduled"),
            number(object, "/status/numberReady"),
        ),
        _ => (
            object.pointer("/spec/replicas").and_then(Value::as_u64).unwrap_or(1),
            number(object, "/status/readyReplicas"),
        ),
    };
    let wrong = bad_conditions(object, &["Available", "Progressing"], &["ReplicaFailure"]);
    let lacks = ready < wanted || !wrong.is_empty();
    let topic = match (lacks, wanted) {
        (true, _) => Topic::Broken,
        (false, 0) => Topic::Unused,
        (false, _) => Topic::Slow,
    };
    let scaled = describe_autoscaler(object, kind, snapshot);
    let line = format!("{ready} of {wanted} ready{}", scaled.unwrap_or_default());
    let mut fact = object_fact(kind, object, topic, line, question);
    fact.weight = match () {
        () if lacks && ready == 0 => 8,
        () if lacks => 6,
        () => 0,
    };
    // Webhooks and controllers write the messages of conditions.
    fact.is_quoted = !wrong.is_empty();
    fact.details = wrong;
    fact.details.extend(describe_containers(object));
    fact
}

/// Describes the replica range of a workload's autoscaler.
fn describe_autoscaler(object: &Value, kind: &str, snapshot: &ClusterSnapshot) -> Option<String> {
    let (namespace, name) = namespace_and_name(object);
    let scaler = snapshot.of_kind("HorizontalPodAutoscaler").iter().find(|one| {
        text(one, "/metadata/namespace") == namespace
            && text(one, "/spec/scaleTargetRef/kind") == kind
            && text(one, "/spec/scaleTargetRef/name") == name
    })?;
    let least = scaler.pointer("/spec/minReplicas").and_then(Value::as_u64).unwrap_or(1);
    Some(format!(", scaled between {least} and {}", number(scaler, "/spec/maxReplicas")))
}

/// The newest revisions of Deployments, and what differs from the one before.
fn rollout_facts(snapshot: &ClusterSnapshot, question: &Question) -> Vec<Fact> {
    let mut by_owner: BTreeMap<(String, String), Vec<&Value>> = BTreeMap::new();
    for set in snapshot.of_kind("ReplicaSet") {
        let owner = list(set, "/metadata/ownerReferences").first();
        if let Some(owner) = owner.filter(|one| text(one, "/kind") == "Deployment") {
            let namespace = text(set, "/metadata/namespace").to_owned();
            by_owner.entry((namespace, text(owner, "/name").to_owned())).or_default().push(set);
        }
    }
    let mut found: Vec<(String, Fact)> = Vec::new();
    for ((namespace, name), mut sets) in by_owner {
        sets.sort_by_key(|set| text(set, "/revision").parse::<u64>().unwrap_or_default());
        for pair in sets.windows(2).rev().take(3) {
            let [before, after] = pair else { continue };
            let at = text(after, "/metadata/creationTimestamp").to_owned();
            let revision = text(after, "/revision");
            let differs = differences(before, after);
            let what =
                if differs.is_empty() { "its pods changed".to_owned() } else { differs.join("; ") };
            let id = format!("rollout/{namespace}/{name}/{revision}");
            let line = format!("{at} revision {revision} of Deployment {name}: {what}");
            let fact = Fact::new(Topic::Changed, Source::Changes, id, line);
            let is_asked_for = question.is_about("Deployment", &namespace, &name);
            found.push((at, Fact { is_asked_for, ..fact }));
        }
    }
    found.sort_by(|a, b| b.0.cmp(&a.0));
    let newest = found.into_iter().take(MAX_ROLLOUTS).enumerate();
    // The first ones are the newest, and the likeliest to matter.
    newest.map(|(at, (_, fact))| Fact { weight: if at < 3 { 4 } else { 1 }, ..fact }).collect()
}

/// Images and resources of containers that differ.
fn differences(before: &Value, after: &Value) -> Vec<String> {
    let containers = |set| list(set, "/spec/template/spec/containers");
    let mut found = Vec::new();
    for new in containers(after) {
        let name = text(new, "/name");
        let Some(old) = containers(before).iter().find(|one| text(one, "/name") == name) else {
            found.push(format!("container {name} is new"));
            continue;
        };
        if text(old, "/image") != text(new, "/image") {
            found.push(format!("image {} -> {}", text(old, "/image"), text(new, "/image")));
        }
        for at in ["/resources/requests", "/resources/limits"] {
            let (old, new) = (format_pairs(old, at), format_pairs(new, at));
            if old != new {
                let what = at.rsplit('/').next().unwrap_or_default();
                found.push(format!("{what} of {name}: {old} -> {new}"));
            }
        }
    }
    found
}
