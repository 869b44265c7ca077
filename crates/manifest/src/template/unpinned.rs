//! Finds template parts that resolve only at deploy time. Macros and external templates are
//! rejected, because an approver could not know what would run. Unversioned dynamic references are
//! returned so that they can be flagged.
//!
//! Sources: AWS CloudFormation User Guide, macros, modules, dynamic references.

use crate::document::json::all_strings;
use std::collections::BTreeSet;
use std::fmt;

use countersign_core::document::ids::Pointer;
use serde_json::Value;

/// The capability that lets a macro run while a stack is planned.
pub const AUTO_EXPAND: &str = "CAPABILITY_AUTO_EXPAND";
/// The hint for a template that uses a macro.
const MACRO_HINT: &str = "acknowledge CAPABILITY_AUTO_EXPAND (`--capabilities`): the macro runs while planning, and the plan contains its output";

/// A template part that resolves only at deploy time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unpinned {
    /// Its location in the template.
    pub at: Pointer,
    /// What it is.
    pub what: String,
    /// What to write instead.
    pub instead: &'static str,
}

impl Unpinned {
    /// Whether CloudFormation can expand it during planning.
    pub fn is_macro(&self) -> bool {
        self.instead == MACRO_HINT
    }
}

impl fmt::Display for Unpinned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in the template: {}", self.at, self.what)
    }
}

/// Returns all parts of a template that resolve only at deploy time, in traversal order.
pub fn find_unpinned(template: &Value) -> Vec<Unpinned> {
    let mut found = Vec::new();
    let root = Pointer::default();
    if template.get("Transform").is_some_and(|value| !value.is_null()) {
        found.push(Unpinned {
            at: root.join("Transform"),
            what: "a macro rewrites the template when it is applied".to_owned(),
            instead: MACRO_HINT,
        });
    }
    visit(template, &root, &mut found);
    found
}

/// Whether macros rewrite a template.
pub fn has_macros(template: &Value) -> bool {
    find_unpinned(template).iter().any(Unpinned::is_macro)
}

/// Returns the dynamic references without a version, such as `ssm:/shop/size`, which resolve to
/// whatever is current at deploy time.
pub fn unversioned_references(value: &Value) -> BTreeSet<&str> {
    all_strings(value).flat_map(dynamic_references).filter(|name| !is_pinned(name)).collect()
}

/// The contents of a string's dynamic references, such as `ssm:/shop/size`.
pub fn dynamic_references(text: &str) -> impl Iterator<Item = &str> {
    text.split("{{resolve:").skip(1).filter_map(|rest| rest.split("}}").next())
}

fn visit(value: &Value, at: &Pointer, found: &mut Vec<Unpinned>) {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                visit(item, &at.join(&index.to_string()), found);
            }
        }
        Value::Object(map) => {
            for (name, inner) in map {
                let at = at.join(name);
                if let Some((what, instead)) = describe_unpinned(name, inner) {
                    found.push(Unpinned { at: at.clone(), what, instead });
                }
                visit(inner, &at, found);
            }
        }
    }
}

/// Returns a description and a hint if a field's name or type makes it unpinned.
fn describe_unpinned(name: &str, value: &Value) -> Option<(String, &'static str)> {
    if name == "Fn::Transform" {
        let what = "a macro rewrites this part when it is applied".to_owned();
        return Some((what, MACRO_HINT));
    }
    if name.starts_with("Fn::ForEach") {
        let what = "a loop, which a macro of the service unrolls when it is applied".to_owned();
        return Some((what, MACRO_HINT));
    }
    let kind = value.get("Type").and_then(Value::as_str)?;
    let elsewhere = value.pointer("/Properties/TemplateURL").is_some();
    if kind == "AWS::CloudFormation::StackSet" && elsewhere {
        let what = "a StackSet with an external template".to_owned();
        return Some((what, "write it as `TemplateBody`"));
    }
    if kind.ends_with("::MODULE") {
        let what = format!("{kind} is a module whose definition is stored in the account");
        return Some((what, "declare its resources directly"));
    }
    None
}

/// Whether a dynamic reference (`ssm:NAME:3`) gives the same value each time.
fn is_pinned(reference: &str) -> bool {
    let (service, rest) = reference.split_once(':').unwrap_or((reference, ""));
    // The name itself may be an ARN, which has six colons in front of its last part.
    let parts: Vec<&str> = rest.split(':').collect();
    let name = if parts.first() == Some(&"arn") { 7 } else { 1 };
    let after = parts.get(name..).unwrap_or_default();
    match service {
        "ssm" | "ssm-secure" => {
            let name = if parts.first() == Some(&"arn") { 6 } else { 1 };
            let version = parts.get(name).copied().unwrap_or_default();
            !version.is_empty() && version.bytes().all(|c| c.is_ascii_digit())
        }
        // The parts are SecretString, key, stage and version. A stage can move to a new version.
        "secretsmanager" => after.get(3).is_some_and(|version| !version.is_empty()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_that_is_looked_up_needs_a_version() {
        for (reference, pinned) in [
            ("ssm:/shop/size:3", true),
            ("ssm:/shop/size", false),
            ("ssm:/shop/size:latest", false),
            ("ssm-secure:/shop/password:1", true),
            ("ssm-secure:/shop/password", false),
            ("ssm:arn:aws:ssm:eu-west-1:111111111111:parameter/size:3", true),
            ("ssm:arn:aws:ssm:eu-west-1:111111111111:parameter/size", false),
            ("secretsmanager:db:SecretString:password::8f1c", true),
            ("secretsmanager:db:SecretString:password:AWSCURRENT", false),
            ("secretsmanager:db", false),
            (
                "secretsmanager:arn:aws:secretsmanager:eu-west-1:1:secret:db-x:SecretString:p::8f",
                true,
            ),
            ("secretsmanager:arn:aws:secretsmanager:eu-west-1:1:secret:db-x:SecretString:p", false),
            ("other:x:1", false),
        ] {
            assert_eq!(is_pinned(reference), pinned, "{reference}");
            let template = json!({"Resources": {"A": {"Properties": {"B": format!("x-{{{{resolve:{reference}}}}}")}}}});
            assert_eq!(unversioned_references(&template).is_empty(), pinned, "{reference}");
            assert_eq!(find_unpinned(&template), [], "{reference}");
        }
    }

    #[test]
    fn what_is_written_by_others_later_is_found_where_it_stands() {
        for (template, at) in [
            (json!({"Transform": "AWS::Serverless-2016-10-31"}), "/Transform"),
            (json!({"Transform": ["Mine"], "Resources": {}}), "/Transform"),
            (
                json!({"Resources": {"Fn::Transform": {"Name": "AWS::Include"}}}),
                "/Resources/Fn::Transform",
            ),
            (
                json!({"Resources": {"Fn::ForEach::Topics": ["X", ["a"], {}]}}),
                "/Resources/Fn::ForEach::Topics",
            ),
            (json!({"Resources": {"M": {"Type": "Mine::Shop::Queue::MODULE"}}}), "/Resources/M"),
            (
                json!({"Resources": {"S": {"Type": "AWS::CloudFormation::StackSet", "Properties": {"TemplateURL": "x"}}}}),
                "/Resources/S",
            ),
        ] {
            let found = find_unpinned(&template);
            assert_eq!(found.first().map(|one| one.at.as_str()), Some(at), "{template}");
        }
        let plain = json!({"Resources": {"Q": {"Type": "AWS::SQS::Queue"}}, "Outputs": {}});
        assert_eq!(find_unpinned(&plain), []);
    }
}
