//! Lowers the warnings that the other objects of a folder show to be unfounded.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Class, Flag, PreviewState};

use crate::objects::assessment::SUBJECT_REMOVED_RULE;
use crate::objects::class::aliases::{ADDITIVE, CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::{Evidence, edge_types};
use crate::objects::object_fields::{id, members};
use crate::rules::quote;
use crate::rules::references::type_name;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    for edge in context.outgoing(edge_types::EVIDENCE) {
        if let Some(evidence) = Evidence::from_edge(edge) {
            lower(context, evidence, &quote::object(&edge.to), out);
        }
    }
    if is_in_new_namespace(context) {
        lower(context, Evidence::NewNamespace, "", out);
    }
}

fn lower(context: &RuleContext<'_>, evidence: Evidence, witness: &str, out: &mut Findings) {
    // A project may use a built-in product name, and its own rules are never lowered.
    let mut rules = answered_rules(evidence).to_vec();
    rules.retain(|rule| !context.case.rules.is_own(rule));
    let says = if evidence == Evidence::OnlyNewPods && !context.before().is_null() {
        format!("now also applies to new workloads, such as {witness}")
    } else {
        describe(evidence, witness)
    };
    let is_only_a_sign = matches!(
        evidence,
        Evidence::Unread
            | Evidence::OnlyNewKnownPods
            | Evidence::NewInstallation
            | Evidence::TargetGone
            | Evidence::KeysUnread
            | Evidence::ParentFound
            | Evidence::PublicIssuer
            | Evidence::NoAccessCheck
            | Evidence::AlreadyHeld
            | Evidence::MonitorGone
            | Evidence::ParallelRoute
            | Evidence::NamesUnused
            | Evidence::PortsUnused
            | Evidence::KeysRenamed
            | Evidence::OtherPodsServe
    );
    // These are also found for changes that raised no alarm.
    let averts_alarm =
        (matches!(evidence, Evidence::GeneratedDenial | Evidence::AlreadyRestricted)
            && out.has("policy.first"))
            || (evidence == Evidence::PlainView && out.has("binding.widened"));
    // A tool that has annotated an account may also use it.
    let is_annotated_account = evidence == Evidence::Unnamed
        && context.kind() == "ServiceAccount"
        && members(context.before(), "/metadata/annotations").next().is_some();
    if is_only_a_sign || averts_alarm || is_annotated_account {
        out.leave_to_people();
    }
    if evidence == Evidence::AlreadyHeld {
        out.flag(Flag::Privilege, "plan.already-held", says);
    } else if !matches!(evidence, Evidence::GuardedGone | Evidence::NoAccessCheck) {
        out.lower(&rules, remaining_class(context, evidence), &says);
    } else if !context.case.rules.has_own_entry(&type_name(&context.case.id)) {
        out.withdraw(&rules, &[Flag::Exposure, Flag::GuardRemoved]);
        let certainty = if evidence == Evidence::NoAccessCheck { CERTAIN } else { POSSIBLE };
        out.add(MUTATING, certainty, "plan.guarded-gone", says);
    }
}

/// Whether the plan also creates the namespace of the object. A cluster shows that itself, but a
/// folder may only be getting the first manifest of a namespace that is in use.
pub(super) fn is_in_new_namespace(context: &RuleContext<'_>) -> bool {
    let namespace = context.change_for(&id("", "Namespace", "", &context.case.id.namespace));
    let is_new_in_cluster = namespace.is_some_and(|namespace| {
        namespace.before.is_null() && namespace.preview.state == PreviewState::Server
    });
    is_new_in_cluster || is_shown(context, Evidence::NewNamespace)
}

/// Whether the folder has this evidence about the change.
pub(super) fn is_shown(context: &RuleContext<'_>, evidence: Evidence) -> bool {
    witness(context, evidence).is_some()
}

/// What this evidence says about the change, if the folder has it.
pub(super) fn sentence(context: &RuleContext<'_>, evidence: Evidence) -> Option<String> {
    Some(describe(evidence, &quote::object(&witness(context, evidence)?)))
}

fn witness(context: &RuleContext<'_>, evidence: Evidence) -> Option<ResourceId> {
    let mut edges = context.outgoing(edge_types::EVIDENCE);
    edges.find(|edge| Evidence::from_edge(edge) == Some(evidence)).map(|edge| edge.to.clone())
}

/// The rules whose doubt the evidence settles. All other findings stand.
fn answered_rules(evidence: Evidence) -> &'static [&'static str] {
    match evidence {
        Evidence::OnlyNewPods | Evidence::OnlyNewKnownPods => &[
            "cilium.default-deny-egress",
            "cilium.default-deny-ingress",
            "cilium.denies",
            "cilium.denies-listed",
            "cilium.selector-changed",
            "horizontalpodautoscaler.create",
            "istio.first-policy",
            "istio.registry-only",
            "istio.strict",
            "keda.idles-at-zero",
            "keda.starts-at-zero",
            "limitrange.create",
            "mesh.denies",
            "policy.pods",
            "resourcequota.create",
        ],
        Evidence::AlreadyRestricted => &[
            "cilium.default-deny-egress",
            "cilium.default-deny-ingress",
            "istio.first-policy",
            "policy.first",
            "policy.ports-closed",
        ],
        Evidence::SelectsNothing => &["cilium.policy-deleted", "policy.narrowed"],
        Evidence::WithinQuota => &["quota.added", "quota.hard", "resourcequota.create"],
        Evidence::WithinRange => {
            &["kubernetes.default-limit-cut", "limitrange.create", "limits.range"]
        }
        Evidence::NewNamespace => &[
            "cilium.default-deny-egress",
            "cilium.default-deny-ingress",
            "istio.first-policy",
            "limitrange.create",
            "resourcequota.create",
        ],
        Evidence::NewInstallation => &["limitrange.create", "resourcequota.create"],
        Evidence::EnoughReplicas => &["horizontalpodautoscaler.create"],
        Evidence::CompliantPods => &["namespace.enforce"],
        Evidence::UsersAdmitted => &[
            "argo.project-narrowed",
            "argo.source-removed",
            "external-secrets.namespace-removed",
            "external-secrets.store-restricted",
            "istio.hidden",
            "traffic.way-gone",
        ],
        Evidence::ListenersKept | Evidence::ParentFound => &["traffic.way-gone"],
        Evidence::KeysUnread | Evidence::KeysRenamed => &[
            "external-secrets.key-removed",
            "external-secrets.template-key-removed",
            "other-operators.sealed-key-removed",
        ],
        Evidence::Unnamed => &[
            "argo.project-deleted",
            "cert-manager.issuer-deleted",
            "external-secrets.secret-deleted",
            "external-secrets.store-deleted",
            "gatewayclass.delete",
            "ingressclass.delete",
            "other-operators.item-deleted",
            "other-operators.sealed-deleted",
            "other-operators.vault-copy-deleted",
            "platform.route-part-deleted",
            "priorityclass.delete",
            "runtimeclass.delete",
            "secret.withdrawn",
            "serviceaccount.delete",
            "storageclass.delete",
        ],
        Evidence::GuardedGone => &[
            "cilium.policy-deleted",
            "istio.deleted",
            "istio.policy-deleted",
            "istio.tokens-unread",
            "networkpolicy.delete",
            "platform.middleware-removed",
            "poddisruptionbudget.delete",
            "policy.narrowed",
        ],
        Evidence::NoAccessCheck => {
            &["kubernetes.middlewares-removed", "platform.middleware-removed"]
        }
        Evidence::OtherWriter | Evidence::Unread => &[
            "config.needed",
            "external-secrets.secret-deleted",
            "other-operators.item-deleted",
            "other-operators.sealed-deleted",
            "other-operators.vault-copy-deleted",
            "secret.withdrawn",
        ],
        // The rule for roles asks for it, so that its sentence keeps the lost permission.
        Evidence::OwnRole => &[],
        // The rule for bindings asks for it.
        Evidence::PlainView => &[],
        // The rules for roles and bindings ask for it.
        Evidence::AlreadyHeld | Evidence::OnlyRoleBindings => &[],
        Evidence::MonitorGone => &["service.deleted"],
        Evidence::OtherPodsServe => &["workload.deleted"],
        Evidence::ParallelRoute => &["ingress.delete"],
        Evidence::NamesUnused => &["cert-manager.name-removed"],
        // The rule for ports asks for it, because its other findings stand.
        Evidence::PortsUnused => &[],
        Evidence::PublicIssuer => {
            &["cert-manager.issuer-changed", "cert-manager.issuer-kind-changed"]
        }
        Evidence::GeneratedDenial | Evidence::GeneratedDenialIfNewer => {
            &["policy.first", "policy.ports-closed"]
        }
        Evidence::TargetGone => &["keda.left-at-zero", "keda.scaler-deleted"],
        Evidence::AbsentAccounts => &[SUBJECT_REMOVED_RULE],
        Evidence::DefaultMoves => {
            &["kubernetes.default-class-gained", "kubernetes.default-class-lost"]
        }
    }
}

fn remaining_class(context: &RuleContext<'_>, evidence: Evidence) -> Class {
    // What belongs to the whole cluster often has users in other repositories.
    let is_for_cluster = evidence == Evidence::Unnamed && context.case.id.namespace.is_empty();
    if evidence == Evidence::GeneratedDenialIfNewer {
        OUTAGE
    } else if is_for_cluster
        || matches!(
            evidence,
            Evidence::AbsentAccounts
                | Evidence::OnlyNewKnownPods
                | Evidence::OtherWriter
                | Evidence::Unread
                | Evidence::KeysUnread
                | Evidence::ParentFound
                | Evidence::MonitorGone
                | Evidence::ParallelRoute
                | Evidence::NamesUnused
                | Evidence::KeysRenamed
                | Evidence::OtherPodsServe
        )
    {
        DISRUPTIVE
    } else if context.before().is_null() {
        ADDITIVE
    } else {
        MUTATING
    }
}

pub(super) fn describe(evidence: Evidence, witness: &str) -> String {
    match evidence {
        Evidence::OnlyNewPods => format!("applies only to new workloads, such as {witness}"),
        Evidence::OnlyNewKnownPods => {
            format!("applies to the new {witness}; the pods of other charts and operators were not examined")
        }
        Evidence::AlreadyRestricted => {
            format!("only allows more, since {witness} already denies the rest")
        }
        Evidence::GuardedGone => "what it no longer protects is removed too".to_owned(),
        Evidence::NoAccessCheck => format!("loses a middleware; {witness} only shapes responses or paths"),
        Evidence::OtherWriter => format!("{witness} takes its place; their keys and values were not compared"),
        Evidence::Unread => {
            "no object of this directory names the Secret; readers elsewhere were not examined".to_owned()
        }
        Evidence::OnlyRoleBindings => format!("is only bound in namespaces, as by {witness}"),
        Evidence::PlainView => "no role of this directory adds a takeover to view".to_owned(),
        Evidence::GeneratedDenial => {
            format!("only allows more, since {witness} generates a policy that denies the rest")
        }
        Evidence::GeneratedDenialIfNewer => format!(
            "cuts off other traffic only if {witness} has generated no policy here, as in a namespace that is older"
        ),
        Evidence::AlreadyHeld => "its accounts could already take over as much".to_owned(),
        Evidence::MonitorGone => {
            format!("{witness}, which scrapes all its ports, is deleted with it; clients elsewhere were not examined")
        }
        Evidence::ParallelRoute => {
            format!("routes such as {witness} serve its hosts too; whether DNS points at their Gateway was not examined")
        }
        Evidence::NamesUnused => {
            format!("loses only names that {witness} and all other objects here stop using; clients elsewhere were not examined")
        }
        Evidence::PortsUnused => {
            format!("loses only ports that neither {witness} nor any other object here still uses; clients elsewhere were not examined")
        }
        Evidence::KeysRenamed => {
            format!("{witness} gets the same values under other variables at its next start")
        }
        Evidence::OtherPodsServe => {
            format!("its pods stop, and its Services keep {witness}; whether that can take all requests was not examined")
        }
        Evidence::TargetGone => format!("{witness} is deleted with it"),
        Evidence::KeysUnread => {
            format!("its Secret loses keys, but {witness} and all other readers here name only those that stay, or did not read it before")
        }
        Evidence::ParentFound => format!("leaves a Gateway that this directory lacks for {witness}"),
        Evidence::PublicIssuer => format!("still comes from Let's Encrypt, and {witness} uses its production server"),
        Evidence::OwnRole => "only accounts of its own chart hold it".to_owned(),
        Evidence::NewNamespace | Evidence::NewInstallation => {
            "affects nothing that runs, unless its new namespace exists already".to_owned()
        }
        Evidence::SelectsNothing => "selected no workload of this directory".to_owned(),
        Evidence::WithinQuota => {
            "leaves room for the workloads of this directory, also during a rollout".to_owned()
        }
        Evidence::WithinRange => {
            "refuses no container of this directory, and lowers none of their limits".to_owned()
        }
        Evidence::EnoughReplicas => format!("keeps at least the pods that {witness} has"),
        Evidence::CompliantPods => {
            "the workloads of this directory meet its new Pod Security level".to_owned()
        }
        Evidence::UsersAdmitted => format!(
            "still serves all its users in this directory, such as {witness}; users elsewhere were not examined"
        ),
        Evidence::ListenersKept => {
            format!("{witness} still serves its requests, or redirects them to HTTPS")
        }
        Evidence::Unnamed => {
            "no object of this directory names it any more; users elsewhere were not examined"
                .to_owned()
        }
        Evidence::AbsentAccounts => {
            "its accounts are not in this directory, and no workload here uses them; users elsewhere were not examined"
                .to_owned()
        }
        Evidence::DefaultMoves => format!(
            "swaps the role of the default with {witness}; existing claims keep their class"
        ),
    }
}
