//! Finds permissions that IAM policy documents grant or take away. Any value shaped like a policy
//! counts, wherever it appears, because too many properties accept one to list them all.
//!
//! Source: IAM User Guide, "IAM JSON policy elements" and the evaluation logic.

use std::cmp::Reverse;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Class, Flag};
use serde_json::Value;

use super::iam_documents;
use super::iam_grants::{Grant, Grants, is_escalating_policy, parse_policy};
use super::net_effect::{NetEffect, has_known_holders};
use crate::rules::pattern::{fold, values_at};
use crate::rules::{Evaluation, Subject, quote};

const RULE: &str = "aws.grant";

/// Folded names of the fields that hold or name a policy.
const POLICY_FIELDS: [&str; 9] = [
    "accesspolicies",
    "assumerolepolicy",
    "assumerolepolicydocument",
    "inlinepolicy",
    "keypolicy",
    "policies",
    "policy",
    "policyarn",
    "policydocument",
];

pub(super) fn check(
    subject: &Subject<'_>,
    account: &str,
    plan: &NetEffect,
    out: &mut Evaluation<'_>,
) {
    let type_name = subject.type_name;
    if !type_name.contains("::") && !type_name.starts_with("aws") {
        return;
    }
    let [before, after] = [subject.before, subject.after].map(Grants::from_properties);
    let readable = check_readable(subject, out);
    if readable {
        check_lockout(subject, &before, &after, out);
        let remaining = plan.after.grants_beside(type_name, subject.before);
        check_lost_actions(subject, &before, &after, remaining, out);
    }
    if is_limiting(type_name) {
        return check_limiting_policy(subject, &before, &after, out);
    }
    // Deleting a policy lifts its denials from whatever it was attached to.
    let applies = !subject.after.is_null() || is_policy(subject);
    if readable && applies && before.denies_more_than(&after) {
        out.flag(&[Flag::GuardRemoved, Flag::Privilege], RULE, "no longer denies what it denied");
    }
    check_gains(subject, before, after, account, plan, out);
}

/// Judges a policy that is computed during the apply by the statements of the `documents` that it is
/// made of. Only gains count: what seems to be lost may be in the parts that are not known yet.
pub fn check_deferred(
    subject: &Subject<'_>,
    documents: &[&Value],
    account: &str,
    plan: &NetEffect,
    out: &mut Evaluation<'_>,
) {
    if is_limiting(subject.type_name) {
        return;
    }
    let is_for_identity = subject.type_name.starts_with("aws_iam_") && is_policy(subject);
    let mut after = Grants::default();
    for document in documents {
        if iam_documents::has_hidden_actions(document) {
            out.flag(&[Flag::Escalation], RULE, "a hidden value decides what it permits");
        }
        after.add_policies(&iam_documents::to_policies(document));
    }
    // A statement that names a principal is meant for the policy of a resource.
    after.allow.retain(|grant| !is_for_identity || !grant.has_principal());
    check_gains(subject, Grants::from_properties(subject.before), after, account, plan, out);
}

/// Whether a field holds or names a policy.
pub fn is_policy_field(field: &Pointer) -> bool {
    POLICY_FIELDS.contains(&fold(&field.segments().last().unwrap_or_default()).as_str())
}

/// Whether the policy of a type grants nothing, and only limits other permissions.
fn is_limiting(type_name: &str) -> bool {
    matches!(
        type_name,
        "AWS::EC2::VPCEndpoint"
            | "aws_vpc_endpoint"
            | "aws_vpc_endpoint_policy"
            | "AWS::Organizations::Policy"
            | "aws_organizations_policy"
    )
}

/// Flags what is allowed `after`, and was not `before`.
fn check_gains(
    subject: &Subject<'_>,
    before: Grants,
    mut after: Grants,
    account: &str,
    plan: &NetEffect,
    out: &mut Evaluation<'_>,
) {
    let type_name = subject.type_name;
    after.allow.retain(|grant| !grant.delegates_to_account(account));
    let before = if has_new_holder(subject) { Grants::default() } else { before };
    let earlier =
        plan.before.grants_beside(type_name, subject.after).filter(|_| has_known_holders(subject));
    let is_new =
        |grant: &&Grant| !before.allows(grant) && !earlier.is_some_and(|all| all.allows(grant));
    let new: Vec<&Grant> = after.allow.iter().filter(is_new).collect();
    let managed: Vec<&String> = after.managed.difference(&before.managed).collect();
    let unbounded = after.exceeds_limit || !after.inverse.is_subset(&before.inverse);
    // A key policy applies only to its key, and a new key has not encrypted anything yet.
    let of_new_key = subject.before.is_null()
        && (matches!(type_name, "AWS::KMS::Key" | "aws_kms_key" | "aws_kms_replica_key")
            || (type_name == "aws_kms_key_policy" && values_at(subject.after, "keyid").is_empty()));
    let strong_grant = new.iter().find(|grant| !of_new_key && grant.escalates());
    let strong_policy = managed.iter().find(|name| is_escalating_policy(name));
    let strong = strong_grant
        .map(|grant| grant.describe())
        .or_else(|| strong_policy.map(|arn| describe_policy(arn)));
    let strong =
        strong.or_else(|| unbounded.then(|| "all but a few actions or resources".to_owned()));
    if let Some(permission) = strong {
        let says = format!("allows {permission}, which is enough to take over");
        out.flag(&[Flag::Escalation, Flag::Privilege], RULE, says);
    } else if let Some(grant) = new.first() {
        out.flag(&[Flag::Privilege], RULE, format!("allows more, such as {}", grant.describe()));
    } else if let Some(arn) = managed.first() {
        out.flag(&[Flag::Privilege], RULE, format!("allows {}", describe_policy(arn)));
    }
    if new.iter().any(|grant| grant.is_external(account)) {
        out.flag(&[Flag::Exposure], RULE, "can be reached from more places, or by more");
    }
}

fn describe_policy(arn: &str) -> String {
    let name = arn.rsplit('/').next().unwrap_or(arn).trim_end_matches(['"', '}']);
    format!("what the policy {} allows", quote::name(name))
}

fn is_policy(subject: &Subject<'_>) -> bool {
    fold(subject.type_name).contains("policy")
}

/// Whether a policy is attached to somebody who did not have it.
fn has_new_holder(subject: &Subject<'_>) -> bool {
    let holders = "role|roles|rolename|user|users|username|group|groups|groupname|permissionsetarn";
    let [old, new] = [subject.before, subject.after].map(|side| values_at(side, holders));
    is_policy(subject) && new.iter().any(|holder| !old.contains(holder))
}

/// Records which policy fields were examined. Returns false if one is not known yet.
fn check_readable(subject: &Subject<'_>, out: &mut Evaluation<'_>) -> bool {
    for (name, value) in subject.after.as_object().into_iter().flatten() {
        let mut documents = values_at(value, "policy|policydocument");
        documents.push(value);
        if documents.into_iter().any(|document| parse_policy(document).is_some()) {
            let field = subject.root.join(name);
            out.unexamined.retain(|at| !at.is_within(&field));
        }
    }
    let mut readable = true;
    for at in subject.unknown {
        let name = fold(&at.segments().last().unwrap_or_default());
        // Other types compute a policy if a new resource has none.
        let is_given = is_policy(subject)
            || name.starts_with("assumerole")
            || !(subject.before.is_null() || subject.deleted);
        if is_given && is_policy_field(at) {
            out.flag(&[Flag::Privilege], RULE, "its policy is known only after the apply");
            out.unexamined.push(at.clone());
            readable = false;
        }
    }
    readable
}

/// Checks for new denials, and for principals that can no longer use a role or key.
fn check_lockout(subject: &Subject<'_>, before: &Grants, after: &Grants, out: &mut Evaluation<'_>) {
    if subject.after.is_null() {
        return;
    }
    let attached = "bucket|queueurl|role|user|group|secretarn|keyid|repository";
    let in_use = !subject.before.is_null()
        || (is_policy(subject) && values_at(subject.after, attached).iter().any(|v| v.is_string()));
    if in_use && after.deny.iter().any(|grant| grant.may_lock_out() && !before.denies(grant)) {
        out.possible(Class::Outage, "aws.denied", "denies requests that were allowed");
    }
    if has_known_statements(subject) && before.loses_principal(after) {
        out.possible(Class::Outage, "aws.principal-removed", "a principal can no longer use it");
    }
}

fn has_known_statements(subject: &Subject<'_>) -> bool {
    !subject.unknown.iter().any(|at| at.as_str().contains("/Statement/"))
}

/// Checks for actions that were allowed and no longer are. `remaining` is what the plan's other
/// policies give the same holder.
fn check_lost_actions(
    subject: &Subject<'_>,
    before: &Grants,
    after: &Grants,
    remaining: Option<&Grants>,
    out: &mut Evaluation<'_>,
) {
    // Without any grant, the policy has moved to a resource of its own or is not known yet.
    let is_comparable = !after.allow.is_empty() && after.inverse.is_empty() && !after.exceeds_limit;
    if !is_comparable || !has_known_statements(subject) {
        return;
    }
    let lost = before.allow.iter().filter(|grant| {
        !grant.is_for_everybody()
            && !after.allows(grant)
            && !remaining.is_some_and(|all| all.allows(grant))
    });
    // Replacing a wildcard with what is needed is routine.
    let class_of = |grant: &Grant| {
        let is_routine = grant.is_blanket() && after.names_part_of(grant);
        if is_routine { Class::Disruptive } else { Class::Outage }
    };
    let Some(worst) = lost.min_by_key(|grant| Reverse(class_of(grant))) else { return };
    let says = if worst.is_conditional_in(after) {
        format!("allows {} only under a new condition", worst.describe())
    } else {
        format!("no longer allows {}", worst.describe())
    };
    out.possible(class_of(worst), "aws.action-removed", says);
}

/// Checks a policy that grants nothing and only limits existing permissions.
///
/// Source: AWS PrivateLink Guide, "Control access to VPC endpoints using endpoint policies".
fn check_limiting_policy(
    subject: &Subject<'_>,
    before: &Grants,
    after: &Grants,
    out: &mut Evaluation<'_>,
) {
    let limits = |grants: &Grants| !grants.allow.is_empty() || !grants.deny.is_empty();
    let wider = !limits(after) || !after.allow.iter().all(|new| before.allows(new));
    if !subject.after.is_null() && limits(before) && (wider || before.denies_more_than(after)) {
        out.flag(&[Flag::GuardRemoved], RULE, "lets requests through that it did not");
    }
}
