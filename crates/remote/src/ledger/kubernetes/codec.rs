//! Converts records to and from Kubernetes objects. Objects in any other form are rejected.

use countersign_core::document::ids::Digest;
use countersign_core::instant::Instant;
use countersign_ledger::store::{Name, Version};
use countersign_ledger::{Holder, LockRecord, LockView};
use serde_json::{Map, Value, json};

use crate::kubernetes::Kind;

/// Annotation: the name of the record.
const NAME_ANNOTATION: &str = "countersign/record";
/// Annotation of a Lease: the bytes of the record.
const BYTES_ANNOTATION: &str = "countersign/bytes";
/// Annotation on the head record: its object's uid. A copy of the object has a different uid.
const UID_ANNOTATION: &str = "countersign/uid";
/// The record that exists for the lifetime of the ledger.
const HEAD: &str = "head";
/// Label prefix: `beneath-N` holds the first N segments of the record name.
const BENEATH: &str = "countersign/beneath-";
/// Keys of a ConfigMap.
const RECORD: &str = "record";
const PARTS: &str = "parts";
/// The first segment of the names of locks.
const LOCK: &str = "lock";
/// Maximum lengths of a label value and an object name.
const MAX_LABEL_LEN: usize = 63;
const MAX_NAME_LEN: usize = 253;

/// What the object of a record holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// The whole record.
    Whole(String),
    /// The digests of its parts, in order.
    Parts(Vec<Digest>),
}

/// ConfigMap, or Lease for a lock.
pub(super) fn kind(name: &Name) -> Kind {
    let of = |group: &str, kind: &str, plural: &str| Kind {
        group: group.to_owned(),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        plural: plural.to_owned(),
        namespaced: true,
        listable: true,
    };
    match is_lock(name) {
        true => of("coordination.k8s.io", "Lease", "leases"),
        false => of("", "ConfigMap", "configmaps"),
    }
}

pub(super) fn is_lock(name: &Name) -> bool {
    name.as_str().split('/').next() == Some(LOCK)
}

/// Whether this is the ledger's head record.
pub(super) fn is_head(name: &Name) -> bool {
    name.as_str() == HEAD
}

/// Whether the object is a copy of the original, as after restoring a backup.
pub(super) fn is_copy(object: &Value) -> bool {
    let own = object.pointer("/metadata/uid").and_then(Value::as_str);
    metadata_entry(object, "annotations", UID_ANNOTATION)
        .is_some_and(|written| Some(written) != own)
}

/// The unique object name for a record, or `None` if it would be invalid in Kubernetes.
pub(super) fn object_name(name: &Name) -> Option<String> {
    let good = |part: &str| !part.starts_with('-') && !part.ends_with('-');
    let text = name.as_str();
    (text.len() <= MAX_NAME_LEN && text.split('/').all(good)).then(|| text.replace('/', "."))
}

/// A label selector that matches at least the records under a prefix.
pub(super) fn selector(prefix: &Name) -> String {
    let segments = prefix.as_str().split('/').count();
    format!("{BENEATH}{segments}={}", label(prefix.as_str()))
}

/// Encodes name segments as a label value.
fn label(segments: &str) -> String {
    let text = segments.replace('/', ".");
    // A label value cannot begin or end with `-`.
    match text.len() <= MAX_LABEL_LEN && !text.starts_with('-') && !text.ends_with('-') {
        true => text,
        false => {
            let digest = Digest::of(segments.as_bytes()).to_string();
            format!("digest-{}", digest.chars().take(40).collect::<String>())
        }
    }
}

/// Builds the object that creates a record, or replaces its expected version.
pub(super) fn body(
    name: &Name,
    object_name: &str,
    namespace: &str,
    content: &Content,
    expected: Option<&Version>,
) -> Value {
    let mut labels = Map::new();
    labels.insert("app.kubernetes.io/managed-by".to_owned(), "countersign".into());
    let ends = name.as_str().match_indices('/').map(|(at, _)| at);
    for (at, end) in ends.enumerate() {
        let above = name.as_str().get(..end).unwrap_or_default();
        labels.insert(format!("{BENEATH}{}", at.saturating_add(1)), label(above).into());
    }
    let mut annotations = Map::new();
    annotations.insert(NAME_ANNOTATION.to_owned(), name.as_str().into());
    let mut metadata = json!({
        "name": object_name, "namespace": namespace, "labels": labels,
    });
    let mut body = match (is_lock(name), content) {
        (true, Content::Whole(text)) => {
            annotations.insert(BYTES_ANNOTATION.to_owned(), text.as_str().into());
            json!({
                "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": lease_spec(text),
            })
        }
        (_, content) => {
            let (key, text) = match content {
                Content::Whole(text) => (RECORD, text.clone()),
                Content::Parts(parts) => {
                    (PARTS, parts.iter().map(|part| format!("{part}\n")).collect())
                }
            };
            json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {key: text}})
        }
    };
    if let Value::Object(metadata) = &mut metadata {
        if let Some((uid, version)) = expected.and_then(|Version(text)| text.split_once('/')) {
            if is_head(name) {
                annotations.insert(UID_ANNOTATION.to_owned(), uid.into());
            }
            metadata.insert("uid".to_owned(), uid.into());
            metadata.insert("resourceVersion".to_owned(), version.into());
        }
        metadata.insert("annotations".to_owned(), annotations.into());
    }
    if let Value::Object(body) = &mut body {
        body.insert("metadata".to_owned(), metadata);
    }
    body
}

/// The `spec` of a lock's Lease. It is informational and never read back.
fn lease_spec(record: &str) -> Value {
    let held = serde_json::from_str::<LockRecord>(record).ok().and_then(|record| record.held);
    let Some(LockView { holder, lease, .. }) = held else {
        return json!({});
    };
    let Holder { principal, host, pid, since } = holder;
    // The API requires microsecond precision.
    let time = |at: Instant| at.to_string().replace('Z', ".000000Z");
    let seconds = lease.map(|lease| {
        let seconds = lease.milliseconds.div_ceil(1000);
        i32::try_from(seconds).unwrap_or(i32::MAX).max(1)
    });
    json!({
        "holderIdentity": format!("{principal}@{host}/{pid}"),
        "acquireTime": time(since),
        "renewTime": lease.map(|lease| time(lease.renewed_at)),
        "leaseDurationSeconds": seconds,
    })
}

/// The record name in an object's annotation, if it matches the object's own name.
pub(super) fn record_name(object: &Value) -> Option<Name> {
    let name: Name = metadata_entry(object, "annotations", NAME_ANNOTATION)?.parse().ok()?;
    let stands_at = object.get("metadata")?.get("name")?.as_str()?;
    (object_name(&name)? == stands_at).then_some(name)
}

/// The content of an object, if it is a valid encoding of this record.
pub(super) fn content(name: &Name, object: &Value) -> Option<Content> {
    if record_name(object)? != *name {
        return None;
    }
    if is_lock(name) {
        return metadata_entry(object, "annotations", BYTES_ANNOTATION)
            .map(|text| Content::Whole(text.to_owned()));
    }
    let data = object.get("data")?.as_object()?;
    let mut entries = data.iter();
    let (Some((key, value)), None) = (entries.next(), entries.next()) else {
        return None;
    };
    let value = value.as_str()?;
    match key.as_str() {
        RECORD => Some(Content::Whole(value.to_owned())),
        PARTS => {
            let parts = value.strip_suffix('\n')?.split('\n').map(|part| part.parse().ok());
            parts.collect::<Option<_>>().map(Content::Parts)
        }
        _ => None,
    }
}

/// The object's uid and resource version.
pub(super) fn version(object: &Value) -> Option<Version> {
    let metadata = object.get("metadata")?;
    let text = |member: &str| metadata.get(member)?.as_str().filter(|text| !text.is_empty());
    Some(Version(format!("{}/{}", text("uid")?, text("resourceVersion")?)))
}

fn metadata_entry<'o>(object: &'o Value, map: &str, key: &str) -> Option<&'o str> {
    object.get("metadata")?.get(map)?.get(key)?.as_str()
}
