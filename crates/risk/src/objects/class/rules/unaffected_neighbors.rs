//! The exceptions to built-in rules that depend on other objects.

use serde_json::Value;

use crate::objects::class::rule_context::RuleContext;
use crate::objects::label_selector;
use crate::objects::object_fields::{VERSION_LABELS, labels, members};

/// What is said in place of the finding of a rule, if that does not hold.
pub(super) fn exception(rule: &str, context: &RuleContext<'_>) -> Option<&'static str> {
    (rule == "prometheus.targets-changed" && follows_its_services(context))
        .then_some("selects all that it did")
}

/// Whether a monitor keeps all that decides its targets, beside its selector.
pub(super) fn keeps_scope(before: &Value, after: &Value) -> bool {
    let fields = [
        "/spec/namespaceSelector",
        "/spec/endpoints",
        "/spec/podMetricsEndpoints",
        "/metadata/labels/release",
    ];
    fields.iter().all(|field| before.pointer(field) == after.pointer(field))
}

/// Whether a ServiceMonitor selects other version labels, which the plan gives its Services too.
fn follows_its_services(context: &RuleContext<'_>) -> bool {
    let sides = [context.before(), context.after()];
    let [old_rest, new_rest] = sides.map(|side| {
        let wanted = members(side, "/spec/selector/matchLabels");
        let others = Vec::from_iter(wanted.filter(|(name, _)| !VERSION_LABELS.contains(name)));
        (others, side.pointer("/spec/selector/matchExpressions"))
    });
    let selects = |monitor: &Value, service: &Value| {
        let selector = monitor.pointer("/spec/selector");
        selector.is_some_and(|selector| label_selector::matches(selector, labels(service)))
    };
    let mut services = context
        .plan()
        .updates("Service")
        .filter(|service| service.id.namespace == context.case.id.namespace)
        .filter(|service| selects(context.before(), service.before))
        .peekable();
    context.kind() == "ServiceMonitor"
        && old_rest == new_rest
        && keeps_scope(context.before(), context.after())
        && services.peek().is_some()
        && services.all(|service| selects(context.after(), service.after))
}
