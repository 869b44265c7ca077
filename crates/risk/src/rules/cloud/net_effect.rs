//! What all resources of a plan allow together, so that a permission or a firewall rule that only
//! moves to another resource is neither lost nor new.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::firewall::{self, Permit};
use super::iam_grants::Grants;
use crate::rules::Subject;
use crate::rules::pattern::{fold, is_present, to_text, values_at};

/// Types whose objects are told apart by a name that nothing else uses.
const NAMED_RULES: [&str; 4] = [
    "azurerm_network_security_rule",
    "azurerm_route",
    "google_compute_firewall",
    "google_compute_route",
];

/// Attributes of those types that have no effect on traffic, or that the provider fills in.
const DESCRIPTIVE: [&str; 7] = [
    "creation_timestamp",
    "description",
    "id",
    "name",
    "next_hop_network",
    "self_link",
    "timeouts",
];

/// The state on one side of a plan, as far as its changes show it.
#[derive(Default)]
pub(super) struct Side {
    /// By security group.
    permits: BTreeMap<String, Vec<Permit>>,
    /// By role, user or group.
    grants: BTreeMap<String, Grants>,
    named_rules: BTreeSet<String>,
}

/// The changed resources of a plan, before and after.
#[derive(Default)]
pub struct NetEffect {
    pub(super) before: Side,
    pub(super) after: Side,
}

impl NetEffect {
    /// Adds a changed resource.
    pub fn add(&mut self, type_name: &str, before: &Value, after: &Value) {
        self.before.add(type_name, before);
        self.after.add(type_name, after);
    }

    /// Whether the subject is deleted for good, and other resources allow all that it did.
    pub(super) fn supersedes(&self, subject: &Subject<'_>) -> bool {
        subject.after.is_null() && self.after.has_all_of(subject.type_name, subject.before)
    }

    /// Whether the subject is new, and other resources allowed all that it does.
    pub(super) fn precedes(&self, subject: &Subject<'_>) -> bool {
        subject.before.is_null()
            && has_known_holders(subject)
            && self.before.has_all_of(subject.type_name, subject.after)
    }
}

impl Side {
    fn add(&mut self, type_name: &str, resource: &Value) {
        if let Some(group) = security_group(type_name, resource) {
            let permits = firewall::permits(type_name, resource).unwrap_or_default();
            self.permits.entry(group).or_default().extend(permits);
        }
        if let Some(holder) = holder(type_name, resource) {
            self.grants.entry(holder).or_default().add_policies(resource);
        }
        self.named_rules.extend(named_rule(type_name, resource));
    }

    /// What the security group of a resource admits.
    pub(super) fn permits_beside(&self, type_name: &str, resource: &Value) -> &[Permit] {
        let permits = security_group(type_name, resource).and_then(|id| self.permits.get(&id));
        permits.map_or(&[], Vec::as_slice)
    }

    /// What the holder of an inline policy may do.
    pub(super) fn grants_beside(&self, type_name: &str, resource: &Value) -> Option<&Grants> {
        self.grants.get(&holder(type_name, resource)?)
    }

    fn has_all_of(&self, type_name: &str, resource: &Value) -> bool {
        if let Some(rule) = named_rule(type_name, resource) {
            return self.named_rules.contains(&rule);
        }
        if let Some(others) = self.grants_beside(type_name, resource) {
            return others.includes(&Grants::from_properties(resource));
        }
        // A group itself is more than its rules: other resources are attached to it.
        let own = firewall::permits(type_name, resource).filter(|_| !firewall::is_group(type_name));
        let others = self.permits_beside(type_name, resource);
        own.is_some_and(|own| !own.is_empty() && own.iter().all(|one| one.is_among(others)))
    }
}

/// Whether no role, user or group of a policy is known only after the apply.
pub(super) fn has_known_holders(subject: &Subject<'_>) -> bool {
    let is_holders = |name: String| matches!(name.as_str(), "Roles" | "Users" | "Groups");
    !subject.unknown.iter().any(|at| at.segments().any(is_holders))
}

fn security_group(type_name: &str, resource: &Value) -> Option<String> {
    let is_rule = fold(type_name).contains("securitygroup");
    let path = if firewall::is_group(type_name) { "id" } else { "securitygroupid|groupid" };
    is_rule.then(|| Some(to_text(values_at(resource, path).first()?).into_owned()))?
}

/// The one identity that an inline policy belongs to.
fn holder(type_name: &str, resource: &Value) -> Option<String> {
    let kinds: &[&str] = match type_name {
        "aws_iam_role_policy" | "AWS::IAM::RolePolicy" => &["role|rolename"],
        "aws_iam_user_policy" | "AWS::IAM::UserPolicy" => &["user|username"],
        "aws_iam_group_policy" | "AWS::IAM::GroupPolicy" => &["group|groupname"],
        "AWS::IAM::Policy" => &["roles", "users", "groups"],
        _ => return None,
    };
    let holders = kinds.iter().flat_map(|kind| {
        values_at(resource, kind).into_iter().map(move |name| format!("{kind} {name}"))
    });
    let [only] = <[String; 1]>::try_from(holders.collect::<Vec<_>>()).ok()?;
    Some(only)
}

/// What a named rule does, as text. Providers write an unset attribute in several ways.
fn named_rule(type_name: &str, resource: &Value) -> Option<String> {
    let attributes = resource.as_object().filter(|_| NAMED_RULES.contains(&type_name))?;
    let is_default = |name: &str, value: &Value| {
        !is_present(value) || *value == false || (name == "direction" && *value == "INGRESS")
    };
    let effective = attributes.iter().filter_map(|(name, value)| {
        if DESCRIPTIVE.contains(&name.as_str()) || is_default(name, value) {
            return None;
        }
        // The state has the address of a network where the configuration has its name.
        let text = to_text(value);
        let text = if name == "network" { text.rsplit('/').next()? } else { &text };
        Some(format!("{name}={text}"))
    });
    Some(format!("{type_name} {}", effective.collect::<Vec<_>>().join(" ")))
}
