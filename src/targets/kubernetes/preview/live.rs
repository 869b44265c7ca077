//! Reads live objects: individually if there are few, otherwise with one list.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::error::ObserveError;
use super::observer::{Observer, WIDTH};
use super::permissions::{self, May};
use crate::targets::kubernetes::client::{Cluster, Failure, Kind, Packed, Place, Reason};

/// One read.
#[derive(Clone, Debug)]
enum Read {
    One(Place),
    List(Kind, String, Arc<BTreeMap<String, Place>>),
}

/// Reads the given objects. Those that do not exist are left out.
///
/// # Errors
/// The first read that failed.
pub(super) async fn read(
    observer: &Observer,
    places: impl Iterator<Item = &Place>,
    may: &May,
) -> Result<BTreeMap<Place, Packed>, ObserveError> {
    let mut reads = Vec::new();
    let mut listed: BTreeMap<(Kind, String), BTreeMap<String, Place>> = BTreeMap::new();
    for place in places {
        let key = (place.kind.clone(), place.namespace.clone());
        if may.list.contains(&key) {
            listed.entry(key).or_default().insert(place.name.clone(), place.clone());
        } else {
            reads.push(Read::One(place.clone()));
        }
    }
    // Start the lists first, since they take longest.
    let lists = listed
        .into_iter()
        .map(|((kind, namespace), wanted)| Read::List(kind, namespace, Arc::new(wanted)));
    let reads: Vec<Read> = lists.chain(reads).collect();
    let results = observer
        .cluster()
        .side_by_side(reads, WIDTH, |cluster, read| async move {
            let found = look(&cluster, &read).await;
            (read, found)
        })
        .await;
    let (mut objects, mut lacking) = (BTreeMap::new(), Vec::new());
    for (read, found) in results {
        match (found, read) {
            (Ok(found), _) => objects.extend(found),
            (Err(failure), Read::One(place)) if failure.reason() == Some(&Reason::Forbidden) => {
                lacking.push(permissions::to("get", &place));
            }
            (Err(failure), _) => return Err(observer.failed(failure)),
        }
    }
    permissions::refuse(observer, lacking)?;
    Ok(objects)
}

/// Performs one read. From a list, only the requested objects are kept.
async fn look(cluster: &Cluster, read: &Read) -> Result<Vec<(Place, Packed)>, Failure> {
    Ok(match read {
        Read::One(place) => {
            let found = cluster.get(place).await?;
            found.iter().map(|object| (place.clone(), Packed::of(object))).collect()
        }
        Read::List(kind, namespace, wanted) => {
            let known = |object: Value| {
                let name = object.pointer("/metadata/name").and_then(Value::as_str);
                let place = wanted.get(name?)?.clone();
                Some((place, Packed::of(&object)))
            };
            cluster.list_of(kind, namespace, known).await?
        }
    })
}
