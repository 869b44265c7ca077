//! Converts the JSON plan to observed changes: each object before and after, with secrets masked
//! and values that vary between equivalent runs removed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_manifest::document::effect::{Because, Change, Preview, PreviewState};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::root_module::{
    CHECK, EXTERNAL, OUTPUT, PlannedChange, address_of, resource,
};
use countersign_plan::check::opentofu::{may_interrupt, strip_instance_keys};
use countersign_project::config::OpentofuTarget;
use countersign_risk::objects::observed::ObservedChange;
use countersign_target::values::{entries, items, member, str_field};
use serde_json::{Value, json};

use super::configuration::Configuration;
use super::error::{ModuleRefusal, ObserveError};
use super::mask::{ModuleMasker, ValueLocation, marked_paths, marks_from_paths, merge_marks};
use super::{outside_changes, policy_documents};
use crate::remaining::DEPOSED;

/// The changes and dependents extracted from a JSON plan.
#[derive(Debug, Default)]
pub(super) struct Projection {
    pub(super) changes: Vec<ObservedChange>,
    pub(super) planned: Vec<PlannedChange>,
    pub(super) dependents: BTreeMap<ResourceId, BTreeSet<ResourceId>>,
}

/// Returns all resources in a JSON state, including those of child modules.
pub(super) fn resources(values: &Value) -> Vec<&Value> {
    fn collect_resources<'v>(module: &'v Value, found: &mut Vec<&'v Value>) {
        found.extend(items(module, "resources"));
        for inner in items(module, "child_modules") {
            collect_resources(inner, found);
        }
    }
    let mut found = Vec::new();
    if let Some(root) = values.pointer("/values/root_module") {
        collect_resources(root, &mut found);
    }
    found
}

/// Identifies an object. A deposed object shares its successor's address, so its key is appended.
pub(super) fn resource_ref(one: &Value) -> ResourceRef {
    let key = ["deposed", "deposed_key"]
        .iter()
        .map(|name| str_field(one, name))
        .find(|key| !key.is_empty());
    let address = match key {
        Some(key) => format!("{}{DEPOSED}{key}", str_field(one, "address")),
        None => str_field(one, "address").to_owned(),
    };
    resource(str_field(one, "type"), &address)
}

/// Extracts the changes from a JSON plan.
pub(super) fn from_plan_json(
    document: &Value,
    configuration: &Configuration,
    operation: &Label,
    mask: &ModuleMasker,
) -> Result<Projection, ObserveError> {
    if let Some(action) = document.pointer("/action_invocations/0") {
        return Err(ModuleRefusal::UnknownAction(str_field(action, "address").to_owned()).into());
    }
    let mut found = Projection::default();
    let of = PlanJsonReader { operation, mask };
    for one in items(document, "resource_changes") {
        of.add_resource(one, &mut found)?;
    }
    for (name, one) in entries(document, "output_changes") {
        of.add_output(name, one, &mut found)?;
    }
    for one in items(document, "checks") {
        of.add_failed_check(one, &mut found)?;
    }
    for address in &configuration.external {
        let id = resource(EXTERNAL, address).id();
        if found.planned.iter().any(|deferred| deferred.resource == id) {
            continue;
        }
        let same = json!({"type": "external"});
        found.add(
            of.change(resource(EXTERNAL, address), (same.clone(), same)),
            planned_change(&["read"]),
        );
    }
    outside_changes::note_outside_changes(document, &mut found.changes);
    found.changes.sort_by_cached_key(|change| change.resource.id());
    found.planned.sort_by(|a, b| a.resource.cmp(&b.resource));
    found.dependents = dependents(document, &found);
    found.dependents.extend(policy_documents::users(&found.changes, configuration));
    Ok(found)
}

impl Projection {
    fn add(&mut self, change: ObservedChange, planned: PlannedChange) {
        self.planned.push(PlannedChange { resource: change.resource.id(), ..planned });
        self.changes.push(change);
    }
}

fn planned_change(actions: &[&str]) -> PlannedChange {
    PlannedChange {
        // A placeholder that `Projection::add` replaces.
        resource: resource(OUTPUT, OUTPUT).id(),
        provider: String::new(),
        actions: actions.iter().map(|action| (*action).to_owned()).collect(),
        reason: String::new(),
        moved_from: String::new(),
        imports: String::new(),
        unmarked: Vec::new(),
    }
}

struct PlanJsonReader<'r> {
    operation: &'r Label,
    mask: &'r ModuleMasker,
}

impl PlanJsonReader<'_> {
    fn change(&self, resource: ResourceRef, (before, after): (Value, Value)) -> ObservedChange {
        let preview =
            Preview { state: PreviewState::Server, because: Because::Evaluated, by: String::new() };
        ObservedChange::new(self.operation, resource, (before, after), preview)
    }

    fn add_resource(&self, one: &Value, found: &mut Projection) -> Result<(), ObserveError> {
        let change = member(one, "change");
        let part = |name: &str| member(change, name);
        let actions: Vec<&str> = items(change, "actions").filter_map(Value::as_str).collect();
        let said = PlannedChange {
            provider: str_field(one, "provider_name").to_owned(),
            reason: str_field(one, "action_reason").to_owned(),
            moved_from: str_field(one, "previous_address").to_owned(),
            imports: match (part("importing"), str_field(part("importing"), "id")) {
                (Value::Null, _) => String::new(),
                (importing, "") => importing.get("identity").unwrap_or(importing).to_string(),
                (_, id) => id.to_owned(),
            },
            ..planned_change(&actions)
        };
        // Ephemeral resources change nothing, and what a `check` block reads reaches no change.
        if str_field(one, "mode") == "ephemeral"
            || said.reason == "read_because_check_nested_block"
            || (str_field(one, "mode") == "data" && actions != ["read"])
        {
            return Ok(());
        }
        let Some(steps) = said.steps() else {
            let what = format!("{actions:?} for {}", str_field(one, "address"));
            return Err(ModuleRefusal::UnknownAction(what).into());
        };
        if actions == ["no-op"] && steps.is_empty() {
            return Ok(());
        }
        let reference = resource_ref(one);
        let id = reference.id();
        let marks = merge_marks(part("before_sensitive"), part("after_sensitive"));
        let mut before =
            self.mask.mask_secrets(part("before"), &marks, &ValueLocation::root(&id))?;
        let mut after = self.mask.mask_secrets(part("after"), &marks, &ValueLocation::root(&id))?;
        if said.forgets() {
            match actions.len() {
                // The object stays as it is.
                1 => after = before.clone(),
                _ => before = Value::Null,
            }
        }
        let unknown = marked_paths(part("after_unknown"));
        let paths: BTreeSet<Pointer> = items(change, "replace_paths").filter_map(pointer).collect();
        let unmarked = no_longer_sensitive(change, &unknown);
        let seen = ObservedChange {
            unknown: unknown.into_iter().collect(),
            replace_paths: paths.into_iter().collect(),
            ..self.change(reference, (before, after))
        };
        let place =
            ValueLocation { at: Pointer::default().join("imports"), ..ValueLocation::root(&id) };
        let imports =
            self.mask.mask_secrets(&said.imports.as_str().into(), &Value::Null, &place)?;
        let imports = imports.as_str().map_or_else(|| imports.to_string(), str::to_owned);
        found.add(seen, PlannedChange { unmarked, imports, ..said });
        Ok(())
    }

    fn add_output(
        &self,
        name: &str,
        one: &Value,
        found: &mut Projection,
    ) -> Result<(), ObserveError> {
        let part = |name: &str| member(one, name);
        let actions: Vec<&str> = items(one, "actions").filter_map(Value::as_str).collect();
        if actions.is_empty() || actions == ["no-op"] {
            return Ok(());
        }
        let reference = resource(OUTPUT, &format!("output.{name}"));
        let id = reference.id();
        let marks = merge_marks(part("before_sensitive"), part("after_sensitive"));

        let side = |value: &Value, is_there: bool| -> Result<Value, ObserveError> {
            if !is_there {
                return Ok(Value::Null);
            }
            let shown = self.mask.mask_secrets(value, &marks, &ValueLocation::output(&id, name))?;
            Ok(if shown.is_null() { json!({}) } else { json!({"value": shown}) })
        };
        let before = side(part("before"), actions != ["create"])?;
        let after = side(part("after"), actions != ["delete"])?;
        let unknown = marked_paths(&json!({"value": part("after_unknown")})).into_iter().collect();
        let seen = ObservedChange { unknown, ..self.change(reference, (before, after)) };
        found.add(seen, planned_change(&actions));
        Ok(())
    }

    /// Adds a failed check. The program does not stop for these.
    fn add_failed_check(&self, one: &Value, found: &mut Projection) -> Result<(), ObserveError> {
        let status = str_field(one, "status");
        if !matches!(status, "fail" | "error") {
            return Ok(());
        }
        let address =
            one.pointer("/address/to_display").and_then(Value::as_str).unwrap_or_default();
        let reference = resource(CHECK, address);
        let id = reference.id();
        let problems = items(one, "instances").flat_map(|one| items(one, "problems"));
        let problems: Vec<Value> = problems.filter_map(|one| one.get("message").cloned()).collect();
        let said = json!({"status": status, "problems": problems});
        let said = self.mask.mask_secrets(&said, &Value::Null, &ValueLocation::root(&id))?;
        found.add(self.change(reference, (said.clone(), said)), planned_change(&["no-op"]));
        Ok(())
    }
}

/// The changes without the attributes that the target lists in `ignore`.
pub(super) fn without_ignored(
    mut changes: Vec<ObservedChange>,
    target: &OpentofuTarget,
) -> Vec<ObservedChange> {
    for change in &mut changes {
        for ignored in target.ignore.get(&change.resource.kind).into_iter().flatten() {
            remove(Arc::make_mut(&mut change.before), ignored);
            remove(Arc::make_mut(&mut change.after), ignored);
        }
    }
    changes
}

fn remove(value: &mut Value, at: &Pointer) {
    let text = at.as_str();
    let Some((above, last)) = text.rsplit_once('/') else { return };
    let name = last.replace("~1", "/").replace("~0", "~");
    if let Some(Value::Object(members)) = value.pointer_mut(above) {
        members.remove(&name);
    }
}

/// `["settings", 0, "tier"]` as a pointer.
pub(super) fn pointer(path: &Value) -> Option<Pointer> {
    let parts = path.as_array()?.iter();
    Some(parts.fold(Pointer::default(), |at, part| match part.as_str() {
        Some(name) => at.join(name),
        None => at.join(&part.to_string()),
    }))
}

/// The paths of values that remain but are no longer marked sensitive.
fn no_longer_sensitive(change: &Value, unknown: &BTreeSet<Pointer>) -> Vec<Pointer> {
    let before = marked_paths(member(change, "before_sensitive"));
    let after = marked_paths(member(change, "after_sensitive"));
    let stays = |at: &Pointer| {
        let value = change.get("after").and_then(|after| after.pointer(at.as_str()));
        value.is_some_and(|value| !value.is_null()) && !unknown.contains(at)
    };
    let hidden = |at: &Pointer| after.iter().any(|mark| at.is_within(mark));
    before.into_iter().filter(|at| !hidden(at) && stays(at)).collect()
}

/// Finds the dependents of resources that may be interrupted or deleted. The state lists
/// dependencies without instance keys.
fn dependents(document: &Value, found: &Projection) -> BTreeMap<ResourceId, BTreeSet<ResourceId>> {
    let mut changed: BTreeMap<String, Vec<&ResourceId>> = BTreeMap::new();
    for (change, planned) in found.changes.iter().zip(&found.planned) {
        if may_interrupt(change, planned)
            && let Some(address) = address_of(&planned.resource)
        {
            let address = address.split(DEPOSED).next().unwrap_or_default();
            let address = strip_instance_keys(address);
            changed.entry(address).or_default().push(&planned.resource);
        }
    }
    let mut dependents: BTreeMap<ResourceId, BTreeSet<ResourceId>> = BTreeMap::new();
    if changed.is_empty() {
        return dependents;
    }
    let mut managed = resources(member(document, "prior_state"));
    managed.retain(|one| str_field(one, "mode") == "managed");
    add_roles_of_policies(&managed, &mut changed);
    for one in managed {
        let from = resource_ref(one).id();
        let on = items(one, "depends_on");
        for to in on.filter_map(Value::as_str).filter_map(|on| changed.get(on)).flatten() {
            // The other policies of a role do not need this one.
            let is_sibling = is_role_policy(&from.kind) && is_role_policy(&to.kind);
            if !is_sibling {
                dependents.entry((*to).clone()).or_default().insert(from.clone());
            }
        }
    }
    dependents
}

/// Whether a type gives rights to the role that it refers to.
fn is_role_policy(type_name: &str) -> bool {
    type_name.starts_with("aws_iam_role_polic") || type_name == "aws_iam_policy_attachment"
}

/// A function refers to its role, and so does the role's policy. So whatever depends on the role
/// depends on a changed policy of it, and on a changed managed policy that is attached to it.
fn add_roles_of_policies(managed: &[&Value], changed: &mut BTreeMap<String, Vec<&ResourceId>>) {
    for policy in managed.iter().filter(|one| is_role_policy(str_field(one, "type"))) {
        let own = strip_instance_keys(str_field(policy, "address"));
        let needed: Vec<&str> = items(policy, "depends_on").filter_map(Value::as_str).collect();
        let has_type = |address: &str, wanted: &str| address.rsplit('.').nth(1) == Some(wanted);
        let attached = needed.iter().copied().filter(|one| has_type(one, "aws_iam_policy"));
        let sources = attached.chain([own.as_str()]).filter_map(|address| changed.get(address));
        let causes: Vec<&ResourceId> = sources.flatten().copied().collect();
        for role in needed.iter().filter(|one| has_type(one, "aws_iam_role")) {
            changed.entry((*role).to_owned()).or_default().extend(&causes);
        }
    }
}

/// The current objects in a JSON plan, masked at the same paths as the approved changes.
pub(crate) fn objects_from_plan(
    document: &Value,
    mask: &ModuleMasker,
    approved: &[Change],
) -> Result<BTreeMap<ResourceId, Value>, ObserveError> {
    let all = items(document, "resource_changes");
    let all = all.filter(|one| str_field(one, "mode") == "managed").filter_map(|one| {
        let change = one.get("change")?;
        let before = change.get("before").filter(|before| !before.is_null())?;
        Some((resource_ref(one), before, member(change, "before_sensitive")))
    });
    mask_objects(all, mask, approved)
}

/// The objects in a JSON state, masked at the same paths as the approved changes.
pub(crate) fn objects_from_state(
    document: &Value,
    mask: &ModuleMasker,
    approved: &[Change],
) -> Result<BTreeMap<ResourceId, Value>, ObserveError> {
    let all = resources(document).into_iter().filter(|one| str_field(one, "mode") == "managed");
    let all = all.filter_map(|one| {
        let marks = member(one, "sensitive_values");
        Some((resource_ref(one), one.get("values")?, marks))
    });
    mask_objects(all, mask, approved)
}

fn mask_objects<'v>(
    all: impl Iterator<Item = (ResourceRef, &'v Value, &'v Value)>,
    mask: &ModuleMasker,
    approved: &[Change],
) -> Result<BTreeMap<ResourceId, Value>, ObserveError> {
    let changes: BTreeMap<&ResourceId, &Change> =
        approved.iter().map(|one| (&one.id, one)).collect_map();
    let mut found = BTreeMap::new();
    for (reference, value, marks) in all {
        let id = reference.id();
        let Some(change) = changes.get(&id) else { continue };
        let marks = merge_marks(marks, &marks_from_paths(&change.sensitive));
        let shown = mask.mask_secrets(value, &marks, &ValueLocation::root(&id))?;
        found.insert(id, shown);
    }
    Ok(found)
}

/// Makes the drift of a refresh-only plan its changes, because applying it writes them to the state.
pub(super) fn use_drift_as_changes(document: &mut Value) {
    let Some(members) = document.as_object_mut() else { return };
    let mut drift = members.remove("resource_drift").unwrap_or_else(|| json!([]));
    for one in drift.as_array_mut().into_iter().flatten() {
        // The object is gone already.
        if let Some(action) = one.pointer_mut("/change/actions/0").filter(|one| **one == "delete") {
            *action = "forget".into();
        }
    }
    members.insert("resource_changes".to_owned(), drift);
}
