//! Reverses what one plan did to one object, and nothing that happened to it since.

use countersign_core::document::ids::{Digest, Label};
use countersign_ledger::applied::{AppliedObject, DriftedField, Entry, FieldPath, differences};
use countersign_manifest::document::effect::{Change, Class, Step};
use countersign_manifest::document::operation::{Action, DeleteBody, Operation, Propagation};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::mask;
use countersign_manifest::object::display_id;
use serde_json::Value;

use super::field_edits::{FieldEdits, body_from_result, replacing};
use crate::plan::cluster::members::uid;

/// The ways to reverse an update, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    /// Apply the fields as the earlier manifest had them, and leave defaults to the server.
    Manifest,
    /// Apply the values that the object had.
    Values,
    /// Patch them.
    Patch,
}

/// A change of the plan, and what is known about its object.
pub(super) struct UndoneChange<'u> {
    pub(super) plan: Digest,
    pub(super) change: &'u Change,
    pub(super) action: &'u Action,
    /// Its entry before the plan, and now.
    pub(super) earlier: Option<Entry>,
    pub(super) current: Option<Entry>,
    /// The object in the cluster. It is not masked, so no value of it may enter the plan.
    pub(super) live: Option<Value>,
    /// The fields that others have changed.
    pub(super) outside: Vec<DriftedField>,
    /// The plans that were applied since.
    pub(super) later: &'u [PlanDocument],
}

/// What the user has to know.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) conflicts: Vec<String>,
    pub(super) notes: Vec<String>,
}

impl UndoneChange<'_> {
    /// `None` if there is nothing to do, or nothing that can be done.
    pub(super) fn operation(
        &self,
        id: Label,
        method: Method,
        findings: &mut Findings,
    ) -> Option<Operation> {
        let (Change { before, after, .. }, name) = (self.change, display_id(&self.change.id));
        if self.change.class == Class::DataLoss {
            findings.notes.push(format!("Not restored: the data of {name}."));
        }
        match (&self.live, before.is_null(), after.is_null()) {
            (None, true, _) => None,
            (Some(live), true, _) => self.deletion(id, live, findings),
            (None, false, true) => self.creation(id, findings),
            (Some(live), false, false) => self.update(id, live, method, findings),
            (live, false, _) => {
                let what = if live.is_some() { "created again" } else { "deleted" };
                let exists = live.is_some();
                let by = self.later_plan(|one| {
                    one.before.is_null() == exists && one.after.is_null() != exists
                });
                findings.conflicts.push(format!(
                    "{name} was {what} by {}",
                    by.unwrap_or_else(|| "somebody else".to_owned())
                ));
                None
            }
        }
    }

    fn recorded(&self) -> Option<&AppliedObject> {
        self.current.as_ref()?.object()
    }

    fn earlier_body(&self) -> Option<Value> {
        let earlier = self.earlier.as_ref()?.object().filter(|one| !one.body.is_null())?;
        Some(earlier.body_with(|_| true))
    }

    /// The last of the later plans with such a change of the object.
    fn later_plan(&self, is_wanted: impl Fn(&Change) -> bool) -> Option<String> {
        let has = |plan: &&PlanDocument| {
            plan.effect.changes.iter().any(|one| one.id == self.change.id && is_wanted(one))
        };
        self.later.iter().rfind(has).map(|plan| format!("plan {}", plan.proposal.name))
    }

    /// Says who changed a field since.
    fn conflict(&self, path: &FieldPath) -> String {
        let outside = self.outside.iter().find(|field| field.path.overlaps(path));
        let recorded = self.current.as_ref().filter(|entry| entry.plan != self.plan);
        let by = match outside {
            Some(field) => field.by.clone(),
            None => self
                .later_plan(|one| is_visible(path, one) && !path.is_same(&one.before, &one.after))
                .or_else(|| recorded.map(|entry| format!("plan {}", entry.plan_name()))),
        };
        format!(
            "{} {path} was changed by {}",
            display_id(&self.change.id),
            by.as_deref().unwrap_or("somebody else")
        )
    }

    /// Whether the record has the value that the plan gave to a field.
    fn is_recorded_as_planned(&self, path: &FieldPath) -> bool {
        let (Some(entry), Some(recorded)) = (&self.current, self.recorded()) else { return false };
        match (path.get(&self.change.after).is_some_and(mask::occurs_in), self.action) {
            (false, _) => path.is_same(&recorded.result, &self.change.after),
            (true, _) if entry.plan == self.plan => true,
            // Each plan has its own masks, so compare what was asked for.
            (true, Action::Apply(body)) => {
                path.get(&recorded.result).is_some() && path.is_same(&recorded.body, body)
            }
            (true, _) => false,
        }
    }

    fn deletion(&self, id: Label, live: &Value, findings: &mut Findings) -> Option<Operation> {
        let name = display_id(&self.change.id);
        let Some(recorded) =
            self.recorded().filter(|one| one.uid.is_none() || one.uid.as_deref() == uid(live))
        else {
            findings
                .conflicts
                .push(format!("{name} is no longer the object that the plan created"));
            return None;
        };
        let by_others = self.outside.iter().filter(|field| field.was_set);
        let mut changed = Vec::from_iter(by_others.map(|field| field.path.clone()));
        if self.current.as_ref().is_some_and(|entry| entry.plan != self.plan) {
            let asked = |path: &FieldPath| {
                recorded.sets(path)
                    || matches!(self.action, Action::Apply(body) if path.get(body).is_some())
            };
            let mut by_plans = differences(&self.change.after, &recorded.result);
            by_plans.retain(|path| {
                asked(path) && !self.is_recorded_as_planned(path) && !changed.contains(path)
            });
            changed.extend(by_plans);
        }
        findings.conflicts.extend(changed.iter().map(|path| self.conflict(path)));
        let resource = recorded.resource.clone();
        Some(Operation::new(
            id,
            Action::Delete(DeleteBody { resource, propagation: Propagation::Background }),
        ))
    }

    fn creation(&self, id: Label, findings: &mut Findings) -> Option<Operation> {
        let (before, name) = (&*self.change.before, display_id(&self.change.id));
        if let Some(mut body) = self.earlier_body() {
            // Fields that were changed by hand come back as they were.
            let earlier = self.earlier.as_ref().and_then(Entry::object)?;
            for path in
                differences(&earlier.result, before).iter().filter(|path| earlier.sets(path))
            {
                if let Some(value) = AppliedObject::proposable(path, before) {
                    path.set(value, before, &mut body);
                }
            }
            return Some(replacing(id, Action::Apply(body)));
        }
        let mut visible = before.clone();
        for pointer in self.change.sensitive.iter().filter(|_| self.change.resource.is_secret()) {
            findings.notes.push(format!(
                "Not restored: {name} {pointer}, as the plan does not have secret values."
            ));
            FieldPath::of(pointer.segments()).set(None, before, &mut visible);
        }
        let body = body_from_result(&visible);
        findings.notes.extend(body.is_none().then(|| {
            format!("Not restored: {name}, as the plan does not have its secret values.")
        }));
        Some(replacing(id, Action::Apply(body?)))
    }

    /// The fields that the plan changed, without those that the server generates.
    fn changed_fields(&self) -> Vec<FieldPath> {
        let Change { before, after, unknown, .. } = self.change;
        let is_generated = |path: &FieldPath| {
            [before, after]
                .iter()
                .filter_map(|side| path.pointer(side))
                .any(|at| unknown.iter().any(|one| at.is_within(one)))
        };
        differences(before, after).into_iter().filter(|path| !is_generated(path)).collect()
    }

    fn update(
        &self,
        id: Label,
        live: &Value,
        method: Method,
        findings: &mut Findings,
    ) -> Option<Operation> {
        let (before, after) = (&*self.change.before, &*self.change.after);
        // Applying a Secret would also write its values as they are today.
        let earlier = self.earlier_body().filter(|_| !self.change.resource.is_secret());
        let body = self.current_body().filter(|_| method != Method::Patch);
        let mut values = Vec::new();
        for path in self.changed_fields().into_iter().filter(|path| !path.is_same(live, before)) {
            let is_untouched = path.is_same(live, after)
                || (self.is_recorded_as_planned(&path)
                    && !self.outside.iter().any(|field| field.path.overlaps(&path)));
            if !is_untouched || !path.has_place_in(live) {
                findings.conflicts.push(self.conflict(&path));
                continue;
            }
            let asked = earlier.as_ref().map(|body| path.get(body).cloned());
            let value = match AppliedObject::proposable(&path, before) {
                Some(value) if method == Method::Manifest && body.is_some() => {
                    Some(asked.unwrap_or(value))
                }
                Some(value) => Some(value),
                None => asked.filter(Option::is_some),
            };
            match value {
                Some(value) => values.push((path, value)),
                None => findings.notes.push(format!(
                    "Not restored: {} {}, as the plan does not have secret values.",
                    display_id(&self.change.id),
                    path.pointer(before).unwrap_or_default()
                )),
            }
        }
        let edits = Some(FieldEdits { values, like: before, live })
            .filter(|edits| !edits.values.is_empty())?;
        Some(match body {
            Some(body) => edits.into_apply(id, body),
            None => edits.into_patch(id, self.change.resource.clone()),
        })
    }

    /// The body that leaves the object as it is; `None` if there is none.
    fn current_body(&self) -> Option<Value> {
        let recorded = self.recorded().filter(|one| {
            !one.body.is_null() && one.resource == self.change.resource && !one.resource.is_secret()
        })?;
        let mut body = recorded.body_with(|_| false);
        for field in self.outside.iter().filter(|field| field.was_set) {
            field.path.set(field.live.clone(), &recorded.result, &mut body);
        }
        (!mask::is_incomplete(&body)).then_some(body)
    }

    /// Whether a change of the new plan restores the fields, and touches no others.
    pub(super) fn is_reversed_by(&self, new: &Change) -> bool {
        if [self.change, new]
            .iter()
            .any(|one| one.actions.iter().any(|step| matches!(step, Step::Create | Step::Delete)))
        {
            return true;
        }
        let fields = self.changed_fields();
        let is_restored = |path: &FieldPath| {
            !is_visible(path, self.change)
                || !is_visible(path, new)
                || path.is_same(&new.after, &self.change.before)
        };
        fields.iter().all(is_restored)
            && differences(&new.before, &new.after)
                .iter()
                .all(|path| fields.iter().any(|field| field.overlaps(path)))
    }
}

fn is_visible(path: &FieldPath, change: &Change) -> bool {
    ![&change.before, &change.after].iter().any(|side| path.get(side).is_some_and(mask::occurs_in))
}
