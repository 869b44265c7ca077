//! Gives each built object its namespace, its file and its text in a plan.

use countersign_manifest::document::json::{strings_mut, walk_mut};
use countersign_manifest::{emit, object, secret_values};
use countersign_plan::built::secrets;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cluster_kinds;
use super::engine::Engine;
use super::failure::Built;
use super::kustomize::ksops;
use super::marking::rename_false_marks;
use super::output::{Object, Output, Scopes};
use super::value::{Fields, digest, normalize, start, unknown};
use crate::HiddenSecret;

/// One object as a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Placed {
    /// Differs exactly if the object's identity does.
    pub(super) path: String,
    pub(super) text: String,
    pub(super) is_chart_crd: bool,
    pub(super) secret: Option<HiddenSecret>,
}

impl Placed {
    /// Whether it describes the build, and is in no cluster.
    pub(super) fn is_record(&self) -> bool {
        self.text.starts_with("apiVersion: countersign.invalid/")
    }
}

impl Engine {
    pub(super) fn place(
        &self,
        output: &Output,
        namespace: &str,
        scopes: &Scopes,
    ) -> Built<Vec<Placed>> {
        let used = self.scopes_in(output, scopes);
        let is_exact = self.setup.signs_sources;
        let is_discovered = self.setup.settings.is_discovered;
        let key = digest(&(&output.key, namespace, &used, is_exact, is_discovered));
        let entry = self.entry(&key, "files");
        let place = |Object { mut value, is_chart_crd, .. }| {
            rename_false_marks(&mut value);
            set_identity(&mut value, namespace, &used);
            if is_discovered {
                replace_names_from_vault(&mut value);
                replace_encrypted_identity(&mut value);
            }
            let secret = hide_secret_values(&mut value);
            if !is_exact {
                quote_large_integers(&mut value);
            }
            Placed { path: path_of(&value), text: emit::document(&value), is_chart_crd, secret }
        };
        self.cached(&entry, || {
            let mut objects = self.objects(output)?;
            objects.retain(|built| !(is_discovered && object::is_inert(&built.value)));
            Ok(objects.into_iter().map(place).collect())
        })
    }

    /// What is known about the custom kinds of a build.
    fn scopes_in(&self, output: &Output, defined: &Scopes) -> Scopes {
        let mut scopes = Scopes::new();
        for kind in &output.custom_kinds {
            // The check and the audit compare a project's builds with its stored plans, so no
            // release may place its objects elsewhere.
            let is_listed = self.setup.settings.is_discovered && cluster_kinds::contains(kind);
            if let Some(is_cluster_scoped) =
                defined.get(kind).copied().or(is_listed.then_some(true))
            {
                scopes.insert(kind.clone(), is_cluster_scoped);
            }
        }
        scopes
    }
}

fn set_identity(value: &mut Value, default: &str, scopes: &Scopes) {
    let (group, kind) = value.group_kind();
    let is_cluster_scoped = object::is_cluster_scoped(group, kind)
        .or_else(|| scopes.get(&format!("{kind}.{group}")).copied())
        .unwrap_or_else(|| is_named_like_a_cluster_kind(kind));
    let metadata = value.slot("metadata");
    if is_cluster_scoped {
        metadata.delete("namespace");
    } else if metadata.text("namespace").is_empty() {
        metadata.put("namespace", default);
    }
    name_generated(value);
}

/// Gives a valid name to an object whose own the Argo CD Vault Plugin fills in.
fn replace_names_from_vault(object: &mut Value) {
    for field in ["metadata/name", "metadata/namespace"] {
        let written = object.text(field);
        if written.contains("<path:") {
            let key = start(written.rsplit('/').next().unwrap_or(written), 40);
            *object.slot(field) =
                format!("{}-{}", unknown(&key), start(&digest(&written), 8)).into();
        }
    }
}

/// Names an object that SOPS encrypts as a whole. An edit keeps the ciphertext of its name, but not always
/// that of its kind.
fn replace_encrypted_identity(object: &mut Value) {
    let is_encrypted = |object: &Value, field| object.text(field).starts_with("ENC[");
    if !is_encrypted(object, "kind") {
        return;
    }
    object.put("apiVersion", "sops.invalid/v1");
    object.put("kind", "Encrypted");
    for field in ["metadata/name", "metadata/namespace"] {
        if is_encrypted(object, field) {
            *object.slot(field) = unknown(&start(&digest(&object.text(field)), 8)).into();
        }
    }
}

/// Without a definition, go by the convention of `ClusterIssuer` and `GatewayClass`.
fn is_named_like_a_cluster_kind(kind: &str) -> bool {
    const NAMESPACED: [&str; 2] = ["Cluster", "SecretProviderClass"];
    (kind.starts_with("Cluster") || kind.ends_with("Class")) && !NAMESPACED.contains(&kind)
}

/// Names an object whose name the cluster generates.
pub(super) fn name_generated(value: &mut Value) {
    let metadata = value.slot("metadata");
    if metadata.text("name").is_empty() {
        metadata.put("name", format!("{}{}", metadata.text("generateName"), unknown("suffix")));
    }
}

/// Whether [`name_generated`] has named an object.
pub(super) fn has_generated_name(value: &Value) -> bool {
    value.text("metadata/name").ends_with(&unknown("suffix"))
}

/// Empties the values of a Secret. Its digest shows when one changes.
pub(super) fn hide_secret_values(value: &mut Value) -> Option<HiddenSecret> {
    if !object::holds_secret_values(value) {
        return None;
    }
    let hidden = HiddenSecret::of(value);
    // Only a build may say this, and not the manifest.
    value.slot("metadata/annotations").delete(secret_values::ENCRYPTED_IN_GIT);
    if ksops::has_only_encrypted_values(value) {
        value.slot("metadata/annotations").put(secret_values::ENCRYPTED_IN_GIT, "true");
    }
    secret_values::redact(value);
    for text in strings_mut(value) {
        if secret_values::is_placeholder(&Value::from(text.as_str())) {
            text.clear();
        }
    }
    value.slot("metadata/annotations").put(secrets::DIGEST, hidden.digest.as_str());
    Some(hidden)
}

/// Plans with `rules` 2 cannot hold integers beyond 2^53, which the schemas of some CRDs have as limits.
fn quote_large_integers(object: &mut Value) {
    const MAX_SAFE: f64 = 9_007_199_254_740_991.0;
    walk_mut(object, |value| {
        if value.is_number() && value.as_f64().is_none_or(|number| number.abs() > MAX_SAFE) {
            *value = Value::from(value.to_string());
        }
    });
}

/// Rewrites an object that no build has printed, so that a plan can hold it.
pub(crate) fn make_plannable(object: &mut Value) -> Option<HiddenSecret> {
    let secret = hide_secret_values(object);
    if object.has("metadata/generateName") {
        name_generated(object);
    }
    quote_large_integers(object);
    secret
}

/// The text as a name, with a digest if that loses anything.
pub(super) fn unique_name(text: &str) -> String {
    let name = normalize(&start(text, 100));
    if name == text { name } else { format!("{name}-{}", start(&digest(&text), 8)) }
}

pub(crate) fn path_of(value: &Value) -> String {
    let (group, kind) = value.group_kind();
    let folder = match value.text("metadata/namespace") {
        "" => "_cluster".to_owned(),
        namespace => unique_name(namespace),
    };
    let kind = match object::is_cluster_scoped(group, kind) {
        Some(_) => kind.to_lowercase(),
        None => unique_name(&format!("{}.{group}", kind.to_lowercase())),
    };
    format!("{folder}/{kind}-{}.yaml", unique_name(value.text("metadata/name")))
}
