//! The annotations that take the place of the values of a built Secret, which no plan may hold.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Change, ComparedSecret};
use countersign_manifest::document::operation::is_secret_kind;
use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_manifest::secret_values::ENCRYPTED_IN_GIT;
use countersign_risk::objects::object_fields::annotation;
use serde_json::Value;

/// The digest of the whole Secret, whose values are emptied.
pub const DIGEST: &str = "countersign.invalid/digest";
/// `DIGEST/KEY` for each value, separated by spaces. A digest of one value can confirm a guess, so
/// only a review that salts its digests has this, and no saved plan.
pub const KEY_DIGESTS: &str = "countersign.invalid/key-digests";
/// What people and agents see in place of a value.
const HIDDEN: &str = "(hidden)";

/// Whether it is a Secret whose values were emptied.
pub fn has_hidden_values(object: &Value) -> bool {
    let group = object
        .get("apiVersion")
        .and_then(Value::as_str)
        .and_then(|version| version.split_once('/'));
    let kind = object.get("kind").and_then(Value::as_str).unwrap_or_default();
    is_secret_kind(group.map_or("", |(group, _)| group), kind)
        && !annotation(object, DIGEST).is_empty()
}

/// Makes such a Secret fit to be shown: its values read as hidden, and the annotations are gone.
pub fn label_hidden_values(object: &mut Value) {
    if !has_hidden_values(object) {
        return;
    }
    super::marks::remove_annotations(object, &[DIGEST, KEY_DIGESTS, ENCRYPTED_IN_GIT]);
    for field in SECRET_DATA_FIELDS {
        let values = object.get_mut(field).and_then(Value::as_object_mut).into_iter().flatten();
        for (_, value) in values.filter(|(_, value)| value.as_str() == Some("")) {
            *value = HIDDEN.into();
        }
    }
}

/// Whether two versions of a Secret have hidden values, and different digests.
pub fn may_differ(before: &Value, after: &Value) -> bool {
    (has_hidden_values(before) || has_hidden_values(after))
        && annotation(before, DIGEST) != annotation(after, DIGEST)
}

/// What the builds of a plan have found about the values of a changed Secret.
pub fn comparison<'e>(
    compared: &'e [ComparedSecret],
    change: &Change,
) -> Option<&'e ComparedSecret> {
    let [before, after] = [&change.before, &change.after].map(|side| annotation(side, DIGEST));
    compared.iter().find(|secret| {
        secret.before == before && secret.after == after && has_hidden_values(&change.after)
    })
}

/// Whether a Secret keeps all its values, and can lose the new ones again.
pub fn only_gains_keys(compared: &ComparedSecret, change: &Change) -> bool {
    keys(&change.before).into_iter().all(|key| compared.unchanged_keys.contains(key))
        && change.after.get("immutable").is_none_or(|is_immutable| is_immutable == false)
}

/// Whether both versions have [`KEY_DIGESTS`].
pub fn have_key_digests(change: &Change) -> bool {
    [&change.before, &change.after].iter().all(|side| !annotation(side, KEY_DIGESTS).is_empty())
}

/// The keys that both versions have.
pub fn kept_keys(before: &Value, after: &Value) -> Vec<String> {
    keys(before).intersection(&keys(after)).map(|key| (*key).clone()).collect()
}

/// Those of the [`kept_keys`] whose values differ, or may if [`KEY_DIGESTS`] lacks them.
pub fn changed_keys(before: &Value, after: &Value) -> Vec<String> {
    let mut keys = kept_keys(before, after);
    keys.retain(|key| {
        let old = digest_of_key(before, key);
        old.is_none() || old != digest_of_key(after, key)
    });
    keys
}

fn keys(object: &Value) -> BTreeSet<&String> {
    let maps = SECRET_DATA_FIELDS.into_iter().filter_map(|field| object.get(field)?.as_object());
    maps.flat_map(|map| map.keys()).collect()
}

fn digest_of_key<'o>(object: &'o Value, key: &str) -> Option<&'o str> {
    let mut entries =
        annotation(object, KEY_DIGESTS).split(' ').filter_map(|entry| entry.split_once('/'));
    entries.find(|(_, own_key)| *own_key == key).map(|(digest, _)| digest)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_emptied_value_reads_as_hidden_and_only_in_a_secret() {
        let built = |kind: &str| {
            let metadata = json!({"name": "mail", "annotations": {DIGEST: "sha256:1"}});
            json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": {"login": ""}})
        };
        let mut secret = built("Secret");
        label_hidden_values(&mut secret);
        assert_eq!(secret["data"], json!({"login": HIDDEN}));
        assert_eq!(secret["metadata"], json!({"name": "mail"}));

        let mut settings = built("ConfigMap");
        label_hidden_values(&mut settings);
        assert_eq!(settings, built("ConfigMap"));
    }
}
