//! Turns the arguments of the data source `aws_iam_policy_document` into the policy that it will
//! compute. A plan has them even if one value, and with it the whole result, is not known yet.
//!
//! Source: Terraform AWS provider, "Data Source: aws_iam_policy_document".

use countersign_manifest::document::json::{list, text};
use countersign_manifest::mask;
use serde_json::{Map, Value, json};

/// The type of the data source.
pub const POLICY_DOCUMENT: &str = "aws_iam_policy_document";

/// Stands for a value that is not known yet. No pattern but `*` includes it.
const UNKNOWN: &str = "{known after apply}";

/// The policy of its own statements, and the known ones that it is merged with.
pub(super) fn to_policies(document: &Value) -> Value {
    let statements: Vec<Value> = list(document, "/statement").iter().map(to_statement).collect();
    let mut policies = vec![json!({"Statement": statements})];
    for merged in ["/source_policy_documents", "/override_policy_documents"] {
        policies.extend(list(document, merged).iter().cloned());
    }
    policies.into()
}

/// Whether a mask hides an action that a statement may allow.
pub(super) fn has_hidden_actions(document: &Value) -> bool {
    list(document, "/statement").iter().any(|statement| {
        text(statement, "/effect") != "Deny"
            && statement.get("actions").is_some_and(mask::occurs_in)
    })
}

fn to_statement(block: &Value) -> Value {
    let mut statement = Map::new();
    let effect = if text(block, "/effect") == "Deny" { "Deny" } else { "Allow" };
    statement.insert("Effect".to_owned(), effect.into());
    if !text(block, "/sid").is_empty() {
        statement.insert("Sid".to_owned(), text(block, "/sid").into());
    }
    for (argument, element) in [
        ("/actions", "Action"),
        ("/not_actions", "NotAction"),
        ("/resources", "Resource"),
        ("/not_resources", "NotResource"),
    ] {
        if !list(block, argument).is_empty() {
            statement.insert(element.to_owned(), to_element(list(block, argument)));
        }
    }
    for (argument, element) in [("/principals", "Principal"), ("/not_principals", "NotPrincipal")] {
        if !list(block, argument).is_empty() {
            statement.insert(element.to_owned(), to_principals(list(block, argument)));
        }
    }
    let mut conditions = Map::new();
    for condition in list(block, "/condition") {
        let keys = conditions.entry(text(condition, "/test")).or_insert_with(|| json!({}));
        if let Some(keys) = keys.as_object_mut() {
            let values = to_element(list(condition, "/values"));
            keys.insert(text(condition, "/variable").to_owned(), values);
        }
    }
    if !conditions.is_empty() {
        statement.insert("Condition".to_owned(), conditions.into());
    }
    statement.into()
}

fn to_principals(blocks: &[Value]) -> Value {
    let mut principals = Map::new();
    for block in blocks {
        let kind = match text(block, "/type") {
            "*" | "" => "AWS",
            kind => kind,
        };
        let identifiers = principals.entry(kind).or_insert_with(|| json!([]));
        if let Some(identifiers) = identifiers.as_array_mut() {
            identifiers.extend(list(block, "/identifiers").iter().map(to_value));
        }
    }
    principals.into()
}

/// The provider writes a single value without a list.
fn to_element(values: &[Value]) -> Value {
    match values {
        [only] => to_value(only),
        values => values.iter().map(to_value).collect(),
    }
}

/// In the data source, `&{` starts a policy variable.
fn to_value(value: &Value) -> Value {
    value.as_str().unwrap_or(UNKNOWN).replace("&{", "${").into()
}
