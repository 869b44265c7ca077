//! Operations may not set fields that plans omit, because reviewers would not see the write.

use countersign_core::document::ids::Pointer;
use countersign_manifest::bookkeeping::is_bookkeeping;
use countersign_manifest::document::operation::{Action, Patch};
use serde_json::Value;

/// The first field that an operation writes and that plans omit, if any. Checked both when
/// observing and when opening a plan, because a body may have bypassed intake.
pub fn find_omitted_field(action: &Action) -> Option<Pointer> {
    match action {
        Action::Apply(body) => find_in_object(body, &Pointer::default()),
        Action::Patch(body) => match &body.patch {
            Patch::Merge(patch) => find_in_object(patch, &Pointer::default()),
            Patch::Operations(operations) => {
                operations.as_array().into_iter().flatten().find_map(find_in_patch_operation)
            }
        },
        Action::Delete(_) | Action::Stack(_) | Action::Module(_) | Action::Edit(_) => None,
    }
}

/// The first omitted field in a value written at `at`. None is nested deeper than an annotation.
fn find_in_object(value: &Value, at: &Pointer) -> Option<Pointer> {
    value.as_object().into_iter().flatten().find_map(|(name, value)| {
        let at = at.join(name);
        match (is_bookkeeping(&at), may_contain_omitted(&at)) {
            (true, _) => Some(at),
            (false, true) => find_in_object(value, &at),
            (false, false) => None,
        }
    })
}

/// Whether there are omitted fields below this path.
fn may_contain_omitted(at: &Pointer) -> bool {
    matches!(at.as_str(), "" | "/metadata" | "/metadata/annotations")
}

/// The first omitted field in a JSON Patch operation. A `move` or `copy` onto a parent of omitted
/// fields counts, because its value is unknown here.
fn find_in_patch_operation(operation: &Value) -> Option<Pointer> {
    let text = |member: &str| operation.get(member).and_then(Value::as_str);
    let op = text("op")?;
    let path: Pointer = text("path")?.parse().ok()?;
    let from: Option<Pointer> = text("from").and_then(|from| from.parse().ok());
    let brings = match op {
        "test" => return None,
        "move" | "copy" => may_contain_omitted(&path),
        _ => false,
    };
    if brings || is_bookkeeping(&path) {
        return Some(path);
    }
    if let Some(from) = from.filter(|from| op == "move" && is_bookkeeping(from)) {
        return Some(from);
    }
    let value = operation.get("value").filter(|_| may_contain_omitted(&path))?;
    find_in_object(value, &path)
}

#[cfg(test)]
mod tests {
    use countersign_manifest::document::operation::{PatchBody, ResourceRef};
    use serde_json::json;

    use super::*;

    fn patch(patch: Patch) -> Action {
        let text = |text: &str| text.to_owned();
        let resource = ResourceRef {
            api_version: text("v1"),
            kind: text("ConfigMap"),
            namespace: text("shop"),
            name: text("x"),
        };
        Action::Patch(PatchBody { resource, patch })
    }

    fn omitted_path(action: &Action) -> String {
        find_omitted_field(action).map(|at| at.to_string()).unwrap_or_default()
    }

    #[test]
    fn omitted_fields_are_found_in_bodies() {
        let last = "/metadata/annotations/kubectl.kubernetes.io~1last-applied-configuration";
        for (body, at) in [
            (json!({"status": null}), "/status"),
            (json!({"metadata": {"managedFields": [{}]}}), "/metadata/managedFields"),
            (json!({"metadata": {"creationTimestamp": null}}), "/metadata/creationTimestamp"),
            (
                json!({"metadata": {"annotations": {
                    "kubectl.kubernetes.io/last-applied-configuration": "{}"}}}),
                last,
            ),
            (
                json!({"metadata": {"annotations": {"kapp.k14s.io/original-diff-md5": "x"}}}),
                "/metadata/annotations/kapp.k14s.io~1original-diff-md5",
            ),
            (json!({"metadata": {"annotations": {"note": "x"}, "labels": {"uid": "x"}}}), ""),
            (json!({"metadata": {"annotations": null, "finalizers": []}}), ""),
            (json!({"spec": {"status": 1, "metadata": {"uid": "x"}}, "data": {"status": "x"}}), ""),
        ] {
            assert_eq!(omitted_path(&Action::Apply(body.clone())), at, "{body}");
            assert_eq!(omitted_path(&patch(Patch::Merge(body.clone()))), at, "{body}");
        }
    }

    #[test]
    fn omitted_fields_are_found_in_json_patches() {
        let name = "kubectl.kubernetes.io/last-applied-configuration";
        let last = "/metadata/annotations/kubectl.kubernetes.io~1last-applied-configuration";
        for (operation, at) in [
            (json!({"op": "remove", "path": "/status/phase"}), "/status/phase"),
            (json!({"op": "add", "path": "/metadata/uid", "value": "x"}), "/metadata/uid"),
            (json!({"op": "replace", "path": last, "value": "x"}), last),
            (json!({"op": "add", "path": "/metadata/annotations", "value": {name: "x"}}), last),
            (
                json!({"op": "add", "path": "/metadata", "value": {"annotations": {name: "x"}}}),
                last,
            ),
            (json!({"op": "replace", "path": "", "value": {"status": {}}}), "/status"),
            (json!({"op": "move", "path": "/metadata/labels/a", "from": last}), last),
            (
                json!({"op": "copy", "path": "/metadata/annotations", "from": "/data"}),
                "/metadata/annotations",
            ),
            (json!({"op": "copy", "path": "/metadata/labels", "from": "/data"}), ""),
            (json!({"op": "test", "path": "/metadata/uid", "value": "x"}), ""),
            (json!({"op": "add", "path": "/metadata/annotations", "value": {"a": "x"}}), ""),
            (json!({"op": "add", "path": "/data/status", "value": {"status": "x"}}), ""),
        ] {
            let action = patch(Patch::Operations(json!([operation])));
            assert_eq!(omitted_path(&action), at, "{operation}");
        }
    }
}
