//! Looks up objects in the namespaces of a target.

use countersign_manifest::document::json::text;
use countersign_manifest::document::operation::ResourceRef;
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{ApiError, Cluster, Kind, ObjectRef};
use countersign_render::schema::kind_names;
use countersign_target::evidence::{FoundObject, Inventory, ObjectQuery, ReadFailure};
use serde_json::json;

use super::connection::ClusterConnection;
use super::error::ObserveError;
use super::observer::{MAX_CONCURRENCY, Observer};
use super::pod_secrets::{self, PodSecrets};

/// Kinds that are read only when they are named: secret, or records of controllers.
const ONLY_BY_NAME: [&str; 11] = [
    "ComponentStatus",
    "ControllerRevision",
    "CustomResourceDefinition",
    "EndpointSlice",
    "Endpoints",
    "Event",
    "Lease",
    "NodeMetrics",
    "PodMetrics",
    "ReplicaSet",
    "Secret",
];

pub(super) fn find(
    query: &ObjectQuery,
    target: &KubernetesTarget,
    connection: &ClusterConnection,
) -> Result<Inventory, ObserveError> {
    let query = query.clone();
    Observer::connect(target, connection)?.run(|observer| async move {
        let (cluster, target) = (observer.cluster(), observer.target());
        let served = observer.kinds().await?;
        let mut kinds: Vec<&Kind> = served.iter_preferred().filter(|kind| kind.listable).collect();
        match &query.kind {
            // As in `kubectl`, the first group that has the name wins.
            Some(word) => {
                let is_named = |kind: &&Kind| {
                    kind.plural == *word || kind_names::matches(word, &kind.group, &kind.kind)
                };
                kinds = Vec::from_iter(kinds.into_iter().find(is_named));
            }
            None => kinds.retain(|kind| {
                !ONLY_BY_NAME.contains(&kind.kind.as_str())
                    && (kind.namespaced || target.cluster_scoped)
            }),
        }
        let mut inventory = Inventory::default();
        let mut unread =
            |what: String, because: String| inventory.unread.push(ReadFailure { what, because });
        if kinds.is_empty() || query.kind.is_none() {
            served
                .unavailable()
                .for_each(|api| unread(api.to_owned(), "its server is unavailable".to_owned()));
        }
        let namespaces = target
            .namespaces
            .iter()
            .map(ToString::to_string)
            .filter(|one| query.namespace.as_ref().is_none_or(|wanted| wanted == one));
        let mut asked = Vec::new();
        for kind in kinds {
            let places: Vec<String> = match kind.namespaced {
                true => namespaces.clone().collect(),
                // No plan of the target may change a node, but its pods depend on them.
                false if target.cluster_scoped || kind.kind == "Node" => vec![String::new()],
                false => Vec::new(),
            };
            if places.is_empty() {
                unread(kind.plural.clone(), "outside of the target's scope".to_owned());
            }
            asked.extend(
                places.into_iter().map(|namespace| (kind.clone(), namespace, query.name.clone())),
            );
        }
        let answers = cluster.map_concurrently(
            asked,
            MAX_CONCURRENCY,
            |cluster, (kind, namespace, name)| async move {
                (read(&cluster, &kind, &namespace, name).await, kind.plural)
            },
        );
        for (answer, plural) in answers.await {
            match answer {
                Ok(found) => inventory.objects.extend(found),
                Err(failure) => inventory
                    .unread
                    .push(ReadFailure { what: plural, because: failure.to_string() }),
            }
        }
        // Of a list, only the names are shown.
        if query.name.is_some() {
            hide_secrets_of_pods(&mut inventory, &observer).await?;
        }
        inventory.objects.sort_by(|a, b| a.resource.cmp(&b.resource));
        Ok(inventory)
    })
}

/// The status and the events of a pod can quote its Secrets, and its settings can repeat them.
async fn hide_secrets_of_pods(
    inventory: &mut Inventory,
    observer: &Observer,
) -> Result<(), ObserveError> {
    let kinds = observer.kinds().await?;
    for FoundObject { resource, value, .. } in &mut inventory.objects {
        let subject = value.get("involvedObject").or(value.get("regarding"));
        let names = match (resource.kind.as_str(), subject, kinds.preferred("", "Pod")) {
            ("Pod", ..) => pod_secrets::used_by(value),
            ("Event", Some(subject), Some(kind)) if text(subject, "/kind") == "Pod" => {
                let pods = observer.cluster().list(kind, &resource.namespace).await;
                let pods = pods.map_err(|failure| observer.redact_error(failure))?;
                // The pod may be gone, and have a successor with the same Secrets.
                let name = text(subject, "/name");
                let stem = name.rsplit_once('-').map_or(name, |(stem, _)| stem);
                let related =
                    pods.iter().filter(|pod| text(pod, "/metadata/name").starts_with(stem));
                related.flat_map(pod_secrets::used_by).collect()
            }
            ("ConfigMap", ..) => pod_secrets::in_namespace(&resource.namespace, observer).await?,
            _ => pod_secrets::used_by_workload(value),
        };
        let secrets = PodSecrets::read(names, observer).await?;
        secrets.hide_in_messages(value);
        secrets.hide_in_settings(value, false);
        inventory.unread.extend(secrets.unread.iter().map(|name| ReadFailure {
            what: format!("Secret {name}"),
            because: PodSecrets::NOT_MASKED.to_owned(),
        }));
    }
    Ok(())
}

async fn read(
    cluster: &Cluster,
    kind: &Kind,
    namespace: &str,
    name: Option<String>,
) -> Result<Vec<FoundObject>, ApiError> {
    let values = match name {
        Some(name) => cluster
            .get(&ObjectRef { kind: kind.clone(), namespace: namespace.to_owned(), name })
            .await?
            .into_iter()
            .collect(),
        None if kind.group.is_empty() && kind.kind == "Secret" => {
            let names = cluster.list_metadata(kind, namespace, "").await?.into_iter();
            names.map(|one| json!({"apiVersion": "v1", "kind": "Secret", "metadata": one.get("metadata")})).collect()
        }
        None => cluster.list(kind, namespace).await?,
    };
    Ok(values
        .into_iter()
        .filter_map(|value| Some(FoundObject::new(ResourceRef::from_object(&value)?, value, None)))
        .collect())
}
