//! Has the gate check the pull request that is checked out, and gives it the files, ledgers and
//! targets that it asks for.

mod frozen;
pub mod job;
mod queue;
mod record_store;
pub(crate) mod refusal;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use countersign_change::request::{
    ChangeSet, ProposalMetadata, RecordSet, RequestError, TargetEdits, TargetName, WorkTree,
    fetch_beside,
};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_gate::request::{
    self, CheckInputs, ExaminedPlan, RecordPlace, RequestCheck, Stage, Surroundings,
};
use countersign_gate::{OfflineChecks, Refusal};
use countersign_ledger::Ledger;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::attestations::PlanFiles;
use countersign_project::files::Scratch;
use countersign_project::git::Repository;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::Builds;

use crate::Session;
use crate::approve::Briefing;
use crate::ledger::selection::LedgerSelection;
use crate::plan::planner::{self, Planner};
use crate::plan_files::{changed_files, folder, unapplied};
use crate::pull_requests::merged_records;
use crate::session::{builds, checkout};
use crate::targets::release;

/// The timeout for comparing a pull request with its base.
const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The result of checking a pull request.
pub struct PullRequestCheck {
    /// What the gate has found.
    pub found: RequestCheck,
    /// What `--pr` takes for the pull request, if its plans are in its ref. Hints then name no directory.
    pub request_with_ref: Option<String>,
    /// What `--pr` takes, if it is merged with its plans in a ref. No checkout has their directories.
    pub(crate) merged_with_ref: Option<String>,
    /// Who must sign, and who has. Only the job of a pull request finds that out.
    pub briefing: Briefing,
    /// The folder of plans, as the user would type it.
    pub(super) plans_folder: PathBuf,
}

/// Checks the checked-out pull request against the trusted checkout of the protected branch.
///
/// # Errors
/// It cannot be compared, or a ledger cannot be read.
pub fn check_request(session: &mut Session<'_>) -> Result<PullRequestCheck, WorkflowError> {
    let trusted = &session.trusted(true)?;
    let (base, project) = (session.trusted_folder(true)?, session.project()?);
    let whole = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    if whole(&base) == whole(&project) {
        return Err(WorkflowError::new(Code::Usage, "--trusted names the checkout of the pull request itself")
            .hint("check the protected branch out beside it: `git worktree add --detach ../trusted refs/remotes/origin/main`"));
    }
    let tree = &checkout::open(GIT_TIMEOUT, session)?;
    let protected = Repository::open(&base, tree.repository().environment().clone())?;
    let base = &protected.head()?.ok_or(RequestError::Unborn)?;
    if trusted.config.keeps_records_in_refs() {
        fetch_beside(tree.repository())?;
    }
    let records = merged_records::of_checkout(tree, base, trusted)?;
    let place = RecordPlace::of(records.as_ref());
    check(CheckInputs { tree, base, trusted, stage: Stage::Open, author: None, place }, session)
}

/// Checks the pull request or push that is checked out.
pub fn check(
    inputs: CheckInputs<'_>,
    session: &mut Session<'_>,
) -> Result<PullRequestCheck, WorkflowError> {
    let found = request::check(inputs, &mut Checkout::new(inputs, session))?;
    Ok(PullRequestCheck {
        found,
        request_with_ref: None,
        merged_with_ref: None,
        briefing: Briefing::default(),
        plans_folder: plans_folder(session)?,
    })
}

/// Examines a plan of an earlier push that has new approvals.
pub(crate) fn examine_signed_again(
    name: &str,
    inputs: CheckInputs<'_>,
    session: &mut Session<'_>,
) -> Result<Option<ExaminedPlan>, WorkflowError> {
    request::examine_signed_again(name, inputs, &mut Checkout::new(inputs, session))
}

fn plans_folder(session: &Session<'_>) -> Result<PathBuf, WorkflowError> {
    let path = session.project()?.join("plans");
    Ok(path.strip_prefix(&session.directory).unwrap_or(&path).to_owned())
}

/// The checkout of a command, under the rules of the protected branch.
struct Checkout<'a, 's> {
    trusted: &'a Trusted,
    tree: &'a WorkTree,
    place: RecordPlace<'a>,
    session: &'a mut Session<'s>,
}

impl<'a, 's> Checkout<'a, 's> {
    fn new(inputs: CheckInputs<'a>, session: &'a mut Session<'s>) -> Self {
        // After the merge, a job has the credentials that apply. No code of the repository runs in it.
        if inputs.stage == Stage::Merged {
            builds::skip_commands(session);
        }
        Self { trusted: inputs.trusted, tree: inputs.tree, place: inputs.place, session }
    }
}

impl Surroundings for Checkout<'_, '_> {
    fn now(&self) -> Instant {
        self.session.now()
    }

    fn worker(&self) -> &Path {
        &self.session.program
    }

    fn scratch(&self) -> Result<Scratch, WorkflowError> {
        checkout::temp_folder("base", self.session)
    }

    fn progress(&mut self, step: &str) {
        self.session.progress(step);
    }

    fn builds(&mut self) -> Result<Arc<Builds>, WorkflowError> {
        builds::builds(&self.trusted.config, self.session)
    }

    fn plan_files(&mut self, name: &str, records: &RecordSet) -> Result<PlanFiles, WorkflowError> {
        if self.place.is_ref() {
            let mut files = records.plan_files(name, self.trusted)?;
            folder::add_approvals(&mut files.attestations, &[], self.session)?;
            return Ok(files);
        }
        // On a branch, plans and signatures count before they are committed.
        let typed = plans_folder(self.session)?.join(name);
        let limit = self.trusted.config.limits.max_plan_bytes;
        let folder = folder::open(&typed, limit, self.session)?;
        let attestations = folder.attestations(&[], &self.trusted.root, self.session)?;
        Ok(PlanFiles { bytes: folder.bytes, attestations })
    }

    fn ledger(&mut self, target: Option<TargetName>) -> Result<Arc<Ledger>, WorkflowError> {
        let (env, target) = target.unzip();
        LedgerSelection { env, target }.open(self.trusted, self.session)
    }

    fn drift(&mut self, checks: &OfflineChecks) -> Option<Refusal> {
        changed_files::check_files(checks, false, self.trusted, self.session)
            .or_else(|| unapplied::carried_along(checks, self.trusted, self.session))
    }

    fn is_current_release(
        &mut self,
        proposal: &Proposal,
        changes: &ChangeSet,
    ) -> Result<bool, WorkflowError> {
        release::is_current(proposal, changes, &self.trusted.config, self.session)
    }

    fn plan_edits(
        &mut self,
        names: ProposalMetadata,
        edits: &TargetEdits,
    ) -> Result<Plan, WorkflowError> {
        let after = &self.tree.repository().head()?.ok_or(RequestError::Unborn)?;
        let surroundings = planner::Surroundings::Checkout;
        let planner = Planner { rules: self.trusted, after, in_change: None, surroundings };
        planner.plan_unattended(names, edits, self.session)
    }
}
