//! Parses a template's parameters file, in the AWS CLI formats (a list of key/value objects or
//! `Key=Value` strings) or the CodePipeline format (maps of parameters and tags).
//!
//! Sources: AWS CLI, `create-change-set --parameters` and `deploy --parameter-overrides`; AWS
//! CodePipeline, template configuration file.

use std::collections::BTreeMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::diagnostic::Problem;
use countersign_project::config::Limits;
use serde_json::Value;

use super::document::Members;
use super::source_text::{DocumentReporter, Report, SourceText, describe_type};
use super::stack::{StackOptions, parse_parameters, parse_tags};

/// The fields of a parameter in the AWS CLI format.
const PARAMETER_FIELDS: [&str; 4] =
    ["ParameterKey", "ParameterValue", "UsePreviousValue", "ResolvedValue"];
/// Members of a template configuration file.
const CONFIGURATION_FIELDS: [&str; 3] = ["Parameters", "Tags", "StackPolicy"];

/// The contents of a parameters file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ParametersFile {
    pub(super) parameters: BTreeMap<String, Value>,
    pub(super) tags: BTreeMap<String, String>,
}

/// Reads a stack's parameters file, if it has one.
pub(super) fn load(
    stack: &StackOptions,
    template: &Value,
    limits: &Limits,
    report: &mut Report,
) -> ParametersFile {
    let Some(source) = &stack.parameters else { return ParametersFile::default() };
    let text = match super::decode_source(source) {
        Ok(text) => text,
        Err(problem) => {
            report.add(&source.name, problem);
            return ParametersFile::default();
        }
    };
    let page = SourceText::from_file(&source.name, text);
    let reading = page.parse(limits, Dialect::Strict);
    let unreadable = !reading.problems.is_empty();
    for problem in reading.problems {
        report.add(&page.file, page.map_to_file(problem));
    }
    let mut documents = reading.documents.into_iter();
    match (documents.next(), documents.next()) {
        (Some(document), None) => {
            let beside =
                parse_contents(document.value, template, &mut page.reporter(document.node, report));
            if beside == ParametersFile::default() && report.is_empty() {
                report.note(format!("{} sets no parameter and no tag", page.file));
            }
            beside
        }
        (None, _) => {
            // Parse errors have already been reported.
            if !unreadable {
                let problem = Problem::new("the parameters file is empty");
                let hint = "leave `--parameters` out, or name the correct file";
                report.add(&page.file, problem.at(1, 1).hint(hint));
            }
            ParametersFile::default()
        }
        (Some(_), Some(second)) => {
            let problem = Problem::new("a second document in a parameters file");
            let hint = "put all parameters into the first";
            report.add(&page.file, problem.at(second.line, 1).hint(hint));
            ParametersFile::default()
        }
    }
}

/// Parses the file's contents and checks them against the template's parameters.
fn parse_contents(
    value: Value,
    template: &Value,
    reporter: &mut DocumentReporter<'_>,
) -> ParametersFile {
    let root = Pointer::default();
    match value {
        Value::Array(items) => {
            let mut given: Vec<(String, Value, Pointer)> = Vec::new();
            for (index, item) in items.into_iter().enumerate() {
                let at = root.join(&index.to_string());
                let Some((name, value)) = parse_parameter(item, &at, reporter) else { continue };
                if given.iter().any(|(known, ..)| *known == name) {
                    reporter.refuse(
                        &at,
                        format!("parameter {name} appears twice"),
                        "keep one of them",
                    );
                }
                given.push((name, value, at));
            }
            let parameters = parse_parameters(given, Some(template), reporter);
            ParametersFile { parameters, tags: BTreeMap::new() }
        }
        Value::Object(_) => {
            let Some(mut members) = Members::open(value, &root, &CONFIGURATION_FIELDS, reporter)
            else {
                return ParametersFile::default();
            };
            if members.has("StackPolicy") {
                let at = root.join("StackPolicy");
                let hint =
                    "set it with the `aws` program; what it denies is refused when it is applied";
                reporter.refuse_member(&at, "a stack policy, which no plan changes", hint);
            }
            let given = members.entries("Parameters", reporter);
            let parameters = parse_parameters(given, Some(template), reporter);
            let given = members.entries("Tags", reporter);
            ParametersFile { parameters, tags: parse_tags(given, reporter) }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            let message = format!("{}, where parameters are expected", describe_type(&value));
            reporter.refuse(
                &root,
                message,
                "write `[{\"ParameterKey\": ..., \"ParameterValue\": ...}]`",
            );
            ParametersFile::default()
        }
    }
}

/// Parses one list item. A null value means "use the previous value".
fn parse_parameter(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(String, Value)> {
    if let Some((name, value)) = value.as_str().and_then(|text| text.split_once('=')) {
        return Some((name.to_owned(), Value::from(value)));
    }
    let mut members = Members::open(value, at, &PARAMETER_FIELDS, reporter)?;
    let name = members.text("ParameterKey", reporter).into_option();
    let Some(name) = name else {
        reporter.refuse(at, "a parameter without `ParameterKey`", "write its name there");
        return None;
    };
    let previous = members.take("UsePreviousValue").is_some_and(|(value, _)| value == true);
    match members.take("ParameterValue") {
        Some((value, _)) if !previous => Some((name, value)),
        None if previous => Some((name, Value::Null)),
        Some(_) => {
            let message = format!("parameter {name} has a value and `UsePreviousValue`");
            reporter.refuse(at, message, "keep one of them");
            None
        }
        None => {
            reporter.refuse(at, format!("parameter {name} has no value"), "write `ParameterValue`");
            None
        }
    }
}
