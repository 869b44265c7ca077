//! `drift --plan`: plans that bring a target back to what was last applied.

use std::collections::BTreeSet;

use countersign_change::request::ProposalMetadata;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::canonical;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_ledger::applied::{AppliedObject, Drift, DriftKind, DriftedItem, Record, State};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::{Action, Consent, Operation, Wait};
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::secrets::manifest_files;
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::field_edits::{FieldEdits, body_from_result, replacing};
use crate::Session;
use crate::plan::cluster::members::{is_terminating, operation_id};
use crate::plan::{PlanOutcome, PlanRequest, PlanningContext, edits, observe_and_plan, write};

/// The plans that were written for one target.
#[derive(Default)]
pub(crate) struct Restoration {
    /// Their folders.
    pub(crate) plans: Vec<String>,
    /// What they leave as it is, and what to do about it.
    pub(crate) notes: Vec<String>,
}

/// Writes the plans without showing them. `compared` is the proposal that the target was opened with.
pub(crate) fn restore(
    compared: &Proposal,
    (record, drift): (&Record, &Drift),
    requested_by: Option<Label>,
    session: &Session<'_>,
) -> Result<Restoration, WorkflowError> {
    let session = &mut Session::silent(&session.shared_context());
    let args = PlanRequest { requested_by, ..PlanRequest::default() };
    let context = PlanningContext::open(&args, session)?;
    let mut restorer =
        Restorer { context: &context, compared, record, drift, done: Restoration::default() };
    let config = &context.trusted.config;
    let target =
        config.target(&compared.environment, &compared.target).map_err(WorkflowError::general)?;
    match target.as_directory() {
        Some(folder) if folder.render.is_none() => restorer.files(session)?,
        Some(_) => restorer.note(
            "Rendered manifests are restored by their sources: revert the commits that changed them, then run `countersign plan`.",
        ),
        None if target.as_cluster().is_some() => restorer.objects(session)?,
        None if target.default_operation().is_some() => restorer.module(session)?,
        None => restorer.stacks(session)?,
    }
    Ok(restorer.done)
}

struct Restorer<'r> {
    context: &'r PlanningContext<'r>,
    compared: &'r Proposal,
    record: &'r Record,
    drift: &'r Drift,
    done: Restoration,
}

impl Restorer<'_> {
    fn note(&mut self, text: impl Into<String>) {
        self.done.notes.push(text.into());
    }

    fn state(&self, item: &DriftedItem) -> Result<Option<State>, WorkflowError> {
        Ok(self.record.get(&item.key)?.map(|entry| entry.state))
    }

    /// A run that finds the same drift again writes the same plan, which keeps its approvals.
    fn names(&self, suffix: &str) -> Result<ProposalMetadata, WorkflowError> {
        let Proposal { environment, target, .. } = self.compared;
        let whole = format!("restore-{environment}-{target}-{}", suffix.to_lowercase());
        let name = write::available_name(
            &self.context.root,
            &edits::shorten(whole.trim_end_matches('-')),
            |_| false,
        );
        Ok(ProposalMetadata {
            name: name.ok_or_else(|| {
                WorkflowError::new(Code::Error, format!("{whole} cannot name a plan"))
            })?,
            planner: self.context.planner.principal.clone(),
            requested_by: self.context.args.requested_by.clone(),
            sources: Vec::new(),
            ..ProposalMetadata::from_proposal(self.compared)
        })
    }

    fn plan(
        &mut self,
        suffix: &str,
        operations: Vec<Operation>,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let mut proposal = self.names(suffix)?.proposal(operations);
        proposal.tracking.restores = self.context.cluster_of(&proposal).is_some();
        let (plan, _) = observe_and_plan(proposal, None, &self.context.trusted, session)?;
        self.write(plan, session)
    }

    fn write(&mut self, plan: Plan, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let input = canonical::to_exact(&plan.document().proposal.operations)
            .map_err(WorkflowError::general)?;
        let mut outcome = PlanOutcome::default();
        self.context.finish(plan, &[], Digest::of(&input), &mut outcome, session)?;
        outcome.show(session);
        self.done.plans.extend(outcome.plans.into_iter().map(|one| one.place));
        Ok(())
    }

    fn objects(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let mut objects = Vec::new();
        for item in &self.drift.items {
            match self.state(item)? {
                Some(State::Object(object)) => objects.push((item, object)),
                _ => {
                    self.note(format!("Not restored: {}, as its plan is not in plans/.", item.name))
                }
            }
        }
        let live = self.context.with_cluster(self.compared, session, |(_, cluster), _| {
            cluster
                .read(objects.iter().map(|(_, object)| object.resource.clone()).collect())
                .map_err(WorkflowError::from)
        })?;
        let mut operations = Vec::new();
        for (number, (item, object)) in (1..).zip(&objects) {
            let id = operation_id("op", number)?;
            let operation = match live.get(&object.resource.id()) {
                Some(live) if is_terminating(live) => Err("it is still being deleted"),
                Some(live) => Ok(self.update(id, item, object, live)),
                None if object.body.is_null() => body_from_result(&object.result)
                    .map(|body| replacing(id, Action::Apply(body)))
                    .ok_or("no plan has its secret values"),
                None => Ok(replacing(id, Action::Apply(object.body_with(|_| true)))),
            };
            match operation {
                Ok(operation) => operations.push(operation),
                Err(why) => self.note(format!("Not restored: {}, as {why}.", item.name)),
            }
        }
        if operations.is_empty() { Ok(()) } else { self.plan("", operations, session) }
    }

    fn update(
        &mut self,
        id: Label,
        item: &DriftedItem,
        object: &AppliedObject,
        live: &Value,
    ) -> Operation {
        let mut body =
            object.body_with(|path| item.fields.iter().any(|field| field.path.overlaps(path)));
        for field in self
            .drift
            .ceded
            .get(&item.key)
            .into_iter()
            .flatten()
            .filter(|_| !body.is_null())
            .collect::<Vec<_>>()
        {
            field.path.set(None, &object.result, &mut body);
        }
        let mut values = Vec::new();
        for field in item
            .fields
            .iter()
            .filter(|field| body.is_null() || field.applied.is_none() || !object.sets(&field.path))
        {
            match AppliedObject::proposable(&field.path, &object.result) {
                Some(value) => values.push((field.path.clone(), value)),
                None => self.note(format!(
                    "Not restored: {} {}, as no plan has its value.",
                    item.name, field.path
                )),
            }
        }
        let edits = FieldEdits { values, like: &object.result, live };
        let operation = if body.is_null() {
            edits.into_patch(id, object.resource.clone())
        } else {
            edits.into_apply(id, body)
        };
        Operation { force: Consent::Allowed, ..operation }
    }

    fn files(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let mut edits = Vec::new();
        for (path, item) in self.drift.items.iter().map(|item| (&item.key, item)).collect_map() {
            let edit = match self.state(item)? {
                Some(State::File(after)) => {
                    Some(FileChange { path: path.clone(), before: item.text.clone(), after })
                }
                _ => None,
            };
            match edit.filter(|edit| !manifest_files::has_placeholders(edit)) {
                Some(edit) => edits.push(edit),
                None => {
                    self.note(format!("Not restored: {path}, as no plan has its secret values."))
                }
            }
        }
        if edits.is_empty() {
            return Ok(());
        }
        let plan = super::plan_file_edits(self.names("")?, edits, self.context, session)?;
        self.write(plan, session)
    }

    fn module(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        if self.drift.items.iter().any(|item| item.name.starts_with("input ")) {
            self.note("The code or the variables are not those that were applied: revert them, or approve them with `countersign plan`.");
            return Ok(());
        }
        self.plan("", self.compared.operations.clone(), session)
    }

    fn stacks(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let mut left = BTreeSet::new();
        for item in &self.drift.items {
            let Some(State::Stack(mut stack)) = self.state(item)? else { continue };
            if !item.name.starts_with("stack ") {
                left.insert(stack.body.name);
                continue;
            }
            if item.kind == DriftKind::Missing {
                stack.body.parameters.retain(|_, value| !value.is_null());
            }
            stack.body.parameters.extend(stack.parameters);
            stack.body.tags = stack.tags;
            let name = stack.body.name.clone();
            let operation = Operation {
                wait: Wait::STACK,
                ..replacing(operation_id("op", 1)?, Action::Stack(stack.body))
            };
            self.plan(&name, vec![operation], session)?;
        }
        for name in left {
            self.note(format!("Not restored: the resources of stack {name}, as a change set compares only templates. Change them back by hand, or plan a template with their values."));
        }
        Ok(())
    }
}
