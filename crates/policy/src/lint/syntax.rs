//! Helpers for reading the engine's syntax tree.

use regorus::unstable::{Expr, Ref, Rule, RuleHead, Span};

/// A reference split into its root and steps: `root.a["b"][x]`.
pub(super) struct Chain<'a> {
    /// What it starts from.
    pub(super) root: &'a Expr,
    /// Each step, with its text where that is known before evaluation.
    pub(super) steps: Vec<Step<'a>>,
}

/// The steps from `input` to a member; `None` for any item or member.
pub(super) type InputPath = Vec<Option<String>>;

/// One step of a [`Chain`].
pub(super) enum Step<'a> {
    /// `.name` or `["name"]`.
    Static(String),
    /// `[expression]`.
    Dynamic(&'a Expr),
}

impl Chain<'_> {
    /// Name of the variable it starts from.
    pub(super) fn variable(&self) -> Option<&str> {
        if let Expr::Var { span, .. } = self.root { Some(span.text()) } else { None }
    }

    /// The steps before the first dynamic one.
    pub(super) fn static_prefix(&self) -> Vec<String> {
        self.to_path().into_iter().map_while(|step| step).collect()
    }

    /// The name of the variable, then the steps before the first dynamic one.
    pub(super) fn names(&self) -> Vec<String> {
        self.variable().map(str::to_owned).into_iter().chain(self.static_prefix()).collect()
    }

    /// All steps, with `None` for dynamic ones.
    pub(super) fn to_path(&self) -> InputPath {
        let known = |step: &Step<'_>| match step {
            Step::Static(name) => Some(name.clone()),
            Step::Dynamic(_) => None,
        };
        self.steps.iter().map(known).collect()
    }

    /// Whether every step is known.
    pub(super) fn is_static(&self) -> bool {
        self.steps.iter().all(|step| matches!(step, Step::Static(_)))
    }

    /// The index expressions of the dynamic steps.
    pub(super) fn indices(&self) -> impl Iterator<Item = &Expr> {
        self.steps.iter().filter_map(|step| match step {
            Step::Static(_) => None,
            Step::Dynamic(index) => Some(*index),
        })
    }
}

/// Splits a reference. Any other expression gives a chain without steps.
pub(super) fn chain(expr: &Expr) -> Chain<'_> {
    let mut steps = Vec::new();
    let mut root = expr;
    loop {
        if let Expr::RefDot { refr, field, .. } = root {
            steps.push(Step::Static(field.0.text().to_owned()));
            root = refr;
        } else if let Expr::RefBrack { refr, index, .. } = root {
            steps.push(match string_literal(index) {
                Some(name) => Step::Static(name),
                None => Step::Dynamic(index),
            });
            root = refr;
        } else {
            break;
        }
    }
    steps.reverse();
    Chain { root, steps }
}

/// The value of a string literal.
pub(super) fn string_literal(expr: &Expr) -> Option<String> {
    if let Expr::String { value, .. } | Expr::RawString { value, .. } = expr {
        value.as_string().ok().map(|text| text.to_string())
    } else {
        None
    }
}

/// The direct children of `expr`, except comprehension bodies, which have their own scope.
pub(super) fn subexpressions(expr: &Expr) -> Vec<&Ref<Expr>> {
    match expr {
        Expr::Array { items, .. } | Expr::Set { items, .. } => items.iter().collect(),
        Expr::Object { fields, .. } => {
            fields.iter().flat_map(|(_, name, value)| [name, value]).collect()
        }
        Expr::Call { params, .. } => params.iter().collect(),
        Expr::UnaryExpr { expr, .. } => vec![expr],
        Expr::RefDot { refr, .. } => vec![refr],
        Expr::RefBrack { refr, index, .. } => vec![refr, index],
        Expr::BinExpr { lhs, rhs, .. }
        | Expr::BoolExpr { lhs, rhs, .. }
        | Expr::ArithExpr { lhs, rhs, .. }
        | Expr::AssignExpr { lhs, rhs, .. } => vec![lhs, rhs],
        Expr::Membership { key, value, collection, .. } => {
            key.iter().chain([value, collection]).collect()
        }
        Expr::String { .. }
        | Expr::RawString { .. }
        | Expr::Number { .. }
        | Expr::Bool { .. }
        | Expr::Null { .. }
        | Expr::Var { .. }
        | Expr::ArrayCompr { .. }
        | Expr::SetCompr { .. }
        | Expr::ObjectCompr { .. } => Vec::new(),
    }
}

/// The name and location of a rule.
pub(super) struct Head<'a> {
    /// The reference that names it.
    pub(super) name: &'a Ref<Expr>,
    /// Where the rule begins.
    pub(super) span: &'a Span,
}

/// The head of a rule.
pub(super) fn head(rule: &Rule) -> Head<'_> {
    match rule {
        Rule::Spec { head, .. } => match head {
            RuleHead::Compr { refr, span, .. }
            | RuleHead::Set { refr, span, .. }
            | RuleHead::Func { refr, span, .. } => Head { name: refr, span },
        },
        Rule::Default { refr, span, .. } => Head { name: refr, span },
    }
}

/// The arity of a function; `None` for other rules.
pub(super) fn arity(rule: &Rule) -> Option<usize> {
    match rule {
        Rule::Spec { head: RuleHead::Func { args, .. }, .. } => Some(args.len()),
        Rule::Default { args, .. } if !args.is_empty() => Some(args.len()),
        Rule::Spec { .. } | Rule::Default { .. } => None,
    }
}
