//! Finds what is probably a mistake in an object, although no schema that is known here refuses it.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::{list, text};
use serde_json::Value;

use super::{Mismatch, builtin, is_known, is_placeholder, without_known};

/// The rules that a role gains, and that match no request. The API server stores any text there.
pub(crate) fn idle_rules(before: &Value, after: &Value) -> Vec<Mismatch> {
    without_known(groups_with_version(after), &groups_with_version(before))
}

fn groups_with_version(role: &Value) -> Vec<Mismatch> {
    let mut found = Vec::new();
    if text(role, "/apiVersion") != "rbac.authorization.k8s.io/v1" {
        return found;
    }
    for (index, rule) in list(role, "/rules").iter().enumerate() {
        let groups = list(rule, "/apiGroups");
        for written in groups.iter().filter_map(Value::as_str).filter(|name| !is_placeholder(name))
        {
            let meant = match written.split_once('/') {
                Some((group, _)) => group,
                None if written == "v1" => "",
                None => continue,
            };
            if groups.iter().all(|other| other != meant) {
                let at =
                    Pointer::default().join("rules").join(&index.to_string()).join("apiGroups");
                let message = format!("{written} is no API group");
                found.push(Mismatch::new(
                    at,
                    message,
                    format!("write \"{meant}\", without a version"),
                ));
            }
        }
    }
    found
}

/// Doubts the `apiVersion` of an object whose definition was not found. `versions` are those of other
/// objects.
pub(crate) fn doubtful_version<'v>(
    object: &Value,
    mut versions: impl Iterator<Item = &'v str>,
) -> Option<Mismatch> {
    let (written, kind) = (text(object, "/apiVersion"), text(object, "/kind"));
    // A group without a dot cannot be a custom one, so that is an error.
    if is_known(object) || is_placeholder(written) || !written.contains('.') {
        return None;
    }
    let meant = if has_core_shape(object) {
        "v1"
    } else if written.ends_with("alpha") || written.ends_with("beta") {
        versions.find(|other| *other != written && other.starts_with(written))?
    } else {
        return None;
    };
    let message = format!("{written} is not known to have a kind {kind}");
    let hint = format!("did you mean `{meant}`?");
    Some(Mismatch::new(Pointer::default().join("apiVersion"), message, hint))
}

/// Operators reuse the names of core kinds, but their objects have a `spec`.
fn has_core_shape(object: &Value) -> bool {
    object.get("spec").is_none()
        && builtin::schema("v1", text(object, "/kind"))
            .is_some_and(|schema| schema.mismatches(object).is_empty())
}
