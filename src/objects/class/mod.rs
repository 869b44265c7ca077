//! Assigns a class, certainty and flags to every change. All rules run and the worst result wins.
//! A change that no rule covers is treated as unknown, never as harmless.

pub(crate) mod field_diff;
mod immutable;
pub(crate) mod rule_context;
mod rules;
pub(crate) mod aliases;
mod table;
pub(crate) mod change_kind;

use std::sync::Arc;

use serde_json::Value;

use self::change_kind::Verb;
use self::rule_context::{Findings, Index, Look};
use super::assessment::{Assessment, Case};
use crate::custody::vault::HOLDERS;
use crate::document::effect::{Certainty, Class, Facts, PreviewState, Step};
use crate::document::ids::Pointer;
use crate::document::operation::ResourceRef;
use crate::manifest::parallel;

pub use field_diff::Difference;

static NOTHING: Value = Value::Null;

/// Classifies every change, in the order of `cases`.
pub fn classify(cases: &[Case<'_>], facts: &Facts) -> Vec<Assessment> {
    let index = Index::of(cases, facts);
    parallel::each(cases, |case| judge(case, &index))
}

fn judge<'a>(case: &'a Case<'a>, index: &'a Index<'a>) -> Assessment {
    let look = Look::at(case, index);
    let mut findings = Findings::default();
    if look.verb != Verb::Nothing {
        find(&look, index, &mut findings);
    }
    let least = match look.verb {
        Verb::Nothing => (Class::None, Certainty::Certain),
        // Only insignificant fields changed.
        Verb::Update => (Class::None, Certainty::Certain),
        Verb::Create => (Class::Additive, Certainty::Unknown),
        Verb::Delete | Verb::Replace => (Class::DataLoss, Certainty::Unknown),
    };
    let (class, certainty) = findings.worst().unwrap_or(least);
    let certainty = match (case.preview.state, look.verb) {
        (PreviewState::Server | PreviewState::Local, _) => certainty,
        (PreviewState::Deferred, Verb::Create) => certainty,
        (PreviewState::Deferred | PreviewState::Blocked | PreviewState::Unpreviewable, _) => {
            Certainty::Unknown
        }
    };
    let (flags, reasons) = findings.into_parts();
    Assessment { class, certainty, flags, reasons }
}

/// Applies both the table rules and the coded rules to a change.
fn find<'a>(look: &Look<'a>, index: &'a Index<'a>, out: &mut Findings) {
    rows(look, out);
    rules::run(look, out);
    if let Some(certainty) = rules::metadata::ends(look, out) {
        deletion(look, index, certainty, out);
    }
    if look.verb == Verb::Update
        && let Some(path) = look.case.difference.fixed().first()
    {
        replacement(look, index, path, out);
    }
}

/// Applies the table rules.
fn rows(look: &Look<'_>, out: &mut Findings) {
    let rows = table::rows(look.group(), look.kind());
    let name = look.kind().to_ascii_lowercase();
    let whole = |whole: &'static table::Whole, verb: &str, out: &mut Findings| {
        out.add(whole.class, whole.certainty, &format!("{name}.{verb}"), &whole.says);
        out.flags(&whole.flags);
    };
    match (look.verb, rows) {
        (Verb::Nothing, _) => {}
        (Verb::Create, Some(rows)) => whole(&rows.create, "create", out),
        (Verb::Delete, Some(rows)) => whole(&rows.delete, "delete", out),
        (Verb::Replace, Some(rows)) => whole(&rows.replace, "replace", out),
        (Verb::Create | Verb::Delete | Verb::Replace, None) => rules::custom::whole(look, out),
        (Verb::Update, _) => {
            let own = rows.filter(|rows| !rows.update.is_empty());
            for changed in look.changed() {
                let row = table::best(own, changed);
                // For an unknown kind, a controller may act even on labels and annotations.
                let row = row.filter(|row| own.is_some() || row.class == Class::None);
                let Some(row) = row else {
                    let keeps =
                        own.is_some() || rules::custom::keeps_volumes(look.group(), look.kind());
                    rules::custom::update(changed, keeps, out);
                    continue;
                };
                out.flags(&row.flags);
                if row.by_code {
                    continue;
                }
                let open = look.case.unknown.iter().any(|open| changed.pointer.is_within(open));
                let certainty = if open { Certainty::Unknown } else { row.certainty };
                let rule = format!("{name}.{}", row.rule);
                out.at(&changed.pointer, row.class, certainty, &rule, &row.says);
            }
        }
    }
}

/// Adds the findings for a deletion that the change causes implicitly.
fn deletion<'a>(look: &Look<'a>, index: &'a Index<'a>, certainty: Certainty, out: &mut Findings) {
    let before = if look.before().is_null() { look.after() } else { look.before() };
    let (after, difference) = (&NOTHING, Arc::default());
    let case = Case { actions: &[Step::Delete], before, after, difference, ..look.case.clone() };
    let mut inner = Findings::default();
    let look = Look::at(&case, index);
    rows(&look, &mut inner);
    rules::run(&look, &mut inner);
    out.absorb(inner, certainty);
}

/// Adds the findings for the replacement that changing the immutable `path` would require.
fn replacement<'a>(look: &Look<'a>, index: &'a Index<'a>, path: &Pointer, out: &mut Findings) {
    let case = Case { actions: &[Step::Delete, Step::Create], ..look.case.clone() };
    let look = Look::at(&case, index);
    let mut inner = Findings::default();
    rows(&look, &mut inner);
    rules::run(&look, &mut inner);
    if let Some((class, certainty)) = inner.worst() {
        let rule = format!("{}.immutable", look.kind().to_ascii_lowercase());
        out.at(path, class, certainty, &rule, "cannot be changed in place");
    }
    out.absorb(inner, Certainty::Certain);
}

/// The sorted paths of a Secret's `data` and `stringData` values, before or after the change.
pub fn sensitive(resource: &ResourceRef, before: &Value, after: &Value) -> Vec<Pointer> {
    if !resource.is_secret() {
        return Vec::new();
    }
    let mut found = std::collections::BTreeSet::new();
    for object in [before, after] {
        for member in HOLDERS {
            let held = object.get(member).and_then(Value::as_object);
            for key in held.into_iter().flat_map(|map| map.keys()) {
                found.insert(Pointer::default().join(member).join(key));
            }
        }
    }
    found.into_iter().collect()
}
