//! Evidence about resource pressure: usage near limits, autoscalers at their maximum, and quotas.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_target::evidence::object::{bad_conditions, list, number, quantity, text};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};
use serde_json::Value;

use super::ClusterSnapshot;
use super::workloads::object_fact;

/// The percentage of a limit that counts as high usage.
const HIGH_USAGE_PERCENT: i128 = 85;
/// Quantities are stored in billionths.
const NANOS_PER_UNIT: i128 = 1_000_000_000;
const MIB: i128 = 1 << 20;

pub(super) fn add_facts(snapshot: &ClusterSnapshot, question: &Question, gathered: &mut FactSet) {
    gathered.facts.extend(pod_usage_facts(snapshot, question));
    for scaler in snapshot.of_kind("HorizontalPodAutoscaler") {
        let (now, most) =
            (number(scaler, "/status/currentReplicas"), number(scaler, "/spec/maxReplicas"));
        let of = text(scaler, "/spec/scaleTargetRef/name");
        let wrong = bad_conditions(scaler, &["AbleToScale", "ScalingActive"], &["ScalingLimited"]);
        let at_most = now >= most && most > 0;
        if !at_most && wrong.is_empty() {
            continue;
        }
        let line = format!("{now} of at most {most} replicas of {of}");
        let mut fact = object_fact("HorizontalPodAutoscaler", scaler, Topic::Slow, line, question);
        fact.weight = if at_most { 7 } else { 4 };
        fact.is_quoted = true;
        fact.details = wrong;
        gathered.facts.push(fact);
    }
    for quota in snapshot.of_kind("ResourceQuota") {
        let hard = quota.pointer("/status/hard").and_then(Value::as_object).into_iter().flatten();
        for (name, most) in hard {
            let key = name.replace('~', "~0").replace('/', "~1");
            let used = quantity(quota, &format!("/status/used/{key}")).unwrap_or_default();
            let Some(hard) = quantity(quota, &format!("/status/hard/{key}")) else { continue };
            if hard > 0 && used * 100 >= hard * HIGH_USAGE_PERCENT {
                let line = format!("{name}: {}% of {most} used", used * 100 / hard);
                let mut fact = object_fact("ResourceQuota", quota, Topic::Slow, line, question);
                fact.id = format!("{}/{name}", fact.id);
                fact.weight = if used >= hard { 7 } else { 4 };
                gathered.facts.push(fact);
            }
        }
    }
}

/// The total usage of each owner's pods, and the container closest to a limit.
fn pod_usage_facts(snapshot: &ClusterSnapshot, question: &Question) -> Vec<Fact> {
    let metrics: BTreeMap<(&str, &str), &Value> = snapshot
        .of_kind("PodMetrics")
        .iter()
        .map(|one| ((text(one, "/metadata/namespace"), text(one, "/metadata/name")), one))
        .collect_map();
    let mut found: BTreeMap<(&str, &str, &str), OwnerUsage> = BTreeMap::new();
    for pod in &snapshot.pods {
        let Some(measured) = metrics.get(&(pod.namespace.as_str(), pod.name.as_str())) else {
            continue;
        };
        let (kind, owner) = &pod.owner;
        let used = found.entry((&pod.namespace, kind, owner)).or_default();
        used.pods += 1;
        used.is_asked_for |= pod.is_asked_for(question);
        for container in list(measured, "/containers") {
            let cpu = quantity(container, "/usage/cpu").unwrap_or_default();
            let memory = quantity(container, "/usage/memory").unwrap_or_default();
            used.cpu += cpu;
            used.memory += memory;
            let name = text(container, "/name");
            let Some(known) = pod.containers.iter().find(|one| one.name == name) else { continue };
            for (what, now, limit) in
                [("CPU", cpu, known.cpu_limit), ("memory", memory, known.memory_limit)]
            {
                let part = limit.filter(|limit| *limit > 0).map_or(0, |limit| now * 100 / limit);
                if part > used.fullest.0 {
                    used.fullest = (part, format!("{what} of container {name} in {}", pod.name));
                }
            }
        }
    }
    found
        .into_iter()
        .map(|((namespace, kind, owner), used)| {
            let (cpu, memory) =
                (used.cpu * 1_000 / NANOS_PER_UNIT, used.memory / NANOS_PER_UNIT / MIB);
            let (part, what) = &used.fullest;
            let full =
                if *part > 0 { format!("; {part}% of its limit: {what}") } else { String::new() };
            let line = format!("{} pods use {cpu}m CPU and {memory} MiB{full}", used.pods);
            let id = format!("usage/{namespace}/{}/{owner}", kind.to_ascii_lowercase());
            let fact = Fact::new(Topic::Slow, Source::Metrics, id, line);
            let weight = match *part {
                95.. => 7,
                HIGH_USAGE_PERCENT.. => 5,
                _ => 0,
            };
            Fact { weight, is_asked_for: used.is_asked_for, ..fact }
        })
        .collect()
}

#[derive(Default)]
struct OwnerUsage {
    pods: usize,
    cpu: i128,
    memory: i128,
    /// The highest percentage of a limit, and which limit it is.
    fullest: (i128, String),
    is_asked_for: bool,
}
