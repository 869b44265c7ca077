//! Computes a result locally when the cluster gives none: the live object plus the operation, minus
//! the fields that we alone owned and no longer set. This keeps server defaults from looking like
//! removals.

use countersign_manifest::document::json::{item_name, walk_mut};
use countersign_manifest::document::operation::{Action, Patch};
use countersign_manifest::subset;
use countersign_plan::check::directory::{PatchBudget, evaluate_action};
use serde_json::Value;

use super::normalize::Normalizer;
use super::{field_path, ineffective_removals};

/// The best local estimate of an operation's result; null for a deletion.
pub(super) fn estimate_result(
    action: &Action,
    live: Option<&Value>,
    normalizer: &Normalizer,
) -> Value {
    let after = match (action, live) {
        (Action::Apply(body), None) => return body.clone(),
        (Action::Apply(_), Some(live)) => simulate_apply(action, live).unwrap_or_default(),
        (Action::Patch(body), live) => {
            let before = live.map(|live| normalizer.normalize(live)).unwrap_or_default();
            match &body.patch {
                Patch::Merge(patch) => {
                    let mut after = before;
                    json_patch::merge(&mut after, patch);
                    after
                }
                Patch::Operations(_) => {
                    evaluate_action(action, &before, None, &mut PatchBudget::default())
                        .unwrap_or(before)
                }
            }
        }
        (Action::Delete(_) | Action::Stack(_) | Action::Module(_) | Action::Edit(_), _) => {
            return Value::Null;
        }
    };
    normalizer.normalize(&after)
}

/// Merges the body of an `apply` into the live object; `None` for any other operation.
pub(super) fn simulate_apply(action: &Action, live: &Value) -> Option<Value> {
    let Action::Apply(body) = action else { return None };
    let mut after = live.clone();
    for place in ineffective_removals::released_fields(action, live) {
        field_path::remove(&mut after, &place);
    }
    compact_lists(&mut after);
    merge_into(&subset::to_stored_form(body), &mut after);
    Some(after)
}

/// Removes the null placeholders that removed items leave in lists.
pub(super) fn compact_lists(object: &mut Value) {
    walk_mut(object, |value| {
        if let Value::Array(items) = value {
            items.retain(|item| !item.is_null());
        }
    });
}

/// Merges a body into a value: maps by key, and lists by item name or, if they have the same
/// length, by index.
fn merge_into(body: &Value, over: &mut Value) {
    let named = |items: &[Value]| items.iter().all(|item| item_name(item).is_some());
    let maps = |items: &[Value]| items.iter().all(Value::is_object);
    match (over, body) {
        (Value::Object(there), Value::Object(body)) => {
            for (member, value) in body {
                merge_into(value, there.entry(member.clone()).or_insert(Value::Null));
            }
        }
        (Value::Array(there), Value::Array(body)) if named(there) && named(body) => {
            for item in body {
                let name = item_name(item);
                let repeats =
                    |items: &[Value]| items.iter().filter(|one| item_name(one) == name).count() > 1;
                let key = match repeats(there) || repeats(body) {
                    true => field_path::item_key,
                    false => item_name,
                };
                match there.iter_mut().find(|old| key(old) == key(item)) {
                    Some(old) => merge_into(item, old),
                    None => there.push(item.clone()),
                }
            }
        }
        (Value::Array(there), Value::Array(body))
            if there.len() == body.len() && maps(there) && maps(body) =>
        {
            there.iter_mut().zip(body).for_each(|(old, item)| merge_into(item, old));
        }
        (over, body) => *over = body.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn defaults_stay_and_released_fields_are_removed() {
        let live = json!({
            "metadata": {"name": "web", "labels": {"ours": "1", "shared": "1", "theirs": "1"},
                "managedFields": [
                    {"manager": "countersign", "operation": "Apply", "fieldsV1": {
                        "f:metadata": {"f:labels": {"f:ours": {}, "f:shared": {}}},
                        "f:spec": {"f:containers": {"k:{\"name\":\"side\"}": {"f:name": {}}}}}},
                    {"manager": "other", "operation": "Update", "fieldsV1": {
                        "f:metadata": {"f:labels": {"f:shared": {}, "f:theirs": {}}}}}]},
            "spec": {"policy": "Always", "ports": [{"port": 80, "protocol": "TCP"}], "containers": [
                {"name": "side"}, {"name": "web", "image": "a", "pull": "Always"}]},
        });
        let body = json!({"metadata": {"name": "web"}, "spec": {"ports": [{"port": 81}],
            "containers": [{"name": "web", "image": "b"}, {"name": "new"}]}});
        let action = Action::Apply(body);
        assert_eq!(
            estimate_result(&action, Some(&live), &Normalizer::default()),
            json!({
                "metadata": {"name": "web", "labels": {"shared": "1", "theirs": "1"}},
                "spec": {"policy": "Always", "ports": [{"port": 81, "protocol": "TCP"}],
                    "containers": [{"name": "web", "image": "b", "pull": "Always"}, {"name": "new"}]},
            })
        );
    }

    #[test]
    fn a_second_mount_of_a_volume_does_not_replace_the_first() {
        let mount = |path| json!({"name": "data", "mountPath": path});
        let (mut live, body) = (json!([mount("/a")]), json!([mount("/a"), mount("/b")]));
        merge_into(&body, &mut live);
        assert_eq!(live, body);
    }
}
