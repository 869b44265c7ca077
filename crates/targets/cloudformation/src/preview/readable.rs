//! Makes change set values readable and reproducible. Startup scripts are decoded, and a new
//! stack's ID, which differs in every preview, is replaced with the template's expression.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::ids::Pointer;
use countersign_manifest::document::stack::Stack;
use countersign_manifest::template::TemplateResolver;
use countersign_manifest::template::pointers::{enclosing_expression, locate_in_object};
use countersign_manifest::template::references::{as_intrinsic, references};
use serde_json::{Map, Value, json};

use super::changes::KNOWN_AFTER_APPLY;

/// Pseudo parameters that CloudFormation generates: the stack ID, and a nested stack's name.
pub(super) const GENERATED_PARAMETERS: [&str; 2] = ["AWS::StackId", "AWS::StackName"];
/// The name prefix of base64-encoded properties.
const BASE64_PROPERTY: &str = "UserData";

/// Normalizes one resource of a change set.
pub(super) struct ResourceNormalizer<'s> {
    pub(super) logical: &'s str,
    /// Whether the change set creates the stack.
    pub(super) new: bool,
    pub(super) stack: &'s Stack,
    /// Parameters whose values are secret.
    pub(super) secret: &'s BTreeSet<String>,
}

/// The resource from the change set, its raw template, and its resolved template.
type Side<'a> = (&'a mut Value, Option<&'a Value>, &'a TemplateResolver<'a>);

impl ResourceNormalizer<'_> {
    pub(super) fn normalize(&self, before: Side<'_>, after: Side<'_>) {
        decode(before.0);
        decode(after.0);
        let (object, Some(template), filled) = after else { return };
        let (Some(declared), Some(asked)) = (
            template.pointer(&format!("/Resources/{}", self.logical)),
            filled.resource(self.logical),
        ) else {
            return;
        };
        // The paths to rewrite, each with the masks of the supplied secrets that it uses.
        let mut places: BTreeMap<Pointer, Map<String, Value>> = BTreeMap::new();
        for one in references(declared) {
            let Some(at) = locate_in_object(object, &enclosing_expression(declared, &one.at))
            else {
                continue;
            };
            let script = at.segments().any(|name| name.starts_with(BASE64_PROPERTY));
            // An unchanged secret is represented by its name alone, any other by its mask.
            let kept = self
                .stack
                .parameters
                .get(&one.name)
                .is_some_and(|value| value.is_null() || (self.new && !value.is_string()));
            let later = object
                .pointer(at.as_str())
                .is_some_and(|value| value.to_string().contains(KNOWN_AFTER_APPLY));
            // A stack nested in a new one can also receive such an ID as a parameter.
            let unknown = self.stack.parameters.get(&one.name).is_some_and(Value::is_null);
            let own = self.new && (unknown || GENERATED_PARAMETERS.contains(&one.name.as_str()));
            // Masking the whole string would also hide the text around the secret, such as code.
            let text = self.secret.contains(&one.name)
                && asked
                    .pointer(at.as_str())
                    .and_then(as_intrinsic)
                    .is_some_and(|(name, _)| matches!(name, "Fn::Sub" | "Fn::Join"));
            let given =
                self.stack.parameters.get(&one.name).filter(|_| !kept).and_then(parameter_mask);
            if own || ((script || text) && (kept || later || given.is_some())) {
                let masks = places.entry(at).or_default();
                masks.extend(given.map(|mask| (one.name, mask)));
            }
        }
        let old = before.2.resource(self.logical);
        for (at, masks) in places {
            let Some(words) = asked.pointer(at.as_str()) else { continue };
            // A condition may have removed the reference.
            if references(words).is_empty() {
                continue;
            }
            if let Some(value) = object.pointer_mut(at.as_str()) {
                *value = with_masks(join_to_sub(words), masks);
            }
            let then = old.as_ref().and_then(|old| old.pointer(at.as_str()));
            if let (Some(value), Some(then)) = (before.0.pointer_mut(at.as_str()), then)
                && !references(then).is_empty()
            {
                *value = join_to_sub(then);
            }
        }
    }
}

/// Decodes base64 properties to their template form, `{"Fn::Base64": text}`.
fn decode(value: &mut Value) {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        Value::Array(items) => items.iter_mut().for_each(decode),
        Value::Object(members) => {
            for (name, inner) in members {
                match inner
                    .as_str()
                    .filter(|_| name.starts_with(BASE64_PROPERTY))
                    .and_then(decode_text)
                {
                    Some(text) => *inner = json!({"Fn::Base64": text}),
                    None => decode(inner),
                }
            }
        }
    }
}

/// Decodes base64 text; `None` if it is binary or not canonically encoded.
fn decode_text(encoded: &str) -> Option<String> {
    let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let odd = |c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t');
    (!text.is_empty() && !text.contains(odd)).then_some(text)
}

/// The mask of a supplied secret parameter.
fn parameter_mask(value: &Value) -> Option<Value> {
    let mask = value.pointer("/$secret/value").unwrap_or(value);
    countersign_manifest::mask::is_masked(mask).then(|| mask.clone())
}

/// Adds masks as the variables of an `Fn::Sub`.
fn with_masks(text: Value, masks: Map<String, Value>) -> Value {
    match as_intrinsic(&text) {
        _ if masks.is_empty() => text,
        Some(("Fn::Base64", inner)) => json!({"Fn::Base64": with_masks(inner.clone(), masks)}),
        Some(("Fn::Sub", Value::String(words))) => json!({"Fn::Sub": [words, masks]}),
        Some(_) | None => text,
    }
}

/// Rewrites an `Fn::Join` as an equivalent `Fn::Sub` with `${Name}` placeholders.
fn join_to_sub(value: &Value) -> Value {
    let Some((name, argument)) = as_intrinsic(value) else {
        return value.clone();
    };
    let parts = match (name, argument.as_array().map(Vec::as_slice)) {
        ("Fn::Base64", _) => return json!({"Fn::Base64": join_to_sub(argument)}),
        ("Fn::Join", Some([Value::String(between), Value::Array(parts)])) => {
            let texts: Option<Vec<String>> = parts.iter().map(sub_fragment).collect();
            texts.map(|texts| texts.join(&between.replace("${", "${!")))
        }
        _ => None,
    };
    parts.map_or_else(|| value.clone(), |text| json!({"Fn::Sub": text}))
}

fn sub_fragment(value: &Value) -> Option<String> {
    match (value, as_intrinsic(value)) {
        (Value::String(text), _) => Some(text.replace("${", "${!")),
        (_, Some(("Ref", Value::String(name)))) => Some(format!("${{{name}}}")),
        (_, Some(("Fn::GetAtt", Value::Array(names)))) => {
            let names: Option<Vec<&str>> = names.iter().map(Value::as_str).collect();
            Some(format!("${{{}}}", names?.join(".")))
        }
        (_, Some(("Fn::Sub", Value::String(text)))) => Some(text.clone()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_is_shown_as_its_text_and_nothing_else_is_decoded() {
        let mut value = json!({"UserData": "IyEvYmluL3NoCg==", "Name": "IyEvYmluL3NoCg==",
            "Deep": [{"UserData": "H4sIAAAA"}, {"UserData": "plain text"}]});
        decode(&mut value);
        assert_eq!(value["UserData"], json!({"Fn::Base64": "#!/bin/sh\n"}));
        assert_eq!(value["Name"], "IyEvYmluL3NoCg==");
        assert_eq!(value["Deep"], json!([{"UserData": "H4sIAAAA"}, {"UserData": "plain text"}]));
    }

    #[test]
    fn a_text_keeps_its_words_beside_the_mask_of_a_secret() {
        let masks = || Map::from_iter([("Pw".to_owned(), json!("hmac-sha256:1"))]);
        let text = || json!({"Fn::Sub": "run ${Pw}"});
        let wanted = json!({"Fn::Sub": ["run ${Pw}", {"Pw": "hmac-sha256:1"}]});
        assert_eq!(with_masks(text(), masks()), wanted);
        assert_eq!(
            with_masks(json!({"Fn::Base64": text()}), masks()),
            json!({"Fn::Base64": wanted})
        );
        assert_eq!(with_masks(text(), Map::new()), text());
    }

    #[test]
    fn a_joined_script_reads_as_one_text() {
        let value = json!({"Fn::Base64": {"Fn::Join": ["\n",
            ["#!/bin/sh", "echo ${HOME}", {"Ref": "Queue"}, {"Fn::GetAtt": ["Queue", "Arn"]}]]}});
        let text = "#!/bin/sh\necho ${!HOME}\n${Queue}\n${Queue.Arn}";
        assert_eq!(join_to_sub(&value), json!({"Fn::Base64": {"Fn::Sub": text}}));
    }
}
