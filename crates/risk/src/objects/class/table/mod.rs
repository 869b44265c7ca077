//! Loads the rule tables in this folder. For each kind, they classify creation, deletion,
//! replacement and field updates. Where code in `rules` also applies, the table row gives the
//! minimum class.

use std::borrow::Cow;
use std::sync::LazyLock;

use countersign_manifest::document::effect::{Certainty, Class, Flag};
use serde::Deserialize;
use serde_json::Value;

use super::field_diff::{ChangedField, match_score};
use crate::rules::cause;

/// The rule for creating, deleting or replacing an object.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LifecycleRule {
    pub(crate) class: Class,
    #[serde(default = "certain")]
    pub(crate) certainty: Certainty,
    #[serde(default)]
    pub(crate) flags: Vec<Flag>,
    #[serde(default)]
    pub(crate) says: String,
}

/// A condition on the old and new value of a field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FieldCondition {
    #[default]
    Always,
    /// The field is added.
    Added,
    /// The field is removed.
    Removed,
    /// The new value is this string or boolean.
    Becomes(String),
    /// The old value was this string or boolean.
    Leaves(String),
    /// The integer decreases. An absent value counts as the given default.
    Lowered(i64),
    /// The integer decreases. An absent value means no limit.
    Limited,
    /// The integer increases. An absent value counts as the given default.
    Raised(i64),
}

impl FieldCondition {
    fn matches(&self, changed: &ChangedField<'_>) -> bool {
        let word = |side: Option<&Value>, word: &str| match side {
            Some(Value::String(text)) => text == word,
            Some(Value::Bool(value)) => word == if *value { "true" } else { "false" },
            Some(_) | None => false,
        };
        let size = |side: Option<&Value>, default: i64| match side {
            None | Some(Value::Null) => Some(default),
            Some(value) => value.as_i64(),
        };
        let both = |default| Some((size(changed.before, default)?, size(changed.after, default)?));
        match self {
            Self::Always => true,
            Self::Added => changed.before.is_none(),
            Self::Removed => changed.after.is_none(),
            Self::Becomes(wanted) => word(changed.after, wanted),
            Self::Leaves(wanted) => word(changed.before, wanted),
            Self::Lowered(default) => both(*default).is_some_and(|(old, new)| new < old),
            Self::Limited => both(i64::MAX).is_some_and(|(old, new)| new < old),
            Self::Raised(default) => both(*default).is_some_and(|(old, new)| new > old),
        }
    }
}

/// The rule for updating one field.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct FieldRule {
    /// A path pattern. `*` matches one segment, and a final `**` any remainder.
    pub(crate) path: String,
    #[serde(default)]
    pub(crate) when: FieldCondition,
    #[serde(default = "mutating")]
    pub(crate) class: Class,
    #[serde(default = "certain")]
    pub(crate) certainty: Certainty,
    #[serde(default)]
    pub(crate) flags: Vec<Flag>,
    /// Whether code in `rules` assigns the class instead of this row.
    #[serde(default)]
    pub(crate) by_code: bool,
    /// Whether the row knows only what the platform does, and not what the value means. Such a field
    /// counts as not examined, unless a rule file or code examines it.
    #[serde(default)]
    pub(crate) catch_all: bool,
    /// The last part of the rule's name.
    pub(crate) rule: String,
    #[serde(default)]
    pub(crate) says: String,
}

impl FieldRule {
    /// What the row says, with the values if it warns and they are single words.
    pub(crate) fn sentence(&'static self, changed: &ChangedField<'_>) -> Cow<'static, str> {
        let warns = self.class >= Class::Disruptive && !self.catch_all;
        match cause::change([changed.before, changed.after]).filter(|_| warns) {
            Some(values) => format!("{} ({values})", self.says).into(),
            None => self.says.as_str().into(),
        }
    }
}

fn certain() -> Certainty {
    Certainty::Certain
}

fn mutating() -> Class {
    Class::Mutating
}

/// All table rules for one kind.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KindRules {
    /// A leading `*` matches any prefix.
    pub(crate) group: String,
    /// `*` for every kind of the group.
    pub(crate) kind: String,
    pub(crate) create: LifecycleRule,
    pub(crate) delete: LifecycleRule,
    pub(crate) replace: LifecycleRule,
    #[serde(default)]
    pub(crate) update: Vec<FieldRule>,
}

/// The contents of one table file.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    #[serde(default)]
    kind: Vec<KindRules>,
    /// Rules that apply to every kind.
    #[serde(default)]
    update: Vec<FieldRule>,
}

const FILES: [&str; 7] = [
    include_str!("workload.toml"),
    include_str!("network.toml"),
    include_str!("config.toml"),
    include_str!("storage.toml"),
    include_str!("access.toml"),
    include_str!("cluster.toml"),
    include_str!("generic.toml"),
];

// Fails safe: if a file cannot be parsed, its kinds are classified as unknown.
static TABLES: LazyLock<Vec<Table>> =
    LazyLock::new(|| FILES.iter().map(|file| toml::from_str(file).unwrap_or_default()).collect());

/// The rules for a kind, if the tables have it.
pub(crate) fn rules_for_kind(group: &str, kind: &str) -> Option<&'static KindRules> {
    let all = || all().filter(|rows| group_matches(&rows.group, group));
    all().find(|rows| rows.kind == kind).or_else(|| all().find(|rows| rows.kind == "*"))
}

fn group_matches(pattern: &str, group: &str) -> bool {
    match pattern.strip_prefix('*') {
        Some(end) => group.ends_with(end),
        None => pattern == group,
    }
}

/// The rules of every kind in the tables.
pub(crate) fn all() -> impl Iterator<Item = &'static KindRules> {
    TABLES.iter().flat_map(|table| &table.kind)
}

/// The rules that apply to every kind.
fn generic() -> impl Iterator<Item = &'static FieldRule> {
    TABLES.iter().flat_map(|table| &table.update)
}

/// The name of the rows for annotations that only describe an object.
pub(crate) const DESCRIPTIVE: &str = "description";

/// Whether an annotation only describes its object, or is the bookkeeping of a deployment tool.
pub(crate) fn is_descriptive_annotation(key: &str) -> bool {
    let segments = ["metadata", "annotations", key].map(str::to_owned);
    generic().any(|row| row.rule == DESCRIPTIVE && match_score(&row.path, &segments).is_some())
}

/// The best rule for a changed field. Prefers the more specific pattern, then a rule with a
/// condition, then a kind-specific rule.
pub(crate) fn best_match(
    rows: Option<&'static KindRules>,
    changed: &ChangedField<'_>,
) -> Option<&'static FieldRule> {
    let own = rows.into_iter().flat_map(|rows| &rows.update).map(|row| (row, 1));
    let all = own.chain(generic().map(|row| (row, 0)));
    let fitting = all.filter_map(|(row, kind)| {
        let score =
            match_score(&row.path, &changed.segments).filter(|_| row.when.matches(changed))?;
        Some(((score, row.when != FieldCondition::Always, kind), row))
    });
    // Break ties by severity, so that the order of the rows does not matter.
    fitting.max_by_key(|(score, row)| (*score, row.class, row.certainty)).map(|(_, row)| row)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn updates() -> impl Iterator<Item = (&'static str, &'static FieldRule)> {
        let own = all().flat_map(|rows| rows.update.iter().map(|row| (rows.kind.as_str(), row)));
        own.chain(generic().map(|row| ("any", row)))
    }

    #[test]
    fn every_file_is_read() {
        for file in FILES {
            let table: Table = toml::from_str(file).unwrap();
            assert!(!table.kind.is_empty() || !table.update.is_empty());
        }
    }

    #[test]
    fn no_kind_has_two_entries_and_no_pointer_two_rows() {
        let mut kinds = BTreeSet::new();
        for rows in all() {
            assert!(kinds.insert((&rows.group, &rows.kind)), "{}/{}", rows.group, rows.kind);
            let mut paths = BTreeSet::new();
            for row in &rows.update {
                let key = (&row.path, format!("{:?}", row.when));
                assert!(paths.insert(key), "{} {}", rows.kind, row.path);
            }
        }
    }

    #[test]
    fn a_clause_is_short_and_a_row_that_disturbs_has_one() {
        let wholes = all().flat_map(|rows| {
            [&rows.create, &rows.delete, &rows.replace]
                .map(|whole| (rows.kind.as_str(), whole.class, whole.says.as_str()))
        });
        for (kind, class, says) in
            wholes.chain(updates().map(|(kind, row)| (kind, row.class, row.says.as_str())))
        {
            assert!(says.len() <= 90, "{kind}: {says}");
            assert!(class < Class::Disruptive || !says.is_empty(), "{kind} {class:?}");
            assert!(
                !says.ends_with('.') && !says.starts_with(char::is_uppercase)
                    || says.starts_with("DaemonSet"),
                "{says}"
            );
        }
    }

    #[test]
    fn patterns_are_pointers_from_the_root() {
        for (kind, row) in updates() {
            assert!(row.path.starts_with('/') && !row.path.ends_with('/'), "{kind} {}", row.path);
            let middle = row.path.strip_suffix("**").unwrap_or(&row.path);
            assert!(!middle.contains("**"), "{kind} {}", row.path);
        }
    }

    #[test]
    fn a_creation_is_never_worse_than_an_outage_and_never_nothing() {
        for rows in all() {
            let class = rows.create.class;
            assert!((Class::Additive..=Class::Outage).contains(&class), "{}", rows.kind);
        }
    }
}
