//! Rules for workloads: changes that restart, stop or scale their pods.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::Certainty;
use countersign_manifest::document::operation::Propagation;
use countersign_manifest::subset::quantity_in_nanos;
use serde_json::Value;

use crate::objects::assessment::{
    ONLY_POD_DOWN, RESTARTS_PODS, ROLLOUT_RULE, ROLLOUTS_UNREAD, UNKNOWN_NUMBER_RESTARTS,
};
use crate::objects::class::aliases::{
    ADDITIVE, CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN,
};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{
    Workload, controller, declared_pods, has_unknown_replicas, is_true_at, list, members, number,
    resolve_int_or_percent, text,
};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let Some(workload) = Workload::from_kind(context.group(), context.kind()) else { return };
    if check_owned_replica_set(context, workload, out) {
        return;
    }
    match context.verb {
        ChangeKind::Delete => check_deletion(context, workload, out),
        ChangeKind::Replace => check_replacement(context, workload, out),
        ChangeKind::Create => check_adoption(context, out),
        ChangeKind::Update => check_update(context, workload, out),
        ChangeKind::NoOp => {}
    }
}

/// Handles a ReplicaSet whose controller reverts changes to it. Returns whether this is one.
fn check_owned_replica_set(
    context: &RuleContext<'_>,
    workload: Workload,
    out: &mut Findings,
) -> bool {
    let replica = matches!(workload, Workload::ReplicaSet | Workload::ReplicationController);
    if !replica || controller(context.object()).is_none() {
        return false;
    }
    match context.verb {
        ChangeKind::Create => out.add(DISRUPTIVE, UNKNOWN, "owned.create", "its owner may undo it"),
        ChangeKind::Update if context.touches("/spec") => {
            out.add(DISRUPTIVE, CERTAIN, "owned.undone", "its owner undoes it, with new pods");
        }
        ChangeKind::Update => out.add(MUTATING, CERTAIN, "owned.metadata", ""),
        ChangeKind::Delete | ChangeKind::Replace => {
            out.add(
                DISRUPTIVE,
                CERTAIN,
                "owned.recreated",
                "its owner recreates it, with new pods",
            );
        }
        ChangeKind::NoOp => {}
    }
    true
}

/// Whether a deletion leaves the pods running. Always false for a folder, which has no propagation.
pub(super) fn orphans_pods(context: &RuleContext<'_>) -> bool {
    context.verb == ChangeKind::Delete
        && context.has_server_preview()
        && context.case.propagation == Some(Propagation::Orphan)
}

fn check_deletion(context: &RuleContext<'_>, workload: Workload, out: &mut Findings) {
    let n = declared_pods(&context.case.id, context.before());
    if orphans_pods(context) && workload != Workload::Pod {
        out.add(MUTATING, CERTAIN, "workload.orphans", "its pods run on without a controller");
        return;
    }
    match workload {
        Workload::Deployment
        | Workload::StatefulSet
        | Workload::ReplicaSet
        | Workload::ReplicationController
        | Workload::DaemonSet => {
            if n > 0 {
                out.add(OUTAGE, CERTAIN, "workload.deleted", "all its pods stop");
            }
        }
        Workload::Job => out.add(DISRUPTIVE, POSSIBLE, "job.deleted", "work in flight is lost"),
        Workload::CronJob if is_true_at(context.before(), "/spec/suspend") => {
            out.add(MUTATING, POSSIBLE, "cronjob.deleted", "was suspended; its old Jobs go too");
        }
        Workload::CronJob => {
            out.add(DISRUPTIVE, CERTAIN, "cronjob.deleted", "its Jobs and their pods go too");
        }
        Workload::Pod => check_pod_deletion(context, out),
    }
}

fn check_replacement(context: &RuleContext<'_>, workload: Workload, out: &mut Findings) {
    match workload {
        Workload::ReplicaSet | Workload::ReplicationController => {
            if declared_pods(&context.case.id, context.before()) > 0 {
                out.add(OUTAGE, CERTAIN, "workload.replaced", "all its pods stop first");
            }
        }
        Workload::Pod => check_pod_deletion(context, out),
        Workload::Deployment
        | Workload::StatefulSet
        | Workload::DaemonSet
        | Workload::Job
        | Workload::CronJob => {}
    }
}

fn check_pod_deletion(context: &RuleContext<'_>, out: &mut Findings) {
    if controller(context.before()).is_some() {
        out.add(DISRUPTIVE, CERTAIN, "pod.owned", "its controller starts another");
    } else {
        out.add(OUTAGE, CERTAIN, "pod.bare", "nothing starts it again");
    }
}

/// A new controller adopts the bare pods that it selects and deletes any surplus.
fn check_adoption(context: &RuleContext<'_>, out: &mut Findings) {
    let adopted = context.incoming("adopts").filter(|edge| edge.after || edge.before);
    let adopted = u64::try_from(adopted.count()).unwrap_or(u64::MAX);
    let surplus = match context.kind() {
        // An adopted pod is restarted with the new template.
        "StatefulSet" => adopted > 0,
        _ => adopted > declared_pods(&context.case.id, context.after()),
    };
    if surplus {
        out.add(
            DISRUPTIVE,
            CERTAIN,
            "workload.adopts",
            "takes over pods that run already, and stops some",
        );
    } else if adopted > 0 {
        out.add(ADDITIVE, CERTAIN, "workload.adopts", "takes over pods that run already");
    }
}

fn check_update(context: &RuleContext<'_>, workload: Workload, out: &mut Findings) {
    let template = restarts_pods(context, workload.template_pointer());
    match workload {
        Workload::Deployment => {
            if template {
                check_deployment_rollout(context, out);
            }
            check_replicas(context, out);
        }
        Workload::DaemonSet if template => check_daemon_set_rollout(context, out),
        Workload::ReplicaSet | Workload::ReplicationController => check_replicas(context, out),
        // StatefulSets and Pods have their own modules, and the tables cover Jobs.
        Workload::DaemonSet
        | Workload::StatefulSet
        | Workload::Job
        | Workload::CronJob
        | Workload::Pod => {}
    }
}

/// Whether the pod template at a pointer changes. The API stores a quantity in its shortest form, so
/// another spelling is no change.
pub(super) fn restarts_pods(context: &RuleContext<'_>, template: &str) -> bool {
    // The usual case needs no copies of the templates.
    let containers = format!("{template}/spec/containers");
    let mut pairs =
        list(context.before(), &containers).iter().zip(list(context.after(), &containers));
    let has_new_image = pairs.any(|(old, new)| old.get("image") != new.get("image"));
    let stored = |object: &Value| {
        let mut pod = object.pointer(template)?.clone();
        let containers = pod.pointer_mut("/spec/containers").and_then(Value::as_array_mut);
        let resources = containers.into_iter().flatten().filter_map(|one| one.get_mut("resources"));
        let bounds = resources.filter_map(Value::as_object_mut).flat_map(|all| all.values_mut());
        for quantity in bounds.filter_map(Value::as_object_mut).flat_map(|all| all.values_mut()) {
            if let Some(nanos) = quantity_in_nanos(quantity) {
                // Binary and decimal quantities keep their notation.
                let is_binary = quantity.as_str().is_some_and(|text| text.ends_with('i'));
                *quantity = format!("{nanos} {is_binary}").into();
            }
        }
        Some(pod)
    };
    context.differs(template)
        && (has_new_image || stored(context.before()) != stored(context.after()))
}

/// A rollout is an outage if several pods can all be down at once, by `Recreate` or `maxUnavailable`.
fn check_deployment_rollout(context: &RuleContext<'_>, out: &mut Findings) {
    let after = context.after();
    let n = number(after, "/spec/replicas").unwrap_or(1).max(0);
    if is_true_at(after, "/spec/paused") {
        return out.add(
            MUTATING,
            CERTAIN,
            ROLLOUT_RULE,
            "restarts no pod yet, because it is paused",
        );
    }
    if n == 0 {
        if has_rollout(context) {
            return out.add(DISRUPTIVE, CERTAIN, ROLLOUT_RULE, RESTARTS_PODS);
        }
        // To list the Rollouts of a cluster, planning would need another permission.
        let says = if context.has_server_preview() {
            ROLLOUTS_UNREAD
        } else if number(context.before(), "/spec/replicas").unwrap_or(1) > 0 {
            // The rule for replicas says that all its pods stop.
            ""
        } else {
            "has no replicas: pods restart only if an autoscaler or a Rollout runs some"
        };
        return out.add(MUTATING, CERTAIN, ROLLOUT_RULE, says);
    }
    let rolling = |name: &str| after.pointer(&format!("/spec/strategy/rollingUpdate/{name}"));
    let recreate = text(after, "/spec/strategy/type") == "Recreate";
    let stops_all = |pods: i64| {
        let surge = resolve_int_or_percent(rolling("maxSurge"), "25%", pods, true);
        let away = match resolve_int_or_percent(rolling("maxUnavailable"), "25%", pods, false) {
            // The rollout could not make progress otherwise.
            0 if surge == 0 => 1,
            away => away,
        };
        recreate || away >= pods
    };
    let least = context.declared().and_then(|size| i64::try_from(size.min?).ok());
    let is_kept_up = after.pointer("/spec/replicas").is_none()
        && least.is_some_and(|pods| pods > 1 && !stops_all(pods));
    if stops_all(n) && !is_kept_up {
        add_full_stop(context, n, ROLLOUT_RULE, out);
    } else {
        out.add(DISRUPTIVE, CERTAIN, ROLLOUT_RULE, RESTARTS_PODS);
    }
}

/// Adds the finding for a rollout that stops all `pods` at once. Whoever runs a single pod has
/// accepted that it is gone during each restart.
pub(super) fn add_full_stop(context: &RuleContext<'_>, pods: i64, rule: &str, out: &mut Findings) {
    let mut scalers = context.incoming(edge_types::SCALES);
    let is_autoscaled = scalers.any(|edge| edge.from.kind != "VerticalPodAutoscaler");
    // A rolling update without a number of pods suggests that something else sets it, as for CoreDNS.
    let is_sized_elsewhere = context.after().pointer("/spec/strategy/rollingUpdate").is_some()
        && context.after().pointer("/spec/replicas").is_none();
    if pods == 1 && !is_autoscaled && number(context.before(), "/spec/replicas") == Some(0) {
        out.add(DISRUPTIVE, CERTAIN, rule, "starts a pod, after it had none");
    } else if has_unknown_replicas(context.after())
        || (pods == 1 && (is_autoscaled || is_sized_elsewhere))
    {
        out.add(DISRUPTIVE, CERTAIN, rule, UNKNOWN_NUMBER_RESTARTS);
    } else if pods == 1 {
        out.add(DISRUPTIVE, CERTAIN, rule, ONLY_POD_DOWN);
    } else {
        out.add(OUTAGE, CERTAIN, rule, "all its pods stop before new ones start");
    }
}

fn check_daemon_set_rollout(context: &RuleContext<'_>, out: &mut Findings) {
    let after = context.after();
    if narrower_placement(context.before(), after) {
        let says = "its pods stop on nodes that no longer match";
        out.add(OUTAGE, POSSIBLE, "daemonset.placement", says);
    }
    if text(after, "/spec/updateStrategy/type") == "OnDelete" {
        out.add(MUTATING, CERTAIN, ROLLOUT_RULE, "takes effect when its pods are deleted");
        return;
    }
    let most = after.pointer("/spec/updateStrategy/rollingUpdate/maxUnavailable");
    let all = most.and_then(Value::as_str).and_then(|text| text.strip_suffix('%'));
    if all.and_then(|text| text.parse::<u64>().ok()).is_some_and(|percent| percent >= 100) {
        out.add(OUTAGE, CERTAIN, ROLLOUT_RULE, "all its pods stop before new ones start");
    } else {
        out.add(DISRUPTIVE, CERTAIN, ROLLOUT_RULE, RESTARTS_PODS);
    }
}

fn narrower_placement(before: &Value, after: &Value) -> bool {
    let [old, new] =
        [before, after].map(|side| side.pointer("/spec/template/spec").unwrap_or(&Value::Null));
    // Charts add this selector to keep pods off the nodes on which their image never ran.
    let is_linux = |(key, value): &(&str, &Value)| *key == "kubernetes.io/os" && *value == "linux";
    let needs_new_label = members(new, "/nodeSelector")
        .filter(|label| {
            !is_linux(label) || old.pointer("/nodeSelector/kubernetes.io~1os").is_some()
        })
        .any(|label| !members(old, "/nodeSelector").any(|known| known == label));
    let needs_new_affinity =
        ["nodeAffinity", "podAffinity", "podAntiAffinity"].iter().any(|kind| {
            let at = format!("/affinity/{kind}/requiredDuringSchedulingIgnoredDuringExecution");
            new.pointer(&at).is_some() && new.pointer(&at) != old.pointer(&at)
        });
    let loses_toleration = list(old, "/tolerations")
        .iter()
        .any(|lost| !list(new, "/tolerations").iter().any(|kept| tolerates_as_much(kept, lost)));
    needs_new_label || needs_new_affinity || loses_toleration
}

fn tolerates_as_much(wide: &Value, narrow: &Value) -> bool {
    let covers = |field| ["", text(narrow, field)].contains(&text(wide, field));
    let is_open = text(wide, "/operator") == "Exists" && wide.get("tolerationSeconds").is_none();
    wide == narrow || (is_open && covers("/key") && covers("/effect"))
}

/// Checks a change to the replica count. An autoscaler may override it, except that a count of 0
/// disables the autoscaler.
pub(super) fn check_replicas(context: &RuleContext<'_>, out: &mut Findings) {
    if !context.differs("/spec/replicas") {
        return;
    }
    let [before, after] = [context.before(), context.after()]
        .map(|object| number(object, "/spec/replicas").unwrap_or(1));
    let certainty = match context.declared() {
        Some(fact) if fact.max.is_some() => POSSIBLE,
        Some(_) => CERTAIN,
        None => Certainty::Unknown,
    };
    let rule = "workload.replicas";
    if after <= 0 && before > 0 && has_rollout(context) {
        out.add(
            OUTAGE,
            POSSIBLE,
            rule,
            "its own pods stop, which is safe if those of its Rollout are ready",
        );
    } else if after <= 0 && before > 0 {
        let field = Pointer::default().join("spec").join("replicas");
        out.add_at(&field, OUTAGE, CERTAIN, rule, "all its pods stop");
    } else if has_unknown_replicas(context.before()) || has_unknown_replicas(context.after()) {
        let class = if after < before { DISRUPTIVE } else { MUTATING };
        out.add(
            class,
            UNKNOWN,
            rule,
            "may run more or fewer pods, since a variable has their number",
        );
        out.leave_to_people();
    } else if after < before {
        out.add(DISRUPTIVE, certainty, rule, "runs fewer pods");
        if number(context.after(), "/spec/replicas").is_none() {
            let says = format!(
                "without replicas, it falls from {before} pods to 1 until something scales it"
            );
            out.add(DISRUPTIVE, certainty, "workload.replicas-unset", says);
        }
    } else {
        out.add(MUTATING, certainty, rule, "");
    }
}

/// Names of the images that a template runs.
pub(super) fn images(template: &Value) -> BTreeSet<&str> {
    crate::objects::object_fields::containers(template)
        .map(|container| text(container, "/image"))
        .collect()
}

/// Whether a Rollout runs pods of this template, by its `workloadRef`.
pub(super) fn has_rollout(context: &RuleContext<'_>) -> bool {
    context.incoming(edge_types::USES).any(|edge| edge.from.kind == "Rollout")
}
