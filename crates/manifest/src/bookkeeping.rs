//! Fields that the API server and deployment tools add to an object for their own use. They are
//! not desired state, but `kubectl get` and `kubectl create --dry-run` print them too.

use countersign_core::document::ids::Pointer;
use serde_json::Value;

use crate::document::json::{is_blank, scalars};

/// Fields of `metadata` that the server manages.
pub const METADATA: [&str; 8] = [
    "managedFields",
    "resourceVersion",
    "uid",
    "generation",
    "creationTimestamp",
    "selfLink",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
];

/// Annotations that hold a copy of the object or a revision counter.
const ANNOTATIONS: [&str; 3] = [
    "kubectl.kubernetes.io/last-applied-configuration",
    "deployment.kubernetes.io/revision",
    // The `generation` of the pod template, incremented by the server.
    "deprecated.daemonset.template.generation",
];

/// kapp's copies of the object: `kapp.k14s.io/original`, `…/original-diff-md5` and the like.
const KAPP_COPY_PREFIX: &str = "kapp.k14s.io/original";

/// Whether an annotation is bookkeeping.
pub fn is_annotation(name: &str) -> bool {
    ANNOTATIONS.contains(&name) || name.starts_with(KAPP_COPY_PREFIX)
}

/// Removes empty bookkeeping fields, such as `creationTimestamp: null` and `status: {}`, and
/// returns their names.
pub fn remove_empty(object: &mut Value) -> Vec<String> {
    remove_matching(object, is_deeply_empty)
}

/// Whether a value is empty at every level, like `{loadBalancer: {}}`.
fn is_deeply_empty(value: &Value) -> bool {
    scalars(value).all(is_blank)
}

/// Removes all bookkeeping fields and returns their names.
pub fn remove_all(object: &mut Value) -> Vec<String> {
    let mut taken = remove_matching(object, |_| true);
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else {
        return taken;
    };
    if metadata.contains_key("name") && metadata.remove("generateName").is_some() {
        taken.push("metadata.generateName".to_owned());
    }
    if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
        let before = annotations.len();
        annotations.retain(|name, _| {
            let note = is_annotation(name);
            if note {
                taken.push(format!("metadata.annotations[{name}]"));
            }
            !note
        });
        if before > 0 && annotations.is_empty() {
            metadata.remove("annotations");
        }
    }
    taken
}

fn remove_matching(object: &mut Value, which: impl Fn(&Value) -> bool) -> Vec<String> {
    let mut taken = Vec::new();
    let Some(members) = object.as_object_mut() else { return taken };
    if members.get("status").is_some_and(&which) {
        members.remove("status");
        taken.push("status".to_owned());
    }
    if let Some(Value::Object(metadata)) = members.get_mut("metadata") {
        for name in METADATA {
            if metadata.get(name).is_some_and(&which) {
                metadata.remove(name);
                taken.push(format!("metadata.{name}"));
            }
        }
    }
    taken
}

/// Whether a pointer refers to a bookkeeping field. Plans omit these.
pub fn is_bookkeeping(place: &Pointer) -> bool {
    let segments: Vec<String> = place.segments().collect();
    match segments.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["status", ..] => true,
        ["metadata", "annotations", annotation, ..] => is_annotation(annotation),
        ["metadata", member, ..] => METADATA.contains(member),
        _ => false,
    }
}
