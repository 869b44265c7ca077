//! Reads a proposal's objects from a cluster and previews its operations there. Never writes.
//!
//! The same proposal and state always give the same observation: both sides of a change go through
//! one [`Normalizer`], and server-generated fields are listed instead of included.

mod dry_run_result;
mod external_writers;
mod local_preview;
mod related_objects;
mod crd;
mod error;
mod evidence;
mod inventory;
mod kubectl;
mod live;
mod mask;
mod server_generated;
mod normalize;
mod observer;
mod patch_conflicts;
mod gitops_owner;
mod field_path;
mod pod_secrets;
mod quota;
mod connection;
mod dry_run;
mod ineffective_removals;
mod replacement_preview;
mod request;
mod permissions;
mod preview_builder;
mod secrets;
mod drift;
mod objects;
mod target;
mod resolve;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_gate::observe::{TargetError as _, ok_or_combine};
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Because, TargetIdentity};
use countersign_manifest::document::json::text;
use countersign_manifest::document::operation::Operation;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::mask::occurs_in;
use countersign_manifest::parallel;
use countersign_plan::check::Observed;
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{CompactObject, ObjectRef, ServedKinds};
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects, ResourceList};

pub use connection::ClusterConnection;
pub use error::{ClusterMismatch, MissingPermissions, ObserveError};
pub use field_path::remove;
pub use gitops_owner::gitops_conflict;
pub use kubectl::prepare_handover;
pub use mask::ObjectMasker;
pub use normalize::{Normalizer, REPLICAS, strip_bookkeeping};
pub use observer::Observer;
pub use patch_conflicts::overwritten_fields;
use permissions::OptionalPermissions;
pub use preview_builder::resolve_conflicts;
pub use request::{
    ObjectVersion, delete_request, is_aggregated, is_json_patch, json_patch_request,
    operation_request,
};
pub(crate) use resolve::object_ref;
use resolve::{ApiAvailability, Deferral, PlannedPrerequisites, ResolvedOperation};
pub use target::ClusterTarget;

/// Observes and previews every operation of a proposal.
///
/// # Errors
/// [`ObserveError`].
pub fn observe(
    proposal: Proposal,
    target: &KubernetesTarget,
    connection: &ClusterConnection,
) -> Result<Observed, ObserveError> {
    let observer = Observer::connect(target, connection)?;
    let mut proposal = proposal;
    if let Some(namespace) = connection.namespace() {
        resolve::apply_default_namespace(&mut proposal.operations, namespace, &observer)?;
    }
    // Operations contain whole objects, so share them instead of copying.
    let operations: Vec<Arc<Operation>> =
        std::mem::take(&mut proposal.operations).into_iter().map(Arc::new).collect();
    let shared = operations.clone();
    let (changes, namespaces) =
        observer.run(|observer| async move { preview_all(&observer, &shared).await })?;
    proposal.operations = operations.into_iter().map(Arc::unwrap_or_clone).collect();
    let target = TargetIdentity::Kubernetes {
        cluster_uid: target.cluster.clone(),
        ca_spki: target.ca.clone(),
        namespaces,
    };
    let secrets = changes.iter().any(|change| {
        change.resource.is_secret() || occurs_in(&change.before) || occurs_in(&change.after)
    });
    let masking = if secrets { connection.vault().key_id().to_owned() } else { String::new() };
    let surroundings = RelatedObjects::default();
    Ok(Observed {
        proposal,
        target,
        changes,
        content: Content::Objects,
        masking,
        other_objects: surroundings,
        related: None,
    })
}

/// Lists the `wanted` related objects, except those in `known`. A list that fails or is forbidden
/// is reported as unresolved, not as empty. A kind that the cluster does not serve has no objects.
///
/// # Errors
/// [`ObserveError`] if the cluster is unreachable.
pub fn list_related_objects(
    wanted: &BTreeSet<ResourceList>,
    known: &Arc<BTreeSet<ResourceId>>,
    target: &KubernetesTarget,
    connection: &ClusterConnection,
) -> Result<RelatedObjects, ObserveError> {
    if wanted.is_empty() {
        return Ok(RelatedObjects::default());
    }
    let (wanted, known) = (wanted.clone(), Arc::clone(known));
    Observer::connect(target, connection)?
        .run(|observer| async move { related_objects::list(&observer, wanted, &known).await })
}

/// Returns each operation's change, and the uid of each namespace involved (empty if the plan
/// creates it).
async fn preview_all(
    observer: &Observer,
    operations: &[Arc<Operation>],
) -> Result<(Vec<ObservedChange>, BTreeMap<String, String>), ObserveError> {
    let kinds = observer.kinds().await?;
    let makes = PlannedPrerequisites::from_operations(operations.iter().map(|one| &**one), &kinds);
    let known = (&*kinds, &makes);
    let subjects =
        resolve::resolve_operations(operations, known, observer.target(), observer.name())?;
    let spaces = namespaces_of(&kinds, &subjects);
    let found = live::read(observer, spaces.iter(), &OptionalPermissions::default()).await?;
    let uid = |object: &CompactObject| text(&object.to_value(), "/metadata/uid").to_owned();
    let uids = found.iter().map(|(place, object)| (place.name.as_str(), uid(object))).collect_map();
    let (mut subjects, namespaces) = resolve_namespaces(subjects, &uids, &makes)?;
    let may = permissions::check(observer, &subjects).await?;
    let places = subjects.iter().filter_map(|subject| subject.availability.object_ref());
    let mut live = live::read(observer, places.clone(), &may).await?;
    let absent = places.filter(|place| !live.contains_key(*place));
    permissions::check_creations(observer, &may, absent).await?;
    external_writers::detect(observer, &kinds, &mut subjects, &live).await?;
    let work: Vec<(ResolvedOperation, Option<CompactObject>)> = subjects
        .into_iter()
        .map(|subject| {
            let object = subject.availability.object_ref().and_then(|place| live.remove(place));
            (subject, object)
        })
        .collect();
    // Learn all secret values first, so that redaction does not depend on response order.
    parallel::map(&work, |(subject, object)| {
        if let Some(object) = object {
            let object = object.to_value();
            observer.vault().register_object(&subject.resource, &object);
            preview_builder::masker_for(observer, subject, &object);
        }
    });
    let look = observer.clone();
    let results = observer
        .cluster()
        .map_concurrently(work, observer::MAX_CONCURRENCY, move |_, (subject, object)| {
            let observer = look.clone();
            async move {
                let object = object.map(|object| object.to_value());
                match &subject.availability {
                    ApiAvailability::Served(place) => {
                        dry_run::preview(&observer, &subject, place, object).await
                    }
                    ApiAvailability::Deferred(deferral) => {
                        dry_run::preview_deferred(&observer, &subject, deferral, object.as_ref())
                    }
                }
            }
        })
        .await;
    Ok((collect_changes(results)?, namespaces))
}

/// Returns all changes, or all operation errors. A cluster error takes precedence.
fn collect_changes(
    results: Vec<Result<ObservedChange, ObserveError>>,
) -> Result<Vec<ObservedChange>, ObserveError> {
    let (mut changes, mut wrong) = (Vec::with_capacity(results.len()), Vec::new());
    for result in results {
        match result {
            Ok(change) => changes.push(change),
            Err(error) if error.is_operation_error() => wrong.push(error),
            Err(error) => return Err(error),
        }
    }
    ok_or_combine(wrong, changes, ObserveError::Several)
}

/// The namespaces of the operations' objects.
fn namespaces_of(kinds: &ServedKinds, subjects: &[ResolvedOperation]) -> Vec<ObjectRef> {
    let names: BTreeSet<&String> =
        subjects.iter().map(|subject| &subject.resource.namespace).collect();
    let Some(kind) = kinds.find("v1", "Namespace") else { return Vec::new() };
    let place = |name: &String| ObjectRef {
        kind: kind.clone(),
        namespace: String::new(),
        name: name.clone(),
    };
    names.into_iter().filter(|name| !name.is_empty()).map(place).collect()
}

/// Defers operations whose namespace the plan creates. Also returns each namespace's uid.
fn resolve_namespaces(
    subjects: Vec<ResolvedOperation>,
    uids: &BTreeMap<&str, String>,
    makes: &PlannedPrerequisites,
) -> Result<(Vec<ResolvedOperation>, BTreeMap<String, String>), ObserveError> {
    let (mut settled, mut wrong) = (Vec::with_capacity(subjects.len()), Vec::new());
    let mut namespaces = BTreeMap::new();
    for mut subject in subjects {
        let name = subject.resource.namespace.clone();
        if name.is_empty() {
            settled.push(subject);
            continue;
        }
        match (uids.get(name.as_str()), makes.namespace(&name)) {
            (Some(uid), _) => {
                namespaces.insert(name, uid.clone());
            }
            (None, Some(by)) => {
                if let ApiAvailability::Served(_) = subject.availability {
                    let (by, older) = (by.clone(), None);
                    let deferral = Deferral { because: Because::Namespace, by, older };
                    subject.availability = ApiAvailability::Deferred(deferral);
                }
                namespaces.insert(name, String::new());
            }
            (None, None) => {
                wrong.push(subject.error(&format!("namespace {name} is not there")));
                continue;
            }
        }
        settled.push(subject);
    }
    ok_or_combine(wrong, (settled, namespaces), ObserveError::Several)
}
