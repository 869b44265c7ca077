//! What Flux's source, kustomize and helm controllers do before they apply objects.

mod catalog;
mod generated;
pub(super) mod generators;
mod providers;
pub(super) mod instance;
pub(super) mod kustomization;
pub(super) mod release;
pub(super) mod resource_set;
pub(super) mod source;
mod substitute;
mod template;
mod values;

use serde_json::Value;

use super::engine::Engine;
use super::output::Object;
use super::value::{CIPHERTEXT, Fields, digest, start, unknown};

fn set_common_metadata(objects: &mut [Object], common: &Value) {
    for field in ["labels", "annotations"] {
        for (name, value) in common.members(field) {
            for object in &mut *objects {
                object.value.slot("metadata").slot(field).put(name, value.clone());
            }
        }
    }
}

/// Stands for a value of a Secret in Git, and changes when the value does.
fn secret_placeholder(engine: &Engine, key: &str, value: &str, secret: &Value) -> String {
    // SOPS keeps the ciphertext of a value that is not edited. The digest of a single value in clear
    // text would be easier to guess than that of its whole Secret.
    let is_encrypted = engine.setup.reads_more && value.starts_with(CIPHERTEXT);
    let version = if is_encrypted { digest(&value) } else { digest(secret) };
    unknown(&format!("{}-{}", start(key, 24), start(&version, 8)))
}
