//! Converts an Ingress of `v1beta1` to `v1`, so that its migration can be compared.
//!
//! Source: "Ingress" under v1.22 in Kubernetes' "Deprecated API Migration Guide".

use std::borrow::Cow;

use serde_json::{Value, json};

use crate::objects::object_fields::text;

/// Any other object stays as it is.
pub(super) fn in_current_form(object: &Value) -> Cow<'_, Value> {
    let is_old =
        ["extensions/v1beta1", "networking.k8s.io/v1beta1"].contains(&text(object, "/apiVersion"));
    if !is_old || text(object, "/kind") != "Ingress" {
        return Cow::Borrowed(object);
    }
    let mut ingress = object.clone();
    if let Some(spec) = ingress.get_mut("spec").and_then(Value::as_object_mut)
        && let Some(mut backend) = spec.remove("backend")
    {
        convert_backend(&mut backend);
        spec.insert("defaultBackend".to_owned(), backend);
    }
    for rule in items_mut(&mut ingress, "/spec/rules") {
        for path in items_mut(rule, "/http/paths").filter_map(Value::as_object_mut) {
            path.entry("pathType").or_insert_with(|| json!("ImplementationSpecific"));
            if let Some(backend) = path.get_mut("backend") {
                convert_backend(backend);
            }
        }
    }
    Cow::Owned(ingress)
}

fn items_mut<'v>(
    value: &'v mut Value,
    pointer: &str,
) -> impl Iterator<Item = &'v mut Value> + use<'v> {
    value.pointer_mut(pointer).and_then(Value::as_array_mut).into_iter().flatten()
}

fn convert_backend(backend: &mut Value) {
    let Some(fields) = backend.as_object_mut() else { return };
    let Some(name) = fields.remove("serviceName") else { return };
    let port = fields.remove("servicePort").unwrap_or_default();
    let port = if port.is_string() { json!({"name": port}) } else { json!({"number": port}) };
    fields.insert("service".to_owned(), json!({"name": name, "port": port}));
}
