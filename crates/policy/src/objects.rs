//! Parses the input of rules about single objects, and their results as conftest does: strings or
//! objects with `msg`, subject to `exception` rules.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::diagnostic::Problem;
use regorus::Value;
use serde::Deserialize;

use super::aggregate::{self, invalid_result, parse_requirement};
use super::functions::elements;
use super::lint::{Catalogue, Entrypoint, EntrypointKind};
use super::protocol::PolicyResults;
use super::verdict::Finding;

/// Parses only the `id` and `after` of each change of a plan, and leaves them in their places. These
/// rules see nothing else, and the rest is most of the plan.
pub(super) fn parse_input(plan: &str) -> Result<Value, serde_json::Error> {
    #[derive(Deserialize)]
    struct Plan {
        effect: Effect,
    }
    #[derive(Deserialize)]
    struct Effect {
        changes: Vec<Change>,
    }
    #[derive(Deserialize)]
    struct Change {
        id: Value,
        after: Option<Value>,
    }

    let Plan { effect } = serde_json::from_str(plan)?;
    let changes = effect
        .changes
        .into_iter()
        .map(|Change { id, after }| object([("id", id), ("after", after.unwrap_or(Value::Null))]));
    Ok(object([("effect", object([("changes", Vec::from_iter(changes).into())]))]))
}

fn object<const N: usize>(members: [(&str, Value); N]) -> Value {
    BTreeMap::from(members.map(|(name, value)| (Value::from(name), value))).into()
}

/// Parses the generated rule's result for the object of `change`.
pub(super) fn parse_findings(
    catalogue: &Catalogue,
    result: &Value,
    change: &str,
) -> Result<PolicyResults, Vec<Problem>> {
    let mut judged = PolicyResults::default();
    let mut problems = Vec::new();
    let answers = aggregate::entrypoint_values(catalogue, result)?;
    let excepted = exceptions(&answers, &mut problems);
    for (entry, list) in answers {
        if entry.kind == EntrypointKind::Exception {
            continue;
        }
        // A list-valued rule can be undefined for this object.
        let Some(value) = list.first() else { continue };
        let Some(elements) = elements(value) else {
            problems.push(invalid_result(entry, "", "it is neither a set nor a list"));
            continue;
        };
        let exempt = excepted.contains(&(entry.package.as_str(), suffix(&entry.name)));
        for element in elements {
            if entry.kind == EntrypointKind::RequireApproval {
                match parse_requirement(entry, element, change) {
                    Ok(raise) => judged.require_approval.push(raise),
                    Err(problem) => problems.push(problem),
                }
                continue;
            }
            match finding(entry, element, change) {
                Ok(finding) if exempt => judged.warn.push(mark_exempt(finding)),
                Ok(finding) if entry.kind == EntrypointKind::Deny => judged.deny.push(finding),
                Ok(finding) => judged.warn.push(finding),
                Err(problem) => problems.push(problem),
            }
        }
    }
    if problems.is_empty() { Ok(judged) } else { Err(problems) }
}

/// The package and name of every rule that this object is exempt from.
fn exceptions<'a>(
    answers: &[(&'a Entrypoint, Vec<&'a Value>)],
    problems: &mut Vec<Problem>,
) -> BTreeSet<(&'a str, &'a str)> {
    let mut found = BTreeSet::new();
    for (entry, list) in answers.iter().filter(|(entry, _)| entry.kind == EntrypointKind::Exception)
    {
        for lists in list.iter().copied().filter_map(elements).flatten() {
            let names: Option<Vec<&str>> = elements(lists).and_then(|names| {
                names.into_iter().map(|name| name.as_string().ok().map(|name| &**name)).collect()
            });
            match names {
                Some(names) => found.extend(names.into_iter().map(|name| (&*entry.package, name))),
                None => problems.push(invalid_result(entry, "", "it is not a list of names")),
            }
        }
    }
    found
}

/// The name by which an `exception` refers to a rule: without `deny_`, `violation_` or `warn_`.
fn suffix(name: &str) -> &str {
    if matches!(name, "deny" | "violation" | "warn") {
        return "";
    }
    let prefixes = ["violation_", "deny_", "warn_"];
    prefixes.iter().fold(name, |name, prefix| name.strip_prefix(prefix).unwrap_or(name))
}

fn finding(entry: &Entrypoint, element: &Value, change: &str) -> Result<Finding, Problem> {
    let message = if let Value::String(text) = element {
        Some(&**text)
    } else if let Value::Object(members) = element {
        let message = members.get(&Value::from("msg"));
        message.and_then(|message| message.as_string().ok()).map(|text| &**text)
    } else {
        return Err(invalid_result(entry, "", "it is neither a string nor an object"));
    };
    let message = message.filter(|message| !message.trim().is_empty());
    let Some(message) = message else {
        return Err(invalid_result(entry, "", "its `msg` is missing or not a string"));
    };
    // Use the definition that contains the message, or else the first.
    let said = entry.definitions.iter().find(|definition| definition.source.contains(message));
    let definition = said.or(entry.definitions.first());
    Ok(Finding {
        rule: format!("{}.{}", entry.package, entry.name),
        message: message.to_owned(),
        change: change.to_owned(),
        file: definition.map_or(String::new(), |definition| definition.file.clone()),
        line: definition.map_or(0, |definition| definition.line),
        ..Finding::default()
    })
}

/// Marks a finding as exempt. It is still shown, but does not deny the plan.
fn mark_exempt(finding: Finding) -> Finding {
    let message = format!("waived by an exception: {}", finding.message);
    Finding { message, ..finding }
}
