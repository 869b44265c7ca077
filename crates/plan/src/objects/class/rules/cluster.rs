//! Rules for tightening or relaxing node taints, quotas, limit ranges and disruption budgets.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::manifest::subset::quantity_in_nanos;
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

/// Compares the new limit with the old one. Returns `None` if they are not comparable.
fn compare_limits(before: &Value, after: &Value) -> Option<Ordering> {
    match (before, after) {
        (Value::String(a), Value::String(b)) if a.ends_with('%') && b.ends_with('%') => {
            let percent = |text: &str| text.trim_end_matches('%').parse::<i64>().ok();
            Some(percent(b)?.cmp(&percent(a)?))
        }
        _ => Some(quantity_in_nanos(after)?.cmp(&quantity_in_nanos(before)?)),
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
