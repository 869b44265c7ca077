//! Finds the references of a kind that no rule file knows, by the conventions of the Kubernetes API:
//! `secretName`, `taskRef.name`, `services[].name`, or `ipAddressPools` for the kind `IPAddressPool`.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use crate::objects::object_fields::{id, is_true_at, members, text};
use crate::rules::pattern::items;
use crate::rules::quote;
use crate::rules::references::Named;

/// The ends of field names, in lowercase, that name a kind of the core API.
const CORE_KINDS: [(&str, &str); 7] = [
    ("claim", "PersistentVolumeClaim"),
    ("configmap", "ConfigMap"),
    ("configmapkey", "ConfigMap"),
    ("secret", "Secret"),
    ("secretkey", "Secret"),
    ("service", "Service"),
    ("serviceaccount", "ServiceAccount"),
];

/// A shorter word, such as `set`, ends the names of too many kinds.
pub(super) const MIN_STEM_BYTES: usize = 4;

/// The objects that an object may name, by the path of the field. `kinds` are those of its group.
pub(super) fn references(
    own: &ResourceId,
    object: &Value,
    kinds: &BTreeSet<&str>,
) -> BTreeMap<String, Vec<Named>> {
    let mut search = Search { own, kinds, found: BTreeMap::new() };
    if let Some(spec) = object.get("spec") {
        search.visit(spec, "");
    }
    search.found
}

struct Search<'s> {
    own: &'s ResourceId,
    kinds: &'s BTreeSet<&'s str>,
    found: BTreeMap<String, Vec<Named>>,
}

impl Search<'_> {
    // Recursion is bounded by the depth limit that applies when the document is parsed.
    fn visit(&mut self, holder: &Value, path: &str) {
        for (field, value) in holder.as_object().into_iter().flatten() {
            // Metadata describes objects that the controller creates, and pods have their own links.
            if matches!(field.as_str(), "metadata" | "containers" | "initContainers") {
                continue;
            }
            let path = format!("{path}/{field}");
            for item in items(value) {
                if let Some(named) = self.resolve(field, item, holder) {
                    self.found.entry(path.clone()).or_default().push(named);
                }
                self.visit(item, &path);
            }
        }
    }

    fn resolve(&self, field: &str, item: &Value, holder: &Value) -> Option<Named> {
        // A claim with a spec is a template, and `secretKey` is a key within a Secret.
        if item.get("spec").is_some() || (item.is_string() && field.ends_with("Key")) {
            return None;
        }
        let name = quote::word(item.as_str().unwrap_or_else(|| text(item, "/name")))?;
        let namespace = Some(text(item, "/namespace")).filter(|own| !own.is_empty());
        let namespace = namespace.unwrap_or(&self.own.namespace);
        let stated = text(item, "/kind");
        let stem = if stated.is_empty() { stem(field) } else { stated.to_ascii_lowercase() };
        let core =
            CORE_KINDS.iter().filter(|(end, _)| stem.ends_with(end)).map(|(_, kind)| ("", *kind));
        // An item with parts of its own, such as a task of a pipeline, defines its name.
        let has_parts = members(item, "").any(|(_, part)| part.is_object() || part.is_array());
        let defines_name = has_parts && !field.contains("Ref");
        let is_meant = |kind: &&&str| {
            let kind = kind.to_ascii_lowercase();
            kind == stem
                || (stated.is_empty()
                    && stem.len() >= MIN_STEM_BYTES
                    && (kind.ends_with(&stem) || stem.ends_with(&kind)))
        };
        let related = self
            .kinds
            .iter()
            .filter(|kind| !defines_name && is_meant(kind))
            .map(|kind| (self.own.group.as_str(), *kind));
        let candidates: Vec<ResourceId> =
            core.chain(related).map(|(group, kind)| id(group, kind, namespace, name)).collect();
        let optional = is_true_at(item, "/optional") || is_true_at(holder, "/optional");
        (!candidates.is_empty()).then_some(Named { candidates, optional })
    }
}

/// `secret` for `secretName`, `SecretRefs` and `secrets`.
fn stem(field: &str) -> String {
    let field = field.to_ascii_lowercase();
    let singular = field.strip_suffix('s').filter(|rest| !rest.ends_with('s')).unwrap_or(&field);
    let endings = ["name", "reference", "ref"].into_iter();
    endings.filter_map(|end| singular.strip_suffix(end)).next().unwrap_or(singular).to_owned()
}
