//! Finds tests for a flag, an action or a class that does not exist. Such a rule loads, and never
//! holds. Released projects may have one, so only tests and changes of the policies fail for it.

use std::collections::BTreeSet;

use countersign_manifest::diagnostic::Problem;
use regorus::unstable::{AssignOp, BoolOp, Expr, Span};
use serde_json::Value;

use super::super::data::{DataFile, SETTINGS, closest_name};
use super::input_paths::InputSchema;
use super::resolve::RuleVisitor;
use super::syntax::{chain, string_literal};
use crate::input::PolicyInput;

/// Source: OpenTofu documentation, "JSON Output Format".
const TERRAFORM_ACTIONS: [&str; 6] = ["create", "delete", "forget", "no-op", "read", "update"];

impl RuleVisitor<'_, '_> {
    /// Checks `"x" in list`, `list == ["x"]`, `item != "x"` and `item in {"x", "y"}`.
    pub(super) fn check_spelling(&mut self, expr: &Expr) {
        if let Expr::Membership { value, collection, .. } = expr {
            self.check_words(collection, true, &[value]);
            self.check_words(value, false, &items(collection));
        }
        if let Expr::BoolExpr { op: BoolOp::Eq | BoolOp::Ne, lhs, rhs, .. }
        | Expr::AssignExpr { op: AssignOp::Eq, lhs, rhs, .. } = expr
        {
            for (member, other) in [(lhs, rhs), (rhs, lhs)] {
                self.check_words(member, false, &[other]);
                self.check_words(member, true, &items(other));
            }
        }
    }

    /// Reports each string among `words` that `member`, or an item of it, can never be.
    fn check_words(&mut self, member: &Expr, is_list: bool, words: &[&Expr]) {
        let words: Vec<(String, &Span)> =
            words.iter().filter_map(|word| Some((string_literal(word)?, word.span()))).collect();
        if words.is_empty() || self.module.file.tests {
            return;
        }
        let Some(Vocabulary { known, is_certain }) = self.vocabulary(member, is_list) else {
            return;
        };
        for (word, span) in words.iter().filter(|(word, _)| !known.contains(word)) {
            if is_certain || closest_name(word, known.iter().map(String::as_str)).is_some() {
                let verb = if is_list { "never has" } else { "is never" };
                let message = format!("{} {verb} {word:?}", member.span().text());
                let problem = Problem::in_file(&self.module.file.file, span.line, message);
                self.misspellings.push(problem.hint(suggest(word, &known)));
            }
        }
    }

    fn vocabulary(&self, member: &Expr, is_list: bool) -> Option<Vocabulary> {
        let resolved = self.resolve_input_path(member);
        let is_certain = resolved.is_some();
        let mut place = resolved.unwrap_or_else(|| chain(member).to_path());
        place.extend(is_list.then_some(None));
        let list = match place.as_slice() {
            [.., Some(name), None] => name.as_str(),
            _ => "",
        };
        let known = match self.index.input {
            PolicyInput::Plan if is_certain => self.shape.allowed_strings(&place)?,
            // The parameter of a function is probably a change.
            PolicyInput::Plan if matches!(list, "flags" | "actions") => {
                words_of_change(self.shape, list)?
            }
            PolicyInput::TerraformPlan if list == "actions" => {
                let is_of_change = place.iter().rev().nth(2) == Some(&Some("change".to_owned()));
                is_of_change.then(|| TERRAFORM_ACTIONS.map(str::to_owned).into())?
            }
            PolicyInput::Plan | PolicyInput::TerraformPlan | PolicyInput::Object => return None,
        };
        Some(Vocabulary { known, is_certain: is_certain || self.index.input != PolicyInput::Plan })
    }
}

/// The strings that something can be.
struct Vocabulary {
    known: BTreeSet<String>,
    /// False if only its name suggests what it is. Then only near misses are reported.
    is_certain: bool,
}

/// The items of a literal array or set.
fn items(expr: &Expr) -> Vec<&Expr> {
    if let Expr::Array { items, .. } | Expr::Set { items, .. } = expr {
        items.iter().map(|item| &**item).collect()
    } else {
        Vec::new()
    }
}

fn words_of_change(schema: &InputSchema, list: &str) -> Option<BTreeSet<String>> {
    let path = [Some("effect"), Some("changes"), None, Some(list), None];
    schema.allowed_strings(&path.map(|step| step.map(str::to_owned)))
}

fn suggest(word: &str, known: &BTreeSet<String>) -> String {
    match closest_name(word, known.iter().map(String::as_str)) {
        Some(near) => format!("did you mean {near:?}?"),
        None => format!("it is one of {}", known.iter().cloned().collect::<Vec<_>>().join(", ")),
    }
}

/// Checks the flags that the setting `flags` lists.
pub(super) fn check_settings(files: &[DataFile]) -> Vec<Problem> {
    let mut problems = Vec::new();
    for file in files.iter().filter(|file| !file.builtin) {
        let listed =
            file.value.get(SETTINGS).and_then(|settings| settings.get("flags")?.as_array());
        let Some(listed) = listed else { continue };
        let known = words_of_change(&InputSchema::for_plan(), "flags").unwrap_or_default();
        for flag in listed.iter().filter_map(Value::as_str).filter(|flag| !known.contains(*flag)) {
            let message = format!("settings.flags lists {flag:?}, which is no flag");
            problems.push(Problem::in_file(&file.file, 0, message).hint(suggest(flag, &known)));
        }
    }
    problems
}
