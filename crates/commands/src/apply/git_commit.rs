//! Resolves the remote, branch and base commit for `apply --commit`.

use countersign_core::document::exit_code::Code;
use countersign_directory::commit::{CommitError, CommitOptions};
use countersign_gate::apply::commit::CommitBase;
use countersign_plan::Plan;
use countersign_project::config::{self, DirectoryTarget, GitLedger, Target};
use countersign_project::git::{GitError, RefName, Remote};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::ApplyRequest;
use crate::Session;
use crate::ledger::open;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::folder::PlanFolder;

/// The commit settings from the command line and the configuration.
pub(crate) struct CommitSettings<'t> {
    remote: Remote,
    branch: Option<RefName>,
    target: &'t DirectoryTarget,
    ledger: &'t GitLedger,
}

/// Validates `--commit` and `--branch`. Returns `None` without `--commit`.
pub(crate) fn commit_settings<'t>(
    args: &ApplyRequest,
    selection: &LedgerSelection,
    trusted: &'t Trusted,
) -> Result<Option<CommitSettings<'t>>, WorkflowError> {
    if !args.commit {
        return Ok(None);
    }
    let usage = |error: &GitError| WorkflowError::from_error(Code::Usage, error);
    let target = selection.env.as_ref().zip(selection.target.as_ref());
    let ledger = target.map(|(env, target)| trusted.config.ledger_of(env, target));
    let Some(config::Ledger::Git(ledger)) = ledger else {
        return Err(WorkflowError::new(
            Code::Usage,
            "--commit needs a ledger of kind `git`, so that branch and ledger are updated atomically",
        )
        .hint("leave it out and commit the files yourself, or set `[ledger] kind = \"git\"` in countersign.toml on the protected branch"));
    };
    let target = target.and_then(|(env, target)| trusted.config.target(env, target).ok());
    let Some(target) = target.and_then(Target::as_directory) else {
        return Err(WorkflowError::new(Code::Usage, "--commit is for targets of kind `directory`"));
    };
    let remote = ledger.remote.parse().map_err(|error| {
        usage(&error).hint("--commit needs a remote that the clone knows by name, such as `origin`")
    })?;
    let branch = args.branch.as_deref().map(RefName::branch).transpose();
    let branch = branch.map_err(|error| usage(&error))?;
    Ok(Some(CommitSettings { remote, branch, target, ledger }))
}

/// Finds the parent of the new commit.
pub(crate) fn find_base(
    wish: Option<&CommitSettings<'_>>,
    plan: &Plan,
    resume: bool,
    (trusted, folder): (&Trusted, &PlanFolder),
    session: &mut Session<'_>,
) -> Result<Option<CommitBase>, WorkflowError> {
    let Some(wish) = wish else { return Ok(None) };
    session.progress("comparing the target with what is committed");
    let project = session.project()?;
    let surroundings = open::repository(wish.ledger, session)?.environment().clone();
    let asked = CommitOptions {
        project: &project,
        plan: folder.folder.path(),
        remote: &wish.remote,
        branch: wish.branch.as_ref(),
        target: wish.target,
        limits: &trusted.config.limits,
        resume,
        git_environment: &surroundings,
    };
    let fault =
        |error: CommitError| WorkflowError::from_error(error.code(), &error).hint(error.hint());
    countersign_directory::commit::find_base(plan, &asked).map(Some).map_err(fault)
}
