//! Classifies the in-place updates that depend on CloudFormation itself, or that no rule examines.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class, Step};
use countersign_risk::objects::class::rule_context::Findings;
use countersign_risk::objects::object_fields::is_on;
use countersign_risk::rules::Evaluation;
use countersign_risk::rules::stack_types::DataRetention;
use countersign_risk::rules::stack_types::tables::{PROPERTIES, ReplacementRule};

use super::{Replacement, StackRuleContext, lifecycle, rule_files};

pub(super) fn check(context: &StackRuleContext<'_>, declared: &Evaluation<'_>, out: &mut Findings) {
    if context.case.actions != [Step::Update] || context.case.resource.namespace.is_empty() {
        return;
    }
    if lifecycle::is_nested(context) {
        if context.stack.nested.contains_key(&context.case.resource.name) {
            return;
        }
        let says = "its own resources change, and nobody has said how";
        return out.add(Class::DataLoss, Certainty::Unknown, "stack.nested", says);
    }
    let unknown = match context.categories().as_slice() {
        [DataRetention::Custom] => Some("its own code decides what the change does"),
        [DataRetention::Unknown] => Some("its type is not known"),
        _ => None,
    };
    // `lifecycle` already reports a possible replacement, which is at least as severe.
    let may_be_replaced = context.replacement() == Replacement::Maybe;
    for (at, property) in changed_properties(context) {
        let Some(property) = property else {
            out.add_at(&at, Class::Mutating, Certainty::Certain, "stack.attribute", "");
            continue;
        };
        let is_visible = context.changed.iter().any(|changed| changed.pointer == at);
        if !is_visible {
            out.add_matches(&rule_files::evaluate_reported(context, &property));
        }
        let examined = is_visible && declared.examined(&at);
        if !examined {
            out.mark_unexamined();
        }
        if let Some(says) = unknown.filter(|_| !examined) {
            out.add_at(&at, Class::Disruptive, Certainty::Unknown, "stack.unknown", says);
        } else if replaces_instances(context, &property) {
            out.add_at(
                &at,
                Class::Disruptive,
                Certainty::Certain,
                "stack.interrupted",
                "is interrupted",
            );
        } else if !may_be_replaced {
            out.add_at(&at, Class::Mutating, Certainty::Certain, "stack.property", "");
        }
        check_unreported_replacement(context, &at, &property, out);
    }
}

/// The changed paths, each with its top-level property. The property is `None` for changes that
/// interrupt nothing: tags, metadata, descriptions, policies and `DependsOn`.
fn changed_properties(context: &StackRuleContext<'_>) -> BTreeSet<(Pointer, Option<String>)> {
    let seen = context.changed.iter().map(|changed| changed.pointer.clone());
    let mut places: BTreeSet<Pointer> = seen.collect();
    // Include reported paths without a visible difference; only CloudFormation knows their effect.
    for detail in context.reported.into_iter().flat_map(|said| &said.details) {
        let known = places.iter().any(|at| at.is_within(&detail.path) || detail.path.is_within(at));
        if !known {
            places.insert(detail.path.clone());
        }
    }
    if places.is_empty() {
        places.insert(Pointer::default().join("Properties"));
    }
    let property = |at: &Pointer| {
        let mut segments = at.segments();
        let within = segments.next().is_some_and(|first| first == "Properties");
        let name = segments.next().unwrap_or_default();
        let plain = name.starts_with("Tag") || name == "Description" || name.ends_with("Tags");
        (within && !plain).then_some(name)
    };
    places.into_iter().map(|at| (at.clone(), property(&at))).collect()
}

/// Whether an update policy rolls a new launch template out to the running instances.
fn replaces_instances(context: &StackRuleContext<'_>, property: &str) -> bool {
    let has = |policy: &&str| context.after().pointer(&format!("/UpdatePolicy/{policy}")).is_some();
    matches!(property, "LaunchConfigurationName" | "LaunchTemplate" | "MixedInstancesPolicy")
        && ["AutoScalingRollingUpdate", "AutoScalingInstanceRefresh"].iter().any(has)
}

/// Checks for properties that replace the whole data store, which change sets do not report.
fn check_unreported_replacement(
    context: &StackRuleContext<'_>,
    at: &Pointer,
    property: &str,
    out: &mut Findings,
) {
    let rule = |one: &&ReplacementRule| one.kind == context.kind() && one.property == property;
    let Some(rule) = PROPERTIES.replaces.iter().find(rule) else { return };
    if is_on(context.after(), &format!("/UpdatePolicy/{}", rule.unless)) {
        return;
    }
    let (class, says) = match lifecycle::is_lost_on_replacement(context) {
        true => {
            (Class::DataLoss, "is recreated, and empty, unless its update policy says otherwise")
        }
        false => (Class::Outage, "is recreated, unless its update policy says otherwise"),
    };
    out.add_at(at, class, Certainty::Possible, "stack.anew", says);
}
