//! Rules for the alerts of a PrometheusRule. A name does not identify one: a warning and a critical alert
//! often share it.

use std::collections::{BTreeMap, BTreeSet};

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
    /// The metrics that it watches, and the labels that it asks them for.
    metrics: BTreeSet<&'v str>,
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
    let created = context.plan().creations("PrometheusRule");
    let neighbors = created.filter(|rule| rule.id.namespace == context.case.id.namespace);
    drop_moved(&mut old, neighbors.flat_map(|rule| alerts(rule.after)).collect());
    if old.is_empty() {
        out.add(MUTATING, POSSIBLE, RULE, "loses only alerts that move to a new PrometheusRule");
        return out.leave_to_people();
    }
    drop_pairs(&mut old, &mut new, |alert| alert.condition.clone());
    let is_only_renamed = old.is_empty();
    // The same edit under the old name raises no alarm either.
    new.retain(|alert| !alert.metrics.is_empty());
    drop_pairs(&mut old, &mut new, |alert| alert.metrics.clone());
    if let Some(lost) = old.first() {
        out.loosens(RULE, format!("loses an alert named {}", quote::name(lost.name)));
    } else {
        let says = if is_only_renamed {
            "renames an alert; routes and silences that match its old name no longer do"
        } else {
            "replaces an alert with another on the same metrics; routes and silences that match its old name no longer do"
        };
        out.add(MUTATING, POSSIBLE, RULE, says);
        out.leave_to_people();
    }
}

/// Takes out each alert for which another rule has one of the same name, on at least the same metrics
/// and without a further matcher.
fn drop_moved<'v>(old: &mut Vec<Alert<'v>>, mut elsewhere: Vec<Alert<'v>>) {
    old.retain(|alert| {
        let is_successor = |other: &Alert<'_>| {
            other.name == alert.name
                && other.metrics.is_superset(&alert.metrics)
                && !other.metrics.difference(&alert.metrics).any(|part| part.contains(['=', '~']))
        };
        let position = elsewhere.iter().position(is_successor);
        position.map(|position| elsewhere.swap_remove(position)).is_none()
    });
}

fn alerts(object: &Value) -> Vec<Alert<'_>> {
    let mut found = Vec::new();
    for group in list(object, "/spec/groups") {
        for rule in list(group, "/rules").iter().filter(|rule| !text(rule, "/alert").is_empty()) {
            let condition =
                json!([group.get("labels"), rule.get("expr"), rule.get("for"), rule.get("labels")]);
            found.push(Alert {
                name: text(rule, "/alert"),
                condition: condition.to_string(),
                metrics: metrics_in(text(rule, "/expr")),
            });
        }
    }
    found
}

/// The metrics in an expression of PromQL, and its matchers such as `job="db"`.
fn metrics_in(expression: &str) -> BTreeSet<&str> {
    const BEFORE_LABELS: [&str; 6] =
        ["by", "group_left", "group_right", "ignoring", "on", "without"];
    const OPERATORS: [&str; 5] = ["and", "bool", "offset", "or", "unless"];
    let is_in_name = |letter: char| letter.is_ascii_alphanumeric() || "_:".contains(letter);
    let mut metrics = BTreeSet::new();
    let mut rest = expression.trim_start();
    while let Some(first) = rest.chars().next() {
        let length = rest.find(|letter| !is_in_name(letter)).unwrap_or(rest.len());
        let (word, behind) = rest.split_at(length.max(first.len_utf8()));
        let behind = behind.trim_start();
        let is_call = behind.starts_with('(');
        // An aggregation may have its labels first, as in `sum by (job) (up)`.
        let is_aggregation =
            matches!(behind.split(|letter| !is_in_name(letter)).next(), Some("by" | "without"));
        if first.is_ascii_alphabetic() && !is_call && !is_aggregation && !OPERATORS.contains(&word)
        {
            metrics.insert(word);
        }
        let end_of_group = match first {
            '{' => Some('}'),
            '[' => Some(']'),
            '"' => Some('"'),
            _ => (is_call && BEFORE_LABELS.contains(&word)).then_some(')'),
        };
        let (group, after_group) =
            end_of_group.map_or(("", behind), |end| behind.split_once(end).unwrap_or_default());
        if first == '{' {
            metrics.extend(group.split(',').map(str::trim).filter(|matcher| !matcher.is_empty()));
        }
        rest = after_group.trim_start();
    }
    metrics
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
