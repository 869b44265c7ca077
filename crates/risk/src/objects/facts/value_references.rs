//! Finds the ConfigMaps that the values of a chart name. Charts copy such values into their pods, so
//! the values tell what the pods need even if the chart was not rendered.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::names::is_subdomain;
use serde_json::Value;

use crate::objects::object_fields::{id, is_true_at, members, text};
use crate::rules::format::Resource;
use crate::rules::pattern::items;

/// The fields of a pod that name a ConfigMap.
const POD_FIELDS: [&str; 3] = ["configMap", "configMapKeyRef", "configMapRef"];

/// With one of these values, a chart may create any ConfigMap itself.
const OWN_OBJECTS: [&str; 6] =
    ["configmap", "configmaps", "extradeploy", "extramanifests", "extraobjects", "rawresources"];

/// The ConfigMaps that an application expects in the namespace to which it deploys.
pub(super) fn config_maps(
    resources: &[&Resource],
    application: &Value,
    namespace: &str,
) -> Vec<ResourceId> {
    let embedded = resources.iter().flat_map(|resource| &resource.embeds);
    let mut names = Vec::new();
    for values in embedded.filter_map(|embedded| embedded.assemble(application)) {
        let mut keys = members(&values, "").map(|(key, _)| key.to_ascii_lowercase());
        if !keys.any(|key| OWN_OBJECTS.contains(&key.as_str())) {
            collect("", &values, &mut names);
        }
    }
    names.iter().map(|name| id("", "ConfigMap", namespace, name)).collect()
}

// Recursion is bounded by the depth limit that applies when the document is parsed.
fn collect(key: &str, value: &Value, names: &mut Vec<String>) {
    let is_off = value.get("enabled") == Some(&Value::Bool(false));
    if is_off || is_true_at(value, "/optional") || is_true_at(value, "/create") {
        return;
    }
    let name = text(value, "/name");
    if (POD_FIELDS.contains(&key) || text(value, "/type") == "configMap") && is_subdomain(name) {
        names.push(name.to_owned());
    }
    for (key, member) in members(value, "") {
        for item in items(member) {
            collect(key, item, names);
        }
    }
}
