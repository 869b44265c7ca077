//! Rules for what an edit of a pod template changes, apart from the restart that it causes.

mod data;
mod placement;
mod probes;
mod resources;
mod startup;

use std::borrow::Cow;
use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::Class;
use serde_json::Value;

use super::hints;
use crate::objects::class::aliases::{DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::grants;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{
    Workload, id, image_name, list, members, service_account, template, text,
};
use crate::rules::baseline;
use crate::rules::quote;
use crate::rules::settings::changed_settings;

/// Fields of a container that the rules here compare, or that only decide when an image is pulled.
const EXAMINED_IN_CONTAINER: [&str; 4] = ["image", "imagePullPolicy", "ports", "resources"];

/// Fields of a pod that rules compare.
const EXAMINED_IN_POD: [&str; 5] = [
    "containers",
    "initContainers",
    "serviceAccount",
    "serviceAccountName",
    "terminationGracePeriodSeconds",
];

/// A pod template before and after.
struct PodEdit<'a> {
    before: &'a Value,
    after: &'a Value,
    /// Where the template is.
    at: Pointer,
    /// The long-running containers that it has on both sides.
    containers: Vec<ContainerEdit<'a>>,
    /// The object that has the new template.
    object: &'a Value,
    /// The class of new pods that cannot start, which is worse if the old ones stop first.
    when_stuck: Class,
    /// The highest class of a warning. See [`hints::temper`].
    worst_warning: Class,
}

impl PodEdit<'_> {
    /// Where a member of the pod's `spec` is.
    fn field(&self, name: &str) -> Pointer {
        self.at.join("spec").join(name)
    }

    /// Adds a finding that holds unless the program or the cluster is prepared for the edit.
    fn warn(
        &self,
        at: &Pointer,
        class: Class,
        rule: &str,
        says: impl Into<Cow<'static, str>>,
        out: &mut Findings,
    ) {
        out.add_at(at, class.min(self.worst_warning), POSSIBLE, rule, says);
    }
}

struct ContainerEdit<'a> {
    before: &'a Value,
    after: &'a Value,
    /// Where the new one is.
    at: Pointer,
}

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let workload = Workload::from_kind(context.group(), context.kind());
    // These cannot be edited, and are judged as replacements.
    if context.verb != ChangeKind::Update || matches!(workload, Some(Workload::Pod | Workload::Job))
    {
        return;
    }
    let of = |object| template(context.group(), context.kind(), object);
    let (Some(before), Some(after)) = (of(context.before()), of(context.after())) else { return };
    if before == after {
        return;
    }
    let at: Pointer =
        workload.map_or("/spec/template", Workload::template_pointer).parse().unwrap_or_default();
    let stops_old_pods = matches!(workload, Some(Workload::StatefulSet | Workload::DaemonSet))
        || text(context.after(), "/spec/strategy/type") == "Recreate";
    let edit = PodEdit {
        before,
        after,
        containers: pair_containers(before, after, "containers", &at),
        at,
        object: context.after(),
        when_stuck: if stops_old_pods { OUTAGE } else { DISRUPTIVE },
        worst_warning: hints::temper(context, OUTAGE),
    };
    data::check(context, &edit, out);
    placement::check(context, &edit, out);
    startup::check_dns(&edit, out);
    startup::check_file_modes(&edit, out);
    startup::check_containers(&edit, out);
    resources::check_scratch_space(&edit, out);
    for container in &edit.containers {
        resources::check(&edit, container, out);
        probes::check(&edit, container, out);
        startup::check(&edit, container, out);
        check_settings(context, &edit, container, out);
    }
    check_target_ports(context, out);
    check_account(context, &edit, out);
    if workload.is_some() {
        out.mark_examined(edit.at.clone());
    }
    if has_other_edits(&edit) {
        out.mark_unexamined();
    }
}

/// Pairs containers by name. A single container is the same one under any name.
fn pair_containers<'a>(
    before: &'a Value,
    after: &'a Value,
    field: &str,
    at: &Pointer,
) -> Vec<ContainerEdit<'a>> {
    let [old, new] = [before, after].map(|pod| list(pod, &format!("/spec/{field}")));
    let pair = |(place, after): (usize, &'a Value)| {
        let before = match (old, new) {
            ([only], [_]) => only,
            _ => old.iter().find(|other| other.get("name") == after.get("name"))?,
        };
        Some(ContainerEdit {
            before,
            after,
            at: at.join("spec").join(field).join(&place.to_string()),
        })
    };
    new.iter().enumerate().filter_map(pair).collect()
}

/// The names of the members that differ.
fn differing<'v>(before: &'v Value, after: &'v Value, at: &str) -> BTreeSet<&'v str> {
    let keys = members(before, at).chain(members(after, at)).map(|(key, _)| key);
    let [old, new] = [before, after].map(|side| side.pointer(at));
    keys.filter(|key| old.and_then(|all| all.get(key)) != new.and_then(|all| all.get(key)))
        .collect()
}

/// Whether something changes whose meaning only the program knows, such as a variable or argument.
fn has_other_edits(edit: &PodEdit<'_>) -> bool {
    let PodEdit { before, after, at, .. } = edit;
    let has_other_container_edits = |field: &str| {
        let pairs = pair_containers(before, after, field, at);
        let counts = [before, after].map(|pod| list(pod, &format!("/spec/{field}")).len());
        counts != [pairs.len(); 2]
            || pairs.iter().any(|pair| {
                image_name(text(pair.before, "/image")) != image_name(text(pair.after, "/image"))
                    || differing(pair.before, pair.after, "")
                        .iter()
                        .any(|key| !EXAMINED_IN_CONTAINER.contains(key))
            })
    };
    differing(before, after, "/spec").iter().any(|key| !EXAMINED_IN_POD.contains(key))
        || differing(before, after, "/metadata/annotations")
            .iter()
            .any(|key| !baseline::is_descriptive_annotation(key))
        || ["containers", "initContainers"].into_iter().any(has_other_container_edits)
}

/// Judges variables and options by their names.
fn check_settings(
    context: &RuleContext<'_>,
    edit: &PodEdit<'_>,
    container: &ContainerEdit<'_>,
    out: &mut Findings,
) {
    // An option may move between the command and its arguments.
    let [old, new] = [container.before, container.after].map(|side| {
        let words = [list(side, "/command"), list(side, "/args")].concat();
        serde_json::json!({"args": words, "env": side.get("env")})
    });
    let settings =
        changed_settings(&container.at, [Some(&old), Some(&new)], &context.case.id.namespace);
    hints::warn(context, &settings, image_name(text(container.after, "/image")), out);
    for setting in &settings {
        startup::check_listen_port(edit, container, setting, out);
    }
}

fn check_target_ports(context: &RuleContext<'_>, out: &mut Findings) {
    for edge in context.incoming(edge_types::TARGET_PORT_LOST) {
        let (service, port) =
            (quote::name(&edge.from.name), quote::name(edge_types::part(&edge.by)));
        let says = format!(
            "Service {service} still sends to port {port}, which its pods no longer declare"
        );
        out.add(OUTAGE, POSSIBLE, "pod.target-port", says);
    }
}

/// Pods that leave an account lose its rights, unless the plan prepares the new one.
fn check_account(context: &RuleContext<'_>, edit: &PodEdit<'_>, out: &mut Findings) {
    let (old, new) = (service_account(edit.before), service_account(edit.after));
    if old == new || old == "default" {
        return;
    }
    let account = id("", "ServiceAccount", &context.case.id.namespace, new);
    let is_renamed = context.plan().other_name(&account).is_some_and(|other| other.name == old);
    if !is_renamed && !grants::gains_role(context, &account) {
        let says = format!("its pods lose the rights of ServiceAccount {}", quote::name(old));
        out.add_at(&edit.field("serviceAccountName"), OUTAGE, POSSIBLE, "pod.account-left", says);
    }
}
