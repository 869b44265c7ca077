//! Resolves each operation before any object is read: finds its served kind, checks that it is in
//! scope, and notes what the plan must create first.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::document::ids::{Label, ResourceId};
use countersign_gate::observe::ok_or_combine;
use countersign_manifest::document::effect::Because;
use countersign_manifest::document::json::list;
use countersign_manifest::document::operation::{Action, Operation, ResourceRef};
use countersign_manifest::object;
use countersign_plan::check::kubernetes::find_omitted_field;
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{Kind, ObjectRef, ServedKinds};
use serde_json::Value;

use super::error::ObserveError;
use super::external_writers::ExternalWriters;
use super::observer::Observer;
use super::request::NO_OBJECT;
use super::{field_path, normalize};

/// An operation with its object resolved against the cluster's API.
#[derive(Clone, Debug)]
pub(super) struct ResolvedOperation {
    pub(super) operation: Arc<Operation>,
    pub(super) resource: ResourceRef,
    pub(super) availability: ApiAvailability,
    pub(super) external_writers: ExternalWriters,
    /// The CRD of its kind, if the plan also applies that.
    pub(super) definition: Option<Arc<PlannedCrd>>,
}

impl ResolvedOperation {
    /// The object's name in messages.
    pub(super) fn display_name(&self) -> String {
        object::display_id(&self.resource.id())
    }

    /// An error that names the operation and its object.
    pub(super) fn error(&self, message: &str) -> ObserveError {
        let message = format!("{}: {message}", self.display_name());
        ObserveError::Operation { operation: self.operation.id.clone(), message }
    }
}

/// Whether the cluster can preview an object yet.
#[derive(Clone, Debug)]
pub(super) enum ApiAvailability {
    /// Its kind is served.
    Served(ObjectRef),
    /// The plan must first create its CRD or namespace.
    Deferred(Deferral),
}

impl ApiAvailability {
    /// Where to read the object, if the cluster serves any version of its kind.
    pub(super) fn object_ref(&self) -> Option<&ObjectRef> {
        match self {
            Self::Served(place) => Some(place),
            Self::Deferred(deferral) => deferral.older.as_ref(),
        }
    }
}

/// Why an object cannot be previewed yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Deferral {
    /// What is missing: its kind or its namespace.
    pub(super) because: Because,
    /// The object in the plan that provides it.
    pub(super) by: ResourceId,
    /// The object in another version of its kind, which the cluster serves already.
    pub(super) older: Option<ObjectRef>,
}

/// One version of a custom kind, as an operation of the plan defines it.
#[derive(Clone, Debug)]
pub(super) struct PlannedCrd {
    /// The CustomResourceDefinition.
    pub(super) id: ResourceId,
    /// Where to read the CRD; `None` if the cluster does not serve CRDs.
    pub(super) place: Option<ObjectRef>,
    /// The entry of `spec.versions`.
    pub(super) version: Value,
    namespaced: bool,
}

/// The CRDs and namespaces that a plan applies, which its other operations may need.
#[derive(Debug, Default)]
pub(super) struct PlannedPrerequisites {
    /// By group, version and kind.
    kinds: BTreeMap<(String, String, String), Arc<PlannedCrd>>,
    /// By name.
    namespaces: BTreeMap<String, ResourceId>,
}

impl PlannedPrerequisites {
    pub(super) fn from_operations<'o>(
        operations: impl Iterator<Item = &'o Operation>,
        kinds: &ServedKinds,
    ) -> Self {
        let mut makes = Self::default();
        for operation in operations {
            let Action::Apply(body) = &operation.action else { continue };
            let Some(resource) = ResourceRef::from_object(body) else { continue };
            match (resource.group(), resource.kind.as_str()) {
                ("", "Namespace") => {
                    makes.namespaces.insert(resource.name.clone(), resource.id());
                }
                ("apiextensions.k8s.io", "CustomResourceDefinition") => {
                    let served = kinds.find(&resource.api_version, &resource.kind);
                    makes.add_crd(
                        body,
                        &resource.id(),
                        served.map(|kind| object_ref(kind, &resource)),
                    );
                }
                _ => {}
            }
        }
        makes
    }

    fn add_crd(&mut self, body: &Value, id: &ResourceId, place: Option<ObjectRef>) {
        let text = |at: &str| body.pointer(at).and_then(Value::as_str).map(str::to_owned);
        let (Some(group), Some(kind)) = (text("/spec/group"), text("/spec/names/kind")) else {
            return;
        };
        let namespaced = text("/spec/scope").as_deref() == Some("Namespaced");
        for version in list(body, "/spec/versions") {
            let served = version.get("served").and_then(Value::as_bool) == Some(true);
            if let Some(name) = version.get("name").and_then(Value::as_str).filter(|_| served) {
                let key = (group.clone(), name.to_owned(), kind.clone());
                let (id, place, version) = (id.clone(), place.clone(), version.clone());
                self.kinds.insert(key, PlannedCrd { id, place, version, namespaced }.into());
            }
        }
    }

    fn crd_for(&self, resource: &ResourceRef) -> Option<&Arc<PlannedCrd>> {
        let version = resource.api_version.rsplit('/').next().unwrap_or_default();
        let key = (resource.group().to_owned(), version.to_owned(), resource.kind.clone());
        self.kinds.get(&key)
    }

    /// The id of this namespace, if the plan applies it.
    pub(super) fn namespace(&self, name: &str) -> Option<&ResourceId> {
        self.namespaces.get(name)
    }
}

/// Sets `namespace` on namespaced objects that have none. Intake has already done this for built-in
/// kinds.
///
/// # Errors
/// [`ObserveError`].
pub(super) fn apply_default_namespace(
    operations: &mut [Operation],
    namespace: &Label,
    observer: &Observer,
) -> Result<(), ObserveError> {
    let kinds = observer.run(|observer| async move { observer.kinds().await })?;
    let makes = PlannedPrerequisites::from_operations(operations.iter(), &kinds);
    for operation in operations {
        let Some(resource) = operation.action.resource() else { continue };
        let served = kinds.find(&resource.api_version, &resource.kind).map(|kind| kind.namespaced);
        let defined = || makes.crd_for(&resource).map(|definition| definition.namespaced);
        if !resource.namespace.is_empty() || served.or_else(defined) != Some(true) {
            continue;
        }
        let name = namespace.as_str().to_owned();
        match &mut operation.action {
            Action::Apply(body) => {
                if let Some(metadata) = body.get_mut("metadata").and_then(Value::as_object_mut) {
                    metadata.insert("namespace".to_owned(), name.into());
                }
            }
            Action::Patch(body) => body.resource.namespace = name,
            Action::Delete(body) => body.resource.namespace = name,
            Action::Stack(_) | Action::Module(_) | Action::Edit(_) => {}
        }
    }
    Ok(())
}

/// Resolves all operations, in order.
///
/// # Errors
/// The errors of all invalid operations.
pub(super) fn resolve_operations(
    operations: &[Arc<Operation>],
    (kinds, makes): (&ServedKinds, &PlannedPrerequisites),
    target: &KubernetesTarget,
    name: &Label,
) -> Result<Vec<ResolvedOperation>, ObserveError> {
    let mut seen: BTreeMap<ResourceId, &Label> = BTreeMap::new();
    let (mut found, mut wrong) = (Vec::with_capacity(operations.len()), Vec::new());
    for operation in operations {
        match resolve_operation(operation, kinds, makes, target, name) {
            Ok(subject) => {
                let id = subject.resource.id();
                if let Some(first) = seen.insert(id.clone(), &operation.id) {
                    let id = subject.display_name();
                    let message =
                        format!("{id} is already changed by operation {first}; merge the two");
                    wrong
                        .push(ObserveError::Operation { operation: operation.id.clone(), message });
                }
                found.push(subject);
            }
            Err(error) => wrong.push(error),
        }
    }
    ok_or_combine(wrong, found, ObserveError::Several)
}

/// Resolves one operation.
///
/// # Errors
/// [`ObserveError::Operation`], [`ObserveError::Scope`].
pub(super) fn resolve_operation(
    operation: &Arc<Operation>,
    kinds: &ServedKinds,
    makes: &PlannedPrerequisites,
    target: &KubernetesTarget,
    name: &Label,
) -> Result<ResolvedOperation, ObserveError> {
    let refuse =
        |message: String| ObserveError::Operation { operation: operation.id.clone(), message };
    let named = operation.action.resource().ok_or_else(|| refuse(NO_OBJECT.to_owned()))?;
    let resource = object::check(named).map_err(|error| refuse(error.to_string()))?;
    let id = resource.id();
    let words = object::display_id(&id);
    let served = kinds.find(&resource.api_version, &resource.kind);
    let definition = makes.crd_for(&resource).cloned();
    let (namespaced, standing) = match (served, &definition) {
        (Some(kind), _) => (kind.namespaced, ApiAvailability::Served(object_ref(kind, &resource))),
        (None, Some(definition)) if matches!(operation.action, Action::Apply(_)) => {
            let older = kinds.preferred(resource.group(), &resource.kind);
            let older = older.map(|kind| object_ref(kind, &resource));
            let deferral = Deferral { because: Because::Kind, by: definition.id.clone(), older };
            (definition.namespaced, ApiAvailability::Deferred(deferral))
        }
        (None, _) if kinds.is_unavailable(&resource.api_version) => {
            return Err(refuse(format!(
                "{words}: the API server for {} does not answer; fix its APIService",
                resource.api_version
            )));
        }
        (None, _) => {
            let ResourceRef { api_version, kind, .. } = &resource;
            return Err(refuse(format!(
                "{words}: the cluster does not serve {kind} of {api_version}"
            )));
        }
    };
    match (namespaced, resource.namespace.is_empty()) {
        (true, true) => {
            return Err(refuse(format!("{words} has no metadata.namespace, and none is assumed")));
        }
        (false, false) => {
            return Err(refuse(format!("{words} has a namespace, but its kind is cluster-scoped")));
        }
        (true, false) | (false, true) => {}
    }
    if !target.covers(&id) {
        let (operation, target) = (operation.id.clone(), name.clone());
        return Err(ObserveError::Scope { operation, id: Box::new(id), target });
    }
    if let Some(pointer) = find_omitted_field(&operation.action) {
        return Err(refuse(format!(
            "{words}: {pointer} is omitted from plans, so an operation may not set it"
        )));
    }
    for pointer in normalize::ignored_fields(target, &resource) {
        let live = Value::Null;
        if field_path::sets_field(
            &operation.action,
            &field_path::from_pointer(&pointer, &live),
            &live,
        ) {
            return Err(refuse(format!(
                "{words}: target {name} leaves {pointer} to others (`ignore`), and the operation sets it"
            )));
        }
    }
    let (operation, aside) = (Arc::clone(operation), ExternalWriters::default());
    Ok(ResolvedOperation {
        operation,
        resource,
        availability: standing,
        external_writers: aside,
        definition,
    })
}

/// Where to read an object of a served kind.
pub(crate) fn object_ref(kind: &Kind, resource: &ResourceRef) -> ObjectRef {
    ObjectRef {
        kind: kind.clone(),
        namespace: resource.namespace.clone(),
        name: resource.name.clone(),
    }
}
