//! `plan --set`: treats the manifests as a complete set and prunes members missing from them.

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_ledger::applied::{FieldPath, Group, Record, SET_LABEL};
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::object;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use serde_json::{Value, json};

use super::members::{Members, group_of};
use crate::Session;
use crate::plan::{PlanningContext, observe_and_plan};
use crate::targets::applied_record;

impl PlanningContext<'_> {
    /// Labels each object in the proposal and adds a deletion for each missing member. Up to
    /// `allowed` of them may be deleted, or else half of the set.
    pub(crate) fn plan_set(
        &self,
        mut asked: Proposal,
        (set, allowed): (&Label, usize),
        session: &mut Session<'_>,
    ) -> Result<(Plan, Vec<String>), WorkflowError> {
        let (group, mut wanted) = (Group::Set(set.to_string()), BTreeSet::new());
        let default = self.args.namespace.as_ref().map(Label::as_str).unwrap_or_default();
        for operation in &mut asked.operations {
            let resource = operation.action.resource();
            let (Action::Apply(object), Some(resource)) = (&mut operation.action, resource) else {
                let message =
                    format!("{} is not a manifest, and `--set` takes only manifests", operation.id);
                return Err(WorkflowError::new(Code::Error, message)
                    .hint("plan patches and deletions without `--set`"));
            };
            FieldPath::of(["metadata", "labels", SET_LABEL]).set(
                Some(json!(set)),
                &Value::Null,
                object,
            );
            if resource.namespace.is_empty() {
                // Only the cluster knows whether the kind is namespaced, so keep both ids.
                wanted
                    .insert(ResourceRef { namespace: default.to_owned(), ..resource.clone() }.id());
            }
            wanted.insert(resource.id());
        }
        let (record, mut members) = self.with_cluster(&asked, session, |cluster, session| {
            let record = applied_record::record_of(
                (&asked.environment, &asked.target),
                self.sides(),
                session,
            )?;
            session.progress("reading the current members of the set");
            let members = Members::read(&group, &record, cluster)?;
            Ok((record, members))
        })?;
        let all = members.live.len();
        members.remove(&wanted);
        let gone = members.live.len();
        if gone * 2 > all && gone > allowed {
            let message = format!("{gone} of the {all} objects of set {set} would be deleted");
            return Err(WorkflowError::new(Code::Error, message)
                .because("that is more than half of it, so the input may be incomplete")
                .hint("check that the input is complete; if it is, add `--allow-large-prune`"));
        }
        asked.operations.extend(members.deletions(&group)?);
        asked.tracking.set = Some(set.clone());
        asked.tracking.forgets.clone_from(&members.gone);
        let (plan, notes) =
            observe_and_plan(asked, self.args.namespace.as_ref(), &self.trusted, session)?;
        members.check_deletions(&plan)?;
        check_ownership(&plan, &record, &group)?;
        Ok((plan, notes))
    }
}

/// Refuses objects that belong to another set, or to a release.
fn check_ownership(plan: &Plan, record: &Record, set: &Group) -> Result<(), WorkflowError> {
    let mut found = Vec::new();
    for change in plan.document().effect.changes.iter().filter(|change| !change.before.is_null()) {
        let Some(entry) = record.get(&change.id.to_string())? else {
            continue;
        };
        let mut live = json!({"metadata": change.before.get("metadata")});
        FieldPath::of(["metadata", "uid"]).set(
            Some(json!(change.guard.get("uid"))),
            &Value::Null,
            &mut live,
        );
        let other = group_of(&entry, &live).filter(|group| group != set);
        found
            .extend(other.map(|group| format!("{} is in {group}", object::display_id(&change.id))));
    }
    if found.is_empty() {
        return Ok(());
    }
    let fault = WorkflowError::new(Code::Error, format!("objects of {set} belong to another one"));
    Err(fault.because_all(found).hint(format!(
        "to move an object, patch its label {SET_LABEL} with a plan of its own first"
    )))
}
