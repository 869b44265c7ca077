//! Generates one rule that evaluates every entry point, and parses its results. A result that
//! does not have the documented shape is an error that names the rule.

use std::collections::BTreeSet;

use regorus::Value;

use super::cost::{self, Cost};
use super::lint::{AGGREGATOR, Catalogue, Entry, Kind};
use super::protocol::Judged;
use super::verdict::{Finding, Raise};
use crate::document::ids::Label;
use crate::manifest::diagnostic::Problem;

/// The path to evaluate.
pub(super) const RULE: &str = "data.__countersign.result";

/// Generates a module whose result has one item per entry point, followed by the cost if `costs`.
///
/// Everything is evaluated at once because the engine caches nothing between evaluations. Each
/// value is wrapped in a list, so one undefined entry point cannot make the whole result undefined.
pub(super) fn module(catalogue: &Catalogue, costs: bool) -> String {
    let mut text = format!("package {AGGREGATOR}\n\nresult := [\n");
    for Entry { package, name, .. } in &catalogue.entries {
        text.push_str(&format!("\t[value | value := data.{package}.{name}],\n"));
    }
    if costs {
        text.push_str(&format!("\t[value | value := {}],\n", cost::RULE));
    }
    text.push_str("]\n");
    text
}

/// Extracts the cost from the generated rule's result.
pub(super) fn cost(catalogue: &Catalogue, result: &Value) -> Result<Option<Cost>, Problem> {
    let lists = result.as_array().ok();
    let Some(last) = lists.and_then(|lists| lists.get(catalogue.entries.len())) else {
        return Ok(None);
    };
    match last.as_array().ok().and_then(|list| list.first()) {
        Some(report) => cost::read(report).map(Some),
        None => Err(Problem::of_line(cost::FILE, 1, format!("{} has no value", cost::RULE))),
    }
}

/// Parses the generated rule's result. `changes` are the ids of the plan's changes.
pub(super) fn read(
    catalogue: &Catalogue,
    result: &Value,
    changes: &BTreeSet<&str>,
) -> Result<Judged, Vec<Problem>> {
    let mut judged = Judged { rules: catalogue.rules(), ..Judged::default() };
    let mut problems = Vec::new();
    for (entry, list) in answers(catalogue, result)? {
        let set = list.first().filter(|_| list.len() == 1).and_then(|value| value.as_set().ok());
        let Some(set) = set else {
            problems.push(wrong(entry, "", "it is not a set".to_owned()));
            continue;
        };
        for element in set.iter() {
            match answer(entry, element, changes) {
                Ok(Answer::Finding(finding)) if entry.kind == Kind::Deny => {
                    judged.deny.push(finding);
                }
                Ok(Answer::Finding(finding)) => judged.warn.push(finding),
                Ok(Answer::Raise(raise)) => judged.require_approval.push(raise),
                Err(problem) => problems.push(problem),
            }
        }
    }
    if problems.is_empty() { Ok(judged) } else { Err(problems) }
}

/// Pairs each entry point with its value, as a list that is empty if the value is undefined.
pub(super) fn answers<'a>(
    catalogue: &'a Catalogue,
    result: &'a Value,
) -> Result<Vec<(&'a Entry, Vec<&'a Value>)>, Vec<Problem>> {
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
pub(super) fn raise(entry: &Entry, element: &Value, change: &str) -> Result<Raise, Problem> {
    match answer(entry, element, &BTreeSet::from([change]))? {
        Answer::Raise(mut raise) => {
            change.clone_into(&mut raise.finding.change);
            Ok(raise)
        }
        Answer::Finding(_) => Err(wrong(entry, "", "it asks for no approval".to_owned())),
    }
}

enum Answer {
    Finding(Finding),
    Raise(Raise),
}

fn answer(entry: &Entry, element: &Value, changes: &BTreeSet<&str>) -> Result<Answer, Problem> {
    let mut id = "";
    let mut change = "";
    let mut message = "";
    let mut role = None;
    let mut count = 1;
    match element {
        Value::String(text) => message = text,
        Value::Object(members) => {
            for (name, value) in members.iter() {
                let name = name.as_string().map(|name| name.to_string()).unwrap_or_default();
                let text = value.as_string().map(|text| &**text);
                let not_text = || wrong(entry, id, format!("its `{name}` is not a string"));
                match (name.as_str(), entry.kind) {
                    ("msg", _) => message = text.map_err(|_| not_text())?,
                    ("id", _) => id = text.map_err(|_| not_text())?,
                    ("change", _) => change = text.map_err(|_| not_text())?,
                    ("role", Kind::RequireApproval) => {
                        let text = text.map_err(|_| not_text())?;
                        let label = text.parse::<Label>();
                        role = Some(label.map_err(|error| wrong(entry, id, error.to_string()))?);
                    }
                    ("count", Kind::RequireApproval) => {
                        let number = value.as_u32().ok().filter(|number| *number > 0);
                        count = number.ok_or_else(|| {
                            wrong(entry, id, "its `count` is not a positive integer".to_owned())
                        })?;
                    }
                    (_, _) => {
                        let message = format!("it has an unknown member {name:?}");
                        return Err(wrong(entry, id, message));
                    }
                }
            }
        }
        Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::Array(_)
        | Value::Set(_)
        | Value::Undefined => {
            return Err(wrong(entry, "", "it is neither a string nor an object".to_owned()));
        }
    }
    if message.trim().is_empty() {
        return Err(wrong(entry, id, "its message is missing or empty".to_owned()));
    }
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    if !id.chars().all(plain) {
        return Err(wrong(
            entry,
            "",
            format!("its id {id:?} may contain only letters, digits, _ and -"),
        ));
    }
    if !change.is_empty() && !changes.contains(change) {
        return Err(wrong(entry, id, format!("its change {change:?} is not in this plan")));
    }
    let (file, line) = place(entry, id);
    let rule =
        if id.is_empty() { entry.package.clone() } else { format!("{}.{id}", entry.package) };
    let (message, change) = (message.to_owned(), change.to_owned());
    let finding = Finding { rule, message, change, file, line };
    match (entry.kind, role) {
        (Kind::Deny | Kind::Warn | Kind::Exception, _) => Ok(Answer::Finding(finding)),
        (Kind::RequireApproval, Some(role)) => Ok(Answer::Raise(Raise { role, count, finding })),
        (Kind::RequireApproval, None) => Err(wrong(entry, id, "it names no `role`".to_owned())),
    }
}

/// Locates a finding's definition: the one whose source mentions its id, or else the first.
fn place(entry: &Entry, id: &str) -> (String, u32) {
    let quoted = format!("\"{id}\"");
    let named = entry
        .definitions
        .iter()
        .find(|definition| !id.is_empty() && definition.source.contains(&quoted));
    let definition = named.or(entry.definitions.first());
    definition.map_or((String::new(), 0), |definition| (definition.file.clone(), definition.line))
}

pub(super) fn wrong(entry: &Entry, id: &str, what: String) -> Problem {
    let (file, line) = place(entry, id);
    let Entry { package, name, .. } = entry;
    let message = format!("a result of data.{package}.{name} cannot be used: {what}");
    let hint = match entry.kind {
        Kind::Deny | Kind::Warn => {
            "return a string, or an object with `msg` and optionally `id` and `change`"
        }
        Kind::RequireApproval => {
            "return an object with `msg`, `role` and optionally `count`, `id` and `change`"
        }
        Kind::Exception => "return a list of names: `foo` for `deny_foo`, an empty string for `deny`",
    };
    Problem::of_line(file, line, message).hint(hint)
}
