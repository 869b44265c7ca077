//! Finds what only other objects reveal about an object: whether an autoscaler targets it, and
//! whether an aggregated API server serves its kind.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::IdParts;
use countersign_manifest::document::json::text;
use countersign_manifest::object::{display_id, group_of};
use countersign_remote::kubernetes::{
    CompactObject, Kind, ObjectRef, Permission, ServedKinds, StatusReason,
};
use serde_json::Value;

use super::error::ObserveError;
use super::normalize::Normalizer;
use super::observer::Observer;
use super::permissions;
use super::resolve::{ApiAvailability, ResolvedOperation};

/// The autoscaler and aggregated API server that affect an object, if any.
#[derive(Clone, Debug, Default)]
pub(super) struct ExternalWriters {
    /// Whether an autoscaler may write its replicas at any time.
    pub(super) scaled: bool,
    /// A description of that autoscaler.
    pub(super) scaler: Option<String>,
    /// Why a dry run is unsafe, if it is.
    pub(super) no_dry_run_reason: Option<String>,
}

/// The groups that the Kubernetes 1.36 API server serves itself, apart from those of CRDs.
const BUILTIN_GROUPS: [&str; 23] = [
    "",
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "apiregistration.k8s.io",
    "apps",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "autoscaling",
    "batch",
    "certificates.k8s.io",
    "coordination.k8s.io",
    "discovery.k8s.io",
    "events.k8s.io",
    "flowcontrol.apiserver.k8s.io",
    "internal.apiserver.k8s.io",
    "networking.k8s.io",
    "node.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
    "resource.k8s.io",
    "scheduling.k8s.io",
    "storage.k8s.io",
    "storagemigration.k8s.io",
];

/// Fills in the external writers of each operation. `live` has the objects that exist.
///
/// # Errors
/// [`ObserveError`], including when the server of a kind cannot be determined.
pub(super) async fn detect(
    observer: &Observer,
    kinds: &ServedKinds,
    subjects: &mut [ResolvedOperation],
    live: &BTreeMap<ObjectRef, CompactObject>,
) -> Result<(), ObserveError> {
    detect_aggregated_apis(observer, kinds, subjects).await?;
    detect_autoscalers(observer, kinds, subjects, live).await
}

/// An aggregated API server may store a dry run, which would only be noticed afterwards. It gets no
/// dry runs unless the target's configuration vouches for it.
async fn detect_aggregated_apis(
    observer: &Observer,
    kinds: &ServedKinds,
    subjects: &mut [ResolvedOperation],
) -> Result<(), ObserveError> {
    let vouched = &observer.target().aggregated;
    let doubtful = |subject: &ResolvedOperation| match &subject.availability {
        ApiAvailability::Served(ObjectRef { kind, .. }) => {
            !BUILTIN_GROUPS.contains(&kind.group.as_str()) && !vouched.contains(&kind.group)
        }
        ApiAvailability::Deferred(_) => false,
    };
    let services = match kinds.preferred("apiregistration.k8s.io", "APIService") {
        Some(services) if subjects.iter().any(doubtful) => services,
        Some(_) | None => return Ok(()),
    };
    let registered = match observer.cluster().list(services, "").await {
        Ok(registered) => registered,
        Err(failure) if failure.reason() == Some(&StatusReason::Forbidden) => {
            let (kind, namespace, name) = (services.clone(), String::new(), String::new());
            return permissions::ensure_none_missing(
                observer,
                vec![Permission { verb: "list", kind, namespace, name }],
            );
        }
        Err(failure) => return Err(observer.redact_error(failure)),
    };
    let text = |object: &Value, at: &str| text(object, at).to_owned();
    let behind: BTreeMap<(String, String), String> = registered
        .iter()
        .filter(|one| one.pointer("/spec/service").is_some_and(Value::is_object))
        .map(|one| {
            let service = IdParts {
                group: String::new(),
                kind: "Service".to_owned(),
                namespace: text(one, "/spec/service/namespace"),
                name: text(one, "/spec/service/name"),
            };
            ((text(one, "/spec/group"), text(one, "/spec/version")), display_id(&service.into()))
        })
        .collect_map();
    for subject in subjects.iter_mut().filter(|subject| doubtful(subject)) {
        let ApiAvailability::Served(ObjectRef { kind: Kind { group, version, .. }, .. }) =
            &subject.availability
        else {
            continue;
        };
        if let Some(service) = behind.get(&(group.clone(), version.clone())) {
            subject.external_writers.no_dry_run_reason = Some(format!(
                "another API server answers for {group} ({service}), and may take a dry run for the \
                 real thing; if it keeps to dry runs, name the group in `aggregated` of the target"
            ));
        }
    }
    Ok(())
}

/// Lists autoscalers, because an object shows no sign of one until it is first scaled. Finds none
/// if the user may not list them.
async fn detect_autoscalers(
    observer: &Observer,
    kinds: &ServedKinds,
    subjects: &mut [ResolvedOperation],
    live: &BTreeMap<ObjectRef, CompactObject>,
) -> Result<(), ObserveError> {
    let mut doubtful: BTreeMap<(String, String, String, String), Vec<&mut ResolvedOperation>> =
        BTreeMap::new();
    for subject in subjects {
        let ApiAvailability::Served(place) = &subject.availability else { continue };
        let action = &subject.operation.action;
        let Some(live) = live.get(place) else { continue };
        if Normalizer::sets_replicas(action) || Normalizer::may_leave_replicas(action, live) {
            let ObjectRef { kind, namespace, name } = place.clone();
            doubtful.entry((namespace, kind.group, kind.kind, name)).or_default().push(subject);
        }
    }
    let namespaces: BTreeSet<String> =
        doubtful.keys().map(|(namespace, ..)| namespace.clone()).collect();
    let Some(autoscalers) = kinds.preferred("autoscaling", "HorizontalPodAutoscaler") else {
        return Ok(());
    };
    for namespace in namespaces {
        let found = match observer.cluster().list(autoscalers, &namespace).await {
            Ok(found) => found,
            Err(failure) if failure.reason() == Some(&StatusReason::Forbidden) => continue,
            Err(failure) => return Err(observer.redact_error(failure)),
        };
        for autoscaler in found {
            let text = |member: &str| {
                let named = autoscaler.pointer("/spec/scaleTargetRef")?.get(member);
                Some(named?.as_str()?.to_owned())
            };
            let (Some(kind), Some(name)) = (text("kind"), text("name")) else { continue };
            let version = text("apiVersion").unwrap_or_default();
            let group = group_of(&version).to_owned();
            let key = (namespace.clone(), group, kind, name);
            let words = describe_autoscaler(&autoscaler);
            for subject in doubtful.get_mut(&key).into_iter().flatten() {
                let place = subject.availability.object_ref().and_then(|place| live.get(place));
                let action = &subject.operation.action;
                subject.external_writers.scaled =
                    place.is_some_and(|live| Normalizer::may_leave_replicas(action, live));
                subject.external_writers.scaler = Some(words.clone());
            }
        }
    }
    Ok(())
}

/// An autoscaler and its bounds: `HorizontalPodAutoscaler web keeps 2 to 9 replicas`.
fn describe_autoscaler(autoscaler: &Value) -> String {
    let name = text(autoscaler, "/metadata/name");
    let number = |at: &str| autoscaler.pointer(at).and_then(Value::as_i64).unwrap_or(1);
    let (least, most) = (number("/spec/minReplicas"), number("/spec/maxReplicas"));
    format!("HorizontalPodAutoscaler {name} keeps {least} to {most} replicas")
}
