//! Rules for the alerts of a PrometheusRule. A name does not identify one: a warning and a critical alert
//! often share it.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::objects::class::aliases::{MUTATING, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{list, text};
use crate::rules::quote;

const RULE: &str = "prometheus.alert-removed";

struct Alert<'v> {
    name: &'v str,
    /// When it fires, and with which labels.
    condition: String,
}

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("monitoring.coreos.com", "PrometheusRule")
        || context.verb != ChangeKind::Update
    {
        return;
    }
    let [mut old, mut new] = [context.before(), context.after()].map(alerts);
    drop_pairs(&mut old, &mut new, |alert| (alert.name, alert.condition.clone()));
    drop_pairs(&mut old, &mut new, |alert| alert.name);
    if old.is_empty() {
        return;
    }
    drop_pairs(&mut old, &mut new, |alert| alert.condition.clone());
    if let Some(lost) = old.first() {
        out.loosens(RULE, format!("loses an alert named {}", quote::name(lost.name)));
    } else {
        let says = "renames an alert; routes and silences that match its old name no longer do";
        out.add(MUTATING, POSSIBLE, RULE, says);
        out.leave_to_people();
    }
}

fn alerts(object: &Value) -> Vec<Alert<'_>> {
    let mut found = Vec::new();
    for group in list(object, "/spec/groups") {
        for rule in list(group, "/rules").iter().filter(|rule| !text(rule, "/alert").is_empty()) {
            let condition =
                json!([group.get("labels"), rule.get("expr"), rule.get("for"), rule.get("labels")]);
            found.push(Alert { name: text(rule, "/alert"), condition: condition.to_string() });
        }
    }
    found
}

/// Takes each old alert out together with one new alert that has the same key.
fn drop_pairs<'v, K: Ord>(
    old: &mut Vec<Alert<'v>>,
    new: &mut Vec<Alert<'v>>,
    key: impl Fn(&Alert<'v>) -> K,
) {
    let mut waiting = BTreeMap::<K, Vec<_>>::new();
    for alert in new.drain(..) {
        waiting.entry(key(&alert)).or_default().push(alert);
    }
    old.retain(|alert| waiting.get_mut(&key(alert)).and_then(Vec::pop).is_none());
    new.extend(waiting.into_values().flatten());
}
