//! Finds the parts of an object that give it access to the host or allow an escalation. It asks the
//! rules themselves about each part alone, so that it cannot disagree with them.

use countersign_core::document::ids::{Pointer, ResourceId};
use serde_json::{Value, json};

use super::host_access::has_host_access;
use super::rbac_diff::{Reach, added_permissions};
use crate::objects::object_fields::{Workload, list, template};

/// The smallest parts of `object` that suffice for the flag `host` or `escalation`.
pub fn dangerous_parts(id: &ResourceId, object: &Value) -> Vec<Pointer> {
    // What a binding allows stands in its role, so the binding itself only says who gets which.
    if object.get("roleRef").is_some() {
        return ["roleRef", "subjects"].map(|name| Pointer::default().join(name)).into();
    }
    let Some(pod) = template(&id.group, &id.kind, object) else {
        let escalates = |role: &Value| {
            added_permissions(&[], list(role, "/rules"))
                .takeover(if id.kind == "Role" { Reach::Namespace } else { Reach::Wide })
                .is_some()
        };
        return smallest_parts(object, &Pointer::default(), &escalates);
    };
    let workload = Workload::from_kind(&id.group, &id.kind);
    let path = workload.map_or("/spec/template", Workload::template_pointer);
    smallest_parts(pod, &path.parse().unwrap_or_default(), &has_host_access)
}

/// `suffices` tells whether the object is dangerous if it has only the given value at `path`.
fn smallest_parts(
    value: &Value,
    path: &Pointer,
    suffices: &dyn Fn(&Value) -> bool,
) -> Vec<Pointer> {
    if !suffices(value) {
        return Vec::new();
    }
    let mut parts = Vec::new();
    for (name, member) in value.as_object().into_iter().flatten() {
        let alone = |part: &Value| suffices(&json!({name: part}));
        parts.extend(smallest_parts(member, &path.join(name), &alone));
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        let alone = |part: &Value| suffices(&json!([part]));
        parts.extend(smallest_parts(item, &path.join(&index.to_string()), &alone));
    }
    if parts.is_empty() { vec![path.clone()] } else { parts }
}
