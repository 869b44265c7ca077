//! Parses the bodies of `apply` and `delete`. They must identify an object and cannot set anything
//! reserved for the server or the trusted configuration.

use countersign_core::document::ids::Pointer;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::{Action, DeleteBody, Propagation, ResourceRef};
use countersign_manifest::limits::{self, MAX_BODY_DEPTH};
use countersign_manifest::object::{self, ObjectError};
use serde_json::Value;

use super::document::{Member, Members};
use super::operation::OperationSubject;
use super::secret;
use super::source_text::{DocumentReporter, below};

/// Members of a resource.
pub(super) const RESOURCE_FIELDS: [&str; 4] = ["apiVersion", "kind", "namespace", "name"];
/// Members of a delete.
pub(super) const DELETE_FIELDS: [&str; 5] =
    ["apiVersion", "kind", "namespace", "name", "propagation"];

/// Why Kustomize's own files are refused.
pub(super) fn kustomization_problem() -> Problem {
    Problem::new("a Kustomization says how manifests are built and is not an object")
        .hint("give what it builds: `kustomize build DIR | countersign plan -f -`")
}

/// Reads the body of an `apply`: a whole object.
pub(super) fn parse_apply(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(Action, OperationSubject)> {
    if !value.is_object() {
        reporter.expected(at, &value, "an object");
        return None;
    }
    if object::is_kustomization(&value) {
        let Problem { message, hint, .. } = kustomization_problem();
        reporter.refuse(at, message, &hint);
        return None;
    }
    check_server_owned(&value, at, reporter);
    check_depth(&value, at, reporter);
    let named = match object::identity(&value) {
        Err(ObjectError::NoNamespace { .. }) if reporter.has_default_namespace() => {
            ResourceRef::from_object(&value).ok_or(ObjectError::Missing("metadata.name"))
        }
        named => named,
    };
    let resource = match named {
        Ok(resource) => resource,
        Err(error) => {
            report_identity_error(&error, at, true, reporter);
            return None;
        }
    };
    secret::check_body(&value, &resource, at, reporter);
    let about = OperationSubject::Object(resource.id());
    Some((Action::Apply(value), about))
}

/// Reports each field of an object that only the server writes.
pub(super) fn check_server_owned(value: &Value, at: &Pointer, reporter: &mut DocumentReporter<'_>) {
    for field in object::server_owned(value) {
        report_server_owned(&below(at, &field), &field, reporter);
    }
}

/// Reports a field that only the server writes.
pub(super) fn report_server_owned(
    at: &Pointer,
    field: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) {
    let (message, hint) = if field.as_str() == "/metadata/generateName" {
        ("`generateName` leaves the name to the server".to_owned(), "give `metadata.name`")
    } else {
        (format!("{field} is written by the server alone"), "leave it out")
    };
    reporter.refuse_member(at, message, hint);
}

/// Reports a value that is nested too deeply to fit in a plan.
pub(super) fn check_depth(value: &Value, at: &Pointer, reporter: &mut DocumentReporter<'_>) {
    if limits::depth(value) > MAX_BODY_DEPTH {
        let hint = "give the innermost values as one text, or leave them out";
        reporter.refuse(at, format!("nested deeper than {MAX_BODY_DEPTH} levels"), hint);
    }
}

/// Reports an invalid identity. Name and namespace are under `metadata` in an object, but at the
/// top level in a reference.
fn report_identity_error(
    error: &ObjectError,
    at: &Pointer,
    within_metadata: bool,
    reporter: &mut DocumentReporter<'_>,
) {
    let member = |name: &str| {
        let parts = name.split('.').filter(|part| within_metadata || *part != "metadata");
        parts.fold(at.clone(), |at, part| at.join(part))
    };
    let (place, hint) = match error {
        ObjectError::Missing(name) => (member(name), "every object needs this field"),
        ObjectError::Name { member: name, .. } => (member(name), "see `kubectl explain`"),
        ObjectError::NoNamespace { .. } => (
            member("metadata"),
            "write it, or set `namespace` of the directory's target in countersign.toml",
        ),
        ObjectError::Namespaced { .. } => (member("metadata.namespace"), "leave it out"),
        ObjectError::List(_) => (at.clone(), "make each item an operation of its own"),
        ObjectError::Items(_) => (member("items"), "no object has such a member; leave it out"),
        ObjectError::Spelling { .. } => (member("kind"), "write it as the API does"),
    };
    let mut message = error.to_string();
    if !within_metadata {
        message = message.replace("metadata.", "");
    }
    reporter.refuse(&place, message, hint);
}

/// Parses a reference to an object.
pub(super) fn parse_resource(
    members: &mut Members,
    reporter: &mut DocumentReporter<'_>,
) -> Option<ResourceRef> {
    let at = members.root();
    let [api_version, kind, name] =
        ["apiVersion", "kind", "name"].map(|name| members.require_text(name, reporter));
    let namespace = match members.text("namespace", reporter) {
        Member::Given(text) => Some(text),
        Member::Missing => Some(String::new()),
        Member::Invalid => None,
    };
    let (api_version, kind, name, namespace) = (api_version?, kind?, name?, namespace?);
    if kind.ends_with("List") {
        let hint = "name each object in an operation of its own";
        reporter.refuse(&at, format!("{kind} is a list, not an object"), hint);
        return None;
    }
    let named = ResourceRef { api_version, kind, namespace, name };
    if object::is_kustomization(&serde_json::json!({"apiVersion": named.api_version})) {
        let Problem { message, hint, .. } = kustomization_problem();
        reporter.refuse(&at, message, &hint);
        return None;
    }
    match object::check(named.clone()) {
        Ok(resource) => Some(resource),
        Err(ObjectError::NoNamespace { .. }) if reporter.has_default_namespace() => Some(named),
        Err(error) => {
            report_identity_error(&error, &at, false, reporter);
            None
        }
    }
}

/// Reads the body of a `delete`: the name of an object.
pub(super) fn parse_delete(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(Action, OperationSubject)> {
    let mut members = Members::open(value, at, &DELETE_FIELDS, reporter)?;
    let place = members.at("propagation");
    let propagation = match members.text("propagation", reporter) {
        Member::Missing => Some(Propagation::Background),
        Member::Invalid => None,
        Member::Given(text) => match text.as_str() {
            "Background" => Some(Propagation::Background),
            "Foreground" => Some(Propagation::Foreground),
            "Orphan" => Some(Propagation::Orphan),
            _ => {
                let hint = "write Background, Foreground or Orphan";
                reporter.refuse(&place, format!("{text:?} is not a propagation policy"), hint);
                None
            }
        },
    };
    let resource = parse_resource(&mut members, reporter)?;
    let about = OperationSubject::Object(resource.id());
    Some((Action::Delete(DeleteBody { resource, propagation: propagation? }), about))
}
