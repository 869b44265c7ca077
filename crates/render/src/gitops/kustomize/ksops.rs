//! Stands in for ksops, the generator that decrypts SOPS files. SOPS leaves names and keys readable,
//! so Kustomize's own generator can make the same Secrets, with a placeholder for each value.
//! Source: viaduct-ai/kustomize-sops, `ksops.go`; Kustomize, `UpdateResourceOptions`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_manifest::kustomization::split;
use serde::Deserialize;
use serde_json::{Value, json};

use super::references::Rewriter;
use crate::gitops::output::{Object, is_cluster_secret, parse_documents};
use crate::gitops::value::{CIPHERTEXT, Fields, UNKNOWN, digest, parse, plain, start};
use crate::hidden_secrets::stored_data;

/// The annotations by which the output of a plugin asks for what a built-in generator has options for.
const NEEDS_HASH: &str = "kustomize.config.k8s.io/needs-hash";
const BEHAVIOR: &str = "kustomize.config.k8s.io/behavior";

/// Tells the placeholder of an encrypted value from other unknown values.
const PLACEHOLDER: &str = "sops-";

/// The annotations that name the program of a plugin.
const FUNCTION: [&str; 2] = ["config.kubernetes.io/function", "config.k8s.io/function"];

/// Nobody knows what another field would do, so it leaves the generator unread.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct Generator {
    api_version: String,
    kind: String,
    metadata: Value,
    /// Encrypted manifests.
    files: Vec<String>,
    secret_from: Vec<SecretFrom>,
}

/// A Secret that is put together from encrypted files.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct SecretFrom {
    metadata: Value,
    r#type: String,
    /// Each is `PATH` or `KEY=PATH`.
    files: Vec<String>,
    binary_files: Vec<String>,
    /// Files of `KEY=VALUE` lines.
    envs: Vec<String>,
}

impl Rewriter<'_> {
    /// The built-in generators that replace a plugin. `None` unless it is ksops, and all that it
    /// makes are Secrets whose names can be read.
    pub(super) fn replace_ksops(&mut self, plugin: &Value) -> Option<Vec<Object>> {
        if !self.engine.setup.reads_more || !runs_ksops(plugin) {
            return None;
        }
        let generator = Generator::deserialize(plugin).ok()?;
        let mut secrets = Vec::new();
        for path in &generator.files {
            // The plugin fails for a missing file too.
            let file = self.file(path);
            let file = self.inputs.tolerate(file)?;
            let documents = parse_documents(path, self.engine.bytes(&file).ok()?).ok()?;
            secrets.extend(documents.into_iter().map(|document| document.value));
        }
        for recipe in &generator.secret_from {
            secrets.push(self.assemble_secret(recipe)?);
        }
        if !secrets.iter().all(is_readable_secret) {
            return None;
        }
        self.inputs.has_undecrypted_secrets = true;
        Some(secrets.iter().map(builtin_generator).map(Object::from).collect())
    }

    fn assemble_secret(&mut self, recipe: &SecretFrom) -> Option<Value> {
        let mut values = json!({});
        for entry in recipe.files.iter().chain(&recipe.binary_files) {
            let (key, path) = entry.split_once('=').unwrap_or((split(entry).1, entry));
            values.put(key, self.file(path).ok()?.id());
        }
        for path in &recipe.envs {
            // SOPS wraps a file with another ending as a whole, which hides its keys.
            if !path.ends_with(".env") {
                return None;
            }
            let file = self.file(path).ok()?;
            let text = str::from_utf8(self.engine.bytes(&file).ok()?).ok()?;
            for (key, value) in text.lines().filter_map(|line| line.split_once('=')) {
                if !key.starts_with('#') && !key.starts_with("sops_") {
                    values.put(key, value);
                }
            }
        }
        Some(json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": recipe.metadata,
            "type": recipe.r#type,
            "stringData": values,
        }))
    }
}

/// Whether a built Secret has values, and each stands for one that ksops decrypts.
pub(in crate::gitops) fn has_only_encrypted_values(secret: &Value) -> bool {
    let prefix = format!("{UNKNOWN}{PLACEHOLDER}");
    let data = stored_data(secret);
    !data.is_empty()
        && data.values().all(|encoded| {
            STANDARD
                .decode(encoded.text(""))
                .is_ok_and(|value| value.starts_with(prefix.as_bytes()))
        })
}

/// A configuration of this kind can still name any other program.
fn runs_ksops(plugin: &Value) -> bool {
    let names_ksops = |function: &str| {
        parse("a plugin", function.as_bytes()) == Ok(json!({"exec": {"path": "ksops"}}))
    };
    let mut functions = FUNCTION.iter().map(|name| plugin.annotation(name));
    plugin.group_kind() == ("viaduct.ai", "ksops")
        && !plugin.has("metadata/configFn")
        && functions.all(|function| function.is_empty() || names_ksops(function))
}

/// The encrypted values of a cluster's Secret decide which applications there are.
fn is_readable_secret(object: &Value) -> bool {
    let is_encrypted = |field| object.at(field).to_string().contains(CIPHERTEXT);
    (object.text("apiVersion"), object.text("kind")) == ("v1", "Secret")
        && !object.text("metadata/name").is_empty()
        && !is_encrypted("metadata")
        && !is_encrypted("type")
        && !is_cluster_secret(object)
}

fn builtin_generator(secret: &Value) -> Value {
    let mut literals = Vec::new();
    for (key, ciphertext) in [secret.members("data"), secret.members("stringData")].concat() {
        literals.push(format!("{key}={UNKNOWN}{PLACEHOLDER}{}", start(&digest(ciphertext), 32)));
    }
    let mut annotations = secret.at("metadata/annotations").clone();
    let needs_hash = plain(&annotations.delete(NEEDS_HASH)) == "true";
    let behavior = annotations.delete(BEHAVIOR);
    let mut metadata = json!({"name": secret.text("metadata/name")});
    if secret.has("metadata/namespace") {
        metadata.put("namespace", secret.text("metadata/namespace"));
    }
    json!({
        "apiVersion": "builtin",
        "kind": "SecretGenerator",
        "metadata": metadata,
        "type": secret.text("type"),
        "behavior": plain(&behavior),
        "literals": literals,
        "options": {
            "labels": secret.at("metadata/labels"),
            "annotations": annotations,
            "disableNameSuffixHash": !needs_hash,
            "immutable": secret.is_true("immutable"),
        },
    })
}
