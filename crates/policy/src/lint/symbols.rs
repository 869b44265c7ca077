//! Which names a bundle defines, and where: packages, rules, functions, imports.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::diagnostic::Problem;
use regorus::unstable::{Module, Ref, Rule};
use serde_json::Value;

use super::super::protocol::{ModuleFile, RuleSet};
use super::syntax::{arity, chain, head};
use super::{AGGREGATOR, BUILTIN_PACKAGE};
use crate::input::PolicyInput;

/// A path beneath `data`.
pub(super) type Path = Vec<String>;

/// A parsed module with its package and imports.
pub(super) struct ParsedModule<'a> {
    /// Its source file.
    pub(super) file: &'a ModuleFile,
    /// Its syntax tree.
    pub(super) module: &'a Ref<Module>,
    /// Its package.
    pub(super) package: Path,
    /// Imported names, each with its full path from `data` or `input`.
    pub(super) aliases: BTreeMap<String, Path>,
}

/// A rule or function, across all its definitions.
#[derive(Default)]
pub(super) struct RuleSymbol {
    /// File of the first definition.
    pub(super) file: String,
    /// Line of the first definition.
    pub(super) line: u32,
    /// Arities of its definitions; empty if it is not a function.
    pub(super) arities: BTreeSet<usize>,
    /// Whether any definition is a rule rather than a function.
    pub(super) value: bool,
}

/// Every name that a bundle defines.
pub(super) struct SymbolTable<'a> {
    /// What the rules receive as `input`.
    pub(super) input: PolicyInput,
    /// In the order of the files.
    pub(super) modules: Vec<ParsedModule<'a>>,
    /// Rules and functions by path.
    pub(super) rules: BTreeMap<Path, RuleSymbol>,
    /// The data document.
    pub(super) data: &'a Value,
}

impl<'a> SymbolTable<'a> {
    /// Collects the names, and reports invalid packages and imports.
    pub(super) fn build(
        set: &'a RuleSet,
        modules: &'a [Ref<Module>],
        data: &'a Value,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let (modules_seen, rules) = (Vec::new(), BTreeMap::new());
        let mut index = Self { input: set.input, modules: modules_seen, rules, data };
        for (file, module) in set.modules.iter().zip(modules) {
            let package = package(file, module, problems);
            let aliases = aliases(file, module, problems);
            for rule in &module.policy {
                index.add(file, &package, rule);
            }
            index.modules.push(ParsedModule { file, module, package, aliases });
        }
        for (path, named) in &index.rules {
            if named.value && !named.arities.is_empty() {
                let message = format!("data.{} is a function and a rule", path.join("."));
                problems.push(Problem::in_file(&named.file, named.line, message));
            }
        }
        index
    }

    fn add(&mut self, file: &ModuleFile, package: &Path, rule: &Rule) {
        let head = head(rule);
        let path = [package.clone(), chain(head.name).names()].concat();
        let named = self.rules.entry(path).or_insert_with(|| RuleSymbol {
            file: file.file.clone(),
            line: head.span.line,
            ..RuleSymbol::default()
        });
        match arity(rule) {
            Some(arity) => {
                named.arities.insert(arity);
            }
            None => named.value = true,
        }
    }

    /// The rules that a reference to `path` may read: those above, at or below it.
    pub(super) fn rules_at<'s>(&'s self, path: &'s [String]) -> impl Iterator<Item = &'s Path> {
        let above = (0..path.len()).filter_map(|length| path.get(..length));
        let above = above.filter_map(|prefix| Some(self.rules.get_key_value(prefix)?.0));
        let beneath = self.rules.range(path.to_vec()..).map(|(rule, _)| rule);
        above.chain(beneath.take_while(move |rule| rule.starts_with(path)))
    }

    /// Whether a rule, a package or data exists at `path`.
    pub(super) fn exists(&self, path: &[String]) -> bool {
        self.rules_at(path).next().is_some()
            || self.modules.iter().any(|module| module.package.starts_with(path))
            || path.iter().try_fold(self.data, |at, name| at.get(name)).is_some()
    }
}

fn package(file: &ModuleFile, module: &Module, problems: &mut Vec<Problem>) -> Path {
    let path = chain(&module.package.refr).names();
    let mut wrong = |message: String, hint: &str| {
        problems.push(Problem::in_file(&file.file, module.package.span.line, message).hint(hint));
    };
    let plain = |part: &String| {
        part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
            && !part.starts_with(|c: char| c.is_ascii_digit())
    };
    if !path.iter().all(plain) {
        wrong(format!("package {} has a part that is not an identifier", path.join(".")), "");
    }
    let first = path.first().map_or("", String::as_str);
    if first == AGGREGATOR {
        wrong(format!("package {AGGREGATOR} is reserved"), "choose another name");
    }
    if first == BUILTIN_PACKAGE && !file.builtin {
        let hint = "choose another name; its rules can be read as data.countersign";
        wrong(format!("packages beneath {BUILTIN_PACKAGE} belong to the built-in bundle"), hint);
    }
    if module.target.is_some() {
        wrong("`__target__` is not a part of Rego".to_owned(), "remove it");
    }
    path
}

fn aliases(
    file: &ModuleFile,
    module: &Module,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, Path> {
    let mut found = BTreeMap::new();
    for import in &module.imports {
        let path = chain(&import.refr).names();
        if !matches!(path.first().map(String::as_str), Some("data" | "input")) {
            continue;
        }
        let name = import.r#as.as_ref().map(|name| name.text().to_owned());
        let Some(name) = name.or_else(|| path.last().cloned()) else { continue };
        if path.len() < 2 && name == "data" {
            let message = "`import data` takes in everything; name a package";
            problems.push(Problem::in_file(&file.file, import.span.line, message));
        }
        found.insert(name, path);
    }
    found
}
