//! Tells whether later merges have changed or reverted what a merged plan would write.
//!
//! A plan has whole objects, a whole release or a whole module, and is made against the live target. So
//! a later plan takes over what an earlier one has left undone there. A later edit without such a plan,
//! as under an auto-approval rule, replaces only the fields that it changes.

use std::collections::BTreeSet;

use countersign_change::request::{ChangeSet, TargetName, is_planned_as, is_same_object};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label, Pointer, ResourceId};
use countersign_core::document::source_edit::SourceContent;
use countersign_manifest::document::effect::{Change, FileChange};
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Outcome;
use countersign_manifest::object::{self, display_id};
use countersign_plan::check::directory::edited_objects;
use countersign_plan::{Plan, diff};
use countersign_project::config::{Config, Target};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::{FollowUps, Merge, ProtectedBranch};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::session::builds;

/// How much of a plan later merges have changed or reverted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Supersession {
    /// Nothing.
    None,
    /// Nothing either, but they have edited other fields of its objects.
    OtherFields,
    /// A part of it.
    Part {
        /// The objects that have changed, or the target as a whole.
        changed: Vec<String>,
        /// The operations of those objects, if no later merge has edited any of the others.
        operations: Option<BTreeSet<Label>>,
    },
    /// All of it. `is_applied` says that the plans which have taken it over are applied.
    Whole { is_applied: bool },
}

impl Supersession {
    /// The operations without which the plan still says what the protected branch says. `None` if the rest
    /// can be planned only from the newest files.
    pub(crate) fn replaced_operations(&self) -> Option<BTreeSet<Label>> {
        match self {
            Self::None => Some(BTreeSet::new()),
            Self::Part { operations, .. } => operations.clone(),
            Self::OtherFields | Self::Whole { .. } => None,
        }
    }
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
        let follow_ups = FollowUps::recorded(&self.tree)?;
        let mut successors = Vec::new();
        for next in self.later_plans(&name, merge, &later, trusted)? {
            if !self.lacks_its_edits(&next, merge)?
                || is_applied(&next, &follow_ups, trusted, session)
            {
                successors.push(next);
            }
        }
        let target = trusted.config.target(&name.0, &name.1).map_err(WorkflowError::general)?;
        let is_indivisible = is_indivisible(target);
        let mut open = Vec::from_iter(&plan.effect.changes);
        open.retain(|change| !successors.iter().any(|next| has_whole_object(next, &change.id)));
        if !successors.is_empty() && (is_indivisible || open.is_empty()) {
            let is_applied =
                successors.iter().all(|next| is_applied(next, &follow_ups, trusted, session));
            return Ok(Supersession::Whole { is_applied });
        }

        let edits = if let Some(planned) = plan.effect.module() {
            let mut modules = later.modules.iter().filter(|module| module.text.name() == name);
            modules.any(|module| !module.is_bound_by(planned)).then(Vec::new)
        } else if target.stack_source().is_some() {
            let mut stacks = later.modules.iter().filter(|stack| stack.text.name() == name);
            stacks.any(|stack| !stack.is_planned_by(plan)).then(Vec::new)
        } else {
            let is_own = |other: &TargetName| *other == name;
            if target.render_settings().is_some() {
                let builds = builds::builds(&trusted.config, session)?;
                later.build(&self.tree, &builds, trusted, &is_own)?;
            }
            if later.is_unbuilt(&name) {
                return Err(unknown_error(plan, "it does not render on the protected branch"));
            }
            later.edits(&trusted.config, &is_own)?.pop().map(|edits| edits.files)
        };
        match edits {
            Some(_) if self.is_reverted(merge, &trusted.config)? => {
                Ok(Supersession::Whole { is_applied: false })
            }
            Some(_) if is_indivisible => {
                let changed = vec![format!("{}/{}", name.0, name.1)];
                Ok(Supersession::Part { changed, operations: None })
            }
            edits => of_objects(plan, &open, target, &edits.unwrap_or_default()),
        }
    }

    /// Whether the tip has every source that a merge has changed as it was before.
    fn is_reverted(&self, merge: &Merge, config: &Config) -> Result<bool, WorkflowError> {
        let repository = self.tree.repository();
        let parent = repository.resolve_revision(&format!("{}^", merge.last))?;
        let Some(base) = merge.base.clone().or(parent) else { return Ok(false) };
        let mut own = repository.differences(&base, &merge.last)?;
        own.retain(|file| self.tree.is_source(&file.path, config));
        let left = repository.differences(&base, &self.tip)?;
        Ok(!own.is_empty()
            && own.iter().all(|file| left.iter().all(|other| other.path != file.path)))
    }

    /// Whether the plan of a pull request came without its edits, because a duplicate had merged them by the
    /// end of `earlier`. No job applies such a plan.
    fn lacks_its_edits(&self, plan: &Plan, earlier: &Merge) -> Result<bool, WorkflowError> {
        let edits = &plan.document().proposal.sources;
        if edits.is_empty()
            || edits.iter().any(|edit| !matches!(edit.content, SourceContent::InChange(_)))
        {
            return Ok(false);
        }
        // Equal files would not tell: an unsigned push may have taken the edits back.
        let repository = self.tree.repository();
        let paths = Vec::from_iter(edits.iter().map(|edit| edit.path.clone()));
        let own_end = self.merge_of(plan)?.map_or_else(|| self.tip.clone(), |own| own.last);
        let newest = repository.commits_changing(&own_end, &paths)?.pop();
        Ok(newest.map_or(Ok(true), |commit| repository.is_ancestor(&commit, &earlier.last))?)
    }
}

/// Whether each plan of a target has all of it.
pub(crate) fn is_indivisible(target: &Target) -> bool {
    target.runs_code() || target.is_release()
}

/// Whether a merged plan is applied, or the follow-up that has taken its place.
pub(crate) fn is_applied(
    plan: &Plan,
    follow_ups: &FollowUps,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> bool {
    let succession = follow_ups.succession(&plan.document().proposal.name, plan.digest(), trusted);
    let current = Digest::of(succession.current(plan.bytes()));
    let ledger = LedgerSelection::for_plan(plan.bytes()).open_if_available(trusted, session);
    ledger.ok().flatten().and_then(|ledger| ledger.outcome(current)) == Some(Outcome::Applied)
}

/// Whether a plan applies all of an object, or deletes it.
fn has_whole_object(plan: &Plan, id: &ResourceId) -> bool {
    let actions = plan.document().proposal.operations.iter().map(|operation| &operation.action);
    let whole = actions.filter(|action| matches!(action, Action::Apply(_) | Action::Delete(_)));
    whole.filter_map(Action::resource).any(|resource| is_same_object(&resource, id))
}

/// Whether a plan takes sources in Git to a target. The merge itself changes a directory, and a plan of
/// source text writes nothing.
pub(crate) fn is_written_after_merge(plan: &PlanDocument, config: &Config) -> bool {
    let target = config.target(&plan.proposal.environment, &plan.proposal.target);
    let has_sources =
        |target: &Target| target.source_folder().is_some() || target.stack_source().is_some();
    target.is_ok_and(|target| target.as_directory().is_none() && has_sources(target))
        && plan.effect.target.source_scope().is_none()
}

/// `open` are the changes of the plan that no later plan has taken over.
fn of_objects(
    plan: &PlanDocument,
    open: &[&Change],
    target: &Target,
    later: &[FileChange],
) -> Result<Supersession, WorkflowError> {
    let namespace = target.as_cluster().and_then(|cluster| cluster.default_namespace());
    let place = |named: &ResourceRef| {
        object::with_default_namespace(named, namespace).unwrap_or_else(|| named.clone())
    };
    let edited = edited_objects(later, &place).map_err(|why| unknown_error(plan, &why))?;
    let mut replaced = Vec::new();
    let mut operations = BTreeSet::new();
    let mut is_anything_left = false;
    let mut is_rest_edited = false;
    for change in &plan.effect.changes {
        let edit = edited.iter().find(|object| is_same_object(&object.resource, &change.id));
        // Somebody may commit a plan first, and its edits afterwards.
        let edit = edit.filter(|object| !has_operation(plan, &object.resource, &object.after));
        let (gone, left) = match edit {
            _ if open.iter().all(|other| other.id != change.id) => (1, 0),
            Some(edit) => count_replaced_fields(change, &edit.before, &edit.after),
            None => (0, 1),
        };
        if gone > 0 {
            replaced.push(display_id(&change.id));
            operations.insert(change.operation.clone());
        }
        is_anything_left |= left > 0;
        is_rest_edited |= left > 0 && edit.is_some();
    }
    Ok(if replaced.is_empty() && is_rest_edited {
        Supersession::OtherFields
    } else if replaced.is_empty() {
        Supersession::None
    } else if is_anything_left {
        Supersession::Part {
            changed: replaced,
            operations: (!is_rest_edited).then_some(operations),
        }
    } else {
        Supersession::Whole { is_applied: false }
    })
}

/// How many fields of a change a later edit of the manifest has replaced, and how many it has left.
fn count_replaced_fields(change: &Change, merged: &Value, newest: &Value) -> (usize, usize) {
    if merged.is_null() || newest.is_null() {
        return (1, 0);
    }
    // A new object comes first as it was signed, and then gets the edit.
    if change.before.is_null() {
        return (0, 1);
    }
    let edited = diff::fields(merged, newest);
    let mut planned = diff::fields(&change.before, &change.after);
    // The cluster adds fields of its own.
    planned.retain(|field| field.after.is_none() || merged.pointer(field.path.as_str()).is_some());
    let is_edited = |path: &Pointer| {
        edited.iter().any(|edit| edit.path.is_within(path) || path.is_within(&edit.path))
    };
    let gone = planned.iter().filter(|field| is_edited(&field.path)).count();
    // Lists in the cluster can have more items than their manifest, so no field may be found at all.
    if planned.is_empty() { (1, 1) } else { (gone, planned.len() - gone) }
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
