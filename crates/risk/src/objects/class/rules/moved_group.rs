//! Takes a deleted object and its equal namesake for a move, if a product has renamed its API group.
//!
//! Kinds of unrelated groups can share a name, such as `Gateway`, so only known pairs count.

use countersign_core::document::ids::ResourceId;

use crate::objects::assessment::{ChangeView, UNKNOWN_DELETION_RULE};
use crate::objects::class::aliases::{DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::text;
use crate::rules::references::type_name;

const RULE: &str = "plan.other-group";
const ROUTE_DELETED: &str = "ingressroute.delete";

/// The rules that assume that nothing takes the place of such an object.
const DELETION_RULES: [&str; 3] =
    [ROUTE_DELETED, "platform.middleware-deleted", UNKNOWN_DELETION_RULE];

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let Some(successor) = find_successor(context) else { return };
    let Some((class_of_deletion, _)) = out.worst() else { return };
    let old = context.case;
    if old.id.namespace != successor.id.namespace
        || old.before.get("spec") != successor.after.get("spec")
        || old.before.pointer("/metadata/annotations")
            != successor.after.pointer("/metadata/annotations")
    {
        // No rule knows all that such an edit can take away. It is no data, because these types store none.
        let group = &successor.id.group;
        let says =
            format!("moves to the API group {group}, with another namespace or other settings");
        out.withdraw(&[ROUTE_DELETED, UNKNOWN_DELETION_RULE], &[]);
        return out.add(class_of_deletion.min(OUTAGE), POSSIBLE, RULE, says);
    }
    out.withdraw(&DELETION_RULES, &[]);
    out.add(class_of_deletion.min(DISRUPTIVE), POSSIBLE, RULE, describe_move(&successor.id));
    out.leave_to_people();
}

pub(in crate::objects::class) fn describe_move(successor: &ResourceId) -> String {
    format!("moves to the API group {}, which the cluster has to serve", successor.group)
}

/// The `apiVersion` that replaces the group of an object which stores no data.
fn newer_version(id: &ResourceId) -> Option<&'static str> {
    match (id.group.as_str(), id.kind.as_str()) {
        ("extensions", "DaemonSet" | "Deployment" | "ReplicaSet") => Some("apps/v1"),
        ("extensions", "Ingress" | "NetworkPolicy") => Some("networking.k8s.io/v1"),
        ("traefik.containo.us", _) => Some("traefik.io/v1alpha1"),
        _ => None,
    }
}

/// Whether `new` has the kind, namespace and name of `old`, in the API group that replaces that of `old`.
pub fn is_in_newer_group(old: &ResourceId, new: &ResourceId) -> bool {
    let group = newer_version(old).and_then(|version| version.split('/').next());
    group == Some(&new.group)
        && (&old.kind, &old.namespace, &old.name) == (&new.kind, &new.namespace, &new.name)
}

fn find_successor<'a>(context: &RuleContext<'a>) -> Option<&'a ChangeView<'a>> {
    let own = &context.case.id;
    let version = newer_version(own)?;
    if context.verb != ChangeKind::Delete || context.case.rules.has_own_entry(&type_name(own)) {
        return None;
    }
    let created = context.plan().creations(context.kind());
    let namesakes =
        created.filter(|new| text(new.after, "/apiVersion") == version && new.id.name == own.name);
    namesakes.min_by_key(|new| (new.id.namespace != own.namespace, &new.id.namespace))
}
