//! Compares the objects of a cluster with the record of what was applied. Sends only reads.
//!
//! A field that a plan set is drift whoever changed it, unless a controller did so through a
//! subresource, as autoscalers do. Any other field is drift only if a tool for people wrote it.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_core::instant::Instant;
use countersign_gate::observe::{DriftInput, ObserveError, reference_to};
use countersign_ledger::applied::{
    AppliedObject, Drift, DriftKind, DriftedField, DriftedItem, Entry, State, differences,
};
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_manifest::object::display_id;
use countersign_manifest::{mask, subset};
use countersign_plan::check::kubernetes::is_kubectl;
use countersign_plan::live_text;
use countersign_project::config::KubernetesTarget;
use countersign_project::custody::vault::{Recorded, Vault};
use countersign_remote::kubernetes::{FIELD_MANAGER, ManagedEntry, ManagedFields};
use countersign_target::values::{digest, is_blank};
use serde_json::{Value, json};

use super::mask::ObjectMasker;
use super::normalize::{ignored_fields, strip_bookkeeping};
use super::{ClusterTarget, field_path, is_aggregated, objects};

/// The field managers of tools for people, besides `kubectl`. Browsers and Lens leave the last two.
const INTERACTIVE_MANAGERS: [&str; 9] =
    [FIELD_MANAGER, "curl", "dashboard", "headlamp", "helm", "k9s", "oc", "Mozilla", "node-fetch"];
/// What `kubectl rollout restart` leaves.
const RESTARTED_AT: &str = "/spec/template/metadata/annotations/kubectl.kubernetes.io~1restartedAt";

pub(super) fn compare(
    cluster: &ClusterTarget<'_>,
    input: DriftInput<'_>,
) -> Result<Drift, ObserveError> {
    let in_scope =
        |key: &str| key.parse::<ResourceId>().ok().filter(|id| cluster.target.covers(id));
    let mut wanted = Vec::new();
    for entry in input.record.entries() {
        let (key, entry) = entry?;
        let named = entry.object().map(|object| object.resource.clone());
        wanted.extend(in_scope(key).map(|id| named.unwrap_or_else(|| reference_to(&id))));
    }
    let mut read = objects::read(&cluster.observer()?, wanted)?;
    let mut comparison = Comparison {
        target: cluster.target,
        input,
        drift: Drift::default(),
        controllers: BTreeSet::new(),
    };
    let mut unread: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for entry in input.record.entries() {
        let (key, entry) = entry?;
        let Some(id) = in_scope(key) else { continue };
        match read.unread.remove(&id) {
            Some(why) => unread.entry(why).or_default().push(display_id(&id)),
            None => comparison.add(&id, &entry, read.found.remove(&id).map(|live| live.to_value())),
        }
    }
    let Comparison { mut drift, controllers, .. } = comparison;
    drift.unread.extend(unread.into_iter().map(|(why, names)| match names.as_slice() {
        [name] => format!("{name}: {why}"),
        names => format!("{} objects: {why}", names.len()),
    }));
    if !controllers.is_empty() {
        let names = controllers.into_iter().collect::<Vec<_>>().join(", ");
        drift.notes.push(format!("Fields of these controllers are left to them: {names}"));
    }
    Ok(drift)
}

struct Comparison<'c> {
    target: &'c KubernetesTarget,
    input: DriftInput<'c>,
    drift: Drift,
    /// The managers of the differences that are no drift.
    controllers: BTreeSet<String>,
}

impl Comparison<'_> {
    fn add(&mut self, id: &ResourceId, entry: &Entry, live: Option<Value>) {
        let (key, name) = (id.to_string(), display_id(id));
        self.drift.compared += 1;
        let live = live.filter(|live| live.pointer("/metadata/deletionTimestamp").is_none());
        let Some(live) = live else {
            let ttl =
                entry.object().and_then(|one| one.result.pointer("/spec/ttlSecondsAfterFinished"));
            if ttl.is_none() || id.kind != "Job" {
                self.drift.items.push(DriftedItem::new(&key, name, DriftKind::Missing));
            }
            return;
        };
        let Some(applied) = entry.object() else {
            if entry.state != State::Unknown(digest(&strip_bookkeeping(&live))) {
                self.drift.unread.push(entry.describe_unknown(&name));
            }
            return;
        };
        let uid = live.pointer("/metadata/uid").and_then(Value::as_str);
        let is_replaced = applied.uid.is_some() && applied.uid.as_deref() != uid;
        let fields = self.fields(entry, applied, &live).unwrap_or_else(|why| {
            self.drift.unread.push(format!("{name}: {why}"));
            Vec::new()
        });
        if is_replaced || !fields.is_empty() {
            let kind = if is_replaced { DriftKind::Replaced } else { DriftKind::Changed };
            self.drift.items.push(DriftedItem { fields, ..DriftedItem::new(&key, name, kind) });
        }
    }

    /// The fields of an object that have drifted.
    fn fields(
        &mut self,
        entry: &Entry,
        applied: &AppliedObject,
        live: &Value,
    ) -> Result<Vec<DriftedField>, String> {
        let resource = &applied.resource;
        if live.get("apiVersion").is_none_or(|version| *version != resource.api_version) {
            return Err(format!(
                "{} is no longer served; apply it in a current version",
                resource.api_version
            ));
        }
        let expected = self.comparable(resource, applied.result.clone());
        let mut seen = self.comparable(resource, strip_bookkeeping(live));
        if live_text::occurs_in(&expected) {
            mark_withheld_text(&expected, &mut seen, live, applied, entry.at);
        }
        if expected == seen {
            return Ok(Vec::new());
        }
        let mask = entry.name.as_ref().and_then(self.input.mask);
        let vault =
            Vault::for_masking(mask).with_recorded(Recorded::of_object(&resource.id(), &expected));
        let (action, not_secret) = (Action::Apply(json!({})), &self.target.not_secret);
        let seen = ObjectMasker::new(&vault, not_secret, &action, resource, &seen).mask(seen)?;
        let mut fields = DriftedField::between(&expected, &seen);
        if vault.key_id() != applied.masking && mask::occurs_in(&expected) {
            fields.retain(|one| {
                one.live.is_none() || !one.applied.as_ref().is_some_and(mask::occurs_in)
            });
            self.drift.unread.push(format!(
                "{}: its hidden values need the masking key {}; set COUNTERSIGN_MASKING_KEY",
                display_id(&resource.id()),
                applied.masking
            ));
        }
        if fields.is_empty() {
            return Ok(fields);
        }
        // Without the cluster's own result, defaults and other spellings of a value are no difference.
        let is_as_asked = !applied.exact && subset::missing(&expected, &seen).is_empty();
        let managed = ManagedFields::from_object(live);
        let drifted = |field| self.attribute(field, applied, (live, &managed), is_as_asked);
        Ok(fields.into_iter().filter_map(drifted).collect())
    }

    /// Drops what is left to others, and the names of secrets, which a live object does not have.
    fn comparable(&self, resource: &ResourceRef, mut object: Value) -> Value {
        let mut ignored = ignored_fields(self.target, resource);
        ignored.extend(RESTARTED_AT.parse::<Pointer>());
        ignored.extend(is_aggregated(&object).then(|| Pointer::default().join("rules")));
        ignored.iter().for_each(|pointer| field_path::remove(&mut object, pointer));
        if !resource.is_secret() {
            return object;
        }
        let mut object = subset::to_stored_form(&object);
        let values = object.get_mut("data").and_then(Value::as_object_mut);
        for value in values.into_iter().flat_map(|values| values.values_mut()) {
            if let Some(mask) = value.pointer("/$secret/value") {
                *value = mask.clone();
            }
        }
        object
    }

    /// Adds who changed a field; `None` if the difference is no drift.
    fn attribute(
        &mut self,
        mut field: DriftedField,
        applied: &AppliedObject,
        (live, managed): (&Value, &ManagedFields),
        is_as_asked: bool,
    ) -> Option<DriftedField> {
        let path = &field.path;
        // A list or map that has one owner as a whole is lost as a whole.
        let whole = path.prefixes().filter(|outer| outer != path).find_map(|outer| {
            let at = outer.pointer(live)?;
            let owns = |entry: &&ManagedEntry| {
                entry.manager != FIELD_MANAGER && entry.fields.contains(&at)
            };
            let is_filled = outer.get(&applied.body).is_some_and(|value| !is_blank(value));
            Some((managed.entries.iter().rfind(owns)?, is_filled))
        });
        let at = path.pointer(live);
        let owners = managed.entries.iter().filter(|entry| {
            at.as_ref().is_some_and(|at| entry.fields.iter().any(|owned| owned.is_within(at)))
        });
        let own = owners.max_by_key(|entry| {
            (entry.manager != FIELD_MANAGER, is_interactive(&entry.manager), &entry.time)
        });
        let owner = own.or(whole
            .map(|(owner, _)| owner)
            .filter(|_| at.is_some() || whole.is_some_and(|one| one.1)));
        let is_placeholder = field.applied.as_ref().is_none_or(is_blank)
            && path.get(&applied.body).is_some_and(is_blank);
        let only_gained = own.zip(at.as_ref()).is_some_and(|(own, at)| !own.fields.contains(at))
            && match (&field.applied, &field.live) {
                (Some(Value::Array(old)), Some(Value::Array(new))) => {
                    new.len() > old.len() && old.iter().all(|item| new.contains(item))
                }
                _ => false,
            };
        field.was_set = (applied.sets(path) && !is_placeholder && !only_gained)
            || (own.is_none() && whole.is_some_and(|(_, is_filled)| is_filled));
        field.by = owner.map(|owner| owner.manager.clone());
        field.at = owner.map(|owner| owner.time.clone()).filter(|time| !time.is_empty());
        let Some(owner) = owner else { return (field.was_set && !is_as_asked).then_some(field) };
        let by_person =
            is_interactive(&owner.manager) && !(is_as_asked && owner.manager == FIELD_MANAGER);
        let is_drift = match (field.was_set, owner.subresource.is_empty()) {
            (true, true) => by_person || !is_as_asked,
            (true, false) => by_person,
            (false, true) => by_person && !applied.body.is_null(),
            (false, false) => false,
        };
        if is_drift {
            // Another project or ledger applies under the same name, so an apply would remove its fields.
            field.was_set |=
                (owner.manager.as_str(), owner.operation.as_str()) == (FIELD_MANAGER, "Apply");
            return Some(field);
        }
        self.controllers.extend((!is_interactive(&owner.manager)).then(|| owner.manager.clone()));
        if field.was_set {
            self.drift.ceded.entry(applied.resource.id().to_string()).or_default().push(field);
        }
        None
    }
}

/// The record has no value of a text that plans have left alone. Such a text counts as edited if its
/// owner has written to the object after the apply, and is a tool for people or has taken over a field
/// that a plan set.
fn mark_withheld_text(
    expected: &Value,
    seen: &mut Value,
    live: &Value,
    applied: &AppliedObject,
    applied_at: Instant,
) {
    let entries = ManagedFields::from_object(live).entries;
    let (ours, mut editors): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|entry| entry.manager == FIELD_MANAGER);
    editors.retain(|entry| entry.time.parse::<Instant>().is_ok_and(|time| time > applied_at));
    let mut edited = if editors.is_empty() { Vec::new() } else { differences(expected, seen) };
    live_text::withhold_as_in(expected, seen);
    edited.retain(|path| {
        let Some(at) = path.pointer(live).filter(|_| path.is_same(expected, seen)) else {
            return false;
        };
        let owns = |entry: &ManagedEntry| entry.fields.iter().any(|owned| owned.is_within(&at));
        // Who applies the same value shares the field. Only another value takes it away.
        let is_taken_over = applied.sets(path) && !ours.iter().any(owns);
        editors.iter().any(|one| owns(one) && (is_taken_over || is_interactive(&one.manager)))
    });
    for path in edited {
        path.set(Some(live_text::EDITED_MARKER.into()), expected, seen);
    }
}

fn is_interactive(manager: &str) -> bool {
    is_kubectl(manager) || INTERACTIVE_MANAGERS.contains(&manager)
}
