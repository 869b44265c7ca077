//! Rules for Pod updates and their effect on the containers and the controller.

use serde_json::Value;

use crate::document::effect::Flag;
use crate::objects::class::change_kind::Verb;
use crate::objects::class::rule_context::{Findings, Look};
use crate::objects::class::aliases::{M, MAY, R, SURE, UNREAD};
use crate::objects::object_fields::{controller, labels, list};

pub(super) fn judge(look: &Look<'_>, out: &mut Findings) {
    if (look.group(), look.kind()) != ("", "Pod") || look.verb != Verb::Update {
        return;
    }
    for name in ["/spec/containers", "/spec/initContainers"] {
        let of = |object, member: &str| -> Vec<Value> {
            let all = list(object, name).iter();
            all.map(|container| container.get(member).cloned().unwrap_or_default()).collect()
        };
        if of(look.before(), "image") != of(look.after(), "image") {
            out.add(R, SURE, "pod.image", "restarts its container");
        }
        if of(look.before(), "resources") != of(look.after(), "resources") {
            out.add(R, MAY, "pod.resized", "may restart its containers");
        }
    }
    if look.differs("/spec/ephemeralContainers") {
        out.add(M, SURE, "pod.debug", "runs something more inside the pod");
        out.flag(Flag::Escalation, "pod.debug", "runs something more inside the pod");
    }
    if controller(look.before()).is_some() && labels(look.before()) != labels(look.after()) {
        let mut edges = look.into("controls").peekable();
        if edges.peek().is_none() {
            out.add(R, UNREAD, "pod.leaves", "may leave its controller, which starts another");
        } else if edges.any(|edge| edge.before && !edge.after) {
            out.add(R, SURE, "pod.leaves", "leaves its controller, which starts another");
        }
    }
}
