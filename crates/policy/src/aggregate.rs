//! Generates one rule that evaluates every entry point, and parses its results. A result that
//! does not have the documented shape is an error that names the rule.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::diagnostic::Problem;
use regorus::Value;
use serde::de::DeserializeOwned;

use super::cost::{self, Cost};
use super::lint::{AGGREGATOR, Catalogue, Entrypoint, EntrypointKind};
use super::protocol::PolicyResults;
use super::verdict::{ApprovalRequirement, Finding};

/// The path to evaluate.
pub(super) const RULE: &str = "data.__countersign.result";

/// Generates a module whose result has one item per entry point, followed by the cost if `costs`.
///
/// Everything is evaluated at once because the engine caches nothing between evaluations. Each
/// value is wrapped in a list, so one undefined entry point cannot make the whole result undefined.
pub(super) fn generate_module(catalogue: &Catalogue, costs: bool) -> String {
    let mut text = format!("package {AGGREGATOR}\n\nresult := [\n");
    for Entrypoint { package, name, .. } in &catalogue.entries {
        text.push_str(&format!("\t[value | value := data.{package}.{name}],\n"));
    }
    if costs {
        text.push_str(&format!("\t[value | value := {}],\n", cost::RULE));
    }
    text.push_str("]\n");
    text
}

/// Extracts the cost from the generated rule's result.
pub(super) fn parse_cost(catalogue: &Catalogue, result: &Value) -> Result<Option<Cost>, Problem> {
    let lists = result.as_array().ok();
    let Some(last) = lists.and_then(|lists| lists.get(catalogue.entries.len())) else {
        return Ok(None);
    };
    match last.as_array().ok().and_then(|list| list.first()) {
        Some(report) => cost::parse_report(report).map(Some),
        None => Err(Problem::in_file(cost::FILE, 1, format!("{} has no value", cost::RULE))),
    }
}

/// Parses the generated rule's result. `changes` are the ids of the plan's changes.
pub(super) fn parse_findings(
    catalogue: &Catalogue,
    result: &Value,
    changes: &BTreeSet<&str>,
) -> Result<PolicyResults, Vec<Problem>> {
    let mut judged = PolicyResults::default();
    let mut problems = Vec::new();
    for (entry, list) in entrypoint_values(catalogue, result)? {
        let set = list.first().filter(|_| list.len() == 1).and_then(|value| value.as_set().ok());
        let Some(set) = set else {
            problems.push(invalid_result(entry, "", "it is not a set"));
            continue;
        };
        for element in set.iter() {
            match parse_result(entry, element, changes) {
                Ok(RuleResult::Finding(finding)) if entry.kind == EntrypointKind::Deny => {
                    judged.deny.push(finding);
                }
                Ok(RuleResult::Finding(finding)) => judged.warn.push(finding),
                Ok(RuleResult::Requirement(raise)) => judged.require_approval.push(raise),
                Err(problem) => problems.push(problem),
            }
        }
    }
    if problems.is_empty() { Ok(judged) } else { Err(problems) }
}

/// Pairs each entry point with its value, as a list that is empty if the value is undefined.
pub(super) fn entrypoint_values<'a>(
    catalogue: &'a Catalogue,
    result: &'a Value,
) -> Result<Vec<(&'a Entrypoint, Vec<&'a Value>)>, Vec<Problem>> {
    let lists = result.as_array().map(|lists| lists.iter().collect::<Vec<_>>()).unwrap_or_default();
    if lists.len() < catalogue.entries.len() {
        let message = "the engine gave no answer for some rules".to_owned();
        return Err(vec![Problem::new(message)]);
    }
    let values = |list: &'a Value| list.as_array().map(|list| list.iter().collect());
    let answers = catalogue.entries.iter().zip(lists);
    Ok(answers.map(|(entry, list)| (entry, values(list).unwrap_or_default())).collect())
}

/// Parses a `require_approval` result for the object of `change`.
pub(super) fn parse_requirement(
    entry: &Entrypoint,
    element: &Value,
    change: &str,
) -> Result<ApprovalRequirement, Problem> {
    match parse_result(entry, element, &BTreeSet::from([change]))? {
        RuleResult::Requirement(mut raise) => {
            change.clone_into(&mut raise.finding.change);
            Ok(raise)
        }
        RuleResult::Finding(_) => Err(invalid_result(entry, "", "it asks for no approval")),
    }
}

enum RuleResult {
    Finding(Finding),
    Requirement(ApprovalRequirement),
}

fn parse_result(
    entry: &Entrypoint,
    element: &Value,
    changes: &BTreeSet<&str>,
) -> Result<RuleResult, Problem> {
    let mut id = "";
    let mut change = "";
    let mut message = "";
    let mut role = None;
    let mut count = 1;
    let mut finding = Finding::default();
    // The lint keeps everybody else out of these packages.
    let is_builtin = entry.package.starts_with("countersign.");
    if let Value::String(text) = element {
        message = text;
    } else if let Value::Object(members) = element {
        for (name, value) in members.iter() {
            let name = name.as_string().map(|name| name.to_string()).unwrap_or_default();
            let text = value.as_string().map(|text| &**text);
            let not_text = || invalid_result(entry, id, &format!("its `{name}` is not a string"));
            match (name.as_str(), entry.kind) {
                ("msg", _) => message = text.map_err(|_| not_text())?,
                ("id", _) => id = text.map_err(|_| not_text())?,
                ("change", _) => change = text.map_err(|_| not_text())?,
                ("role", EntrypointKind::RequireApproval) => {
                    let text = text.map_err(|_| not_text())?;
                    let label = text.parse::<Label>();
                    role =
                        Some(label.map_err(|error| invalid_result(entry, id, &error.to_string()))?);
                }
                ("count", EntrypointKind::RequireApproval) => {
                    let number = value.as_u32().ok().filter(|number| *number > 0);
                    count = number.ok_or_else(|| {
                        invalid_result(entry, id, "its `count` is not a positive integer")
                    })?;
                }
                ("certainty", EntrypointKind::Deny) if is_builtin => {
                    finding.certainty = Some(parse_member(entry, &name, value)?);
                }
                ("count", EntrypointKind::Deny) if is_builtin => {
                    finding.count = Some(parse_member(entry, &name, value)?);
                }
                ("allowed_by", EntrypointKind::Deny) if is_builtin => {
                    finding.allowed_by = parse_member(entry, &name, value)?;
                }
                (_, _) => {
                    let message = format!("it has an unknown member {name:?}");
                    return Err(invalid_result(entry, id, &message));
                }
            }
        }
    } else {
        return Err(invalid_result(entry, "", "it is neither a string nor an object"));
    }
    if message.trim().is_empty() {
        return Err(invalid_result(entry, id, "its message is missing or empty"));
    }
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    if !id.chars().all(plain) {
        return Err(invalid_result(
            entry,
            "",
            &format!("its id {id:?} may contain only letters, digits, _ and -"),
        ));
    }
    if !change.is_empty() && !changes.contains(change) {
        return Err(invalid_result(
            entry,
            id,
            &format!("its change {change:?} is not in this plan"),
        ));
    }
    let (file, line) = locate_definition(entry, id);
    let rule =
        if id.is_empty() { entry.package.clone() } else { format!("{}.{id}", entry.package) };
    let (message, change) = (message.to_owned(), change.to_owned());
    let finding = Finding { rule, message, change, file, line, ..finding };
    match (entry.kind, role) {
        (EntrypointKind::Deny | EntrypointKind::Warn | EntrypointKind::Exception, _) => {
            Ok(RuleResult::Finding(finding))
        }
        (EntrypointKind::RequireApproval, Some(role)) => {
            Ok(RuleResult::Requirement(ApprovalRequirement { role, count, finding }))
        }
        (EntrypointKind::RequireApproval, None) => {
            Err(invalid_result(entry, id, "it names no `role`"))
        }
    }
}

fn parse_member<T: DeserializeOwned>(
    entry: &Entrypoint,
    name: &str,
    value: &Value,
) -> Result<T, Problem> {
    let parsed = serde_json::to_string(value).and_then(|text| serde_json::from_str(&text));
    parsed.map_err(|error| invalid_result(entry, "", &format!("its `{name}` is invalid: {error}")))
}

/// Locates a finding's definition: the one whose source mentions its id, or else the first.
fn locate_definition(entry: &Entrypoint, id: &str) -> (String, u32) {
    let quoted = format!("\"{id}\"");
    let named = entry
        .definitions
        .iter()
        .find(|definition| !id.is_empty() && definition.source.contains(&quoted));
    let definition = named.or(entry.definitions.first());
    definition.map_or((String::new(), 0), |definition| (definition.file.clone(), definition.line))
}

pub(super) fn invalid_result(entry: &Entrypoint, id: &str, what: &str) -> Problem {
    let (file, line) = locate_definition(entry, id);
    let Entrypoint { package, name, .. } = entry;
    let message = format!("a result of data.{package}.{name} cannot be used: {what}");
    let hint = match entry.kind {
        EntrypointKind::Deny | EntrypointKind::Warn => {
            "return a string, or an object with `msg` and optionally `id` and `change`"
        }
        EntrypointKind::RequireApproval => {
            "return an object with `msg`, `role` and optionally `count`, `id` and `change`"
        }
        EntrypointKind::Exception => {
            "return a list of names: `foo` for `deny_foo`, an empty string for `deny`"
        }
    };
    Problem::in_file(file, line, message).hint(hint)
}
