//! Security rules for pod templates: host access, Secrets, identity and unpinned images.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Flag;
use countersign_manifest::placeholder::VARYING_VALUE;
use serde_json::Value;

use super::host_access::{self, host_ports};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::{edge_types, references};
use crate::objects::object_fields::{id, service_account, template};
use crate::rules::quote;

static NULL: Value = Value::Null;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if !matches!(context.verb, ChangeKind::Create | ChangeKind::Update | ChangeKind::Replace) {
        return;
    }
    if (context.group(), context.kind()) == ("", "PersistentVolume") {
        let host = |object: &Value| {
            object.pointer("/spec/hostPath").is_some() || object.pointer("/spec/local").is_some()
        };
        if host(context.after()) && !host(context.before()) {
            out.flag(Flag::Host, "volume.host", "gives access to a directory of the host");
        }
    }
    check_secret_access(context, out);
    let of = |object| template(context.group(), context.kind(), object);
    let Some(after) = of(context.after()) else { return };
    let before = of(context.before()).unwrap_or(&NULL);
    if before == after && context.verb == ChangeKind::Update {
        return;
    }
    let predecessor = predecessor_on_host(context, after);
    if predecessor.is_some() {
        out.leave_to_people();
    }
    let earlier = &host_access::with_implied_host_ports(predecessor.unwrap_or(before), after);
    host_access::compare(earlier, after, out);
    if host_ports(after).any(|port| !host_ports(earlier).any(|old| old == port)) {
        out.flag(Flag::Exposure, "pod.host-port", "is reached on a port of the host");
    }
    let known = super::workload::images(before);
    let mut new = super::workload::images(after).into_iter().filter(|image| !known.contains(image));
    if new.any(|image| !image.is_empty() && !image.contains("@sha256:")) {
        out.flag(Flag::UnpinnedImage, "pod.image-unpinned", "runs an image without a digest");
    }
    let account = service_account(after);
    if service_account(before) != account {
        let says = format!("runs as ServiceAccount {}", quote::name(account));
        out.flag(Flag::Identity, "pod.identity", says);
    }
    let refuses = |template: &Value| {
        template.pointer("/spec/automountServiceAccountToken") == Some(&Value::Bool(false))
    };
    if refuses(before) && !refuses(after) {
        out.flag(Flag::Identity, "pod.token", "gets the token of its ServiceAccount");
    }
}

/// Flags new references to Secrets.
fn check_secret_access(context: &RuleContext<'_>, out: &mut Findings) {
    let named = |object| -> BTreeSet<(String, String)> {
        references::extract(&context.case.id, object)
            .into_iter()
            .filter(|link| {
                matches!(link.edge_type, edge_types::SECRET | edge_types::TLS)
                    && link.part.is_empty()
            })
            .map(|link| (link.to.2.to_owned(), link.to.3.to_owned()))
            .collect()
    };
    let old = named(context.before());
    let was_read = |secret: &(String, String)| {
        let (namespace, name) = secret;
        let earlier = context.plan().other_generation(&id("", "Secret", namespace, name));
        old.contains(secret)
            || earlier
                .is_some_and(|earlier| old.contains(&(namespace.clone(), earlier.name.clone())))
    };
    let mut new = named(context.after()).into_iter().filter(|secret| !was_read(secret));
    let Some((_, name)) = new.next() else { return };
    let says = match new.count() {
        0 => format!("reads Secret {}", quote::name(&name)),
        more => format!("reads Secret {} and {more} more", quote::name(&name)),
    };
    out.flag(Flag::SecretAccess, "secret.access", says);
}

/// The pod template of a deleted workload whose place a new one with access to its node takes, under
/// another kind or name.
fn predecessor_on_host<'a>(context: &RuleContext<'a>, pod: &Value) -> Option<&'a Value> {
    const KINDS: [&str; 3] = ["DaemonSet", "Deployment", "StatefulSet"];
    if context.verb != ChangeKind::Create || !host_access::has_host_access(pod) {
        return None;
    }
    let own = &context.case.id;
    let deleted = KINDS.into_iter().flat_map(|kind| context.plan().deletions(kind));
    // A Job with a random name runs again with each upgrade of its chart.
    let earlier_runs = context.plan().deletions("Job").filter(|old| {
        own.kind == "Job" && [own, &old.id].iter().all(|id| id.name.starts_with(VARYING_VALUE))
    });
    deleted.chain(earlier_runs).filter(|old| old.id.namespace == own.namespace).find_map(|old| {
        let old_pod = template(&old.id.group, &old.id.kind, old.before)?;
        let has_same_images = super::workload::images(old_pod) == super::workload::images(pod);
        (old.id.name == own.name || has_same_images).then_some(old_pod)
    })
}
