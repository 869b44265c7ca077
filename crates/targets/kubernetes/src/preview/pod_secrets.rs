//! Hides the values of a pod's Secrets in what the pod has printed. No pattern finds all of them.
//! The values are read for this alone, and go nowhere else.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_manifest::document::json::walk_mut;
use countersign_manifest::document::json::{list, members, text};
use countersign_project::custody::known::KnownSecrets;
use countersign_project::secrets;
use countersign_remote::kubernetes::ObjectRef;
use countersign_target::evidence::is_unlike_a_name;
use serde_json::{Value, json};

use super::error::ObserveError;
use super::observer::{MAX_CONCURRENCY, Observer};

/// The namespace and the name of a Secret.
pub(super) type SecretName = (String, String);

/// The Secrets that the containers of a pod can see, and those that pull its images.
pub(super) fn used_by(pod: &Value) -> BTreeSet<SecretName> {
    let mut names = Vec::new();
    for containers in ["/spec/containers", "/spec/initContainers", "/spec/ephemeralContainers"] {
        for container in list(pod, containers) {
            names.extend(texts(container, "/env", "/valueFrom/secretKeyRef/name"));
            names.extend(texts(container, "/envFrom", "/secretRef/name"));
        }
    }
    for volume in list(pod, "/spec/volumes") {
        names.push(text(volume, "/secret/secretName"));
        names.extend(texts(volume, "/projected/sources", "/secret/name"));
    }
    names.extend(texts(pod, "/spec/imagePullSecrets", "/name"));
    names.retain(|name| !name.is_empty());
    let namespace = text(pod, "/metadata/namespace");
    names.into_iter().map(|name| (namespace.to_owned(), name.to_owned())).collect()
}

/// The same for the pods that an object makes, if it makes any.
pub(super) fn used_by_workload(object: &Value) -> BTreeSet<SecretName> {
    let places = ["/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];
    let spec = places.into_iter().find_map(|place| object.pointer(place));
    used_by(&json!({"metadata": object.get("metadata"), "spec": spec}))
}

/// The Secrets of a namespace, without the records of Helm. An account that may not list them gets those
/// that pods use.
pub(super) async fn in_namespace(
    namespace: &str,
    observer: &Observer,
) -> Result<BTreeSet<SecretName>, ObserveError> {
    let (kinds, cluster) = (observer.kinds().await?, observer.cluster());
    if let Some(kind) = kinds.preferred("", "Secret")
        && let Ok(secrets) = cluster.list_metadata(kind, namespace, "").await
    {
        let names = secrets.iter().map(|secret| text(secret, "/metadata/name"));
        let names = names.filter(|name| !name.starts_with("sh.helm.release."));
        return Ok(names.map(|name| (namespace.to_owned(), name.to_owned())).collect());
    }
    let Some(kind) = kinds.preferred("", "Pod") else { return Ok(BTreeSet::new()) };
    Ok(cluster.list(kind, namespace).await.iter().flatten().flat_map(used_by).collect())
}

fn texts<'v>(object: &'v Value, items: &str, field: &str) -> Vec<&'v str> {
    list(object, items).iter().map(|item| text(item, field)).collect()
}

/// A search for the values of some Secrets.
pub(super) struct PodSecrets {
    values: KnownSecrets,
    /// Those that exist or may exist, and could not be read, as `namespace/name`.
    pub(super) unread: BTreeSet<String>,
}

impl PodSecrets {
    pub(super) const NOT_MASKED: &str =
        "it cannot be read, so its values are not masked in logs, events and status";

    pub(super) async fn read(
        names: BTreeSet<SecretName>,
        observer: &Observer,
    ) -> Result<Self, ObserveError> {
        let kinds = observer.kinds().await?;
        let secrets = names.into_iter().filter_map(|(namespace, name)| {
            Some(ObjectRef { kind: kinds.preferred("", "Secret")?.clone(), namespace, name })
        });
        let answers = observer.cluster().map_concurrently(
            secrets.collect::<Vec<_>>(),
            MAX_CONCURRENCY,
            |cluster, secret| async move { (cluster.get(&secret).await, secret) },
        );
        let mut values = Vec::new();
        let mut unread = BTreeSet::new();
        for (answer, secret) in answers.await {
            match answer {
                Ok(found) => values.extend(found.iter().flat_map(printable_values)),
                Err(_) => {
                    unread.insert(format!("{}/{}", secret.namespace, secret.name));
                }
            }
        }
        Ok(Self { values: KnownSecrets::declared(values.iter().map(String::as_bytes)), unread })
    }

    pub(super) fn hide(&self, printed: &mut String) {
        let ranges = secrets::text::merge(printed, self.values.find(printed));
        *printed = secrets::text::replace(printed, ranges, |_| "<hidden>".to_owned());
    }

    /// Hides the values in variables, arguments, annotations and data. Names stay, even if a Secret has them.
    pub(super) fn hide_in_settings(&self, value: &mut Value, is_setting: bool) {
        match value {
            Value::String(text) if is_setting => self.hide(text),
            Value::Array(items) => {
                items.iter_mut().for_each(|item| self.hide_in_settings(item, is_setting))
            }
            Value::Object(members) => {
                for (name, member) in members {
                    let has_settings = matches!(
                        name.as_str(),
                        "annotations" | "args" | "command" | "data" | "value"
                    );
                    self.hide_in_settings(member, is_setting || has_settings);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// Hides the values in every message of a pod or an event.
    pub(super) fn hide_in_messages(&self, object: &mut Value) {
        walk_mut(object, |value| {
            for name in ["message", "note"] {
                if let Some(Value::String(text)) = value.get_mut(name) {
                    self.hide(text);
                }
            }
        });
    }
}

/// A value can be a URL or a whole file, of which a program prints one line or one word.
fn printable_values(secret: &Value) -> Vec<String> {
    let mut printable = Vec::new();
    for (_, encoded) in members(secret, "/data") {
        let bytes = STANDARD.decode(encoded.as_str().unwrap_or_default()).unwrap_or_default();
        let value = String::from_utf8_lossy(&bytes);
        let words =
            value.split(|letter: char| letter.is_whitespace() || "\"'=:;,@&".contains(letter));
        printable.extend(words.filter(|word| is_unlike_a_name(word)).map(str::to_owned));
        printable.extend(value.lines().map(str::to_owned));
        printable.push(value.into_owned());
    }
    printable
}
