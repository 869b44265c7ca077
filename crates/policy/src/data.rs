//! Merges data files. Each is nested under its folder path, no two may set the same value, and an
//! override of a built-in setting must match its name and type.

use std::collections::BTreeMap;

use countersign_manifest::diagnostic::Problem;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Root of the settings: `data.settings`.
pub(super) const SETTINGS: &str = "settings";

/// One data file, with its content already nested under its folder path.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DataFile {
    /// `bundle/path`.
    pub(super) file: String,
    /// Whether it belongs to the built-in bundle.
    pub(super) builtin: bool,
    /// An object.
    pub(super) value: Value,
}

/// Wraps `value` in one object for each folder of `path`, as OPA roots the data of a folder.
pub(super) fn nest_under_folders(path: &str, value: Value) -> Value {
    let folders = path.split('/').rev().skip(1);
    folders.fold(value, |inner, folder| Value::Object(Map::from_iter([(folder.to_owned(), inner)])))
}

/// Merges all files into one data document.
pub(super) fn merge(files: &[DataFile]) -> Result<Value, Vec<Problem>> {
    let mut whole = Map::new();
    let mut problems = Vec::new();
    let settings: Option<Map<String, Value>> = files
        .iter()
        .find(|file| file.builtin)
        .and_then(|file| file.value.get(SETTINGS)?.as_object().cloned());
    let mut overridden = BTreeMap::new();
    for file in files {
        let mut value = file.value.clone();
        if let (Some(known), false) = (&settings, file.builtin)
            && let Some(set) = value.as_object_mut().and_then(|map| map.remove(SETTINGS))
        {
            override_settings(file, set, known, &mut overridden, &mut problems);
        }
        let at = &mut Vec::new();
        if let Value::Object(members) = value {
            deep_merge(&mut whole, members, file, at, &mut problems);
        }
    }
    if let Some(Value::Object(settings)) = whole.get_mut(SETTINGS) {
        settings.extend(overridden.into_iter().map(|(name, (value, _file))| (name, value)));
    }
    if problems.is_empty() { Ok(Value::Object(whole)) } else { Err(problems) }
}

fn override_settings<'f>(
    file: &'f DataFile,
    set: Value,
    known: &Map<String, Value>,
    overridden: &mut BTreeMap<String, (Value, &'f DataFile)>,
    problems: &mut Vec<Problem>,
) {
    let Value::Object(set) = set else {
        let message = format!("`{SETTINGS}` must be an object of settings by name");
        problems.push(Problem::in_file(&file.file, 0, message));
        return;
    };
    for (name, value) in set {
        let Some(default) = known.get(&name) else {
            let near = closest_name(&name, known.keys().map(String::as_str));
            let hint = match near {
                Some(near) => format!("did you mean `{near}`?"),
                None => "`settings` belongs to the built-in bundle; put data of your own rules \
                         beneath another name"
                    .to_owned(),
            };
            let message = format!("there is no setting `{name}`");
            problems.push(Problem::in_file(&file.file, 0, message).hint(hint));
            continue;
        };
        if let Some(wanted) = type_mismatch(default, &value) {
            let message = format!("setting `{name}` must be {wanted}");
            problems.push(Problem::in_file(&file.file, 0, message));
            continue;
        }
        if let Some((_, first)) = overridden.insert(name.clone(), (value, file)) {
            let message =
                format!("setting `{name}` is set by more than one file: also by {}", first.file);
            problems.push(Problem::in_file(&file.file, 0, message).hint("keep one of them"));
        }
    }
}

/// Describes the expected type if `value` does not match the type of `default`.
fn type_mismatch(default: &Value, value: &Value) -> Option<&'static str> {
    let texts = |list: &[Value]| list.iter().all(Value::is_string);
    let (right, name) = match default {
        Value::Null => (value.is_null(), "null"),
        Value::Bool(_) => (value.is_boolean(), "true or false"),
        // Thresholds are counts: a fraction or a negative number is a mistake.
        Value::Number(_) => (value.is_u64(), "a whole number, 0 or more"),
        Value::String(_) => (value.is_string(), "a string"),
        Value::Array(_) => (value.as_array().is_some_and(|list| texts(list)), "a list of strings"),
        Value::Object(_) => (value.is_object(), "an object"),
    };
    (!right).then_some(name)
}

/// Merges recursively. Setting a path twice is an error, even to the same value.
fn deep_merge(
    into: &mut Map<String, Value>,
    members: Map<String, Value>,
    file: &DataFile,
    at: &mut Vec<String>,
    problems: &mut Vec<Problem>,
) {
    for (name, value) in members {
        at.push(name.clone());
        match (into.get_mut(&name), value) {
            (None, value) => {
                into.insert(name, value);
            }
            (Some(Value::Object(old)), Value::Object(new)) => {
                deep_merge(old, new, file, at, problems)
            }
            (Some(_), _) => {
                let message = format!("data.{} is set by another file too", at.join("."));
                let hint = "set each value in only one file";
                problems.push(Problem::in_file(&file.file, 0, message).hint(hint));
            }
        }
        at.pop();
    }
}

/// The closest known name, if `name` is a plausible typo of it.
pub(super) fn closest_name<'a>(
    name: &str,
    known: impl Iterator<Item = &'a str>,
) -> Option<&'a str> {
    known
        .map(|known| (strsim::damerau_levenshtein(name, known), known))
        .filter(|(distance, _)| *distance <= 1 + name.chars().count() / 4)
        .min()
        .map(|(_, known)| known)
}
