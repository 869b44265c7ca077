//! Rejects direct and indirect recursion, which would abort the engine's process.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::diagnostic::Problem;

use super::symbols::{Path, SymbolTable};

/// What each rule reads.
pub(super) type RuleDependencies = BTreeMap<Path, BTreeSet<Path>>;

/// Reports recursive rules. Iterative, so a long chain of rules cannot overflow the stack.
pub(super) fn check(index: &SymbolTable<'_>, uses: &RuleDependencies, problems: &mut Vec<Problem>) {
    let mut readers: BTreeMap<&Path, Vec<&Path>> = BTreeMap::new();
    let mut open: BTreeMap<&Path, usize> = BTreeMap::new();
    for (reader, read) in uses {
        open.insert(reader, read.len());
        for rule in read {
            readers.entry(rule).or_default().push(reader);
        }
    }
    let mut settled: Vec<&Path> =
        index.rules.keys().filter(|rule| open.get(rule).is_none_or(|count| *count == 0)).collect();
    while let Some(rule) = settled.pop() {
        open.remove(rule);
        for reader in readers.get(rule).into_iter().flatten() {
            if let Some(count) = open.get_mut(*reader) {
                *count -= 1;
                if *count == 0 {
                    settled.push(reader);
                }
            }
        }
    }
    // Every remaining rule is in a cycle or depends on one. Report one cycle per run.
    if let Some(start) = open.keys().next().copied() {
        let circle = find_cycle(start, uses, &open);
        if let Some(named) = circle.first().and_then(|first| index.rules.get(*first)) {
            let names: Vec<String> =
                circle.iter().chain(circle.first()).map(|rule| rule.join(".")).collect();
            let message = format!("recursion: {}", names.join(" needs "));
            problems.push(Problem::in_file(&named.file, named.line, message));
        }
    }
}

fn find_cycle<'a>(
    start: &'a Path,
    uses: &'a RuleDependencies,
    open: &BTreeMap<&Path, usize>,
) -> Vec<&'a Path> {
    let mut way: Vec<&Path> = Vec::new();
    let mut at = start;
    loop {
        if let Some(seen) = way.iter().position(|rule| *rule == at) {
            return way.split_off(seen);
        }
        way.push(at);
        let next = uses.get(at).and_then(|read| read.iter().find(|rule| open.contains_key(rule)));
        match next {
            Some(next) => at = next,
            None => return way,
        }
    }
}
