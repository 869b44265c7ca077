//! Finds the rules to evaluate: the sets `deny`, `warn` and `require_approval`, plus conftest's
//! names for objects. A misspelled name or a test in the wrong file would be silently skipped, so
//! both are errors.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::diagnostic::Problem;
use countersign_risk::rules::pattern::glob;
use regorus::unstable::{Expr, Rule, RuleHead};

use super::recursion::RuleDependencies;
use super::symbols::{ParsedModule, Path, SymbolTable};
use super::syntax::{arity, chain, head};
use crate::input::PolicyInput;

/// The effect of an entry point's results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EntrypointKind {
    /// Refuses the plan.
    Deny,
    /// Warns the reviewer.
    Warn,
    /// Raises the quorum.
    RequireApproval,
    /// Exempts an object from the named rules.
    Exception,
}

impl EntrypointKind {
    const ALL: [Self; 3] = [Self::Deny, Self::Warn, Self::RequireApproval];

    /// Its name in a package.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Deny => "deny",
            Self::Warn => "warn",
            Self::RequireApproval => "require_approval",
            Self::Exception => "exception",
        }
    }

    /// Classifies a rule by name; `None` if it is not an entry point.
    pub(super) fn from_name(name: &str, input: PolicyInput) -> Option<Self> {
        let exact = Self::ALL.into_iter().find(|kind| kind.name() == name);
        if exact.is_some() || input == PolicyInput::Plan {
            return exact;
        }
        if name == Self::Exception.name() {
            return Some(Self::Exception);
        }
        let prefixes = [("deny_", Self::Deny), ("violation_", Self::Deny), ("warn_", Self::Warn)];
        let named = format!("{name}_");
        let (prefix, kind) = prefixes.into_iter().find(|(prefix, _)| named.starts_with(prefix))?;
        let mut parts = named.strip_prefix(prefix)?.split_terminator('_');
        let plain =
            |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric());
        parts.all(plain).then_some(kind)
    }
}

/// One definition of an entry point.
#[derive(Debug)]
pub(crate) struct Definition {
    /// `bundle/path`.
    pub(crate) file: String,
    /// Line of its head.
    pub(crate) line: u32,
    /// Its source text, searched for the id of a finding.
    pub(crate) source: String,
}

/// A rule to evaluate, with all its definitions in one package.
#[derive(Debug)]
pub(crate) struct Entrypoint {
    /// The package, without `data.`.
    pub(crate) package: String,
    /// Its name in the package.
    pub(crate) name: String,
    /// The effect of its results.
    pub(crate) kind: EntrypointKind,
    /// In the order of files and lines; never empty.
    pub(crate) definitions: Vec<Definition>,
}

/// A `test_` or `todo_test_` rule in a file whose tests are run.
#[derive(Debug)]
pub(crate) struct TestCase {
    /// Package and name, without `data.`.
    pub(crate) name: String,
    /// `bundle/path`.
    pub(crate) file: String,
    /// Line of its head.
    pub(crate) line: u32,
    /// Why it cannot be run; empty if it can.
    pub(crate) invalid_reason: &'static str,
    /// Whether it is a `todo_test_`, which is skipped.
    pub(crate) todo: bool,
}

/// Collects entry points and tests. `uses` identifies helper rules that other rules read.
pub(super) fn collect(
    index: &SymbolTable<'_>,
    uses: &RuleDependencies,
    problems: &mut Vec<Problem>,
) -> super::Catalogue {
    let input = index.input;
    let mut entries: BTreeMap<(Path, EntrypointKind, String), Vec<Definition>> = BTreeMap::new();
    let mut tests: Vec<TestCase> = Vec::new();
    let mut seen: BTreeSet<String> = BTreeSet::new();
    for module in &index.modules {
        for rule in &module.module.policy {
            let chain = chain(head(rule).name);
            let name = chain.variable().unwrap_or_default();
            let is_test = name.starts_with("test_") || name.starts_with("todo_test_");
            if module.file.tests || (is_test && input != PolicyInput::Plan) {
                if is_test && arity(rule).is_none() {
                    add_test(module, rule, &mut tests, &mut seen);
                }
                if module.file.tests {
                    refuse_entry_in_tests(module, rule, name, problems);
                }
                continue;
            }
            if is_test {
                let message = format!("{name} would never run: it is not in a test file");
                let hint = "move it to a file that ends in _test.rego";
                problems.push(problem_at(module, rule, message).hint(hint));
            }
            let asked = EntrypointKind::from_name(name, input).filter(|_| is_selected(module));
            match asked {
                Some(_) if input != PolicyInput::Plan && arity(rule).is_some() => {}
                Some(kind) if is_set(rule) || (input != PolicyInput::Plan && is_list(rule)) => {
                    let definition = Definition {
                        file: module.file.file.clone(),
                        line: head(rule).span.line,
                        source: rule.span().text().to_owned(),
                    };
                    let key = (module.package.clone(), kind, name.to_owned());
                    entries.entry(key).or_default().push(definition);
                }
                Some(_) => {
                    let message = format!("`{name}` must be a set");
                    let hint = format!("write `{name} contains finding if {{ … }}`");
                    problems.push(problem_at(module, rule, message).hint(hint));
                }
                None if input != PolicyInput::Plan => {
                    let path = [module.package.clone(), vec![name.to_owned()]].concat();
                    let is_part = || uses.values().any(|read| read.contains(&path));
                    if is_selected(module) && is_partial_rule(rule) && !is_part() {
                        check_object_rule_name(module, rule, name, problems);
                    }
                }
                None => check_plan_rule_name(module, rule, name, problems),
            }
        }
    }
    let entries = entries.into_iter().map(|((package, kind, name), definitions)| Entrypoint {
        package: package.join("."),
        name,
        kind,
        definitions,
    });
    super::Catalogue { entries: entries.collect(), tests, ..super::Catalogue::default() }
}

fn problem_at(module: &ParsedModule<'_>, rule: &Rule, message: String) -> Problem {
    Problem::in_file(&module.file.file, head(rule).span.line, message)
}

/// Whether the rule has the form `name contains x`.
fn is_set(rule: &Rule) -> bool {
    let Rule::Spec { head: RuleHead::Set { refr, key, .. }, .. } = rule else { return false };
    key.is_some() && matches!(refr.as_ref(), Expr::Var { .. })
}

/// Whether the rule has the form `name := …` with a value that may be a list.
fn is_list(rule: &Rule) -> bool {
    let (name, value) = match rule {
        Rule::Spec { head: RuleHead::Compr { refr, assign: Some(assign), .. }, .. } => {
            (refr, &assign.value)
        }
        Rule::Default { refr, value, .. } => (refr, value),
        Rule::Spec { .. } => return false,
    };
    let never_a_list = matches!(
        value.as_ref(),
        Expr::String { .. }
            | Expr::RawString { .. }
            | Expr::Number { .. }
            | Expr::Bool { .. }
            | Expr::Null { .. }
            | Expr::Object { .. }
            | Expr::ObjectCompr { .. }
    );
    !never_a_list && matches!(name.as_ref(), Expr::Var { .. })
}

/// Whether the module's package is selected for evaluation.
pub(super) fn is_selected(module: &ParsedModule<'_>) -> bool {
    let package = module.package.join(".");
    let patterns = &module.file.namespaces;
    patterns.is_empty() || patterns.iter().any(|pattern| glob(pattern, &package))
}

/// Reports an unused set named almost like an entry point, which conftest would silently skip.
fn check_object_rule_name(
    module: &ParsedModule<'_>,
    rule: &Rule,
    name: &str,
    problems: &mut Vec<Problem>,
) {
    let folded = name.to_lowercase();
    let known = ["deny", "warn", "violation", "exception"];
    let near = |known: &&str| strsim::damerau_levenshtein(&folded, known) <= 1;
    let meant = known.into_iter().find(near).or_else(|| {
        EntrypointKind::from_name(&folded, PolicyInput::Object)
            .filter(|_| folded != name)
            .map(EntrypointKind::name)
    });
    if let Some(meant) = meant {
        let message = format!("nothing evaluates `{name}`; it looks like `{meant}`");
        let hint = "the names are `deny`, `violation` and `warn`, alone or with `_` and a name";
        problems.push(problem_at(module, rule, message).hint(hint));
    }
}

/// Whether the rule defines a partial set or object, as an intended entry point would.
pub(super) fn is_partial_rule(rule: &Rule) -> bool {
    match rule {
        Rule::Spec { head, .. } => match head {
            RuleHead::Set { .. } => true,
            RuleHead::Compr { refr, .. } => {
                matches!(refr.as_ref(), Expr::RefBrack { .. } | Expr::RefDot { .. })
            }
            RuleHead::Func { .. } => false,
        },
        Rule::Default { .. } => false,
    }
}

fn check_plan_rule_name(
    module: &ParsedModule<'_>,
    rule: &Rule,
    name: &str,
    problems: &mut Vec<Problem>,
) {
    if arity(rule).is_some() {
        return;
    }
    let folded = name.to_lowercase().replace('-', "_");
    // Conftest's rule names are not evaluated for plans.
    let prefixed = ["deny_", "warn_", "require_approval_", "violation_"]
        .iter()
        .any(|prefix| folded.starts_with(prefix));
    let foreign =
        folded == "violation" || folded == "violations" || (prefixed && is_partial_rule(rule));
    let near = EntrypointKind::ALL.into_iter().find(|kind| {
        let most = if *kind == EntrypointKind::RequireApproval { 3 } else { 1 };
        // Every evaluation asks this for every rule, and the lengths alone rule most names out.
        folded.chars().count().abs_diff(kind.name().len()) <= most
            && strsim::damerau_levenshtein(&folded, kind.name()) <= most
    });
    let near = near.or(match folded.as_str() {
        "denied" | "denies" | "denial" | "denials" | "denying" => Some(EntrypointKind::Deny),
        "warned" | "warning" | "warnings" => Some(EntrypointKind::Warn),
        "approval_required" | "needs_approval" => Some(EntrypointKind::RequireApproval),
        _ => None,
    });
    let meant = match near {
        Some(kind) => kind.name(),
        None if foreign && folded.starts_with("warn") => EntrypointKind::Warn.name(),
        None if foreign && folded.starts_with("require") => EntrypointKind::RequireApproval.name(),
        None if foreign => EntrypointKind::Deny.name(),
        None => return,
    };
    let message = format!("nothing evaluates `{name}`; it looks like `{meant}`");
    let hint = if foreign {
        format!("name it `{meant}`, or {CONFTEST_HINT}")
    } else {
        format!("name it `{meant}`, or choose a less similar name if it is a helper rule")
    };
    problems.push(problem_at(module, rule, message).hint(hint));
}

/// Hint for configuring a conftest bundle.
pub(super) const CONFTEST_HINT: &str =
    "declare it as a conftest bundle: {path = \"…\", input = \"object\"} in countersign.toml";

fn refuse_entry_in_tests(
    module: &ParsedModule<'_>,
    rule: &Rule,
    name: &str,
    problems: &mut Vec<Problem>,
) {
    if EntrypointKind::ALL.iter().any(|kind| kind.name() == name) {
        let message = format!("`{name}` is in a test file, which is not loaded with a plan");
        problems.push(problem_at(module, rule, message).hint("move it to a file of rules"));
    }
}

fn add_test(
    module: &ParsedModule<'_>,
    rule: &Rule,
    tests: &mut Vec<TestCase>,
    seen: &mut BTreeSet<String>,
) {
    if !module.file.run {
        return;
    }
    let chain = chain(head(rule).name);
    let name = chain.variable().unwrap_or_default();
    let full = format!("{}.{name}", module.package.join("."));
    let unfit = if !chain.steps.is_empty() || is_set(rule) {
        "it has parameters or gathers values: cases that fail would be absent, not false"
    } else if !seen.insert(full.clone()) {
        "it is defined more than once: one definition could hide another"
    } else {
        ""
    };
    tests.push(TestCase {
        todo: name.starts_with("todo_"),
        name: full,
        file: module.file.file.clone(),
        line: head(rule).span.line,
        invalid_reason: unfit,
    });
}
