//! Follows parts of `input` through the rules that only name or filter them, such as
//! `deleted contains change if { some change in input.effect.changes; ... }`.

use std::collections::BTreeMap;

use regorus::unstable::{Expr, Rule, RuleHead};

use super::resolve::RuleVisitor;
use super::symbols::Path;
use super::syntax::{Chain, InputPath, chain, head};

/// What a rule has of `input`.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum InputPart {
    /// The value at this path.
    Value(InputPath),
    /// A set or list, each of whose items is a value at this path.
    Items(InputPath),
}

/// By rule, the part that all its definitions agree on.
#[derive(Default, PartialEq, Eq)]
pub(super) struct HelperRules(BTreeMap<Path, Option<InputPart>>);

impl HelperRules {
    pub(super) fn add_definition(&mut self, rule: Path, part: Option<InputPart>) {
        let agreed = self.0.entry(rule).or_insert_with(|| part.clone());
        if *agreed != part {
            *agreed = None;
        }
    }

    /// The path into `input` that `steps` lead to from a rule.
    fn resolve(&self, rule: &[String], steps: &[Option<String>]) -> Option<InputPath> {
        match (self.0.get(rule)?.as_ref()?, steps) {
            (InputPart::Value(path), rest) | (InputPart::Items(path), [None, rest @ ..]) => {
                Some([path, rest].concat())
            }
            (InputPart::Items(_), _) => None,
        }
    }
}

impl RuleVisitor<'_, '_> {
    /// What one definition yields, if that is a part of `input`.
    pub(super) fn input_part_of(&mut self, rule: &Rule) -> Option<InputPart> {
        let Rule::Spec { head: rule_head, bodies, .. } = rule else { return None };
        if !chain(head(rule).name).steps.is_empty() {
            return None;
        }
        let (item, query) = match (rule_head, bodies.as_slice()) {
            (RuleHead::Set { key: Some(item), .. }, [body]) => (item, &body.query),
            (RuleHead::Compr { assign: Some(assign), .. }, []) => {
                let (Expr::ArrayCompr { term, query, .. } | Expr::SetCompr { term, query, .. }) =
                    assign.value.as_ref()
                else {
                    return self.resolve_input_path(&assign.value).map(InputPart::Value);
                };
                (term, query)
            }
            _ => return None,
        };
        // `with` may substitute another input.
        if query.stmts.iter().any(|statement| !statement.with_mods.is_empty()) {
            return None;
        }
        self.enter_scope(query);
        let path = self.resolve_input_path(item);
        self.leave_scope();
        path.map(InputPart::Items)
    }

    /// The path into `input` of a reference that starts at a helper rule, and goes on with `more` steps.
    pub(super) fn resolve_through_rule(
        &self,
        reference: &Chain<'_>,
        more: &[Option<String>],
    ) -> Option<InputPath> {
        let name = reference.variable().filter(|name| !self.is_declared(name))?;
        let root = self.root(name)?;
        let steps = [&reference.to_path(), more].concat();
        self.helpers?.resolve(root.strip_prefix(&["data".to_owned()])?, &steps)
    }
}
