//! Splits records that are too large for one object. The parts are written first, each named by its
//! digest. They take effect only when the object that lists them is written.

use std::collections::BTreeMap;

use countersign_core::document::ids::Digest;
use countersign_ledger::store::{Change, Name, Put, StoreError, Version};

use super::NamespaceConnection;
use super::codec::{Content, is_lock};
use crate::ledger::compare_and_swap;

/// Maximum bytes per object. The API server's limit is 1 MiB, including overhead.
pub(super) const MAX_PART_SIZE: usize = 900_000;
/// Maximum record size in ConfigMaps, and in a Lease, whose annotations are limited to 256 KiB.
pub(super) const MAX_RECORD: usize = 64 << 20;
pub(super) const MAX_LOCK: usize = 128 << 10;

/// Splits a text into parts. Empty if it fits in one object.
fn split_parts(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut rest = text;
    while rest.len() > MAX_PART_SIZE {
        let (part, more) = rest.split_at(rest.floor_char_boundary(MAX_PART_SIZE));
        parts.push(part);
        rest = more;
    }
    if !parts.is_empty() {
        parts.push(rest);
    }
    parts
}

/// What a record's object stores: the text itself, or the digests of its parts.
pub(super) fn content(text: &str) -> Content {
    match split_parts(text).as_slice() {
        [] => Content::Whole(text.to_owned()),
        parts => Content::Parts(parts.iter().map(|part| Digest::of(part.as_bytes())).collect()),
    }
}

/// The record name of a part.
pub(super) fn part_name(part: &Digest) -> Name {
    Name::from_segments(&[&"part", part])
}

/// Writes a change, adding a step for the parts before each step that has large records.
pub(super) async fn write(
    open: &NamespaceConnection,
    change: Change,
) -> Result<Vec<Version>, StoreError> {
    let mut steps = Vec::new();
    let mut asked = Vec::new();
    for step in change.steps {
        let mut beneath = BTreeMap::new();
        for put in step.iter().filter(|put| !is_lock(&put.name)) {
            let text = std::str::from_utf8(&put.bytes).unwrap_or_default();
            beneath.extend(
                split_parts(text).into_iter().map(|part| (Digest::of(part.as_bytes()), part)),
            );
        }
        let beneath: Vec<_> = beneath
            .into_iter()
            .map(|(digest, part)| Put {
                name: part_name(&digest),
                bytes: part.as_bytes().to_vec(),
                expected: None,
            })
            .collect();
        asked.extend(beneath.iter().map(|_| false));
        asked.extend(step.iter().map(|_| true));
        steps.extend((!beneath.is_empty()).then_some(beneath));
        steps.push(step);
    }
    let versions = compare_and_swap::write(open, Change { steps, ..change }).await?;
    let asked_for = versions.into_iter().zip(asked).filter(|(_, asked)| *asked);
    Ok(asked_for.map(|(version, _)| version).collect())
}
