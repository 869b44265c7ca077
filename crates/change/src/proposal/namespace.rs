//! Applies a default namespace, like `kubectl -n`. Skips custom kinds, because only the cluster
//! knows whether they are namespaced.

use countersign_core::document::ids::Label;
use countersign_manifest::object::is_cluster_scoped;
use serde_json::{Map, Value};

use super::document;

/// Sets the default namespace on a document's objects, or on the objects that a Proposal refers to.
pub(super) fn apply_default(document: &mut Value, namespace: &Label) {
    if !document::is_proposal(document) {
        let items = document.get_mut("items").and_then(Value::as_array_mut);
        return match items {
            Some(items) => items.iter_mut().for_each(|item| apply_to_object(item, namespace)),
            None => apply_to_object(document, namespace),
        };
    }
    let operations = document.get_mut("operations").and_then(Value::as_array_mut);
    for operation in operations.into_iter().flatten() {
        if let Some(body) = operation.get_mut("apply") {
            apply_to_object(body, namespace);
        }
        for reference in ["/patch/resource", "/delete"] {
            if let Some(Value::Object(named)) = operation.pointer_mut(reference) {
                insert_if_missing(is_namespaced(named), named, namespace);
            }
        }
    }
}

fn apply_to_object(object: &mut Value, namespace: &Label) {
    let Value::Object(members) = object else { return };
    let known = is_namespaced(members);
    if let Some(Value::Object(metadata)) = members.get_mut("metadata") {
        insert_if_missing(known, metadata, namespace);
    }
}

/// Whether objects of a kind are known to have a namespace.
fn is_namespaced(object: &Map<String, Value>) -> bool {
    let text = |member: &str| object.get(member).and_then(Value::as_str).unwrap_or_default();
    let group = text("apiVersion").split_once('/').map_or("", |(group, _)| group);
    is_cluster_scoped(group, text("kind")) == Some(false)
}

fn insert_if_missing(known: bool, named: &mut Map<String, Value>, namespace: &Label) {
    if known && !named.contains_key("namespace") {
        named.insert("namespace".to_owned(), namespace.as_str().into());
    }
}
