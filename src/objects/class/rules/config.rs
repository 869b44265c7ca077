//! Rules for ConfigMaps and Secrets: deleted objects or keys that are still referenced.

use crate::document::effect::{Certainty, Class, Edge, Flag};
use crate::objects::class::change_kind::Verb;
use crate::objects::class::rule_context::{Findings, Look};
use crate::objects::class::aliases::{D, MAY, O, R};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{controller, text};

pub(super) fn judge(look: &Look<'_>, out: &mut Findings) {
    let row = match (look.group(), look.kind()) {
        ("", "ConfigMap") => edge_types::CONFIG,
        ("", "Secret") => edge_types::SECRET,
        _ => return,
    };
    let id = &look.case.id;
    if id.kind == "ConfigMap"
        && (id.namespace.as_str(), id.name.as_str()) == ("kube-system", "aws-auth")
    {
        out.flag(Flag::Escalation, "config.aws-auth", "says who may enter the cluster");
    }
    let needed = |edge: &&Edge| edge.after && !edge.optional;
    match look.verb {
        Verb::Delete => {
            // Kubernetes recreates the root CA ConfigMap immediately.
            let root = id.kind == "ConfigMap" && id.name == "kube-root-ca.crt";
            let whole = |edge: &&Edge| edge_types::part(&edge.by).is_empty();
            if !root && look.into(row).filter(whole).any(|edge| needed(&edge)) {
                out.add(O, MAY, "config.needed", "pods that still refer to it cannot start again");
            }
            if id.kind == "Secret" {
                let (class, certainty, says) = secret(look);
                out.add(class, certainty, "secret.deleted", says);
            }
        }
        Verb::Update => {
            let part = |edge: &&Edge| !edge_types::part(&edge.by).is_empty();
            if look.into(row).filter(part).any(|edge| needed(&edge)) {
                out.add(
                    O,
                    MAY,
                    "config.key-needed",
                    "pods that still refer to a key cannot start again",
                );
            }
            if look.into(edge_types::RELOAD).any(|edge| edge.after) {
                out.add(R, MAY, "config.reloads", "a controller may restart the pods that read it");
            }
        }
        Verb::Create | Verb::Replace | Verb::Nothing => {}
    }
}

/// Classifies the deletion of a Secret by its type and owner.
fn secret(look: &Look<'_>) -> (Class, Certainty, &'static str) {
    let before = look.before();
    match text(before, "/type") {
        "kubernetes.io/service-account-token" => (O, MAY, "its token no longer works"),
        "helm.sh/release.v1" => (D, MAY, "a release to go back to is lost"),
        _ if controller(before).is_some() => (R, MAY, "its controller recreates it"),
        _ => (D, MAY, "may be the only copy"),
    }
}
