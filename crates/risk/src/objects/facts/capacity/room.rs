//! Evidence that the workloads of a namespace fit a new or tighter quota, limit range or autoscaler.

use countersign_manifest::document::effect::Edge;
use countersign_manifest::subset::quantity_in_nanos;
use serde_json::Value;

use super::{Namespace, ONE, Object};
use crate::objects::assessment::ChangeView;
use crate::objects::facts::evidence::{Evidence, has_injected_containers, known_workloads};
use crate::objects::facts::graph::{Graph, Side};
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{
    containers, declared_pods, list, members, number, resolve_int_or_percent, text,
};

/// Controllers add objects of their own, so only half of a count of objects is relied on.
const OBJECT_MARGIN: i128 = 2;

pub(in crate::objects::facts) fn evidence(
    graph: &Graph<'_>,
    change: &ChangeView<'_>,
) -> Option<Edge> {
    if change.after.is_null() || !change.differs("/spec") {
        return None;
    }
    let evidence = match (change.id.group.as_str(), change.id.kind.as_str()) {
        ("", "ResourceQuota") => Evidence::WithinQuota,
        ("", "LimitRange") => Evidence::WithinRange,
        ("autoscaling", "HorizontalPodAutoscaler") => return enough_replicas(graph, change),
        _ => return None,
    };
    let name = change.id.namespace.as_str();
    let witness = known_workloads(graph, name).first()?.id;
    if has_injected_containers(graph, name) {
        return None;
    }
    let [before, after] = Side::BOTH.map(|side| Namespace::new(graph, name, side));
    let fits = if evidence == Evidence::WithinQuota {
        fits_quota(&after, change)
    } else {
        fits_range(&before, &after, change.after)
    };
    fits.then(|| evidence.edge(&change.id, witness))
}

fn enough_replicas(graph: &Graph<'_>, scaler: &ChangeView<'_>) -> Option<Edge> {
    let namespace = scaler.id.namespace.as_str();
    if !scaler.before.is_null() {
        return None;
    }
    graph.request(|lists| required_lists::workloads(lists, namespace));
    let target = graph.in_namespace(namespace).find(|node| {
        node.id.name == text(scaler.after, "/spec/scaleTargetRef/name")
            && node.id.kind == text(scaler.after, "/spec/scaleTargetRef/kind")
    })?;
    // Without `replicas`, somebody else decides how many pods run.
    let replicas = number(target.before?, "/spec/replicas")?;
    let least = number(scaler.after, "/spec/minReplicas").unwrap_or(1);
    (replicas <= least).then(|| Evidence::EnoughReplicas.edge(&scaler.id, target.id))
}

/// Whether each new or lower limit of a quota is known to be enough.
fn fits_quota(namespace: &Namespace<'_>, quota: &ChangeView<'_>) -> bool {
    members(quota.after, "/spec/hard").all(|(key, hard)| {
        let Some(hard) = quantity_in_nanos(hard) else { return false };
        let earlier = quota.before.pointer("/spec/hard").and_then(|all| all.get(key));
        earlier.and_then(quantity_in_nanos).is_some_and(|earlier| earlier <= hard)
            || most_used(namespace, key).is_some_and(|used| used <= hard)
    })
}

/// The most that a namespace uses of one key of a quota; `None` if the folder does not tell.
fn most_used(namespace: &Namespace<'_>, key: &str) -> Option<i128> {
    let count = |number: usize| i128::try_from(number).ok().map(|n| n * ONE * OBJECT_MARGIN);
    let services = |types: &[&str]| {
        let all = namespace.all("Service");
        count(all.filter(|one| types.contains(&text(one.value, "/spec/type"))).count())
    };
    match key.strip_prefix("count/").unwrap_or(key) {
        "pods" => sum_over_pods(namespace, |_| Some(ONE)),
        "services" => count(namespace.all("Service").count()),
        "services.loadbalancers" => services(&["LoadBalancer"]),
        "configmaps" => count(namespace.all("ConfigMap").count() + 1),
        "persistentvolumeclaims" => sum_over_claims(namespace, |_| Some(ONE)),
        "requests.storage" => sum_over_claims(namespace, |claim| {
            quantity_in_nanos(claim.pointer("/spec/resources/requests/storage")?)
        }),
        key => {
            let (bound, resource) = key.split_once('.').unwrap_or(("requests", key));
            if !matches!(resource, "cpu" | "memory" | "ephemeral-storage") {
                return None;
            }
            // Init containers count in full, which errs on the safe side.
            sum_over_pods(namespace, |workload| {
                sum(containers(workload.pod()).map(|one| namespace.effective(one, bound, resource)))
            })
        }
    }
}

fn sum(mut amounts: impl Iterator<Item = Option<i128>>) -> Option<i128> {
    amounts.try_fold(0_i128, |total, amount| total.checked_add(amount?))
}

fn sum_over_pods(
    namespace: &Namespace<'_>,
    per_pod: impl Fn(Object<'_>) -> Option<i128>,
) -> Option<i128> {
    let workloads = namespace.workloads.iter();
    sum(workloads.map(|one| per_pod(*one)?.checked_mul(most_pods(namespace, *one)?)))
}

fn sum_over_claims(
    namespace: &Namespace<'_>,
    per_claim: impl Fn(&Value) -> Option<i128>,
) -> Option<i128> {
    let own = sum(namespace.all("PersistentVolumeClaim").map(|claim| per_claim(claim.value)))?;
    let of_pods = sum_over_pods(namespace, |workload| {
        sum(list(workload.value, "/spec/volumeClaimTemplates").iter().map(&per_claim))
    })?;
    own.checked_add(of_pods)
}

/// The pods of a workload at its autoscaler's maximum, in the middle of a rollout.
fn most_pods(namespace: &Namespace<'_>, workload: Object<'_>) -> Option<i128> {
    // Nobody knows the number of nodes, and KEDA's default maximum is 100.
    if workload.id.kind == "DaemonSet" {
        return None;
    }
    let maximums = namespace.scalers(workload).map(|scaler| {
        let fields = ["/spec/maxReplicas", "/spec/maxReplicaCount"];
        fields.into_iter().find_map(|field| number(scaler.value, field)).unwrap_or(100)
    });
    let declared = match number(workload.value, "/spec/jobTemplate/spec/parallelism") {
        Some(of_each_job) => of_each_job,
        None => i64::try_from(declared_pods(workload.id, workload.value)).ok()?,
    };
    let pods = maximums.fold(declared.max(1), i64::max);
    let surge = match (workload.id.kind.as_str(), text(workload.value, "/spec/strategy/type")) {
        ("Deployment", "" | "RollingUpdate") => {
            let surge = workload.value.pointer("/spec/strategy/rollingUpdate/maxSurge");
            resolve_int_or_percent(surge, "25%", pods, true)
        }
        ("Rollout", _) => pods,
        _ => 0,
    };
    Some(i128::from(pods) + i128::from(surge))
}

/// Whether a LimitRange has only bounds that are compared, refuses nothing, lowers no limit and
/// raises no request.
fn fits_range(before: &Namespace<'_>, after: &Namespace<'_>, range: &Value) -> bool {
    let is_compared = |bounds: &Value| {
        members(bounds, "").all(|(name, amounts)| match name {
            "type" => amounts == "Container",
            "min" | "max" | "default" | "defaultRequest" => {
                members(amounts, "").all(|(resource, _)| matches!(resource, "cpu" | "memory"))
            }
            _ => false,
        })
    };
    let keeps_resources = |container: &Value| {
        ["cpu", "memory"].into_iter().all(|resource| {
            let [old, new] =
                [before, after].map(|side| side.effective(container, "limits", resource));
            let [old_request, new_request] =
                [before, after].map(|side| side.effective(container, "requests", resource));
            (new.is_none() || (old.is_some() && old <= new)) && new_request <= old_request
        })
    };
    list(range, "/spec/limits").iter().all(is_compared)
        && after.workloads.iter().all(|workload| {
            after.range_conflicts(*workload).is_empty()
                && containers(workload.pod()).all(keeps_resources)
        })
}
