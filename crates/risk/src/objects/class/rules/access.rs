//! Rules for roles, bindings and ServiceAccounts: permissions that are gained or lost.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::Flag;
use serde_json::{Value, json};

use super::rbac_diff::{
    AddedPermissions, EVERY_VERB, Reach, added_permissions, adds_takeover, moves_to_newer_apis,
};
use crate::objects::assessment::{ROLE_NARROWED_RULE, SUBJECT_REMOVED_RULE};
use crate::objects::class::aliases::{ADDITIVE, CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::grants;
use crate::objects::class::net_effect::network_policies::selector_covers;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::properties::{binding_subjects, bound_role};
use crate::objects::facts::{Evidence, Side, edge_types};
use crate::objects::object_fields::{labels, list, members, text};
use crate::rules::quote;

/// The roles of Kubernetes with which a server checks its callers, by kind, namespace and name. They
/// allow no takeover. Source: Kubernetes documentation, "Configure the Aggregation Layer".
const MODEST_ROLES: [(&str, &str, &str); 2] = [
    ("ClusterRole", "", "system:auth-delegator"),
    ("Role", "kube-system", "extension-apiserver-authentication-reader"),
];

/// Roles that add-ons bring. Despite their names, the API server does not know them.
const ADD_ON_ROLES: [&str; 2] = ["system:coredns", "system:metrics-server"];

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    match (context.group(), context.kind()) {
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole") => check_role(context, out),
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding") => {
            check_binding(context, out)
        }
        ("", "ServiceAccount") => check_service_account(context, out),
        _ => {}
    }
}

fn flag_new_permissions(
    context: &RuleContext<'_>,
    widened: AddedPermissions,
    rule: &str,
    out: &mut Findings,
) {
    let is_role = context.kind() == "Role";
    let is_namespaced = is_role || super::evidence::is_shown(context, Evidence::OnlyRoleBindings);
    let reach = if is_namespaced { Reach::Namespace } else { Reach::Wide };
    let is_held = super::evidence::is_shown(context, Evidence::AlreadyHeld);
    if let Some(permission) = widened.takeover(reach).filter(|_| !is_held) {
        // The accounts of a system namespace control the cluster.
        let is_confined = is_role && !super::metadata::is_system(context);
        let place = if is_confined { " in its namespace" } else { "" };
        let verb = if widened.is_known_takeover() { "is" } else { "may be" };
        let says = format!("may {permission}, which {verb} enough to take over{place}");
        out.flag(Flag::Escalation, rule, says);
        out.flags(&[Flag::Privilege]);
    } else if let Some(permission) = widened.first_write.or(widened.first) {
        out.flag(Flag::Privilege, rule, format!("allows more, such as to {permission}"));
    }
}

fn check_role(context: &RuleContext<'_>, out: &mut Findings) {
    let (before, after) = (list(context.before(), "/rules"), list(context.after(), "/rules"));
    // If a binding lets go of the role, the binding says who loses it.
    let bound = context.incoming(edge_types::GRANTS).any(|edge| !edge.optional && edge.after);
    check_aggregation_selectors(context, out);
    match context.verb {
        ChangeKind::Create => {
            flag_new_permissions(context, added_permissions(&[], after), "role.widened", out)
        }
        ChangeKind::Update => {
            if context.before().get("aggregationRule").is_some() && context.differs("/rules") {
                out.add(
                    MUTATING,
                    CERTAIN,
                    "role.aggregated",
                    "its controller overwrites the rules",
                );
            } else if let Some(lost) = added_permissions(after, before).first
                && bound
                && !grants::holders_have_it(context, Side::After)
            {
                classify_narrowed_role(context, &lost, out);
            }
            if !grants::holders_have_it(context, Side::Before) {
                flag_new_permissions(
                    context,
                    added_permissions(before, after),
                    "role.widened",
                    out,
                );
            }
            check_aggregation(context, after, out);
        }
        ChangeKind::Delete if bound => {
            out.add(
                OUTAGE,
                POSSIBLE,
                "role.deleted",
                "accounts bound to this role lose its permissions",
            );
        }
        ChangeKind::Replace => {
            flag_new_permissions(context, added_permissions(before, after), "role.widened", out)
        }
        ChangeKind::Delete | ChangeKind::NoOp => {}
    }
}

fn classify_narrowed_role(context: &RuleContext<'_>, lost: &str, out: &mut Findings) {
    // They may keep some verbs.
    let says = format!(
        "no longer allows its accounts to {}",
        lost.replacen(EVERY_VERB, "use every verb on", 1)
    );
    if context.incoming(edge_types::AGGREGATES).next().is_some() {
        return out.add(OUTAGE, POSSIBLE, ROLE_NARROWED_RULE, says);
    }
    // A role that narrows together with new images for all its holders is a part of their release.
    let holders = context.incoming(edge_types::HOLDER).filter(|edge| edge.after);
    let workloads: Option<Vec<_>> =
        holders.map(|edge| context.plan().updated_workload(edge_types::part(&edge.by))).collect();
    if let Some(workload) = workloads.unwrap_or_default().first() {
        let says = format!("{says}; {} is updated with it", quote::object(workload));
        out.add(DISRUPTIVE, POSSIBLE, ROLE_NARROWED_RULE, says);
    } else if let Some(cause) = explain_narrowing(context) {
        out.add(DISRUPTIVE, POSSIBLE, ROLE_NARROWED_RULE, format!("{says}; {cause}"));
        out.leave_to_people();
    } else {
        out.add(OUTAGE, POSSIBLE, ROLE_NARROWED_RULE, says);
    }
}

/// A sign, but no proof, that the holders of a role do not need what it loses.
fn explain_narrowing(context: &RuleContext<'_>) -> Option<String> {
    if super::evidence::is_shown(context, Evidence::OwnRole) {
        return Some(super::evidence::describe(Evidence::OwnRole, ""));
    }
    moves_to_newer_apis(list(context.before(), "/rules"), list(context.after(), "/rules"))
        .then(|| "it gets the same for the API that replaces that one".to_owned())
}

/// Flags selectors that may aggregate more roles into this one. The cluster fills in their rules, so
/// they are assumed to allow escalation.
fn check_aggregation_selectors(context: &RuleContext<'_>, out: &mut Findings) {
    let selectors = |object| list(object, "/aggregationRule/clusterRoleSelectors");
    let (before, after) = (selectors(context.before()), selectors(context.after()));
    if after.iter().any(|new| !before.iter().any(|old| selector_covers(old, new))) {
        let rule = "role.aggregated";
        out.flag(Flag::Privilege, rule, "gains the rules of the roles that it selects");
        out.flag(Flag::Escalation, rule, "the selected roles may allow enough to take over");
    }
}

/// The permissions of Kubernetes' roles `edit` and `admin` that allow a takeover. A test compares them with
/// those of a real API server.
fn powers_of_editors() -> Vec<Value> {
    let rule = |group: &str, resources: &[&str], verbs: &[&str]| json!({"apiGroups": [group], "resources": resources, "verbs": verbs});
    let into_pods = ["pods/attach", "pods/exec", "pods/portforward"];
    let making = ["create", "patch", "update"];
    vec![
        rule("", &["secrets"], &["get", "list", "watch"]),
        rule("", &into_pods, &["create", "get"]),
        rule("", &["pods", "replicationcontrollers"], &making),
        rule("", &["serviceaccounts"], &["impersonate"]),
        rule("", &["serviceaccounts/token"], &["create"]),
        rule("apps", &["daemonsets", "deployments", "replicasets", "statefulsets"], &making),
        rule("batch", &["cronjobs", "jobs"], &making),
    ]
}

/// Checks labels that aggregate this role's rules into other roles.
fn check_aggregation(context: &RuleContext<'_>, rules: &[Value], out: &mut Findings) {
    let put = |object| -> BTreeSet<&str> {
        let own = labels(object).into_iter().flatten();
        own.map(|(key, _)| key.as_str())
            .filter(|key| key.starts_with("rbac.authorization.k8s.io/aggregate-to-"))
            .collect()
    };
    let (old, new) = (put(context.before()), put(context.after()));
    let gained = context.incoming(edge_types::AGGREGATES).any(|edge| edge.after && !edge.before);
    let lost = context.incoming(edge_types::AGGREGATES).any(|edge| edge.before && !edge.after);
    if gained || !new.is_subset(&old) {
        let only_for_editors = !gained
            && new
                .difference(&old)
                .all(|key| matches!(key.split_once("-to-"), Some((_, "admin" | "edit"))));
        let held = if only_for_editors { powers_of_editors() } else { Vec::new() };
        if only_for_editors && !adds_takeover(&held, rules) {
            let says = "gives its permissions to the holders of admin or edit";
            out.flag(Flag::Privilege, "role.aggregated", says);
        } else {
            flag_new_permissions(context, added_permissions(&held, rules), "role.aggregated", out);
        }
    }
    if lost || !old.is_subset(&new) {
        out.add(
            OUTAGE,
            POSSIBLE,
            "role.unaggregated",
            "accounts bound to the role that aggregates it lose its permissions",
        );
    }
}

fn check_binding(context: &RuleContext<'_>, out: &mut Findings) {
    let id = &context.case.id;
    let (old, new) =
        (binding_subjects(id, context.before()), binding_subjects(id, context.after()));
    let is_held = |object, subject: &String, side| {
        grants::of_subject(id, object, subject)
            .is_some_and(|grant| grants::is_held(context, &grant, side))
    };
    let role = |object| quote::name(text(object, "/roleRef/name"));
    let is_rebound = context.differs("/roleRef");
    let lost = old.iter().filter(|subject| is_rebound || !new.contains(*subject));
    // The deletion of an account says what that does. But if the binding stays, the edit of the binding
    // is the evidence that lowers that deletion, and so has to keep its own class.
    let is_deleted = context.verb == ChangeKind::Delete;
    let lost: Vec<&String> = lost
        .filter(|subject| !(is_deleted && grants::is_deleted(context, subject)))
        .filter(|subject| !is_held(context.before(), subject, Side::After))
        .collect();
    classify_lost_subjects(context, &lost, out);
    let added = new.iter().filter(|subject| is_rebound || !old.contains(*subject));
    let added: Vec<&String> =
        added.filter(|subject| !is_held(context.after(), subject, Side::Before)).collect();
    let Some(first) = added.first() else { return };
    let rule = "binding.widened";
    let gives =
        format!("gives {} the role {}", describe_subject(context, first), role(context.after()));
    let to_masters = added.iter().any(|subject| subject.ends_with(" system:masters"));
    let open_subject = added.iter().find(|subject| is_everybody(subject));
    let is_own_admin = open_subject.is_none() && administers_new_namespace(context);
    let escalation = describe_escalation(context, open_subject.is_some()).filter(|_| !is_own_admin);
    if escalation.is_none()
        && !to_masters
        && open_subject.is_none()
        && grants::grants_nothing(context, Side::After)
    {
        out.add(ADDITIVE, CERTAIN, "binding.empty-role", format!("{gives}, which has no rules"));
        return out.leave_to_people();
    }
    out.flags(&[Flag::Privilege]);
    match escalation {
        Some(cause) => out.flag(Flag::Escalation, rule, format!("{gives}, {cause}")),
        None if to_masters => out.flag(Flag::Escalation, rule, "binds the group system:masters"),
        None => out.flag(Flag::Privilege, rule, gives),
    }
    if let Some(subject) = open_subject {
        out.flag(
            Flag::Exposure,
            rule,
            format!("opens the role to all of {}", describe_subject(context, subject)),
        );
    }
}

/// Like a role that narrows, one that is deleted as all its holders get new images is a part of their
/// release.
fn classify_lost_subjects(context: &RuleContext<'_>, lost: &[&String], out: &mut Findings) {
    let Some(subject) = lost.first() else { return };
    let name = quote::name(text(context.before(), "/roleRef/name"));
    let says = format!("{} loses the role {name}", describe_subject(context, subject));
    let is_role_deleted = bound_role(&context.case.id, context.before())
        .and_then(|role| context.change_for(&role))
        .is_some_and(|role| role.after.is_null());
    let workloads: Option<Vec<_>> =
        lost.iter().map(|subject| context.plan().updated_workload(subject)).collect();
    if is_role_deleted && let Some(workload) = workloads.unwrap_or_default().first() {
        let says = format!("{says}; {} is updated with it", quote::object(workload));
        out.add(DISRUPTIVE, POSSIBLE, SUBJECT_REMOVED_RULE, says);
    } else {
        out.add(OUTAGE, POSSIBLE, SUBJECT_REMOVED_RULE, says);
    }
}

fn is_everybody(subject: &str) -> bool {
    subject.split_once(' ').is_some_and(|(_, name)| {
        matches!(name, "system:unauthenticated" | "system:anonymous" | "system:authenticated")
            || name.starts_with("system:serviceaccounts")
    })
}

/// Whether a binding gives Kubernetes' role for the owners of a namespace in one that is new, and so
/// has nothing to take over.
fn administers_new_namespace(context: &RuleContext<'_>) -> bool {
    let binding = context.after();
    context.kind() == "RoleBinding"
        && text(binding, "/roleRef/kind") == "ClusterRole"
        && matches!(text(binding, "/roleRef/name"), "admin" | "edit")
        && super::evidence::is_in_new_namespace(context)
}

fn describe_subject(context: &RuleContext<'_>, subject: &str) -> String {
    let (kind, name) = subject.split_once(' ').unwrap_or_default();
    // A namespace that the binding names nowhere may only be assumed. So may `default`, which a chart gets
    // when nothing says where it is installed.
    let own = context.case.id.namespace.as_str();
    let is_written = [context.before(), context.after()].into_iter().any(|binding| {
        (text(binding, "/metadata/namespace") == own && own != "default")
            || list(binding, "/subjects").iter().any(|one| text(one, "/namespace") == own)
    });
    let name = match name.split_once('/') {
        Some((namespace, account))
            if kind == "ServiceAccount" && namespace == own && !is_written =>
        {
            account
        }
        _ => name.trim_start_matches('/'),
    };
    format!("{} {}", quote::name(kind), quote::name(name))
}

/// Why the bound role allows privilege escalation, if it does. An unreadable role is assumed to.
fn describe_escalation(context: &RuleContext<'_>, is_for_everybody: bool) -> Option<String> {
    let unseen =
        || Some("whose rules cannot be seen here and may be enough to take over".to_owned());
    let Some(role) = bound_role(&context.case.id, context.after()) else { return unseen() };
    if role.kind == "ClusterRole"
        && matches!(role.name.as_str(), "cluster-admin" | "admin" | "edit")
    {
        return Some("which can read Secrets and run pods".to_owned());
    }
    let rules = grants::rules_of(context, &role, Side::After);
    let is_as_installed = rules.is_none() && context.change_for(&role).is_none();
    let key = (role.kind.as_str(), role.namespace.as_str(), role.name.as_str());
    let is_plain_view = super::evidence::is_shown(context, Evidence::PlainView);
    let is_modest = (MODEST_ROLES.contains(&key) || is_plain_view) && !is_for_everybody;
    if is_modest && is_as_installed {
        return None;
    }
    // Source: `oc adm policy add-scc-to-user` binds the role of this name.
    if role.kind == "ClusterRole"
        && let Some(constraint) = role.name.strip_prefix("system:openshift:scc:")
    {
        let constraint = quote::name(constraint);
        return Some(format!("which lets pods use the security context constraint {constraint}"));
    }
    let is_reserved =
        role.name.starts_with("system:") && !ADD_ON_ROLES.contains(&role.name.as_str());
    if !is_modest && role.kind == "ClusterRole" && is_reserved {
        // The API server restores the rules of its own roles, whatever a manifest says.
        return Some(
            "whose name is reserved for Kubernetes, which may give it more rules".to_owned(),
        );
    }
    let Some(rules) = rules else { return unseen() };
    // A RoleBinding gives even a ClusterRole only in its own namespace.
    let is_namespaced = context.kind() == "RoleBinding" && !is_for_everybody;
    let reach = if is_namespaced { Reach::Namespace } else { Reach::Wide };
    let is_held = super::evidence::is_shown(context, Evidence::AlreadyHeld);
    let permissions = added_permissions(&[], rules);
    permissions
        .takeover(reach)
        .filter(|_| !is_held)
        .map(|permission| format!("which may {permission}"))
}

fn check_service_account(context: &RuleContext<'_>, out: &mut Findings) {
    if context.after().is_null() {
        return;
    }
    let cloud = |key: &str| {
        matches!(key, "eks.amazonaws.com/role-arn" | "iam.gke.io/gcp-service-account")
            || key.starts_with("azure.workload.identity/")
    };
    let [old, new] = [context.before(), context.after()].map(|object| -> BTreeMap<&str, &str> {
        let all = members(object, "/metadata/annotations").filter(|(key, _)| cloud(key));
        all.map(|(key, value)| (key, value.as_str().unwrap_or_default())).collect_map()
    });
    if old != new {
        out.flag(
            Flag::Identity,
            "account.cloud-role",
            if new.is_empty() { "" } else { "its pods act under another cloud identity" },
        );
    }
    for key in old.keys().chain(new.keys()) {
        out.mark_examined(Pointer::default().join("metadata").join("annotations").join(key));
    }
    if let Some((key, role)) =
        old.iter().find(|(key, role)| new.get(*key) != Some(role) && !key.ends_with("expiration"))
    {
        let role = quote::name(
            role.rsplit(':').next().and_then(|name| name.split('@').next()).unwrap_or(role),
        );
        let noun = if key.ends_with("/tenant-id") { "tenant" } else { "identity" };
        let class = if new.contains_key(key) { DISRUPTIVE } else { OUTAGE };
        out.add(
            class,
            POSSIBLE,
            "account.cloud-role-lost",
            format!("its new pods lose the cloud {noun} {role}"),
        );
    }
    let off =
        |object: &Value| object.get("automountServiceAccountToken") == Some(&Value::Bool(false));
    if context.verb != ChangeKind::Create && off(context.before()) && !off(context.after()) {
        out.flag(Flag::Identity, "account.automount", "its pods get its token");
    }
    let pulls = |object| {
        list(object, "/imagePullSecrets").iter().map(|s| text(s, "/name")).collect::<BTreeSet<_>>()
    };
    if context.verb == ChangeKind::Update
        && !pulls(context.before()).is_subset(&pulls(context.after()))
    {
        out.add(OUTAGE, POSSIBLE, "account.pull-secret", "its new pods may not get their images");
    }
}
