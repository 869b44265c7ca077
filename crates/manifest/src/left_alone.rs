//! The markers that stand for free text which only a cluster has, and which a plan leaves alone.

use serde_json::Value;

use crate::document::json::all_strings;

/// What a plan has in place of live text.
pub const MARKER: &str = "(left alone)";

/// What a report of drift has in place of such a text, if somebody has written it since.
pub const EDITED_MARKER: &str = "(edited since)";

/// Whether any string in a value is [`MARKER`].
pub fn occurs_in(value: &Value) -> bool {
    all_strings(value).any(|text| text == MARKER)
}

/// Whether any string in a value is [`MARKER`] or [`EDITED_MARKER`].
pub(crate) fn has_any_marker(value: &Value) -> bool {
    all_strings(value).any(|text| text == MARKER || text == EDITED_MARKER)
}
