//! Judges an edited policy of Cilium by the traffic that it loses and gains.

use countersign_manifest::document::effect::Flag;

use crate::objects::class::aliases::{MUTATING, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::cilium::{self, Comparison, Surplus};
use crate::objects::class::net_effect::network_policies::Direction;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::{Evidence, Side};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if !cilium::is_policy(&context.case.id) || context.verb != ChangeKind::Update {
        return;
    }
    let old = Comparison::new(context, Side::Before);
    let new = Comparison::new(context, Side::After);
    for direction in Direction::BOTH {
        report_losses(&old.surplus(direction), out);
        report_gains(&new.surplus(direction), direction, out);
        if !old.is_limited_on_both(direction) {
            report_lost_limit(direction, out);
        }
    }
    // The rule file cannot see that another part or policy limited those pods before.
    let adds_no_limit = cilium::compares_selectors(context.case)
        && (super::evidence::is_shown(context, Evidence::AlreadyRestricted)
            || Direction::BOTH.into_iter().all(|direction| new.is_limited_on_both(direction)));
    if adds_no_limit {
        let mut rules = vec!["cilium.direction-added", "cilium.selector-changed"];
        rules.retain(|rule| !context.case.rules.is_own(rule));
        out.lower(&rules, MUTATING, "its pods were limited before");
    }
    // For the further pods, it is the same as a new policy.
    const SELECTOR_RULE: &str = "cilium.selector-changed";
    let is_in_one_namespace = !context.case.id.namespace.is_empty();
    if is_in_one_namespace
        && cilium::selects_further_pods(context.case)
        && !context.case.rules.is_own(SELECTOR_RULE)
    {
        out.withdraw(&[SELECTOR_RULE], &[]);
        let says = "now also applies to other pods, which may lose traffic that no rule allows";
        out.add(OUTAGE, POSSIBLE, "policy.pods", says);
    }
}

fn report_losses(lost: &Surplus, out: &mut Findings) {
    const RULE: &str = "cilium.allows-less";
    if let Some(port) = &lost.certain {
        out.add(OUTAGE, POSSIBLE, RULE, format!("no longer allows some traffic{port}"));
    } else if lost.is_possible {
        out.add(OUTAGE, POSSIBLE, RULE, "a rule that is not compared may block some traffic");
    }
}

fn report_gains(gained: &Surplus, direction: Direction, out: &mut Findings) {
    const RULE: &str = "cilium.allows-more";
    if gained.is_possible {
        out.mark_unexamined();
    }
    match direction {
        Direction::Ingress if gained.certain.is_some() => {
            out.flag(Flag::Exposure, RULE, "lets more traffic in");
        }
        Direction::Ingress if gained.is_possible => {
            out.flag(Flag::Exposure, RULE, "may let more traffic in");
        }
        Direction::Egress if gained.includes_world => {
            out.flag(Flag::Exposure, "cilium.allows-world", "lets traffic out to the internet");
        }
        Direction::Egress if gained.may_include_world => {
            out.flag(Flag::Exposure, "cilium.allows-world", "may let traffic out to the internet");
        }
        Direction::Egress if gained.certain.is_some() => out.leave_to_people(),
        Direction::Ingress | Direction::Egress => {}
    }
}

fn report_lost_limit(direction: Direction, out: &mut Findings) {
    let (rule, traffic) = match direction {
        Direction::Ingress => ("cilium.ingress-removed", "incoming"),
        Direction::Egress => ("cilium.egress-removed", "outgoing"),
    };
    let says = format!("may leave pods without a limit on {traffic} traffic");
    out.flag(Flag::Exposure, rule, says);
}
