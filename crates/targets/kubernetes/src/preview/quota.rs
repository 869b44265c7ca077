//! Finds quotas that a plan exceeds as a whole. A dry run checks one object at a time and ignores
//! the pods that a workload will create. Quota usage changes constantly, so the result is advice
//! and not part of the plan.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::subset::quantity_in_nanos;
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{ServedKinds, StatusReason};
use countersign_target::evidence::object::namespace_and_name;
use countersign_target::values::to_text;
use serde_json::Value;

use super::connection::ClusterConnection;
use super::error::ObserveError;
use super::observer::Observer;

/// Amounts by quota resource name, in the unit of [`quantity_in_nanos`].
type Amounts = BTreeMap<String, i128>;

/// What the plan adds to a namespace.
#[derive(Default)]
struct UsageIncrease {
    amounts: Amounts,
    /// The number of changes that increase usage.
    changes: usize,
    /// Whether it includes pods that a controller creates later.
    pods: bool,
}

/// Describes each quota that the changes exceed together. Reports none if the user may not list
/// quotas.
///
/// # Errors
/// [`ObserveError`].
pub(super) fn exceeded_quotas(
    changes: &[Change],
    target: &KubernetesTarget,
    connection: &ClusterConnection,
) -> Result<Vec<String>, ObserveError> {
    let observer = Observer::connect(target, connection)?;
    let cluster = observer.cluster();
    let kinds = observer.run(|observer| async move { observer.kinds().await })?;
    // A single object was already checked by its dry run.
    let added: BTreeMap<String, UsageIncrease> = usage_increases(changes, &kinds)
        .into_iter()
        .filter(|(_, one)| one.pods || one.changes > 1)
        .collect_map();
    let Some(quotas) = kinds.find("v1", "ResourceQuota") else { return Ok(Vec::new()) };
    let mut exceeded = BTreeSet::new();
    for (namespace, added) in &added {
        let (asked, kind, namespace) = (cluster.clone(), quotas.clone(), namespace.clone());
        let found = cluster.run(async move { asked.list(&kind, &namespace).await });
        match found.ok_or(ObserveError::Internal)? {
            Ok(found) => {
                exceeded.extend(found.iter().filter_map(|one| describe_excess(one, &added.amounts)))
            }
            Err(failure) if failure.reason() == Some(&StatusReason::Forbidden) => {}
            Err(failure) => return Err(observer.redact_error(failure)),
        }
    }
    Ok(exceeded.into_iter().collect())
}

/// What the changes add to each namespace.
fn usage_increases(changes: &[Change], kinds: &ServedKinds) -> BTreeMap<String, UsageIncrease> {
    let mut added: BTreeMap<String, UsageIncrease> = BTreeMap::new();
    for Change { resource, before, after, .. } in changes {
        let Some(kind) = kinds.find(&resource.api_version, &resource.kind) else { continue };
        if resource.namespace.is_empty() || before == after {
            continue;
        }
        let (mut more, pods) = quota_usage(resource, &kind.plural, after);
        for (name, amount) in quota_usage(resource, &kind.plural, before).0 {
            *more.entry(name).or_default() -= amount;
        }
        let of = added.entry(resource.namespace.clone()).or_default();
        if more.values().any(|amount| *amount > 0) {
            of.changes += 1;
            of.pods |= pods;
        }
        for (name, amount) in more {
            let sum = of.amounts.entry(name).or_default();
            *sum = sum.saturating_add(amount);
        }
    }
    added
}

/// Describes the first limit of a quota that the plan would exceed.
fn describe_excess(quota: &Value, added: &Amounts) -> Option<String> {
    let scoped = ["/spec/scopes", "/spec/scopeSelector"];
    if scoped.iter().any(|at| quota.pointer(at).is_some()) {
        return None;
    }
    let hard = quota.pointer("/spec/hard").and_then(Value::as_object)?;
    let used = quota.pointer("/status/used");
    let of = |name: &str| used.and_then(|used| used.get(name));
    let over = hard.iter().find(|(name, hard)| {
        let used = of(name).and_then(quantity_in_nanos).unwrap_or(0);
        let more = added.get(full_resource_name(name)).copied().unwrap_or(0);
        more > 0 && quantity_in_nanos(hard).is_some_and(|hard| used.saturating_add(more) > hard)
    });
    let (name, hard) = over?;
    let (hard, used) = (to_text(hard), of(name).map_or_else(|| "0".to_owned(), to_text));
    let (namespace, quota) = namespace_and_name(quota);
    Some(format!(
        "The plan as a whole exceeds ResourceQuota {namespace}/{quota}: {name} is {hard}, and {used} \
         of it is used."
    ))
}

/// The full name of a quota resource.
fn full_resource_name(name: &str) -> &str {
    match name {
        "cpu" => "requests.cpu",
        "memory" => "requests.memory",
        name => name,
    }
}

const NANOS_PER_UNIT: i128 = 1_000_000_000;

/// Resources that a quota can also count without the `count/` prefix.
const LEGACY_COUNT_NAMES: [&str; 7] = [
    "configmaps",
    "persistentvolumeclaims",
    "pods",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "services",
];

/// An object's quota usage, and whether it includes pods that the object creates.
fn quota_usage(resource: &ResourceRef, plural: &str, object: &Value) -> (Amounts, bool) {
    let mut amounts = Amounts::new();
    if object.is_null() {
        return (amounts, false);
    }
    let number = |at: &str, otherwise: i128| {
        object.pointer(at).and_then(Value::as_i64).map_or(otherwise, i128::from)
    };
    match resource.group() {
        "" => {
            amounts.insert(format!("count/{plural}"), NANOS_PER_UNIT);
            amounts.extend(
                LEGACY_COUNT_NAMES.contains(&plural).then(|| (plural.to_owned(), NANOS_PER_UNIT)),
            );
        }
        group => drop(amounts.insert(format!("count/{plural}.{group}"), NANOS_PER_UNIT)),
    }
    let storage = object.pointer("/spec/resources/requests/storage").and_then(quantity_in_nanos);
    if let (Some(storage), "persistentvolumeclaims") = (storage, plural) {
        amounts.insert("requests.storage".to_owned(), storage);
    }
    let (count, template) = match (resource.group(), resource.kind.as_str()) {
        ("", "Pod") => (1, object.pointer("/spec")),
        ("apps", "Deployment" | "StatefulSet" | "ReplicaSet") | ("", "ReplicationController") => {
            (number("/spec/replicas", 1), object.pointer("/spec/template/spec"))
        }
        ("batch", "Job") => (number("/spec/parallelism", 1), object.pointer("/spec/template/spec")),
        _ => return (amounts, false),
    };
    let makes = resource.kind != "Pod";
    if makes {
        for name in ["pods", "count/pods"] {
            amounts.insert(name.to_owned(), count.saturating_mul(NANOS_PER_UNIT));
        }
    }
    let containers = template.and_then(|spec| spec.get("containers")).and_then(Value::as_array);
    for container in containers.into_iter().flatten() {
        let of = |sort: &str| {
            let resources = container.get("resources").and_then(|all| all.get(sort));
            resources.and_then(Value::as_object).into_iter().flatten()
        };
        // A missing request defaults to the limit.
        let requests: BTreeMap<&String, &Value> = of("limits").chain(of("requests")).collect_map();
        for (sort, all) in [("requests", requests), ("limits", of("limits").collect_map())] {
            for (name, value) in all {
                let sum = amounts.entry(format!("{sort}.{name}")).or_default();
                let more = quantity_in_nanos(value).unwrap_or(0).saturating_mul(count);
                *sum = sum.saturating_add(more);
            }
        }
    }
    (amounts, makes)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn workload_pods_count_with_their_requests() {
        let deployment = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"},
            "spec": {"replicas": 3, "template": {"spec": {"containers": [
                {"name": "a", "resources": {"requests": {"cpu": "500m"}, "limits": {"cpu": "1"}}}]}}},
        });
        let resource = ResourceRef::from_object(&deployment).unwrap();
        let (found, pods) = quota_usage(&resource, "deployments", &deployment);
        assert!(pods);
        let quota = |hard: Value, used: Value| json!({"metadata": {"name": "q"}, "spec": {"hard": hard}, "status": {"used": used}});
        for (hard, used, expected) in [
            (json!({"pods": "3"}), json!({}), None),
            (json!({"pods": "3"}), json!({"pods": "1"}), Some("pods is 3, and 1 of it")),
            (json!({"cpu": "1"}), json!({}), Some("cpu is 1, and 0 of it")),
            (json!({"limits.cpu": 3}), json!({}), None),
            (json!({"count/deployments.apps": "1"}), json!({}), None),
            (json!({"configmaps": "0"}), json!({"configmaps": "9"}), None),
        ] {
            let told = describe_excess(&quota(hard.clone(), used), &found);
            let same = match (&told, expected) {
                (Some(told), Some(part)) => told.contains(part),
                (None, None) => true,
                _ => false,
            };
            assert!(same, "{hard}: {told:?}");
        }
    }
}
