//! Looks up the least class of a change to a kind of Kubernetes itself, in `risk/baseline-*`. The
//! other rule files and the rules in code can only raise it.

use countersign_core::document::class::{Certainty, Class};
use serde_json::Value;

use super::format::{FieldRule, Resource};
use super::pattern::{FieldPattern, specificity};
use super::{builtin, compare};

/// The id of the rule for annotations that only describe an object.
pub(crate) const DESCRIPTIVE: &str = "description";

fn entries() -> impl Iterator<Item = &'static Resource> {
    builtin::baseline().flat_map(|file| &file.resource).map(toml::Spanned::get_ref)
}

fn find_entry(group: &str, kind: &str) -> Option<&'static Resource> {
    let is_wanted = |name: &String| {
        name.len() == group.len() + 1 + kind.len() && name.split_once('/') == Some((group, kind))
    };
    entries().find(|entry| entry.types.iter().any(is_wanted))
}

/// The entry for a kind, or else for its whole group.
pub(crate) fn entry_for(group: &str, kind: &str) -> Option<&'static Resource> {
    // A group that is really called `*` must not pass for a known one.
    if group == "*" {
        return None;
    }
    find_entry(group, kind).or_else(|| find_entry(group, "*"))
}

fn field_rules(entry: Option<&'static Resource>) -> impl Iterator<Item = &'static FieldRule> {
    entry.into_iter().flat_map(|entry| &entry.update).map(toml::Spanned::get_ref)
}

fn rules_of_every_kind() -> impl Iterator<Item = &'static FieldRule> {
    field_rules(find_entry("*", "*"))
}

/// Whether an annotation only describes its object, or is the bookkeeping of a deployment tool.
pub(crate) fn is_descriptive_annotation(key: &str) -> bool {
    let path = ["metadata", "annotations", key].map(str::to_owned);
    rules_of_every_kind()
        .any(|rule| rule.id.as_str() == DESCRIPTIVE && rule.specificity_for(&path).is_some())
}

/// The rule for a changed field, with its old and new value. Prefers the more specific path, then a
/// rule with a condition, then a rule of the kind's own entry, and then the more severe one.
pub(crate) fn rule_for(
    entry: Option<&'static Resource>,
    path: &[String],
    values: [Option<&Value>; 2],
) -> Option<&'static FieldRule> {
    let own = field_rules(entry).map(|rule| (rule, true));
    let common = rules_of_every_kind().map(|rule| (rule, false));
    let candidates = own.chain(common).filter_map(|(rule, is_own)| {
        let specificity = rule.specificity_for(path)?;
        let has_condition = !rule.matches_any_change();
        if has_condition && !compare::matches_values(rule, values) {
            return None;
        }
        Some(((specificity, has_condition, is_own, rule.severity()), rule))
    });
    candidates.max_by_key(|(rank, _)| *rank).map(|(_, rule)| rule)
}

impl FieldRule {
    /// The class and certainty that the rule gives to an update.
    pub(crate) fn severity(&self) -> (Class, Certainty) {
        (self.class.unwrap_or(Class::Mutating), self.certainty.unwrap_or(Certainty::Certain))
    }

    fn specificity_for(&self, path: &[String]) -> Option<u32> {
        // Code knows the field itself, and not what a malformed object has inside it.
        let is_usable =
            |pattern: &&str| !self.by_code || pattern.matches('/').count() == path.len();
        let patterns = self.paths.iter().map(FieldPattern::as_written).filter(is_usable);
        patterns.filter_map(|pattern| specificity(pattern, path)).max()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::rules::format::LifecycleRule;

    fn lifecycle_rules(entry: &Resource) -> impl Iterator<Item = &LifecycleRule> {
        entry.create.iter().chain(&entry.delete).chain(&entry.replace)
    }

    #[test]
    fn every_file_is_read() {
        for file in builtin::baseline() {
            assert!(file.baseline && !file.resource.is_empty());
        }
    }

    #[test]
    fn no_kind_has_two_entries_and_no_pointer_two_rules() {
        let mut types = BTreeSet::new();
        for entry in entries() {
            for name in &entry.types {
                assert!(types.insert(name), "{name}");
            }
            let mut seen = BTreeSet::new();
            for rule in field_rules(Some(entry)) {
                for path in &rule.paths {
                    let key = (path, format!("{:?}", rule.when), &rule.from, &rule.to);
                    assert!(seen.insert(key), "{:?} {path:?}", entry.types);
                }
            }
        }
    }

    #[test]
    fn a_kind_has_one_unconditional_rule_for_each_step_of_its_life() {
        for entry in entries().filter(|entry| entry.types != ["*/*"]) {
            let ids: Vec<&str> = lifecycle_rules(entry).map(|rule| rule.id.as_str()).collect();
            assert_eq!(ids, ["create", "delete", "replace"], "{:?}", entry.types);
            for rule in lifecycle_rules(entry) {
                assert!(rule.class.is_some() && rule.only_if.is_empty() && rule.unless.is_empty());
            }
        }
    }

    #[test]
    fn a_clause_is_short_and_a_rule_that_disturbs_has_one() {
        for entry in entries() {
            let wholes = lifecycle_rules(entry).map(|rule| (rule.class, rule.says.as_str()));
            let fields = field_rules(Some(entry)).map(|rule| (rule.class, rule.says.as_str()));
            for (class, says) in wholes.chain(fields) {
                assert!(says.len() <= 90, "{says}");
                assert!(class < Some(Class::Disruptive) || !says.is_empty(), "{:?}", entry.types);
                assert!(
                    !says.ends_with('.') && !says.starts_with(char::is_uppercase)
                        || says.starts_with("DaemonSet"),
                    "{says}"
                );
            }
        }
    }

    #[test]
    fn patterns_are_pointers_from_the_root() {
        let rules = entries().flat_map(|entry| field_rules(Some(entry)));
        for path in rules.flat_map(|rule| &rule.paths) {
            assert!(!path.is_relative() && !path.as_written().contains("**"), "{path:?}");
        }
    }

    #[test]
    fn a_creation_is_never_worse_than_an_outage_and_never_nothing() {
        for entry in entries() {
            for class in entry.create.iter().map(|rule| rule.class.unwrap()) {
                assert!((Class::Additive..=Class::Outage).contains(&class), "{:?}", entry.types);
            }
        }
    }

    #[test]
    fn a_misspelled_or_malformed_field_has_no_rule() {
        let deployment = entry_for("apps", "Deployment");
        let has_rule = |path: &[&str]| {
            let path: Vec<String> = path.iter().map(|name| (*name).to_owned()).collect();
            rule_for(deployment, &path, [None, Some(&Value::from(1))]).is_some()
        };
        assert!(has_rule(&["spec", "replicas"]));
        assert!(!has_rule(&["spec", "Replicas"]));
        assert!(!has_rule(&["spec", "replicas", "count"]));
    }
}
