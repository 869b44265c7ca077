//! Gathers evidence from a target's namespaces: objects, events, metrics and the logs of failing
//! containers. Secrets are never read.

mod events;
mod logs;
mod network;
mod pods;
mod storage;
mod usage;
mod workloads;

use std::collections::BTreeMap;

use serde_json::Value;

use self::pods::Pod;
use super::connection::Reach;
use super::error::ObserveError;
use super::observer::{Observer, WIDTH};
use crate::config::KubernetesTarget;
use crate::evidence::{Gathered, Question, object};
use crate::targets::kubernetes::client::{Cluster, Kind};

/// Reduces an object to the fields needed; `None` drops it.
type Keep = fn(Value) -> Option<Value>;

/// The kinds to list: group, kind, and how to trim each object.
const READ: [(&str, &str, Keep); 15] = [
    ("apps", "Deployment", workloads::kept),
    ("apps", "StatefulSet", workloads::kept),
    ("apps", "DaemonSet", workloads::kept),
    ("apps", "ReplicaSet", workloads::kept),
    ("batch", "Job", workloads::kept),
    ("autoscaling", "HorizontalPodAutoscaler", object::whole),
    ("", "Event", events::kept),
    ("", "Service", object::whole),
    ("networking.k8s.io", "Ingress", object::whole),
    ("networking.k8s.io", "NetworkPolicy", object::named),
    ("gateway.networking.k8s.io", "HTTPRoute", object::whole),
    ("", "PersistentVolumeClaim", object::whole),
    ("", "ResourceQuota", object::whole),
    ("metrics.k8s.io", "PodMetrics", object::whole),
    ("", "Node", storage::kept_node),
];

/// Everything that was read, by kind.
#[derive(Default)]
struct Lists {
    pods: Vec<Pod>,
    objects: BTreeMap<&'static str, Vec<Value>>,
}

impl Lists {
    fn of(&self, kind: &str) -> &[Value] {
        self.objects.get(kind).map_or(&[], Vec::as_slice)
    }
}

/// Gathers facts within the scope of the target.
///
/// # Errors
/// [`ObserveError`] if the cluster is unreachable. Anything forbidden is reported as missing.
pub fn gather(
    question: &Question,
    target: &KubernetesTarget,
    reach: &Reach,
) -> Result<Gathered, ObserveError> {
    let observer = Observer::of(target, reach)?;
    let cluster = observer.cluster().clone();
    let (question, target) = (question.clone(), target.clone());
    let found = cluster.run(async move {
        let mut gathered = Gathered::default();
        let cluster = observer.cluster();
        let lists = read(&target, cluster, &mut gathered).await;
        let lists = lists.map_err(|failure| observer.failed(failure))?;
        pods::facts(&lists, &question, &mut gathered);
        workloads::facts(&lists, &question, &mut gathered);
        events::facts(&lists, &question, &mut gathered);
        usage::facts(&lists, &question, &mut gathered);
        network::facts(&lists, &question, &mut gathered);
        storage::facts(&lists, &question, &mut gathered);
        logs::read(&lists, &question, cluster, &mut gathered).await;
        Ok(gathered)
    });
    found.ok_or(ObserveError::BrokenOff)?
}

/// Lists each kind in each namespace of the target, concurrently.
async fn read(
    target: &KubernetesTarget,
    cluster: &Cluster,
    gathered: &mut Gathered,
) -> Result<Lists, crate::targets::kubernetes::client::Failure> {
    let kinds = cluster.kinds().await?;
    let namespaces: Vec<String> = target.namespaces.iter().map(ToString::to_string).collect();
    let mut lists = Lists::default();
    if let Some(kind) = kinds.preferred("", "Pod") {
        for namespace in &namespaces {
            match cluster.list_of(kind, namespace, pods::kept).await {
                Ok(pods) => lists.pods.extend(pods),
                Err(failure) => gathered.lacks(format!("pods in {namespace}"), failure.to_string()),
            }
        }
    }
    let mut asked: Vec<(usize, Kind, String)> = Vec::new();
    for (at, (group, name, _)) in READ.iter().enumerate() {
        match kinds.preferred(group, name) {
            Some(kind) if kind.namespaced => {
                asked.extend(namespaces.iter().map(|one| (at, kind.clone(), one.clone())));
            }
            Some(kind) if target.cluster_scoped => asked.push((at, kind.clone(), String::new())),
            Some(_) => {}
            None if *group == "metrics.k8s.io" => {
                gathered.lacks("use of CPU and memory", "the cluster has no metrics.k8s.io");
            }
            // A cluster without this API has no such objects.
            None => {}
        }
    }
    let answers = cluster
        .side_by_side(asked, WIDTH, |cluster, (at, kind, namespace)| async move {
            let keep = READ.get(at).map_or(object::whole as Keep, |one| one.2);
            let found = cluster.list_of(&kind, &namespace, keep).await;
            (at, kind, namespace, found)
        })
        .await;
    for (at, kind, namespace, found) in answers {
        let Some((_, name, _)) = READ.get(at) else { continue };
        match found {
            Ok(found) => lists.objects.entry(name).or_default().extend(found),
            Err(failure) => {
                let place =
                    if namespace.is_empty() { String::new() } else { format!(" in {namespace}") };
                gathered.lacks(format!("{}{place}", kind.plural), failure.to_string());
            }
        }
    }
    Ok(lists)
}
