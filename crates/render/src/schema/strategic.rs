//! Kubernetes' strategic merge patch, which merges the items of some lists by a key. Source:
//! k8s.io/apimachinery, `strategicpatch`, and the tags `patchMergeKey` in k8s.io/api 0.36.

use countersign_manifest::document::json::text;
use serde_json::{Map, Value};

use super::types::{FieldType, ObjectType};

/// The lists that are merged: the member, the type of its items, and the key.
const MERGE_KEYS: [(&str, &str, &str); 20] = [
    ("containers", "Container", "name"),
    ("env", "EnvVar", "name"),
    ("ephemeralContainers", "EphemeralContainer", "name"),
    ("finalizers", "text", ""),
    ("hostAliases", "HostAlias", "ip"),
    ("imagePullSecrets", "LocalObjectReference", "name"),
    ("initContainers", "Container", "name"),
    ("matchConditions", "MatchCondition", "name"),
    ("ownerReferences", "OwnerReference", "uid"),
    ("ports", "ContainerPort", "containerPort"),
    ("ports", "ServicePort", "port"),
    ("resourceClaims", "PodResourceClaim", "name"),
    ("schedulingGates", "PodSchedulingGate", "name"),
    ("secrets", "ObjectReference", "name"),
    ("topologySpreadConstraints", "TopologySpreadConstraint", "topologyKey"),
    ("variables", "Variable", "name"),
    ("volumeDevices", "VolumeDevice", "devicePath"),
    ("volumeMounts", "VolumeMount", "mountPath"),
    ("volumes", "Volume", "name"),
    ("webhooks", "Webhook", "name"),
];

/// The object after a patch.
///
/// # Errors
/// A message if the kind is not built in, or the patch is malformed.
pub fn merge(object: &Value, patch: &Value) -> Result<Value, String> {
    let kind = text(object, "/kind");
    let form = ObjectType::of_kind(text(object, "/apiVersion"), kind);
    let form = form
        .ok_or("only built-in kinds have a strategic merge; use a merge patch or a JSON patch")?;
    let mut object = object.clone();
    if let Some(selector) = object
        .pointer_mut("/spec/selector")
        .filter(|_| kind == "PodDisruptionBudget" && patch.pointer("/spec/selector").is_some())
    {
        *selector = Value::Null;
    }
    // The one list that has the name and type of a merged one, but is replaced.
    if let Some(secrets) =
        object.get_mut("imagePullSecrets").filter(|_| patch.get("imagePullSecrets").is_some())
    {
        *secrets = Value::Null;
    }
    merge_value(object, patch, FieldType::Object(form), "")
}

fn merge_value(old: Value, patch: &Value, form: FieldType, name: &str) -> Result<Value, String> {
    match (patch, form) {
        (Value::Object(patch), _) => merge_map(old, patch, form),
        (Value::Array(patch), FieldType::List(item)) => {
            match MERGE_KEYS.iter().find(|(member, of, _)| *member == name && item.ends_with(of)) {
                Some((_, _, key)) => merge_list(
                    old.as_array().map_or(&[], Vec::as_slice),
                    patch,
                    FieldType::parse(item),
                    key,
                ),
                None => Ok(Value::Array(patch.clone())),
            }
        }
        _ => Ok(patch.clone()),
    }
}

fn merge_map(old: Value, patch: &Map<String, Value>, form: FieldType) -> Result<Value, String> {
    let mut merged = match (patch.get("$patch").map(Value::as_str), old) {
        (Some(Some("delete")), _) => return Ok(Value::Object(Map::new())),
        (None | Some(Some("merge")), Value::Object(old)) => old,
        (None | Some(Some("merge" | "replace")), _) => Map::new(),
        (Some(_), _) => return Err("`$patch` is none of merge, replace and delete".to_owned()),
    };
    if let Some(kept) = patch.get("$retainKeys").and_then(Value::as_array) {
        merged.retain(|name, _| kept.iter().any(|one| one == name));
    }
    for (name, value) in
        patch.iter().filter(|(name, _)| !matches!(name.as_str(), "$patch" | "$retainKeys"))
    {
        if name.starts_with("$setElementOrder") || name.starts_with("$deleteFromPrimitiveList") {
            return Err(format!("{name} is not supported; use a JSON patch"));
        }
        let old = merged.remove(name).unwrap_or_default();
        let member = if let FieldType::Object(object) = form { object.member(name) } else { None };
        if !value.is_null() {
            merged.insert(
                name.clone(),
                merge_value(
                    old,
                    value,
                    member.map_or(FieldType::Any, |one| FieldType::parse(one.form)),
                    name,
                )?,
            );
        }
    }
    Ok(Value::Object(merged))
}

/// An empty `key` merges a list of scalars.
fn merge_list(
    mut old: &[Value],
    patch: &[Value],
    form: FieldType,
    key: &str,
) -> Result<Value, String> {
    let identity =
        |item: &Value| if key.is_empty() { Some(item.clone()) } else { item.get(key).cloned() };
    let is_marker = |item: &Value| text(item, "/$patch") == "replace" && identity(item).is_none();
    if patch.iter().any(is_marker) {
        old = &[];
    }
    let position = |item: &Value| old.iter().position(|one| identity(one) == identity(item));
    let mut untouched = old
        .iter()
        .enumerate()
        .filter(|(_, one)| !patch.iter().any(|item| identity(item) == identity(one)))
        .peekable();
    let mut merged = Vec::new();
    for item in patch.iter().filter(|item| !is_marker(item)) {
        if identity(item).is_none() {
            return Err(format!("an item of a list lacks `{key}`, by which it is merged"));
        }
        if text(item, "/$patch") == "delete" {
            continue;
        }
        // Items keep their order, and a new one comes as early as the patch allows.
        let at = position(item);
        merged.extend(
            std::iter::from_fn(|| untouched.next_if(|(index, _)| at.is_some_and(|at| *index < at)))
                .map(|(_, one)| one.clone()),
        );
        merged.push(merge_value(
            at.and_then(|at| old.get(at)).cloned().unwrap_or_default(),
            item,
            form,
            "",
        )?);
    }
    merged.extend(untouched.map(|(_, one)| one.clone()));
    Ok(Value::Array(merged))
}
