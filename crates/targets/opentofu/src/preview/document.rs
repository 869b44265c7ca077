//! Prepares the JSON plan for policies written against `show -json`. It keeps the same structure,
//! with secrets masked and fields that vary between equivalent runs removed.

use std::collections::BTreeMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::root_module::{OUTPUT, resource};
use countersign_project::custody::vault;
use countersign_target::values::{entries, items, member, str_field};
use serde_json::{Map, Value, json};

use super::configuration::Configuration;
use super::error::ObserveError;
use super::mask::{ModuleMasker, ValueLocation, merge_marks};
use super::modules::redact_source;
use crate::secret_names::contains_secret;

/// Fields without resource values, which are copied unchanged.
const METADATA_FIELDS: [&str; 5] =
    ["format_version", "terraform_version", "applyable", "complete", "errored"];
/// Configuration fields that hold identifiers.
const IDENTIFIER_FIELDS: [&str; 12] = [
    "address",
    "full_name",
    "mode",
    "module_address",
    "name",
    "provider_config_key",
    "provider_name",
    "references",
    "schema_version",
    "source",
    "type",
    "version_constraint",
];

/// Returns the masked document to store in a plan.
pub(super) fn mask_plan_json(
    document: &Value,
    configuration: &Configuration,
    mask: &ModuleMasker,
    hides_variable: impl Fn(&str) -> bool,
) -> Result<Value, ObserveError> {
    let mut out = Map::new();
    for name in METADATA_FIELDS {
        out.extend(document.get(name).map(|value| (name.to_owned(), value.clone())));
    }
    let of = PlanJsonMasker { mask };
    let mut changes = Vec::new();
    let mut planned = BTreeMap::new();
    for one in items(document, "resource_changes") {
        let shown = of.resource(one)?;
        if shown.get("deposed").is_none() {
            planned.insert(str_field(one, "address").to_owned(), member(&shown, "change").clone());
        }
        changes.push(shown);
    }
    out.insert("resource_changes".to_owned(), changes.into());
    let mut outputs = Map::new();
    for (name, one) in entries(document, "output_changes") {
        let id = resource(OUTPUT, &format!("output.{name}")).id();
        let place = ValueLocation::output(&id, name).with_nulls();
        outputs.insert(name.clone(), of.change(one, &place)?);
    }
    let mut planned_outputs = document.pointer("/planned_values/outputs").cloned();
    for (name, one) in planned_outputs.iter_mut().filter_map(Value::as_object_mut).flatten() {
        let masked = outputs.get(name).and_then(|change| change.get("after"));
        if let Some(one) = one.as_object_mut().filter(|one| one.get("value") != masked) {
            // The type of a masked object would show its keys.
            one.remove("type");
            one.entry("value").and_modify(|value| *value = masked.cloned().unwrap_or_default());
        }
    }
    out.insert("output_changes".to_owned(), outputs.into());
    let mut variables = Map::new();
    for (name, one) in entries(document, "variables") {
        if configuration.ephemeral.contains(name) {
            continue;
        }
        let id = vault::module_id();
        let mark = Value::Bool(hides_variable(name));
        let place = ValueLocation::variable(&id, name).with_nulls();
        let value = mask.mask_secrets(member(one, "value"), &mark, &place)?;
        variables.insert(name.clone(), json!({"value": value}));
    }
    out.insert("variables".to_owned(), variables.into());
    // `planned_values` has wrong sensitivity marks for replaced resources, so rebuild it.
    let root = document.pointer("/planned_values/root_module").unwrap_or(&Value::Null);
    let later = map_resources(root, &mut |one| {
        let change = planned.get(str_field(one, "address"))?;
        let mut shown = one.as_object()?.clone();
        shown.insert("values".to_owned(), member(change, "after").clone());
        shown.insert("sensitive_values".to_owned(), member(change, "after_sensitive").clone());
        Some(Ok(shown.into()))
    })?;
    let mut later = Map::from_iter([("root_module".to_owned(), later)]);
    later.extend(planned_outputs.map(|outputs| ("outputs".to_owned(), outputs)));
    out.insert("planned_values".to_owned(), later.into());
    let root = document.pointer("/prior_state/values/root_module").unwrap_or(&Value::Null);
    let read = map_resources(root, &mut |one| {
        (str_field(one, "mode") == "data").then(|| {
            let id = resource(str_field(one, "type"), str_field(one, "address")).id();
            let place = ValueLocation::root(&id).with_nulls();
            let marks = member(one, "sensitive_values");
            let values = mask.mask_secrets(member(one, "values"), marks, &place)?;
            let mut shown = one.as_object().cloned().unwrap_or_default();
            shown.insert("values".to_owned(), values);
            Ok(shown.into())
        })
    })?;
    out.insert("prior_state".to_owned(), json!({"values": {"root_module": read}}));
    for name in ["configuration", "checks"] {
        if let Some(value) = document.get(name) {
            let id = vault::module_id();
            let at = Pointer::default().join(name);
            let place = ValueLocation { at, ..ValueLocation::root(&id).with_nulls() };
            out.insert(name.to_owned(), of.constants(value, &place)?);
        }
    }
    Ok(out.into())
}

struct PlanJsonMasker<'v> {
    mask: &'v ModuleMasker,
}

impl PlanJsonMasker<'_> {
    fn resource(&self, one: &Value) -> Result<Value, ObserveError> {
        let id = resource(str_field(one, "type"), str_field(one, "address")).id();
        let mut shown = one.as_object().cloned().unwrap_or_default();
        if let Some(change) = one.get("change") {
            let place = ValueLocation::root(&id).with_nulls();
            shown.insert("change".to_owned(), self.change(change, &place)?);
        }
        Ok(shown.into())
    }

    fn change(&self, change: &Value, place: &ValueLocation<'_>) -> Result<Value, ObserveError> {
        let part = |name: &str| member(change, name);
        let marks = merge_marks(part("before_sensitive"), part("after_sensitive"));
        let mut shown = change.as_object().cloned().unwrap_or_default();
        for side in ["before", "after"] {
            if let Some(value) = change.get(side) {
                shown.insert(side.to_owned(), self.mask.mask_secrets(value, &marks, place)?);
            }
        }
        if let Some(Value::Array(paths)) = shown.get_mut("replace_paths") {
            paths.sort_by_cached_key(Value::to_string);
        }
        Ok(shown.into())
    }

    /// Masks the configuration's constants that are assigned to secret names.
    fn constants(&self, value: &Value, place: &ValueLocation<'_>) -> Result<Value, ObserveError> {
        match value {
            Value::Object(members) => {
                let mut shown = Map::new();
                for (name, item) in members {
                    let at = place.at.join(name);
                    let item = match name.as_str() {
                        "constant_value" | "default" => self.mask.mask_secrets(
                            item,
                            &Value::Null,
                            &ValueLocation { at, ..place.clone() },
                        )?,
                        name if is_plain_identifier(name, item) => match (name, item) {
                            ("source", Value::String(source)) => redact_source(source).into(),
                            _ => item.clone(),
                        },
                        name => {
                            let name = name.to_owned();
                            self.constants(item, &ValueLocation { at, name, ..place.clone() })?
                        }
                    };
                    shown.insert(name.clone(), item);
                }
                Ok(shown.into())
            }
            Value::Array(items) => {
                let item = |(index, item): (usize, &Value)| {
                    let at = place.at.join(&index.to_string());
                    self.constants(item, &ValueLocation { at, ..place.clone() })
                };
                items.iter().enumerate().map(item).collect::<Result<Vec<_>, _>>().map(Value::Array)
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                Ok(self.mask.mask_secrets(value, &Value::Null, place)?)
            }
        }
    }
}

/// Whether a field is an identifier without credentials. Expressions, blocks, variables and module
/// calls can have the same names, but they are objects or lists of objects.
fn is_plain_identifier(name: &str, value: &Value) -> bool {
    IDENTIFIER_FIELDS.contains(&name)
        && match value {
            Value::String(text) => !contains_secret(text),
            Value::Array(items) => !items.first().is_some_and(Value::is_object),
            // The address of a check.
            Value::Object(members) => members.get("to_display").is_some_and(Value::is_string),
            Value::Null | Value::Bool(_) | Value::Number(_) => true,
        }
}

/// Maps the resources in a module tree, dropping those for which `each` returns `None`.
fn map_resources(
    module: &Value,
    each: &mut dyn FnMut(&Value) -> Option<Result<Value, ObserveError>>,
) -> Result<Value, ObserveError> {
    let mut out = Map::new();
    out.extend(module.get("address").map(|address| ("address".to_owned(), address.clone())));
    let resources =
        items(module, "resources").filter_map(&mut *each).collect::<Result<Vec<_>, _>>()?;
    out.insert("resources".to_owned(), resources.into());
    let mut inner = Vec::new();
    for module in items(module, "child_modules") {
        inner.push(map_resources(module, each)?);
    }
    if !inner.is_empty() {
        out.insert("child_modules".to_owned(), inner.into());
    }
    Ok(out.into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_identifiers_are_exempt_from_masking() {
        let url = "https://u:hunter2-hunter2@host/x";
        for (name, value, exempt) in [
            ("address", json!({"constant_value": url}), false),
            ("name", json!({"default": url}), false),
            ("source", json!([{"url": {"constant_value": url}}]), false),
            ("source", json!(format!("git::{url}")), false),
            ("source", json!("./vpc"), true),
            ("references", json!(["var.password"]), true),
            ("type", json!(["object", {"password": "string"}]), true),
            ("address", json!({"kind": "check", "to_display": "check.up"}), true),
        ] {
            assert_eq!(is_plain_identifier(name, &value), exempt, "{name}: {value}");
        }
    }
}
