//! Checks that every called function exists, is deterministic and gets the right number of
//! arguments. Also checks functions substituted by `with`.

use regorus::unstable::{Expr, Span, WithModifier};

use super::super::data::closest_name;
use super::super::functions;
use super::builtins::{self, Builtin, builtin};
use super::resolve::RuleVisitor;
use super::symbols::RuleSymbol;
use super::syntax::chain;

impl RuleVisitor<'_, '_> {
    pub(super) fn check_call(&mut self, span: &Span, function: &Expr, given: usize) {
        let chain = chain(function);
        let (Some(name), true) = (chain.variable(), chain.is_static()) else {
            self.report(span, "a call of something that is not a function".to_owned(), "");
            return;
        };
        let dotted = chain.names().join(".");
        let path = self.full_path(name, &chain);
        let path = path.as_ref().and_then(|path| path.split_first());
        if let Some((root, path)) = path {
            let found = self.index.rules.get_key_value(path);
            match found {
                Some((path, RuleSymbol { arities, .. }))
                    if root == "data" && !arities.is_empty() =>
                {
                    let wanted: Vec<String> = arities.iter().map(usize::to_string).collect();
                    if !arities.contains(&given) {
                        let message = format!(
                            "{dotted} takes {} arguments, {given} are given",
                            wanted.join(" or ")
                        );
                        self.report(span, message, "");
                    }
                    let path = path.clone();
                    self.require_rule(&path, false);
                    self.reads.insert(path);
                }
                _ => self.report(span, format!("{dotted} is not a function"), ""),
            }
            return;
        }
        self.check_builtin(span, &dotted, Some(given));
    }

    fn check_builtin(&mut self, span: &Span, name: &str, given: Option<usize>) {
        match builtin(name) {
            Builtin::Variadic => {}
            Builtin::V0Only(_) if self.module.module.rego_v1 => {
                self.report(span, format!("Rego v1 has no function {name}"), "");
            }
            Builtin::Arity(arity) | Builtin::V0Only(arity) => {
                // The engine's own functions accept an extra output argument.
                let more = usize::from(!functions::is_extension(name));
                if let Some(given) = given
                    && given != arity
                    && given != arity + more
                {
                    let message = format!("{name} takes {arity} arguments, {given} are given");
                    self.report(span, message, "");
                }
            }
            Builtin::Banned => {
                let message = format!("{name} is not available");
                let hint = "its result is not determined by the plan; put the values you need in a data file";
                self.report(span, message, hint);
            }
            Builtin::Unknown => {
                let functions =
                    self.index.rules.iter().filter(|(_, named)| !named.arities.is_empty());
                let mut known: Vec<&str> = builtins::names().collect();
                known.extend(functions.filter_map(|(path, _)| {
                    let (last, package) = path.split_last()?;
                    (package == self.module.package).then_some(last.as_str())
                }));
                let near = closest_name(name, known.into_iter());
                let hint = near.map_or(String::new(), |near| format!("did you mean {near}?"));
                self.report(span, format!("there is no function {name}"), &hint);
            }
        }
    }

    pub(super) fn check_with(&mut self, with: &WithModifier) {
        let target = chain(&with.refr);
        if let Some(name) = target.variable() {
            if self.is_global(name) {
                // `with input.x` and `with data.x` have no effect unless the path exists.
                self.check_reference(with.refr.span(), name, &target);
            } else {
                self.check_builtin(with.refr.span(), &target.names().join("."), None);
            }
        }
        let value = chain(&with.r#as);
        match value.variable() {
            Some(name) if !self.is_global(name) && !self.is_declared(name) => {
                self.check_builtin(with.r#as.span(), &value.names().join("."), None);
            }
            Some(_) | None => self.visit_expr(&with.r#as),
        }
    }
}
