//! Rules for StatefulSets: rollouts, ordinals and volume claims.

use countersign_manifest::document::effect::{Flag, Known};

use super::workload::{add_full_stop, check_replicas, orphans_pods, restarts_pods};
use crate::objects::assessment::RESTARTS_PODS;
use crate::objects::class::aliases::{
    CERTAIN, DATA_LOSS, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN,
};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::properties::{MAX_ORDINALS, endangered_claims};
use crate::objects::object_fields::{
    claim_templates, number, ordinals, resolve_int_or_percent, text,
};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("apps", "StatefulSet") {
        return;
    }
    match context.verb {
        ChangeKind::Update => {
            if restarts_pods(context, "/spec/template") {
                check_rollout(context, out);
            }
            check_replicas(context, out);
            check_ordinals(context, out);
            check_claims(context, out);
        }
        ChangeKind::Delete => check_claims(context, out),
        ChangeKind::Replace => {
            check_claims(context, out);
            check_renamed_claims(context, out);
        }
        ChangeKind::Create | ChangeKind::NoOp => {}
    }
}

fn check_rollout(context: &RuleContext<'_>, out: &mut Findings) {
    let after = context.after();
    let rule = "statefulset.rolls";
    let n = number(after, "/spec/replicas").unwrap_or(1).max(0);
    let rolling = "/spec/updateStrategy/rollingUpdate";
    let partition = number(after, &format!("{rolling}/partition")).unwrap_or(0).max(0);
    let touched = n.saturating_sub(partition).max(0);
    if text(after, "/spec/updateStrategy/type") == "OnDelete" {
        out.add(MUTATING, CERTAIN, rule, "takes effect when its pods are deleted");
    } else if touched == 0 {
        out.add(
            MUTATING,
            CERTAIN,
            rule,
            "restarts no pod yet, because it has no replicas or its partition holds them back",
        );
    } else if touched == n
        && resolve_int_or_percent(after.pointer(&format!("{rolling}/maxUnavailable")), "1", n, true)
            >= n
    {
        // Each pod is deleted before its replacement is created.
        add_full_stop(context, n, rule, out);
    } else {
        out.add(DISRUPTIVE, CERTAIN, rule, RESTARTS_PODS);
    }
}

/// Changing the first ordinal replaces pods.
fn check_ordinals(context: &RuleContext<'_>, out: &mut Findings) {
    if !context.differs("/spec/ordinals/start") {
        return;
    }
    let (before, after) = (ordinals(context.before()), ordinals(context.after()));
    if before.is_empty() {
        return;
    }
    let apart = before.end <= after.start || after.end <= before.start;
    if apart {
        out.add(
            OUTAGE,
            CERTAIN,
            "statefulset.ordinals",
            "all its pods are replaced by pods with other ordinals and volumes",
        );
    } else {
        out.add(
            DISRUPTIVE,
            CERTAIN,
            "statefulset.ordinals",
            "some of its pods are replaced by pods with other ordinals and volumes",
        );
    }
}

/// Checks for claims that are deleted with their ordinal or with the whole StatefulSet.
fn check_claims(context: &RuleContext<'_>, out: &mut Findings) {
    let endangered = endangered_claims(context.case, context.verb);
    let rule = "statefulset.claims";
    let says = match context.verb {
        ChangeKind::Update => "deletes the volumes of removed ordinals",
        ChangeKind::Create | ChangeKind::Delete | ChangeKind::Replace | ChangeKind::NoOp => {
            "deletes its volumes"
        }
    };
    if endangered.len() >= MAX_ORDINALS {
        out.add(DATA_LOSS, UNKNOWN, rule, says);
    }
    for claim in &endangered {
        let Some(fact) = context.volume(claim) else {
            out.add(DATA_LOSS, UNKNOWN, rule, says);
            continue;
        };
        match (fact.bound, fact.reclaim.as_str()) {
            (Known::No, _) => {}
            // Orphaned claims may or may not keep their owner reference.
            (Known::Yes, _) if orphans_pods(context) => out.add(DATA_LOSS, UNKNOWN, rule, says),
            (Known::Yes, "Retain") => {
                out.add(
                    DISRUPTIVE,
                    CERTAIN,
                    rule,
                    "its volumes are kept, but no claim finds them again",
                );
                out.flag(Flag::Irreversible, rule, "");
            }
            (Known::Yes, "") | (Known::Unread, _) => out.add(DATA_LOSS, UNKNOWN, rule, says),
            (Known::Yes, _) => out.add(DATA_LOSS, CERTAIN, rule, says),
        }
    }
}

/// Claims are matched by name, so a renamed claim template starts with empty volumes.
fn check_renamed_claims(context: &RuleContext<'_>, out: &mut Findings) {
    let kept: Vec<&str> = claim_templates(context.after()).collect();
    if claim_templates(context.before()).any(|name| !kept.contains(&name)) {
        out.add(DATA_LOSS, POSSIBLE, "statefulset.claim-renamed", "starts on an empty volume");
    }
}
