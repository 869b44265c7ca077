//! Adopts objects created by `kubectl apply`. As with `kubectl apply --server-side`, fields that
//! the manifest drops are removed, and fields that it changes are taken over. The same goes
//! for the managers that an operation `succeeds`, and for the fields that it `removes`.
//!
//! The API server only removes fields that the applying manager owns, so a separate request first
//! transfers them from `kubectl` to us and changes nothing else. A dry run of the full result
//! previews the effect. Compare k8s.io/client-go/util/csaupgrade.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::bookkeeping::is_bookkeeping;
use countersign_manifest::document::operation::{Action, Consent, Operation};
use countersign_plan::check::kubernetes::yields_to;
use countersign_remote::kubernetes::{FIELD_MANAGER, ManagedFields, extract_fields};
use countersign_target::values::str_field;
use serde_json::{Map, Value, json};

use crate::preview::field_path::{self, ManagedPath, PathStep, value_at};
use crate::preview::ineffective_removals::{is_our_entry, managed_entries};
use crate::preview::local_preview;

/// The last-applied annotation of client-side apply, as a pointer into a `managedFields` entry.
const LAST_APPLIED: &str =
    "/fieldsV1/f:metadata/f:annotations/f:kubectl.kubernetes.io~1last-applied-configuration";

/// Whether a `managedFields` entry is from `kubectl apply`, either client-side (under any manager
/// name) or server-side.
fn is_kubectl_apply(entry: &Value) -> bool {
    let text = |member: &str| str_field(entry, member);
    text("subresource").is_empty()
        && match text("operation") {
            "Update" => entry.pointer(LAST_APPLIED).is_some(),
            "Apply" => text("manager") == "kubectl",
            _ => false,
        }
}

/// Members that are part of the key of a list item, although its name or position does not show that.
const ITEM_KEYS: [&str; 6] =
    ["containerPort", "ip", "port", "protocol", "topologyKey", "whenUnsatisfiable"];

/// What an `apply` can remove only after a handover.
#[derive(Default)]
struct Dropped {
    /// Fields that the operation does not set, and that nobody else keeps.
    fields: Vec<ManagedPath>,
    /// List items to which it gives another key. To the server, they are different items.
    rekeyed: Vec<ManagedPath>,
}

fn find_dropped(operation: &Operation, live: &Value) -> Dropped {
    let is_succeeded = |entry: &Value| {
        let manager = str_field(entry, "manager");
        is_kubectl_apply(entry) || operation.succeeds.iter().any(|earlier| earlier == manager)
    };
    let action @ Action::Apply(body) = &operation.action else { return Dropped::default() };
    if operation.removes.is_empty() && !managed_entries(live).iter().any(is_succeeded) {
        return Dropped::default();
    }
    let (mut theirs, mut held) = (BTreeSet::new(), BTreeSet::new());
    for (raw, entry) in managed_entries(live).iter().zip(ManagedFields::from_object(live).entries) {
        if (entry.manager.as_str(), entry.operation.as_str()) == (FIELD_MANAGER, "Apply") {
            continue;
        }
        let may_remove =
            operation.force == Consent::Allowed || yields_to(&entry.manager, operation);
        for field in entry.fields.iter().filter(|field| !is_bookkeeping(field)) {
            let is_removed = may_remove && operation.removes.iter().any(|at| field.is_within(at));
            let goes = entry.subresource.is_empty() && (is_removed || is_succeeded(raw));
            if goes { &mut theirs } else { &mut held }
                .insert(field_path::from_pointer(field, live));
        }
    }
    theirs.retain(|steps| !held.contains(steps));
    let rekeyed_item = |steps: &ManagedPath| {
        let (PathStep::Key(member), item) = steps.split_last()? else { return None };
        let is_item = value_at(item.split_last()?.1, live)?.is_array();
        let differs = value_at(steps, body)? != value_at(steps, live)?;
        (ITEM_KEYS.contains(&member.as_str()) && is_item && differs).then(|| item.to_vec())
    };
    let rekeyed: Vec<ManagedPath> = theirs.iter().filter_map(rekeyed_item).collect();
    theirs.retain(|steps| {
        !field_path::sets_field(action, steps, live)
            && !rekeyed.iter().any(|item| steps.starts_with(item))
    });
    Dropped { fields: theirs.into_iter().collect(), rekeyed }
}

/// The JSON Patch that gives the operation's result once we own the dropped fields, before server
/// defaulting. `result` is the result without that handover, or `None` if the server rejects it.
/// Returns `None` if the handover makes no difference.
pub(super) fn patch_without_dropped_fields(
    operation: &Operation,
    live: &Value,
    result: Option<&Value>,
) -> Option<Vec<Value>> {
    let Dropped { fields, rekeyed } = find_dropped(operation, live);
    let action @ Action::Apply(body) = &operation.action else { return None };
    if fields.is_empty() && rekeyed.is_empty() {
        return None;
    }
    let result = result.filter(|_| rekeyed.is_empty());
    let before = match result {
        Some(result) => result.clone(),
        None => {
            let mut base = live.clone();
            for item in &rekeyed {
                let place = field_path::to_pointer(item, live)?;
                base.pointer_mut(place.as_str())?.clone_from(value_at(item, body)?);
            }
            local_preview::simulate_apply(action, &base)?
        }
    };
    let mut desired = before.clone();
    let places: Vec<_> =
        fields.iter().filter_map(|steps| field_path::to_pointer(steps, &desired)).collect();
    places.iter().for_each(|place| field_path::remove(&mut desired, place));
    local_preview::compact_lists(&mut desired);
    (result.is_none() || desired != before).then(|| diff_as_patch(live, &desired))
}

/// The user-editable fields of `metadata`.
const METADATA: [&str; 4] = ["annotations", "finalizers", "labels", "ownerReferences"];

fn diff_as_patch(live: &Value, desired: &Value) -> Vec<Value> {
    let none = Map::new();
    let members =
        |object: &'_ Value| -> Map<String, Value> { object.as_object().unwrap_or(&none).clone() };
    let mut found = Vec::new();
    let mut compare = |at: &str, was: Map<String, Value>, is: Map<String, Value>| {
        for (name, value) in &is {
            if was.get(name) != Some(value) {
                found.push(json!({"op": "add", "path": format!("{at}/{name}"), "value": value}));
            }
        }
        for name in was.keys().filter(|name| !is.contains_key(*name)) {
            found.push(json!({"op": "remove", "path": format!("{at}/{name}")}));
        }
    };
    let of_metadata = |object: &Value| {
        let mut metadata = members(object.get("metadata").unwrap_or(&Value::Null));
        metadata.retain(|name, _| METADATA.contains(&name.as_str()));
        metadata
    };
    compare("/metadata", of_metadata(live), of_metadata(desired));
    let others = |object: &Value| {
        let mut members = members(object);
        members.retain(|name, _| !["metadata", "status"].contains(&name.as_str()));
        members
    };
    compare("", others(live), others(desired));
    found
}

/// Returns `managedFields` with those of `kubectl`'s fields transferred to us that the change
/// removes or resets to defaults; `None` if there are none. `before` and `after` come from the
/// plan, so fields that it does not show keep their owner.
pub fn prepare_handover(
    operation: &Operation,
    live: &Value,
    before: &Value,
    after: &Value,
) -> Option<Value> {
    let Dropped { fields, rekeyed } = find_dropped(operation, live);
    let changed: Vec<_> = fields
        .iter()
        .chain(&rekeyed)
        .filter(|steps| value_at(steps, before) != value_at(steps, after))
        .filter_map(|steps| Some((field_path::to_pointer(steps, live)?, rekeyed.contains(steps))))
        .collect();
    let is_changed = |field: &Pointer| {
        changed.iter().any(|(at, is_item)| at == field || (*is_item && field.is_within(at)))
    };
    (!changed.is_empty()).then(|| transfer_fields(live, &is_changed))
}

fn transfer_fields(live: &Value, which: &dyn Fn(&Pointer) -> bool) -> Value {
    let mut entries = managed_entries(live).to_vec();
    let ours = entries.iter().position(is_our_entry);
    let mut own = match ours {
        Some(at) => entries.remove(at),
        None => {
            let owns = |entry: &&Value| {
                let mut fields = entry.get("fieldsV1").cloned().unwrap_or_default();
                extract_fields(&mut fields, live, which) != json!({})
            };
            let from = entries.iter().find(owns);
            let version = from.map(|entry| str_field(entry, "apiVersion")).unwrap_or_default();
            json!({"manager": FIELD_MANAGER, "operation": "Apply", "apiVersion": version,
                "fieldsType": "FieldsV1", "fieldsV1": {}})
        }
    };
    let version = str_field(&own, "apiVersion").to_owned();
    for entry in &mut entries {
        // Another version of the kind may name its fields differently.
        if !str_field(entry, "subresource").is_empty() || str_field(entry, "apiVersion") != version
        {
            continue;
        }
        let more = entry.get_mut("fieldsV1").map(|fields| extract_fields(fields, live, which));
        if let (Some(fields), Some(more)) = (own.get_mut("fieldsV1"), more) {
            merge_field_sets(fields, &more);
        }
    }
    entries.push(own);
    entries.into()
}

/// Adds the fields of one set to another.
fn merge_field_sets(fields: &mut Value, more: &Value) {
    if let (Value::Object(fields), Value::Object(more)) = (fields, more) {
        for (name, more) in more {
            merge_field_sets(fields.entry(name.clone()).or_insert_with(|| json!({})), more);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn live() -> Value {
        json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "a", "labels": {"theirs": "1"}, "managedFields": [
                {"manager": "kubectl-client-side-apply", "operation": "Update", "apiVersion": "v1",
                    "fieldsV1": {"f:data": {".": {}, "f:keep": {}, "f:drop": {}, "f:shared": {}},
                        "f:metadata": {"f:annotations": {
                            "f:kubectl.kubernetes.io/last-applied-configuration": {}}}}},
                {"manager": "somebody", "operation": "Update", "apiVersion": "v1",
                    "fieldsV1": {"f:data": {"f:shared": {}}, "f:metadata": {"f:labels": {"f:theirs": {}}}}},
            ]},
            "data": {"keep": "1", "drop": "1", "shared": "1"},
        })
    }

    fn body() -> Operation {
        let action = Action::Apply(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"keep": "2"},
        }));
        Operation::new("a".parse().unwrap(), action)
    }

    #[test]
    fn dropped_fields_owned_only_by_kubectl_are_removed() {
        let mut result = live();
        result["data"]["keep"] = json!("2");
        let found = patch_without_dropped_fields(&body(), &live(), Some(&result)).unwrap();
        assert_eq!(
            found,
            [json!({"op": "add", "path": "/data", "value": {"keep": "2", "shared": "1"}})]
        );
        let mut others = live();
        others["metadata"]["managedFields"][0]["fieldsV1"]["f:metadata"] = json!({});
        assert_eq!(patch_without_dropped_fields(&body(), &others, Some(&result)), None);
    }

    #[test]
    fn only_removed_fields_are_handed_over() {
        let after = json!({"data": {"keep": "2", "shared": "1"}});
        let found = prepare_handover(&body(), &live(), &live(), &after).unwrap();
        let fields = |at: usize| found[at]["fieldsV1"]["f:data"].clone();
        assert_eq!(fields(0), json!({".": {}, "f:keep": {}, "f:shared": {}}));
        assert_eq!(found[1], live()["metadata"]["managedFields"][1]);
        assert_eq!(fields(2), json!({"f:drop": {}}));
        assert_eq!(
            (&found[2]["manager"], &found[2]["operation"]),
            (&json!("countersign"), &json!("Apply"))
        );
        assert_eq!(
            prepare_handover(&body(), &live(), &live(), &live()),
            None,
            "it takes nothing away"
        );
    }
}
