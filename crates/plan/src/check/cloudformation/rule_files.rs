//! Applies the rules that stacks share with root modules to the properties of a resource.

use std::borrow::Cow;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::Step;
use countersign_manifest::template::diff::STACK_TYPE;
use countersign_risk::objects::assessment::ChangeView;
use countersign_risk::rules::cloud::{self, NetEffect};
use countersign_risk::rules::{Evaluation, Subject};
use serde_json::{Value, json};

use super::StackRuleContext;

/// What the changed resources allow together.
pub(super) fn net_effect(cases: &[ChangeView<'_>]) -> NetEffect {
    let mut plan = NetEffect::default();
    for case in cases {
        let [before, after] =
            [case.before, case.after].map(|side| side.get("Properties").unwrap_or(&Value::Null));
        plan.add(&case.resource.kind, before, after);
    }
    plan
}

pub(super) fn evaluate<'a>(context: &StackRuleContext<'a>, plan: &NetEffect) -> Evaluation<'a> {
    // A stack's parameters are assessed through the resources that use them.
    if context.kind() == STACK_TYPE {
        return Evaluation::default();
    }
    let (after, none) = (with_references(context), json!({}));
    let [before, after] = [context.before(), &after].map(|side| match side.is_null() {
        true => side,
        false => side.get("Properties").unwrap_or(&none),
    });
    let subject = Subject {
        deleted: context.case.actions.contains(&Step::Delete),
        root: Pointer::default().join("Properties"),
        unknown: context.case.unknown,
        ..Subject::new(context.kind(), before, after)
    };
    cloud::evaluate(context.case.rules, &subject, context.account, plan)
}

/// Applies the rules to a property whose change only the change set reports, without a value.
pub(super) fn evaluate_reported<'a>(
    context: &StackRuleContext<'a>,
    property: &str,
) -> Evaluation<'a> {
    let known = context.after().get("Properties").and_then(Value::as_object);
    let mut properties = known.cloned().unwrap_or_default();
    properties.entry(property).or_insert(json!({}));
    let before = Value::Object(properties.clone());
    properties.remove(property);
    let (after, root) = (Value::Object(properties), Pointer::default().join("Properties"));
    let unknown = &[root.join(property)];
    context.case.rules.evaluate(&Subject {
        root,
        unknown,
        ..Subject::new(context.kind(), &before, &after)
    })
}

/// The resource after the change. If a condition refers to a stack resource that has no ARN yet,
/// the template's reference is restored so that the condition still restricts the grant.
fn with_references<'a>(context: &StackRuleContext<'a>) -> Cow<'a, Value> {
    let resources = context.stack.template.get("Resources");
    let own = resources.and_then(|all| all.get(&context.case.resource.name));
    let mut after = Cow::Borrowed(context.after());
    for at in context.case.unknown.iter().filter(|at| at.as_str().contains("/Condition/")) {
        let Some(value) = own.and_then(|own| own.pointer(at.as_str())) else { continue };
        let named = value.get("Ref").or_else(|| value.pointer("/Fn::GetAtt/0"));
        let named = named.and_then(Value::as_str);
        let is_there =
            named.is_some_and(|name| resources.is_some_and(|all| all.get(name).is_some()));
        let Some((around, name)) = at.as_str().rsplit_once('/').filter(|_| is_there) else {
            continue;
        };
        if let Some(Value::Object(members)) = after.to_mut().pointer_mut(around) {
            members.insert(name.replace("~1", "/").replace("~0", "~"), value.clone());
        }
    }
    after
}
