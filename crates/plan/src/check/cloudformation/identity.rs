//! Flags changes to identities, secret access, and the hooks and macros that control deployments.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Flag, Step};
use countersign_manifest::document::json::all_strings;
use countersign_manifest::template::unpinned::{dynamic_references, unversioned_references};
use countersign_risk::objects::class::rule_context::Findings;
use serde_json::Value;

use super::StackRuleContext;

/// Properties that set the role something runs as, or who may assume it.
const ROLE_PROPERTIES: [&str; 8] = [
    "AssumeRolePolicyDocument",
    "ExecutionRoleArn",
    "IamInstanceProfile",
    "Role",
    "RoleARN",
    "RoleArn",
    "ServiceRole",
    "TaskRoleArn",
];

/// Resource types that create or assign an identity.
const IDENTITY_TYPES: [&str; 8] = [
    "AWS::EKS::PodIdentityAssociation",
    "AWS::IAM::AccessKey",
    "AWS::IAM::OIDCProvider",
    "AWS::IAM::SAMLProvider",
    "AWS::IAM::UserToGroupAddition",
    "AWS::RolesAnywhere::Profile",
    "AWS::RolesAnywhere::TrustAnchor",
    "AWS::SSO::Assignment",
];

pub(super) fn check(context: &StackRuleContext<'_>, out: &mut Findings) {
    let (before, after) = (context.before(), context.after());
    if after.is_null() {
        return;
    }
    let kind = context.kind();
    if IDENTITY_TYPES.contains(&kind) {
        out.flag(
            Flag::Identity,
            "stack.identity",
            "creates or changes an identity that can log in",
        );
    }
    let role = |name: &String| ROLE_PROPERTIES.contains(&name.as_str());
    if context.changed.iter().any(|changed| changed.segments.iter().any(role)) {
        out.flag(Flag::Identity, "stack.identity", "another identity is used, or may be taken");
    }
    let admits = kind.starts_with("AWS::CloudFormation::")
        && (kind.contains("Hook") || kind.ends_with("::Macro"));
    let itself = context.case.resource.namespace.is_empty();
    let differs = |at: &str| before.pointer(at) != after.pointer(at);
    let rewrites = itself
        && context.case.actions == [Step::Update]
        && (differs("/Properties/RoleARN") || differs("/Properties/Hooks"));
    if admits || rewrites {
        out.flag(Flag::Admission, "stack.admission", "changes what the service accepts or may do");
    }
    // The change set may show the resolved value instead of the dynamic reference.
    let [asked, deployed] = context.templates.each_ref().map(|template| {
        let resource = template.as_ref()?.resource(&context.case.resource.name);
        resource.filter(|_| !context.case.resource.namespace.is_empty())
    });
    let mut found = unversioned_references(after);
    found.extend(asked.as_ref().map(unversioned_references).unwrap_or_default());
    let mut known = unversioned_references(before);
    known.extend(deployed.as_ref().map(unversioned_references).unwrap_or_default());
    if found.difference(&known).next().is_some() {
        let says = "looks a value up without a version";
        out.flag(Flag::UnpinnedReference, "stack.reference", says);
    }
    if !secret_references(after).is_subset(&secret_references(before)) {
        out.flag(Flag::SecretAccess, "stack.secret", "reads a secret that it did not read before");
    }
}

/// The dynamic references to secrets in a value.
fn secret_references(value: &Value) -> BTreeSet<&str> {
    let secret =
        |name: &&str| name.starts_with("secretsmanager:") || name.starts_with("ssm-secure:");
    all_strings(value).flat_map(dynamic_references).filter(secret).collect()
}
