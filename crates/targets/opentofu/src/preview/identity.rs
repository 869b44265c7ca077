//! Checks that the credentials belong to the pinned account, using the module's data sources.

use std::collections::BTreeMap;

use countersign_target::values::to_text;
use serde_json::Value;

/// Returns the first pinned entry whose value is different or missing, with the actual value.
pub(super) fn find_mismatch(
    pinned: &BTreeMap<String, String>,
    prior: &Value,
) -> Option<(String, Option<String>)> {
    let resources = super::projection::resources(prior);
    pinned.iter().find_map(|(entry, wanted)| {
        let (address, attribute) = entry.rsplit_once('.')?;
        let found = resources
            .iter()
            .find(|one| one.get("address").and_then(Value::as_str) == Some(address));
        let value = found.and_then(|one| one.get("values")?.get(attribute));
        let said = value.map(to_text);
        (said.as_ref() != Some(wanted)).then(|| (entry.clone(), said))
    })
}
