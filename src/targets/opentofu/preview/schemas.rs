//! Uses provider schemas to classify resource types that no table lists.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::targets::opentofu::resource_types;

/// Returns the types that store data, each with the attributes that indicate it.
pub(super) fn stateful_types(
    schemas: &Value,
    kinds: &BTreeSet<&str>,
) -> BTreeMap<String, BTreeSet<String>> {
    let mut found = BTreeMap::new();
    let all = schemas.get("provider_schemas").and_then(Value::as_object).into_iter().flatten();
    for types in all.filter_map(|(_, provider)| provider.get("resource_schemas")) {
        for kind in kinds {
            let attributes = types.get(*kind).and_then(|one| one.pointer("/block/attributes"));
            let names = attributes.and_then(Value::as_object).into_iter().flatten();
            let told: BTreeSet<String> = names
                .filter(|(name, _)| resource_types::indicates_data(name))
                .map(|(name, _)| name.clone())
                .collect();
            if !told.is_empty() {
                found.insert((*kind).to_owned(), told);
            }
        }
    }
    found
}
