//! Describes Kubernetes objects using only fields that hold no secrets.

pub use countersign_manifest::document::json::{list, text};
use countersign_manifest::document::json::{members, to_text};
use countersign_manifest::subset::quantity_in_nanos;
use serde_json::{Value, json};

/// Removes annotations and managed fields. Annotations can hold anything, and kubectl stores a
/// copy of the whole object in one.
pub fn strip_annotations(mut object: Value) -> Option<Value> {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("annotations");
        metadata.remove("managedFields");
    }
    Some(object)
}

/// Keeps the keys of a ConfigMap, but not its values.
pub fn keys_only(object: Value) -> Option<Value> {
    let mut object = strip_annotations(object)?;
    for field in ["data", "binaryData"] {
        object
            .get_mut(field)
            .and_then(Value::as_object_mut)
            .into_iter()
            .flatten()
            .for_each(|(_, value)| *value = json!(""));
    }
    Some(object)
}

/// The number at a JSON pointer, or 0.
pub fn number(value: &Value, at: &str) -> u64 {
    value.pointer(at).and_then(Value::as_u64).unwrap_or_default()
}

/// Namespace and name.
pub fn namespace_and_name(object: &Value) -> (&str, &str) {
    (text(object, "/metadata/namespace"), text(object, "/metadata/name"))
}

/// `shop/web`
pub fn path(object: &Value) -> String {
    let (namespace, name) = namespace_and_name(object);
    if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") }
}

/// A quantity in billionths; `None` if there is none.
pub fn quantity(value: &Value, at: &str) -> Option<i128> {
    quantity_in_nanos(value.pointer(at)?)
}

/// Formats a map as `cpu=250m memory=512Mi`, or `none` if it is empty.
pub fn format_pairs(value: &Value, at: &str) -> String {
    let texts: Vec<String> =
        members(value, at).map(|(name, value)| format!("{name}={}", to_text(value))).collect();
    if texts.is_empty() { "none".to_owned() } else { texts.join(" ") }
}

/// Lists unhealthy conditions, each with its reason and message.
pub fn bad_conditions(object: &Value, good: &[&str], bad: &[&str]) -> Vec<String> {
    let describe = |one: &Value| {
        let (kind, status) = (text(one, "/type"), text(one, "/status"));
        let is_wrong = (good.contains(&kind) && status == "False")
            || (bad.contains(&kind) && status == "True");
        is_wrong.then(|| describe_condition(one))
    };
    list(object, "/status/conditions").iter().filter_map(describe).collect()
}

/// `Ready=False Reason: message`
pub(super) fn describe_condition(condition: &Value) -> String {
    let [kind, status, reason, message] =
        ["/type", "/status", "/reason", "/message"].map(|at| text(condition, at));
    format!("{kind}={status} {reason}: {message}")
}

/// Summarizes an object's most relevant fields, without secrets.
pub fn summarize(group: &str, kind: &str, object: &Value) -> String {
    let names = |at: &str| members(object, at).map(|(name, _)| name).collect::<Vec<_>>().join(" ");
    match (group, kind) {
        ("apps", "Deployment" | "StatefulSet") => {
            let replicas = object.pointer("/spec/replicas").and_then(Value::as_u64).unwrap_or(1);
            format!("replicas {replicas}")
        }
        ("batch", "CronJob") => format!("schedule {}", text(object, "/spec/schedule")),
        ("autoscaling", _) => {
            let most = number(object, "/spec/maxReplicas");
            format!("scales {} up to {most}", text(object, "/spec/scaleTargetRef/name"))
        }
        ("", "Service") => {
            let ports: Vec<String> = list(object, "/spec/ports")
                .iter()
                .map(|port| number(port, "/port").to_string())
                .collect();
            let kind = text(object, "/spec/type");
            let kind = if kind.is_empty() { "ClusterIP" } else { kind };
            format!(
                "{kind}, ports {}, selects {}",
                ports.join(" "),
                format_pairs(object, "/spec/selector")
            )
        }
        // Only the keys, never the values.
        ("", "ConfigMap") => format!("keys {}", names("/data")),
        ("", "PersistentVolumeClaim") => {
            text(object, "/spec/resources/requests/storage").to_owned()
        }
        _ if object.get("spec").is_none() => "declared".to_owned(),
        _ => format!("fields {}", names("/spec")),
    }
}

/// Describes each container. Environment variables are listed without their values.
pub fn describe_containers(object: &Value) -> Vec<String> {
    let pods = ["/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];
    let pod = pods.into_iter().find_map(|path| object.pointer(path)).unwrap_or(&Value::Null);
    let labelled = |path, label| list(pod, path).iter().map(move |one| (label, one));
    labelled("/containers", "container")
        .chain(labelled("/initContainers", "init container"))
        .map(|(label, one)| {
            let mut variables: Vec<String> =
                list(one, "/env").iter().map(describe_variable).collect();
            variables.extend(list(one, "/envFrom").iter().map(|source| {
                match text(source, "/secretRef/name") {
                    "" => format!("(all of ConfigMap {})", text(source, "/configMapRef/name")),
                    secret => format!("(all of Secret {secret})"),
                }
            }));
            let ports: Vec<String> = list(one, "/ports")
                .iter()
                .map(|port| number(port, "/containerPort").to_string())
                .collect();
            let probes = ["startupProbe", "readinessProbe", "livenessProbe"];
            let probes: Vec<&str> =
                probes.into_iter().filter(|probe| one.get(probe).is_some()).collect();
            let or_none = |all: String| if all.is_empty() { "none".to_owned() } else { all };
            format!(
                "{label} {}: image {}; requests {}; limits {}; ports {}; probes {}; variables {}",
                text(one, "/name"),
                text(one, "/image"),
                format_pairs(one, "/resources/requests"),
                format_pairs(one, "/resources/limits"),
                or_none(ports.join(" ")),
                or_none(probes.join(" ")),
                or_none(variables.join(" ")),
            )
        })
        .collect()
}

/// `DB_PASSWORD(from Secret db)`
fn describe_variable(variable: &Value) -> String {
    let name = text(variable, "/name");
    for (kind, at) in [("Secret", "secretKeyRef"), ("ConfigMap", "configMapKeyRef")] {
        let from = text(variable, &format!("/valueFrom/{at}/name"));
        if !from.is_empty() {
            return format!("{name}(from {kind} {from})");
        }
    }
    name.to_owned()
}

/// Fields that describe how something runs and hold no secret at any depth.
const SAFE_FIELDS: [&str; 20] = [
    "cpu",
    "host",
    "hostname",
    "image",
    "interval",
    "maxReplicas",
    "memory",
    "minReplicas",
    "port",
    "replicaCount",
    "replicas",
    "repository",
    "schedule",
    "size",
    "storage",
    "storageClassName",
    "suspend",
    "tag",
    "type",
    "version",
];
/// Maximum number of fields reported per object.
const MAX_FIELDS: usize = 40;
/// Maximum nesting depth to search.
const MAX_DEPTH: usize = 12;
/// Parts of the names of fields whose contents are secret, or long and uninformative.
const SKIPPED_FIELDS: [&str; 4] = ["secret", "credential", "stringdata", "schema"];

/// Lists the non-secret settings of an object of any kind: `spec.values.image.tag = 1.2`.
pub fn safe_fields(object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if let Some(spec) = object.get("spec") {
        walk(spec, "spec", 0, &mut found);
    }
    found
}

fn walk(value: &Value, path: &str, depth: usize, found: &mut Vec<String>) {
    let inner: Vec<(String, &Value)> = match value {
        Value::Object(members) => members.iter().map(|(name, one)| (name.clone(), one)).collect(),
        Value::Array(items) => {
            items.iter().enumerate().map(|(at, one)| (at.to_string(), one)).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => return,
    };
    for (name, one) in inner {
        if found.len() >= MAX_FIELDS || depth > MAX_DEPTH {
            return;
        }
        let lower = name.to_ascii_lowercase();
        if SKIPPED_FIELDS.iter().any(|part| lower.contains(part)) {
            continue;
        }
        let path = format!("{path}.{name}");
        let text = match one {
            // A query or a connection string can have a password.
            Value::String(text) => text.split(['?', ';', '=']).next().map(str::to_owned),
            Value::Number(_) | Value::Bool(_) => Some(one.to_string()),
            Value::Null | Value::Array(_) | Value::Object(_) => None,
        };
        match text {
            Some(text) if SAFE_FIELDS.contains(&name.as_str()) => {
                found.push(format!("{path} = {text}"))
            }
            Some(_) => {}
            None => walk(one, &path, depth + 1, found),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn safe_fields_omit_secrets_queries_and_schemas() {
        let object = json!({"spec": {
            "db": {"host": "db;Password=canary"},
            "repository": "https://x/y?token=canary",
            "secret": {"host": "canary"},
            "versions": [{"schema": {"type": "object"}}],
        }});
        assert_eq!(safe_fields(&object), ["spec.db.host = db", "spec.repository = https://x/y"]);
    }
}
