//! Finds permissions that IAM policy documents newly grant. Any value shaped like a policy counts,
//! wherever it appears, because too many properties accept one to list them all.
//!
//! Source: IAM User Guide, "IAM JSON policy elements" and the evaluation logic.

use std::borrow::Cow;

use serde_json::Value;

use super::StackRuleContext;
use super::iam_grants::{Grant, Grants, is_escalating_policy};
use crate::document::effect::{Flag, Step};
use crate::objects::class::rule_context::Findings;
use crate::targets::cloudformation::template::diff::STACK_TYPE;

pub(super) fn check(context: &StackRuleContext<'_>, out: &mut Findings) {
    // A stack's parameters are assessed through the resources that use them.
    if context.kind() == STACK_TYPE {
        return;
    }
    let (before, mut after) =
        (Grants::from_resource(context.before()), Grants::from_resource(&with_references(context)));
    if context.kind() == "AWS::EC2::VPCEndpoint" {
        return check_endpoint_policy(&before, &after, context, out);
    }
    after.allow.retain(|grant| !grant.delegates_to_account(context.account));
    let mut flag = |flag, says| out.flag(flag, "stack.grant", says);
    let held = |grant: &&Grant| !before.allows(grant);
    let new: Vec<&Grant> = after.allow.iter().filter(held).collect();
    let inverse = after.inverse.difference(&before.inverse).next().is_some();
    let managed: Vec<&String> = after.managed.difference(&before.managed).collect();
    let stays = !context.after().is_null();
    // Deleting a policy lifts its denials from whatever it was attached to.
    let lost = before.denies_more_than(&after);
    let detached = context.case.actions == [Step::Delete] && context.kind().contains("Policy");
    if lost && (stays || detached) {
        flag(Flag::GuardRemoved, "no longer denies what it denied");
        flag(Flag::Privilege, "allows what it did not allow");
    }
    let boundary = |side: &Value| side.pointer("/Properties/PermissionsBoundary").cloned();
    let unbound = stays
        && boundary(context.before()).is_some()
        && boundary(context.before()) != boundary(context.after());
    if !new.is_empty() || inverse || !managed.is_empty() || after.exceeds_limit || unbound {
        flag(Flag::Privilege, "allows what it did not allow");
    }
    // A key policy applies only to its key, and a new key has not encrypted anything yet.
    let of_new_key = context.kind() == "AWS::KMS::Key" && context.before().is_null();
    let takes_over = inverse
        || after.exceeds_limit
        || (!of_new_key && new.iter().any(|grant| grant.escalates()))
        || managed.iter().any(|name| is_escalating_policy(name));
    if takes_over {
        flag(Flag::Escalation, "allows enough to take over");
    }
    if new.iter().any(|grant| grant.is_external(context.account)) {
        flag(Flag::Exposure, "can be reached from more places, or by more");
    }
    check_admin_access(context, out);
}

/// The resource after the change. If a condition refers to a stack resource that has no ARN yet,
/// the template's reference is restored so that the condition still restricts the grant.
fn with_references<'a>(context: &StackRuleContext<'a>) -> Cow<'a, Value> {
    let resources = context.stack.template.get("Resources");
    let own = resources.and_then(|all| all.get(&context.case.resource.name));
    let mut after = Cow::Borrowed(context.after());
    for at in context.case.unknown.iter().filter(|at| at.as_str().contains("/Condition/")) {
        let Some(value) = own.and_then(|own| own.pointer(at.as_str())) else { continue };
        let named = value.get("Ref").or_else(|| value.pointer("/Fn::GetAtt/0"));
        let named = named.and_then(Value::as_str);
        let is_there =
            named.is_some_and(|name| resources.is_some_and(|all| all.get(name).is_some()));
        let Some((around, name)) = at.as_str().rsplit_once('/').filter(|_| is_there) else {
            continue;
        };
        if let Some(Value::Object(members)) = after.to_mut().pointer_mut(around) {
            members.insert(name.replace("~1", "/").replace("~0", "~"), value.clone());
        }
    }
    after
}

/// Checks a VPC endpoint policy, which grants nothing and only limits existing permissions. The
/// default policy allows everything.
///
/// Source: AWS PrivateLink Guide, "Control access to VPC endpoints using endpoint policies".
fn check_endpoint_policy(
    before: &Grants,
    after: &Grants,
    context: &StackRuleContext<'_>,
    out: &mut Findings,
) {
    let both = !context.before().is_null() && !context.after().is_null();
    let limits = |grants: &Grants| !grants.allow.is_empty() || !grants.deny.is_empty();
    let covered = |new: &Grant| before.allows(new);
    let lost = before.denies_more_than(after);
    if both && limits(before) && (lost || !limits(after) || !after.allow.iter().all(covered)) {
        out.flag(Flag::GuardRemoved, "stack.grant", "lets requests through that it did not");
    }
}

/// Flags administrative access that is granted without a policy document.
fn check_admin_access(context: &StackRuleContext<'_>, out: &mut Findings) {
    if context.after().is_null() || context.before() == context.after() {
        return;
    }
    let says = "allows enough to take over";
    let text = context.after().to_string();
    let administers = match context.kind() {
        "AWS::EKS::AccessEntry" => {
            text.contains("system:masters") || text.contains("AmazonEKSClusterAdminPolicy")
        }
        "AWS::SSO::Assignment" | "AWS::SSO::PermissionSet" | "AWS::Organizations::Policy" => true,
        _ => false,
    };
    if administers {
        out.flag(Flag::Escalation, "stack.administers", says);
        out.flag(Flag::Privilege, "stack.administers", "allows what it did not allow");
    }
}
