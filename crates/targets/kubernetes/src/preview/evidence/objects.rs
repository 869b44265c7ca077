//! Evidence about objects that have no fact of their own, and about all of them together.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::operation::ResourceRef;
use countersign_target::evidence::findings::{self, Coverage, fact_id};
use countersign_target::evidence::object::{describe_containers, list, safe_fields, summarize};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};
use serde_json::{Value, json};

use super::ClusterSnapshot;

pub(super) fn add_facts(snapshot: ClusterSnapshot, question: &Question, gathered: &mut FactSet) {
    let ClusterSnapshot { pods, mut objects, custom, listed, names } = snapshot;
    objects.retain(|kind, _| !matches!(*kind, "Event" | "PodMetrics" | "ReplicaSet"));
    // A CronJob stands for its Jobs.
    objects
        .entry("Job")
        .or_default()
        .retain(|job| list(job, "/metadata/ownerReferences").is_empty());
    let all = objects.into_values().flatten().chain(custom);
    let all: BTreeMap<_, _> = all
        .filter_map(|object| Some((ResourceRef::from_object(&object)?.id(), object)))
        .collect_map();
    let known: BTreeSet<String> = gathered.facts.iter().map(|fact| fact.id.clone()).collect();
    for (id, object) in all.iter().filter(|(id, _)| !known.contains(&fact_id(id))) {
        let is_asked_for = question.is_about(&id.kind, &id.namespace, &id.name);
        // Kubernetes makes these by itself.
        let is_implicit = matches!(
            (id.kind.as_str(), id.name.as_str()),
            ("Node", _) | ("ServiceAccount", "default") | ("ConfigMap", "kube-root-ca.crt")
        );
        if is_asked_for || !is_implicit {
            let line = format!(
                "{} ({}): {}",
                id.kind,
                countersign_target::evidence::object::text(object, "/apiVersion"),
                summarize(&id.group, &id.kind, object)
            );
            let details = Some(describe_containers(object))
                .filter(|lines| !lines.is_empty())
                .unwrap_or_else(|| safe_fields(object));
            gathered.facts.push(Fact {
                is_asked_for,
                details,
                ..Fact::new(Topic::Slow, Source::Objects, fact_id(id), line)
            });
        }
    }
    if question.with_cost {
        gathered.billable = all.values().filter_map(billable).collect();
    }
    let labels: BTreeSet<_> = pods.iter().map(|pod| (&pod.namespace, &pod.labels)).collect();
    let pods = labels
        .into_iter()
        .map(|(namespace, labels)| json!({"metadata": {"namespace": namespace, "labels": labels}}))
        .collect();
    findings::add_facts(all, &Coverage::Listed { lists: listed, names, pods }, question, gathered);
}

fn billable(object: &Value) -> Option<(ResourceRef, Value)> {
    let mut object = object.clone();
    // The claims of a StatefulSet exist here, and would count twice.
    object.get_mut("spec")?.as_object_mut()?.remove("volumeClaimTemplates");
    Some((ResourceRef::from_object(&object)?, object))
}
