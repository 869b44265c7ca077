//! Compares the values of built Secrets, which only a build has.
//!
//! The result stays beside the built files. Those are compared with stored plans and with the ledger,
//! so their text is fixed.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::ComparedSecret;
use countersign_manifest::document::json::members;
use countersign_manifest::kustomization::first_document;
use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_plan::built::is_varying;
use countersign_plan::built::secrets::DIGEST;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::gitops::digest;
use crate::{Manifests, annotation};

/// What is known about the values that were taken out of a Secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenSecret {
    /// The digest of the whole Secret, which its built file has.
    pub(crate) digest: String,
    /// The digest of all but its metadata and its random values.
    of_values: String,
    varying_keys: BTreeSet<String>,
    /// The digest of each other value.
    fixed_values: BTreeMap<String, String>,
}

impl HiddenSecret {
    /// `secret` still has its values.
    pub(crate) fn of(secret: &Value) -> Self {
        let mut values = secret.as_object().cloned().unwrap_or_default();
        // The annotation of `kubectl apply` repeats the values, and is hidden too.
        let applied = annotation(secret, "kubectl.kubernetes.io/last-applied-configuration");
        values.insert("metadata".to_owned(), applied.into());
        values.retain(|field, _| !SECRET_DATA_FIELDS.contains(&field.as_str()));
        let mut data = stored_data(secret);
        let varying_keys =
            data.extract_if(.., |_, value| is_varying(value)).map(|(key, _)| key).collect();
        Self {
            digest: format!("sha256:{}", digest(secret)),
            fixed_values: data
                .iter()
                .map(|(key, value)| (key.clone(), digest(value)))
                .collect_map(),
            of_values: digest(&(values, data)),
            varying_keys,
        }
    }

    fn unchanged_keys(&self, new: &Self) -> BTreeSet<String> {
        let values = self.fixed_values.iter();
        let unchanged = values.filter(|(key, value)| new.fixed_values.get(*key) == Some(value));
        unchanged.map(|(key, _)| key.clone()).collect()
    }

    /// Whether a fixed value is random in `new`, and no other value changes.
    fn only_becomes_random(&self, new: &Self) -> bool {
        let mut kept = self.fixed_values.clone();
        kept.retain(|key, _| !new.varying_keys.contains(key));
        kept.len() < self.fixed_values.len() && kept == new.fixed_values
    }
}

/// The `data` that the API server makes of a Secret's `data` and `stringData`. Random values stay as they are.
pub(crate) fn stored_data(secret: &Value) -> BTreeMap<String, Value> {
    let mut data =
        members(secret, "/data").map(|(key, value)| (key.to_owned(), value.clone())).collect_map();
    for (key, value) in members(secret, "/stringData") {
        let text = value.as_str().filter(|_| !is_varying(value));
        data.insert(
            key.to_owned(),
            text.map_or_else(|| value.clone(), |text| STANDARD.encode(text).into()),
        );
    }
    for value in data.values_mut() {
        // Kustomize wraps long values.
        if let Value::String(encoded) = value {
            encoded.retain(|letter| letter != '\n');
        }
    }
    data
}

/// Compares each Secret whose file differs between two builds.
pub(crate) fn compare(before: &Manifests, after: &Manifests) -> Vec<ComparedSecret> {
    let all = before.secrets.iter().chain(&after.secrets);
    let by_digest: BTreeMap<&str, &HiddenSecret> =
        all.map(|secret| (secret.digest.as_str(), secret)).collect_map();
    let secret_in = |text: &String| {
        let object = first_document(text.as_bytes()).ok()??;
        by_digest.get(annotation(&object, DIGEST)?).copied()
    };
    let mut compared = Vec::new();
    for (path, new_text) in &after.files {
        let old_text =
            before.files.get(path).filter(|old| *old != new_text && old.contains(DIGEST));
        let Some(old) = old_text.and_then(secret_in) else { continue };
        let Some(new) = secret_in(new_text) else { continue };
        let values_differ = old.of_values != new.of_values || old.varying_keys != new.varying_keys;
        compared.push(ComparedSecret {
            before: old.digest.clone(),
            after: new.digest.clone(),
            values_differ,
            varying_keys: &old.varying_keys & &new.varying_keys,
            unchanged_keys: if values_differ { old.unchanged_keys(new) } else { BTreeSet::new() },
            becomes_random: old.only_becomes_random(new),
        });
    }
    compared
}

#[cfg(test)]
mod tests {
    use countersign_manifest::emit;
    use serde_json::json;

    use super::*;
    use crate::gitops::make_plannable;

    fn build(label: &str, data: &Value) -> Manifests {
        let metadata = json!({"name": "login", "labels": {"team": label}});
        let mut secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data});
        let secrets = Vec::from_iter(make_plannable(&mut secret));
        Manifests {
            files: [("a.yaml".to_owned(), emit::document(&secret))].into(),
            secrets,
            ..Manifests::default()
        }
    }

    #[test]
    fn a_random_value_does_not_hide_the_change_of_a_fixed_one() {
        let before = build("a", &json!({"user": "one", "seed": "chosen"}));
        for (user, becomes_random) in [("one", true), ("two", false)] {
            let after = build("a", &json!({"user": user, "seed": "unknown--varies-0a"}));
            assert_eq!(compare(&before, &after)[0].becomes_random, becomes_random);
        }
    }

    #[test]
    fn only_a_label_or_a_value_that_stays_random_is_no_change_of_the_values() {
        let data = |user: &str, seed: &str| json!({"user": user, "seed": seed});
        let before = build("a", &data("one", "unknown--varies-0a"));
        for (after, values_differ) in [
            (data("one", "unknown--varies-0a"), false),
            (data("one", "unknown--varies-0b"), false),
            (data("two", "unknown--varies-0a"), true),
            (data("one", "chosen"), true),
            (data("unknown--varies-0a", "one"), true),
        ] {
            let compared = compare(&before, &build("b", &after));
            assert_eq!(
                compared.first().map(|secret| secret.values_differ),
                Some(values_differ),
                "{after}"
            );
        }
    }
}
