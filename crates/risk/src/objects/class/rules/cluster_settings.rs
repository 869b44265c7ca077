//! Reads the text of the few ConfigMaps that decide who gets in and how names resolve. Settings
//! that are one value are in `risk/kubernetes.risk.toml`.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Flag;
use countersign_manifest::{Limits, read};
use serde_json::Value;

use crate::objects::class::aliases::{OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::field_diff::ChangedField;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{strings, text};
use crate::rules::quote;

pub(super) fn check(context: &RuleContext<'_>, out: &mut Findings) {
    for field in context.changed() {
        let [member, key] = field.segments.as_slice() else { continue };
        if member != "data" {
            continue;
        }
        let [old, new] = [field.before, field.after]
            .map(|side| side.and_then(Value::as_str).unwrap_or_default());
        match (context.case.id.name.as_str(), key.as_str()) {
            ("aws-auth", "mapRoles" | "mapUsers") => check_identity_map(field, old, new, out),
            ("argocd-rbac-cm", key) if key.ends_with(".csv") => {
                check_argo_policy(field, old, new, out)
            }
            (_, "Corefile") => super::corefile::check(&field.pointer, old, new, out),
            (_, key) => check_syntax(field, key, old, new, out),
        }
    }
}

/// Whether an update of `aws-auth` changes only its lists of identities, and adds nothing to them.
pub(super) fn admits_nobody_new(context: &RuleContext<'_>) -> bool {
    let entries = |side: Option<&Value>| -> Option<Vec<Value>> {
        let map = parse_yaml(side.map_or(Some(""), Value::as_str)?)?;
        if map.is_null() { Some(Vec::new()) } else { map.as_array().cloned() }
    };
    let adds_nothing = |field: &ChangedField<'_>| {
        let is_list = matches!(field.pointer.as_str(), "/data/mapRoles" | "/data/mapUsers");
        let (Some(old), Some(new)) = (entries(field.before), entries(field.after)) else {
            return false;
        };
        // Of two entries for one identity only one counts, so their order may decide.
        let identities: BTreeSet<String> = old.iter().map(identity).collect();
        is_list && identities.len() == old.len() && new.iter().all(|entry| old.contains(entry))
    };
    context.verb == ChangeKind::Update && context.changed().iter().all(adds_nothing)
}

fn identity(entry: &Value) -> String {
    [text(entry, "/rolearn"), text(entry, "/userarn")].concat()
}

fn parse_yaml(text: &str) -> Option<Value> {
    let documents = read::documents(text, &Limits::default()).ok()?;
    Some(documents.into_iter().next().map_or(Value::Null, |document| document.value))
}

/// A file that could be parsed, and no longer can, stops the program that reads it.
fn check_syntax(field: &ChangedField<'_>, key: &str, old: &str, new: &str, out: &mut Findings) {
    let (format, is_valid): (_, fn(&str) -> bool) = match key.rsplit_once('.') {
        Some((_, "json")) => ("JSON", |text| serde_json::from_str::<Value>(text).is_ok()),
        Some((_, "yaml" | "yml")) => ("YAML", |text| parse_yaml(text).is_some()),
        _ => return,
    };
    // Templates and masks stand for text that we do not have.
    let is_literal = !new.contains("{{")
        && !new.contains("${")
        && countersign_manifest::mask::find(new).next().is_none();
    if !old.is_empty() && !new.is_empty() && is_literal && !is_valid(new) && is_valid(old) {
        let says = format!("{} is no longer valid {format}", quote::name(key));
        out.add_at(&field.pointer, OUTAGE, POSSIBLE, "config.syntax", says);
    }
}

/// Source: Amazon EKS User Guide, "Grant IAM users access to Kubernetes with a ConfigMap".
fn check_identity_map(field: &ChangedField<'_>, old: &str, new: &str, out: &mut Findings) {
    const RULE: &str = "config.aws-auth";
    let memberships = |text_of_map: &str| -> Option<BTreeSet<(String, String)>> {
        let map = parse_yaml(text_of_map)?;
        let entries = if map.is_null() { &[] } else { map.as_array()?.as_slice() };
        let mut found = BTreeSet::new();
        for entry in entries {
            let arn = identity(entry);
            let groups = strings(entry, "/groups").chain([""]);
            found.extend(groups.map(|group| (arn.clone(), group.to_owned())));
        }
        Some(found)
    };
    let Some(before) = memberships(old) else { return };
    let Some(after) = memberships(new) else {
        return out.add_at(
            &field.pointer,
            OUTAGE,
            POSSIBLE,
            RULE,
            "is no longer a YAML list, which locks nodes and people out",
        );
    };
    let short = |arn: &str| quote::name(arn.rsplit(':').next().unwrap_or(arn)).to_owned();
    if let Some((arn, group)) = before.difference(&after).next() {
        let says = match group.as_str() {
            "" => format!("{} can no longer enter the cluster", short(arn)),
            group => format!("{} leaves the group {}", short(arn), quote::name(group)),
        };
        out.add_at(&field.pointer, OUTAGE, POSSIBLE, RULE, says);
    }
    if let Some((arn, _)) = after.difference(&before).find(|(_, group)| group == "system:masters") {
        out.flag(
            Flag::Escalation,
            RULE,
            format!("makes {} an administrator of the cluster", short(arn)),
        );
    }
    out.mark_examined(field.pointer.clone());
}

/// Source: Argo CD documentation, "RBAC Configuration".
fn check_argo_policy(field: &ChangedField<'_>, old: &str, new: &str, out: &mut Findings) {
    const RULE: &str = "config.argocd-rbac";
    fn lines(policy: &str) -> BTreeSet<Vec<&str>> {
        let lines =
            policy.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        lines.map(|line| line.split(',').map(str::trim).collect()).collect()
    }
    let (before, after) = (lines(old), lines(new));
    for line in after.difference(&before) {
        match line.as_slice() {
            ["g", subject, "role:admin"] | ["p", subject, "*", "*", "*" | "*/*", "allow"] => {
                out.flag(
                    Flag::Escalation,
                    RULE,
                    format!("makes {} an administrator of Argo CD", quote::name(subject)),
                );
            }
            [.., "deny"] => {}
            _ => out.flag(Flag::Privilege, RULE, "allows more in Argo CD"),
        }
    }
    if before.difference(&after).any(|line| line.last() == Some(&"deny")) {
        out.loosens(RULE, "no longer denies what it denied in Argo CD");
    }
    out.mark_examined(field.pointer.clone());
}
