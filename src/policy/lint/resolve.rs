//! Visits every expression to check that names resolve, calls have the right arity and variables
//! are bound. Records the dependencies between rules.

use std::collections::BTreeSet;

use regorus::unstable::{AssignOp, Expr, Literal, Query, Ref, Rule, RuleBody, RuleHead, Span};

use super::super::data::nearest;
use super::entrypoints::{gathers, is_asked};
use super::input_paths::Shape;
use super::unsatisfiable::{self, Definition, Need};
use super::object;
use super::recursion::Uses;
use super::scope::{self, Scope};
use super::symbols::{Index, Parsed, Path};
use super::syntax::{Chain, Place, chain, head, parts};
use crate::config::PolicyInput;
use crate::manifest::diagnostic::Problem;

/// Checks every rule and returns the dependency graph.
pub(super) fn walk(index: &Index<'_>, problems: &mut Vec<Problem>) -> Uses {
    let mut uses = Uses::new();
    let mut definitions = Vec::new();
    let shape = Shape::of_plan();
    for module in &index.modules {
        imports(index, module, problems);
        for rule in &module.module.policy {
            let name = chain(head(rule).name);
            let mut path = module.package.clone();
            path.extend(name.variable().map(str::to_owned));
            path.extend(name.known());
            let reads = uses.entry(path.clone()).or_default();
            let (scopes, bodies) = (Vec::new(), Vec::new());
            let mut walk = Walk {
                index,
                module,
                shape: &shape,
                problems,
                reads,
                scopes,
                bodies,
                needed: false,
                plain: false,
            };
            walk.rule(rule);
            definitions.push(Definition {
                path,
                gathers: gathers(rule),
                default: matches!(rule.as_ref(), Rule::Default { .. }),
                asked: is_asked(module) && !module.file.tests,
                bodies: walk.bodies,
            });
        }
    }
    if index.input != PolicyInput::Plan {
        unsatisfiable::look(index, &definitions, problems);
    }
    uses
}

fn imports(index: &Index<'_>, module: &Parsed<'_>, problems: &mut Vec<Problem>) {
    for import in &module.module.imports {
        let chain = chain(&import.refr);
        let needed = index.input == PolicyInput::Plan;
        if needed && chain.variable() == Some("data") && !index.exists(&chain.known()) {
            let message = format!("nothing is defined at {}", import.refr.span().text());
            problems.push(Problem::of_line(&module.file.file, import.span.line, message));
        }
    }
}

/// Members of `show -json` that vary between runs, and so are left out of plans.
const ABSENT: [&str; 3] = ["relevant_attributes", "resource_drift", "timestamp"];

/// The state for checking one rule.
pub(super) struct Walk<'a, 'p> {
    pub(super) index: &'a Index<'a>,
    pub(super) module: &'a Parsed<'a>,
    pub(super) shape: &'a Shape,
    pub(super) problems: &'p mut Vec<Problem>,
    pub(super) reads: &'p mut BTreeSet<Path>,
    pub(super) scopes: Vec<Scope>,
    /// What each body of the rule needs.
    bodies: Vec<Vec<Need>>,
    /// Whether the body can only be true if the current expression is defined.
    needed: bool,
    /// Whether the next expression may be a member that is the same in every plan.
    pub(super) plain: bool,
}

impl Walk<'_, '_> {
    pub(super) fn wrong(&mut self, span: &Span, message: String, hint: &str) {
        let problem = Problem::of_line(&self.module.file.file, span.line, message);
        self.problems.push(problem.hint(hint));
    }

    /// Whether `name` refers to a rule in the package, an import or a root document.
    pub(super) fn is_global(&self, name: &str) -> bool {
        self.own(name).is_some()
            || matches!(name, "input" | "data")
            || self.module.aliases.contains_key(name)
    }

    /// Resolves `name` to a rule, or a prefix of one, in this module's package.
    fn own(&self, name: &str) -> Option<Path> {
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

    fn enter(&mut self, query: &Query) {
        let scope = scope::of_query(query, &|name| self.is_global(name) && !self.is_declared(name));
        self.scopes.push(scope);
        for stmt in &query.stmts {
            let (name, place) = if let Literal::SomeIn { value, collection, .. } = &stmt.literal {
                let item = |place: Place| [place, vec![None]].concat();
                (value, self.place(collection).map(item))
            } else if let Literal::Expr { expr, .. } = &stmt.literal
                && let Expr::AssignExpr { op: AssignOp::ColEq, lhs, rhs, .. } = expr.as_ref()
            {
                (lhs, self.place(rhs))
            } else {
                continue;
            };
            if let (Expr::Var { span, .. }, Some(place)) = (name.as_ref(), place)
                && let Some(scope) = self.scopes.last_mut()
            {
                scope.places.insert(span.text().to_owned(), place);
            }
        }
    }

    /// The path into `input` that an expression refers to, if known.
    pub(super) fn place(&self, expr: &Expr) -> Option<Place> {
        let chain = chain(expr);
        let name = chain.variable()?;
        let local = |scope: &&Scope| scope.bound.contains(name) || scope.declared.contains(name);
        let mut place = match self.scopes.iter().rev().find(local) {
            Some(scope) => scope.places.get(name)?.clone(),
            None => {
                let path = self.root(name)?;
                let (root, path) = path.split_first()?;
                (root == "input").then(|| path.iter().cloned().map(Some).collect())?
            }
        };
        place.extend(chain.place());
        Some(place)
    }

    fn need(&mut self, need: Need) {
        if let (true, Some(needs)) = (self.needed, self.bodies.last_mut()) {
            needs.push(need);
        }
    }

    /// Visits expressions that may be undefined without making the body false.
    fn aside(&mut self, look: impl FnOnce(&mut Self)) {
        let needed = std::mem::replace(&mut self.needed, false);
        look(self);
        self.needed = needed;
    }

    fn leave(&mut self) {
        self.scopes.pop();
    }

    fn rule(&mut self, rule: &Rule) {
        match rule {
            Rule::Default { args, value, .. } => {
                self.arguments(args);
                self.bodies.push(Vec::new());
                self.expr(value);
                self.leave();
            }
            Rule::Spec { head, bodies, .. } => {
                match head {
                    RuleHead::Func { args, .. } => self.arguments(args),
                    RuleHead::Compr { .. } | RuleHead::Set { .. } => self.arguments(&[]),
                }
                let mut bodies = bodies.iter();
                let first = bodies.next();
                self.bodies.push(Vec::new());
                self.needed = true;
                if let Some(RuleBody { query, .. }) = first {
                    self.enter(query);
                    self.head(head);
                    self.lines(query);
                    self.leave();
                } else {
                    self.head(head);
                }
                for RuleBody { assign, query, .. } in bodies {
                    self.bodies.push(Vec::new());
                    self.enter(query);
                    if let Some(assign) = assign {
                        self.expr(&assign.value);
                    }
                    self.lines(query);
                    self.leave();
                }
                self.leave();
            }
        }
    }

    fn arguments(&mut self, args: &[Ref<Expr>]) {
        let mut scope = Scope::default();
        for argument in args {
            scope::pattern_names(argument, &mut |name| {
                scope.bound.insert(name.to_owned());
            });
        }
        self.scopes.push(scope);
    }

    fn head(&mut self, head: &RuleHead) {
        let (name, value) = match head {
            RuleHead::Compr { refr, assign, .. } | RuleHead::Func { refr, assign, .. } => {
                (refr, assign.as_ref().map(|assign| &assign.value))
            }
            RuleHead::Set { refr, key, .. } => (refr, key.as_ref()),
        };
        for index in chain(name).indices() {
            self.expr(index);
        }
        if let Some(value) = value {
            self.expr(value);
        }
    }

    fn lines(&mut self, query: &Query) {
        let needed = self.needed;
        for stmt in &query.stmts {
            // `with` may substitute an input that has the path.
            self.needed = needed && stmt.with_mods.is_empty();
            match &stmt.literal {
                Literal::SomeVars { .. } => {}
                Literal::SomeIn { key, value, collection, .. } => {
                    for expr in key.iter().chain([value, collection]) {
                        self.expr(expr);
                    }
                }
                Literal::Expr { expr, .. } => self.expr(expr),
                Literal::NotExpr { expr, .. } => self.aside(|walk| walk.expr(expr)),
                Literal::Every { key, value, domain, query, .. } => {
                    self.expr(domain);
                    self.needed = false;
                    let mut scope = Scope::default();
                    let names = key.iter().chain([value]);
                    scope.bound.extend(names.map(|name| name.text().to_owned()));
                    self.scopes.push(scope);
                    self.query(query, &[]);
                    self.leave();
                }
            }
            for with in &stmt.with_mods {
                self.with(with);
            }
        }
        self.needed = needed;
    }

    fn query(&mut self, query: &Query, terms: &[&Ref<Expr>]) {
        self.aside(|walk| {
            walk.enter(query);
            for term in terms {
                walk.expr(term);
            }
            walk.lines(query);
            walk.leave();
        });
    }

    pub(super) fn expr(&mut self, expr: &Expr) {
        let plain = std::mem::take(&mut self.plain);
        let compared = self.comparison(expr);
        match expr {
            Expr::ArrayCompr { term, query, .. } | Expr::SetCompr { term, query, .. } => {
                self.query(query, &[term]);
            }
            Expr::ObjectCompr { key, value, query, .. } => self.query(query, &[key, value]),
            Expr::Call { span, fcn, params, .. } => {
                self.call(span, fcn, params.len());
                for parameter in params {
                    self.expr(parameter);
                }
            }
            Expr::Var { .. } | Expr::RefDot { .. } | Expr::RefBrack { .. } => {
                let chain = chain(expr);
                for index in chain.indices() {
                    self.expr(index);
                }
                match chain.variable() {
                    Some(name) => {
                        self.reference(expr.span(), name, &chain);
                        if !plain {
                            self.constant(expr);
                        }
                    }
                    None => self.expr(chain.root),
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
                for part in parts(expr) {
                    self.plain = compared;
                    self.expr(part);
                }
                self.plain = false;
            }
            Expr::String { .. }
            | Expr::RawString { .. }
            | Expr::Number { .. }
            | Expr::Bool { .. }
            | Expr::Null { .. } => {}
        }
    }

    pub(super) fn reference(&mut self, span: &Span, name: &str, chain: &Chain<'_>) {
        if name == "_" {
            return;
        }
        if self.is_bound(name) {
            let local = |scope: &&Scope| scope.bound.contains(name);
            let scope = self.scopes.iter().rev().find(local);
            if let Some(place) = scope.and_then(|scope| scope.places.get(name)) {
                self.input_path(span, &[place.clone(), chain.place()].concat());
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
            self.wrong(span, message, hint);
            return;
        }
        let Some(path) = self.full_path(name, chain) else { return };
        match path.split_first() {
            Some((root, path)) if root == "data" => {
                self.read(span, path);
                self.need_rule(path, !chain.is_static());
            }
            Some((_input, path)) => {
                let alias = path.len().saturating_sub(chain.known().len());
                let alias: Place = path.iter().take(alias).cloned().map(Some).collect();
                self.input_path(span, &[alias, chain.place()].concat());
            }
            None => {}
        }
    }

    /// Records that the body needs the value of the rule at `path` or at a prefix of it.
    pub(super) fn need_rule(&mut self, path: &[String], dynamic: bool) {
        let lengths = (1..=path.len()).rev();
        let rule = lengths.filter_map(|length| path.get(..length));
        let rule = rule.into_iter().find(|path| self.index.rules.contains_key(*path));
        if let Some(rule) = rule.map(<[String]>::to_vec) {
            let member = dynamic || rule.len() < path.len();
            self.need(Need::Rule { path: rule, member });
        }
    }

    fn input_path(&mut self, span: &Span, steps: &[Option<String>]) {
        if self.index.input == PolicyInput::TerraformPlan {
            if let Some(Some(name)) = steps.first()
                && ABSENT.contains(&name.as_str())
            {
                let message = format!("no plan has `{name}`, which differs from run to run");
                self.wrong(span, message, "leave this rule out");
            }
            return;
        }
        if self.index.input != PolicyInput::Plan {
            if let Some((message, hint)) = object::missing(steps) {
                self.never(span, &message, hint);
            }
            return;
        }
        if let Some((name, known)) = self.shape.missing(steps) {
            let near = nearest(&name, known.iter().map(String::as_str));
            let hint = match near {
                Some(near) => format!("did you mean `{near}`?"),
                None => "`countersign schema plan` shows what a plan has".to_owned(),
            };
            let message = format!("no plan has `{name}` at {}", span.text());
            self.wrong(span, message, &hint);
        }
    }

    /// Records that the body can never be true.
    pub(super) fn never(&mut self, span: &Span, message: &str, hint: String) {
        let message = format!("this rule can never be true: {message} ({})", span.text());
        let problem = Problem::of_line(&self.module.file.file, span.line, message).hint(hint);
        self.need(Need::Never(problem));
    }

    /// Resolves a reference that starts at a global name to a path from `data` or `input`.
    pub(super) fn full_path(&self, name: &str, chain: &Chain<'_>) -> Option<Path> {
        let mut path = self.root(name)?;
        path.extend(chain.known());
        Some(path)
    }

    fn root(&self, name: &str) -> Option<Path> {
        if let Some(alias) = self.module.aliases.get(name) {
            Some(alias.clone())
        } else if let Some(own) = self.own(name) {
            Some([vec!["data".to_owned()], own].concat())
        } else {
            matches!(name, "input" | "data").then(|| vec![name.to_owned()])
        }
    }

    fn read(&mut self, span: &Span, path: &[String]) {
        if path.is_empty() {
            let message = "a reference to all of `data`".to_owned();
            self.wrong(span, message, "name the package or the data that is meant");
            return;
        }
        if !self.index.exists(path) {
            let message = format!("nothing is defined at data.{}", path.join("."));
            if self.index.input != PolicyInput::Plan {
                self.never(
                    span,
                    &message,
                    "give its folder the same `input = \"object\"`".to_owned(),
                );
                return;
            }
            let hint = "a rule that reads it would never be true";
            self.wrong(span, message, hint);
        }
        let read: Vec<Path> = self.index.rules_at(path).cloned().collect();
        self.reads.extend(read);
    }
}
