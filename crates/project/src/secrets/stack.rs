//! Locates a stack's secrets: properties meant for them, uses of `NoEcho` parameters, and strings
//! that look like secrets. Intake, masking and display all share this logic.
//!
//! Sources: the resource schemas of CloudFormation (names of the properties that take passwords,
//! keys and tokens); the Template Reference (`NoEcho`).

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::{ResourceRef, SECRET_REF_KEY};
use countersign_manifest::template::references::{as_intrinsic, references};
use countersign_manifest::template::resolve::is_mask;
use countersign_manifest::template::secrets::{
    SecretInputs, could_be_secret, no_echo_parameters, outermost,
};
use serde_json::{Map, Value};

use super::names::{Sensitivity, classify, is_secret};
use super::{Detector, Field};

/// The secrets that the templates of a stack declare, and those that names suggest.
#[derive(Clone, Debug)]
pub struct Secrets<'t> {
    inputs: SecretInputs<'t>,
    /// Names that the trusted configuration declares not secret.
    not_secret: &'t BTreeSet<String>,
}

impl<'t> Secrets<'t> {
    /// Reads the deployed and the new template, either of which may be null. Properties and
    /// variables named in `plain` are not treated as secrets.
    pub fn new(deployed: &'t Value, template: &'t Value, plain: &'t BTreeSet<String>) -> Self {
        let templates = [deployed, template];
        let parameters = templates.into_iter().flat_map(|one| secret_parameters(one, plain));
        let inputs = SecretInputs {
            templates,
            parameters: parameters.collect(),
            is_secret_attribute: |name| classify(name) >= Sensitivity::Likely,
        };
        Self { inputs, not_secret: plain }
    }

    /// Drops the parameters without `NoEcho` that a stored plan `shows`.
    #[must_use]
    pub fn except_guessed(mut self, shows: impl Fn(&str) -> bool) -> Self {
        let [deployed, template] = self.inputs.templates;
        let declared = SecretInputs::declared(deployed, template).parameters;
        self.inputs.parameters.retain(|name| declared.contains(name) || !shows(name));
        self
    }

    /// Also treats these parameters as secret, because a parent stack passes secrets to them.
    #[must_use]
    pub fn with_parameters(mut self, parameters: &BTreeSet<String>) -> Self {
        self.inputs.parameters.extend(parameters.iter().cloned());
        self
    }

    /// Parameters whose values are secret.
    pub fn parameters(&self) -> &BTreeSet<String> {
        &self.inputs.parameters
    }

    /// Whether a template value, such as an output, is derived from a secret.
    pub fn is_referenced_in(&self, value: &Value) -> bool {
        self.inputs.is_referenced_in(value)
    }

    /// The parameters of a nested stack that receive secret values from this one.
    pub fn passed_to(&self, logical: &str) -> BTreeSet<String> {
        let at = ["Resources", logical, "Properties", "Parameters"];
        let given =
            |template: &'t Value| at.iter().try_fold(template, |value, name| value.get(name));
        let given =
            self.inputs.templates.into_iter().filter_map(given).filter_map(Value::as_object);
        let secret = given.flatten().filter(|(_, value)| self.is_referenced_in(value));
        secret.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the paths of secrets in a change to a resource or to the stack itself. Each must be
    /// masked in full.
    pub fn in_change(&self, resource: &ResourceRef, object: &Value) -> BTreeSet<Pointer> {
        let mut found = self.inputs.in_change(resource, object);
        if resource.namespace.is_empty() {
            return found;
        }
        for (at, value) in find_by_name(object, self.not_secret) {
            collect_literals(value, &at, &mut |at| {
                found.insert(at);
            });
        }
        outermost(found)
    }

    /// Returns the paths of secrets in a template: literals in secret properties, and defaults of
    /// secret parameters.
    pub fn in_template(&self, template: &Value) -> BTreeSet<Pointer> {
        let mut found = self.inputs.in_template(template);
        let mut add = |at| {
            found.insert(at);
        };
        let root = Pointer::default();
        for (logical, resource) in resources(template) {
            let base = root.join("Resources").join(logical);
            for (at, value) in find_by_name(resource, self.not_secret) {
                let at = at.segments().fold(base.clone(), |at, segment| at.join(&segment));
                collect_literals(value, &at, &mut add);
                if let Some(("Fn::FindInMap", argument)) = as_intrinsic(value) {
                    let map = argument.get(0).and_then(Value::as_str).unwrap_or_default();
                    let at = root.join("Mappings").join(map);
                    if template.pointer(at.as_str()).is_some() {
                        add(at);
                    }
                }
            }
        }
        outermost(found)
    }

    /// The detector for the parts of strings.
    pub fn detector(&self) -> Detector<'t> {
        Detector::by_content(self.not_secret)
    }

    /// Whether the content of field `name` looks like a secret.
    pub fn looks_secret(&self, name: &str, text: &str) -> bool {
        !self.detector().find(&Field::at("", name), text).is_empty()
    }

    /// Adds the paths of the strings that have a secret in them to those of `whole` secrets.
    pub fn with_partial(&self, object: &Value, mut whole: BTreeSet<Pointer>) -> BTreeSet<Pointer> {
        self.detector().for_each_secret(&Field::ROOT, object, |field, _| {
            whole.extend(field.pointer().parse().ok())
        });
        outermost(whole)
    }

    /// The paths of all values of a template that are or contain a literal secret.
    pub fn literals(&self, template: &Value) -> BTreeSet<Pointer> {
        self.with_partial(template, self.in_template(template))
    }
}

/// Properties whose fields are never secret, regardless of their names.
const SETTINGS: [&str; 1] = ["TokenValidityUnits"];

fn secret_parameters(template: &Value, plain: &BTreeSet<String>) -> BTreeSet<String> {
    let declared = template.get("Parameters").and_then(Value::as_object);
    let marked = no_echo_parameters(template);
    let mut found = marked.clone();
    // A free text with the name of a password is one.
    let named = declared.into_iter().flatten().filter(|(name, one)| {
        let default = one.get("Default").filter(|default| *default != "");
        classify(name) == Sensitivity::Certain
            && !plain.contains(*name)
            && one.get("Type").is_some_and(|kind| kind == "String")
            && one.get("AllowedValues").is_none()
            && default.is_none_or(|default| is_secret(name, default))
    });
    found.extend(named.map(|(name, _)| name.clone()));
    // A parameter used as a password is secret even without `NoEcho`.
    let is_parameter = |name: &String| declared.is_some_and(|known| known.contains_key(name));
    for (_, resource) in resources(template) {
        for (_, value) in find_by_name(resource, plain) {
            let used = references(value).into_iter().map(|one| one.name);
            let used: Vec<String> = used.filter(is_parameter).collect();
            // If one of them is `NoEcho`, the others are assumed to be a user name or an address.
            if !used.iter().any(|name| marked.contains(name)) {
                found.extend(used.into_iter().filter(|name| !plain.contains(name)));
            }
        }
        for_each_string(resource, "", &mut |name, text| {
            let placed = password_placeholders(text).map(str::to_owned);
            found.extend(placed.filter(|one| is_parameter(one) && !plain.contains(name)));
        });
    }
    found
}

/// The names of the placeholders in `scheme://user:${Name}@host`.
fn password_placeholders(text: &str) -> impl Iterator<Item = &str> {
    text.split("://").skip(1).filter_map(|rest| {
        let authority = rest.split(|c: char| c.is_whitespace() || c == '/').next()?;
        Some(authority.rsplit_once("}@")?.0.rsplit_once(":${")?.1)
    })
}

fn resources(template: &Value) -> impl Iterator<Item = (&String, &Value)> {
    template.get("Resources").and_then(Value::as_object).into_iter().flatten()
}

/// Visits every string in a value with its name. The name is the field's, or `DB_URL` in
/// `{Name: DB_URL, Value: ...}`.
fn for_each_string<'v>(value: &'v Value, name: &'v str, each: &mut impl FnMut(&str, &'v str)) {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
        Value::String(text) => each(name, text),
        Value::Array(items) => items.iter().for_each(|item| for_each_string(item, name, each)),
        Value::Object(map) => {
            for (member, inner) in map {
                let own = match member.as_str() {
                    "Value" | "value" => pair_name(map).unwrap_or(member),
                    // A function's argument inherits the name of the enclosing field.
                    _ if as_intrinsic(value).is_some() => name,
                    _ => member,
                };
                for_each_string(inner, own, each);
            }
        }
    }
}

/// The name of a pair such as `{Name: DB_PASSWORD, Value: ...}`.
fn pair_name(map: &Map<String, Value>) -> Option<&str> {
    ["Name", "Key", "OptionName", "name", "key"].iter().find_map(|key| map.get(*key)?.as_str())
}

/// Returns the path and value of everything named like a secret: fields with such a name, and the
/// values of pairs such as `{Name: DB_PASSWORD, Value: ...}`.
fn find_by_name<'v>(object: &'v Value, plain: &BTreeSet<String>) -> Vec<(Pointer, &'v Value)> {
    fn walk<'v>(
        value: &'v Value,
        at: &Pointer,
        plain: &BTreeSet<String>,
        found: &mut Vec<(Pointer, &'v Value)>,
    ) {
        if let Some(map) = value.as_object() {
            let label = pair_name(map);
            // Other variable types hold only the name of a secret, which AWS looks up.
            let read = map.get("Type").is_none_or(|kind| kind == "PLAINTEXT");
            for (name, inner) in map.iter().filter(|(name, _)| !SETTINGS.contains(&name.as_str())) {
                let at = at.join(name);
                let secret = |name: &str| {
                    let all = inner.as_array().map_or(std::slice::from_ref(inner), Vec::as_slice);
                    !plain.contains(name) && all.iter().any(|one| is_secret(name, one))
                };
                let pair = ["Value", "value"].contains(&name.as_str())
                    && read
                    && label.is_some_and(secret);
                let one = |value: &Value| match value {
                    Value::Array(_) => false,
                    Value::Object(map) => {
                        map.contains_key(SECRET_REF_KEY) || as_intrinsic(value).is_some()
                    }
                    Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
                };
                let taken = one(inner) || inner.as_array().is_some_and(|list| list.iter().all(one));
                if taken && (pair || secret(name)) {
                    found.push((at, inner));
                } else {
                    walk(inner, &at, plain, found);
                }
            }
        }
        for (index, inner) in value.as_array().into_iter().flatten().enumerate() {
            walk(inner, &at.join(&index.to_string()), plain, found);
        }
    }
    let mut found = Vec::new();
    for part in ["Properties", "Metadata"] {
        if let Some(value) = object.get(part) {
            walk(value, &Pointer::default().join(part), plain, &mut found);
        }
    }
    found
}

/// Collects the literals in a value that is named like a secret. Functions that refer to something
/// else are skipped.
fn collect_literals(value: &Value, at: &Pointer, add: &mut impl FnMut(Pointer)) {
    match (as_intrinsic(value), value) {
        (Some(("Fn::If", branches)), _) => {
            for (index, branch) in branches.as_array().into_iter().flatten().enumerate().skip(1) {
                collect_literals(branch, &at.join("Fn::If").join(&index.to_string()), add);
            }
        }
        // This is how a plan represents a string with masked secrets in it.
        (Some(("Fn::Sub", Value::Array(parts))), _) if parts.get(1).is_some_and(has_masks) => {}
        (Some(("Ref" | "Fn::GetAtt" | "Fn::ImportValue" | "Fn::FindInMap", _)), _) => {}
        (Some(_), _) => {
            if references(value).is_empty() && !value.to_string().contains("{{resolve:") {
                add(at.clone());
            }
        }
        (None, Value::Array(items)) => {
            for (index, item) in items.iter().enumerate() {
                collect_literals(item, &at.join(&index.to_string()), add);
            }
        }
        (None, Value::Object(map)) if !map.contains_key(SECRET_REF_KEY) => {
            for (name, inner) in map {
                collect_literals(inner, &at.join(name), add);
            }
        }
        (None, value) => {
            if could_be_secret(value) {
                add(at.clone());
            }
        }
    }
}

/// Whether all values of an object are masks.
fn has_masks(values: &Value) -> bool {
    let values = values.as_object().filter(|values| !values.is_empty());
    values.is_some_and(|values| values.values().all(is_mask))
}
