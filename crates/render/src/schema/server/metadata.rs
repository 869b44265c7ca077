//! The syntax of names, labels and annotations. Source: k8s.io/apimachinery, `pkg/util/validation`.

use countersign_manifest::document::json::members;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::names::{
    LABEL_RULE, is_label, is_label_value, is_subdomain, validate_object_name,
};

use super::{Check, to_pointer};
use crate::schema::hints::describe_value;
use crate::schema::{Mismatch, is_placeholder};

pub(super) const PORT_NAME_RULE: &str =
    "the name of a port has up to 15 of a-z, 0-9 and -, with at least one letter";
const KEY_RULE: &str =
    "a key is an optional domain and `/`, then up to 63 letters, digits, `-`, `_` and `.`";
const VALUE_RULE: &str =
    "a label has up to 63 letters, digits, `-`, `_` and `.`, with a letter or digit at either end";

/// The controller appends 11 characters to name each Job.
const MAX_CRON_JOB_NAME: usize = 52;

pub(super) fn check_object(check: &mut Check<'_>) {
    let Some(resource) = ResourceRef::from_object(check.object) else { return };
    let (group, kind) = (resource.group(), resource.kind.as_str());
    let name = "/metadata/name";
    match (group, kind, validate_object_name(group, kind, &resource.name)) {
        (.., Err(rule)) => check.syntax(name, |_| false, &format!("a name has {rule}")),
        ("", "Service", _) | ("apps", "StatefulSet", _) => check_label_name(check, name),
        ("batch", "CronJob", _) => {
            let rule = format!("the name of a CronJob has at most {MAX_CRON_JOB_NAME} characters");
            check.syntax(name, |name| name.len() <= MAX_CRON_JOB_NAME, &rule);
        }
        _ => {}
    }
    check_label_name(check, "/metadata/namespace");
    check_labels_and_annotations(check, "/metadata");
}

/// Checks a name that must be usable as a part of a host name.
pub(super) fn check_label_name(check: &mut Check<'_>, path: &str) {
    check.syntax(path, is_label, &format!("this name has {LABEL_RULE}"));
}

pub(super) fn check_labels_and_annotations(check: &mut Check<'_>, metadata: &str) {
    check_labels(check, &format!("{metadata}/labels"));
    let annotations = format!("{metadata}/annotations");
    for (key, _) in members(check.object, &annotations) {
        if !is_key(&key.to_lowercase()) && !is_placeholder(key) {
            let pointer = to_pointer(&annotations).join(key);
            check.found.push(Mismatch::new(pointer, "is no valid key", KEY_RULE));
        }
    }
}

pub(super) fn check_labels(check: &mut Check<'_>, path: &str) {
    for (key, value) in members(check.object, path) {
        let pointer = to_pointer(path).join(key);
        let written = value.as_str().unwrap_or_default();
        if !is_key(key) && !is_placeholder(key) {
            check.found.push(Mismatch::new(pointer, "is no valid key", KEY_RULE));
        } else if !written.is_empty() && !is_label_value(written) && !is_placeholder(written) {
            let message = format!("{} is not valid", describe_value(value));
            check.found.push(Mismatch::new(pointer, message, VALUE_RULE));
        }
    }
}

pub(super) fn is_port_name(name: &str) -> bool {
    name.len() <= 15
        && is_label(name)
        && !name.contains("--")
        && name.contains(|c: char| c.is_ascii_lowercase())
}

fn is_key(key: &str) -> bool {
    match key.split_once('/') {
        Some((domain, name)) => is_subdomain(domain) && is_label_value(name),
        None => is_label_value(key),
    }
}
