//! Determines which variables a rule body binds. Expressions under `not` bind nothing.

use std::collections::{BTreeMap, BTreeSet};

use regorus::unstable::{AssignOp, Expr, Literal, Query};

use super::builtins::{Builtin, builtin};
use super::syntax::{InputPath, chain, subexpressions};

/// The bound and the declared variables of a body.
#[derive(Default)]
pub(super) struct Scope {
    /// Bound on every path through the body.
    pub(super) bound: BTreeSet<String>,
    /// Declared by `some` or `:=`; these shadow global names.
    pub(super) declared: BTreeSet<String>,
    /// The path into `input` that each variable refers to, if known.
    pub(super) input_paths: BTreeMap<String, InputPath>,
}

/// Builds the scope of a body. `global` tests whether an undeclared name is a rule or an import.
pub(super) fn from_query(query: &Query, global: &dyn Fn(&str) -> bool) -> Scope {
    let mut scope = Scope::default();
    // Declarations apply to the whole body, so collect them first.
    for stmt in &query.stmts {
        match &stmt.literal {
            Literal::SomeVars { vars, .. } => {
                scope.declared.extend(vars.iter().map(|name| name.text().to_owned()));
            }
            Literal::SomeIn { key, value, .. } => {
                for pattern in key.iter().chain([value]) {
                    pattern_names(pattern, &mut |name| {
                        scope.declared.insert(name.to_owned());
                    });
                }
            }
            Literal::Expr { expr, .. } => {
                if let Expr::AssignExpr { op: AssignOp::ColEq, lhs, .. } = expr.as_ref() {
                    pattern_names(lhs, &mut |name| {
                        scope.declared.insert(name.to_owned());
                    });
                }
            }
            Literal::NotExpr { .. } | Literal::Every { .. } => {}
        }
    }
    let declared = scope.declared.clone();
    let mut bind = |name: &str| {
        if declared.contains(name) || !global(name) {
            scope.bound.insert(name.to_owned());
        }
    };
    for stmt in &query.stmts {
        match &stmt.literal {
            Literal::SomeVars { .. } | Literal::NotExpr { .. } => {}
            Literal::SomeIn { key, value, collection, .. } => {
                for pattern in key.iter().chain([value]) {
                    pattern_names(pattern, &mut bind);
                }
                visit_bindings(collection, &mut bind);
            }
            Literal::Expr { expr, .. } => visit_bindings(expr, &mut bind),
            Literal::Every { domain, .. } => visit_bindings(domain, &mut bind),
        }
    }
    scope
}

/// Every variable of a pattern: `x`, `[a, b]`, `{"k": v}`.
pub(super) fn pattern_names(pattern: &Expr, name: &mut dyn FnMut(&str)) {
    if let Expr::Var { span, .. } = pattern {
        name(span.text());
    } else if let Expr::Array { items, .. } = pattern {
        items.iter().for_each(|item| pattern_names(item, name));
    } else if let Expr::Object { fields, .. } = pattern {
        fields.iter().for_each(|(_, _, value)| pattern_names(value, name));
    }
}

/// Calls `bind` for each variable that an expression outside `not` binds.
fn visit_bindings(expr: &Expr, bind: &mut dyn FnMut(&str)) {
    if let Expr::AssignExpr { op, lhs, rhs, .. } = expr {
        pattern_names(lhs, bind);
        if matches!(op, AssignOp::Eq) {
            pattern_names(rhs, bind);
        }
    } else if let Expr::RefBrack { index, .. } = expr {
        pattern_names(index, bind);
    } else if let Expr::Call { fcn, params, .. } = expr {
        // `walk(x, [path, value])`: the extra argument receives the result.
        if let Builtin::Arity(arity) = builtin(&chain(fcn).names().join("."))
            && params.len() == arity + 1
            && let Some(out) = params.last()
        {
            pattern_names(out, bind);
        }
    }
    for part in subexpressions(expr) {
        visit_bindings(part, bind);
    }
}
