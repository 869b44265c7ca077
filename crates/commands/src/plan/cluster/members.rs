//! The members of a set or release. They come from the record of what was applied, by uid. A label
//! alone makes no member.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_gate::observe::{LiveObjects, reference_to};
use countersign_ledger::applied::{Entry, Group, Record};
use countersign_manifest::document::operation::{
    Action, DeleteBody, Operation, Propagation, ResourceRef,
};
use countersign_manifest::object::display_id;
use countersign_plan::Plan;
use countersign_project::config::KubernetesTarget;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::annotation;
use serde_json::Value;

/// The current members of a group.
#[derive(Default)]
pub(super) struct Members {
    /// Those that exist, as they are in the cluster.
    pub(super) live: BTreeMap<ResourceId, Value>,
    /// Those that are gone, or whose name another object has.
    pub(super) gone: BTreeSet<ResourceId>,
    /// Those among `gone` that another release has adopted, and that release.
    pub(super) adopted: BTreeMap<ResourceId, Group>,
}

pub(crate) fn uid(live: &Value) -> Option<&str> {
    live.pointer("/metadata/uid")?.as_str()
}

pub(crate) fn is_terminating(live: &Value) -> bool {
    live.pointer("/metadata/deletionTimestamp").is_some()
}

/// The release that has adopted an object of `group`, as `helm --take-ownership` does.
pub(super) fn adopting_release(live: &Value, group: &Group) -> Option<Group> {
    Group::named_by(live).find(|named| matches!(named, Group::Release { .. }) && named != group)
}

/// The group of a live object. Where the record has no uid, the object must also name the group.
pub(super) fn group_of(entry: &Entry, live: &Value) -> Option<Group> {
    let Some(known) = entry.object() else { return Group::named_by(live).next() };
    if known.uid.as_deref().is_some_and(|known| Some(known) != uid(live)) {
        return None;
    }
    match &known.group {
        Some(group) => (known.uid.is_some() || group.is_named_by(live)).then(|| group.clone()),
        None => {
            Group::named_by(&known.result).find(|group| known.inherited && group.is_named_by(live))
        }
    }
}

impl Members {
    /// Reads the members in the scope of `target`. Objects that an earlier version applied count if they
    /// still name the group.
    pub(super) fn read(
        group: &Group,
        record: &Record,
        (target, cluster): (&KubernetesTarget, &dyn LiveObjects),
    ) -> Result<Self, WorkflowError> {
        let (mut recorded, mut earlier) = (Vec::new(), Vec::new());
        for entry in record.entries() {
            let (key, entry) = entry?;
            let Some(id) = key.parse::<ResourceId>().ok().filter(|id| target.covers(id)) else {
                continue;
            };
            let Some(known) = entry.object() else {
                earlier.push((reference_to(&id), None, false));
                continue;
            };
            let candidate = (known.resource.clone(), known.uid.clone(), known.inherited);
            match &known.group {
                Some(own) if own == group => recorded.push(candidate),
                None if group.is_named_by(&known.result) => earlier.push(candidate),
                Some(_) | None => {}
            }
        }
        // After the first plan of the group, only what an earlier version has applied since is added.
        earlier.retain(|(.., inherited)| *inherited || recorded.is_empty());
        let all = recorded.iter().chain(&earlier).map(|(resource, ..)| resource.clone());
        let mut found = cluster.read(all.collect())?;
        let mut members = Self::default();
        for (candidates, is_recorded) in [(recorded, true), (earlier, false)] {
            for (resource, known, _) in candidates {
                let id = resource.id();
                let is_member = |live: &Value| {
                    let is_named = || {
                        group.is_named_by(live)
                            && live.pointer("/metadata/ownerReferences/0").is_none()
                    };
                    match &known {
                        Some(known) => uid(live) == Some(known) && (is_recorded || is_named()),
                        None => is_named(),
                    }
                };
                match found.remove(&id).filter(|live| is_member(live) && !is_terminating(live)) {
                    Some(live) => drop(members.live.insert(id, live)),
                    None => members.gone.extend(is_recorded.then_some(id)),
                }
            }
        }
        Ok(members)
    }

    /// Gives up the members of a release that another release has adopted. Helm's uninstall also
    /// skips them (`verifyOwnershipBeforeDelete` in `pkg/action/validate.go`).
    pub(super) fn give_up_adopted(&mut self, release: &Group) {
        for (id, live) in &self.live {
            self.adopted.extend(adopting_release(live, release).map(|owner| (id.clone(), owner)));
        }
        self.live.retain(|id, _| !self.adopted.contains_key(id));
        self.gone.extend(self.adopted.keys().cloned());
    }

    /// Names the new owner of each member that is left alone.
    pub(super) fn adoption_notes(&self) -> impl Iterator<Item = String> {
        let left = self.adopted.iter().filter(|(id, _)| self.gone.contains(id));
        left.map(|(id, owner)| format!("{} is left alone: {owner} has adopted it.", display_id(id)))
    }

    /// Leaves only those that are not `wanted`.
    pub(super) fn remove(&mut self, wanted: &BTreeSet<ResourceId>) {
        self.live.retain(|id, _| !wanted.contains(id));
        self.gone.retain(|id| !wanted.contains(id));
    }

    /// The operations that delete those that exist.
    pub(super) fn deletions(&self, group: &Group) -> Result<Vec<Operation>, WorkflowError> {
        let objects =
            self.live.values().filter_map(|live| Some((ResourceRef::from_object(live)?, live)));
        let delete = |(number, (resource, live)): (u32, _)| {
            let asked = annotation(live, "countersign/propagation")
                .and_then(|text| serde_json::from_value(text.into()).ok());
            let action = Action::Delete(DeleteBody {
                resource,
                propagation: asked.unwrap_or(Propagation::Background),
            });
            Ok(Operation {
                reason: format!("no longer in {group}"),
                ..Operation::new(operation_id("prune", number)?, action)
            })
        };
        (1..).zip(objects).map(delete).collect()
    }

    /// Checks that the plan deletes these very objects, and not others that have got their names.
    pub(super) fn check_deletions(&self, plan: &Plan) -> Result<(), WorkflowError> {
        for change in &plan.document().effect.changes {
            if self
                .live
                .get(&change.id)
                .is_some_and(|live| uid(live) != change.guard.get("uid").map(String::as_str))
            {
                let message =
                    format!("{} was replaced while it was planned", display_id(&change.id));
                return Err(WorkflowError::new(Code::PlanStale, message).hint("plan again"));
            }
        }
        Ok(())
    }
}

/// `PREFIX-NUMBER`.
pub(crate) fn operation_id(prefix: &str, number: u32) -> Result<Label, WorkflowError> {
    format!("{prefix}-{number}").parse().map_err(WorkflowError::general)
}
