//! Rules for webhooks, admission policies and aggregated APIs, which affect what the API server
//! accepts and whether it can respond.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::{Flag, Known};
use countersign_manifest::object::is_builtin;
use countersign_manifest::placeholder::VARYING_VALUE;
use serde_json::Value;

use crate::objects::class::aliases::{ADDITIVE, CERTAIN, DISRUPTIVE, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::network_policies::selector_covers;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{id, list, members, strings, text};
use crate::rules::quote;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    match (context.group(), context.kind()) {
        (
            "admissionregistration.k8s.io",
            "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration",
        ) => check_webhooks(context, out),
        (
            "admissionregistration.k8s.io",
            "ValidatingAdmissionPolicy" | "MutatingAdmissionPolicy",
        ) => check_policy(context, out),
        ("admissionregistration.k8s.io", kind) if kind.ends_with("Binding") => {
            check_binding(context, out)
        }
        ("apiregistration.k8s.io", "APIService") => check_api_service(context, out),
        _ => {}
    }
}

/// Whether the Service in a `clientConfig` exists. A URL backend is assumed to exist.
pub(super) fn backend_exists(context: &RuleContext<'_>, service: Option<&Value>) -> Known {
    let Some(service) = service else { return Known::Yes };
    let to = id("", "Service", text(service, "/namespace"), text(service, "/name"));
    context.exists_after(edge_types::CALLBACK, &to)
}

fn fails_closed(webhook: &Value) -> bool {
    text(webhook, "/failurePolicy") != "Ignore"
}

fn check_webhooks(context: &RuleContext<'_>, out: &mut Findings) {
    let named = |object| -> BTreeMap<&str, &Value> {
        list(object, "/webhooks").iter().map(|hook| (text(hook, "/name"), hook)).collect_map()
    };
    let (before, after) = (named(context.before()), named(context.after()));
    if after.is_empty() && context.after().is_null() {
        return;
    }
    for (name, hook) in &after {
        let old = before.get(name).copied();
        if context.verb == ChangeKind::Update && old == Some(*hook) {
            continue;
        }
        check_fail_closed(context, old, hook, out);
        if let Some(says) = old.and_then(|old| describe_loosening(context, old, hook)) {
            out.loosens("webhook.loosened", says);
        }
    }
    if let Some(name) = before.keys().find(|name| !after.contains_key(*name)) {
        out.loosens("webhook.loosened", format!("loses the webhook {}", quote::name(name)));
    }
}

/// A webhook that fails closed can block every write that it matches.
fn check_fail_closed(
    context: &RuleContext<'_>,
    old: Option<&Value>,
    hook: &Value,
    out: &mut Findings,
) {
    if !fails_closed(hook) || list(hook, "/rules").is_empty() {
        if context.verb == ChangeKind::Create {
            out.add(ADDITIVE, CERTAIN, "webhook.ignored", "");
        }
        return;
    }
    let wider = old.is_none_or(|old| {
        !fails_closed(old)
            || !expand_rules(hook).is_subset(&expand_rules(old))
            || !selects_all_of(old, hook)
            || !is_same_client(old.get("clientConfig"), hook.get("clientConfig"))
            || ["matchConditions", "matchPolicy"]
                .iter()
                .any(|member| old.get(member) != hook.get(member))
    });
    if !wider {
        return;
    }
    let rule = "webhook.no-backend";
    match backend_exists(context, hook.pointer("/clientConfig/service")) {
        Known::No => {
            let says = "every write that it matches fails, because its Service is not there";
            out.add(OUTAGE, CERTAIN, rule, says);
        }
        Known::Unread => {
            let says = "every write that it matches fails, unless its Service comes from elsewhere";
            out.add(OUTAGE, UNKNOWN, rule, says);
        }
        Known::Yes => {}
    }
    if spares_workloads(list(hook, "/rules")) {
        let says = "the objects that it matches cannot be written while its webhook is down";
        out.add(DISRUPTIVE, POSSIBLE, "webhook.closed", says);
    } else {
        let says = "all writes that it matches fail while its webhook is down, which can keep pods from starting";
        out.add(OUTAGE, POSSIBLE, "webhook.closed", says);
    }
}

/// Whether some rules match only Ingresses, custom resources and their definitions, so that pods start and
/// can be repaired whatever is refused.
fn spares_workloads(rules: &[Value]) -> bool {
    let is_custom = |group: &str| {
        group == "apiextensions.k8s.io" || (group.contains('.') && !is_builtin(group))
    };
    let spares = |rule: &Value| {
        let groups = Vec::from_iter(strings(rule, "/apiGroups"));
        list(rule, "/resources") == ["ingresses"]
            || (!groups.is_empty() && groups.into_iter().all(is_custom))
    };
    !rules.is_empty() && rules.iter().all(spares)
}

/// Whether the API server calls a webhook as it did. A chart that makes its own certificate renders
/// another placeholder for the authority with every edit.
pub(super) fn is_same_client(old: Option<&Value>, new: Option<&Value>) -> bool {
    let Some((old, new)) = old.zip(new) else { return old == new };
    let is_generated = |client| text(client, "/caBundle").starts_with(VARYING_VALUE);
    ["service", "url"].iter().all(|member| old.get(member) == new.get(member))
        && (old.get("caBundle") == new.get("caBundle") || (is_generated(old) && is_generated(new)))
}

/// How a write can get past a webhook that checked it before.
fn describe_loosening(context: &RuleContext<'_>, old: &Value, new: &Value) -> Option<String> {
    if fails_closed(old) && !fails_closed(new) {
        return Some("writes pass unchecked while its webhook is down".to_owned());
    }
    let kept = expand_rules(new);
    let kept_versions = BTreeSet::from_iter(kept.iter().map(|[_, version, ..]| *version));
    for [group, version, resource, verb, scope] in &expand_rules(old) - &kept {
        let has_rule = |other: &&str| kept.contains(&[group, other, resource, verb, scope]);
        let others = Vec::from_iter(kept_versions.iter().copied().filter(has_rule));
        let [name, version] = [resource, version].map(quote::name);
        if others.is_empty() {
            return Some(format!("a webhook loses a rule for {name}"));
        }
        // Source: Kubernetes documentation, "Matching requests: matchPolicy".
        let is_converted = text(new, "/matchPolicy") != "Exact"
            && others.iter().any(|other| is_served(context, group, resource, other));
        if !is_converted {
            return Some(format!("a webhook no longer lists version {version} of {name}"));
        }
    }
    let may_select_fewer =
        !selects_all_of(new, old) || old.get("matchConditions") != new.get("matchConditions");
    may_select_fewer
        .then(|| "the selectors or conditions of a webhook may match fewer writes".to_owned())
}

/// Whether a CRD is known to serve this version.
fn is_served(context: &RuleContext<'_>, group: &str, resource: &str, version: &str) -> bool {
    let definition = format!("{resource}.{group}");
    let mut served = context.outgoing(edge_types::SERVED);
    served.any(|edge| edge.to.name == definition && edge_types::part(&edge.by) == version)
}

/// Whether the selectors of one webhook match all that those of another do.
fn selects_all_of(wide: &Value, narrow: &Value) -> bool {
    ["namespaceSelector", "objectSelector"].iter().all(|member| {
        let [all, some] = [wide, narrow].map(|hook| hook.get(member).unwrap_or(&Value::Null));
        selector_covers(all, some)
    })
}

/// Expands a webhook's rules into (group, version, resource, operation, scope) tuples.
fn expand_rules(hook: &Value) -> BTreeSet<[&str; 5]> {
    let mut found = BTreeSet::new();
    for rule in list(hook, "/rules") {
        let scope = text(rule, "/scope");
        for group in strings(rule, "/apiGroups") {
            for version in strings(rule, "/apiVersions") {
                for resource in strings(rule, "/resources") {
                    for verb in strings(rule, "/operations") {
                        found.insert([group, version, resource, verb, scope]);
                    }
                }
            }
        }
    }
    found
}

fn check_policy(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb != ChangeKind::Update || !context.touches("/spec") {
        return;
    }
    let [failed_closed, fails_closed] = [context.before(), context.after()]
        .map(|policy| text(policy, "/spec/failurePolicy") != "Ignore");
    let matches_others =
        context.touches("/spec/matchConstraints") || context.touches("/spec/matchConditions");
    let is_bound = context.incoming(edge_types::BINDS).any(|edge| edge.after);
    let [old_fields, new_fields] = [context.before(), context.after()].map(|policy| {
        let fields = members(policy, "/spec");
        Vec::from_iter(fields.filter(|(name, _)| !matches!(*name, "mutations" | "variables")))
    });
    // A mutation refuses a write only if it fails, as it did before.
    if context.kind().starts_with("Mutating") && old_fields == new_fields {
        out.add(
            DISRUPTIVE,
            POSSIBLE,
            "admission.mutated",
            "rewrites the objects that it matches in another way",
        );
        out.leave_to_people();
    } else if is_bound && fails_closed {
        let matched = list(context.after(), "/spec/matchConstraints/resourceRules");
        let class = if spares_workloads(matched) { DISRUPTIVE } else { OUTAGE };
        out.add(class, POSSIBLE, "admission.stricter", "writes that it matches may be refused");
    }
    let [old_validations, validations] =
        [context.before(), context.after()].map(|policy| list(policy, "/spec/validations"));
    let loses_rule = old_validations.iter().any(|old| !validations.contains(old))
        || count_mutations(context.after()) < count_mutations(context.before());
    if (failed_closed && !fails_closed) || matches_others || loses_rule {
        out.flag(
            Flag::GuardRemoved,
            "admission.loosened",
            "some writes may no longer be checked by it",
        );
    }
}

/// The mutations of a policy that can change an object.
fn count_mutations(policy: &Value) -> usize {
    let is_empty = |mutation: &Value, field: &str| {
        let expression = String::from_iter(text(mutation, field).split_whitespace());
        matches!(expression.as_str(), "[]" | "Object{}")
    };
    let fields = ["/jsonPatch/expression", "/applyConfiguration/expression"];
    let mutations = list(policy, "/spec/mutations").iter();
    mutations.filter(|mutation| !fields.iter().any(|field| is_empty(mutation, field))).count()
}

/// Whether a binding can deny requests. A binding of a mutating policy is always enforced.
fn denies(context: &RuleContext<'_>, object: &Value) -> bool {
    if object.is_null() {
        return false;
    }
    let mutating = context.kind().starts_with("Mutating");
    mutating || list(object, "/spec/validationActions").iter().any(|a| a.as_str() == Some("Deny"))
}

fn check_binding(context: &RuleContext<'_>, out: &mut Findings) {
    let (old, new) = (denies(context, context.before()), denies(context, context.after()));
    let touched = match context.verb {
        ChangeKind::Create | ChangeKind::Replace => true,
        ChangeKind::Update => context.touches("/spec"),
        ChangeKind::Delete | ChangeKind::NoOp => false,
    };
    if new && touched {
        out.add(OUTAGE, POSSIBLE, "admission.bound", "writes that it matches may be refused");
    }
    if context.verb == ChangeKind::Update && old && touched {
        let narrower =
            context.touches("/spec/matchResources") || context.differs("/spec/policyName");
        if !new || narrower {
            out.flag(
                Flag::GuardRemoved,
                "admission.loosened",
                "some writes may no longer be checked by it",
            );
        }
    }
}

fn check_api_service(context: &RuleContext<'_>, out: &mut Findings) {
    let service = |object: &'_ Value| object.pointer("/spec/service").is_some_and(|s| !s.is_null());
    if context.verb.deletes() {
        if service(context.before()) {
            out.add(OUTAGE, CERTAIN, "api.deleted", "its API is no longer served");
        }
        return;
    }
    if !service(context.after()) || !context.differs("/spec/service") {
        return;
    }
    let says = "while its Service is not there, no namespace can be deleted";
    match backend_exists(context, context.after().pointer("/spec/service")) {
        Known::No => out.add(OUTAGE, POSSIBLE, "api.no-backend", says),
        Known::Unread => out.add(OUTAGE, UNKNOWN, "api.no-backend", says),
        Known::Yes => {}
    }
}
