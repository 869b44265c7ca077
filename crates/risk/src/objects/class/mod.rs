//! Assigns a class, certainty and flags to every change. All rules run and the worst result wins.
//! A change that no rule covers is treated as unknown, never as harmless.

pub mod field_diff;
mod by_data;
mod edited_ingress;
mod immutable;
pub mod rule_context;
mod old_ingress;
mod net_effect;
pub(crate) mod rules;
pub(crate) mod aliases;
pub mod change_kind;

use std::sync::Arc;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class, Facts, PreviewState, Step};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_manifest::{hook, parallel};
use serde_json::Value;

use self::change_kind::ChangeKind;
use self::rule_context::{FactIndex, Findings, RuleContext};
use super::assessment::{Assessment, ChangeView};

pub use field_diff::ObjectDiff;
pub(super) use net_effect::cilium::is_refused_by_cilium;
pub use net_effect::generations::generated_stem;
pub(super) use net_effect::grants::MAX_BINDINGS;
pub(super) use net_effect::network_policies::port_covers;
pub(super) use net_effect::renamed_access::is_built_in_role;
pub(super) use net_effect::routes::{ingress_class, parallel_routes};
pub(super) use net_effect::successors::{is_made_redundant, may_be_redundant};
pub(super) use net_effect::variable_hosts::has_variable;
pub(super) use rules::argo_project::matches_repository;
pub use rules::culprits::dangerous_parts;
pub(super) use rules::host_access::has_host_access;
pub use rules::moved_group::is_in_newer_group;
pub(super) use rules::rbac_diff::{adds_takeover, allows_takeover, is_takeover_only_if_wide};

static NULL: Value = Value::Null;

/// Classifies every change, in the order of `cases`.
pub fn classify(cases: &[ChangeView<'_>], facts: &Facts) -> Vec<Assessment> {
    let index = FactIndex::new(cases, facts);
    parallel::map(cases, |case| classify_change(case, &index))
}

fn classify_change<'a>(change: &'a ChangeView<'a>, index: &'a FactIndex<'a>) -> Assessment {
    let mut findings = Findings::default();
    let effective = effective_change(change, &mut findings);
    let look = RuleContext::new(&effective, index);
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

/// The change as the rules should see it: without defaults that are only spelled in another way,
/// and with a hook that is created anew as an update.
fn effective_change<'a>(change: &'a ChangeView<'a>, out: &mut Findings) -> ChangeView<'a> {
    let mut effective = change.clone();
    if let Some(after) = &change.difference.respelled {
        effective.after = after;
        effective.difference = Arc::new(ObjectDiff::between(change.resource, change.before, after));
        let is_all = effective.difference.changed.is_empty();
        let says =
            if is_all { "only values that are the defaults are added or removed" } else { "" };
        out.add(Class::Mutating, Certainty::Certain, "defaults.spelled", says);
    }
    if ChangeKind::from_steps(change.actions) == ChangeKind::Replace && is_repeated_hook(change) {
        effective.actions = &[Step::Update];
        out.add(
            Class::Mutating,
            Certainty::Certain,
            "hook.repeated",
            "is a hook, and is created anew whenever its event occurs",
        );
    }
    effective
}

/// Whether an object is deleted and created again for each release anyway, and holds no data. An
/// annotation that the plan adds does not make it so.
fn is_repeated_hook(change: &ChangeView<'_>) -> bool {
    let has_hook_kind = matches!(
        (change.id.group.as_str(), change.id.kind.as_str()),
        ("", "ConfigMap" | "Pod" | "Secret" | "ServiceAccount")
            | ("batch", "Job")
            | ("rbac.authorization.k8s.io", _)
    );
    has_hook_kind && hook::is_made_anew(change.before) && hook::is_made_anew(change.after)
}

/// Applies both the rule files and the coded rules to a change.
fn apply_rules<'a>(context: &RuleContext<'a>, index: &'a FactIndex<'a>, out: &mut Findings) {
    let is_balanced = net_effect::classify_if_balanced(context, out)
        || edited_ingress::classify_if_routine(context, index, out);
    if is_balanced {
        rules::custom::apply_own_files(context, out);
        rules::metadata::evaluate(context, out);
        rules::custom::evaluate(context, out);
    } else {
        by_data::classify(context, out);
        rules::run(context, out);
    }
    rules::unnamed::evaluate(context.case, index, out);
    if let Some(certainty) = rules::metadata::implicit_deletion(context, out) {
        evaluate_as_deletion(context, index, certainty, out);
    }
    if context.verb == ChangeKind::Update
        && !is_balanced
        && !is_repeated_hook(context.case)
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
    out.merge(evaluate_instead(&case, index), certainty);
}

/// The findings for a change that the plan does not have, but that one of its changes amounts to.
fn evaluate_instead<'a>(case: &ChangeView<'a>, index: &'a FactIndex<'a>) -> Findings {
    let context = RuleContext::new(case, index);
    let mut findings = Findings::default();
    by_data::classify(&context, &mut findings);
    rules::run(&context, &mut findings);
    findings
}

/// Adds the findings for the replacement that changing the immutable `path` would require.
fn evaluate_as_replacement<'a>(
    context: &RuleContext<'a>,
    index: &'a FactIndex<'a>,
    path: &Pointer,
    out: &mut Findings,
) {
    let case = ChangeView { actions: &[Step::Delete, Step::Create], ..context.case.clone() };
    let inner = evaluate_instead(&case, index);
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
