//! `plan --again`: reuses the proposal of an existing plan.

use std::path::Path;

use countersign_change::request::{WorkTree, protected_tip};
use countersign_core::document::canonical::CanonicalError;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::error_chain;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::{OpenError, read_unverified};
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use serde::Deserialize as _;
use serde_json::Value;

use super::{PlanRequest, PlanSource};
use crate::Session;
use crate::plan_files::folder;
use crate::plan_files::index::{PlanIndex, git_for_history};
use crate::session::checkout;

/// The options to replan a proposal that was derived from edited files, a chart or another plan; `None`
/// for any other proposal.
pub(crate) fn derived_request(
    asked: &Proposal,
    args: &PlanRequest,
    (project, trusted): (&Path, &Trusted),
    session: &Session<'_>,
) -> Result<Option<PlanRequest>, WorkflowError> {
    if asked.tracking.restores {
        return Err(WorkflowError::new(
            Code::Error,
            "this plan restores what was applied, which may have changed",
        )
        .hint("make it again with `countersign drift --plan`"));
    }
    if asked.is_saved_plan() {
        return Err(WorkflowError::new(Code::Error, "this plan was read from a saved plan file")
            .hint(format!(
                "save a new one, then `countersign plan --saved-plan FILE --name {}`",
                asked.name
            )));
    }
    let source = match asked.tracking.undoes {
        Some(undone) => {
            let missing = || {
                WorkflowError::new(
                    Code::Error,
                    format!("it undoes plan {undone}, which is not in plans/"),
                )
                .hint("restore that directory from Git")
            };
            let plans = PlanIndex::new(project, trusted, git_for_history(session));
            let plan = project.join("plans").join(plans.folder(undone).ok_or_else(missing)?);
            PlanSource::Undo { plan, edit: false }
        }
        None if asked.edit().is_some() || asked.tracking.release.is_some() => PlanSource::Edits,
        None => return Ok(None),
    };
    let forces = asked.tracking.undoes.is_some()
        && asked.operations.iter().any(|one| one.force == Consent::Allowed);
    Ok(Some(PlanRequest {
        source,
        name: Some(args.name.as_ref().unwrap_or(&asked.name).clone()),
        env: Some(asked.environment.clone()),
        target: Some(asked.target.clone()),
        requested_by: asked.requested_by.clone(),
        intent: asked.intent.clone(),
        allow_replace: args.allow_replace
            || asked.edit().is_some_and(|(operation, _)| operation.replace == Consent::Allowed),
        force_conflicts: args.force_conflicts || forces,
        ..args.clone()
    }))
}

/// The work tree, as it would be committed.
pub(super) struct EditedFiles {
    tree: WorkTree,
    snapshot: ObjectId,
}

impl EditedFiles {
    pub(super) fn read(session: &Session<'_>) -> Result<Self, WorkflowError> {
        let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
        Ok(Self { snapshot: checkout::snapshot(&tree, session)?, tree })
    }

    fn since(&self, base: Option<&str>) -> Result<Vec<Difference>, WorkflowError> {
        Ok(self.tree.repository().differences(&self.tree.base(base)?, &self.snapshot)?)
    }

    /// What to compare with if all edits are committed, as on the branch of a pull request: the protected
    /// branch. `None` while some are not.
    pub(super) fn base_if_committed(
        &self,
        trusted: &Trusted,
    ) -> Result<Option<String>, WorkflowError> {
        if self.since(None)?.iter().any(|file| self.tree.is_source(&file.path, &trusted.config)) {
            return Ok(None);
        }
        Ok(protected_tip(&self.tree)?.map(|tip| tip.as_str().to_owned()))
    }

    /// Fails if a plan of edited files is about none of the files that are edited since `base`. It was then
    /// made from an input, which it does not keep, and other edits must not take its place.
    pub(super) fn ensure_includes(
        &self,
        asked: &Proposal,
        base: Option<&str>,
    ) -> Result<(), WorkflowError> {
        let Some((_, body)) = asked.edit() else { return Ok(()) };
        let sources = asked.sources.iter().map(|source| &source.path);
        let planned = Vec::from_iter(sources.chain(body.files.keys()));
        let edited = self.since(base)?;
        let is_edited =
            |path: &&String| edited.iter().any(|one| Path::new(&one.path).ends_with(path));
        if planned.is_empty() || planned.iter().any(is_edited) {
            return Ok(());
        }
        let name = &asked.name;
        Err(WorkflowError::new(Code::Error, format!("no file of plans/{name} is edited in this checkout"))
            .hint(format!("if it was made from a diff or from exact edits, plan those again: `countersign plan -f FILE --name {name}`"))
            .hint("otherwise edit the files, and run `countersign plan`"))
    }
}

/// Reads the proposal of the plan at `typed`. The rest is ignored, so the plan does not have to
/// pass this version's verification.
pub(crate) fn read_proposal(
    typed: &Path,
    planner: &Label,
    requested_by: Option<&Label>,
    limit: usize,
    session: &Session<'_>,
) -> Result<(Proposal, Digest), WorkflowError> {
    let folder = folder::open(typed, limit, session)?;
    let fault = |error: OpenError| {
        let shown = format!("{}/plan.json has no proposal that can be read", folder.display_path);
        WorkflowError::new(Code::Error, shown)
            .because(error_chain::to_line(&error))
            .hint("plan from the original input: `countersign plan -f FILE`")
    };
    let document = read_unverified(&folder.bytes).map_err(fault)?;
    let asked = document.get("proposal").unwrap_or(&Value::Null);
    let asked = Proposal::deserialize(asked).map_err(|e| fault(CanonicalError::Shape(e).into()))?;
    let requested_by = requested_by.cloned().or(asked.requested_by);
    let proposal = Proposal { planner: planner.clone(), requested_by, ..asked };
    Ok((proposal, Digest::of(&folder.bytes)))
}
