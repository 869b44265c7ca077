//! Finds out whether the Secrets and ClusterRoles exist that other objects require.

use std::collections::BTreeSet;

use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::document::operation::ResourceRef;
use countersign_risk::objects::facts::topology::requirements;
use countersign_target::evidence::FactSet;
use countersign_target::evidence::object::text;

use super::ClusterSnapshot;
use crate::preview::error::ObserveError;
use crate::preview::observer::Observer;

/// The kinds of which only names are read: secret, or many and shared by the whole cluster.
const KINDS: [&str; 2] = ["ClusterRole", "Secret"];

/// Lists the metadata of those kinds, only where an object requires one of them.
pub(super) async fn read_required(
    snapshot: &mut ClusterSnapshot,
    observer: &Observer,
    gathered: &mut FactSet,
) -> Result<(), ObserveError> {
    let kinds = observer.kinds().await?;
    let is_in_scope = |id: &ResourceId| {
        let mut namespaces = observer.target().namespaces.iter();
        id.namespace.is_empty() || namespaces.any(|name| name.as_str() == id.namespace)
    };
    let objects = snapshot.objects.values().flatten().chain(&snapshot.custom);
    let required = objects
        .filter_map(|object| Some(requirements(&ResourceRef::from_object(object)?.id(), object)))
        .flatten()
        .map(|(id, _)| id)
        .filter(|id| KINDS.contains(&id.kind.as_str()) && is_in_scope(id));
    let lists: BTreeSet<(String, String, String)> =
        required.map(|id| (id.group.clone(), id.kind.clone(), id.namespace.clone())).collect();
    for (group, kind, namespace) in lists {
        let Some(served) = kinds.preferred(&group, &kind) else { continue };
        match observer.cluster().list_metadata(served, &namespace, "").await {
            Ok(found) => {
                snapshot.names.extend(found.iter().map(|object| {
                    ResourceId::from(IdParts {
                        group: group.clone(),
                        kind: kind.clone(),
                        namespace: namespace.clone(),
                        name: text(object, "/metadata/name").to_owned(),
                    })
                }));
                snapshot.listed.insert((kind, namespace));
            }
            Err(failure) => {
                let place = if namespace.is_empty() { "" } else { " in " };
                let what = format!("the names of {}{place}{namespace}", served.plural);
                gathered.record_failure(what, failure.to_string());
            }
        }
    }
    Ok(())
}
