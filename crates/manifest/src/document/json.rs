//! Typed JSON lookups by pointer, and the walk over a whole value. A missing or wrongly typed value
//! yields a default, never an error.

use countersign_core::document::ids::Pointer;
use serde_json::Value;

/// Like [`Value::pointer`], but does not copy each segment if the pointer has no escapes, which is
/// the case in the classification rules.
pub fn at<'v>(value: &'v Value, pointer: &str) -> Option<&'v Value> {
    if pointer.contains('~') || !pointer.starts_with('/') {
        return value.pointer(pointer);
    }
    pointer.split('/').skip(1).try_fold(value, |value, segment| match value {
        Value::Object(members) => members.get(segment),
        Value::Array(_) => value.pointer(&format!("/{segment}")),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    })
}

/// The string at a pointer; empty if there is none.
pub fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    at(value, pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The integer at a pointer.
pub fn number(value: &Value, pointer: &str) -> Option<i64> {
    at(value, pointer).and_then(Value::as_i64)
}

/// Whether the value at a pointer is `true`.
pub fn is_true_at(value: &Value, pointer: &str) -> bool {
    at(value, pointer) == Some(&Value::Bool(true))
}

/// Like [`is_true_at`], but also accepts the string `"true"`, as templates do.
pub fn is_on(value: &Value, pointer: &str) -> bool {
    is_true_at(value, pointer) || text(value, pointer) == "true"
}

/// The items of the list at a pointer.
pub fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    at(value, pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The members of the object at a pointer.
pub fn members<'a>(
    value: &'a Value,
    pointer: &str,
) -> impl Iterator<Item = (&'a str, &'a Value)> + use<'a> {
    let map = at(value, pointer).and_then(Value::as_object);
    map.into_iter().flatten().map(|(key, value)| (key.as_str(), value))
}

/// The strings in the list at a pointer.
pub fn strings<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    list(value, pointer).iter().filter_map(Value::as_str)
}

/// A string without quotes, and any other value as JSON.
pub fn to_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A string, a number or a truth value as text; `None` for any other value.
pub fn scalar_to_string(value: &Value) -> Option<String> {
    (value.is_string() || value.is_number() || value.is_boolean()).then(|| to_text(value))
}

/// Whether a value is null or empty, such as `caBundle: ""` before a controller fills it in.
pub fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// The `name` of a list item, which is how Kubernetes tells most of them apart.
pub fn item_name(item: &Value) -> Option<&str> {
    item.get("name")?.as_str()
}

/// A value and all values in it, each before its own members or items.
pub fn walk(value: &Value) -> impl Iterator<Item = &Value> {
    let mut open = vec![value];
    std::iter::from_fn(move || {
        let next = open.pop()?;
        open.extend(next.as_array().into_iter().flatten().rev());
        open.extend(next.as_object().into_iter().flat_map(|members| members.values().rev()));
        Some(next)
    })
}

/// Like [`walk`], with the pointer of each value.
pub fn walk_with_pointers(value: &Value) -> impl Iterator<Item = (Pointer, &Value)> {
    let mut open = vec![(Pointer::default(), value)];
    std::iter::from_fn(move || {
        let (pointer, next) = open.pop()?;
        for (index, item) in list(next, "").iter().enumerate().rev() {
            open.push((pointer.join(&index.to_string()), item));
        }
        for (name, member) in next.as_object().into_iter().flatten().rev() {
            open.push((pointer.join(name), member));
        }
        Some((pointer, next))
    })
}

/// Calls `edit` for a value, and then for all that is in the edited value.
pub fn walk_mut(value: &mut Value, mut edit: impl FnMut(&mut Value)) {
    let mut open = vec![value];
    while let Some(next) = open.pop() {
        edit(next);
        if let Value::Array(items) = next {
            open.extend(items.iter_mut().rev());
        } else if let Value::Object(members) = next {
            open.extend(members.values_mut().rev());
        }
    }
}

/// A copy of a value without some of its fields. They go one after another, as in a JSON patch.
pub fn without(value: &Value, fields: &[Pointer]) -> Value {
    let mut rest = value.clone();
    for field in fields {
        let parent =
            field.as_str().rsplit_once('/').and_then(|(parent, _)| rest.pointer_mut(parent));
        match (parent, field.segments().last()) {
            (Some(Value::Object(members)), Some(name)) => _ = members.remove(&name),
            (Some(Value::Array(items)), Some(index)) => {
                if let Some(index) = index.parse().ok().filter(|index| *index < items.len()) {
                    items.remove(index);
                }
            }
            _ => {}
        }
    }
    rest
}

/// Every string in a value, at any depth.
pub fn all_strings(value: &Value) -> impl Iterator<Item = &str> {
    walk(value).filter_map(Value::as_str)
}

/// Like [`all_strings`], for editing.
pub fn strings_mut(value: &mut Value) -> Vec<&mut String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter_mut().flat_map(strings_mut).collect(),
        Value::Object(members) => members.values_mut().flat_map(strings_mut).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// All that is neither a list nor a map in a value, at any depth.
pub fn scalars(value: &Value) -> impl Iterator<Item = &Value> {
    walk(value).filter(|inner| !inner.is_array() && !inner.is_object())
}

/// The value with each string and each name of a member converted.
pub fn map_texts(value: &Value, convert: &mut dyn FnMut(&str) -> String) -> Value {
    match value {
        Value::String(text) => convert(text).into(),
        Value::Array(items) => items.iter().map(|item| map_texts(item, convert)).collect(),
        Value::Object(members) => members
            .iter()
            .map(|(name, member)| (convert(name), map_texts(member, convert)))
            .collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_walks_meet_the_same_values_in_the_order_of_the_document() {
        let mut value = json!({"a/b": ["one", {"c": "two"}], "d": "three"});
        assert_eq!(Vec::from_iter(all_strings(&value)), ["one", "two", "three"]);
        assert!(walk_with_pointers(&value).map(|(_, inner)| inner).eq(walk(&value)));
        for (pointer, inner) in walk_with_pointers(&value) {
            assert_eq!(value.pointer(pointer.as_str()), Some(inner));
        }
        let expected = Vec::from_iter(walk(&value).cloned());
        let mut met = Vec::new();
        walk_mut(&mut value, |inner| met.push(inner.clone()));
        assert_eq!(met, expected);
    }

    #[test]
    fn pointer_lookup_matches_serde_json() {
        let value = serde_json::json!({"a": {"": 1, "b": [{"c": 2}, null]}, "": 3, "a/b~c": 4});
        for pointer in [
            "",
            "/",
            "/a",
            "/a/",
            "/a/b/0/c",
            "/a/b/1",
            "/a/b/1/c",
            "/a/b/01",
            "/a/b/+1",
            "/a/b/-",
            "/a/b/2",
            "/a//",
            "/x/y",
            "a",
            "/a~1b~0c",
            "/a/b/0/c/d",
        ] {
            assert_eq!(at(&value, pointer), value.pointer(pointer), "{pointer}");
        }
    }

    #[test]
    fn a_removed_item_leaves_no_hole() {
        let fields = ["/args/1", "/args/5", "/name"].map(|field| field.parse().unwrap());
        let value = serde_json::json!({"args": ["a", "b"], "name": "web"});
        assert_eq!(super::without(&value, &fields), serde_json::json!({"args": ["a"]}));
    }
}
