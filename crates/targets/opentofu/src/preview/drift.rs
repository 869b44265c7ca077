//! Compares the resources of a root module with what was applied, by planning it. While its inputs are
//! those that were applied, every planned change is drift, and `ignore_changes` leaves fields to others.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_gate::observe::ObserveError;
use countersign_ledger::applied::{
    AppliedModule, Drift, DriftKind, DriftedField, DriftedItem, FieldPath, MODULE_KEY, Record,
    State, differences,
};
use countersign_manifest::document::effect::Step;
use countersign_manifest::document::root_module::{CHECK, EXTERNAL, OUTPUT, address_of};
use countersign_target::values::{items, member, overlaps, str_field};

use super::projection::without_ignored;
use super::target::ModuleTarget;

pub(super) fn compare(target: &ModuleTarget<'_>, record: &Record) -> Result<Drift, ObserveError> {
    let mut drift = Drift::default();
    let Some(entry) = record.get(MODULE_KEY)? else { return Ok(drift) };
    let (observed, prepared) = target.plan_module(target.proposal.clone())?;
    let Some(module) = observed.content.module() else { return Ok(drift) };
    let inputs = AppliedModule::inputs_of(module);
    let mut is_same_code = false;
    match &entry.state {
        State::Module(applied) if applied.inputs.is_empty() => {
            drift.unread.push("only a part of the module was applied; apply all of it".to_owned());
        }
        State::Module(applied) => {
            for name in applied.inputs.keys().chain(inputs.keys()).collect::<BTreeSet<_>>() {
                let kind = match (applied.inputs.get(name), inputs.get(name)) {
                    (was, is) if was == is => continue,
                    (Some(_), Some(_)) => DriftKind::Changed,
                    (Some(_), None) => DriftKind::Missing,
                    (None, _) => DriftKind::Added,
                };
                drift.items.push(DriftedItem::new(MODULE_KEY, format!("input {name}"), kind));
            }
            is_same_code = drift.items.is_empty();
        }
        State::Object(_)
        | State::File(_)
        | State::SecretFile(_)
        | State::Stack(_)
        | State::Unknown(_) => {
            drift.unread.push(entry.describe_unknown("the module"));
        }
    }
    let list = |name: &str| items(&prepared.document, name);
    drift.compared =
        list("resource_changes").filter(|one| str_field(one, "mode") == "managed").count();
    let refreshed: BTreeMap<&str, Vec<FieldPath>> = list("resource_drift")
        .map(|one| {
            let side = |name: &str| member(member(one, "change"), name);
            (str_field(one, "address"), differences(side("before"), side("after")))
        })
        .collect_map();
    let steps: BTreeMap<_, _> =
        module.planned.iter().map(|one| (&one.resource, one.steps())).collect_map();
    for change in &without_ignored(observed.changes.clone(), target.target) {
        let id = change.resource.id();
        let (Some(address), Some(Some(steps))) = (address_of(&id), steps.get(&id)) else {
            continue;
        };
        let outside = refreshed.get(address.as_str());
        let kind = match steps.as_slice() {
            _ if [OUTPUT, CHECK, EXTERNAL].contains(&id.kind.as_str()) => continue,
            // With other code, only the refresh tells what somebody changed.
            _ if !is_same_code && outside.is_none() => continue,
            [] => continue,
            [Step::Create] => DriftKind::Missing,
            [Step::Delete] => DriftKind::Added,
            _ => DriftKind::Changed,
        };
        let mut item = DriftedItem::new(MODULE_KEY, address, kind);
        if kind == DriftKind::Changed {
            item.fields = DriftedField::between(&change.after, &change.before);
            item.fields.retain(|field| {
                let at = field.path.pointer(&change.before);
                let is_unknown = at.is_some_and(|at| overlaps(&at, &change.unknown));
                let is_outside =
                    outside.into_iter().flatten().any(|path| path.overlaps(&field.path));
                !is_unknown && (is_same_code || is_outside)
            });
            // It only follows from another change, or the code explains it.
            if item.fields.is_empty() && outside.is_none() && steps.len() == 1 {
                continue;
            }
        }
        drift.items.push(item);
    }
    Ok(drift)
}
