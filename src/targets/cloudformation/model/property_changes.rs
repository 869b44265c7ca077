//! Classifies in-place updates by looking up each changed property in the tables and, where it
//! matters, comparing its old and new values.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Replacement, StackRuleContext, lifecycle};
use crate::document::effect::{Certainty, Class, Step};
use crate::document::ids::Pointer;
use crate::objects::class::rule_context::Findings;
use crate::objects::object_fields::is_on;
use crate::targets::cloudformation::resource_types::tables::{
    OffEffect, PROPERTIES, ReplacementRule, Switch, lists_property,
};
use crate::targets::cloudformation::resource_types::{
    DataRetention, categories, is_single_instance,
};

pub(super) fn check(context: &StackRuleContext<'_>, out: &mut Findings) {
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
    let unknown = match categories(context.kind(), context.object()).as_slice() {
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
        if let Some(says) = unknown {
            out.add_at(&at, Class::Disruptive, Certainty::Unknown, "stack.unknown", says);
        } else if causes_interruption(context, &property) {
            let says = "is interrupted";
            match is_single_instance(context.kind(), context.after()) {
                true => {
                    out.add_at(&at, Class::Outage, Certainty::Possible, "stack.interrupted", says)
                }
                false => out.add_at(
                    &at,
                    Class::Disruptive,
                    Certainty::Certain,
                    "stack.interrupted",
                    says,
                ),
            }
        } else if !may_be_replaced {
            out.add_at(&at, Class::Mutating, Certainty::Certain, "stack.property", "");
        }
        if PROPERTIES.routes.iter().any(|kind| kind == context.kind()) {
            let says = "can lead requests elsewhere, or nowhere";
            out.add_at(&at, Class::Outage, Certainty::Possible, "stack.route", says);
        }
        check_unreported_replacement(context, &at, &property, out);
    }
    check_scale_down(context, out);
    check_removed_rules(context, out);
    check_firewall(context, out);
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

/// Whether changing a property interrupts the running resource.
fn causes_interruption(context: &StackRuleContext<'_>, property: &str) -> bool {
    let after = context.after();
    match (context.kind(), property) {
        // Only when backups are turned on or off.
        ("AWS::RDS::DBInstance", "BackupRetentionPeriod") => {
            let none = |side: &Value| {
                as_integer(side.pointer("/Properties/BackupRetentionPeriod")) == Some(0)
            };
            none(context.before()) != none(after)
        }
        // Without such an update policy, only instances launched later are affected.
        (
            "AWS::AutoScaling::AutoScalingGroup",
            "LaunchConfigurationName" | "LaunchTemplate" | "MixedInstancesPolicy",
        ) => ["AutoScalingRollingUpdate", "AutoScalingInstanceRefresh"]
            .iter()
            .any(|policy| after.pointer(&format!("/UpdatePolicy/{policy}")).is_some()),
        (kind, _) => lists_property(&PROPERTIES.interrupts, kind, property),
    }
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

/// Checks for reduced counts and disabled settings.
fn check_scale_down(context: &StackRuleContext<'_>, out: &mut Findings) {
    for Switch { kind, property, value: word, effect } in &PROPERTIES.off {
        if *kind != context.kind() {
            continue;
        }
        let at = property
            .split('/')
            .fold(Pointer::default().join("Properties"), |at, name| at.join(name));
        let [before, after] =
            [context.before(), context.after()].map(|side| side.pointer(at.as_str()));
        if before == after {
            continue;
        }
        let [was, is] = [before, after].map(|value| value.is_some_and(|value| is_off(value, word)));
        if is && !was {
            let (class, sure, says) = match effect {
                OffEffect::Stops => (Class::Outage, Certainty::Certain, "is turned off"),
                OffEffect::MayStop => {
                    (Class::Outage, Certainty::Possible, "may go down to nothing")
                }
                OffEffect::Locks => {
                    let says = "is turned off: nobody can read what it encrypts";
                    (Class::DataLoss, Certainty::Possible, says)
                }
            };
            out.add_at(&at, class, sure, "stack.off", says);
        } else if let (Some(before), Some(after)) = (as_integer(before), as_integer(after))
            && after < before
        {
            out.add_at(&at, Class::Disruptive, Certainty::Certain, "stack.fewer", "runs fewer");
        }
    }
}

fn is_off(value: &Value, word: &str) -> bool {
    let text = value.as_str().unwrap_or_default();
    *value == Value::Bool(false)
        || as_integer(Some(value)) == Some(0)
        || text == "false"
        || (!word.is_empty() && text == word)
}

/// Parses an integer, which templates may also write as a string.
pub(super) fn as_integer(value: Option<&Value>) -> Option<i64> {
    let value = value?;
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

/// Checks for removed security group rules, which clients may rely on.
fn check_removed_rules(context: &StackRuleContext<'_>, out: &mut Findings) {
    for name in ["SecurityGroupIngress", "SecurityGroupEgress"] {
        let at = Pointer::default().join("Properties").join(name);
        let rules = |side: &Value| -> BTreeSet<String> {
            let list = side.pointer(at.as_str()).and_then(Value::as_array);
            list.into_iter().flatten().map(ToString::to_string).collect()
        };
        if !rules(context.before()).is_subset(&rules(context.after())) {
            let says = "closes what was open";
            out.add_at(&at, Class::Outage, Certainty::Possible, "stack.closed", says);
        }
    }
}

/// Checks for a web ACL that blocks requests it used to allow.
fn check_firewall(context: &StackRuleContext<'_>, out: &mut Findings) {
    if context.kind() != "AWS::WAFv2::WebACL" {
        return;
    }
    let [before, after] = [context.before(), context.after()].map(blocking_rules);
    if let Some(at) = after.difference(&before).next() {
        let says = "blocks requests that it let through";
        out.add_at(at, Class::Outage, Certainty::Possible, "stack.blocks", says);
    }
}

/// The paths of a web ACL's blocking actions.
pub(super) fn blocking_rules(acl: &Value) -> BTreeSet<Pointer> {
    let root = Pointer::default().join("Properties");
    let mut found = BTreeSet::new();
    if acl.pointer("/Properties/DefaultAction/Block").is_some() {
        found.insert(root.join("DefaultAction"));
    }
    let rules = acl.pointer("/Properties/Rules").and_then(Value::as_array);
    for rule in rules.into_iter().flatten().filter(|rule| rule.pointer("/Action/Block").is_some()) {
        // Identify rules by name, since their position only sets the order.
        let name = rule.get("Name").and_then(Value::as_str).unwrap_or_default();
        found.insert(root.join("Rules").join(name));
    }
    found
}
