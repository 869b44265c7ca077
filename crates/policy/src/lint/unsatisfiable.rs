//! Finds object rules that can never be true, for example because they expect a Terraform plan, a
//! Dockerfile or an admission request.
//!
//! A bundle may mix such rules, and its functions may handle several kinds of input. So only entry
//! points are rejected, and only if every body needs something that no object has.

use std::collections::BTreeMap;

use countersign_manifest::diagnostic::Problem;

use super::entrypoints::EntrypointKind;
use super::symbols::{Path, SymbolTable};

/// What a statement needs in order to be true.
#[derive(Clone, Debug)]
pub(super) enum Precondition {
    /// Something that never exists.
    Never(Problem),
    /// The value of a rule or function, or one of its elements if `member`.
    Rule { path: Path, member: bool },
}

/// One definition of a rule, with what each of its bodies needs.
#[derive(Debug)]
pub(super) struct RuleConditions {
    /// The rule.
    pub(super) path: Path,
    /// Whether it is a partial rule, which is empty rather than undefined if nothing matches.
    pub(super) is_partial: bool,
    /// Whether it is a default.
    pub(super) default: bool,
    /// Whether it is in a selected package and outside test files.
    pub(super) is_evaluated: bool,
    /// The preconditions of each body; there is at least one body.
    pub(super) bodies: Vec<Vec<Precondition>>,
}

/// Reports every entry point that can never produce a result.
pub(super) fn check(
    index: &SymbolTable<'_>,
    definitions: &[RuleConditions],
    problems: &mut Vec<Problem>,
) {
    let mut rules: BTreeMap<&Path, Vec<&RuleConditions>> = BTreeMap::new();
    for definition in definitions {
        rules.entry(&definition.path).or_default().push(definition);
    }
    // Iterate to a fixed point; most bundles need one pass.
    let mut dead: BTreeMap<&Path, Problem> = BTreeMap::new();
    loop {
        let before = dead.len();
        for (path, definitions) in &rules {
            if dead.contains_key(*path) || definitions.iter().any(|one| one.default) {
                continue;
            }
            let reasons: Option<Vec<Problem>> =
                definitions.iter().map(|one| reason(one, &rules, &dead)).collect();
            if let Some(first) = reasons.and_then(|reasons| reasons.into_iter().next()) {
                dead.insert(path, first);
            }
        }
        if dead.len() == before {
            break;
        }
    }
    for definition in definitions.iter().filter(|one| one.is_evaluated && !one.default) {
        let name = definition.path.last().map_or("", String::as_str);
        if EntrypointKind::from_name(name, index.input).is_none() {
            continue;
        }
        if let Some(problem) = reason(definition, &rules, &dead) {
            problems.push(problem);
        }
    }
}

/// Why a definition can never be true; `None` if it can.
fn reason(
    definition: &RuleConditions,
    rules: &BTreeMap<&Path, Vec<&RuleConditions>>,
    dead: &BTreeMap<&Path, Problem>,
) -> Option<Problem> {
    let never = |need: &Precondition| match need {
        Precondition::Never(problem) => Some(problem.clone()),
        Precondition::Rule { path, member } => {
            let problem = dead.get(path)?;
            let gathers = rules.get(path)?.iter().any(|one| one.is_partial);
            (*member || !gathers).then(|| problem.clone())
        }
    };
    let bodies = definition.bodies.iter().map(|needs| needs.iter().find_map(never));
    bodies.collect::<Option<Vec<Problem>>>()?.into_iter().next()
}
