//! Visits every expression to check that names resolve, calls have the right arity and variables
//! are bound. Records the dependencies between rules.

use std::collections::BTreeSet;

use countersign_manifest::diagnostic::Problem;
use regorus::unstable::{AssignOp, Expr, Literal, Query, Ref, Rule, RuleBody, RuleHead, Span};

use super::arguments::{Arguments, describe_unknown_field};
use super::expected_input::ReadMembers;
use super::helper_rules::HelperRules;
use super::imports;
use super::input_paths::InputSchema;
use super::object;
use super::rewrites::Rewrites;
use super::scope::{self, Scope};
use super::symbols::{ParsedModule, Path, SymbolTable};
use super::syntax::{Chain, InputPath, chain, subexpressions};
use super::unsatisfiable::Precondition;
use crate::input::PolicyInput;

/// Members of `show -json` that vary between runs, and so are left out of plans.
const VOLATILE_MEMBERS: [&str; 3] = ["relevant_attributes", "resource_drift", "timestamp"];

/// The state for checking one rule.
pub(super) struct RuleVisitor<'a, 'p> {
    pub(super) index: &'a SymbolTable<'a>,
    pub(super) module: &'a ParsedModule<'a>,
    pub(super) shape: &'a InputSchema,
    /// `None` in the pass that finds errors, which follows neither helper rules nor `every`.
    pub(super) helpers: Option<&'a HelperRules>,
    pub(super) problems: &'p mut Vec<Problem>,
    pub(super) misspellings: &'p mut Vec<Problem>,
    pub(super) members: &'p mut ReadMembers,
    pub(super) arguments: &'p mut Arguments,
    /// `None` unless the rule is a function.
    pub(super) rewrites: Option<&'p mut Rewrites>,
    pub(super) reads: &'p mut BTreeSet<Path>,
    pub(super) scopes: Vec<Scope>,
    /// What each body of the rule needs.
    pub(super) bodies: Vec<Vec<Precondition>>,
    /// Whether the body can only be true if the current expression is defined.
    pub(super) needed: bool,
    /// Whether the next expression may be a member that is the same in every plan.
    pub(super) allow_constant: bool,
}

impl RuleVisitor<'_, '_> {
    pub(super) fn report(&mut self, span: &Span, message: String, hint: &str) {
        let problem = Problem::in_file(&self.module.file.file, span.line, message);
        self.problems.push(problem.hint(hint));
    }

    /// Whether `name` refers to a rule in the package, an import or a root document.
    pub(super) fn is_global(&self, name: &str) -> bool {
        self.resolve_in_package(name).is_some()
            || matches!(name, "input" | "data")
            || self.module.aliases.contains_key(name)
    }

    /// Resolves `name` to a rule, or a prefix of one, in this module's package.
    fn resolve_in_package(&self, name: &str) -> Option<Path> {
        let mut path = self.module.package.clone();
        path.push(name.to_owned());
        let mut beneath = self.index.rules.range(path.clone()..);
        let found = beneath.next().is_some_and(|(rule, _)| rule.starts_with(&path));
        found.then_some(path)
    }

    /// Whether a statement in scope binds this variable.
    pub(super) fn is_bound(&self, name: &str) -> bool {
        self.scopes.iter().any(|scope| scope.bound.contains(name))
    }

    pub(super) fn is_declared(&self, name: &str) -> bool {
        self.scopes.iter().any(|scope| scope.bound.contains(name) || scope.declared.contains(name))
    }

    pub(super) fn enter_scope(&mut self, query: &Query) {
        let scope =
            scope::from_query(query, &|name| self.is_global(name) && !self.is_declared(name));
        self.scopes.push(scope);
        for stmt in &query.stmts {
            let (name, place) = if let Literal::SomeIn { value, collection, .. } = &stmt.literal {
                (value, self.resolve_item_path(collection))
            } else if let Literal::Expr { expr, .. } = &stmt.literal
                && let Expr::AssignExpr { op: AssignOp::ColEq, lhs, rhs, .. } = expr.as_ref()
            {
                (lhs, self.resolve_input_path(rhs))
            } else {
                continue;
            };
            if let (Expr::Var { span, .. }, Some(place)) = (name.as_ref(), place)
                && let Some(scope) = self.scopes.last_mut()
            {
                scope.input_paths.insert(span.text().to_owned(), place);
            }
        }
    }

    /// The path into `input` of the items of a collection, if known.
    fn resolve_item_path(&self, collection: &Expr) -> Option<InputPath> {
        self.resolve_through_rule(&chain(collection), &[None])
            .or_else(|| Some([self.resolve_input_path(collection)?, vec![None]].concat()))
    }

    /// The path into `input` that an expression refers to, if known.
    pub(super) fn resolve_input_path(&self, expr: &Expr) -> Option<InputPath> {
        let chain = chain(expr);
        let name = chain.variable()?;
        let local = |scope: &&Scope| scope.bound.contains(name) || scope.declared.contains(name);
        let mut place = match self.scopes.iter().rev().find(local) {
            Some(scope) => scope.input_paths.get(name)?.clone(),
            None => {
                let path = self.root(name)?;
                let (root, path) = path.split_first()?;
                if root != "input" {
                    return self.resolve_through_rule(&chain, &[]);
                }
                path.iter().cloned().map(Some).collect()
            }
        };
        place.extend(chain.to_path());
        Some(place)
    }

    fn require(&mut self, need: Precondition) {
        if let (true, Some(needs)) = (self.needed, self.bodies.last_mut()) {
            needs.push(need);
        }
    }

    /// Visits expressions that may be undefined without making the body false.
    fn visit_optional(&mut self, look: impl FnOnce(&mut Self)) {
        let needed = std::mem::replace(&mut self.needed, false);
        look(self);
        self.needed = needed;
    }

    pub(super) fn leave_scope(&mut self) {
        self.scopes.pop();
    }

    pub(super) fn visit_rule(&mut self, rule: &Rule) {
        match rule {
            Rule::Default { args, value, .. } => {
                self.bind_arguments(args);
                self.bodies.push(Vec::new());
                self.visit_expr(value);
                self.leave_scope();
            }
            Rule::Spec { head, bodies, .. } => {
                match head {
                    RuleHead::Func { args, .. } => self.bind_arguments(args),
                    RuleHead::Compr { .. } | RuleHead::Set { .. } => self.bind_arguments(&[]),
                }
                let mut bodies = bodies.iter();
                let first = bodies.next();
                self.bodies.push(Vec::new());
                self.needed = true;
                if let Some(RuleBody { query, .. }) = first {
                    self.enter_scope(query);
                    self.visit_head(head);
                    self.visit_statements(query);
                    self.leave_scope();
                } else {
                    self.visit_head(head);
                }
                for RuleBody { assign, query, .. } in bodies {
                    self.bodies.push(Vec::new());
                    self.enter_scope(query);
                    if let Some(assign) = assign {
                        self.visit_expr(&assign.value);
                    }
                    self.visit_statements(query);
                    self.leave_scope();
                }
                self.leave_scope();
            }
        }
    }

    fn bind_arguments(&mut self, args: &[Ref<Expr>]) {
        let mut scope = Scope::default();
        for argument in args {
            scope::pattern_names(argument, &mut |name| {
                scope.bound.insert(name.to_owned());
            });
        }
        self.scopes.push(scope);
    }

    fn visit_head(&mut self, head: &RuleHead) {
        let (name, value) = match head {
            RuleHead::Compr { refr, assign, .. } | RuleHead::Func { refr, assign, .. } => {
                (refr, assign.as_ref().map(|assign| &assign.value))
            }
            RuleHead::Set { refr, key, .. } => (refr, key.as_ref()),
        };
        for index in chain(name).indices() {
            self.visit_expr(index);
        }
        if let Some(value) = value {
            self.visit_expr(value);
        }
    }

    fn visit_statements(&mut self, query: &Query) {
        let needed = self.needed;
        let helpers = self.helpers;
        for stmt in &query.stmts {
            // `with` may substitute an input that has the path.
            self.needed = needed && stmt.with_mods.is_empty();
            self.helpers = helpers.filter(|_| stmt.with_mods.is_empty());
            match &stmt.literal {
                Literal::SomeVars { .. } => {}
                Literal::SomeIn { key, value, collection, .. } => {
                    for expr in key.iter().chain([value, collection]) {
                        self.visit_expr(expr);
                    }
                }
                Literal::Expr { expr, .. } => {
                    self.check_list_comparison(expr);
                    self.visit_expr(expr);
                }
                Literal::NotExpr { expr, .. } => {
                    self.check_negation(expr);
                    self.visit_optional(|walk| walk.visit_expr(expr));
                }
                Literal::Every { key, value, domain, query, .. } => {
                    self.visit_expr(domain);
                    self.needed = false;
                    let mut scope = Scope::default();
                    let names = key.iter().chain([value]);
                    scope.bound.extend(names.map(|name| name.text().to_owned()));
                    if self.helpers.is_some()
                        && let Some(path) = self.resolve_item_path(domain)
                    {
                        scope.input_paths.insert(value.text().to_owned(), path);
                    }
                    self.scopes.push(scope);
                    self.visit_query(query, &[]);
                    self.leave_scope();
                }
            }
            for with in &stmt.with_mods {
                self.check_with(with);
            }
        }
        self.needed = needed;
        self.helpers = helpers;
    }

    fn visit_query(&mut self, query: &Query, terms: &[&Ref<Expr>]) {
        self.visit_optional(|walk| {
            walk.enter_scope(query);
            for term in terms {
                walk.visit_expr(term);
            }
            walk.visit_statements(query);
            walk.leave_scope();
        });
    }

    pub(super) fn visit_expr(&mut self, expr: &Expr) {
        let plain = std::mem::take(&mut self.allow_constant);
        let compared = self.check_comparison(expr);
        self.check_spelling(expr);
        self.note_read_member(expr);
        match expr {
            Expr::ArrayCompr { term, query, .. } | Expr::SetCompr { term, query, .. } => {
                self.visit_query(query, &[term]);
            }
            Expr::ObjectCompr { key, value, query, .. } => self.visit_query(query, &[key, value]),
            Expr::Call { span, fcn, params, .. } => {
                self.check_call(span, fcn, params.len());
                self.note_arguments(fcn, params);
                for parameter in params {
                    self.visit_expr(parameter);
                }
            }
            Expr::Var { .. } | Expr::RefDot { .. } | Expr::RefBrack { .. } => {
                let chain = chain(expr);
                for index in chain.indices() {
                    self.visit_expr(index);
                }
                match chain.variable() {
                    Some(name) => {
                        self.check_reference(expr.span(), name, &chain);
                        if !plain {
                            self.check_constant(expr);
                        }
                    }
                    None => self.visit_expr(chain.root),
                }
            }
            Expr::Array { .. }
            | Expr::Set { .. }
            | Expr::Object { .. }
            | Expr::UnaryExpr { .. }
            | Expr::BinExpr { .. }
            | Expr::BoolExpr { .. }
            | Expr::ArithExpr { .. }
            | Expr::AssignExpr { .. }
            | Expr::Membership { .. } => {
                for part in subexpressions(expr) {
                    self.allow_constant = compared;
                    self.visit_expr(part);
                }
                self.allow_constant = false;
            }
            Expr::String { .. }
            | Expr::RawString { .. }
            | Expr::Number { .. }
            | Expr::Bool { .. }
            | Expr::Null { .. } => {}
        }
    }

    pub(super) fn check_reference(&mut self, span: &Span, name: &str, chain: &Chain<'_>) {
        if name == "_" {
            return;
        }
        if self.is_bound(name) {
            self.note_parameter_read(span, name, chain);
            let local = |scope: &&Scope| scope.bound.contains(name);
            let scope = self.scopes.iter().rev().find(local);
            if let Some(place) = scope.and_then(|scope| scope.input_paths.get(name)) {
                self.check_input_path(span, &[place.clone(), chain.to_path()].concat());
            }
            return;
        }
        let declared = self.scopes.iter().any(|scope| scope.declared.contains(name));
        if declared || !self.is_global(name) {
            let message = format!("`{name}` has no value here");
            let hint = if declared {
                "no statement in this body binds it; expressions under `not` bind nothing"
            } else {
                "no rule, import or variable of this body has that name; an expression under `not` \
                 binds nothing"
            };
            self.report(span, message, hint);
            return;
        }
        if let Some(rewrites) = &mut self.rewrites {
            imports::write_out(self.module, chain.root.span(), rewrites);
        }
        let Some(path) = self.full_path(name, chain) else { return };
        match path.split_first() {
            Some((root, path)) if root == "data" => {
                self.check_data_path(span, path);
                self.require_rule(path, !chain.is_static());
                if let Some(steps) = self.resolve_through_rule(chain, &[]) {
                    self.check_input_path(span, &steps);
                }
            }
            Some((_input, path)) => {
                let alias = path.len().saturating_sub(chain.static_prefix().len());
                let alias: InputPath = path.iter().take(alias).cloned().map(Some).collect();
                self.check_input_path(span, &[alias, chain.to_path()].concat());
            }
            None => {}
        }
    }

    /// Records that the body needs the value of the rule at `path` or at a prefix of it.
    pub(super) fn require_rule(&mut self, path: &[String], dynamic: bool) {
        let lengths = (1..=path.len()).rev();
        let rule = lengths.filter_map(|length| path.get(..length));
        let rule = rule.into_iter().find(|path| self.index.rules.contains_key(*path));
        if let Some(rule) = rule.map(<[String]>::to_vec) {
            let member = dynamic || rule.len() < path.len();
            self.require(Precondition::Rule { path: rule, member });
        }
    }

    fn check_input_path(&mut self, span: &Span, steps: &[Option<String>]) {
        if self.index.input == PolicyInput::TerraformPlan {
            if let Some(Some(name)) = steps.first()
                && VOLATILE_MEMBERS.contains(&name.as_str())
            {
                let message = format!("no plan has `{name}`, which differs from run to run");
                self.report(span, message, "leave this rule out");
            }
            return;
        }
        if self.index.input != PolicyInput::Plan {
            if let Some((message, hint)) = object::diagnose_path(steps) {
                self.mark_unsatisfiable(span, &message, hint);
            }
            return;
        }
        if let Some((message, hint)) = describe_unknown_field(self.shape, steps, span) {
            self.report(span, message, &hint);
        }
    }

    /// Records that the body can never be true.
    pub(super) fn mark_unsatisfiable(&mut self, span: &Span, message: &str, hint: String) {
        let message = format!("this rule can never be true: {message} ({})", span.text());
        let problem = Problem::in_file(&self.module.file.file, span.line, message).hint(hint);
        self.require(Precondition::Never(problem));
    }

    /// Resolves a reference that starts at a global name to a path from `data` or `input`.
    pub(super) fn full_path(&self, name: &str, chain: &Chain<'_>) -> Option<Path> {
        let mut path = self.root(name)?;
        path.extend(chain.static_prefix());
        Some(path)
    }

    pub(super) fn root(&self, name: &str) -> Option<Path> {
        if let Some(alias) = self.module.aliases.get(name) {
            Some(alias.clone())
        } else if let Some(own) = self.resolve_in_package(name) {
            Some([vec!["data".to_owned()], own].concat())
        } else {
            matches!(name, "input" | "data").then(|| vec![name.to_owned()])
        }
    }

    fn check_data_path(&mut self, span: &Span, path: &[String]) {
        if path.is_empty() {
            let message = "a reference to all of `data`".to_owned();
            self.report(span, message, "name the package or the data that is meant");
            return;
        }
        if !self.index.exists(path) {
            let message = format!("nothing is defined at data.{}", path.join("."));
            if self.index.input != PolicyInput::Plan {
                self.mark_unsatisfiable(
                    span,
                    &message,
                    "give its directory the same `input = \"object\"`".to_owned(),
                );
                return;
            }
            let hint = "a rule that reads it would never be true";
            self.report(span, message, hint);
        }
        let read: Vec<Path> = self.index.rules_at(path).cloned().collect();
        self.reads.extend(read);
    }
}
