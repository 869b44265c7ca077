//! Recognizes the edits that only write out, or leave out, what the API server sets anyway.

use std::sync::LazyLock;

use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::image::Image;
use countersign_manifest::{Limits, read};
use serde_json::{Map, Value};

/// `defaults.yaml`, which documents its format.
static DEFAULTS: LazyLock<Value> = LazyLock::new(|| {
    // A test reads the table. Without it, every spelling would count as a change.
    let documents = read::documents(include_str!("defaults.yaml"), &Limits::default());
    documents.into_iter().flatten().next().map(|document| document.value).unwrap_or_default()
});

/// `after`, with each default written out or left out as it is in `before`. What still differs then
/// also differs on the API server. Returns `None` if that is `after` itself.
pub fn spell_like(resource: &ResourceRef, before: &Value, after: &Value) -> Option<Value> {
    if before.is_null() || after.is_null() {
        return None;
    }
    let defaults = DEFAULTS.get(format!("{}/{}", resource.group(), resource.kind))?;
    let mut respelled = after.clone();
    respell(defaults, before, &mut respelled);
    (respelled != *after).then_some(respelled)
}

// Recursion is bounded by the depth of the table.
fn respell(defaults: &Value, before: &Value, after: &mut Value) {
    match (defaults, before, after) {
        (Value::Array(defaults), Value::Array(old_items), Value::Array(new_items)) => {
            let Some(item_defaults) = defaults.first() else { return };
            for (position, new) in new_items.iter_mut().enumerate() {
                let old = match new.get("name") {
                    Some(name) => find_named(old_items, position, name),
                    None => old_items.get(position),
                };
                if let Some(old) = old {
                    respell(item_defaults, old, new);
                }
            }
        }
        (Value::Object(defaults), Value::Object(old), Value::Object(new)) => {
            for (name, default) in defaults {
                respell_member(name, default, old, new);
            }
            if defaults.contains_key("terminationMessagePath")
                && let Some(policy) = default_pull_policy(old)
                && default_pull_policy(new).as_ref() == Some(&policy)
            {
                respell_member("imagePullPolicy", &policy, old, new);
            }
        }
        _ => {}
    }
}

/// Prefers the item at the same position, because two mounts of one volume have the same name.
fn find_named<'v>(items: &'v [Value], position: usize, name: &Value) -> Option<&'v Value> {
    items.get(position).into_iter().chain(items).find(|item| item.get("name") == Some(name))
}

fn respell_member(
    name: &str,
    default: &Value,
    old: &Map<String, Value>,
    new: &mut Map<String, Value>,
) {
    if is_default(default, old.get(name)) && is_default(default, new.get(name)) {
        match old.get(name) {
            Some(spelling) => new.insert(name.to_owned(), spelling.clone()),
            None => new.remove(name),
        };
    } else if let (Some(old), Some(new)) = (old.get(name), new.get_mut(name)) {
        respell(default, old, new);
    }
}

/// Whether a field has the same effect as if it were absent.
fn is_default(default: &Value, field: Option<&Value>) -> bool {
    match (default, field) {
        (_, None | Some(Value::Null)) => true,
        (Value::Array(_), Some(Value::Array(items))) => items.is_empty(),
        (Value::Object(defaults), Some(Value::Object(members))) => {
            members.iter().all(|(name, member)| {
                defaults.get(name).is_some_and(|default| is_default(default, Some(member)))
            })
        }
        (_, Some(value)) => value == default,
    }
}

/// The only default that depends on another field: the image of the container.
fn default_pull_policy(container: &Map<String, Value>) -> Option<Value> {
    let image = Image::parse(container.get("image")?.as_str()?);
    let is_latest = image.tag == Some("latest") || image.version.is_none();
    Some(if is_latest { "Always" } else { "IfNotPresent" }.into())
}
