//! Moves the terms of a rule's head into a comprehension, before the engine gets a module.
//!
//! If a head is undefined for one solution of the body, regorus 0.14.1 drops the results so far, and
//! fails at the next one (`eval_output_expr_in_loop` in `interpreter.rs`). So a `deny` could silently
//! pass. A comprehension skips such a solution, as OPA does. `deny contains f(x) if BODY` becomes:
//!
//! ```text
//! deny contains __head0 if { __heads := {[(f(x))] | BODY}; [__head0] := __heads[_] }
//! ```

use std::ops::Range;

use regorus::unstable::{Expr, Rule, RuleHead, Span};

use super::rewrites::Rewrites;
use crate::protocol::ModuleFile;

/// A key or the value in a head.
struct Term<'a> {
    expr: &'a Expr,
    /// The engine's span of an object or of parentheses is too short, so this comes from what is around it.
    bytes: Range<usize>,
}

/// Rewrites a rule that has one body, and a head that can be undefined.
pub(super) fn rewrite(module: &ModuleFile, rule: &Rule, rewrites: &mut Rewrites) {
    let Rule::Spec { head, bodies, .. } = rule else { return };
    let [body] = bodies.as_slice() else { return };
    let Some(mut terms) = terms_of(head, &module.text) else { return };
    terms.retain(|term| !is_scalar(term.expr));
    if terms.iter().all(|term| matches!(term.expr, Expr::Var { .. })) {
        return;
    }

    let mut variables = Vec::new();
    let mut values = Vec::new();
    for (number, Term { bytes, .. }) in terms.into_iter().enumerate() {
        let variable = format!("__head{number}");
        values.push(format!("({})", module.text.get(bytes.clone()).unwrap_or_default()));
        rewrites.replace(module, bytes, format!(" {variable}"));
        variables.push(variable);
    }
    let opening = format!("{{ __heads := {{[{}] | ", values.join(", "));
    let closing = format!("}}; [{}] := __heads[_] }}", variables.join(", "));

    // These take the place of the body's own braces, if it has them.
    let query = &body.query;
    let has_braces = query.stmts.first().is_some_and(|first| first.span.start > query.span.start);
    let brace_length = usize::from(has_braces);
    let Range { start, end } = bytes_of(&query.span, &module.text);
    rewrites.replace(module, start..start + brace_length, opening);
    rewrites.replace(module, end - brace_length..end, closing);
}

/// `None` for a function.
fn terms_of<'a>(head: &'a RuleHead, text: &str) -> Option<Vec<Term<'a>>> {
    let (span, name, value, operator) = match head {
        RuleHead::Set { span, refr, key } => (span, refr, key.as_ref(), "contains"),
        RuleHead::Compr { span, refr, assign } => {
            (span, refr, assign.as_ref().map(|assign| &assign.value), "=")
        }
        RuleHead::Func { .. } => return None,
    };
    let mut terms = Vec::new();
    let mut step: &Expr = name;
    while let Expr::RefDot { refr, .. } | Expr::RefBrack { refr, .. } = step {
        // In a head, the span of such a step ends before its `]`.
        if let Expr::RefBrack { span, index, .. } = step {
            let bytes = offset_after("[", refr, text)?..bytes_of(span, text).end;
            terms.push(Term { expr: index, bytes });
        }
        step = refr;
    }
    if let Some(value) = value {
        let end = bytes_of(span, text).end;
        // Rego v0 writes the member of a set as `deny[msg]`.
        let bytes = if text.get(name.span().end as usize..)?.starts_with('[') {
            offset_after("[", name, text)?..end - 1
        } else {
            offset_after(operator, name, text)?..end
        };
        terms.push(Term { expr: value, bytes });
    }
    Some(terms)
}

/// The engine's span lacks the outer quote if it begins or ends with a string.
fn bytes_of(span: &Span, text: &str) -> Range<usize> {
    const QUOTES: [char; 2] = ['"', '`'];
    let (start, end) = (span.start as usize, span.end as usize);
    let begins_with_string = text.get(..start).is_some_and(|before| before.ends_with(QUOTES));
    let ends_with_string = text.get(end..).is_some_and(|after| after.starts_with(QUOTES));
    start - usize::from(begins_with_string)..end + usize::from(ends_with_string)
}

/// Where the first `token` that follows a reference ends.
fn offset_after(token: &str, reference: &Expr, text: &str) -> Option<usize> {
    let start = reference.span().end as usize;
    Some(start + text.get(start..)?.find(token)? + token.len())
}

fn is_scalar(expr: &Expr) -> bool {
    matches!(
        expr,
        Expr::String { .. }
            | Expr::RawString { .. }
            | Expr::Number { .. }
            | Expr::Bool { .. }
            | Expr::Null { .. }
    )
}
