//! Finds template differences that a change set omits: policies, ordering, outputs, and values that
//! CloudFormation considers equal. Planning and verification compute the same result.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::resolve::{TemplateResolver, is_equivalent};
use crate::document::effect::TargetIdentity;
use crate::document::operation::ResourceRef;
use crate::document::stack::{Deployed, STACK_API, Stack};

/// The resource type of both nested and root stacks.
pub const STACK_TYPE: &str = "AWS::CloudFormation::Stack";

/// A changed resource that the change set omits.
#[derive(Clone, Debug, PartialEq)]
pub struct TemplateChange {
    /// The resource; without a namespace, the stack itself.
    pub resource: ResourceRef,
    /// Its definition in the deployed template; null if absent.
    pub before: Value,
    /// Its definition in the new template; null if it is deleted.
    pub after: Value,
}

/// The reference that identifies a stack's resource in a plan.
pub fn resource_ref(stack: &str, kind: &str, logical: &str) -> ResourceRef {
    ResourceRef {
        api_version: STACK_API.to_owned(),
        kind: kind.to_owned(),
        namespace: stack.to_owned(),
        name: logical.to_owned(),
    }
}

/// The reference that identifies a stack in a plan.
pub fn stack_ref(name: &str) -> ResourceRef {
    resource_ref("", STACK_TYPE, name)
}

/// Returns every difference that the change set omits, sorted by ID. This includes the stack's own
/// settings, which change sets never report, and every resource of a stack that is being deleted.
pub fn unreported_changes(target: &TargetIdentity, stack: &Stack) -> Vec<TemplateChange> {
    let TargetIdentity::Cloudformation { stack: name, .. } = target else { return Vec::new() };
    let nothing = BTreeMap::new();
    let deployed = stack.deployed.as_ref();
    let old = match deployed {
        Some(deployed) => TemplateResolver::new(&deployed.template, &deployed.parameters, target),
        None => TemplateResolver::new(&Value::Null, &nothing, target),
    };
    let new = TemplateResolver::new(&stack.template, &stack.parameters, target);
    let said: BTreeSet<&str> = stack.said.iter().map(|said| said.resource.name.as_str()).collect();
    let goes = stack.template.is_null();
    let mut found = Vec::new();
    for logical in old.logical_ids().filter(|logical| !said.contains(logical.as_str())) {
        // Creations and deletions are always reported, unless the whole stack is deleted.
        let (before, after) = match (old.resource(logical), new.resource(logical)) {
            (Some(before), Some(after)) if !is_equivalent(&before, &after) => (before, after),
            (Some(before), _) if goes => (before, Value::Null),
            _ => continue,
        };
        let kind = before.get("Type").and_then(Value::as_str).unwrap_or_default();
        found.push(TemplateChange { resource: resource_ref(name, kind, logical), before, after });
    }
    let before = deployed.map_or(Value::Null, |deployed| {
        let Deployed {
            template: _,
            parameters,
            role,
            notifications,
            rollback,
            tags,
            capabilities,
            protected: _,
        } = deployed;
        stack_as_resource(
            &old,
            parameters,
            [
                ("Capabilities", json!(capabilities)),
                ("NotificationARNs", json!(notifications)),
                ("RoleARN", json!(role)),
                ("RollbackConfiguration", rollback.clone()),
                ("Tags", json!(tags)),
            ],
        )
    });
    let after = match goes {
        true => Value::Null,
        false => stack_as_resource(
            &new,
            &stack.parameters,
            [
                ("Capabilities", json!(stack.capabilities)),
                ("NotificationARNs", json!(stack.notifications)),
                ("RoleARN", json!(stack.role)),
                ("RollbackConfiguration", stack.rollback.clone()),
                ("Tags", json!(stack.tags)),
            ],
        ),
    };
    if !is_equivalent(&before, &after) {
        found.push(TemplateChange { resource: self::stack_ref(name), before, after });
    }
    found.sort_by_cached_key(|one| one.resource.id());
    found
}

/// Represents the stack's own non-empty settings as a resource.
fn stack_as_resource(
    filled: &TemplateResolver<'_>,
    parameters: &BTreeMap<String, Value>,
    rest: [(&str, Value); 5],
) -> Value {
    let own = [
        ("Hooks", filled.section("Hooks")),
        ("Outputs", json!(filled.outputs())),
        ("Parameters", json!(parameters)),
        ("Rules", filled.section("Rules")),
    ];
    let empty = |value: &Value| match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(map) => map.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    };
    let there = own.into_iter().chain(rest).filter(|(_, value)| !empty(value));
    let properties: Map<_, _> = there.map(|(name, value)| (name.to_owned(), value)).collect();
    json!({"Type": STACK_TYPE, "Properties": properties})
}
