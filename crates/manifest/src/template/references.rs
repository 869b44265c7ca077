//! Finds the references in a template: `Ref`, `Fn::GetAtt` and `Fn::Sub`.
//!
//! Source: AWS CloudFormation Template Reference, intrinsic functions.

use countersign_core::document::ids::Pointer;
use serde_json::Value;

/// A reference to a resource or parameter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reference {
    /// The location of the function call.
    pub at: Pointer,
    /// `Ref`, `GetAtt` or `Sub`.
    pub by: &'static str,
    /// A resource, a parameter, or a pseudo parameter such as `AWS::Region`.
    pub name: String,
    /// The attribute; empty for a plain reference.
    pub attribute: String,
}

/// If a value calls an intrinsic function such as `Ref`, returns its name and argument.
pub fn as_intrinsic(value: &Value) -> Option<(&str, &Value)> {
    let map = value.as_object().filter(|map| map.len() == 1)?;
    let (name, argument) = map.iter().next()?;
    (name == "Ref" || name.starts_with("Fn::")).then_some((name.as_str(), argument))
}

/// Returns every reference in a value, in traversal order.
pub fn references(value: &Value) -> Vec<Reference> {
    let mut found = Vec::new();
    visit(value, &Pointer::default(), &mut found);
    found
}

fn visit(value: &Value, at: &Pointer, found: &mut Vec<Reference>) {
    if let Some((name, argument)) = as_intrinsic(value) {
        let mut add = |by, text: &str| {
            let (name, attribute) = match by {
                "Ref" => (text, ""),
                _ => text.split_once('.').unwrap_or((text, "")),
            };
            let (name, attribute) = (name.to_owned(), attribute.to_owned());
            found.push(Reference { at: at.clone(), by, name, attribute });
        };
        match (name, argument) {
            ("Ref", Value::String(text)) => return add("Ref", text),
            ("Fn::GetAtt", Value::String(text)) => return add("GetAtt", text),
            ("Fn::GetAtt", Value::Array(parts)) => {
                let whole: Vec<_> = parts.iter().filter_map(Value::as_str).collect();
                add("GetAtt", &whole.join("."));
            }
            ("Fn::Sub", Value::String(text)) => {
                placeholders(text).into_iter().for_each(|name| add("Sub", name));
                return;
            }
            ("Fn::Sub", Value::Array(parts)) => {
                let own = parts.get(1).and_then(Value::as_object);
                let text = parts.first().and_then(Value::as_str).unwrap_or_default();
                for name in placeholders(text) {
                    if own.is_none_or(|own| !own.contains_key(name)) {
                        add("Sub", name);
                    }
                }
            }
            _ => {}
        }
    }
    if let Some(map) = value.as_object() {
        for (name, inner) in map {
            visit(inner, &at.join(name), found);
        }
    }
    for (index, inner) in value.as_array().into_iter().flatten().enumerate() {
        visit(inner, &at.join(&index.to_string()), found);
    }
}

/// The names in a string's `${...}` placeholders, skipping escapes such as `${!this}`.
pub fn placeholders(text: &str) -> Vec<&str> {
    let after = text.split("${").skip(1);
    let inner = after.filter_map(|rest| rest.split_once('}').map(|(name, _)| name.trim()));
    inner.filter(|name| !name.is_empty() && !name.starts_with('!')).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn references_are_found_in_every_spelling() {
        for (value, wanted) in [
            (json!({"Ref": "Queue"}), vec!["Ref Queue."]),
            (json!({"Fn::GetAtt": "Queue.Arn"}), vec!["GetAtt Queue.Arn"]),
            (json!({"Fn::GetAtt": ["Child", "Outputs.Url"]}), vec!["GetAtt Child.Outputs.Url"]),
            (
                json!({"Fn::GetAtt": ["Queue", {"Ref": "Which"}]}),
                vec!["GetAtt Queue.", "Ref Which."],
            ),
            (
                json!({"Fn::Sub": "a-${Queue}-${Queue.Arn}-${!Not}"}),
                vec!["Sub Queue.", "Sub Queue.Arn"],
            ),
            (
                json!({"Fn::Sub": ["${Own}-${Queue}", {"Own": {"Ref": "Topic"}}]}),
                vec!["Sub Queue.", "Ref Topic."],
            ),
            (json!({"a": [{"Fn::If": ["Is", {"Ref": "Queue"}, "x"]}]}), vec!["Ref Queue."]),
            (json!({"Ref": "Queue", "Other": 1}), vec![]),
        ] {
            let found = references(&value).into_iter();
            let found: Vec<_> =
                found.map(|one| format!("{} {}.{}", one.by, one.name, one.attribute)).collect();
            assert_eq!(found, wanted, "{value}");
        }
    }
}
