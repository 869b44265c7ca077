//! Tells whether later merges have changed or reverted what a merged plan would write.
//!
//! A merge that changes an object, a release or a module is planned with all of it, against the live
//! target. So its plan takes over what an earlier plan has left undone there.

use countersign_change::request::{ChangeSet, TargetName, is_planned_as, is_same_object};
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::object::{self, display_id};
use countersign_plan::Plan;
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::{Config, Target};
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::{Merge, ProtectedBranch};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::session::builds;

/// How much of a plan later merges have changed or reverted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Supersession {
    /// Nothing.
    None,
    /// These objects, and not the others.
    Part(Vec<String>),
    /// All of it.
    Whole,
}

impl ProtectedBranch {
    /// Compares the sources of a plan's target at its merge with those at the tip.
    ///
    /// # Errors
    /// They cannot be read or rendered.
    pub(crate) fn supersession(
        &self,
        plan: &PlanDocument,
        merge: &Merge,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Supersession, WorkflowError> {
        let name = (plan.proposal.environment.clone(), plan.proposal.target.clone());
        let repository = self.tree.repository();
        if !is_written_after_merge(plan, &trusted.config)
            || merge.last == self.tip
            || !repository.contains(&merge.last)?
            || !repository.is_ancestor(&merge.last, &self.tip)?
        {
            return Ok(Supersession::None);
        }
        let mut later = ChangeSet::between(&self.tree, &merge.last, &self.tip, trusted)?;
        if self.has_follow_up(plan, &later, trusted)? {
            return Ok(Supersession::Whole);
        }
        if let Some(planned) = plan.effect.module() {
            let mut modules = later.modules.iter().filter(|module| module.text.name() == name);
            let is_edited = modules.any(|module| !module.is_bound_by(planned));
            return Ok(if is_edited { Supersession::Whole } else { Supersession::None });
        }
        let target = trusted.config.target(&name.0, &name.1).map_err(WorkflowError::general)?;
        let is_own = |other: &TargetName| *other == name;
        if target.render_settings().is_some() {
            later.build(
                &self.tree,
                &*builds::builds(&trusted.config, session)?,
                trusted,
                &is_own,
            )?;
        }
        if later.is_unbuilt(&name) {
            return Err(unknown_error(plan, "it does not render on the protected branch"));
        }
        let Some(edits) = later.edits(&trusted.config, &is_own)?.pop() else {
            return Ok(Supersession::None);
        };
        if target.is_release() {
            return Ok(Supersession::Whole);
        }
        of_objects(plan, target, &edits.files)
    }

    /// Whether a later merge has committed another plan that asks for all that this one does, as people
    /// do for a plan that is stale.
    fn has_follow_up(
        &self,
        plan: &PlanDocument,
        later: &ChangeSet,
        trusted: &Trusted,
    ) -> Result<bool, WorkflowError> {
        let Proposal { environment, target, operations, .. } = &plan.proposal;
        for name in &later.plans {
            let path = self.tree.plan_path(name);
            let limit = u64::try_from(trusted.config.limits.max_plan_bytes).unwrap_or(u64::MAX);
            let Some(bytes) = self.tree.repository().file(&self.tip, &path, limit)? else {
                continue;
            };
            let selection = LedgerSelection::for_plan(&bytes);
            if selection.env.as_ref() != Some(environment)
                || selection.target.as_ref() != Some(target)
            {
                continue;
            }
            let Ok(follow_up) = Plan::open(crlf_to_lf(bytes)) else { continue };
            let planned = &follow_up.document().proposal.operations;
            if operations
                .iter()
                .all(|asked| planned.iter().any(|other| other.action == asked.action))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether a plan takes sources in Git to a target. The merge itself changes a directory, and a plan of
/// source text writes nothing.
pub(crate) fn is_written_after_merge(plan: &PlanDocument, config: &Config) -> bool {
    let target = config.target(&plan.proposal.environment, &plan.proposal.target);
    target.is_ok_and(|target| target.as_directory().is_none() && target.source_folder().is_some())
        && plan.effect.target.source_scope().is_none()
}

fn of_objects(
    plan: &PlanDocument,
    target: &Target,
    later: &[FileChange],
) -> Result<Supersession, WorkflowError> {
    let namespace = target.as_cluster().and_then(|cluster| cluster.default_namespace());
    let place = |named: &ResourceRef| {
        object::with_default_namespace(named, namespace).unwrap_or_else(|| named.clone())
    };
    let mut edited = edited_objects(later, &place).map_err(|why| unknown_error(plan, &why))?;
    let planned = Vec::from_iter(plan.effect.changes.iter().map(|change| &change.id));
    edited.retain(|object| planned.iter().any(|id| is_same_object(&object.resource, id)));
    // Somebody may commit a plan first, and its edits afterwards.
    edited.retain(|object| !has_operation(plan, &object.resource, &object.after));
    let superseded = Vec::from_iter(edited.iter().map(|object| display_id(&object.resource.id())));
    Ok(match superseded.len() {
        0 => Supersession::None,
        count if count >= planned.len() => Supersession::Whole,
        _ => Supersession::Part(superseded),
    })
}

/// Whether a plan makes an object what a manifest says; null stands for its deletion.
fn has_operation(plan: &PlanDocument, resource: &ResourceRef, manifest: &Value) -> bool {
    let asked = Action::Apply(manifest.clone());
    plan.proposal.operations.iter().any(|operation| {
        if let Action::Delete(deletion) = &operation.action {
            return manifest.is_null() && is_same_object(resource, &deletion.resource.id());
        }
        is_planned_as(&asked, &operation.action)
    })
}

fn unknown_error(plan: &PlanDocument, cause: &str) -> WorkflowError {
    let message = format!(
        "cannot tell whether later merges have changed what plans/{} would write",
        plan.proposal.name
    );
    WorkflowError::new(Code::NotApplyable, message)
        .because(format!("{}/{}: {cause}", plan.proposal.environment, plan.proposal.target))
        .hint("mend that with a pull request, then try this again; the approvals are not used yet")
}
