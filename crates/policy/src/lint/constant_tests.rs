//! Finds conditions that can never hold because of the type of what they test. They are reported like
//! misspellings: the rule loads, with a warning.

use countersign_manifest::diagnostic::Problem;
use regorus::unstable::{BoolOp, Expr};

use super::input_paths::Shape;
use super::resolve::RuleVisitor;
use super::syntax::{chain, string_literal};
use crate::input::PolicyInput;

impl RuleVisitor<'_, '_> {
    /// Checks `not member`. In Rego, that holds only if the member is false or absent, and not if it is
    /// null or empty.
    pub(super) fn check_negation(&mut self, member: &Expr) {
        let name = member.span().text();
        let hint = match self.shape_of(member) {
            Some(Shape::ObjectOrNull) => {
                format!("it is null where there is no object, so write `{name} == null`")
            }
            Some(Shape::List) => format!("write `count({name}) == 0`"),
            Some(Shape::Text) => format!("write `{name} == \"\"`"),
            Some(Shape::Number) => format!("write `{name} == 0`"),
            None => return,
        };
        self.report_constant(member, format!("`not {name}` is never true"), hint);
    }

    /// Checks `list == "text"`.
    pub(super) fn check_list_comparison(&mut self, expr: &Expr) {
        let Expr::BoolExpr { op: BoolOp::Eq, lhs, rhs, .. } = expr else { return };
        for (member, other) in [(lhs, rhs), (rhs, lhs)] {
            if let Some(word) = string_literal(other)
                && self.shape_of(member) == Some(Shape::List)
            {
                let name = member.span().text();
                let hint = format!("write `{word:?} in {name}`");
                self.report_constant(member, format!("{name} is a list, and never {word:?}"), hint);
            }
        }
    }

    /// What a member is in every input; `None` if it can be absent or false, or if that is not known.
    fn shape_of(&self, member: &Expr) -> Option<Shape> {
        let chain = chain(member);
        let variable = chain.variable().filter(|_| chain.is_static())?;
        // A helper rule is undefined if the plan lacks the member that it names.
        if self.resolve_through_rule(&chain, &[]).is_some() {
            return None;
        }
        let steps = chain.static_prefix();
        let names: Vec<&str> = steps.iter().map(String::as_str).collect();
        match self.index.input {
            PolicyInput::Plan => {
                let mut path = match self.resolve_input_path(member) {
                    Some(path) => path,
                    // The lint cannot follow the parameter of a function.
                    None if variable == "change" && matches!(names[..], ["before" | "after"]) => {
                        return Some(Shape::ObjectOrNull);
                    }
                    None => return None,
                };
                // The variable has a value, so only the steps after it can lead to nothing.
                let own_steps = path.split_off(path.len().checked_sub(steps.len())?);
                self.shape.required_shape(&path, &own_steps)
            }
            PolicyInput::TerraformPlan => match names[..] {
                ["change", "before" | "after"] => Some(Shape::ObjectOrNull),
                ["change", "actions"] => Some(Shape::List),
                _ => None,
            },
            PolicyInput::Object => None,
        }
    }

    fn report_constant(&mut self, member: &Expr, message: String, hint: String) {
        if !self.module.file.tests {
            let problem = Problem::in_file(&self.module.file.file, member.span().line, message);
            self.misspellings.push(problem.hint(hint));
        }
    }
}
