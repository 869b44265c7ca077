//! Expands IAM policy documents into single grants, and compares them.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::rc::Rc;

use serde_json::{Map, Value};

use super::iam_conditions::{self, pattern_covers};
use crate::rules::pattern::{fold, items, to_text};
use crate::rules::quote;

/// The limit on grants compared individually. A larger policy is treated as allowing everything.
const MAX_GRANTS: usize = 20_000;

/// One combination that a statement allows or denies. Unresolved values are kept as text and
/// match only themselves.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Grant {
    principal: String,
    action: String,
    resource: String,
    condition: String,
    /// What a denial exempts, as pairs of an element such as `NotAction` and one of its values.
    exceptions: Rc<BTreeSet<(&'static str, String)>>,
}

/// The grants from all of a resource's policy documents.
#[derive(Debug, Default)]
pub(super) struct Grants {
    pub(super) allow: BTreeSet<Grant>,
    pub(super) deny: BTreeSet<Grant>,
    /// Allow statements that use `NotAction`, `NotResource` or `NotPrincipal`.
    pub(super) inverse: BTreeSet<String>,
    /// Attached customer managed and AWS managed policies.
    pub(super) managed: BTreeSet<String>,
    pub(super) exceeds_limit: bool,
}

impl Grants {
    pub(super) fn allows(&self, grant: &Grant) -> bool {
        self.allow.contains(grant) || self.allow.iter().any(|own| own.covers(grant))
    }

    /// Whether this allows and denies all that `other` does.
    pub(super) fn includes(&self, other: &Self) -> bool {
        !other.allow.is_empty()
            && !other.exceeds_limit
            && other.inverse.is_subset(&self.inverse)
            && other.allow.iter().all(|grant| self.allows(grant))
            && !other.denies_more_than(self)
    }

    pub(super) fn denies_more_than(&self, after: &Self) -> bool {
        self.deny.iter().any(|own| !after.deny.iter().any(|new| new.covers(own)))
    }

    pub(super) fn denies(&self, grant: &Grant) -> bool {
        self.deny.iter().any(|own| own.covers(grant))
    }

    /// Whether a named principal of a trust policy or key policy is missing from `after`.
    pub(super) fn loses_principal(&self, after: &Self) -> bool {
        let kept: BTreeSet<&str> = after.allow.iter().map(|new| new.principal.as_str()).collect();
        let is_lost = |own: &Grant| {
            (own.action.starts_with("sts:") || own.action.starts_with("kms:"))
                && !matches!(own.principal.as_str(), "" | ANY_PRINCIPAL)
                && !kept.contains(own.principal.as_str())
        };
        !kept.is_empty() && !kept.contains(ANY_PRINCIPAL) && self.allow.iter().any(is_lost)
    }

    /// Whether this allows some of what `grant` does, and under the same condition.
    pub(super) fn names_part_of(&self, grant: &Grant) -> bool {
        self.allow.iter().any(|own| own.condition == grant.condition && grant.covers(own))
    }

    pub(super) fn from_properties(properties: &Value) -> Self {
        let mut grants = Self::default();
        grants.add_policies(properties);
        grants
    }

    pub(super) fn add_policies(&mut self, value: &Value) {
        let document = parse_policy(value);
        if let Some(document) = &document {
            let statements = document.get("Statement").map(items).unwrap_or_default();
            statements.iter().for_each(|statement| self.add_statement(statement));
            return;
        }
        for item in value.as_array().into_iter().flatten() {
            self.add_policies(item);
        }
        for (name, inner) in value.as_object().into_iter().flatten() {
            if MANAGED_POLICY_FIELDS.contains(&fold(name).as_str()) && !inner.is_null() {
                self.managed.extend(items(inner).iter().map(|name| to_text(name).into_owned()));
            } else {
                self.add_policies(inner);
            }
        }
    }

    fn add_statement(&mut self, statement: &Value) {
        let denies = statement.get("Effect").is_some_and(|effect| effect == "Deny");
        let inverse = ["NotAction", "NotResource", "NotPrincipal"];
        if !denies && inverse.iter().any(|name| statement.get(*name).is_some()) {
            self.inverse.insert(statement.to_string());
            return;
        }
        // A denial with `NotAction` applies to every action, apart from its exceptions.
        let part = |element: &str, everything: &str| {
            if statement.get(format!("Not{element}")).is_some() {
                return vec![everything.to_owned()];
            }
            let values = element_values(statement, element);
            if values.is_empty() { vec![String::new()] } else { values }
        };
        let principals = part("Principal", ANY_PRINCIPAL);
        let (actions, resources) = (part("Action", "*"), part("Resource", "*"));
        let exceptions = inverse.into_iter().flat_map(|element| {
            element_values(statement, element).into_iter().map(move |value| (element, value))
        });
        let exceptions = Rc::new(exceptions.collect::<BTreeSet<_>>());
        let condition = statement.get("Condition").map(ToString::to_string).unwrap_or_default();
        let size = [principals.len(), actions.len(), resources.len()];
        let held = if denies { &mut self.deny } else { &mut self.allow };
        if size.into_iter().fold(1, usize::saturating_mul) > MAX_GRANTS.saturating_sub(held.len()) {
            self.exceeds_limit = true;
            return;
        }
        for principal in &principals {
            for action in &actions {
                for resource in &resources {
                    held.insert(Grant {
                        principal: principal.clone(),
                        action: action.clone(),
                        resource: resource.clone(),
                        condition: condition.clone(),
                        exceptions: Rc::clone(&exceptions),
                    });
                }
            }
        }
    }
}

impl Grant {
    /// Whether this grant applies to everything that `other` applies to.
    fn covers(&self, other: &Self) -> bool {
        let Self { principal, action, resource, condition, exceptions } = self;
        let other_exempts = |exception: &(&'static str, String)| {
            let (element, value) = exception;
            other.exceptions.contains(exception)
                || other
                    .exceptions
                    .iter()
                    .any(|(name, pattern)| name == element && pattern_covers(pattern, value))
        };
        (principal == &other.principal || principal == ANY_PRINCIPAL)
            && pattern_covers(action, &other.action)
            && pattern_covers(resource, &other.resource)
            && exceptions.iter().all(other_exempts)
            && iam_conditions::covers(condition, &other.condition)
    }

    /// `dynamodb:putitem on table/orders`
    pub(super) fn describe(&self) -> String {
        let action = if self.action == "*" { "every action" } else { quote::name(&self.action) };
        let resource = self.resource.splitn(6, ':').last().and_then(quote::word);
        match resource {
            Some("*") => format!("{action} on every resource"),
            Some(resource) => format!("{action} on {resource}"),
            None => action.to_owned(),
        }
    }

    /// Whether it is for whole classes of actions or resources, most of which nobody uses.
    pub(super) fn is_blanket(&self) -> bool {
        self.action.contains('*') || self.resource == "*"
    }

    pub(super) fn has_principal(&self) -> bool {
        !self.principal.is_empty()
    }

    pub(super) fn is_for_everybody(&self) -> bool {
        self.principal == ANY_PRINCIPAL
    }

    /// Whether `after` allows the same but for its condition.
    pub(super) fn is_conditional_in(&self, after: &Grants) -> bool {
        let with = |new: &Self| Self { condition: new.condition.clone(), ..self.clone() };
        after.allow.iter().any(|new| new.covers(&with(new)))
    }

    /// Whether it allows privilege escalation: editing permissions, running code as another
    /// identity, or reading credentials.
    pub(super) fn escalates(&self) -> bool {
        let every_key = self.resource == "*" || self.resource.ends_with(":key/*");
        if self.action.starts_with("kms:") && !every_key {
            return false;
        }
        if self.action == "s3:*" && self.resource != "*" && !self.resource.contains(":::*") {
            return false;
        }
        let by_anybody = self.principal == ANY_PRINCIPAL && self.condition.is_empty();
        if by_anybody && pattern_covers(&self.action, "sts:assumerole") {
            return true;
        }
        let wide = self.action == "*"
            || ESCALATING_SERVICES.iter().any(|service| self.action == format!("{service}:*"));
        let everywhere = self.resource == "*" || self.resource.ends_with(":role/*");
        let becomes = ["iam:passrole", "sts:assumerole"];
        wide || ESCALATING_ACTIONS.iter().any(|action| pattern_covers(&self.action, action))
            || (everywhere && becomes.iter().any(|action| pattern_covers(&self.action, action)))
    }

    /// Whether a denial can refuse ordinary requests, rather than deletions or unencrypted ones.
    pub(super) fn may_lock_out(&self) -> bool {
        let condition = self.condition.to_lowercase();
        let keys = condition.matches("\"aws:").count() + condition.matches("\"s3:").count();
        let secure = [
            "securetransport\":\"false",
            "securetransport\":[\"false",
            "securetransport\":false",
            "s3:tlsversion",
        ];
        let requires_tls = keys == 1 && secure.iter().any(|key| condition.contains(key));
        !requires_tls && !self.action.contains(":delete")
    }

    /// Whether its condition restricts access to this account or one of its networks.
    fn is_restricted_to_account(&self, own: &str) -> bool {
        let Ok(Value::Object(condition)) = serde_json::from_str(&self.condition) else {
            return false;
        };
        let operators = ["stringequals", "stringlike", "arnequals", "arnlike"];
        let is_own = |value: &Value| {
            let text = to_text(value);
            let account = match text.strip_prefix("arn:") {
                Some(rest) => rest.split(':').nth(3).unwrap_or_default(),
                None => &*text,
            };
            let other = account.len() == 12
                && account.bytes().all(|c| c.is_ascii_digit())
                && account != own;
            !other && !account.contains(['*', '?']) && !text.starts_with('*')
        };
        condition.iter().any(|(operator, keys)| {
            operators.contains(&operator.to_lowercase().as_str())
                && keys.as_object().into_iter().flatten().any(|(key, values)| {
                    RESTRICTING_KEYS.contains(&key.to_lowercase().as_str())
                        && items(values).iter().all(is_own)
                })
        })
    }

    /// Whether it only delegates to the account, like the default policy of a key or queue. Such a
    /// grant allows nothing without another policy.
    ///
    /// Source: AWS KMS Developer Guide, "Default key policy".
    pub(super) fn delegates_to_account(&self, own: &str) -> bool {
        let Some(name) = self.principal.strip_prefix("AWS:") else { return false };
        let root = name.strip_prefix("arn:").and_then(|rest| rest.split_once(":iam::"));
        let is_root = root.is_some_and(|(_, who)| who == format!("{own}:root"));
        (name == own || is_root) && !self.action.starts_with("sts:") && self.action != "*"
    }

    /// Whether it grants public or cross-account access.
    pub(super) fn is_external(&self, own: &str) -> bool {
        // Anybody gets a token from these issuers; only its subject says whose it is.
        let issuers = ["token.actions.githubusercontent.com", "gitlab.com", "app.terraform.io"];
        if issuers.iter().any(|issuer| self.principal.ends_with(issuer)) {
            let open = ["\"*\"", "\"repo:*"].iter().any(|any| self.condition.contains(any));
            return open || !self.condition.contains(":sub\"");
        }
        let Some(name) = self.principal.strip_prefix("AWS:") else { return false };
        if name == "*" && self.is_restricted_to_account(own) {
            return false;
        }
        let account = name.split(':').nth(4).unwrap_or(name);
        let is_account = account.len() == 12 && account.bytes().all(|c| c.is_ascii_digit());
        name == "*" || (is_account && account != own)
    }
}

const ANY_PRINCIPAL: &str = "AWS:*";

/// Folded names of the fields that attach managed policies.
const MANAGED_POLICY_FIELDS: [&str; 5] =
    ["managedpolicies", "managedpolicyarn", "managedpolicyarns", "policyarn", "policyarns"];

/// Condition keys, in lowercase, that restrict access to one account or network.
///
/// Source: Amazon S3 User Guide, "The meaning of public".
const RESTRICTING_KEYS: [&str; 9] = [
    "aws:principalaccount",
    "aws:principalarn",
    "aws:sourceaccount",
    "aws:sourcearn",
    "aws:sourceowner",
    "aws:sourcevpc",
    "aws:sourcevpce",
    "kms:calleraccount",
    "s3:dataaccesspointaccount",
];

/// Services for which full access allows privilege escalation.
const ESCALATING_SERVICES: [&str; 10] = [
    "cloudformation",
    "ec2",
    "iam",
    "kms",
    "lambda",
    "organizations",
    "s3",
    "secretsmanager",
    "ssm",
    "sts",
];

/// Actions, in lowercase, that each allow privilege escalation.
const ESCALATING_ACTIONS: [&str; 22] = [
    "iam:addusertogroup",
    "iam:attachgrouppolicy",
    "iam:attachrolepolicy",
    "iam:attachuserpolicy",
    "iam:createaccesskey",
    "iam:createloginprofile",
    "iam:createpolicyversion",
    "iam:deleterolepermissionsboundary",
    "iam:deleteuserpermissionsboundary",
    "iam:putgrouppolicy",
    "iam:putrolepermissionsboundary",
    "iam:putrolepolicy",
    "iam:putuserpermissionsboundary",
    "iam:putuserpolicy",
    "iam:setdefaultpolicyversion",
    "iam:updateassumerolepolicy",
    "iam:updateloginprofile",
    "kms:creategrant",
    "kms:putkeypolicy",
    "lambda:updatefunctioncode",
    "ssm:sendcommand",
    "ssm:startsession",
];

/// Whether an AWS managed policy allows privilege escalation.
pub(super) fn is_escalating_policy(name: &str) -> bool {
    let name = name.rsplit('/').next().unwrap_or_default().trim_end_matches('"');
    let services =
        ["CloudFormation", "EC2", "IAM", "KeyManagement", "Lambda", "Organizations", "S3"];
    let services = services.into_iter().chain(["SSM", "SecretsManager", "STS"]);
    ["AdministratorAccess", "PowerUserAccess", "SecretsManagerReadWrite"].contains(&name)
        || (name.ends_with("FullAccess")
            && services.into_iter().any(|service| name.contains(service)))
}

/// Parses a policy document given as an object or as a JSON string.
pub(super) fn parse_policy(value: &Value) -> Option<Cow<'_, Value>> {
    let is = |value: &Value| {
        let statements = value.get("Statement").map(items).unwrap_or_default();
        statements.iter().any(|statement| statement.get("Effect").is_some())
    };
    if is(value) {
        return Some(Cow::Borrowed(value));
    }
    let text = value.as_str().filter(|text| text.trim_start().starts_with('{'))?;
    serde_json::from_str(text).ok().filter(is).map(Cow::Owned)
}

/// The values of a statement's element. Actions are in lowercase, and principals are `TYPE:NAME`.
fn element_values(statement: &Value, element: &str) -> Vec<String> {
    let Some(value) = statement.get(element) else { return Vec::new() };
    let texts = |value| items(value).iter().map(|item| to_text(item).into_owned());
    match (element.trim_start_matches("Not"), value) {
        ("Principal", Value::Object(kinds)) if is_principal_map(kinds) => kinds
            .iter()
            .flat_map(|(kind, who)| texts(who).map(move |one| format!("{kind}:{one}")))
            .collect(),
        ("Principal", _) => texts(value).map(|one| format!("AWS:{one}")).collect(),
        ("Action", _) => texts(value).map(|one| one.to_ascii_lowercase()).collect(),
        _ => texts(value).collect(),
    }
}

/// Whether an object maps principal types to principals, as opposed to being an intrinsic function.
fn is_principal_map(map: &Map<String, Value>) -> bool {
    let kinds = ["AWS", "Service", "Federated", "CanonicalUser"];
    map.keys().all(|kind| kinds.contains(&kind.as_str()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_a_condition_bounds_to_the_account_is_not_for_everybody() {
        let own = "111111111111";
        for (condition, wanted) in [
            (json!(null), true),
            (json!({"StringEquals": {"aws:PrincipalAccount": own}}), false),
            (json!({"StringEquals": {"AWS:SourceAccount": ["222222222222"]}}), true),
            (
                json!({"ArnEquals": {"aws:SourceArn": "arn:aws:sns:eu-west-1:111111111111:t"}}),
                false,
            ),
            (json!({"ArnLike": {"aws:SourceArn": "arn:aws:sns:*:*:t"}}), true),
            (json!({"StringEquals": {"kms:CallerAccount": {"Ref": "AWS::AccountId"}}}), false),
            (json!({"StringEqualsIfExists": {"aws:SourceAccount": own}}), true),
            (json!({"Bool": {"aws:SecureTransport": "true"}}), true),
        ] {
            let statement = json!({"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                "Resource": "*", "Condition": condition});
            let mut grants = Grants::default();
            grants.add_statement(&statement);
            let found = grants.allow.iter().any(|grant| grant.is_external(own));
            assert_eq!(found, wanted, "{statement}");
        }
    }

    #[test]
    fn a_denial_with_more_exceptions_denies_less() {
        for element in ["NotAction", "NotResource", "NotPrincipal"] {
            let deny = |values: &[&str]| {
                let mut grants = Grants::default();
                grants.add_statement(&json!({"Effect": "Deny", element: values}));
                grants
            };
            let narrow = deny(&["a"]);
            for wide in [deny(&["a", "b"]), deny(&["*"])] {
                assert!(narrow.denies_more_than(&wide), "{element}");
                assert!(!wide.denies_more_than(&narrow), "{element}");
            }
        }
    }
}
