//! Rules for tightening or relaxing node taints, quotas, limit ranges and disruption budgets.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::subset::quantity_in_nanos;
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::network_policies::selector_covers;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{is_budget_without_limit, list, members, text};
use crate::rules::{cause, quote};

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

/// A new limit range with only default requests refuses no pod itself, and a quota has its own findings.
/// Whether the nodes have room is as unknown as for a pod's own requests.
pub(super) fn lower_default_requests(context: &RuleContext<'_>, out: &mut Findings) {
    const RULE: &str = "limitrange.create";
    let mut fields = list(context.after(), "/spec/limits").iter().flat_map(|one| members(one, ""));
    if out.has(RULE)
        && out.raises_alarm()
        && fields.all(|(name, _)| matches!(name, "type" | "defaultRequest"))
    {
        let says = "new pods without requests of their own reserve its defaults";
        out.lower(&[RULE], DISRUPTIVE, says);
        out.leave_to_people();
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

/// The first limit that is tightened and the first that is relaxed, each with its values.
/// Incomparable values count as both.
#[derive(Default)]
struct LimitChanges {
    tighter: Option<String>,
    looser: Option<String>,
    /// Whether a limit goes, or is not known to stay one.
    loses_limit: bool,
}

impl LimitChanges {
    /// `upper` is true for an upper limit, where a smaller value is tighter.
    fn compare(&mut self, name: &str, sides: [Option<&Value>; 2], upper: bool) {
        let (is_tighter, is_looser) = match sides {
            [old, new] if old == new => return,
            [Some(old), Some(new)] => match compare_limits(old, new) {
                Some(Ordering::Equal) => return,
                Some(order) => (order.is_lt() == upper, order.is_lt() != upper),
                None => (true, true),
            },
            [old, _] => (old.is_none(), old.is_some()),
        };
        self.loses_limit |= is_looser && (is_tighter || sides.contains(&None));
        let values = cause::change(sides).unwrap_or_else(|| "changed".to_owned());
        let change = format!("{}: {values}", quote::name(name));
        self.tighter = self.tighter.take().or(is_tighter.then(|| change.clone()));
        self.looser = self.looser.take().or(is_looser.then_some(change));
    }

    fn report(self, rule: &str, says: &str, out: &mut Findings) {
        if let Some(change) = self.tighter {
            out.add(OUTAGE, POSSIBLE, rule, format!("{says} ({change})"));
        }
        if let Some(change) = self.looser {
            let says = format!("lets pods use more ({change})");
            if self.loses_limit {
                out.loosens(rule, says);
            } else {
                out.add(MUTATING, CERTAIN, rule, says);
                out.leave_to_people();
            }
        }
    }
}

fn check_quota(context: &RuleContext<'_>, out: &mut Findings) {
    let hard = |object| members(object, "/spec/hard").collect_map();
    let (before, after) = (hard(context.before()), hard(context.after()));
    let keys: BTreeSet<&str> = before.keys().chain(after.keys()).copied().collect();
    let (mut old_bounds, mut new_bounds) = (LimitChanges::default(), LimitChanges::default());
    for key in keys {
        // `cpu` and `requests.cpu` are one resource, and nothing fits into 0.
        let is_same =
            |old: &&str| old.trim_start_matches("requests.") == key.trim_start_matches("requests.");
        let is_ban = after.get(key).and_then(|hard| quantity_in_nanos(hard)) == Some(0);
        let bounds =
            if is_ban || before.keys().any(is_same) { &mut old_bounds } else { &mut new_bounds };
        bounds.compare(key, [before.get(key).copied(), after.get(key).copied()], true);
    }
    let says = "new pods that exceed the quota are refused";
    old_bounds.report("quota.hard", says, out);
    new_bounds.report("quota.added", says, out);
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
    let (mut bounds, mut minimums) = (LimitChanges::default(), LimitChanges::default());
    for (member, upper) in [("/max", true), ("/maxLimitRequestRatio", true), ("/min", false)] {
        let (before, after) = (read(context.before(), member), read(context.after(), member));
        let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        for key in keys {
            let changes = if upper { &mut bounds } else { &mut minimums };
            changes.compare(
                &format!("{key}{member}"),
                [before.get(key).copied(), after.get(key).copied()],
                upper,
            );
        }
    }
    if let Some(change) = minimums.looser {
        out.add(MUTATING, CERTAIN, "limits.minimum", format!("admits smaller requests ({change})"));
        out.leave_to_people();
    }
    bounds.tighter = bounds.tighter.or(minimums.tighter);
    bounds.report(
        "limits.range",
        "new pods whose resources are outside this range are refused",
        out,
    );
}

/// Whether a fixed `maxUnavailable` holds for the old pods and others. A share or a minimum would get easier
/// to meet.
fn limits_more_pods(context: &RuleContext<'_>) -> bool {
    let [old, new] = [context.before(), context.after()].map(|side| side.pointer("/spec/selector"));
    context.after().pointer("/spec/maxUnavailable").is_some_and(Value::is_number)
        && old.zip(new).is_some_and(|(old, new)| new.is_object() && selector_covers(new, old))
}

fn check_disruption_budget(context: &RuleContext<'_>, out: &mut Findings) {
    let mut bounds = LimitChanges::default();
    for (name, upper) in [("minAvailable", false), ("maxUnavailable", true)] {
        let sides = [context.before(), context.after()].map(|side| side.get("spec")?.get(name));
        bounds.compare(name, sides, upper);
    }
    let value = |budget: &Value, name| quote::scalar(budget.get("spec")?.get(name)?);
    let allows_all = matches!(value(context.after(), "minAvailable").as_deref(), Some("0" | "0%"))
        || value(context.after(), "maxUnavailable").as_deref() == Some("100%");
    if is_budget_without_limit(context.before()) && allows_all {
        out.loosens("budget.looser", "lets all its pods be evicted at once");
    } else if let Some(change) = bounds.looser.filter(|_| !is_budget_without_limit(context.after()))
    {
        out.loosens(
            "budget.looser",
            format!("may let more of its pods be evicted at once ({change})"),
        );
    } else if context.differs("/spec/selector") && !limits_more_pods(context) {
        out.loosens("budget.looser", "protects other pods than before from eviction");
    }
    let allows_none = |budget: &Value| {
        matches!(value(budget, "maxUnavailable").as_deref(), Some("0" | "0%"))
            || value(budget, "minAvailable").as_deref() == Some("100%")
            || is_budget_without_limit(budget)
    };
    let is_told = context.incoming(edge_types::EVICTION_BLOCKED).next().is_some();
    if allows_none(context.after()) && !allows_none(context.before()) && !is_told {
        let says = "lets none of its pods be evicted, so node drains hang";
        out.add(DISRUPTIVE, POSSIBLE, "budget.blocks", says);
    }
}
