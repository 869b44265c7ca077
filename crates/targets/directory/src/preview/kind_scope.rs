//! Determines whether a kind is namespaced, from the built-in kinds and CRDs. An object written
//! with the wrong scope could appear to be in an allowed namespace and escape its target's limits.

use std::collections::BTreeMap;
use std::fmt;

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object::{self, is_cluster_scoped};
use serde_json::Value;

/// Group and kind.
type GroupKind = (String, String);

/// Whether a kind is namespaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Namespaced,
    Cluster,
}

impl Scope {
    fn of(id: &ResourceId) -> Self {
        if id.namespace.is_empty() { Self::Cluster } else { Self::Namespaced }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Namespaced => "namespaced",
            Self::Cluster => "cluster-scoped",
        })
    }
}

/// The scopes that CRDs declare, each with the first CRD that declares it.
#[derive(Clone, Debug, Default)]
pub(super) struct KindScopes {
    defined: BTreeMap<GroupKind, BTreeMap<Scope, ResourceId>>,
}

fn kind_of(id: &ResourceId) -> GroupKind {
    (id.group.clone(), id.kind.clone())
}

impl KindScopes {
    /// Records the declared scope if the object is a CustomResourceDefinition.
    pub(super) fn record_crd(&mut self, id: &ResourceId, value: &Value) {
        if let Some((kind, scope)) = parse_crd(id, value) {
            let scopes = self.defined.entry(kind).or_default();
            scopes.entry(scope).or_insert_with(|| id.clone());
        }
    }

    /// Whether the scope of this kind is known for certain.
    pub(super) fn knows(&self, id: &ResourceId) -> bool {
        is_cluster_scoped(&id.group, &id.kind).is_some() || self.defined.contains_key(&kind_of(id))
    }

    /// Whether there are CRDs for this kind, and all say that it has no namespace.
    pub(super) fn is_defined_as_cluster_scoped(&self, named: &ResourceRef) -> bool {
        let scopes = self.defined.get(&kind_of(&named.id()));
        scopes.is_some_and(|scopes| !scopes.contains_key(&Scope::Namespaced))
    }

    /// Adds the default namespace to a reference that has none, if its kind is known to be
    /// namespaced.
    pub(super) fn with_default_namespace(
        &self,
        named: &ResourceRef,
        default: Option<&Label>,
    ) -> ResourceRef {
        let mut placed = named.clone();
        let Some(default) = default.filter(|_| named.namespace.is_empty()) else { return placed };
        let builtin = is_cluster_scoped(named.group(), &named.kind).map(|cluster| !cluster);
        let defined = || {
            let scopes = self.defined.get(&(named.group().to_owned(), named.kind.clone()));
            scopes.is_some_and(|scopes| !scopes.contains_key(&Scope::Cluster))
        };
        if builtin.unwrap_or_else(defined) {
            placed.namespace = default.as_str().to_owned();
        }
        placed
    }

    /// Describes a conflict between an object's scope and its CRD.
    pub(super) fn object_conflict(&self, id: &ResourceId) -> Option<String> {
        let own = Scope::of(id);
        let (scope, by) =
            self.defined.get(&kind_of(id))?.iter().find(|(scope, _)| **scope != own)?;
        let (by, id) = (object::display_id(by), object::display_id(id));
        Some(format!("{id} is {own}, and {by} says that its kind is {scope}"))
    }

    /// Describes a conflict between this CRD's scope and another CRD for the same kind.
    pub(super) fn crd_conflict(&self, id: &ResourceId, value: &Value) -> Option<String> {
        let (kind, scope) = parse_crd(id, value)?;
        let (other, by) = self.defined.get(&kind)?.iter().find(|(other, _)| **other != scope)?;
        let (id, by) = (object::display_id(id), object::display_id(by));
        Some(format!("{id} says that {} is {scope}, and by {by} it is {other}", kind.1))
    }
}

/// The kind and scope that a CRD defines. `None` if the API would reject its name or scope, or if
/// the kind is built in.
fn parse_crd(id: &ResourceId, value: &Value) -> Option<(GroupKind, Scope)> {
    if (id.group.as_str(), id.kind.as_str()) != ("apiextensions.k8s.io", "CustomResourceDefinition")
    {
        return None;
    }
    let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str);
    let (group, kind) = (text("/spec/group")?, text("/spec/names/kind")?);
    if id.name != format!("{}.{group}", text("/spec/names/plural")?) {
        return None;
    }
    let scope = match text("/spec/scope")? {
        "Namespaced" => Scope::Namespaced,
        "Cluster" => Scope::Cluster,
        _ => return None,
    };
    let own = object::is_cluster_scoped(group, kind).is_some();
    (!own).then(|| ((group.to_owned(), kind.to_owned()), scope))
}
