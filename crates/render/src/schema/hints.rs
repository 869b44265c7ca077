//! Words what is wrong with a field, and suggests what was meant.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::{members, text, to_text};
use countersign_manifest::nearest::nearest;
use serde_json::Value;

use super::UNKNOWN_FIELD;
use super::{Mismatch, builtin};

/// How many levels to search for the correct location of a misplaced field.
const MAX_SEARCH_DEPTH: usize = 6;
/// How many maps to search on each level.
const MAX_SEARCH_WIDTH: usize = 1000;
/// How many allowed values a hint lists.
const MAX_LISTED: usize = 12;

/// A field of an object.
pub(super) struct Field<'s> {
    /// The schema of the whole object.
    pub(super) schema: &'s Value,
    pub(super) kind: &'s str,
    pub(super) pointer: Pointer,
}

impl<'s> Field<'s> {
    pub(super) fn mismatch(&self, message: String, hint: impl Into<String>) -> Mismatch {
        Mismatch::new(self.pointer.clone(), message, hint)
    }

    pub(super) fn missing_member(&self, name: &str) -> Mismatch {
        let member = self.member(name);
        Mismatch::omission(member.pointer.clone(), "missing required field", member.explain())
    }

    /// Suggests the correct spelling or location of an unknown field.
    pub(super) fn unknown_member(&self, name: &str) -> Mismatch {
        let known = members(self.own_schema(), "/properties").map(|(known, _)| known);
        let near = nearest(name, known);
        let is_slip = near.is_some_and(|near| strsim::damerau_levenshtein(name, near) <= 2);
        let place = if is_slip { None } else { self.place_of(name) };
        let hint = match (place, near) {
            (Some(place), _) => format!("did you mean {}?", place.join(name)),
            (None, Some(near)) => format!("did you mean `{near}`?"),
            (None, None) => self.explain(),
        };
        Mismatch::new(self.pointer.join(name), UNKNOWN_FIELD, hint)
    }

    pub(super) fn not_allowed(&self, value: &Value, allowed: &[Value]) -> Mismatch {
        let mut allowed: Vec<String> = allowed.iter().map(to_text).collect();
        allowed.retain(|allowed| !allowed.is_empty());
        let hint = match nearest(&to_text(value), allowed.iter().map(String::as_str)) {
            Some(near) => format!("did you mean `{near}`?"),
            None => {
                let listed: Vec<&str> =
                    allowed.iter().take(MAX_LISTED).map(String::as_str).collect();
                format!("write one of {}", listed.join(", "))
            }
        };
        self.mismatch(format!("{} is not an allowed value", describe_value(value)), hint)
    }

    pub(super) fn wrong_format(&self, value: &Value, format: &str) -> Mismatch {
        match format {
            builtin::BASE64 => self.mismatch(
                "is not valid base64".to_owned(),
                r"encode it with `base64 <FILE | tr -d '\n'`",
            ),
            builtin::QUANTITY => self.mismatch(
                format!("{} is not a valid quantity", describe_value(value)),
                "write a number with a Kubernetes unit: `500m`, `512Mi`, `2G`",
            ),
            _ => self.must_be("a number, a name or a percentage", value),
        }
    }

    pub(super) fn wrong_type(&self, value: &Value) -> Mismatch {
        let schema = self.own_schema();
        let expected = match (text(schema, "/format"), text(schema, "/type")) {
            (builtin::QUANTITY, _) => "a quantity",
            (builtin::INTEGER_OR_NAME, _) => "a whole number or a string",
            (_, "string") => "a string",
            (_, "boolean") => "true or false",
            (_, "integer") => "a whole number",
            (_, "number") => "a number",
            (_, "array") => "a list",
            (_, "object") => "a map",
            _ => "of another type",
        };
        self.must_be(expected, value)
    }

    pub(super) fn explain(&self) -> String {
        let names = self.pointer.segments().filter(|segment| segment.parse::<usize>().is_err());
        let path: String = names.map(|name| format!(".{name}")).collect();
        format!("see `kubectl explain {}{path}`", self.kind.to_lowercase())
    }

    fn must_be(&self, expected: &str, value: &Value) -> Mismatch {
        let unquoted = value.as_str().filter(|text| {
            let read = serde_json::from_str::<Value>(text);
            read.is_ok_and(|read| !read.is_string() && !read.is_array() && !read.is_object())
        });
        let hint = match (expected, value, unquoted) {
            (_, _, Some(unquoted)) => format!("write {unquoted} without quotes"),
            // Do not echo the value: the source may spell it `yes`.
            ("a string", Value::Bool(_), _) => "quote it".to_owned(),
            ("a string", Value::Number(_), _) => format!("quote it: \"{value}\""),
            ("a list", ..) => "begin each item with `- `".to_owned(),
            _ => self.explain(),
        };
        self.mismatch(format!("must be {expected}, but is {}", describe_value(value)), hint)
    }

    fn member(&self, name: &str) -> Self {
        Self { pointer: self.pointer.join(name), ..*self }
    }

    fn own_schema(&self) -> &'s Value {
        self.schemas_above().pop().map_or(&Value::Null, |(_, schema)| schema)
    }

    /// The schema of each field from the root down to this one.
    fn schemas_above(&self) -> Vec<(Pointer, &'s Value)> {
        let (mut pointer, mut schema) = (Pointer::default(), self.resolve(self.schema));
        let mut chain = vec![(pointer.clone(), schema)];
        for segment in self.pointer.segments() {
            let declared = schema.get("properties").and_then(|known| known.get(&segment));
            let inner = declared.or(schema.get("items")).or(schema.get("additionalProperties"));
            schema = self.resolve(inner.unwrap_or(&Value::Null));
            pointer = pointer.join(&segment);
            chain.push((pointer.clone(), schema));
        }
        chain
    }

    fn resolve(&self, schema: &'s Value) -> &'s Value {
        let target = text(schema, "/$ref").strip_prefix('#');
        target.and_then(|target| self.schema.pointer(target)).unwrap_or(schema)
    }

    /// The nearest map above or below this one that has a field called `name`.
    fn place_of(&self, name: &str) -> Option<Pointer> {
        let has_it = |(_, schema): &&(Pointer, &Value)| {
            schema.get("properties").is_some_and(|known| known.get(name).is_some())
        };
        let mut above = self.schemas_above();
        let mut level = Vec::from_iter(above.pop());
        if let Some((pointer, _)) = above.iter().rev().find(has_it) {
            return Some(pointer.clone());
        }
        for _ in 0..MAX_SEARCH_DEPTH {
            level =
                level.iter().flat_map(|(pointer, schema)| self.maps_in(pointer, schema)).collect();
            // The references of a schema can multiply its fields at each level.
            level.truncate(MAX_SEARCH_WIDTH);
            if let Some((pointer, _)) = level.iter().find(has_it) {
                return Some(pointer.clone());
            }
        }
        None
    }

    /// The members of a map that have fields themselves. A list stands for its first item.
    fn maps_in(&self, pointer: &Pointer, schema: &'s Value) -> Vec<(Pointer, &'s Value)> {
        let inner =
            members(schema, "/properties").map(|(name, member)| match member.get("items") {
                Some(item) => (pointer.join(name).join("0"), self.resolve(item)),
                None => (pointer.join(name), self.resolve(member)),
            });
        inner.filter(|(_, member)| member.get("properties").is_some()).collect()
    }
}

/// Describes a value for a message, truncating long strings.
pub(super) fn describe_value(value: &Value) -> String {
    let short = |text: String| match text.chars().count() {
        // Once it is cut off, a secret is no longer recognized.
        _ if countersign_project::secrets::text::contains_secret(&text) => "(secret)".to_owned(),
        0..=40 => text,
        _ => text.chars().take(40).chain("...".chars()).collect(),
    };
    match value {
        Value::Null => "nothing".to_owned(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(_) => format!("the string {}", short(value.to_string())),
        Value::Array(_) => "a list".to_owned(),
        Value::Object(_) => "a map".to_owned(),
    }
}
