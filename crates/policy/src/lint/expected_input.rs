//! Tells which document a folder of policies expects as `input`, from what its rules read.

use std::collections::BTreeSet;

use regorus::Engine;
use regorus::unstable::Expr;
use serde_json::Value;

use super::resolve::RuleVisitor;
use super::symbols::SymbolTable;
use super::syntax::{chain, string_literal};
use super::{BUILTIN_PACKAGE, object, passes};
use crate::bundle::{BundleFile, FileRole};
use crate::engine;
use crate::input::PolicyInput;
use crate::protocol::{ModuleFile, RuleSet};

/// The members that rules read, each by the first name of its path.
#[derive(Debug, Default)]
pub(super) struct ReadMembers {
    /// Of `input`, also through imports and variables.
    pub(super) of_input: BTreeSet<String>,
    /// Of values that the lint cannot follow, such as the argument of a function.
    pub(super) of_unknown: BTreeSet<String>,
    /// Of `data`: packages and data files.
    pub(super) of_data: BTreeSet<String>,
}

impl RuleVisitor<'_, '_> {
    /// Notes the member that a reference or a call of `object.get` reads.
    pub(super) fn note_read_member(&mut self, expr: &Expr) {
        let (reference, key) = if let Expr::Call { fcn, params, .. } = expr {
            match params.as_slice() {
                [of, key, _] if chain(fcn).names() == ["object", "get"] => (&**of, first_key(key)),
                _ => (&**fcn, None),
            }
        } else {
            (expr, None)
        };
        let chain = chain(reference);
        let Some(name) = chain.variable() else { return };
        if let Some(path) = self.resolve_input_path(reference) {
            self.members.of_input.extend(path.into_iter().next().unwrap_or(key));
            return;
        }
        self.members.of_unknown.extend(chain.static_prefix().into_iter().next().or(key));
        let path = self.full_path(name, &chain).unwrap_or_default();
        self.members.of_data.extend(path.into_iter().nth(1));
    }
}

/// The first step of what `object.get` takes: a name, or a list of names.
fn first_key(key: &Expr) -> Option<String> {
    if let Expr::Array { items, .. } = key {
        string_literal(items.first()?)
    } else {
        string_literal(key)
    }
}

/// What the rules among `files` expect. Those written for conftest take one object, or a plan of
/// Terraform; `None` if some take each. A file that does not parse is left to the lint.
pub fn expected_input(files: &[BundleFile]) -> Option<PolicyInput> {
    let mut engine = Engine::new();
    let mut set = RuleSet { input: PolicyInput::Object, modules: Vec::new(), data: Vec::new() };
    for file in files.iter().filter(|file| file.role == FileRole::Rules) {
        if engine::add_module(&mut engine, &file.name(), &file.text).is_ok() {
            set.modules.push(ModuleFile {
                file: file.name(),
                builtin: false,
                tests: false,
                run: false,
                namespaces: Vec::new(),
                text: String::new(),
            });
        }
    }
    let parsed = engine.get_modules().clone();
    let index = SymbolTable::build(&set, &parsed, &Value::Null, &mut Vec::new());
    let read = passes::check_rules(&index).members;

    // The built-in library reads the plan.
    if read.of_data.contains(BUILTIN_PACKAGE) {
        return Some(PolicyInput::Plan);
    }
    let mut inputs = inputs_with(&read.of_input);
    if inputs.is_empty() {
        // Rules that hand all of `input` to a function, or give it another name.
        inputs = inputs_with(&read.of_unknown);
        if inputs.contains(&PolicyInput::TerraformPlan) {
            inputs.remove(&PolicyInput::Object);
        }
    }
    match Vec::from_iter(inputs).as_slice() {
        [] | [PolicyInput::Plan, ..] => Some(PolicyInput::Plan),
        [only] => Some(*only),
        [_, _, ..] => None,
    }
}

/// The documents that have one of these members at their top.
fn inputs_with(members: &BTreeSet<String>) -> BTreeSet<PolicyInput> {
    let input_with = |member: &String| match member.as_str() {
        "effect" | "proposal" => Some(PolicyInput::Plan),
        "apiVersion" | "kind" | "metadata" | "spec" | "Properties" | "Type" => {
            Some(PolicyInput::Object)
        }
        member => object::is_terraform_plan_member(member).then_some(PolicyInput::TerraformPlan),
    };
    members.iter().filter_map(input_with).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_input_follows_from_what_is_read_and_not_from_words() {
        use PolicyInput::{Object, Plan, TerraformPlan};
        for (rules, expected) in [
            ("deny contains 1 if input.kind == \"Pod\" # not input.effect", Some(Object)),
            ("deny contains \"see resource_changes\" if input[\"spec\"].hostPID", Some(Object)),
            ("deny contains 1 if input.spec.tolerations[_].effect == \"NoExecute\"", Some(Object)),
            ("deny contains 1 if bad(input)\nbad(pod) if pod.spec.hostPID", Some(Object)),
            ("pod := input\ndeny contains 1 if pod.spec.hostPID", Some(Object)),
            ("deny contains 1 if object.get(input, \"kind\", 0) == \"Pod\"", Some(Object)),
            (
                "import input as tf\ndeny contains 1 if tf.resource_changes[_].change.after.spec",
                Some(TerraformPlan),
            ),
            (
                "deny contains 1 if { plan := input; plan.effect.changes[_].after.spec.x }",
                Some(Plan),
            ),
            (
                "deny contains 1 if object.get(input, [\"effect\", \"changes\"], [])[_].after.spec",
                Some(Plan),
            ),
            (
                "import data.countersign.lib\ndeny contains 1 if { some x in lib.all; x.kind }",
                Some(Plan),
            ),
            ("deny contains 1 if { some x in data.countersign.lib.all; x.kind }", Some(Plan)),
            ("deny contains \"frozen, see x.spec\" if true", Some(Plan)),
            ("deny contains 1 if input.kind\ndeny contains 2 if input.resource_changes", None),
        ] {
            let file = BundleFile {
                bundle: "policy".to_owned(),
                input: Object,
                path: "main.rego".to_owned(),
                role: FileRole::Rules,
                text: format!("package main\n{rules}\n"),
            };
            assert_eq!(expected_input(&[file]), expected, "{rules}");
        }
    }
}
