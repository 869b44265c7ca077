//! Tells whether an object only gets variables in place of values, so that it may not change at all.

use std::cmp::Reverse;

use countersign_core::document::source_edit::SourceLine;
use countersign_manifest::document::json::members;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::placeholder::{UNKNOWN_VALUE, placeholder};

use super::object::Description;
use crate::field_change::FieldView;

/// Stands for any variable while two values are compared. No manifest has this character.
const ANY_VARIABLE: &str = "\0";

/// Whether each changed field has a `${VARIABLE}` in place of a part of its old value.
pub(super) fn replace_all_values(description: &Description, plan: &PlanDocument) -> bool {
    let is_substituted = plan.effect.target.is_entry_point();
    let placeholders = if is_substituted { added_placeholders(plan) } else { Vec::new() };
    let may_be_equal = |field: &FieldView| {
        let (old, new) = field.before.as_ref().zip(field.after.as_ref())?;
        // A build that substitutes variables leaves a placeholder for each unknown one, and `${` is plain text.
        let pattern = if is_substituted {
            mark_placeholders(new, old, &placeholders)
        } else {
            mark_variables(new)?
        };
        Some(fits(old, &pattern))
    };
    description.fields().next().is_some()
        && description.fields().all(|field| may_be_equal(field) == Some(true))
}

/// The placeholders of the variables that a change takes out of Git; empty if it adds a line, which could set one.
pub(super) fn removed_placeholders(plan: &PlanDocument) -> Vec<String> {
    let only_removes = plan.proposal.sources.iter().all(|edit| {
        edit.hunks()
            .is_some_and(|hunks| hunks.iter().flat_map(|hunk| hunk.lines).all(SourceLine::is_old))
    });
    if !plan.effect.target.is_flux() || !only_removes {
        return Vec::new();
    }
    let deleted = plan.effect.changes.iter().filter(|change| change.after.is_null());
    let entries = deleted
        .flat_map(|change| ["/data", "/stringData"].map(|field| members(&change.before, field)));
    entries.flatten().map(|(name, _)| placeholder(name)).collect()
}

/// Whether each changed field only gets a placeholder where an unset variable gave nothing. That happens
/// if a source of other variables is `removed`, since the cluster could still have one of that name.
pub(super) fn only_become_unknown(description: &Description, removed: &[String]) -> bool {
    let was_unset = |field: &FieldView| {
        field.before.as_ref().zip(field.after.as_ref()).is_some_and(|(old, new)| {
            only_gains_placeholders(old, new) && !removed.iter().any(|name| new.contains(name))
        })
    };
    !removed.is_empty()
        && description.fields().next().is_some()
        && description.fields().all(was_unset)
}

fn only_gains_placeholders(old: &str, new: &str) -> bool {
    let is_separator = |c: char| !c.is_ascii_lowercase() && !c.is_ascii_digit() && c != '-';
    // The text that follows a placeholder runs into its name.
    let is_same_word = |(old, new): (&str, &str)| {
        let around = new.split_once(UNKNOWN_VALUE);
        old == new
            || around.is_some_and(|(start, name)| {
                old.strip_prefix(start).is_some_and(|end| name.ends_with(end))
            })
    };
    old.matches(is_separator).eq(new.matches(is_separator))
        && old.split(is_separator).zip(new.split(is_separator)).all(is_same_word)
}

/// The placeholders of the variables in added lines, the longest first. A placeholder alone does not
/// show where it ends: `${APP}-canary` and `${APP_CANARY}` give the same text.
fn added_placeholders(plan: &PlanDocument) -> Vec<String> {
    let hunks = plan.proposal.sources.iter().filter_map(|edit| edit.hunks()).flatten();
    let added = hunks.flat_map(|hunk| hunk.lines).filter(|line| !line.is_old());
    let expressions =
        added.filter_map(|line| line.visible()).flat_map(|line| line.split("${").skip(1));
    let names = expressions.filter_map(|rest| Some(rest.split_once('}')?.0));
    let mut placeholders = Vec::from_iter(names.map(placeholder));
    placeholders.sort_by_key(|text| Reverse(text.len()));
    placeholders
}

/// A placeholder that the old value has too is no new variable.
fn mark_placeholders(new: &str, old: &str, placeholders: &[String]) -> String {
    let mut pattern = new.to_owned();
    for placeholder in placeholders.iter().filter(|placeholder| !old.contains(*placeholder)) {
        pattern = pattern.replace(placeholder, ANY_VARIABLE);
    }
    pattern
}

/// `None` if a `${` is not closed.
fn mark_variables(value: &str) -> Option<String> {
    let mut parts = value.split("${");
    let mut literals = vec![parts.next()?];
    for part in parts {
        literals.push(part.split_once('}')?.1);
    }
    Some(literals.join(ANY_VARIABLE))
}

/// Whether the pattern has a variable, and some values of its variables make it the old value.
fn fits(old: &str, pattern: &str) -> bool {
    let literals = Vec::from_iter(pattern.split(ANY_VARIABLE));
    let [start, middle @ .., end] = literals.as_slice() else { return false };
    let between = old.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
    let after_middle = between.and_then(|between| {
        middle.iter().try_fold(between, |rest, literal| Some(rest.split_once(literal)?.1))
    });
    after_middle.is_some()
}
