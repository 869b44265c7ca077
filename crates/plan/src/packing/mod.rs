//! Stores each object of a plan once. From `rules` 3 on, a member that follows from another is replaced
//! by one with a different name, so that no reader can take a packed plan for a plan of something else.
//!
//! | in | replaced | by |
//! |---|---|---|
//! | a change | `after` | `afterPatch`, a JSON patch of `before` |
//! | a change | `before`, `after` | `parsedFrom`, the position of the file whose texts they are |
//! | a file | `after` | `afterLines`, lines of `before` and new text |
//! | a file | `before`, `after` | `yamlOf`, the position of the change whose objects they are |
//! | an operation | `body` | `bodyOf`, the position of a change, and `bodyPatch`, a patch of its `after` |
//!
//! Everything is optional, and each position is used at most once. So the time and memory that it takes
//! to unpack a plan are linear in its size.

mod large_numbers;
mod line_delta;
mod object_patch;
mod pack;
mod schema;
pub(crate) mod unpack;
mod unpacked;

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_manifest::document::plan::{PACKED_RULES, PlanDocument};
use countersign_manifest::{Limits, read};
use countersign_verify::change::Change;
use serde_json::Value;
use thiserror::Error;

use crate::OpenError;
use crate::live_text::LiveVerdict;

pub use schema::add_packed_members;

const AFTER_PATCH: &str = "afterPatch";
const PARSED_FROM: &str = "parsedFrom";
const AFTER_LINES: &str = "afterLines";
const YAML_OF: &str = "yamlOf";
const BODY_OF: &str = "bodyOf";
const BODY_PATCH: &str = "bodyPatch";
const LARGE_NUMBERS: &str = "largeNumbers";
const LIVE_VERDICT: &str = "liveVerdict";

const CHANGES: &str = "/effect/changes";
const FILES: &str = "/effect/files";
const OPERATIONS: &str = "/proposal/operations";

/// A packed member from which nothing can be restored.
#[derive(Debug, Error)]
#[error("{at} in plan.json does not fit the rest of it")]
pub struct UnpackError {
    at: String,
}

impl UnpackError {
    fn new(list: &str, position: usize, member: &str) -> Self {
        Self { at: format!("{list}/{position}/{member}") }
    }
}

/// The bytes of a new plan. Raises its `rules` if it has a number that lower ones cannot hold.
pub(super) fn to_bytes(
    document: &mut PlanDocument,
    live_verdict: Option<&LiveVerdict>,
) -> Result<Vec<u8>, CanonicalError> {
    if document.rules < PACKED_RULES {
        match unpacked::to_bytes(document) {
            Err(CanonicalError::Integer { .. }) => document.rules = PACKED_RULES,
            written => return written,
        }
    }
    let mut stored = pack::pack(document)?;
    if let (Some(verdict), Some(members)) = (live_verdict, stored.as_object_mut()) {
        let verdict = serde_json::to_value(verdict).map_err(CanonicalError::Shape)?;
        members.insert(LIVE_VERDICT.to_owned(), verdict);
    }
    match canonical::value_to_bytes(&stored) {
        Err(CanonicalError::Integer { .. }) => {
            // Kubernetes reads what is beyond 64 bits as a float too. Stacks and modules keep all
            // digits, which the document has lost by now.
            large_numbers::quote(&mut stored, !document.effect.content.derives_facts());
            canonical::value_to_bytes(&stored)
        }
        written => written,
    }
}

/// Restores all members of a stored plan. Takes out its [`LiveVerdict`], which is no part of the document.
pub(super) fn unpack(stored: &mut Value) -> Result<Option<Value>, UnpackError> {
    if stored.get("rules").and_then(Value::as_u64) < Some(PACKED_RULES.into()) {
        return Ok(None);
    }
    large_numbers::restore(stored)?;
    unpack::unpack(stored)?;
    Ok(stored.as_object_mut().and_then(|members| members.remove(LIVE_VERDICT)))
}

/// The JSON of a `plan.json` with all members restored. Nothing else is checked, so this is for plans
/// that were verified earlier, or about which nothing is decided.
///
/// # Errors
/// It is not JSON, or cannot be unpacked.
pub fn read_unverified(bytes: &[u8]) -> Result<Value, OpenError> {
    if Change::is_meant(bytes) {
        let plan = crate::Plan::open(bytes.to_vec())?;
        return Ok(serde_json::to_value(plan.document()).map_err(CanonicalError::Shape)?);
    }
    let mut value = canonical::parse_strict(bytes)?;
    unpack(&mut value)?;
    Ok(value)
}

/// The only document in a text, or null if there is no text. Aliases may at most double its size.
fn parse_only_document(text: Option<&str>) -> Option<Value> {
    let Some(text) = text else { return Some(Value::Null) };
    let limits = Limits { max_bytes: text.len(), ..Limits::default() };
    let mut documents = read::documents(text, &limits).ok()?;
    let only = documents.pop().filter(|_| documents.is_empty())?;
    Some(only.value)
}

fn list_mut<'v>(document: &'v mut Value, pointer: &str) -> &'v mut [Value] {
    document.pointer_mut(pointer).and_then(Value::as_array_mut).map_or(&mut [], Vec::as_mut_slice)
}
