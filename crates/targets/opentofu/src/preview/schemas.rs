//! Uses provider schemas to classify resource types that no table lists.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_project::files::{self, Mode};
use countersign_target::values::entries;
use serde_json::Value;

/// The attribute names of each resource type.
pub(super) type Attributes = BTreeMap<String, BTreeSet<String>>;

pub(super) fn attribute_names(schemas: &Value) -> Attributes {
    let all = entries(schemas, "provider_schemas");
    let types = all.filter_map(|(_, provider)| provider.get("resource_schemas")?.as_object());
    let names = |(kind, schema): (&String, &Value)| {
        let attributes = schema.pointer("/block/attributes").and_then(Value::as_object);
        (kind.clone(), attributes.into_iter().flat_map(|all| all.keys().cloned()).collect())
    };
    types.flatten().map(names).collect_map()
}

/// The lock file has the checksums of the providers, and so identifies their schemas.
fn cache_name(lock_file: &str) -> String {
    format!("schemas-{}.json", Digest::of(lock_file.as_bytes()))
}

pub(super) fn read_cache(folder: &Path, lock_file: &str) -> Option<Attributes> {
    serde_json::from_slice(&files::read_path(&folder.join(cache_name(lock_file)), 64 << 20).ok()?)
        .ok()
}

pub(super) fn write_cache(folder: &Path, lock_file: &str, attributes: &Attributes) {
    if let (Ok(folder), Ok(bytes)) = (files::open_folder(folder), serde_json::to_vec(attributes)) {
        let _only_slower_without = folder.replace(&cache_name(lock_file), &bytes, Mode::Private);
    }
}
