//! Works out which strings an expression may contain. It follows locals, variables, module outputs
//! and configured attributes, takes both branches of conditions, and marks the rest as unknown.

use std::cell::Cell;

use hcl_edit::expr::{Expression, ForIntro, Traversal, TraversalOperator};
use hcl_edit::structure::Block;
use hcl_edit::template::{Directive, Element};

use super::parse::key_name;
use super::pattern::{Texts, anchored, concatenate, is_known, unknown};
use super::{Code, Role, attribute};

/// Limits for one expression, which also end cycles. Beyond them, values are unknown.
const MAX_STEPS: usize = 5_000;
const MAX_DEPTH: usize = 48;

/// Selects a part of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Select {
    Member(String),
    Values,
    Keys,
}

impl Select {
    pub(super) fn then(self, rest: &[Self]) -> Vec<Self> {
        std::iter::once(self).chain(rest.iter().cloned()).collect()
    }
}

/// A loop variable.
#[derive(Clone, Debug)]
pub(super) struct Binding {
    name: String,
    collection: Expression,
    /// `None` for an iterator such as `each`, which has `key` and `value`.
    part: Option<Select>,
}

impl Binding {
    /// The iterator of a block with `for_each`.
    pub(super) fn of_block(block: &Block) -> Vec<Self> {
        let renamed = attribute(block, "iterator").and_then(Expression::as_variable);
        let name = match block.has_ident("dynamic") {
            true => renamed.map_or(super::label(block), |name| name.as_str()),
            false => "each",
        };
        let bind = |collection| Self { name: name.to_owned(), collection, part: None };
        attribute(block, "for_each").cloned().map(bind).into_iter().collect()
    }

    pub(super) fn of_loop(intro: &ForIntro) -> impl Iterator<Item = Self> {
        let key = intro.key_var.iter().map(|name| (name, Select::Keys));
        key.chain([(&intro.value_var, Select::Values)]).map(|(name, part)| Self {
            name: name.as_str().to_owned(),
            collection: intro.collection_expr.clone(),
            part: Some(part),
        })
    }
}

/// The place of an expression that is being evaluated.
#[derive(Clone, Copy)]
pub(super) struct Scope<'s> {
    pub(super) code: &'s Code,
    pub(super) module: usize,
    bindings: &'s [Binding],
    depth: usize,
    steps: &'s Cell<usize>,
}

impl Code {
    /// The strings in the selected part of an expression's value.
    pub(super) fn evaluate(
        &self,
        module: usize,
        bindings: &[Binding],
        expression: &Expression,
        select: &[Select],
    ) -> Texts {
        let steps = &Cell::new(0);
        Scope { code: self, module, bindings, depth: 0, steps }.value(expression, select)
    }
}

impl Scope<'_> {
    pub(super) fn value(mut self, expression: &Expression, select: &[Select]) -> Texts {
        self.depth += 1;
        if self.depth > MAX_DEPTH || self.steps.replace(self.steps.get() + 1) > MAX_STEPS {
            return unknown();
        }
        let (first, rest) = (select.first(), select.get(1..).unwrap_or_default());
        match expression {
            Expression::Null(_) | Expression::Bool(_) => Texts::new(),
            Expression::Number(number) => [number.value().to_string()].into(),
            Expression::String(text) => [text.value().clone()].into(),
            Expression::StringTemplate(template) => {
                self.template(template.iter().collect(), select)
            }
            Expression::HeredocTemplate(heredoc) => {
                self.template(heredoc.template.iter().collect(), select)
            }
            Expression::Parenthesis(inner) => self.value(inner.inner(), select),
            Expression::Array(items) => {
                // A member of a list can only be meant for its items, as after `flatten`.
                let rest = if matches!(first, Some(Select::Member(_))) { select } else { rest };
                items.iter().flat_map(|item| self.value(item, rest)).collect()
            }
            Expression::Object(members) => members
                .iter()
                .flat_map(|(key, item)| match (first, key_name(key)) {
                    (Some(Select::Keys), Some(name)) => [name.to_owned()].into(),
                    (Some(Select::Keys), None) => unknown(),
                    (Some(Select::Member(wanted)), Some(name)) if wanted != name => Texts::new(),
                    _ => self.value(item.expr(), rest),
                })
                .collect(),
            Expression::Conditional(choice) => {
                &self.value(&choice.true_expr, select) | &self.value(&choice.false_expr, select)
            }
            Expression::ForExpr(each) => {
                let outer = self.bindings.iter().cloned();
                let bindings: Vec<_> = outer.chain(Binding::of_loop(&each.intro)).collect();
                let inner = Scope { bindings: &bindings, ..self };
                match (first, &each.key_expr) {
                    (Some(Select::Keys), Some(key)) => inner.value(key, &[]),
                    (Some(Select::Member(_)), None) => inner.value(&each.value_expr, select),
                    _ => inner.value(&each.value_expr, rest),
                }
            }
            Expression::Variable(name) => self.name(name.as_str(), select).unwrap_or_else(unknown),
            Expression::Traversal(traversal) => self.traversal(traversal, select),
            Expression::FuncCall(call) => self.call(call, select),
            Expression::UnaryOp(_) | Expression::BinaryOp(_) => unknown(),
        }
    }

    fn template(self, elements: Vec<&Element>, select: &[Select]) -> Texts {
        if let [Element::Interpolation(only)] = elements.as_slice() {
            return self.value(&only.expr, select);
        }
        concatenate(elements.into_iter().map(|element| match element {
            Element::Literal(text) => [text.value().clone()].into(),
            Element::Interpolation(inner) => self.value(&inner.expr, &[]),
            Element::Directive(directive) => match &**directive {
                Directive::If(choice) => {
                    let other = choice.else_expr.iter().flat_map(|other| other.template.iter());
                    &self.template(choice.if_expr.template.iter().collect(), &[])
                        | &self.template(other.collect(), &[])
                }
                Directive::For(each) => self.template(each.for_expr.template.iter().collect(), &[]),
            },
        }))
    }

    fn traversal(self, traversal: &Traversal, select: &[Select]) -> Texts {
        let own = traversal.operators.iter().map(|operator| match operator.value() {
            TraversalOperator::GetAttr(name) => Select::Member(name.as_str().to_owned()),
            TraversalOperator::Index(index) => {
                let mut keys = self.value(index, &[]);
                let is_name = |key: &String| is_known(key) && key.parse::<usize>().is_err();
                let only = keys.pop_first().filter(|key| keys.is_empty() && is_name(key));
                only.map_or(Select::Values, Select::Member)
            }
            TraversalOperator::AttrSplat(_)
            | TraversalOperator::FullSplat(_)
            | TraversalOperator::LegacyIndex(_) => Select::Values,
        });
        self.value(&traversal.expr, &own.chain(select.iter().cloned()).collect::<Vec<_>>())
    }

    /// Resolves the start of a reference; `None` if its value is unknown.
    fn name(self, name: &str, select: &[Select]) -> Option<Texts> {
        if let Some(at) = self.bindings.iter().rposition(|one| one.name == name) {
            let Binding { collection, part, .. } = self.bindings.get(at)?;
            let select = match (part, next_member(select)) {
                (Some(part), _) => part.clone().then(select),
                (None, Some(("key", _))) => vec![Select::Keys],
                (None, member) => Select::Values.then(member?.1),
            };
            let outer = Scope { bindings: self.bindings.get(..at)?, ..self };
            return Some(outer.value(collection, &select));
        }
        let module = self.code.modules.get(self.module)?;
        let (member, rest) = next_member(select)?;
        match (name, member) {
            ("path", "module") => Some(anchored(&module.folder)),
            ("path", _) => {
                Some(self.code.roots().flat_map(|(_, root)| anchored(&root.folder)).collect())
            }
            ("terraform" | "tofu", "workspace") => Some([self.code.workspace.clone()].into()),
            ("local", _) => self.setting(self.module, "locals", member, rest),
            ("var", _) => self.variable(member, rest),
            ("include", _) => self.other_terragrunt_file(rest),
            ("module", _) => {
                let (output, rest) = next_member(rest)?;
                let (children, block) = (module.children.get(member)?, format!("output.{output}"));
                union(
                    children.iter().filter_map(|child| self.setting(*child, &block, "value", rest)),
                )
            }
            ("data", _) => {
                let (label, rest) = next_member(rest)?;
                let (key, rest) = next_member(rest)?;
                self.setting(self.module, &format!("data.{member}.{label}"), key, rest)
            }
            _ => {
                let (key, rest) = next_member(rest)?;
                self.setting(self.module, &format!("resource.{name}.{member}"), key, rest)
            }
        }
    }

    fn setting(self, module: usize, block: &str, key: &str, select: &[Select]) -> Option<Texts> {
        let blocks = self.code.modules.get(module)?.content.blocks(block);
        union(blocks.filter_map(|block| self.attribute(module, block, key, select)))
    }

    fn attribute(self, module: usize, of: &Block, key: &str, select: &[Select]) -> Option<Texts> {
        let value = attribute(of, key)?;
        Some(Scope { module, bindings: &Binding::of_block(of), ..self }.value(value, select))
    }

    fn variable(self, name: &str, select: &[Select]) -> Option<Texts> {
        let default = || self.setting(self.module, &format!("variable.{name}"), "default", select);
        if let Role::Child { parent, call } = &self.code.modules.get(self.module)?.role {
            let given = self.attribute(*parent, call, name, select);
            return given.filter(|given| !given.is_empty()).or_else(default);
        }
        if let Some(given) = self.code.variables.get(name) {
            return Some(self.value(given, select));
        }
        let member = Select::Member(name.to_owned()).then(select);
        let inputs = self.code.terragrunt_files().filter_map(|(module, file)| {
            let inputs = &file.content.body.get_attribute("inputs")?.value;
            Some(Scope { module, bindings: &[], ..self }.value(inputs, &member))
        });
        let outside = self.code.is_outside_git(name).then(unknown);
        union(inputs.filter(|given| !given.is_empty()).chain(outside).chain(default()))
    }

    /// Resolves `locals.NAME` of a file that a Terragrunt file includes or reads.
    pub(super) fn other_terragrunt_file(self, select: &[Select]) -> Option<Texts> {
        let (_, rest) = next_member(select).filter(|(part, _)| *part == "locals")?;
        let (name, rest) = next_member(rest)?;
        // A file is loaded after the one that first refers to it, so try the later ones first.
        [std::cmp::Ordering::Greater, std::cmp::Ordering::Less].into_iter().find_map(|side| {
            let files =
                self.code.terragrunt_files().filter(|(module, _)| module.cmp(&self.module) == side);
            union(files.filter_map(|(module, _)| self.setting(module, "locals", name, rest)))
        })
    }
}

/// The next name in a selection, skipping instance keys, and what follows it.
fn next_member(select: &[Select]) -> Option<(&str, &[Select])> {
    match select.split_first()? {
        (Select::Member(name), rest) => Some((name, rest)),
        (Select::Values | Select::Keys, rest) => next_member(rest),
    }
}

fn union(all: impl Iterator<Item = Texts>) -> Option<Texts> {
    all.reduce(|a, b| &a | &b)
}
