//! Static checks that run before evaluation. They report, with file and line, mistakes that the
//! engine would notice only when it reaches a rule, or never.

mod arguments;
mod builtins;
mod calls;
mod constant_tests;
mod data_conflicts;
mod entrypoints;
mod expected_input;
mod heads;
mod helper_rules;
mod imports;
mod passes;
mod recursion;
mod rewrites;
mod symbols;
mod input_paths;
mod literals;
mod misspellings;
mod unsatisfiable;
mod object;
mod scope;
mod syntax;
mod resolve;

use countersign_manifest::diagnostic::Problem;
use regorus::Engine;
use serde_json::Value;

use super::engine;
use super::protocol::RuleSet;

pub(super) use entrypoints::{Entrypoint, EntrypointKind, TestCase};
pub use expected_input::expected_input;

/// Root package of the built-in bundle.
pub(super) const BUILTIN_PACKAGE: &str = "countersign";
/// Package of the generated module, which no bundle may define.
pub(super) const AGGREGATOR: &str = "__countersign";

/// The entry points and tests of a valid rule set.
#[derive(Debug, Default)]
pub(super) struct Catalogue {
    /// One per package and kind, sorted.
    pub(super) entries: Vec<Entrypoint>,
    /// Every test, by file and line.
    pub(super) tests: Vec<TestCase>,
    /// Tests that cannot work, such as for a flag that does not exist.
    pub(super) misspellings: Vec<Problem>,
    /// What must be rewritten before the modules are evaluated.
    pub(super) rewrites: rewrites::Rewrites,
}

impl Catalogue {
    /// The number of rule definitions to evaluate.
    pub(super) fn rule_count(&self) -> u32 {
        let asked = self.entries.iter().filter(|entry| entry.kind != EntrypointKind::Exception);
        let rules: usize = asked.map(|entry| entry.definitions.len()).sum();
        u32::try_from(rules).unwrap_or(u32::MAX)
    }
}

/// Parses every module into `engine` and checks them together.
pub(super) fn check(
    engine: &mut Engine,
    set: &RuleSet,
    data: &Value,
) -> Result<Catalogue, Vec<Problem>> {
    let mut problems = Vec::new();
    for file in &set.modules {
        if let Err(found) = engine::add_module(engine, &file.file, &file.text) {
            problems.push(found);
        }
    }
    // Stop here: every name from a module that failed to parse would look undefined.
    if !problems.is_empty() {
        return Err(problems);
    }
    let parsed = engine.get_modules().clone();
    let index = symbols::SymbolTable::build(set, &parsed, data, &mut problems);
    let passes::Pass { problems: in_rules, mut misspellings, rewrites, uses, .. } =
        passes::check_rules(&index);
    problems.extend(in_rules);
    misspellings.extend(misspellings::check_settings(&set.data));
    misspellings.sort();
    misspellings.dedup();
    let catalogue =
        Catalogue { misspellings, rewrites, ..entrypoints::collect(&index, &uses, &mut problems) };
    data_conflicts::check(&index, data, &mut problems);
    recursion::check(&index, &uses, &mut problems);
    if catalogue.entries.is_empty() && problems.is_empty() {
        let message =
            "no package defines `deny`, `warn` or `require_approval`: nothing would be evaluated";
        problems.push(Problem::new(message));
    }
    if problems.is_empty() {
        Ok(catalogue)
    } else {
        problems.sort();
        problems.dedup();
        Err(problems)
    }
}
