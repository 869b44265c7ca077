//! Finds the objects of a target that have a set's label.

use serde_json::Value;

use super::Reach;
use super::error::ObserveError;
use super::observer::{Observer, WIDTH};
use crate::config::KubernetesTarget;
use crate::document::operation::ResourceRef;
use crate::target::SetMembers;
use crate::targets::kubernetes::client::{Kind, Reason};

/// Kinds whose labels are copied from other objects.
const COPIES: [&str; 2] = ["Endpoints", "EndpointSlice"];

/// Searches every listable kind in the target's namespaces.
pub(super) fn members(
    target: &KubernetesTarget,
    reach: &Reach,
    selector: String,
) -> Result<SetMembers, ObserveError> {
    let observer = Observer::of(target, reach)?;
    let cluster = observer.cluster().clone();
    let (namespaces, everywhere) = (target.namespaces.clone(), target.cluster_scoped);
    let asked = observer.clone();
    let found = cluster.run(async move {
        let cluster = asked.cluster().clone();
        let kinds = cluster.kinds().await.map_err(|failure| asked.failed(failure))?;
        let mut lists: Vec<(Kind, String)> = Vec::new();
        let listable = |kind: &&Kind| kind.listable && !COPIES.contains(&kind.kind.as_str());
        for kind in kinds.each().filter(listable) {
            // One version of a kind has all of its objects.
            if kinds.preferred(&kind.group, &kind.kind) != Some(kind) {
                continue;
            }
            match kind.namespaced {
                true => lists.extend(namespaces.iter().map(|one| (kind.clone(), one.to_string()))),
                false if everywhere => lists.push((kind.clone(), String::new())),
                false => {}
            }
        }
        let answers = cluster
            .side_by_side(lists, WIDTH, {
                move |cluster, (kind, namespace)| {
                    let selector = selector.clone();
                    async move {
                        let found = cluster.list_metadata(&kind, &namespace, &selector).await;
                        (kind, found)
                    }
                }
            })
            .await;
        let mut members = SetMembers::default();
        for (kind, found) in answers {
            match found {
                Ok(items) => {
                    members.found.extend(items.iter().filter_map(|one| member(&kind, one)))
                }
                Err(failure) if failure.reason() == Some(&Reason::Forbidden) => {
                    members.unread.insert(kind.plural);
                }
                Err(failure) => return Err(asked.failed(failure)),
            }
        }
        Ok(members)
    });
    found.unwrap_or(Ok(SetMembers::default()))
}

/// Returns an object's reference and uid, unless it has an owner, which means a controller made it.
fn member(kind: &Kind, item: &Value) -> Option<(ResourceRef, String)> {
    let text = |name: &str| item.pointer(name).and_then(Value::as_str).map(str::to_owned);
    if item.pointer("/metadata/ownerReferences").is_some() {
        return None;
    }
    let slash = if kind.group.is_empty() { "" } else { "/" };
    // Objects that are computed per request, such as metrics, have no uid.
    let uid = text("/metadata/uid")?;
    let resource = ResourceRef {
        api_version: format!("{}{slash}{}", kind.group, kind.version),
        kind: kind.kind.clone(),
        namespace: text("/metadata/namespace").unwrap_or_default(),
        name: text("/metadata/name")?,
    };
    Some((resource, uid))
}
