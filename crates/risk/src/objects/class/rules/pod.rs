//! Rules for Pod updates and their effect on the containers and the controller.

use countersign_manifest::document::effect::Flag;
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, MUTATING, POSSIBLE, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{controller, labels, list};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("", "Pod") || context.verb != ChangeKind::Update {
        return;
    }
    for name in ["/spec/containers", "/spec/initContainers"] {
        let of = |object, member: &str| -> Vec<Value> {
            let all = list(object, name).iter();
            all.map(|container| container.get(member).cloned().unwrap_or_default()).collect()
        };
        if of(context.before(), "image") != of(context.after(), "image") {
            out.add(DISRUPTIVE, CERTAIN, "pod.image", "restarts its container");
        }
        if of(context.before(), "resources") != of(context.after(), "resources") {
            out.add(DISRUPTIVE, POSSIBLE, "pod.resized", "may restart its containers");
        }
    }
    if context.differs("/spec/ephemeralContainers") {
        out.add(MUTATING, CERTAIN, "pod.debug", "starts a debug container inside the pod");
        out.flag(Flag::Escalation, "pod.debug", "starts a debug container inside the pod");
    }
    if controller(context.before()).is_some() && labels(context.before()) != labels(context.after())
    {
        let mut edges = context.incoming("controls").peekable();
        if edges.peek().is_none() {
            out.add(
                DISRUPTIVE,
                UNKNOWN,
                "pod.leaves",
                "may leave its controller, which starts another",
            );
        } else if edges.any(|edge| edge.before && !edge.after) {
            out.add(
                DISRUPTIVE,
                CERTAIN,
                "pod.leaves",
                "leaves its controller, which starts another",
            );
        }
    }
}
