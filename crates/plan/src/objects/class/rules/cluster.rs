//! Rules for tightening or relaxing node taints, quotas, limit ranges and disruption budgets.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{list, members, text};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb != ChangeKind::Update {
        return;
    }
    match (context.group(), context.kind()) {
        ("", "Node") => check_taints(context, out),
        ("", "ResourceQuota") => check_quota(context, out),
        ("", "LimitRange") => check_limit_range(context, out),
        ("policy", "PodDisruptionBudget") => check_disruption_budget(context, out),
        _ => {}
    }
}

fn check_taints(context: &RuleContext<'_>, out: &mut Findings) {
    let evicting = |object| -> BTreeSet<(&str, &str)> {
        list(object, "/spec/taints")
            .iter()
            .filter(|taint| text(taint, "/effect") == "NoExecute")
            .map(|taint| (text(taint, "/key"), text(taint, "/value")))
            .collect()
    };
    if !evicting(context.after()).is_subset(&evicting(context.before())) {
        out.add(
            DISRUPTIVE,
            CERTAIN,
            "node.evicts",
            "pods that do not tolerate the taint are evicted",
        );
    }
}

/// Parses a quantity into thousandths, rounded down.
fn quantity_in_millis(value: &Value) -> Option<i128> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => return None,
    };
    let split =
        text.find(|c: char| !matches!(c, '0'..='9' | '.' | '-' | '+')).unwrap_or(text.len());
    let (number, suffix) = text.split_at_checked(split)?;
    let thousandths: i128 = match suffix {
        "n" | "u" => 0,
        "m" => 1,
        "" => 1_000,
        "k" => 1_000_i128.pow(2),
        "M" => 1_000_i128.pow(3),
        "G" => 1_000_i128.pow(4),
        "T" => 1_000_i128.pow(5),
        "P" => 1_000_i128.pow(6),
        "E" => 1_000_i128.pow(7),
        "Ki" => 1_000 * 1_024,
        "Mi" => 1_000 * 1_024_i128.pow(2),
        "Gi" => 1_000 * 1_024_i128.pow(3),
        "Ti" => 1_000 * 1_024_i128.pow(4),
        "Pi" => 1_000 * 1_024_i128.pow(5),
        "Ei" => 1_000 * 1_024_i128.pow(6),
        _ => return None,
    };
    let (whole, part) = number.split_once('.').unwrap_or((number, ""));
    let part = part.get(..part.len().min(9))?;
    let scale = 10_i128.pow(u32::try_from(part.len()).ok()?);
    let digits: i128 = format!("{whole}{part}").parse().ok()?;
    Some(digits.checked_mul(thousandths)?.div_euclid(scale))
}

/// Compares the new limit with the old one. Returns `None` if they are not comparable.
fn compare_limits(before: &Value, after: &Value) -> Option<Ordering> {
    match (before, after) {
        (Value::String(a), Value::String(b)) if a.ends_with('%') && b.ends_with('%') => {
            let percent = |text: &str| text.trim_end_matches('%').parse::<i64>().ok();
            Some(percent(b)?.cmp(&percent(a)?))
        }
        _ => Some(quantity_in_millis(after)?.cmp(&quantity_in_millis(before)?)),
    }
}

/// Whether any limit is tightened and whether any is relaxed. Incomparable values count as both.
#[derive(Default)]
struct LimitChanges {
    tighter: bool,
    looser: bool,
}

impl LimitChanges {
    /// `upper` is true for an upper limit, where a smaller value is tighter.
    fn compare(&mut self, before: Option<&Value>, after: Option<&Value>, upper: bool) {
        match (before, after) {
            (None, None) => {}
            (None, Some(_)) => self.tighter = true,
            (Some(_), None) => self.looser = true,
            (Some(before), Some(after)) if before == after => {}
            (Some(before), Some(after)) => match compare_limits(before, after) {
                Some(Ordering::Equal) => {}
                Some(Ordering::Less) if upper => self.tighter = true,
                Some(Ordering::Greater) if !upper => self.tighter = true,
                Some(Ordering::Less | Ordering::Greater) => self.looser = true,
                None => {
                    self.tighter = true;
                    self.looser = true;
                }
            },
        }
    }

    fn report(self, rule: &str, says: &'static str, out: &mut Findings) {
        if self.tighter {
            out.add(OUTAGE, POSSIBLE, rule, says);
        }
        if self.looser {
            out.loosens(rule, "bounds less than before");
        }
    }
}

fn check_quota(context: &RuleContext<'_>, out: &mut Findings) {
    let hard = |object| members(object, "/spec/hard").collect::<BTreeMap<_, _>>();
    let (before, after) = (hard(context.before()), hard(context.after()));
    let keys: BTreeSet<&str> = before.keys().chain(after.keys()).copied().collect();
    let mut bounds = LimitChanges::default();
    for key in keys {
        bounds.compare(before.get(key).copied(), after.get(key).copied(), true);
    }
    bounds.report("quota.hard", "pods beyond it are refused", out);
}

fn check_limit_range(context: &RuleContext<'_>, out: &mut Findings) {
    let read = |object, member: &str| -> BTreeMap<String, &Value> {
        let mut found = BTreeMap::new();
        for limit in list(object, "/spec/limits") {
            let kind = text(limit, "/type");
            found.extend(
                members(limit, member).map(|(key, value)| (format!("{kind}/{key}"), value)),
            );
        }
        found
    };
    let mut bounds = LimitChanges::default();
    for (member, upper) in [("/max", true), ("/maxLimitRequestRatio", true), ("/min", false)] {
        let (before, after) = (read(context.before(), member), read(context.after(), member));
        let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        for key in keys {
            bounds.compare(before.get(key).copied(), after.get(key).copied(), upper);
        }
    }
    bounds.report("limits.range", "pods outside it are refused", out);
}

fn check_disruption_budget(context: &RuleContext<'_>, out: &mut Findings) {
    let mut bounds = LimitChanges::default();
    for (at, upper) in [("/spec/minAvailable", false), ("/spec/maxUnavailable", true)] {
        bounds.compare(context.before().pointer(at), context.after().pointer(at), upper);
    }
    if bounds.looser || context.differs("/spec/selector") {
        out.loosens("budget.looser", "eviction is held back less");
    }
}
