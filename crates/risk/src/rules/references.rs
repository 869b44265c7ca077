//! Resolves the references between Kubernetes objects that rule files declare.

use std::collections::BTreeSet;

use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::document::json::{is_true_at, text};
use serde_json::Value;

use super::RuleSet;
use super::format::{Reference, Resource};
use super::pattern::Found;

/// The type of a Kubernetes object, as rule files write it.
pub fn type_name(id: &ResourceId) -> String {
    format!("{}/{}", id.group, id.kind)
}

/// An object that a field names.
#[derive(PartialEq, Eq)]
pub(crate) struct Named {
    /// The ids that it may have.
    pub(crate) candidates: Vec<ResourceId>,
    pub(crate) optional: bool,
}

/// The name and namespace of the Service with this host name: `web`, `web.shop` or `web.shop.svc`.
pub(crate) fn service_of<'a>(host: &'a str, namespace: &'a str) -> Option<(&'a str, &'a str)> {
    let mut labels = host.split('.');
    let (name, namespace) = (labels.next()?, labels.next().unwrap_or(namespace));
    labels.next().is_none_or(|label| label == "svc").then_some((name, namespace))
}

impl Reference {
    /// The objects that `object`, which is in `namespace`, names.
    pub(crate) fn resolve(&self, object: &Value, namespace: &str) -> Vec<Named> {
        let chosen = self.namespace.as_ref().and_then(|path| path.texts(object).pop());
        let namespace = chosen.filter(|chosen| !chosen.is_empty()).unwrap_or(namespace);
        let fields = self.paths.iter().flat_map(|path| path.find(object));
        fields.filter_map(|field| self.resolve_field(field, object, namespace)).collect()
    }

    fn resolve_field(&self, field: Found<'_>, object: &Value, namespace: &str) -> Option<Named> {
        let Found { value, parent } = field;
        if self.unless.iter().any(|(path, values)| path.has(values, object, parent)) {
            return None;
        }
        let beside = |at| {
            Some(text(parent, at)).filter(|s| !s.is_empty() && parent.get("name") == Some(value))
        };
        let written = value.as_str()?;
        let (namespace, name) =
            written.split_once('/').unwrap_or((beside("/namespace").unwrap_or(namespace), written));
        let (name, namespace) = match &self.host {
            Some(path) => {
                let host = path.texts(if path.is_relative() { parent } else { object }).pop()?;
                let (service, namespace) = service_of(host, namespace)?;
                (format!("{name}.{service}"), namespace)
            }
            None if self.types == ["/Service"] => {
                service_of(name, namespace).map(|(name, space)| (name.to_owned(), space))?
            }
            None => (name.to_owned(), namespace),
        };
        // Variables and templates name nothing yet.
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        if name.is_empty() || !name.chars().chain(namespace.chars()).all(is_plain) {
            return None;
        }
        let mut candidates = Vec::new();
        let types = self.types.iter().filter_map(|name| name.split_once('/'));
        for (group, kind) in types.filter(|(_, kind)| beside("/kind").is_none_or(|k| k == *kind)) {
            let suffixes = self.suffixes.iter().map(String::as_str);
            for suffix in suffixes.chain(self.suffixes.is_empty().then_some("")) {
                candidates.push(ResourceId::from(IdParts {
                    group: group.to_owned(),
                    kind: kind.to_owned(),
                    namespace: namespace.to_owned(),
                    name: format!("{name}{suffix}"),
                }));
            }
        }
        Some(Named { candidates, optional: is_true_at(parent, "/optional") })
    }
}

impl RuleSet {
    /// The groups and kinds whose `references` can name an object like `id`.
    pub(crate) fn kinds_naming(
        &self,
        id: &ResourceId,
        references: fn(&Resource) -> &[Reference],
    ) -> BTreeSet<(&str, &str)> {
        let wanted = type_name(id);
        self.kubernetes_entries()
            .filter(|entry| references(entry.resource).iter().any(|r| r.types.contains(&wanted)))
            .flat_map(|entry| &entry.resource.types)
            .filter(|name| !name.contains('*'))
            .filter_map(|name| name.split_once('/'))
            .collect()
    }
}
