//! Decides which differences between an approved plan of a module and a new one matter: a resource's
//! identity, what the plan writes, and what decides its risk. Everything else may have moved, as when
//! a controller writes a status.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Pointer;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Change, Effect, Step};
use serde_json::Value;

use super::assess::IDENTIFYING_ATTRIBUTES;

/// `now`, with the values of `planned` wherever a difference does not matter. What still differs
/// afterwards makes the plan stale. Policies must judge `now` itself.
pub fn disregard_irrelevant(planned: &Effect, now: &Effect) -> Effect {
    let mut aligned = now.clone();
    let (Some(was), Content::Module(module)) = (planned.module(), &mut aligned.content) else {
        return aligned;
    };
    let ignored = std::mem::replace(&mut module.ignored, was.ignored.clone());
    // They are quoted from files that are compared, and a plan need not have them.
    if was.runs.is_empty() {
        module.runs.clear();
    }
    // A secret may have appeared in a value that does not matter. Masks that matter are compared.
    aligned.masking.clone_from(&planned.masking);
    let approved: BTreeMap<_, _> = planned.changes.iter().map(|one| (&one.id, one)).collect_map();
    for change in &mut aligned.changes {
        if let Some(approved) = approved.get(&change.id) {
            let ignored = ignored.get(&change.resource.kind).map_or(&[][..], Vec::as_slice);
            align_change(approved, change, ignored);
        }
    }
    aligned
}

fn align_change(approved: &Change, now: &mut Change, ignored: &[Pointer]) {
    // Whatever has made the change more dangerous, or certainly so, has decided its risk.
    let is_riskier = now.class > approved.class
        || (now.class == approved.class && now.certainty != approved.certainty)
        || !now.flags.is_subset(&approved.flags);
    if now.actions != approved.actions || is_riskier {
        return;
    }
    let counted = |unknown: &[Pointer]| -> Vec<Pointer> {
        unknown.iter().filter(|at| !is_within_any(at, ignored)).cloned().collect()
    };
    if counted(&now.unknown) == counted(&approved.unknown) {
        now.unknown.clone_from(&approved.unknown);
    }
    let rules =
        Rules { ignored, unknown: &now.unknown, destroys: now.actions.contains(&Step::Delete) };
    let mut sides = Sides { before: (*now.before).clone(), after: (*now.after).clone() };
    let approved = Sides { before: (*approved.before).clone(), after: (*approved.after).clone() };
    rules.align(&Pointer::default(), approved, &mut sides);
    (now.before, now.after) = (Arc::new(sides.before), Arc::new(sides.after));
}

fn is_within_any(at: &Pointer, others: &[Pointer]) -> bool {
    others.iter().any(|other| at.is_within(other))
}

/// A value before and after a change. Plans drop unset attributes, so null stands for absent.
struct Sides {
    before: Value,
    after: Value,
}

impl Sides {
    fn take(&mut self, key: &str) -> Self {
        Self { before: take_part(&mut self.before, key), after: take_part(&mut self.after, key) }
    }

    fn put(&mut self, key: &str, part: Self) {
        put_part(&mut self.before, key, part.before);
        put_part(&mut self.after, key, part.after);
    }
}

struct Rules<'r> {
    ignored: &'r [Pointer],
    unknown: &'r [Pointer],
    /// Whether the old object is deleted, so that its values go with it.
    destroys: bool,
}

impl Rules<'_> {
    fn align(&self, at: &Pointer, mut approved: Sides, now: &mut Sides) {
        if is_within_any(at, self.ignored) {
            *now = approved;
            return;
        }
        if is_identity(at) {
            return;
        }
        let is_root = at.as_str().is_empty();
        if !is_root && !holds_identity(at) {
            let is_untouched = approved.before == approved.after
                && now.before == now.after
                && !self.unknown.iter().any(|unknown| unknown.is_within(at));
            if is_untouched && !self.destroys {
                *now = approved;
                return;
            }
            // Nothing replaces the old value that anybody has chosen.
            if self.destroys || is_within_any(at, self.unknown) {
                now.before.clone_from(&approved.before);
            }
        }
        for key in common_keys([&approved.before, &now.before], [&approved.after, &now.after]) {
            let mut part = now.take(&key);
            self.align(&at.join(&key), approved.take(&key), &mut part);
            now.put(&key, part);
        }
    }
}

/// Whether a field names the object. Kubernetes objects have these in their metadata.
fn is_identity(at: &Pointer) -> bool {
    let path = at.as_str();
    let name = path.strip_prefix("/metadata/0/").or(path.strip_prefix('/')).unwrap_or_default();
    IDENTIFYING_ATTRIBUTES.contains(&name) || matches!(name, "uid" | "namespace")
}

fn holds_identity(at: &Pointer) -> bool {
    matches!(at.as_str(), "/metadata" | "/metadata/0")
}

/// The keys or positions by which the parts of old and new values correspond; none if lists have
/// grown or shrunk since planning.
fn common_keys(before: [&Value; 2], after: [&Value; 2]) -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    for side in [before, after] {
        match side {
            [Value::Object(approved), Value::Object(now)] => {
                keys.extend(approved.keys().chain(now.keys()).cloned());
            }
            [Value::Array(approved), Value::Array(now)] if approved.len() == now.len() => {
                keys.extend((0..now.len()).map(|position| position.to_string()));
            }
            [Value::Null, Value::Null] => {}
            _ => return BTreeSet::new(),
        }
    }
    keys
}

fn take_part(value: &mut Value, key: &str) -> Value {
    let part = if let Value::Array(items) = value {
        key.parse().ok().and_then(|at: usize| items.get_mut(at))
    } else {
        value.get_mut(key)
    };
    part.map(Value::take).unwrap_or_default()
}

fn put_part(value: &mut Value, key: &str, part: Value) {
    match value {
        Value::Object(members) if part.is_null() => _ = members.remove(key),
        Value::Object(members) => _ = members.insert(key.to_owned(), part),
        Value::Array(items) => {
            if let Some(item) = key.parse().ok().and_then(|at: usize| items.get_mut(at)) {
                *item = part;
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Whether nothing that matters differs. Each argument is a list of `before` and `after`.
    fn is_same(approved: Value, now: Value, destroys: bool) -> bool {
        let sides = |both: &Value| Sides { before: both[0].clone(), after: both[1].clone() };
        let (ignored, unknown) = (["/tags/Seen".parse().unwrap()], ["/etag".parse().unwrap()]);
        let mut now = sides(&now);
        let rules = Rules { ignored: &ignored, unknown: &unknown, destroys };
        rules.align(&Pointer::default(), sides(&approved), &mut now);
        json!([now.before, now.after]) == approved
    }

    #[test]
    fn an_update_is_compared_in_its_identity_and_in_what_it_writes() {
        let update = |edits: &[(&str, Value)]| {
            let object = |image: &str| {
                json!({"id": "web", "etag": "1", "tags": {"Seen": "monday"},
                    "metadata": [{"uid": "a", "resource_version": "7"}],
                    "spec": [{"image": image, "replicas": 2}], "status": ["ready"]})
            };
            let mut both = json!([object("v1"), object("v2")]);
            both[1].as_object_mut().unwrap().remove("etag");
            for (path, value) in edits {
                let sides = if path.starts_with("/*") { vec!["/0", "/1"] } else { vec![""] };
                for side in sides {
                    let path = format!("{side}{}", path.trim_start_matches("/*"));
                    *both.pointer_mut(&path).unwrap() = value.clone();
                }
            }
            both
        };
        for (path, value, matters) in [
            ("/*/metadata/0/resource_version", json!("8"), false),
            ("/*/spec/0/replicas", json!(5), false),
            ("/*/status", json!(["ready", "scaled"]), false),
            ("/0/etag", json!("2"), false),
            ("/1/tags/Seen", json!("tuesday"), false),
            ("/*/id", json!("other"), true),
            ("/*/metadata/0/uid", json!("b"), true),
            ("/0/spec/0/image", json!("by hand"), true),
            ("/1/spec/0/image", json!("v3"), true),
            ("/0/spec/0/image", json!("v2"), true),
            ("/0/spec/0/replicas", json!(5), true),
            ("/1/spec/0/replicas", json!(0), true),
            ("/1/status", json!([]), true),
        ] {
            assert_eq!(is_same(update(&[]), update(&[(path, value)]), false), !matters, "{path}");
        }
    }

    #[test]
    fn a_destroyed_object_is_compared_in_its_identity_and_its_successor_in_everything() {
        let object = |id: &str, size: u32| json!({"id": id, "size": size});
        let deletion = |id, size| json!([object(id, size), null]);
        assert!(is_same(deletion("a", 1), deletion("a", 2), true));
        assert!(!is_same(deletion("a", 1), deletion("b", 1), true));
        let replacement = |old, new| json!([object("a", old), object("b", new)]);
        assert!(is_same(replacement(1, 1), replacement(2, 1), true));
        assert!(!is_same(replacement(1, 1), replacement(2, 2), true));
    }
}
