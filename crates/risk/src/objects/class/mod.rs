//! Assigns a class, certainty and flags to every change. All rules run and the worst result wins.
//! A change that no rule covers is treated as unknown, never as harmless.

pub mod field_diff;
mod by_data;
mod immutable;
pub mod rule_context;
mod net_effect;
pub(crate) mod rules;
pub(crate) mod aliases;
pub(crate) mod change_kind;

use std::sync::Arc;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class, Facts, PreviewState, Step};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_manifest::parallel;
use serde_json::Value;

use self::change_kind::ChangeKind;
use self::rule_context::{FactIndex, Findings, RuleContext};
use super::assessment::{Assessment, ChangeView};

pub use field_diff::ObjectDiff;
pub(super) use net_effect::network_policies::port_covers;
pub(super) use net_effect::routes::ingress_class;
pub(super) use net_effect::successors::{is_made_redundant, may_be_redundant};
pub use rules::culprits::dangerous_parts;
pub(super) use rules::pod_security::describe_host_access;

static NULL: Value = Value::Null;

/// Classifies every change, in the order of `cases`.
pub fn classify(cases: &[ChangeView<'_>], facts: &Facts) -> Vec<Assessment> {
    let index = FactIndex::new(cases, facts);
    parallel::map(cases, |case| classify_change(case, &index))
}

fn classify_change<'a>(change: &'a ChangeView<'a>, index: &'a FactIndex<'a>) -> Assessment {
    let look = RuleContext::new(change, index);
    let mut findings = Findings::default();
    if look.verb != ChangeKind::NoOp {
        apply_rules(&look, index, &mut findings);
    }
    let least = match look.verb {
        ChangeKind::NoOp => (Class::None, Certainty::Certain),
        // Only insignificant fields changed.
        ChangeKind::Update => (Class::None, Certainty::Certain),
        ChangeKind::Create => (Class::Additive, Certainty::Unknown),
        ChangeKind::Delete | ChangeKind::Replace => (Class::DataLoss, Certainty::Unknown),
    };
    let (class, certainty) = findings.worst().unwrap_or(least);
    let certainty = match (change.preview.state, look.verb) {
        (PreviewState::Server | PreviewState::Local, _) => certainty,
        (PreviewState::Deferred, ChangeKind::Create) => certainty,
        (PreviewState::Deferred | PreviewState::Blocked | PreviewState::Unpreviewable, _) => {
            Certainty::Unknown
        }
    };
    findings.into_assessment(class, certainty)
}

/// Applies both the rule files and the coded rules to a change.
fn apply_rules<'a>(context: &RuleContext<'a>, index: &'a FactIndex<'a>, out: &mut Findings) {
    if net_effect::classify_if_balanced(context, out) {
        rules::custom::apply_own_files(context, out);
        rules::metadata::evaluate(context, out);
        rules::custom::evaluate(context, out);
    } else {
        by_data::classify(context, out);
        rules::run(context, out);
    }
    if let Some(certainty) = rules::metadata::implicit_deletion(context, out) {
        evaluate_as_deletion(context, index, certainty, out);
    }
    if context.verb == ChangeKind::Update
        && let Some(path) = context.case.difference.immutable_paths().first()
    {
        evaluate_as_replacement(context, index, path, out);
    }
}

/// Adds the findings for a deletion that the change causes implicitly.
fn evaluate_as_deletion<'a>(
    context: &RuleContext<'a>,
    index: &'a FactIndex<'a>,
    certainty: Certainty,
    out: &mut Findings,
) {
    let before = if context.before().is_null() { context.after() } else { context.before() };
    let (after, difference) = (&NULL, Arc::default());
    let case =
        ChangeView { actions: &[Step::Delete], before, after, difference, ..context.case.clone() };
    let mut inner = Findings::default();
    let context = RuleContext::new(&case, index);
    by_data::classify(&context, &mut inner);
    rules::run(&context, &mut inner);
    out.merge(inner, certainty);
}

/// Adds the findings for the replacement that changing the immutable `path` would require.
fn evaluate_as_replacement<'a>(
    context: &RuleContext<'a>,
    index: &'a FactIndex<'a>,
    path: &Pointer,
    out: &mut Findings,
) {
    let case = ChangeView { actions: &[Step::Delete, Step::Create], ..context.case.clone() };
    let context = RuleContext::new(&case, index);
    let mut inner = Findings::default();
    by_data::classify(&context, &mut inner);
    rules::run(&context, &mut inner);
    if let Some((class, certainty)) = inner.worst() {
        let rule = format!("{}.immutable", context.kind().to_ascii_lowercase());
        out.add_at(path, class, certainty, &rule, "cannot be changed in place");
    }
    out.merge(inner, Certainty::Certain);
}

/// The sorted paths of a Secret's `data` and `stringData` values, before or after the change.
pub fn sensitive_paths(resource: &ResourceRef, before: &Value, after: &Value) -> Vec<Pointer> {
    if !resource.is_secret() {
        return Vec::new();
    }
    let mut found = std::collections::BTreeSet::new();
    for object in [before, after] {
        for member in SECRET_DATA_FIELDS {
            let held = object.get(member).and_then(Value::as_object);
            for key in held.into_iter().flat_map(|map| map.keys()) {
                found.insert(Pointer::default().join(member).join(key));
            }
        }
    }
    found.into_iter().collect()
}
