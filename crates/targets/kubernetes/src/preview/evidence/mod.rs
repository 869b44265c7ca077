//! Gathers evidence from a target's namespaces: objects, events, metrics and the logs of failing
//! containers. Secrets are read only to hide their values, and of ConfigMaps only the keys are kept.

mod events;
mod logs;
mod names;
mod network;
mod objects;
mod pods;
mod storage;
mod usage;
mod workloads;

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::object::{is_builtin, is_cluster_scoped};
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{Cluster, Kind};
use countersign_target::evidence::{FactSet, Question, object};
use serde_json::Value;

use self::pods::PodSummary;
use super::connection::ClusterConnection;
use super::error::ObserveError;
use super::observer::{MAX_CONCURRENCY, Observer};
use super::pod_secrets::{PodSecrets, SecretName};

/// Reduces an object to the fields needed; `None` drops it.
type TrimFn = fn(Value) -> Option<Value>;

/// The kinds to list: group, kind, and how to trim each object.
const LISTED_KINDS: [(&str, &str, TrimFn); 23] = [
    ("apps", "Deployment", workloads::trim_workload),
    ("apps", "StatefulSet", workloads::trim_workload),
    ("apps", "DaemonSet", workloads::trim_workload),
    ("apps", "ReplicaSet", workloads::trim_workload),
    ("batch", "Job", workloads::trim_workload),
    ("autoscaling", "HorizontalPodAutoscaler", object::strip_annotations),
    ("", "Event", object::strip_annotations),
    ("", "Service", object::strip_annotations),
    ("networking.k8s.io", "Ingress", object::strip_annotations),
    ("networking.k8s.io", "NetworkPolicy", object::strip_annotations),
    ("batch", "CronJob", object::strip_annotations),
    ("", "ConfigMap", object::keys_only),
    ("", "ServiceAccount", object::strip_annotations),
    ("policy", "PodDisruptionBudget", object::strip_annotations),
    ("storage.k8s.io", "StorageClass", object::strip_annotations),
    ("gateway.networking.k8s.io", "Gateway", object::strip_annotations),
    ("gateway.networking.k8s.io", "HTTPRoute", object::strip_annotations),
    ("", "PersistentVolumeClaim", object::strip_annotations),
    ("", "ResourceQuota", object::strip_annotations),
    ("metrics.k8s.io", "PodMetrics", object::strip_annotations),
    ("rbac.authorization.k8s.io", "Role", object::strip_annotations),
    ("rbac.authorization.k8s.io", "RoleBinding", object::strip_annotations),
    ("", "Node", storage::trim_node),
];

/// How many lists of custom resources are read, in all namespaces together.
const MAX_CUSTOM_LISTS: usize = 400;

/// Everything that was read, by kind.
#[derive(Default)]
struct ClusterSnapshot {
    pods: Vec<PodSummary>,
    objects: BTreeMap<&'static str, Vec<Value>>,
    custom: Vec<Value>,
    /// The kinds that were listed, each with the namespace.
    listed: BTreeSet<(String, String)>,
    /// Objects of those kinds of which only the name was read.
    names: BTreeSet<ResourceId>,
}

impl ClusterSnapshot {
    fn of_kind(&self, kind: &str) -> &[Value] {
        self.objects.get(kind).map_or(&[], Vec::as_slice)
    }
}

/// Gathers facts within the scope of the target.
///
/// # Errors
/// [`ObserveError`] if the cluster is unreachable. Anything forbidden is reported as missing.
pub(super) fn gather(
    question: &Question,
    target: &KubernetesTarget,
    connection: &ClusterConnection,
) -> Result<FactSet, ObserveError> {
    let question = question.clone();
    Observer::connect(target, connection)?.run(|observer| async move {
        let mut gathered = FactSet::default();
        let cluster = observer.cluster();
        let lists = read_snapshot(observer.target(), cluster, &mut gathered).await;
        let mut lists = lists.map_err(|failure| observer.redact_error(failure))?;
        names::read_required(&mut lists, &observer, &mut gathered).await?;
        pods::add_facts(&lists, &question, &mut gathered);
        workloads::add_facts(&lists, &question, &mut gathered);
        events::add_facts(&lists, &question, &mut gathered);
        usage::add_facts(&lists, &question, &mut gathered);
        network::add_facts(&lists, &question, &mut gathered);
        storage::add_facts(&lists, &question, &mut gathered);
        logs::add_facts(&lists, &question, cluster, &mut gathered).await;
        let secrets =
            PodSecrets::read(secrets_of_quoted_pods(&lists, &gathered), &observer).await?;
        objects::add_facts(lists, &question, &mut gathered);
        let quoted = gathered.facts.iter_mut().filter(|fact| fact.is_quoted);
        quoted.flat_map(|fact| &mut fact.details).for_each(|line| secrets.hide(line));
        for name in &secrets.unread {
            gathered.record_failure(format!("Secret {name}"), PodSecrets::NOT_MASKED);
        }
        gathered.unmasked_secrets = secrets.unread;
        Ok(gathered)
    })
}

/// The Secrets of the pods that a fact quotes. An event can outlive its pod, so the other pods of
/// that workload count too.
fn secrets_of_quoted_pods(snapshot: &ClusterSnapshot, gathered: &FactSet) -> BTreeSet<SecretName> {
    let quoted = gathered.facts.iter().filter(|fact| fact.is_quoted && !fact.details.is_empty());
    // Ids continue with the namespace and the name.
    let subjects: BTreeSet<&str> =
        quoted.filter_map(|fact| Some(fact.id.split_once('/')?.1)).collect();
    let pods = snapshot.pods.iter().filter(|pod| {
        [&pod.name, &pod.owner.1].into_iter().any(|name| {
            let start = format!("{}/{name}", pod.namespace);
            subjects
                .range(start.as_str()..)
                .next()
                .is_some_and(|subject| subject.starts_with(&start))
        })
    });
    pods.flat_map(|pod| pod.secrets.iter().cloned()).collect()
}

fn is_namespaced_custom(kind: &Kind) -> bool {
    let is_known = is_builtin(&kind.group) || is_cluster_scoped(&kind.group, &kind.kind).is_some();
    kind.listable && kind.namespaced && !is_known && kind.kind != "PodMetrics"
}

/// Lists each kind in each namespace of the target, concurrently.
async fn read_snapshot(
    target: &KubernetesTarget,
    cluster: &Cluster,
    gathered: &mut FactSet,
) -> Result<ClusterSnapshot, countersign_remote::kubernetes::ApiError> {
    let kinds = cluster.kinds().await?;
    let namespaces: Vec<String> = target.namespaces.iter().map(ToString::to_string).collect();
    let mut lists = ClusterSnapshot::default();
    if let Some(kind) = kinds.preferred("", "Pod") {
        for namespace in &namespaces {
            match cluster.list_filter_map(kind, namespace, pods::summarize_pod).await {
                Ok(pods) => {
                    lists.pods.extend(pods);
                    lists.listed.insert(("Pod".to_owned(), namespace.clone()));
                }
                Err(failure) => {
                    gathered.record_failure(format!("pods in {namespace}"), failure.to_string())
                }
            }
        }
    }
    let mut asked: Vec<(usize, Kind, String)> = Vec::new();
    for (at, (group, name, _)) in LISTED_KINDS.iter().enumerate() {
        match kinds.preferred(group, name) {
            Some(kind) if kind.namespaced => {
                asked.extend(namespaces.iter().map(|one| (at, kind.clone(), one.clone())));
            }
            // No plan of the target may change a node, but its pods depend on them.
            Some(kind) if target.cluster_scoped || *name == "Node" => {
                asked.push((at, kind.clone(), String::new()));
            }
            Some(_) => {}
            None if *group == "metrics.k8s.io" => {
                gathered
                    .record_failure("use of CPU and memory", "the cluster has no metrics.k8s.io");
            }
            // A cluster without this API has no such objects.
            None => {}
        }
    }
    let mut unread = BTreeSet::new();
    let mut room = MAX_CUSTOM_LISTS;
    for kind in kinds.iter_preferred() {
        if !is_namespaced_custom(kind) {
            continue;
        }
        let Some(left) = room.checked_sub(namespaces.len()) else {
            unread.insert(kind.plural.clone());
            continue;
        };
        room = left;
        asked.extend(namespaces.iter().map(|one| (LISTED_KINDS.len(), kind.clone(), one.clone())));
    }
    let answers = cluster
        .map_concurrently(asked, MAX_CONCURRENCY, |cluster, (at, kind, namespace)| async move {
            let keep =
                LISTED_KINDS.get(at).map_or(object::strip_annotations as TrimFn, |one| one.2);
            let found = cluster.list_filter_map(&kind, &namespace, keep).await;
            (at, kind, namespace, found)
        })
        .await;
    for (at, kind, namespace, found) in answers {
        let Some((_, name, _)) = LISTED_KINDS.get(at) else {
            match found {
                Ok(found) => lists.custom.extend(found),
                Err(_) => drop(unread.insert(kind.plural)),
            }
            continue;
        };
        lists.listed.extend(found.is_ok().then(|| (kind.kind.clone(), namespace.clone())));
        match found {
            Ok(found) => lists.objects.entry(name).or_default().extend(found),
            Err(_) if *name == "Node" && !target.cluster_scoped && lists.pods.is_empty() => {}
            Err(failure) => {
                let place =
                    if namespace.is_empty() { String::new() } else { format!(" in {namespace}") };
                gathered.record_failure(format!("{}{place}", kind.plural), failure.to_string());
            }
        }
    }
    if !unread.is_empty() {
        let names: Vec<&str> = unread.iter().take(10).map(String::as_str).collect();
        gathered.record_failure(
            format!("{} custom kinds, such as {}", unread.len(), names.join(", ")),
            "forbidden, unavailable or too many",
        );
    }
    Ok(lists)
}
