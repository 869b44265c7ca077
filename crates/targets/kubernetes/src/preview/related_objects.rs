//! Lists related objects concurrently. A list that fails or is forbidden is reported as unresolved,
//! not as empty.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::operation::{ResourceRef, is_secret_kind};
use countersign_remote::kubernetes::{ApiError, Kind, ServedKinds, StatusReason};
use countersign_risk::objects::observed::{RelatedObjects, ResourceList};
use serde_json::{Value, json};

use super::error::{ObserveError, qualified_plural};
use super::normalize::strip_bookkeeping;
use super::observer::{MAX_CONCURRENCY, Observer};

/// Kinds that `*` excludes: they are short-lived, and deleting them loses nothing.
const EPHEMERAL_KINDS: [(&str, &str); 2] = [("", "Event"), ("events.k8s.io", "Event")];

/// The member of a VolumeSnapshot's status that names its content.
const BOUND: &str = "boundVolumeSnapshotContentName";

/// Lists the `wanted` objects, dropping those in `known` to save memory.
///
/// # Errors
/// [`ObserveError`] if discovery fails.
pub(super) async fn list(
    observer: &Observer,
    wanted: BTreeSet<ResourceList>,
    known: &Arc<BTreeSet<ResourceId>>,
) -> Result<RelatedObjects, ObserveError> {
    let cluster = observer.cluster();
    let kinds = observer.kinds().await?;
    let lists: Vec<(Kind, String)> = expand_lists(&wanted, &kinds).into_iter().collect();
    let results = cluster
        .map_concurrently(lists, MAX_CONCURRENCY, {
            let known = Arc::clone(known);
            move |cluster, (kind, namespace)| {
                let known = Arc::clone(&known);
                async move {
                    let keep = |object: Value| trim_object(&object, &known);
                    let found = cluster.list_filter_map(&kind, &namespace, keep).await;
                    (kind, namespace, found)
                }
            }
        })
        .await;
    let mut surroundings = unavailable_lists(&wanted, &kinds, known);
    for (kind, namespace, found) in results {
        match found {
            Ok(objects) => surroundings.objects.extend(objects),
            Err(failure) => {
                surroundings.unresolved.insert(describe_failed_list(&kind, &namespace, &failure));
                let Kind { group, kind, .. } = kind;
                surroundings.unread.insert(ResourceList { group, kind, namespace });
            }
        }
    }
    Ok(surroundings)
}

/// Expands `wanted` into the kinds and namespaces to list. `*` means every kind in a namespace, or
/// in a group if no namespace is given. Skips kinds that are not served, and namespaces that a
/// cluster-wide list already covers.
fn expand_lists(wanted: &BTreeSet<ResourceList>, kinds: &ServedKinds) -> BTreeSet<(Kind, String)> {
    let mut lists = BTreeSet::new();
    for ResourceList { group, kind, namespace } in wanted {
        if kind == "*" {
            let all = kinds.iter_preferred().filter(|kind| {
                let of = (kind.group.as_str(), kind.kind.as_str());
                let meant =
                    if namespace.is_empty() { kind.group == *group } else { kind.namespaced };
                meant && kind.listable && !EPHEMERAL_KINDS.contains(&of)
            });
            lists.extend(all.map(|kind| (kind.clone(), namespace.clone())));
        } else if let Some(kind) = kinds.preferred(group, kind).filter(|kind| kind.listable) {
            let namespace = if kind.namespaced { namespace.clone() } else { String::new() };
            lists.insert((kind.clone(), namespace));
        }
    }
    let whole: BTreeSet<Kind> = lists
        .iter()
        .filter(|(kind, namespace)| kind.namespaced && namespace.is_empty())
        .map(|(kind, _)| kind.clone())
        .collect();
    lists.retain(|(kind, namespace)| namespace.is_empty() || !whole.contains(kind));
    lists
}

/// Marks as unread the lists that may include kinds of an unavailable API server.
fn unavailable_lists(
    wanted: &BTreeSet<ResourceList>,
    kinds: &ServedKinds,
    planned: &BTreeSet<ResourceId>,
) -> RelatedObjects {
    let mut surroundings = RelatedObjects::default();
    for api_version in kinds.unavailable() {
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let unknown = |list: &&ResourceList| match list.kind.as_str() {
            "*" => !list.namespace.is_empty() || list.group == group,
            kind => list.group == group && kinds.preferred(group, kind).is_none(),
        };
        let lists: Vec<ResourceList> = wanted.iter().filter(unknown).cloned().collect();
        // A plan must be able to repair or delete the APIService itself. The contents of a namespace
        // still have to be known.
        let service = format!("apiregistration.k8s.io/APIService//{version}.{group}");
        let has_service = service.parse::<ResourceId>().is_ok_and(|id| planned.contains(&id));
        let is_whole_api = |list: &ResourceList| list.kind == "*" && list.namespace.is_empty();
        if !lists.iter().all(|list| has_service && is_whole_api(list)) {
            surroundings.unresolved.insert(format!("the kinds of {api_version}: no answer"));
        }
        surroundings.unread.extend(lists);
    }
    surroundings
}

/// Normalizes an object, but keeps its uid (for owner references) and its snapshot binding. Secret
/// values are removed.
fn trim_object(object: &Value, known: &BTreeSet<ResourceId>) -> Option<(ResourceId, Value)> {
    let id = ResourceRef::from_object(object)?.id();
    if known.contains(&id) {
        return None;
    }
    let mut seen = strip_bookkeeping(object);
    if let (Some(uid), Some(metadata)) =
        (object.pointer("/metadata/uid"), seen.get_mut("metadata").and_then(Value::as_object_mut))
    {
        metadata.insert("uid".to_owned(), uid.clone());
    }
    if is_secret_kind(&id.group, &id.kind) {
        for holder in ["data", "stringData"] {
            for value in seen.get_mut(holder).and_then(Value::as_object_mut).into_iter().flatten() {
                *value.1 = Value::Null;
            }
        }
    }
    let bound = object.get("status").and_then(|status| status.get(BOUND));
    if let (Some(bound), Some(members)) = (bound, seen.as_object_mut()) {
        members.insert("status".to_owned(), json!({BOUND: bound}));
    }
    Some((id, seen))
}

/// `list deployments.apps in shop: forbidden`.
fn describe_failed_list(kind: &Kind, namespace: &str, failure: &ApiError) -> String {
    let within = match (kind.namespaced, namespace) {
        (true, "") => " in all namespaces".to_owned(),
        (true, namespace) => format!(" in {namespace}"),
        (false, _) => String::new(),
    };
    let why = match failure.reason() {
        Some(StatusReason::Forbidden) => "forbidden",
        Some(_) => "refused",
        None => "no answer",
    };
    format!("list {}{within}: {why}", qualified_plural(&kind.plural, &kind.group))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_value_of_a_secret_is_kept() {
        let secret = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"namespace": "shop", "name": "db", "uid": "u", "resourceVersion": "7",
                "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "canary"}},
            "data": {"password": "Y2FuYXJ5"}});
        let (id, seen) = trim_object(&secret, &BTreeSet::new()).unwrap();
        assert_eq!(id.to_string(), "/Secret/shop/db");
        assert_eq!(seen["data"], json!({"password": null}));
        assert_eq!(seen["metadata"], json!({"namespace": "shop", "name": "db", "uid": "u"}));
        assert!(!seen.to_string().contains("canary"));
        assert_eq!(trim_object(&secret, &BTreeSet::from([id])), None);
    }
}
