//! Writes a plan that is not packed. Canonical JSON is written from a copy, which would double the
//! memory of a large plan, so the changes are copied one at a time.

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::plan::PlanDocument;

/// In canonical order, only the API version comes before this text.
const START_OF_CHANGES: &str = r#""effect":{"changes":["#;

/// The same as [`canonical::to_bytes`]. The document stays as it is.
pub(super) fn to_bytes(document: &mut PlanDocument) -> Result<Vec<u8>, CanonicalError> {
    let changes = std::mem::take(&mut document.effect.changes);
    let written = write_with(document, &changes);
    document.effect.changes = changes;
    // An error must name its place in the whole document.
    written.map_or_else(|| canonical::to_bytes(document), Ok)
}

fn write_with(without_changes: &PlanDocument, changes: &[Change]) -> Option<Vec<u8>> {
    let frame = String::from_utf8(canonical::to_bytes(without_changes).ok()?).ok()?;
    let (head, tail) = frame.split_once(START_OF_CHANGES)?;
    let mut bytes = [head, START_OF_CHANGES].concat().into_bytes();
    for (position, change) in changes.iter().enumerate() {
        if position > 0 {
            bytes.push(b',');
        }
        // The limit on nesting counts the three levels above a change.
        let nested = canonical::to_jcs(&[[[change]]]).ok()?;
        bytes.extend_from_slice(nested.strip_prefix(b"[[[")?.strip_suffix(b"]]]")?);
    }
    bytes.extend_from_slice(tail.as_bytes());
    Some(bytes)
}
