//! Substitutes secret values into request bodies, and masks them in objects that are stored.
//! Request bodies are never stored, and stored objects never contain a secret value.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_manifest::document::json::strings_mut;
use countersign_manifest::document::operation::{ResourceRef, SECRET_REF_KEY};
use countersign_manifest::mask::{SECRET_DATA_FIELDS, reference};
use serde_json::{Map, Value, json};
use zeroize::{Zeroize as _, Zeroizing};

use super::reference::{self, SecretPart, normalize_pointer, secret_values};
use super::{Vault, VaultError, redact};

/// The annotation in which kubectl stores a copy of the whole object.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// A request body with secret values substituted. Its strings are wiped on drop.
pub struct SubstitutedBody(Value);

impl SubstitutedBody {
    /// The body.
    pub fn body(&self) -> &Value {
        &self.0
    }
}

impl fmt::Debug for SubstitutedBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SubstitutedBody(not shown)")
    }
}

impl Drop for SubstitutedBody {
    fn drop(&mut self) {
        wipe(&mut self.0);
    }
}

fn wipe(value: &mut Value) {
    for text in strings_mut(value) {
        text.zeroize();
    }
}

impl Vault {
    /// Replaces each reference at `/data/*` or `/stringData/*` of a Secret with its value,
    /// base64-encoded under `data`. The body may be an object, a merge patch or a JSON patch. Other
    /// kinds are returned unchanged.
    ///
    /// # Errors
    /// [`VaultError`]; [`VaultError::Literal`] if such a field is neither a reference nor null.
    pub fn substitute(
        &self,
        resource: &ResourceRef,
        body: &Value,
    ) -> Result<SubstitutedBody, VaultError> {
        let mut filled = SubstitutedBody(body.clone());
        if !resource.is_secret() {
            return Ok(filled);
        }
        let id = resource.id();
        match &mut filled.0 {
            Value::Array(operations) => {
                for operation in operations {
                    let path = operation.get("path").and_then(Value::as_str).unwrap_or_default();
                    if let (Ok(path), Some(value)) = (path.parse(), operation.get_mut("value")) {
                        self.substitute_at(&id, &path, value)?;
                    }
                }
            }
            Value::Object(members) => {
                for holder in SECRET_DATA_FIELDS {
                    if let Some(value) = members.get_mut(holder) {
                        self.substitute_at(&id, &Pointer::default().join(holder), value)?;
                    }
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
        Ok(filled)
    }

    fn substitute_at(
        &self,
        id: &ResourceId,
        at: &Pointer,
        value: &mut Value,
    ) -> Result<(), VaultError> {
        let literal = || VaultError::Literal { place: reference::destination(id, at) };
        match (SecretPart::from_pointer(at), &mut *value) {
            (SecretPart::Elsewhere, _) | (_, Value::Null) => Ok(()),
            (SecretPart::Map, Value::Object(map)) => map
                .iter_mut()
                .try_for_each(|(key, value)| self.substitute_at(id, &at.join(key), value)),
            (SecretPart::Map, _) => Err(literal()),
            (SecretPart::Value, held) => {
                let Some(Ok(name)) = reference(held) else { return Err(literal()) };
                let bytes = self.value(&name, id, at)?;
                let encoded = at.segments().next().is_some_and(|holder| holder == "data");
                *value = Value::String(match encoded {
                    true => STANDARD.encode(bytes),
                    false => std::str::from_utf8(bytes).map(str::to_owned).map_err(|_| {
                        // Report the original pointer: the normalized one, under `/data`, accepts
                        // any bytes.
                        VaultError::NotText { name, place: reference::format_destination(id, at) }
                    })?,
                });
                Ok(())
            }
        }
    }

    /// Passes every value of a live Secret to [`Vault::register_value`]. Redaction depends on the
    /// known values, so register all objects before processing any of them concurrently.
    pub fn register_object(&self, resource: &ResourceRef, object: &Value) {
        if !resource.is_secret() {
            return;
        }
        for (at, value) in secret_values(object) {
            if !value.is_null() {
                self.register_value(&decode_value(&at, value));
            }
        }
    }

    /// Masks a live or previewed Secret for storage in a plan. Each value at `/data/*` and
    /// `/stringData/*` becomes `hmac-sha256:…`. If the operation's body, `asked`, references a
    /// secret there and the bytes match it, the value becomes `{"$secret": {"name": …, "value":
    /// "hmac-sha256:…"}}`, in both `before` and `after`. So does a reference that remains because
    /// no preview was possible.
    ///
    /// Drops kubectl's last-applied annotation, and masks annotations that contain a value or may
    /// be a copy of the object. Invalid base64 under `data` is masked undecoded, and non-string
    /// values as JSON. Every value is passed to [`Vault::register_value`]. Other kinds are returned
    /// unchanged.
    ///
    /// # Errors
    /// [`VaultError`].
    pub fn mask_object(
        &self,
        resource: &ResourceRef,
        object: &Value,
        asked: Option<&Value>,
    ) -> Result<Value, VaultError> {
        let Some(members) = object.as_object().filter(|_| resource.is_secret()) else {
            return Ok(object.clone());
        };
        let id = resource.id();
        let asked = asked.map(referenced_secrets).unwrap_or_default();
        let mut values = Vec::new();
        let mut out = Map::new();
        for (member, value) in members.iter().filter(|(member, _)| is_data_field(member)) {
            let at = Pointer::default().join(member);
            let masked = match value {
                Value::Object(map) => {
                    let mut masked = Map::new();
                    for (key, value) in map {
                        let at = at.join(key);
                        masked.insert(
                            key.clone(),
                            self.mask_value(&id, &at, value, &asked, &mut values)?,
                        );
                    }
                    Value::Object(masked)
                }
                Value::Null => Value::Null,
                Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
                    self.mask_value(&id, &at, value, &asked, &mut values)?
                }
            };
            out.insert(member.clone(), masked);
        }
        for (member, value) in members.iter().filter(|(member, _)| !is_data_field(member)) {
            let mut value = value.clone();
            if member == "metadata" {
                self.mask_annotations(&id, &mut value, &values)?;
            }
            out.insert(member.clone(), value);
        }
        values.iter().for_each(|value| self.register_value(value));
        Ok(Value::Object(out))
    }

    /// Masks one value and appends its bytes to `values`.
    fn mask_value(
        &self,
        id: &ResourceId,
        at: &Pointer,
        value: &Value,
        asked: &BTreeMap<Pointer, Label>,
        values: &mut Vec<Zeroizing<Vec<u8>>>,
    ) -> Result<Value, VaultError> {
        if value.is_null() {
            return Ok(Value::Null);
        }
        if let Some(Ok(name)) = reference(value) {
            let mask = self.mask(id, at, self.value(&name, id, at)?)?;
            return Ok(json!({SECRET_REF_KEY: {"name": name, "value": mask}}));
        }
        let bytes = decode_value(at, value);
        let mask = self.mask(id, at, &bytes)?;
        let entry = asked
            .get(&normalize_pointer(at))
            .filter(|name| self.value(name, id, at).is_ok_and(|value| value == bytes.as_slice()));
        values.push(bytes);
        Ok(match entry {
            Some(name) => json!({SECRET_REF_KEY: {"name": name, "value": mask}}),
            None => Value::String(mask),
        })
    }

    /// Masks annotations that contain a secret value or may be an encoded copy of the object.
    fn mask_annotations(
        &self,
        id: &ResourceId,
        metadata: &mut Value,
        values: &[Zeroizing<Vec<u8>>],
    ) -> Result<(), VaultError> {
        let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut)
        else {
            return Ok(());
        };
        annotations.remove(LAST_APPLIED);
        if annotations.is_empty() {
            metadata.as_object_mut().map(|members| members.remove("annotations"));
            return Ok(());
        }
        let at = Pointer::default().join("metadata").join("annotations");
        let entries = || self.entries.values().map(|entry| &entry.value);
        for (name, value) in annotations.iter_mut() {
            let Value::String(text) = &*value else { continue };
            if may_be_object_copy(text)
                || values.iter().chain(entries()).any(|known| redact::contains_value(text, known))
            {
                *value = Value::String(self.mask(id, &at.join(name), text.as_bytes())?);
            }
        }
        Ok(())
    }
}

/// The raw bytes of a value, decoded from base64 under `data`.
fn decode_value(at: &Pointer, value: &Value) -> Zeroizing<Vec<u8>> {
    Zeroizing::new(match value {
        Value::String(text) if normalize_pointer(at) == *at => {
            STANDARD.decode(text).unwrap_or_else(|_| text.as_bytes().to_vec())
        }
        Value::String(text) => text.as_bytes().to_vec(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            value.to_string().into_bytes()
        }
    })
}

fn is_data_field(member: &str) -> bool {
    SECRET_DATA_FIELDS.contains(&member)
}

/// Whether text may be a copy of an object: JSON, or base64-encoded gzip as some controllers store.
fn may_be_object_copy(text: &str) -> bool {
    text.trim_start().starts_with(['{', '[']) || text.starts_with("H4sI")
}

/// The secrets that a body references, by normalized pointer. If two normalize to the same pointer,
/// the later wins, as on the server.
fn referenced_secrets(body: &Value) -> BTreeMap<Pointer, Label> {
    let found = secret_values(body).into_iter();
    found
        .filter_map(|(at, value)| Some((normalize_pointer(&at), reference(value)?.ok()?)))
        .collect_map()
}
