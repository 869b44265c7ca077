//! Runs the visitor over the rules of a bundle.

use countersign_manifest::diagnostic::Problem;
use regorus::unstable::Rule;

use super::arguments::Arguments;
use super::entrypoints::{is_partial_rule, is_selected};
use super::expected_input::ReadMembers;
use super::heads;
use super::helper_rules::HelperRules;
use super::input_paths::InputSchema;
use super::recursion::RuleDependencies;
use super::resolve::RuleVisitor;
use super::rewrites::Rewrites;
use super::symbols::{ParsedModule, SymbolTable};
use super::syntax::{arity, chain, head};
use super::unsatisfiable::{self, RuleConditions};
use crate::input::PolicyInput;

/// Each pass follows `input` through one more helper rule.
const MAX_HELPER_DEPTH: usize = 4;

/// What a pass over the rules has found.
#[derive(Default)]
pub(super) struct Pass {
    pub(super) problems: Vec<Problem>,
    pub(super) misspellings: Vec<Problem>,
    pub(super) rewrites: Rewrites,
    pub(super) members: ReadMembers,
    pub(super) uses: RuleDependencies,
    definitions: Vec<RuleConditions>,
    helpers: HelperRules,
}

/// Checks every rule.
pub(super) fn check_rules(index: &SymbolTable<'_>) -> Pass {
    let shape = InputSchema::for_plan();
    let mut pass = visit_modules(index, index.modules.iter(), &shape, None);
    if index.input == PolicyInput::Plan {
        pass.misspellings.extend(mistakes_behind_helpers(index, &shape));
    } else {
        unsatisfiable::check(index, &pass.definitions, &mut pass.problems);
    }
    pass
}

/// These are only warnings, because a project whose policies have one must still load.
fn mistakes_behind_helpers(index: &SymbolTable<'_>, shape: &InputSchema) -> Vec<Problem> {
    let own = index.modules.iter().filter(|module| !module.file.builtin && !module.file.tests);
    let mut pass = Pass::default();
    for _ in 0..=MAX_HELPER_DEPTH {
        let known = pass.helpers;
        pass = visit_modules(index, own.clone(), shape, Some(&known));
        if pass.helpers == known {
            break;
        }
    }
    [pass.problems, pass.misspellings].concat()
}

fn visit_modules<'a>(
    index: &'a SymbolTable<'a>,
    modules: impl Iterator<Item = &'a ParsedModule<'a>>,
    shape: &InputSchema,
    helpers: Option<&HelperRules>,
) -> Pass {
    let mut pass = Pass::default();
    let mut arguments = Arguments::default();
    for module in modules {
        check_imports(index, module, &mut pass.problems);
        for rule in &module.module.policy {
            heads::rewrite(module.file, rule, &mut pass.rewrites);
            let path = [module.package.clone(), chain(head(rule).name).names()].concat();
            arguments.enter_definition(&path, rule);
            let mut visitor = RuleVisitor {
                index,
                module,
                shape,
                helpers,
                problems: &mut pass.problems,
                misspellings: &mut pass.misspellings,
                members: &mut pass.members,
                arguments: &mut arguments,
                rewrites: arity(rule).is_some().then_some(&mut pass.rewrites),
                reads: pass.uses.entry(path.clone()).or_default(),
                scopes: Vec::new(),
                bodies: Vec::new(),
                needed: false,
                allow_constant: false,
            };
            visitor.visit_rule(rule);
            if helpers.is_some() {
                pass.helpers.add_definition(path.clone(), visitor.input_part_of(rule));
            }
            pass.definitions.push(RuleConditions {
                path,
                is_partial: is_partial_rule(rule),
                default: matches!(rule.as_ref(), Rule::Default { .. }),
                is_evaluated: is_selected(module) && !module.file.tests,
                bodies: visitor.bodies,
            });
        }
    }
    pass.misspellings.extend(arguments.unknown_fields(shape));
    pass
}

fn check_imports(index: &SymbolTable<'_>, module: &ParsedModule<'_>, problems: &mut Vec<Problem>) {
    for import in &module.module.imports {
        let chain = chain(&import.refr);
        let needed = index.input == PolicyInput::Plan;
        if needed && chain.variable() == Some("data") && !index.exists(&chain.static_prefix()) {
            let message = format!("nothing is defined at {}", import.refr.span().text());
            problems.push(Problem::in_file(&module.file.file, import.span.line, message));
        }
    }
}
