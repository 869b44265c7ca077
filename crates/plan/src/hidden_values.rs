//! Assesses what masks keep the other rules from seeing.
//!
//! Risk is derived from the plan, where a hidden value is only a digest. If such a value changes in
//! a field that decides risk, the assessment is uncertain and gets the flag that the worst value
//! would have. So no denial is avoided by marking a value as sensitive.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Class, Flag};
use countersign_manifest::document::root_module::OUTPUT;
use countersign_manifest::mask;
use countersign_risk::objects::assessment::{Assessment, ChangeView, HIDDEN_RULE, Reason};
use serde_json::Value;

/// What a field decides.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Decides {
    Permissions,
    HostAccess,
    Exposure,
    Protection,
    Retention,
    WhatRuns,
}

/// How the names of such fields end, in lower case and without separators.
#[rustfmt::skip]
const FIELDS: [(Decides, &[&str]); 6] = [
    (Decides::Permissions, &[
        "policy", "policies", "policyarn", "policyarns", "policydocument", "policytext", "statement",
        "principal", "roleref", "verbs", "apigroups", "subjects",
    ]),
    (Decides::HostAccess, &["privileged", "hostpath", "securitycontext"]),
    (Decides::Exposure, &[
        "acl", "accesscontrol", "cidrblocks", "cidrip", "cidripv4", "cidripv6", "ingress",
        "publiclyaccessible", "sourceranges", "authtype", "authorizationtype",
    ]),
    (Decides::Protection, &[
        "protection", "protectionenabled", "forcedestroy", "skipfinalsnapshot", "versioning",
        "versioningconfiguration", "pointintimerecovery", "permissionsboundary", "blockpublicacls",
    ]),
    (Decides::Retention, &["retentionperiod", "retentionindays", "expiration", "expirationindays"]),
    (Decides::WhatRuns, &[
        "image", "imageid", "imageuri", "ami", "command", "commands", "args", "entrypoint", "script",
        "userdata", "userdatabase64", "zipfile", "buildspec", "containerdefinitions", "replicas",
        "desiredcount", "desiredcapacity", "engineversion",
    ]),
];

/// Below these, users choose the names, which then decide nothing.
const FREE_FORM: [&str; 11] = [
    "annotations",
    "data",
    "env",
    "environment",
    "labels",
    "outputs",
    "parameters",
    "stringdata",
    "tags",
    "tagsall",
    "variables",
];

/// Adds what the hidden values of a change may do to its assessment.
pub(super) fn assess(change: &ChangeView<'_>, assessment: &mut Assessment) {
    if change.actions.is_empty() || change.resource.kind == OUTPUT || !mask::occurs_in(change.after)
    {
        return;
    }
    let before: BTreeSet<_> =
        hidden_values(change.before).into_iter().map(|one| (one.keys, one.text)).collect();
    for Hidden { at, keys, text } in hidden_values(change.after) {
        let Some(decides) = what_it_decides(&keys) else { continue };
        let blinds = decides == Decides::Permissions && !only_narrows(&keys, &text);
        // An unchanged hidden action matters as soon as the rest of its policy changes.
        if before.contains(&(keys, text)) && !(blinds && change.differs(policy_of(&at).as_str())) {
            continue;
        }
        let (flag, says) = match decides {
            Decides::Permissions if blinds => {
                (Some(Flag::Escalation), "a hidden value decides what it permits")
            }
            Decides::Permissions => (None, "a hidden value decides where its permissions apply"),
            Decides::HostAccess => {
                (Some(Flag::Host), "a hidden value decides its access to the host")
            }
            Decides::Exposure => (Some(Flag::Exposure), "a hidden value decides who can reach it"),
            Decides::Protection | Decides::Retention if change.before.is_null() => continue,
            Decides::Protection => {
                (Some(Flag::GuardRemoved), "a hidden value decides its protection")
            }
            Decides::Retention => {
                assessment.class = Class::DataLoss;
                (None, "a hidden value decides how long it keeps data")
            }
            Decides::WhatRuns => (None, "a hidden value decides what it runs"),
        };
        assessment.flags.extend(flag);
        assessment.mark_uncertain();
        if !assessment.reasons.iter().any(|reason| reason.says == says) {
            let (rule, says) = (HIDDEN_RULE.to_owned(), says.to_owned());
            let Assessment { class, certainty, .. } = *assessment;
            let place = assessment.reasons.iter().take_while(|one| one.class >= class).count();
            assessment.reasons.insert(place, Reason { rule, class, certainty, path: at, says });
        }
    }
}

/// A string that is or contains a mask.
struct Hidden {
    /// Its field.
    at: Pointer,
    /// The normalized keys that lead to it, innermost first, also through JSON in a string.
    keys: Vec<String>,
    text: String,
}

fn hidden_values(object: &Value) -> Vec<Hidden> {
    let mut found = Vec::new();
    mask::for_each(object, &mut |at, outer, text| {
        let hidden = |inner: &[&str], text: &str| Hidden {
            at: at.clone(),
            keys: outer.iter().chain(inner).rev().map(|key| normalize(key)).collect(),
            text: text.to_owned(),
        };
        let mut located = 0;
        mask::for_each(&serde_json::from_str(text).unwrap_or_default(), &mut |_, inner, text| {
            located += mask::find(text).count();
            found.push(hidden(inner, text));
        });
        // It is no JSON, or a key is hidden.
        if located < mask::find(text).count() {
            found.push(hidden(&[], text));
        }
    });
    found
}

fn normalize(key: &str) -> String {
    key.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

fn field_decides(key: &str) -> Option<Decides> {
    let found = FIELDS.iter().find(|(_, ends)| ends.iter().any(|end| key.ends_with(end)));
    found.map(|(decides, _)| *decides)
}

fn what_it_decides(keys: &[String]) -> Option<Decides> {
    let decides = || keys.iter().filter_map(|key| field_decides(key));
    match keys.iter().any(|key| FREE_FORM.contains(&key.as_str())) {
        true => None,
        // The whole resource is hidden.
        false if keys.is_empty() => Some(Decides::Permissions),
        // The values of a chart have `ingress.auth.password`.
        false if keys.iter().any(|key| key == "values") => field_decides(keys.first()?),
        false => decides().next(),
    }
}

/// The outermost field above a pointer that decides permissions; for a role or binding, the object.
fn policy_of(at: &Pointer) -> Pointer {
    let mut above = Pointer::default();
    for segment in at.segments() {
        above = above.join(&segment);
        if normalize(&segment).contains("polic") {
            return above;
        }
    }
    Pointer::default()
}

/// Whether a hidden value in a policy can only name one account, resource or shared secret.
fn only_narrows(keys: &[String], text: &str) -> bool {
    let within = |wanted: &str| keys.iter().any(|key| key == wanted);
    let labels = ["sid", "name", "policyname", "stsexternalid", "awsreferer", "awsuseragent"];
    // Policies of AWS have `aws` as their account, which is too short to be searched for.
    let is_own_policy = text
        .strip_prefix("arn:aws:iam::")
        .is_some_and(|rest| !rest.starts_with('a') && rest.contains(":policy/"));
    let is_part =
        !mask::is_mask(text) && (within("resource") || within("principal") || within("condition"));
    is_part || is_own_policy || labels.into_iter().any(within)
}
