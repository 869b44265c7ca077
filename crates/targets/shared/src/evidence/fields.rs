//! Lists the fields of the objects that a question is about. Free text stays out, because no detector
//! finds every secret in it.

use std::collections::BTreeMap;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::object::is_builtin;
use countersign_project::secrets::names::{self, Sensitivity};
use serde_json::Value;

use super::findings::fact_id;
use super::rank::has_word;
use super::{Fact, Question, Source, Topic};

/// How many objects are described because the text of the question has their name.
const MAX_MENTIONED: usize = 5;
const MAX_FIELDS: usize = 120;
const MAX_DEPTH: usize = 12;
/// Longer strings are not names or settings.
const MAX_VALUE_BYTES: usize = 200;
/// Members of an object that other facts describe, or that say nothing.
const SKIPPED: [&str; 5] = ["apiVersion", "kind", "metadata", "revision", "status"];
/// Strings below these members can be anything.
const FREE_TEXT: [&str; 13] = [
    "annotations",
    "args",
    "binaryData",
    "command",
    "config",
    "data",
    "env",
    "httpHeaders",
    "parameters",
    "stringData",
    "substitute",
    "values",
    "valuesObject",
];
/// These name something, wherever they are.
const REFERENCES: [&str; 2] = ["matchExpressions", "valueFrom"];

/// One fact for each object that `--about` selects, or whose name is in the question.
pub(super) fn of_objects_in_question(
    objects: &BTreeMap<ResourceId, Value>,
    question: &Question,
) -> Vec<Fact> {
    let text = question.text.to_lowercase();
    let is_asked_for = |id: &ResourceId| question.is_about(&id.kind, &id.namespace, &id.name);
    let asked = objects.iter().filter(|(id, _)| is_asked_for(id));
    let mentioned = objects.iter().filter(|(id, _)| {
        question.about.is_empty() && id.name.len() > 2 && has_word(&text, &id.name)
    });
    let mut facts = Vec::new();
    for (id, object) in asked.chain(mentioned.take(MAX_MENTIONED)) {
        let mut lister = Lister { is_custom: !is_builtin(&id.group), lines: Vec::new() };
        let members = object.as_object().into_iter().flatten();
        for (name, value) in members.filter(|(name, _)| !SKIPPED.contains(&name.as_str())) {
            lister.add(value, &mut vec![name.clone()]);
        }
        if !lister.lines.is_empty() && id.kind != "Secret" {
            let line = "its fields, without free text";
            facts.push(Fact {
                is_asked_for: is_asked_for(id),
                details: lister.lines,
                ..Fact::new(Topic::Slow, Source::Objects, format!("fields/{}", fact_id(id)), line)
            });
        }
    }
    facts
}

struct Lister {
    is_custom: bool,
    lines: Vec<String>,
}

impl Lister {
    fn add(&mut self, value: &Value, path: &mut Vec<String>) {
        if self.lines.len() >= MAX_FIELDS || path.len() > MAX_DEPTH {
            return;
        }
        let inner: Vec<(String, &Value)> = match value {
            Value::Object(members) => {
                members.iter().map(|(name, one)| (name.clone(), one)).collect()
            }
            Value::Array(items) => {
                items.iter().enumerate().map(|(index, one)| (index.to_string(), one)).collect()
            }
            Value::Null => Vec::new(),
            Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                if self.is_shown(value, path) {
                    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                    self.lines.push(format!("{} = {text}", path.join(".")));
                }
                Vec::new()
            }
        };
        for (name, one) in inner {
            path.push(name);
            self.add(one, path);
            path.pop();
        }
    }

    fn is_shown(&self, value: &Value, path: &[String]) -> bool {
        let is_below = |members: &[&str]| path.iter().any(|name| members.contains(&name.as_str()));
        let is_name = path.last().is_some_and(|name| name == "name" || name.ends_with("Name"));
        if value.is_boolean() || is_below(&REFERENCES) {
            return true;
        }
        // Kubernetes has no secret in such a field of its own kinds: `volumes.0.secret.secretName`.
        let may_be_secret = self.is_custom
            && !is_name
            && path.iter().any(|name| names::classify(name) > Sensitivity::Plain);
        let Some(text) = value.as_str() else { return !may_be_secret };
        // A query or a connection string can have a password.
        let is_setting = text.len() <= MAX_VALUE_BYTES && !text.contains(['\n', '?', ';', '=']);
        let is_variable_name = is_name && is_below(&["env"]);
        let is_custom_value = self.is_custom && path.last().is_some_and(|name| name == "value");
        is_setting
            && !may_be_secret
            && !is_custom_value
            && (is_variable_name || !is_below(&FREE_TEXT))
    }
}
