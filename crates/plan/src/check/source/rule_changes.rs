//! Says in plain words what a change of the rules does. The sentences quote only labels, numbers and
//! plain keys, because a review prints them as its own words.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_core::trust::root::{Requirement, TrustRoot};
use countersign_manifest::document::effect::{Class, FileChange};
use countersign_manifest::kustomization::{first_document, split};
use serde_json::Value;

/// At least one sentence about the file at `path`. `file` has its texts, if they can be shown.
pub(super) fn describe(path: &str, file: Option<&FileChange>) -> Vec<String> {
    let before = file.and_then(|file| file.before.as_deref()).unwrap_or_default();
    let after = file.and_then(|file| file.after.as_deref()).unwrap_or_default();
    let name = split(path).1;
    let (found, otherwise) = match name {
        ".gitattributes" => (None, "changes how Git checks files out and shows their changes"),
        _ if path.starts_with('.') || path == "ci/countersign" => {
            (None, "changes the pipeline, which can skip the check or use its keys")
        }
        "trust.json" => (trust(before, after), "changes the trust root"),
        "countersign.toml" => {
            (configuration(before, after), "changes the text of the configuration")
        }
        _ if name.ends_with("_test.rego") => (None, "changes a test of the policies"),
        _ if file.is_some_and(|file| file.after.is_none()) => {
            (None, "removes a policy or its data: what it denied may pass")
        }
        _ if name.ends_with(".rego") => (None, "changes what the policies deny or require"),
        _ => (settings(before, after), "changes data that the policies read"),
    };
    found.filter(|found| !found.is_empty()).unwrap_or_else(|| vec![otherwise.to_owned()])
}

fn trust(before: &str, after: &str) -> Option<Vec<String>> {
    let (old, new) =
        (TrustRoot::parse(before.as_bytes()).ok()?, TrustRoot::parse(after.as_bytes()).ok()?);
    let mut found = Vec::new();
    for environment in old.environments().chain(new.environments()).collect::<BTreeSet<_>>() {
        quorum(environment, &old, &new, &mut found);
        match (old.emergency_rule(environment), new.emergency_rule(environment)) {
            (was, is) if was == is => {}
            (_, Some(is)) => found.push(format!(
                "lets one {} approve alone in an emergency in {environment}, with a review within {} hours",
                is.role, is.review_hours
            )),
            (_, None) => found.push(format!("allows no more emergencies in {environment}")),
        }
    }
    for is in new.principals() {
        let (name, roles) =
            (is.id(), is.roles().map(Label::as_str).collect::<Vec<_>>().join(" and "));
        let Some(was) = old.principal(name) else {
            found.push(format!("adds {name} as {roles}"));
            continue;
        };
        if !was.roles().eq(is.roles()) {
            found.push(format!("changes the roles of {name} to {roles}"));
        }
        if was.kind() != is.kind() {
            found.push(format!("makes {} responsible for {name}", is.person()));
        }
        let (had, has) = (old.keys_of(name), new.keys_of(name));
        found.extend(
            has.iter()
                .filter(|key| !had.contains(key))
                .map(|key| format!("lets key {} sign as {name}", key.fingerprint())),
        );
        found.extend(
            had.iter()
                .filter(|key| !has.contains(key))
                .map(|key| format!("stops key {} from signing as {name}", key.fingerprint())),
        );
    }
    found.extend(
        old.principals()
            .filter(|was| new.principal(was.id()).is_none())
            .map(|was| format!("removes {}", was.id())),
    );
    found.extend(
        old.revoked_approvals()
            .filter(|id| !new.is_revoked_approval(id))
            .map(|id| format!("makes the revoked approval {id} valid again")),
    );
    found.extend(
        new.revoked_approvals()
            .filter(|id| !old.is_revoked_approval(id))
            .map(|id| format!("revokes approval {id}")),
    );
    let (was, is) = (old.approval_max_hours(), new.approval_max_hours());
    if was != is {
        found.push(format!("lets approvals last {is} hours instead of {was}"));
    }
    if old.expires_at() != new.expires_at() {
        found.push(format!("makes trust.json valid until {}", new.expires_at()));
    }
    Some(found)
}

fn quorum(environment: &Label, old: &TrustRoot, new: &TrustRoot, found: &mut Vec<String>) {
    let people = |side: &Option<Requirement>| match side {
        None => "no quorum".to_owned(),
        Some(side) => side
            .demands
            .iter()
            .map(|one| format!("{} × {}", one.count, one.role))
            .collect::<Vec<_>>()
            .join(" and "),
    };
    let allows_authors =
        |side: &Option<Requirement>| side.as_ref().is_some_and(|side| side.requester_may_approve);
    for class in Class::ALL {
        let (was, is) = (old.requirement(environment, class), new.requirement(environment, class));
        if was.iter().chain(&is).all(|side| side.from_class != class) {
            continue;
        }
        let from =
            if class == Class::None { String::new() } else { format!(", from class {class}") };
        match (allows_authors(&was), allows_authors(&is)) {
            (false, true) => {
                found.push(format!("lets authors approve their own plans in {environment}{from}"))
            }
            (true, false) => found.push(format!(
                "stops authors from approving their own plans in {environment}{from}"
            )),
            _ => {}
        }
        let (was, is) = (people(&was), people(&is));
        if was != is {
            found.push(format!("sets {is} instead of {was} in {environment}{from}"));
        }
    }
}

fn configuration(before: &str, after: &str) -> Option<Vec<String>> {
    let (old, new): (Value, Value) = (toml::from_str(before).ok()?, toml::from_str(after).ok()?);
    let sentence = |(keys, was, is): ChangedKey<'_>| match keys.as_slice() {
        ["approve-rule-changes" | "edition"] if guards_rules(&old) && !guards_rules(&new) => {
            "lets rules change without approval".to_owned()
        }
        ["acceptable-denials"] => "changes which denials approvers can accept".to_owned(),
        ["environments", environment, "acceptable-denials"] => {
            format!("changes which denials approvers can accept in {environment}")
        }
        ["policy", "builtin"] if is == false => "switches the built-in policies off".to_owned(),
        ["policy", "bundles"] => "changes which policies apply".to_owned(),
        ["requests", "exempt" | "exempt-class-none"] => {
            "changes which edits need no plan".to_owned()
        }
        ["requests", "logins", person] => {
            format!("changes the login by which {person} is known as an author")
        }
        [.., "ledger", _] => {
            "changes the ledger: in another one, used approvals count again".to_owned()
        }
        ["environments", environment, "targets", target] if is.is_null() => {
            format!("stops checking target {environment}/{target}")
        }
        ["environments", environment, "targets", target] => {
            format!("adds target {environment}/{target}")
        }
        _ => key_sentence((keys, was, is)),
    };
    Some(changed_keys(Vec::new(), &old, &new).into_iter().map(sentence).collect())
}

/// Whether a configuration has `approve-rule-changes`, by that key or by its edition.
fn guards_rules(config: &Value) -> bool {
    let by_edition = config.get("edition").and_then(Value::as_u64) > Some(1);
    config.get("approve-rule-changes").and_then(Value::as_bool).unwrap_or(by_edition)
}

fn settings(before: &str, after: &str) -> Option<Vec<String>> {
    let read = |text: &str| first_document(text.as_bytes()).ok().map(Option::unwrap_or_default);
    let (old, new) = (read(before)?, read(after)?);
    let changed = changed_keys(Vec::new(), &old, &new).into_iter();
    Some(changed.filter(|(keys, ..)| keys.first() == Some(&"settings")).map(key_sentence).collect())
}

/// The keys that lead to a value, and its two sides.
type ChangedKey<'v> = (Vec<&'v str>, &'v Value, &'v Value);

fn key_sentence((keys, was, is): ChangedKey<'_>) -> String {
    let key = keys.join(".");
    match (was, is) {
        (_, Value::Null) => format!("removes {key}"),
        (_, Value::Number(_) | Value::Bool(_)) => format!("sets {key} to {is}"),
        (Value::Null, _) => format!("sets {key}"),
        _ => format!("changes {key}"),
    }
}

/// The changed values of two tables. A target that comes or goes is one value.
fn changed_keys<'v>(at: Vec<&'v str>, old: &'v Value, new: &'v Value) -> Vec<ChangedKey<'v>> {
    let keys: BTreeSet<&String> = [old, new]
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(|table| table.keys())
        .collect();
    let is_plain = |key: &&String| {
        key.len() < 64 && key.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    let is_target =
        matches!(at.as_slice(), [_, _, "targets", _]) && (old.is_null() || new.is_null());
    if old == new {
        return Vec::new();
    }
    if keys.is_empty() || is_target || !keys.iter().all(is_plain) {
        return vec![(at, old, new)];
    }
    let inner = |key: &'v String| {
        let side = |value: &'v Value| value.get(key).unwrap_or(&Value::Null);
        changed_keys([at.as_slice(), &[key]].concat(), side(old), side(new))
    };
    keys.into_iter().flat_map(inner).collect()
}
