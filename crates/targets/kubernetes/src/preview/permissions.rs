//! Checks all permissions that a plan needs before any preview, so that the missing ones are
//! reported together.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::operation::Action;
use countersign_remote::kubernetes::{Kind, ObjectRef, Permission};

use super::error::{MissingPermissions, ObserveError};
use super::observer::Observer;
use super::resolve::ResolvedOperation;

/// With more objects of one kind and namespace, a list replaces individual reads.
const MAX_SINGLE_READS: usize = 3;

/// Permissions that not every operation needs.
#[derive(Debug, Default)]
pub(super) struct OptionalPermissions {
    /// Kinds and namespaces whose objects are read by a list.
    pub(super) list: BTreeSet<(Kind, String)>,
    /// Kinds and namespaces in which not every object may be created.
    restricted_create: BTreeSet<(Kind, String)>,
}

/// Objects per verb, kind and namespace.
type RequiredAccess = BTreeMap<(&'static str, Kind, String), BTreeSet<String>>;

/// Checks the permissions that the operations need.
///
/// # Errors
/// [`ObserveError::Permissions`], listing all that are missing.
pub(super) async fn check(
    observer: &Observer,
    subjects: &[ResolvedOperation],
) -> Result<OptionalPermissions, ObserveError> {
    let mut needs = RequiredAccess::new();
    let mut need = |verb, place: &ObjectRef| {
        let key = (verb, place.kind.clone(), authorization_namespace(place));
        needs.entry(key).or_default().insert(place.name.clone());
    };
    let mut creating = BTreeSet::new();
    for subject in subjects {
        let Some(place) = subject.availability.object_ref() else { continue };
        need("get", place);
        if subject.operation.hook.as_ref().is_some_and(|hook| hook.may_be_deleted()) {
            need("delete", place);
        }
        match &subject.operation.action {
            Action::Apply(_) => {
                need("patch", place);
                creating.insert((place.kind.clone(), authorization_namespace(place)));
            }
            Action::Patch(_) => need("patch", place),
            Action::Delete(_) => need("delete", place),
            Action::Stack(_) | Action::Module(_) | Action::Edit(_) => {}
        }
    }
    let listed: BTreeSet<(Kind, String)> = needs
        .iter()
        .filter(|((verb, kind, _), names)| {
            *verb == "get" && names.len() > MAX_SINGLE_READS && kind.listable && !is_namespace(kind)
        })
        .map(|((_, kind, namespace), _)| (kind.clone(), namespace.clone()))
        .collect();
    let whole = |(kind, namespace): &(Kind, String), verb| {
        let (kind, namespace) = (kind.clone(), namespace.clone());
        Permission { verb, kind, namespace, name: String::new() }
    };
    let keys = needs
        .keys()
        .map(|(verb, kind, namespace)| whole(&(kind.clone(), namespace.clone()), *verb));
    let optional = listed.iter().map(|key| whole(key, "list"));
    let creations = creating.iter().map(|key| whole(key, "create"));
    let lacking = find_missing(observer, keys.chain(optional).chain(creations).collect()).await?;
    let mut may = OptionalPermissions { list: listed, ..OptionalPermissions::default() };
    let mut by_name = Vec::new();
    for one in lacking {
        let Permission { verb, kind, namespace, name: _ } = one;
        match verb {
            "list" => {
                may.list.remove(&(kind, namespace));
            }
            "create" => {
                may.restricted_create.insert((kind, namespace));
            }
            _ => {
                let names = needs.get(&(verb, kind.clone(), namespace.clone()));
                by_name.extend(names.into_iter().flatten().map(|name| Permission {
                    verb,
                    kind: kind.clone(),
                    namespace: namespace.clone(),
                    name: name.clone(),
                }));
            }
        }
    }
    require(observer, by_name).await?;
    Ok(may)
}

/// Checks `create` by object name where the caller lacks it for the whole kind.
///
/// # Errors
/// As [`check`].
pub(super) async fn check_creations(
    observer: &Observer,
    may: &OptionalPermissions,
    absent: impl Iterator<Item = &ObjectRef>,
) -> Result<(), ObserveError> {
    let doubtful = |place: &&ObjectRef| {
        may.restricted_create.contains(&(place.kind.clone(), authorization_namespace(place)))
    };
    let wanted: Vec<Permission> =
        absent.filter(doubtful).map(|place| for_object("create", place)).collect();
    require(observer, wanted).await
}

/// Fails unless the caller has all these permissions.
///
/// # Errors
/// As [`check`].
pub(super) async fn require(
    observer: &Observer,
    wanted: Vec<Permission>,
) -> Result<(), ObserveError> {
    ensure_none_missing(observer, find_missing(observer, wanted).await?)
}

async fn find_missing(
    observer: &Observer,
    wanted: Vec<Permission>,
) -> Result<Vec<Permission>, ObserveError> {
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    observer
        .cluster()
        .missing_permissions(wanted)
        .await
        .map_err(|failure| observer.redact_error(failure))
}

/// Fails if any permissions are missing.
///
/// # Errors
/// [`ObserveError::Permissions`].
pub(super) fn ensure_none_missing(
    observer: &Observer,
    mut lacking: Vec<Permission>,
) -> Result<(), ObserveError> {
    if lacking.is_empty() {
        return Ok(());
    }
    lacking.sort();
    let context = observer.context().to_owned();
    Err(ObserveError::Permissions(Box::new(MissingPermissions { context, lacking })))
}

fn is_namespace(kind: &Kind) -> bool {
    (kind.group.as_str(), kind.kind.as_str()) == ("", "Namespace")
}

/// The permission to use a verb on one object.
pub(super) fn for_object(verb: &'static str, place: &ObjectRef) -> Permission {
    let (kind, namespace) = (place.kind.clone(), authorization_namespace(place));
    Permission { verb, kind, namespace, name: place.name.clone() }
}

/// The namespace in which a request is authorized. The API server treats a request for a Namespace
/// as being inside that namespace.
fn authorization_namespace(place: &ObjectRef) -> String {
    if is_namespace(&place.kind) { place.name.clone() } else { place.namespace.clone() }
}
