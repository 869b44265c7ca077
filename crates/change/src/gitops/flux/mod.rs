//! What Flux's source, kustomize and helm controllers do before they apply objects.

pub(super) mod generated;
pub(super) mod kustomization;
pub(super) mod release;
pub(super) mod source;
mod substitute;
mod values;

use serde_json::Value;

use super::context::Context;
use super::failure::Failure;
use super::inputs::Inputs;
use super::output::Object;
use super::pattern::fixed_part;
use super::tree::locate;
use super::value::{Fields, digest, start, unknown};

/// Records the folders that the templates of a ResourceSet may deploy. They are not evaluated.
pub(super) fn skip_resource_set(
    context: &Context<'_>,
    spec: &Value,
    inputs: &mut Inputs,
) -> Failure {
    let mut others = spec.clone();
    for one in others.delete("resources").list("") {
        let path = match one.text("kind") {
            "Kustomization" => one.text("spec/path"),
            "HelmRelease" if one.has("spec/chart") => one.text("spec/chart/spec/chart"),
            "ArtifactGenerator" => "",
            _ => continue,
        };
        let path = locate("", fixed_part(path).trim_start_matches('/')).unwrap_or_default();
        context.engine.record_reachable(context.local, &path, inputs);
    }
    if others.to_string().contains("sourceRef") {
        inputs.record(context.local, "");
    }
    Failure::new("it needs the templates of the Flux Operator")
}

fn set_common_metadata(objects: &mut [Object], common: &Value) {
    for field in ["labels", "annotations"] {
        for (name, value) in common.members(field) {
            for object in &mut *objects {
                object.value.slot("metadata").slot(field).put(name, value.clone());
            }
        }
    }
}

/// Stands for a value of a Secret in Git, and changes when the Secret does.
fn secret_placeholder(key: &str, secret: &Value) -> String {
    unknown(&format!("{}-{}", start(key, 24), start(&digest(secret), 8)))
}
