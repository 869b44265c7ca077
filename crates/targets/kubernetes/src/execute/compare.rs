//! Compares live objects with the plan, ignoring server-generated fields.

use countersign_core::document::ids::Pointer;
use countersign_plan::diff;
use countersign_target::values::{digest, list_some};
use serde_json::Value;

use crate::preview::remove;

/// How many paths a message lists; the rest are counted.
const MAX_LISTED_PATHS: usize = 5;

/// The paths in which two objects differ; none if they are the same.
pub(super) fn differences(planned: &Value, found: &Value) -> Vec<Pointer> {
    // Compare canonical forms, in which 1.0 equals 1.
    if planned == found || digest(planned) == digest(found) {
        return Vec::new();
    }
    let paths: Vec<_> = diff::fields(planned, found).into_iter().map(|field| field.path).collect();
    if paths.is_empty() { vec![Pointer::default()] } else { paths }
}

/// Like [`differences`], but ignores the server-generated fields in `unknown`.
pub(super) fn differences_ignoring(
    planned: &Value,
    found: &Value,
    unknown: &[Pointer],
) -> Vec<Pointer> {
    if unknown.is_empty() {
        return differences(planned, found);
    }
    let mut found = found.clone();
    unknown.iter().for_each(|pointer| remove(&mut found, pointer));
    differences(planned, &found)
}

/// The paths that `found` adds to `planned`; `None` if a planned field is missing or different.
pub(super) fn additions(
    planned: &Value,
    found: &Value,
    unknown: &[Pointer],
) -> Option<Vec<Pointer>> {
    let mut found = found.clone();
    unknown.iter().for_each(|pointer| remove(&mut found, pointer));
    let fields = diff::fields(planned, &found);
    let added = |field: diff::FieldChange| field.before.is_none().then_some(field.path);
    fields.into_iter().map(added).collect()
}

/// Formats paths for a message.
pub(super) fn format_paths(paths: &[Pointer]) -> String {
    let name = |path: &Pointer| match path.as_str() {
        "" => "the object as a whole".to_owned(),
        path => path.to_owned(),
    };
    list_some(paths, MAX_LISTED_PATHS, name)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn texts(paths: &[Pointer]) -> Vec<&str> {
        paths.iter().map(Pointer::as_str).collect()
    }

    #[test]
    fn objects_are_compared_in_canonical_form() {
        assert!(differences(&json!({"a": 1}), &json!({"a": 1.0})).is_empty());
        let (a, b) = (json!({"a": {"b": 1}, "c": 1}), json!({"a": {"b": 2}, "d": 1}));
        assert_eq!(texts(&differences(&a, &b)), ["/a/b", "/c", "/d"]);
        assert_eq!(texts(&differences(&Value::Null, &json!([]))), [""]);
    }

    #[test]
    fn server_generated_fields_are_ignored() {
        let planned = json!({"spec": {"ports": [{"port": 80}]}});
        let found = json!({"spec": {
            "clusterIP": "10.0.0.1", "ports": [{"port": 80, "nodePort": 30001}]}});
        let unknown = ["/spec/clusterIP", "/spec/ports/0/nodePort"].map(|at| at.parse().unwrap());
        assert!(differences_ignoring(&planned, &found, &unknown).is_empty());
        assert_eq!(
            texts(&differences_ignoring(&planned, &found, &unknown[..1])),
            ["/spec/ports/0/nodePort"]
        );
    }
}
