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
        let value = resources.iter().find_map(|resource| value_at(resource, entry));
        let said = value.map(to_text);
        (said.as_ref() != Some(wanted)).then(|| (entry.clone(), said))
    })
}

/// `entry` is the address of a resource, and then the path of an attribute.
fn value_at<'r>(resource: &'r Value, entry: &str) -> Option<&'r Value> {
    let path = entry.strip_prefix(resource.get("address")?.as_str()?)?.strip_prefix('.')?;
    path.split('.').try_fold(resource.get("values")?, |value, name| value.get(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_entry_may_name_a_nested_attribute() {
        let prior = json!({"values": {"root_module": {"resources": [
            {"address": "data.a.b", "values": {"id": "1", "outputs": {"account": "2"}}},
        ]}}});
        let mismatch = |entry: &str, wanted: &str| {
            let pinned = BTreeMap::from([(entry.to_owned(), wanted.to_owned())]);
            find_mismatch(&pinned, &prior).map(|(_, said)| said)
        };
        assert_eq!(mismatch("data.a.b.id", "1"), None);
        assert_eq!(mismatch("data.a.b.outputs.account", "2"), None);
        assert_eq!(mismatch("data.a.b.outputs.account", "3"), Some(Some("2".to_owned())));
        assert_eq!(mismatch("data.a.bb.id", "1"), Some(None));
    }
}
