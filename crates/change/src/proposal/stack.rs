//! Parses a desired stack from a `stack` operation, or from a template file given with `--stack`.
//! Rejects literal secrets and anything that resolves only at deploy time.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::{Action, Consent, StackBody};
use countersign_manifest::nearest::nearest;
use countersign_manifest::template::unpinned;
use countersign_project::secrets::stack::Secrets;
use serde_json::Value;

use super::document::Members;
use super::operation::OperationSubject;
use super::parameters_file::ParametersFile;
use super::source_text::{DocumentReporter, below, describe_type};
use super::{object_body, secret};

/// Members of a stack.
pub(super) const STACK_FIELDS: [&str; 5] =
    ["name", "template", "parameters", "tags", "capabilities"];
/// Source: AWS CloudFormation API Reference, CreateStack, `Capabilities`.
const CAPABILITIES: [&str; 3] =
    ["CAPABILITY_IAM", "CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"];

/// Command-line options for a template file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StackOptions {
    /// Name of the stack.
    pub name: String,
    /// The parameters file, which may also contain tags.
    pub parameters: Option<super::Source>,
    /// Tags by key, in addition to those in the file.
    pub tags: BTreeMap<String, String>,
    /// Acknowledged capabilities.
    pub capabilities: Vec<String>,
    /// Whether resources may be replaced.
    pub replace: Consent,
}

/// Reads the body of a `stack`.
pub(super) fn parse_stack(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(Action, OperationSubject)> {
    let mut members = Members::open(value, at, &STACK_FIELDS, reporter)?;
    let name = members
        .require("name", reporter)
        .and_then(|(value, at)| parse_stack_name(&value, &at, reporter));
    let capabilities = parse_capabilities(members.take("capabilities"), reporter);
    let expands = capabilities.iter().any(|one| one == unpinned::AUTO_EXPAND);
    let template = members
        .require("template", reporter)
        .and_then(|(value, at)| parse_template(value, &at, expands, reporter));
    let given = members.entries("parameters", reporter);
    let parameters = parse_parameters(given, template.as_ref(), reporter);
    let given = members.entries("tags", reporter);
    let tags = parse_tags(given, reporter);
    Some(into_action(StackBody {
        name: name?,
        template: template?,
        parameters,
        tags,
        capabilities,
    }))
}

fn into_action(body: StackBody) -> (Action, OperationSubject) {
    let about = OperationSubject::Stack(body.name.clone());
    (Action::Stack(body), about)
}

/// Builds a stack from a standalone template. `beside` is the parsed parameters file.
pub(super) fn from_template(
    value: Value,
    stack: &StackOptions,
    beside: ParametersFile,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(Action, OperationSubject)> {
    let root = Pointer::default();
    let StackOptions { name, parameters: _, tags, capabilities: acknowledged, replace: _ } = stack;
    let name = parse_stack_name(&Value::from(name.as_str()), &root, reporter);
    let expands = acknowledged.iter().any(|one| one == unpinned::AUTO_EXPAND);
    let template = parse_template(value, &root, expands, reporter)?;
    let acknowledged = Value::from(acknowledged.clone());
    let capabilities = parse_capabilities(Some((acknowledged, root)), reporter);
    let tags = beside.tags.into_iter().chain(tags.clone()).collect_map();
    let parameters = beside.parameters;
    Some(into_action(StackBody { name: name?, template, parameters, tags, capabilities }))
}

/// A path without its extension; `None` if no template has that extension.
pub fn template_stem(path: &str) -> Option<&str> {
    let (stem, extension) = path.rsplit_once('.')?;
    matches!(extension, "json" | "template" | "yaml" | "yml").then_some(stem)
}

/// Whether the text unambiguously looks like a template.
pub fn is_template(text: &str) -> bool {
    let begins =
        |names: &[&str]| text.lines().any(|line| names.iter().any(|name| line.starts_with(name)));
    let own = ["AWSTemplateFormatVersion", "Resources:"];
    let json = text.trim_start().starts_with('{')
        && text.contains("\"Resources\"")
        && text.contains("\"AWS::")
        && !text.contains("\"apiVersion\"");
    json || (begins(&own) && !begins(&["apiVersion:", "kind:"]))
}

/// Validates a template. If `expands` is set, macros are allowed; CloudFormation expands them
/// during planning.
fn parse_template(
    value: Value,
    at: &Pointer,
    expands: bool,
    reporter: &mut DocumentReporter<'_>,
) -> Option<Value> {
    match value {
        Value::Null => return Some(value),
        Value::Object(_) => {}
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
            let message = format!("{}, where a template is expected", describe_type(&value));
            reporter.refuse(at, message, "write it as a map; null deletes the stack");
            return None;
        }
    }
    let resources = value.get("Resources").and_then(Value::as_object);
    if resources.is_none_or(|all| all.is_empty()) {
        reporter.refuse(at, "a template without `Resources`", "a stack has at least one resource");
    }
    object_body::check_depth(&value, at, reporter);
    secret::reject_references(&value, at, reporter);
    for one in
        unpinned::find_unpinned(&value).into_iter().filter(|one| !(expands && one.is_macro()))
    {
        reporter.report_unpinned(&below(at, &one.at), one.what, one.instead);
    }
    let plain = reporter.not_secret();
    for place in Secrets::new(&Value::Null, &value, &plain).literals(&value) {
        reporter.refuse(&below(at, &place), "a literal secret value", &literal_secret_hint(&place));
    }
    Some(value)
}

/// What to write instead of a secret value in a template.
fn literal_secret_hint(place: &Pointer) -> String {
    let segments: Vec<String> = place.segments().collect();
    if let [part, name, default] = segments.as_slice()
        && part == "Parameters"
        && default == "Default"
    {
        return format!(
            "take the default out, and give {name} as `{{\"$secret\": \"name\"}}`, an entry of countersign.toml"
        );
    }
    let function = |name: &&String| !name.starts_with("Fn::") && name.parse::<usize>().is_err();
    let name = segments.iter().rev().find(function).map(String::as_str).unwrap_or_default();
    let name = if name == "Value" { "the name of this variable" } else { name };
    format!(
        "declare a parameter with `NoEcho: true`, refer to it here, and give it `{{\"$secret\": \"name\"}}`; if this is not a secret, list {name} in `not-secret` of the target in countersign.toml"
    )
}

/// Converts parameters to the strings that CloudFormation expects. Null keeps the previous value.
pub(super) fn parse_parameters(
    given: Vec<(String, Value, Pointer)>,
    template: Option<&Value>,
    reporter: &mut DocumentReporter<'_>,
) -> BTreeMap<String, Value> {
    // An invalid template has already been reported.
    let Some(template) = template else { return BTreeMap::new() };
    if template.is_null() {
        for (name, _, at) in given {
            reporter.refuse(&at, format!("parameter {name} without a template"), "leave it out");
        }
        return BTreeMap::new();
    }
    let plain = reporter.not_secret();
    let secrets = Secrets::new(&Value::Null, template, &plain);
    let declared = template.get("Parameters").and_then(Value::as_object);
    let mut parameters = BTreeMap::new();
    for (name, value, at) in given {
        if !declared.is_some_and(|declared| declared.contains_key(&name)) {
            let known = declared.into_iter().flat_map(|all| all.keys()).map(String::as_str);
            let hint = nearest(&name, known).map(|near| format!("did you mean `{near}`?"));
            let message = format!("the template declares no parameter {name:?}");
            reporter.refuse_member(&at, message, &hint.unwrap_or_default());
            continue;
        }
        let hidden = secrets.parameters().contains(&name);
        if let Some(value) = secret::parse_parameter(value, hidden, &at, reporter) {
            if value.as_str().is_some_and(|text| secrets.looks_secret(&name, text)) {
                let hint = format!(
                    "mark {name} as `NoEcho: true` and give it as `{{\"$secret\": \"name\"}}`, or list it in `not-secret` of the target in countersign.toml"
                );
                reporter.refuse(&at, "a literal secret value", &hint);
            }
            parameters.insert(name, value);
        }
    }
    parameters
}

pub(super) fn parse_tags(
    given: Vec<(String, Value, Pointer)>,
    reporter: &mut DocumentReporter<'_>,
) -> BTreeMap<String, String> {
    given
        .into_iter()
        .filter_map(|(name, value, at)| Some((name, reporter.expect_text(&at, &value)?)))
        .collect_map()
}

/// Source: AWS CloudFormation API Reference, CreateStack, `StackName`.
fn parse_stack_name(
    value: &Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<String> {
    let name = value.as_str().unwrap_or_default();
    let good = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.len() <= 128
        && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-');
    if !good {
        let hint = "a letter, then letters, digits and -, 128 at most";
        reporter.refuse(at, format!("{name:?} is not the name of a stack"), hint);
    }
    good.then(|| name.to_owned())
}

fn parse_capabilities(
    given: Option<(Value, Pointer)>,
    reporter: &mut DocumentReporter<'_>,
) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    match given {
        None => {}
        Some((Value::Array(items), at)) => {
            for (index, item) in items.iter().enumerate() {
                let text = item.as_str().unwrap_or_default();
                if CAPABILITIES.contains(&text) && !found.iter().any(|known| known == text) {
                    found.push(text.to_owned());
                    continue;
                }
                let near = nearest(text, CAPABILITIES.into_iter()).unwrap_or("CAPABILITY_IAM");
                let message = format!("{text:?} is not a capability, or appears twice");
                let hint = format!("did you mean `{near}`?");
                reporter.refuse(&at.join(&index.to_string()), message, &hint);
            }
        }
        Some((value, at)) => {
            reporter.expected(&at, &value, "a list");
        }
    }
    found
}
