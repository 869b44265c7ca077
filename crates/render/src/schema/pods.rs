//! Rules of the API server that the schemas do not state, and that a careless patch breaks: a
//! container needs an image, and some fields exclude each other.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::{list, text};
use serde_json::Value;

use super::Mismatch;

const NO_IMAGE: &str = "a container without an image";

/// The violations that a change adds to an object of a built-in kind.
pub fn introduced(before: &Value, after: &Value) -> Vec<Mismatch> {
    let known = violations(before);
    let is_new = |one: &Mismatch| !known.iter().any(|old| old.stable_key() == one.stable_key());
    violations(after).into_iter().filter(is_new).collect()
}

pub(super) fn violations(object: &Value) -> Vec<Mismatch> {
    let mut found = Vec::new();
    let mut report = |at: String, message: &str, hint: &str| {
        found.push(Mismatch {
            pointer: at.parse::<Pointer>().unwrap_or_default(),
            message: message.to_owned(),
            hint: hint.to_owned(),
            is_omission: message == NO_IMAGE,
        });
    };
    if !super::is_known(object) {
        return found;
    }
    let count = |value: &Value, names: &[&str]| {
        names.iter().filter(|name| value.get(name).is_some_and(|one| !one.is_null())).count()
    };
    let remove = "set the old one to null";
    if text(object, "/spec/strategy/type") == "Recreate"
        && object.pointer("/spec/strategy/rollingUpdate").is_some_and(Value::is_object)
    {
        report("/spec/strategy".to_owned(), "`Recreate` excludes `rollingUpdate`", remove);
    }
    if object.get("spec").is_some_and(|spec| count(spec, &["minAvailable", "maxUnavailable"]) > 1) {
        report("/spec".to_owned(), "`minAvailable` excludes `maxUnavailable`", remove);
    }
    let pods = ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];
    for all in pods.map(|pod| format!("{pod}/volumes")) {
        for (index, volume) in list(object, &all).iter().enumerate() {
            let fields = volume.as_object().into_iter().flatten();
            if fields.filter(|(name, one)| *name != "name" && one.is_object()).count() > 1 {
                report(format!("{all}/{index}"), "a volume has only one source", remove);
            }
        }
    }
    for all in pods
        .iter()
        .flat_map(|pod| ["containers", "initContainers"].map(|name| format!("{pod}/{name}")))
    {
        for (index, container) in list(object, &all).iter().enumerate() {
            if text(container, "/image").is_empty() {
                let hint = "give it one; in a proposal, `merge` replaces a list whole, so write `strategic` instead, which merges containers by name";
                report(format!("{all}/{index}"), NO_IMAGE, hint);
            }
            for probe in ["livenessProbe", "readinessProbe", "startupProbe"] {
                if container.get(probe).is_some_and(|one| {
                    one.is_object() && count(one, &["exec", "grpc", "httpGet", "tcpSocket"]) != 1
                }) {
                    report(
                        format!("{all}/{index}/{probe}"),
                        "a probe needs exactly one of exec, grpc, httpGet and tcpSocket",
                        remove,
                    );
                }
            }
            let has_two_sources = |one: &Value| {
                one.get("valueFrom")
                    .and_then(Value::as_object)
                    .is_some_and(|all| all.values().filter(|source| source.is_object()).count() > 1)
            };
            if list(container, "/env").iter().any(has_two_sources) {
                report(format!("{all}/{index}/env"), "`valueFrom` has only one source", remove);
            }
            for (position, variable) in list(container, "/env").iter().enumerate() {
                if !text(variable, "/value").is_empty() && count(variable, &["valueFrom"]) > 0 {
                    let at = format!("{all}/{index}/env/{position}");
                    report(at, "`value` excludes `valueFrom`", remove);
                }
            }
        }
    }
    found
}
