//! Evidence about unhealthy pods. Pods with the same owner and problem become one fact.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_target::evidence::object::{format_pairs, list, namespace_and_name, number, text};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};
use serde_json::Value;

use super::ClusterSnapshot;
use crate::preview::pod_secrets::{self, SecretName};

/// How many pod or node names a fact lists.
const MAX_LISTED: usize = 5;

/// The relevant fields of a pod.
#[derive(Clone, Debug)]
pub(super) struct PodSummary {
    pub(super) namespace: String,
    pub(super) name: String,
    /// `Deployment web`, or the pod itself.
    pub(super) owner: (String, String),
    pub(super) labels: BTreeMap<String, String>,
    /// Claims that it mounts.
    pub(super) claims: Vec<String>,
    pub(super) secrets: BTreeSet<SecretName>,
    pub(super) containers: Vec<ContainerSummary>,
    pub(super) is_ready: bool,
    pub(super) is_finished: bool,
    /// The pod-level problem. `message` has the cluster's explanation.
    pub(super) problem: Option<String>,
    pub(super) message: String,
    pub(super) node: String,
}

/// The relevant fields of a container.
#[derive(Clone, Debug)]
pub(super) struct ContainerSummary {
    pub(super) name: String,
    pub(super) restarts: u64,
    /// What is wrong with it, without numbers that differ from pod to pod.
    pub(super) problem: Option<String>,
    /// The explanation from the registry or the cluster.
    pub(super) message: String,
    /// What the program wrote to its termination log before it failed.
    pub(super) last_words: String,
    /// Whether a previous instance terminated and left a log.
    pub(super) has_previous: bool,
    pub(super) memory_limit: Option<i128>,
    pub(super) cpu_limit: Option<i128>,
    pub(super) requests: String,
    pub(super) limits: String,
}

/// Extracts the relevant fields of a pod.
pub(super) fn summarize_pod(pod: Value) -> Option<PodSummary> {
    let (namespace, name) = namespace_and_name(&pod);
    let phase = text(&pod, "/status/phase");
    let specs: BTreeMap<&str, &Value> = ["/spec/initContainers", "/spec/containers"]
        .iter()
        .flat_map(|at| list(&pod, at))
        .map(|one| (text(one, "/name"), one))
        .collect_map();
    let statuses = ["/status/initContainerStatuses", "/status/containerStatuses"];
    let mut containers: Vec<ContainerSummary> = statuses
        .iter()
        .flat_map(|at| list(&pod, at))
        .map(|status| summarize_container(status, specs.get(text(status, "/name")).copied()))
        .collect();
    if containers.is_empty() {
        containers =
            specs.values().map(|spec| summarize_container(&Value::Null, Some(spec))).collect();
    }
    let condition =
        |kind: &str| list(&pod, "/status/conditions").iter().find(|one| text(one, "/type") == kind);
    let is = |kind, status| condition(kind).is_some_and(|one| text(one, "/status") == status);
    let unscheduled = condition("PodScheduled").filter(|one| text(one, "/status") == "False");
    let (fault, message) = match (phase, unscheduled) {
        ("Failed", _) => (
            Some(format!("failed {}", text(&pod, "/status/reason"))),
            text(&pod, "/status/message"),
        ),
        (_, Some(one)) => (Some("not scheduled".to_owned()), text(one, "/message")),
        _ if !list(&pod, "/metadata/finalizers").is_empty()
            && pod.pointer("/metadata/deletionTimestamp").is_some() =>
        {
            (Some("being deleted, and waiting for a finalizer".to_owned()), "")
        }
        _ => (None, ""),
    };
    let message = message.to_owned();
    Some(PodSummary {
        owner: owner(&pod),
        secrets: pod_secrets::used_by(&pod),
        labels: labels(&pod, "/metadata/labels"),
        claims: list(&pod, "/spec/volumes")
            .iter()
            .map(|one| text(one, "/persistentVolumeClaim/claimName").to_owned())
            .filter(|one| !one.is_empty())
            .collect(),
        is_ready: is("Ready", "True"),
        is_finished: matches!(phase, "Succeeded" | "Failed"),
        problem: fault,
        message,
        node: text(&pod, "/spec/nodeName").to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        containers,
    })
}

pub(super) fn labels(object: &Value, at: &str) -> BTreeMap<String, String> {
    let members = object.pointer(at).and_then(Value::as_object).into_iter().flatten();
    members
        .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
        .collect_map()
}

fn summarize_container(status: &Value, spec: Option<&Value>) -> ContainerSummary {
    let none = Value::Null;
    let spec = spec.unwrap_or(&none);
    let waits = text(status, "/state/waiting/reason");
    let ended = ["/state/terminated", "/lastState/terminated"]
        .iter()
        .find_map(|at| status.pointer(at))
        .filter(|one| number(one, "/exitCode") != 0 || text(one, "/reason") == "OOMKilled");
    let last_words = ended.map(|one| text(one, "/message")).unwrap_or_default().to_owned();
    let ended = ended.map(|one| {
        let (code, reason) = (number(one, "/exitCode"), text(one, "/reason"));
        format!("ended with {code} ({reason})")
    });
    let waits = (!matches!(waits, "" | "ContainerCreating" | "PodInitializing"))
        .then(|| format!("waits: {waits}"));
    let faults: Vec<String> = waits.into_iter().chain(ended).collect();
    let limit = |name: &str| {
        countersign_target::evidence::object::quantity(spec, &format!("/resources/limits/{name}"))
    };
    ContainerSummary {
        name: text(spec, "/name").to_owned(),
        restarts: number(status, "/restartCount"),
        problem: (!faults.is_empty()).then(|| faults.join(", ")),
        message: without_ids(text(status, "/state/waiting/message")),
        last_words,
        has_previous: status.pointer("/lastState/terminated").is_some(),
        memory_limit: limit("memory"),
        cpu_limit: limit("cpu"),
        requests: format_pairs(spec, "/resources/requests"),
        limits: format_pairs(spec, "/resources/limits"),
    }
}

/// `back-off 5m0s restarting failed container=web pod=web-7c9_shop(uid)` without the pod.
fn without_ids(message: &str) -> String {
    message.split(" pod=").next().unwrap_or_default().to_owned()
}

/// The pod's controller. A ReplicaSet is mapped to its Deployment by name.
fn owner(pod: &Value) -> (String, String) {
    let owners = list(pod, "/metadata/ownerReferences");
    let Some(owner) = owners.iter().find(|one| one.get("controller") == Some(&Value::Bool(true)))
    else {
        return ("Pod".to_owned(), text(pod, "/metadata/name").to_owned());
    };
    let (kind, name) = (text(owner, "/kind"), text(owner, "/name"));
    let hash = text(pod, "/metadata/labels/pod-template-hash");
    match name.strip_suffix(hash).and_then(|name| name.strip_suffix('-')) {
        Some(deployment) if kind == "ReplicaSet" && !hash.is_empty() => {
            ("Deployment".to_owned(), deployment.to_owned())
        }
        Some(_) | None => (kind.to_owned(), name.to_owned()),
    }
}

impl PodSummary {
    /// Whether the question is about it or its owner.
    pub(super) fn is_asked_for(&self, question: &Question) -> bool {
        let (kind, owner) = &self.owner;
        question.is_about("Pod", &self.namespace, &self.name)
            || question.is_about(kind, &self.namespace, owner)
    }

    /// The pod's problems, worded identically for all pods that have them.
    pub(super) fn problems(&self) -> Vec<String> {
        let of_containers = self
            .containers
            .iter()
            .filter_map(|one| Some(format!("container {} {}", one.name, one.problem.as_ref()?)));
        let mut faults: Vec<String> = self.problem.iter().cloned().chain(of_containers).collect();
        if faults.is_empty() && !self.is_ready && !self.is_finished {
            faults.push("not ready".to_owned());
        }
        faults
    }
}

/// Namespace, owner and problems.
type Group<'p> = (&'p str, &'p (String, String), String);

/// Adds one fact per group of pods with the same owner and problems.
pub(super) fn add_facts(snapshot: &ClusterSnapshot, question: &Question, gathered: &mut FactSet) {
    let mut totals: BTreeMap<(&str, &(String, String)), usize> = BTreeMap::new();
    let mut groups: BTreeMap<Group<'_>, Vec<&PodSummary>> = BTreeMap::new();
    for pod in &snapshot.pods {
        *totals.entry((&pod.namespace, &pod.owner)).or_default() += 1;
        let faults = pod.problems();
        if !faults.is_empty() {
            groups.entry((&pod.namespace, &pod.owner, faults.join("; "))).or_default().push(pod);
        }
    }
    for ((namespace, owner, faults), pods) in groups {
        let Some(first) = pods.first() else { continue };
        let all = totals.get(&(namespace, owner)).copied().unwrap_or_default();
        let (kind, name) = owner;
        let restarts: u64 =
            pods.iter().flat_map(|pod| &pod.containers).map(|one| one.restarts).sum();
        let count = format!("{} of {all} pods of {kind} {name}", pods.len());
        let is_running = pods.iter().all(|pod| pod.is_ready);
        let weight = match () {
            () if is_running => 3,
            () if pods.len() == all => 9,
            () => 7,
        };
        let again = if is_running { ", now running again" } else { "" };
        let restarts = if restarts > 0 { format!("; {restarts} restarts") } else { String::new() };
        let line = format!("{count}: {faults}{restarts}{again}");
        let mut fact = Fact::new(
            Topic::Broken,
            Source::Objects,
            format!("pod/{namespace}/{}", first.name),
            line,
        );
        fact.weight = weight;
        fact.is_asked_for = pods.iter().any(|pod| pod.is_asked_for(question));
        fact.is_quoted = true;
        let said = first.containers.iter().map(|one| &one.message).chain([&first.message]);
        fact.details.extend(said.filter(|one| !one.is_empty()).cloned());
        let names: Vec<&str> = pods.iter().take(MAX_LISTED).map(|pod| pod.name.as_str()).collect();
        let nodes: BTreeSet<&str> =
            pods.iter().map(|pod| pod.node.as_str()).filter(|node| !node.is_empty()).collect();
        fact.details.push(format!("pods: {}", names.join(", ")));
        if !nodes.is_empty() {
            let nodes: Vec<&str> = nodes.into_iter().take(MAX_LISTED).collect();
            fact.details.push(format!("on nodes: {}", nodes.join(", ")));
        }
        for one in &first.containers {
            let (requests, limits) = (&one.requests, &one.limits);
            fact.details
                .push(format!("container {}: requests {requests}; limits {limits}", one.name));
        }
        gathered.facts.extend(termination_messages(first, &fact));
        gathered.facts.push(fact);
    }
}

/// These count as logs: the kubelet can take them from the end of one.
fn termination_messages(pod: &PodSummary, of_pod: &Fact) -> Vec<Fact> {
    let containers = pod.containers.iter().filter(|one| !one.last_words.trim().is_empty());
    let describe = |container: &ContainerSummary| {
        let id = format!("termination/{}/{}/{}", pod.namespace, pod.name, container.name);
        let line = format!("what container {} said when it ended", container.name);
        Fact {
            weight: of_pod.weight,
            is_asked_for: of_pod.is_asked_for,
            // In one piece, so that a key of several lines is recognized.
            details: vec![container.last_words.trim().to_owned()],
            is_quoted: true,
            ..Fact::new(Topic::Broken, Source::Logs, id, line)
        }
    };
    containers.map(describe).collect()
}
