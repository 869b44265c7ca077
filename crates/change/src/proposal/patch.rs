//! Parses the body of `patch`: a merge patch (RFC 7396), a strategic merge patch or a JSON patch
//! (RFC 6902). None may set server-managed fields or contain a secret value.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::{Action, Patch, PatchBody, ResourceRef};
use countersign_manifest::nearest::nearest;
use countersign_manifest::object;
use serde_json::Value;

use super::document::Members;
use super::operation::OperationSubject;
use super::source_text::DocumentReporter;
use super::{object_body, secret};

/// Members of a patch.
pub(super) const PATCH_FIELDS: [&str; 4] = ["resource", "merge", "strategic", "operations"];
/// Operations of RFC 6902, 4.
const OPS: [&str; 6] = ["add", "remove", "replace", "move", "copy", "test"];

/// Reads the body of a `patch`.
pub(super) fn parse_patch(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(Action, OperationSubject)> {
    let mut members = Members::open(value, at, &PATCH_FIELDS, reporter)?;
    let named = members.require("resource", reporter).and_then(|(value, at)| {
        let mut members = Members::open(value, &at, &object_body::RESOURCE_FIELDS, reporter)?;
        object_body::parse_resource(&mut members, reporter)
    });
    if members.has("strategic") && (members.has("merge") || members.has("operations")) {
        reporter.refuse_member(
            &members.at("strategic"),
            "`strategic` beside another patch",
            "keep one of them",
        );
    }
    let merge = members.take("merge").or_else(|| members.take("strategic"));
    let patch = match (merge, members.take("operations")) {
        (Some((value, at)), None) => parse_merge_patch(value, &at, named.as_ref(), reporter),
        (None, Some((value, at))) => parse_json_patch(value, &at, named.as_ref(), reporter),
        (Some(_), Some((_, at))) => {
            reporter.refuse_member(&at, "both `merge` and `operations`", "keep one of them");
            None
        }
        (None, None) => {
            reporter.refuse(
                at,
                "neither `merge` nor `operations` nor `strategic`",
                "specify what to change",
            );
            None
        }
    };
    let (resource, patch) = (named?, patch?);
    let about = OperationSubject::Object(resource.id());
    Some((Action::Patch(PatchBody { resource, patch }), about))
}

fn parse_merge_patch(
    value: Value,
    at: &Pointer,
    resource: Option<&ResourceRef>,
    reporter: &mut DocumentReporter<'_>,
) -> Option<Patch> {
    if !value.is_object() {
        reporter.expected(at, &value, "a map");
        return None;
    }
    object_body::check_server_owned(&value, at, reporter);
    if let Value::Object(members) = &value {
        for name in members.keys().filter(|name| object::is_items(name)) {
            report_items_field(&at.join(name), reporter);
        }
    }
    object_body::check_depth(&value, at, reporter);
    match resource {
        Some(resource) => secret::check_body(&value, resource, at, reporter),
        None => secret::reject_references(&value, at, reporter),
    }
    Some(Patch::Merge(value))
}

fn parse_json_patch(
    value: Value,
    at: &Pointer,
    resource: Option<&ResourceRef>,
    reporter: &mut DocumentReporter<'_>,
) -> Option<Patch> {
    let Value::Array(items) = &value else {
        reporter.expected(at, &value, "a list");
        return None;
    };
    if items.is_empty() {
        reporter.refuse(at, "no operations", "specify what to change");
    }
    let secret = resource.is_some_and(ResourceRef::is_secret);
    let mut good = true;
    for (index, item) in items.iter().enumerate() {
        good &= check_operation(item, &at.join(&index.to_string()), secret, reporter).is_some();
    }
    object_body::check_depth(&value, at, reporter);
    good.then_some(Patch::Operations(value))
}

/// Checks one RFC 6902 operation; `None` if it is malformed.
fn check_operation(
    item: &Value,
    at: &Pointer,
    secret: bool,
    reporter: &mut DocumentReporter<'_>,
) -> Option<()> {
    let op = item.get("op").and_then(Value::as_str).unwrap_or_default();
    let known: &[&str] = match op {
        "add" | "replace" | "test" => &["op", "path", "value"],
        "remove" => &["op", "path"],
        "move" | "copy" => &["op", "from", "path"],
        _ => {
            let hint = match nearest(op, OPS.into_iter()) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("one of {}", OPS.join(", ")),
            };
            reporter.refuse(&at.join("op"), format!("{op:?} is not an RFC 6902 operation"), &hint);
            return None;
        }
    };
    let mut members = Members::open(item.clone(), at, known, reporter)?;
    let path = parse_pointer(&mut members, "path", reporter)?;
    let place = members.at("path");
    if path.as_str().is_empty() && op != "test" {
        let hint = "`apply` takes a whole object";
        reporter.refuse(&place, "a patch of the whole object", hint);
    }
    let from = if known.contains(&"from") {
        Some(parse_pointer(&mut members, "from", reporter)?)
    } else {
        None
    };
    let value =
        if known.contains(&"value") { Some(members.require("value", reporter)?) } else { None };
    if op != "test" {
        if path.segments().next().is_some_and(|first| object::is_items(&first)) {
            report_items_field(&place, reporter);
        }
        check_server_owned(
            &path,
            value.as_ref().map(|(value, _)| value),
            from.is_some(),
            &place,
            reporter,
        );
    }
    if secret {
        check_secret_operation(op, &path, from.as_ref(), value.as_ref(), &place, reporter);
    } else if let Some((value, at)) = &value {
        secret::reject_references(value, at, reporter);
    }
    Some(())
}

/// Reports a patch that would make its object look like a list.
fn report_items_field(at: &Pointer, reporter: &mut DocumentReporter<'_>) {
    let message = "a top-level `items` makes tools treat the object as a list";
    reporter.refuse_member(at, message, "no object has such a member; leave it out");
}

fn parse_pointer(
    members: &mut Members,
    name: &str,
    reporter: &mut DocumentReporter<'_>,
) -> Option<Pointer> {
    let parsed = members.require_text(name, reporter)?.parse::<Pointer>();
    if let Err(error) = &parsed {
        reporter.refuse(&members.at(name), error.to_string(), "write it as `/spec/replicas`");
    }
    parsed.ok()
}

/// Reports server-managed fields that an operation would write.
fn check_server_owned(
    path: &Pointer,
    value: Option<&Value>,
    whole: bool,
    place: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) {
    for text in object::SERVER_OWNED {
        let Ok(owned) = text.parse::<Pointer>() else { continue };
        let beneath = text.strip_prefix(path.as_str()).filter(|rest| rest.starts_with('/'));
        let brought = beneath
            .is_some_and(|rest| whole || value.is_some_and(|value| value.pointer(rest).is_some()));
        if path.is_within(&owned) || brought {
            object_body::report_server_owned(place, &owned, reporter);
            return;
        }
    }
}

/// Checks an operation on a Secret.
fn check_secret_operation(
    op: &str,
    path: &Pointer,
    from: Option<&Pointer>,
    value: Option<&(Value, Pointer)>,
    place: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) {
    let segments: Vec<_> = path.segments().collect();
    let inside = |pointer: &Pointer| {
        pointer
            .segments()
            .next()
            .is_none_or(|first| secret::SECRET_DATA_FIELDS.contains(&first.as_str()))
    };
    if from.is_some_and(|from| inside(from) || inside(path)) {
        let hint = "remove it, and add a reference to an entry of countersign.toml";
        return reporter.refuse(place, "a secret value that is moved or copied", hint);
    }
    let Some((value, at)) = value else { return };
    match segments.as_slice() {
        _ if !inside(path) => secret::reject_references(value, at, reporter),
        _ if op == "test" => {
            reporter.refuse(at, "a test of a secret value", "leave it out");
        }
        [_] => secret::check_data_map(value, at, reporter),
        [_, _] => secret::require_reference(value, at, reporter),
        _ => reporter.refuse(place, "a path beneath a secret value", "name the value itself"),
    }
}
