//! Reads live objects: individually if there are few, otherwise with one list.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_remote::kubernetes::{
    ApiError, Cluster, CompactObject, Kind, ObjectRef, StatusReason,
};
use serde_json::Value;

use super::error::ObserveError;
use super::observer::{MAX_CONCURRENCY, Observer};
use super::permissions::{self, OptionalPermissions};

/// One read.
#[derive(Clone, Debug)]
enum ReadRequest {
    One(ObjectRef),
    List(Kind, String, Arc<BTreeMap<String, ObjectRef>>),
}

/// Reads the given objects. Those that do not exist are left out.
///
/// # Errors
/// The first read that failed.
pub(super) async fn read(
    observer: &Observer,
    places: impl Iterator<Item = &ObjectRef>,
    may: &OptionalPermissions,
) -> Result<BTreeMap<ObjectRef, CompactObject>, ObserveError> {
    let mut reads = Vec::new();
    let mut listed: BTreeMap<(Kind, String), BTreeMap<String, ObjectRef>> = BTreeMap::new();
    for place in places {
        let key = (place.kind.clone(), place.namespace.clone());
        if may.list.contains(&key) {
            listed.entry(key).or_default().insert(place.name.clone(), place.clone());
        } else {
            reads.push(ReadRequest::One(place.clone()));
        }
    }
    // Start the lists first, since they take longest.
    let lists = listed
        .into_iter()
        .map(|((kind, namespace), wanted)| ReadRequest::List(kind, namespace, Arc::new(wanted)));
    let reads: Vec<ReadRequest> = lists.chain(reads).collect();
    let results = observer
        .cluster()
        .map_concurrently(reads, MAX_CONCURRENCY, |cluster, read| async move {
            let found = fetch(&cluster, &read).await;
            (read, found)
        })
        .await;
    let (mut objects, mut lacking) = (BTreeMap::new(), Vec::new());
    for (read, found) in results {
        match (found, read) {
            (Ok(found), _) => objects.extend(found),
            (Err(failure), ReadRequest::One(place))
                if failure.reason() == Some(&StatusReason::Forbidden) =>
            {
                lacking.push(permissions::for_object("get", &place));
            }
            (Err(failure), _) => return Err(observer.redact_error(failure)),
        }
    }
    permissions::ensure_none_missing(observer, lacking)?;
    Ok(objects)
}

/// Performs one read. From a list, only the requested objects are kept.
async fn fetch(
    cluster: &Cluster,
    read: &ReadRequest,
) -> Result<Vec<(ObjectRef, CompactObject)>, ApiError> {
    Ok(match read {
        ReadRequest::One(place) => {
            let found = cluster.get(place).await?;
            found.iter().map(|object| (place.clone(), CompactObject::new(object))).collect()
        }
        ReadRequest::List(kind, namespace, wanted) => {
            let known = |object: Value| {
                let name = object.pointer("/metadata/name").and_then(Value::as_str);
                let place = wanted.get(name?)?.clone();
                Some((place, CompactObject::new(&object)))
            };
            cluster.list_filter_map(kind, namespace, known).await?
        }
    })
}
