//! Finds server-generated fields. Their values are only decided by the real write, and may differ
//! between dry runs.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::{Action, ResourceRef};
use serde_json::Value;

use super::field_path;

/// Server-generated fields by group and kind; `*` matches any list item.
/// Source: the strategies and allocators of Kubernetes 1.36.
const GENERATED_FIELDS: [(&str, &str, &[&str]); 3] = [
    (
        "",
        "Service",
        &["spec/clusterIP", "spec/clusterIPs", "spec/ports/*/nodePort", "spec/healthCheckNodePort"],
    ),
    (
        "batch",
        "Job",
        &[
            "spec/selector/matchLabels/controller-uid",
            "spec/selector/matchLabels/batch.kubernetes.io~1controller-uid",
            "spec/template/metadata/labels/controller-uid",
            "spec/template/metadata/labels/batch.kubernetes.io~1controller-uid",
        ],
    ),
    // These identify the requester, and the applier may be a different user from the planner.
    (
        "certificates.k8s.io",
        "CertificateSigningRequest",
        &["spec/username", "spec/uid", "spec/groups", "spec/extra"],
    ),
];

/// The sorted server-generated fields of a previewed object: known ones that it lacked before, and
/// those that differ between two dry runs. Excludes fields that the operation sets.
///
/// # Errors
/// The first differing field that is not an item name, label or annotation. Accepting it would
/// approve a value that no reviewer has seen.
pub(super) fn find_fields(
    action: &Action,
    resource: &ResourceRef,
    before: &Value,
    after: &Value,
    again: Option<&Value>,
) -> Result<Vec<Pointer>, Pointer> {
    let mut found = BTreeSet::new();
    let kind = (resource.group(), resource.kind.as_str());
    for (group, known, patterns) in &GENERATED_FIELDS {
        for pattern in patterns.iter().filter(|_| (*group, *known) == kind) {
            let segments: Vec<&str> = pattern.split('/').collect();
            collect_matches(after, &segments, &Pointer::default(), &mut found);
        }
    }
    found.retain(|place| before.pointer(place.as_str()).is_none() && !is_headless(after, place));
    let mut differ = BTreeSet::new();
    if let Some(again) = again {
        collect_differences(after, again, &Pointer::default(), &mut differ);
    }
    let sets = |place: &Pointer| {
        field_path::sets_field(action, &field_path::from_pointer(place, after), after)
    };
    let known = |place: &Pointer| found.iter().any(|known| place.is_within(known));
    let harmless = |place: &Pointer| {
        let text = |object: &Value| object.pointer(place.as_str()).is_some_and(Value::is_string);
        text(after) && again.is_some_and(text) && is_name_or_metadata(place)
    };
    if let Some(place) =
        differ.iter().find(|place| !known(place) && (sets(place) || !harmless(place)))
    {
        return Err(place.clone());
    }
    found.extend(differ);
    found.retain(|place| !sets(place));
    Ok(found.into_iter().collect())
}

/// The reason for blocking an object whose dry runs disagree.
pub(super) fn unstable_reason(place: &Pointer) -> String {
    let place = if place.as_str().is_empty() { "the object" } else { place.as_str() };
    format!("unstable: two dry runs gave two answers, at {place}")
}

/// A list item's name (a pod's token volume gets a random one), a label or an annotation.
fn is_name_or_metadata(place: &Pointer) -> bool {
    let segments: Vec<String> = place.segments().collect();
    let is_index = |text: &str| text.bytes().all(|digit| digit.is_ascii_digit());
    match segments.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [.., "metadata", "annotations" | "labels", _] => true,
        [.., item, "name"] => is_index(item),
        _ => false,
    }
}

/// A headless Service (`None`) gets no generated address.
fn is_headless(object: &Value, place: &Pointer) -> bool {
    match object.pointer(place.as_str()) {
        Some(Value::Array(items)) => items.iter().all(|item| item == "None"),
        Some(value) => value == "None",
        None => true,
    }
}

fn collect_matches(value: &Value, pattern: &[&str], at: &Pointer, found: &mut BTreeSet<Pointer>) {
    let Some((first, rest)) = pattern.split_first() else {
        found.insert(at.clone());
        return;
    };
    match value {
        Value::Array(items) if *first == "*" => {
            for (index, item) in items.iter().enumerate() {
                collect_matches(item, rest, &at.join(&index.to_string()), found);
            }
        }
        Value::Object(map) => {
            let member = first.replace("~1", "/");
            if let Some(inner) = map.get(&member) {
                collect_matches(inner, rest, &at.join(&member), found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {}
    }
}

/// Collects the deepest paths at which two values differ. Lists of scalars, and lists of different
/// lengths, differ as a whole.
fn collect_differences(a: &Value, b: &Value, at: &Pointer, found: &mut BTreeSet<Pointer>) {
    match (a, b) {
        _ if a == b => {}
        (Value::Object(one), Value::Object(other)) => {
            let names: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
            for name in names {
                let null = Value::Null;
                let (a, b) = (one.get(name).unwrap_or(&null), other.get(name).unwrap_or(&null));
                collect_differences(a, b, &at.join(name), found);
            }
        }
        (Value::Array(one), Value::Array(other))
            if one.len() == other.len() && one.iter().chain(other).all(Value::is_object) =>
        {
            for (index, (a, b)) in one.iter().zip(other).enumerate() {
                collect_differences(a, b, &at.join(&index.to_string()), found);
            }
        }
        _ => {
            found.insert(at.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn generated_fields(body: Value, after: &Value, again: Option<&Value>) -> Vec<String> {
        let resource = ResourceRef::from_object(after).unwrap();
        match find_fields(&Action::Apply(body), &resource, &Value::Null, after, again) {
            Ok(places) => places.iter().map(ToString::to_string).collect(),
            Err(place) => vec![unstable_reason(&place)],
        }
    }

    fn service(spec: Value) -> Value {
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec})
    }

    #[test]
    fn service_addresses_and_ports_are_generated_unless_requested() {
        let after = service(json!({"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"],
            "ports": [{"port": 80, "nodePort": 30001}, {"port": 81, "nodePort": 30002}]}));
        let asked = service(json!({"ports": [{"port": 80, "nodePort": 30001}, {"port": 81}]}));
        assert_eq!(
            generated_fields(asked, &after, None),
            ["/spec/clusterIP", "/spec/clusterIPs", "/spec/ports/1/nodePort"]
        );
        let headless = service(json!({"clusterIP": "None", "clusterIPs": ["None"]}));
        assert!(
            generated_fields(service(json!({"clusterIP": "None"})), &headless, None).is_empty()
        );
    }

    #[test]
    fn dry_run_differences_are_reported_at_the_deepest_path() {
        let pod = |volume: &str| {
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a",
                "annotations": {"at": volume}}, "spec": {"volumes": [{"name": volume}], "same": 1}})
        };
        let (one, two) = (pod("token-1"), pod("token-2"));
        assert_eq!(
            generated_fields(json!({}), &one, Some(&two)),
            ["/metadata/annotations/at", "/spec/volumes/0/name"]
        );
        assert!(generated_fields(json!({}), &one, Some(&one)).is_empty());
    }

    #[test]
    fn only_names_and_metadata_may_differ_between_dry_runs() {
        let pod = |container: Value| {
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
                "spec": {"containers": [container]}})
        };
        let web = pod(json!({"name": "web", "image": "a", "args": ["1"], "stdin": true}));
        for (other, at) in [
            (json!({"name": "web", "image": "b", "args": ["1"], "stdin": true}), "0/image"),
            (json!({"name": "web", "image": "a", "args": ["2"], "stdin": true}), "0/args"),
            (json!({"name": "web", "image": "a", "args": ["1"], "stdin": false}), "0/stdin"),
            (json!({"name": "web", "image": "a", "args": ["1"]}), "0/stdin"),
        ] {
            let said = format!("unstable: two dry runs gave two answers, at /spec/containers/{at}");
            assert_eq!(generated_fields(json!({}), &web, Some(&pod(other))), [said]);
        }
        let mut more = web.clone();
        more["spec"]["containers"] = json!([{"name": "web"}, {"name": "miner"}]);
        assert_eq!(
            generated_fields(json!({}), &web, Some(&more)),
            ["unstable: two dry runs gave two answers, at /spec/containers"]
        );
        // Requested fields must not vary.
        let named = json!({"spec": {"containers": [{"name": "web"}]}});
        let other = pod(json!({"name": "bew", "image": "a", "args": ["1"], "stdin": true}));
        assert_eq!(
            generated_fields(named, &web, Some(&other)),
            ["unstable: two dry runs gave two answers, at /spec/containers/0/name"]
        );
    }

    #[test]
    fn a_label_called_name_is_metadata() {
        assert!(is_name_or_metadata(&"/metadata/labels/name".parse().unwrap()));
        assert!(!is_name_or_metadata(&"/metadata/name".parse().unwrap()));
    }
}
