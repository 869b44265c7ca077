//! Parses and checks a rule file, and runs its tests.

use countersign_manifest::document::effect::Class;
use thiserror::Error;

use super::format::{Direction, FieldRule, Resource, RuleFile, Test};
use super::pattern::FieldPattern;
use super::{RuleSet, Subject};

/// The end of the name of a rule file in a policy bundle.
pub const SUFFIX: &str = ".risk.toml";

/// A project's files can only add to what the built-in rules find.
const ONLY_BUILT_IN: &str =
    "`baseline`, `replace`, `by-code` and `catch-all` are only for the built-in files; remove it";

const NEEDS_SENTENCE: &str = "missing field `says`";

/// Why a rule file is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{file}:{line}: {message}")]
pub struct RuleFileError {
    /// The file.
    pub file: String,
    /// The line, from 1.
    pub line: u32,
    /// What is wrong.
    pub message: String,
}

fn line_at(text: &str, offset: usize) -> u32 {
    let breaks = text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    u32::try_from(breaks + 1).unwrap_or(u32::MAX)
}

impl RuleFile {
    /// Parses the text of the file `name`.
    ///
    /// # Errors
    /// [`RuleFileError`] for the first mistake.
    pub fn parse(name: &str, text: &str) -> Result<Self, RuleFileError> {
        let error = |offset, message: &str| RuleFileError {
            file: name.to_owned(),
            line: line_at(text, offset),
            message: message.to_owned(),
        };
        let file: Self = toml::from_str(text)
            .map_err(|cause| error(cause.span().unwrap_or_default().start, cause.message()))?;
        if file.baseline {
            return Err(error(text.find("baseline").unwrap_or_default(), ONLY_BUILT_IN));
        }
        for resource in &file.resource {
            check_resource(resource.get_ref()).map_err(|why| error(resource.span().start, why))?;
            for rule in &resource.get_ref().update {
                check_rule(rule.get_ref()).map_err(|why| error(rule.span().start, why))?;
            }
        }
        Ok(file)
    }

    /// The tests, each with its line in `text`, from which the file was parsed.
    pub fn tests<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (u32, &'a Test)> {
        self.test.iter().map(|test| (line_at(text, test.span().start), test.get_ref()))
    }
}

fn check_resource(resource: &Resource) -> Result<(), &'static str> {
    let is_type = |name: &String| name.contains(['/', '_', ':']) && name.matches('/').count() < 2;
    if resource.types.is_empty() || !resource.types.iter().all(is_type) {
        return Err("`types` needs names like group/Kind (no version), AWS::S3::Bucket or aws_vpc");
    }
    let references = || resource.refers.iter().chain(&resource.provides);
    let is_kind = |name: &String| name.matches('/').count() == 1 && !name.contains('*');
    if references().any(|one| one.types.is_empty() || !one.types.iter().all(is_kind)) {
        return Err("the `types` of a reference need names like group/Kind or /Secret");
    }
    let mut paths = references().flat_map(|one| &one.paths).chain(&resource.harmless);
    if paths.any(FieldPattern::is_relative) {
        return Err("the paths of `harmless`, `refers` and `provides` must begin with /");
    }
    if !resource.replace.is_empty() {
        return Err(ONLY_BUILT_IN);
    }
    let lifecycle = || resource.create.iter().chain(&resource.delete);
    if lifecycle().any(|rule| rule.says.as_str().is_empty()) {
        return Err(NEEDS_SENTENCE);
    }
    if lifecycle().any(|rule| rule.class.is_none() && rule.flags.is_empty()) {
        return Err("a rule for `create` or `delete` needs a `class` or `flags`");
    }
    if resource.delete.iter().any(|rule| rule.class.is_some_and(|class| class < Class::Mutating)) {
        return Err("the class of a deletion is at least `mutating`");
    }
    Ok(())
}

fn check_rule(rule: &FieldRule) -> Result<(), &'static str> {
    if rule.by_code || rule.catch_all {
        return Err(ONLY_BUILT_IN);
    }
    if rule.says.as_str().is_empty() {
        return Err(NEEDS_SENTENCE);
    }
    if rule.paths.is_empty() || rule.paths.iter().any(FieldPattern::is_relative) {
        return Err("`paths` needs at least one path, and each must begin with /");
    }
    if rule.class.is_some_and(|class| class < Class::Mutating) {
        return Err("the class of an update is at least `mutating`");
    }
    let compares_amounts = matches!(
        rule.when,
        Direction::Lowered
            | Direction::Raised
            | Direction::Halved
            | Direction::Multiplied
            | Direction::Narrowed
            | Direction::Widened
    );
    if !rule.unlimited.is_empty() && !compares_amounts {
        return Err(
            "`unlimited` needs `when = \"lowered\"`, `raised`, `halved`, `multiplied`, `narrowed` or `widened`",
        );
    }
    Ok(())
}

impl Test {
    /// Runs the test.
    ///
    /// # Errors
    /// What the rules say instead.
    pub fn run(&self, rules: &RuleSet) -> Result<(), String> {
        let found = rules.evaluate(&Subject::new(&self.type_name, &self.before, &self.after));
        let category = rules.category(&self.type_name).filter(|_| self.after.is_null());
        let class = found.class().max(category.map(|category| category.on_delete().0));
        if (class, &found.flags()) == (self.class, &self.flags) {
            return Ok(());
        }
        let class = class.map_or("no class".to_owned(), |class| class.to_string());
        Err(format!("the rules give {class} and the flags {}", serde_json::json!(found.flags())))
    }
}
