//! Validates built-in kinds against their schemas as the API server does: field names, types and
//! required fields. Unknown kinds and versions are skipped.

pub mod kind_names;
pub mod plan;
pub mod pods;
pub mod strategic;
mod types;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::text;
use countersign_manifest::nearest::nearest;
use serde_json::Value;

use self::types::{FieldType, ObjectType};

/// The maximum number of mismatches reported per object.
const MAX_MISMATCHES: usize = 100;
/// How many levels to search for the correct location of a misplaced field.
const MAX_SEARCH_DEPTH: usize = 6;

const MISSING: &str = "missing required field";

/// A schema violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The offending field.
    pub pointer: Pointer,
    /// What is wrong.
    pub message: String,
    /// How to fix it.
    pub hint: String,
}

/// Finds the schema violations in an object.
pub fn mismatches(object: &Value) -> Vec<Mismatch> {
    // `sops` adds its own field and replaces values of any type with strings.
    let encrypted = object.get("sops").is_some_and(Value::is_object);
    match ObjectType::of_kind(text(object, "/apiVersion"), text(object, "/kind")) {
        Some(kind) if !encrypted => {
            let name = text(object, "/kind").to_lowercase();
            let mut check = SchemaChecker { kind: name, ..SchemaChecker::default() };
            check.check_value(FieldType::Object(kind), object);
            check.found
        }
        _ => Vec::new(),
    }
}

/// Whether an object's kind has a schema here.
pub fn is_known(object: &Value) -> bool {
    ObjectType::of_kind(text(object, "/apiVersion"), text(object, "/kind")).is_some()
}

/// Whether an object lacks a field that its kind requires.
pub fn lacks_required(object: &Value) -> bool {
    mismatches(object).iter().any(|one| one.message == MISSING)
        || !pods::introduced(&Value::Null, object).is_empty()
}

/// The mismatches that a change introduces. Existing ones are not held against it.
pub fn introduced(before: &Value, after: &Value) -> Vec<Mismatch> {
    let mut found = mismatches(after);
    if found.is_empty() || before.is_null() {
        return found;
    }
    let mut known: BTreeMap<(String, String), usize> = BTreeMap::new();
    for mismatch in mismatches(before) {
        *known.entry(mismatch.stable_key()).or_default() += 1;
    }
    found.retain(|mismatch| match known.get_mut(&mismatch.stable_key()) {
        Some(left) if *left > 0 => {
            *left -= 1;
            false
        }
        _ => true,
    });
    found
}

impl Mismatch {
    /// Identifies a mismatch without list indexes, since items can move.
    fn stable_key(&self) -> (String, String) {
        let names = |segment: &String| segment.parse::<usize>().is_err();
        let names: Vec<_> = self.pointer.segments().filter(names).collect();
        (names.join("/"), self.message.clone())
    }
}

#[derive(Default)]
struct SchemaChecker {
    /// The kind in lower case, for `kubectl explain` hints.
    kind: String,
    path: Vec<String>,
    /// The enclosing types, each with the length of its path.
    ancestors: Vec<(ObjectType, usize)>,
    found: Vec<Mismatch>,
}

impl SchemaChecker {
    fn pointer(&self) -> Pointer {
        self.path.iter().fold(Pointer::default(), |pointer, segment| pointer.join(segment))
    }

    fn report(&mut self, message: impl Into<String>, hint: impl Into<String>) {
        if self.found.len() < MAX_MISMATCHES {
            let (pointer, message, hint) = (self.pointer(), message.into(), hint.into());
            self.found.push(Mismatch { pointer, message, hint });
        }
    }

    fn check_value(&mut self, form: FieldType, value: &Value) {
        // The API server treats null as an absent field.
        if value.is_null() || is_placeholder(value) {
            return;
        }
        match (form, value) {
            (FieldType::Any, _)
            | (FieldType::Text, Value::String(_))
            | (FieldType::Bool, Value::Bool(_))
            | (FieldType::Number | FieldType::Quantity, Value::Number(_)) => {}
            (FieldType::OneOf(values), Value::String(text)) => self.check_enum(values, text),
            (FieldType::Integer(least, most), Value::Number(number)) => match as_integer(number) {
                Some(number) if (least..=most).contains(&number) => {}
                Some(_) => self.report(format!("{number} is too large"), "write a smaller number"),
                None => self.report_wrong_type("a whole number", value),
            },
            (FieldType::Base64, Value::String(text)) => {
                let plain: String = text.chars().filter(|c| !matches!(c, '\r' | '\n')).collect();
                if STANDARD.decode(plain).is_err() {
                    self.report(
                        "is not valid base64",
                        r"encode it with `base64 <FILE | tr -d '\n'`",
                    );
                }
            }
            (FieldType::Quantity, Value::String(text)) => {
                if !is_quantity(text) {
                    let hint = "write a number with a Kubernetes unit: `500m`, `512Mi`, `2G`";
                    self.report(format!("{} is not a valid quantity", describe_value(value)), hint);
                }
            }
            (FieldType::IntegerOrText, Value::Number(number)) if as_integer(number).is_some() => {}
            (FieldType::IntegerOrText, Value::String(text)) => {
                // A quoted number would be parsed as a name or a percentage, but is neither.
                if !text.is_empty() && text.bytes().all(|c| c.is_ascii_digit()) {
                    self.report_wrong_type("a number, a name or a percentage", value);
                }
            }
            (FieldType::List(inner), Value::Array(items)) => {
                let form = FieldType::parse(inner);
                for (index, item) in items.iter().enumerate() {
                    self.check_child(index.to_string(), form, item);
                }
            }
            (FieldType::Map(inner), Value::Object(members)) => {
                let form = FieldType::parse(inner);
                for (name, value) in members {
                    self.check_child(name.clone(), form, value);
                }
            }
            (FieldType::Object(object), Value::Object(members)) => {
                self.check_members(object, members)
            }
            _ => self.report_wrong_type(describe_type(form), value),
        }
    }

    fn check_child(&mut self, segment: String, form: FieldType, value: &Value) {
        self.path.push(segment);
        self.check_value(form, value);
        self.path.pop();
    }

    fn check_members(&mut self, object: ObjectType, members: &serde_json::Map<String, Value>) {
        self.ancestors.push((object, self.path.len()));
        for (name, value) in members {
            match object.member(name) {
                Some(member) => {
                    self.check_child(name.clone(), FieldType::parse(member.form), value)
                }
                None => {
                    let hint = self.unknown_field_hint(object, name);
                    self.path.push(name.clone());
                    self.report("unknown field", hint);
                    self.path.pop();
                }
            }
        }
        let missing = |name| members.get(name).is_none_or(Value::is_null);
        for member in object.members().filter(|member| member.required && missing(member.name)) {
            self.path.push(member.name.to_owned());
            self.report(MISSING, self.explain_hint());
            self.path.pop();
        }
        self.ancestors.pop();
    }

    fn check_enum(&mut self, values: &str, text: &str) {
        let mut known = values.split('|');
        if text.is_empty() || known.any(|value| value == text) {
            return;
        }
        let known = || values.split('|').filter(|value| !value.is_empty());
        let hint = match nearest(text, known()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("write one of {}", known().take(12).collect::<Vec<_>>().join(", ")),
        };
        self.report(format!("{} is not an allowed value", describe_value(&text.into())), hint);
    }

    fn report_wrong_type(&mut self, expected: &str, value: &Value) {
        let unquoted = value.as_str().filter(|text| {
            let read = serde_json::from_str::<Value>(text);
            read.is_ok_and(|read| !read.is_string() && !read.is_array() && !read.is_object())
        });
        let hint = match (expected, value) {
            (_, Value::String(_)) if unquoted.is_some() => {
                format!("write {} without quotes", unquoted.unwrap_or_default())
            }
            // Do not echo the value: the source may spell it `yes`.
            ("a string", Value::Bool(_)) => "quote it".to_owned(),
            ("a string", Value::Number(_)) => format!("quote it: \"{value}\""),
            ("a list", _) => "begin each item with `- `".to_owned(),
            _ => self.explain_hint(),
        };
        self.report(format!("must be {expected}, but is {}", describe_value(value)), hint);
    }

    /// Suggests the correct spelling or location of an unknown field.
    fn unknown_field_hint(&self, object: ObjectType, name: &str) -> String {
        let near = nearest(name, object.members().map(|member| member.name));
        let slip = near.filter(|near| strsim::damerau_levenshtein(name, near) <= 2);
        if let Some(near) = slip {
            return format!("did you mean `{near}`?");
        }
        let outside =
            self.ancestors.iter().rev().skip(1).find(|(outer, _)| outer.member(name).is_some());
        let inside = || find_nested_field(object, name, MAX_SEARCH_DEPTH);
        let path: Option<Vec<String>> = match outside {
            Some((_, length)) => Some(self.path.iter().take(*length).cloned().collect()),
            None => inside().map(|path| self.path.iter().cloned().chain(path).collect()),
        };
        match path {
            Some(path) => {
                let path: String = path.iter().map(|segment| format!("/{segment}")).collect();
                format!("did you mean {path}/{name}?")
            }
            None => {
                near.map_or_else(|| self.explain_hint(), |near| format!("did you mean `{near}`?"))
            }
        }
    }

    fn explain_hint(&self) -> String {
        let names = self.path.iter().filter(|segment| segment.parse::<usize>().is_err());
        let path: String = names.map(|name| format!(".{name}")).collect();
        format!("see `kubectl explain {}{path}`", self.kind)
    }
}

/// The path to the nearest nested type that has a field called `name`.
fn find_nested_field(object: ObjectType, name: &str, depth: usize) -> Option<Vec<String>> {
    (1..=depth).find_map(|depth| find_field_at_depth(object, name, depth))
}

fn find_field_at_depth(object: ObjectType, name: &str, depth: usize) -> Option<Vec<String>> {
    object.members().find_map(|member| {
        let mut form = FieldType::parse(member.form);
        let mut item = None;
        if let FieldType::List(inner) = form {
            (form, item) = (FieldType::parse(inner), Some("0".to_owned()));
        }
        let FieldType::Object(inner) = form else { return None };
        let path = [Some(member.name.to_owned()), item].into_iter().flatten();
        match depth {
            1 => inner.member(name).map(|_| path.collect()),
            _ => find_field_at_depth(inner, name, depth - 1).map(|rest| path.chain(rest).collect()),
        }
    })
}

/// Whether another tool replaces the value before it reaches the API server: Flux, envsubst, Helm,
/// the Argo CD Vault plugin or `sops`.
fn is_placeholder(value: &Value) -> bool {
    let marks = ["${", "$(", "{{", "<path:", "ENC["];
    value.as_str().is_some_and(|text| marks.iter().any(|mark| text.contains(mark)))
}

fn as_integer(number: &serde_json::Number) -> Option<i64> {
    let integral = |float: f64| float.fract() == 0.0 && float.abs() < 9e15;
    number.as_i64().or_else(|| number.as_f64().filter(|float| integral(*float)).map(|f| f as i64))
}

fn describe_type(form: FieldType) -> &'static str {
    match form {
        FieldType::Any => "anything",
        FieldType::Text | FieldType::OneOf(_) | FieldType::Base64 => "a string",
        FieldType::Bool => "true or false",
        FieldType::Integer(..) => "a whole number",
        FieldType::Number => "a number",
        FieldType::Quantity => "a quantity",
        FieldType::IntegerOrText => "a whole number or a string",
        FieldType::List(_) => "a list",
        FieldType::Map(_) | FieldType::Object(_) => "a map",
    }
}

/// Describes a value for a message, truncating long strings.
fn describe_value(value: &Value) -> String {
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

/// Source: apimachinery, `resource.ParseQuantity`.
fn is_quantity(text: &str) -> bool {
    let text = text.trim();
    let text = text.strip_prefix(['+', '-']).unwrap_or(text);
    let number = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(number);
    let digits = number.bytes().any(|c| c.is_ascii_digit()) && number.matches('.').count() <= 1;
    let exponent = unit.strip_prefix(['e', 'E']).is_some_and(|e| e.parse::<i32>().is_ok());
    let units =
        ["", "n", "u", "m", "k", "M", "G", "T", "P", "E", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
    digits && (exponent || units.contains(&unit))
}
