//! Reads objects by name, for sets, releases, undo and drift detection.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_core::error_chain;
use countersign_gate::observe::{self, Capabilities, LiveObjects};
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_remote::kubernetes::{CompactObject, Kind, ObjectRef, StatusReason};
use serde_json::{Value, json};

use super::error::ObserveError;
use super::mask::ObjectMasker;
use super::normalize::strip_bookkeeping;
use super::observer::Observer;
use super::permissions::OptionalPermissions;
use super::{ClusterTarget, live};

/// More objects of one kind and namespace are listed, if the user may.
const MAX_SINGLE_READS: usize = 3;
/// How many kinds and namespaces are read at a time.
const MAX_CONCURRENT_GROUPS: usize = 4;

/// The state of the objects that were asked for. Those in neither map do not exist.
#[derive(Default)]
pub(super) struct ReadObjects {
    pub(super) found: BTreeMap<ResourceId, CompactObject>,
    /// Why some could not be read.
    pub(super) unread: BTreeMap<ResourceId, String>,
}

/// Reads objects in the version that they name, or else in the one that the cluster prefers.
pub(super) fn read(
    observer: &Observer,
    wanted: Vec<ResourceRef>,
) -> Result<ReadObjects, ObserveError> {
    observer.run(|task| async move {
        let kinds = task.kinds().await?;
        let mut all = ReadObjects::default();
        let mut groups: BTreeMap<(Kind, String), Vec<(ResourceId, ObjectRef)>> = BTreeMap::new();
        for resource in wanted {
            let (id, group) = (resource.id(), resource.group());
            let named = kinds.find(&resource.api_version, &resource.kind);
            if let Some(kind) = named.or_else(|| kinds.preferred(group, &resource.kind)) {
                let namespace = if kind.namespaced { resource.namespace } else { String::new() };
                let place = ObjectRef { kind: kind.clone(), namespace, name: resource.name };
                groups
                    .entry((kind.clone(), place.namespace.clone()))
                    .or_default()
                    .push((id, place));
            } else if kinds.unavailable().any(|api| api.split('/').next() == Some(group)) {
                all.unread.insert(id, format!("the API server for {group} does not answer"));
            }
        }
        let (cluster, groups) = (task.cluster().clone(), groups.into_iter().collect());
        let work = move |_, (key, members)| read_group(task.clone(), key, members);
        for group in cluster.map_concurrently(groups, MAX_CONCURRENT_GROUPS, work).await {
            all.found.extend(group.found);
            all.unread.extend(group.unread);
        }
        Ok(all)
    })
}

async fn read_group(
    observer: Observer,
    key: (Kind, String),
    members: Vec<(ResourceId, ObjectRef)>,
) -> ReadObjects {
    let places: Vec<ObjectRef> = members.iter().map(|(_, place)| place.clone()).collect();
    let mut may = OptionalPermissions::default();
    may.list.extend((places.len() > MAX_SINGLE_READS && key.0.listable).then_some(key));
    let mut found = live::read(&observer, places.iter(), &may).await;
    if matches!(&found, Err(ObserveError::Failure(failure)) if failure.reason() == Some(&StatusReason::Forbidden))
    {
        found = live::read(&observer, places.iter(), &OptionalPermissions::default()).await;
    }
    let mut group = ReadObjects::default();
    for (id, place) in members {
        match &mut found {
            Ok(found) => group.found.extend(found.remove(&place).map(|object| (id, object))),
            Err(error) => drop(group.unread.insert(id, error_chain::to_line(error))),
        }
    }
    group
}

impl ClusterTarget<'_> {
    pub(super) fn observer(&self) -> Result<Observer, ObserveError> {
        Observer::connect(self.target, &self.connection)
    }
}

impl LiveObjects for ClusterTarget<'_> {
    fn read(
        &self,
        wanted: Vec<ResourceRef>,
    ) -> Result<BTreeMap<ResourceId, Value>, observe::ObserveError> {
        let ReadObjects { found, unread } = read(&self.observer()?, wanted)?;
        match unread.into_values().next() {
            Some(why) => Err(observe::UnreachableError(why).into()),
            None => Ok(found.into_iter().map(|(id, object)| (id, object.to_value())).collect_map()),
        }
    }

    fn read_masked(
        &self,
        wanted: Vec<ResourceRef>,
    ) -> Result<BTreeMap<ResourceId, Value>, observe::ObserveError> {
        let mut found = LiveObjects::read(self, wanted.clone())?;
        let (vault, not_secret) = (self.connection.vault(), &self.target.not_secret);
        let sets_nothing = Action::Apply(json!({}));
        for resource in &wanted {
            let Some(object) = found.get_mut(&resource.id()) else { continue };
            let clear = strip_bookkeeping(object);
            let masker = ObjectMasker::new(vault, not_secret, &sets_nothing, resource, &clear);
            *object = masker.mask(clear).map_err(observe::UnreachableError)?;
        }
        Ok(found)
    }

    fn list_secrets(
        &self,
        namespace: &str,
        selector: &str,
    ) -> Result<Option<Vec<Value>>, observe::ObserveError> {
        let (namespace, selector) = (namespace.to_owned(), selector.to_owned());
        Ok(self.observer()?.run(|observer| async move {
            let kinds = observer.kinds().await?;
            let Some(kind) = kinds.find("v1", "Secret") else { return Ok(None) };
            match observer.cluster().list_metadata(kind, &namespace, &selector).await {
                Ok(found) => Ok(Some(found)),
                Err(failure) if failure.reason() == Some(&StatusReason::Forbidden) => Ok(None),
                Err(failure) => Err(observer.redact_error(failure)),
            }
        })?)
    }

    fn capabilities(&self) -> Result<Capabilities, observe::ObserveError> {
        Ok(self.observer()?.run(|observer| async move {
            let version = observer.cluster().version().await;
            let version = version.map_err(|failure| observer.redact_error(failure))?;
            let (mut apis, mut cluster_scoped) = (BTreeSet::new(), BTreeSet::new());
            for Kind { group, version, kind, namespaced, .. } in observer.kinds().await?.iter() {
                cluster_scoped.extend((!namespaced).then(|| (group.clone(), kind.clone())));
                let api = format!("{group}/{version}").trim_start_matches('/').to_owned();
                apis.extend([format!("{api}/{kind}"), api]);
            }
            Ok(Capabilities { version, apis, cluster_scoped })
        })?)
    }
}
