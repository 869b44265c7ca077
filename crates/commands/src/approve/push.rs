//! `approve --push`: commits and pushes signatures so that others can see them.

use std::path::PathBuf;
use std::time::Duration;

use countersign_change::request::{Destination, Identity, WorkTree, protected_config, publish};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::session::checkout;

/// The timeout for each Git command.
const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The branch that the signatures were pushed to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushedBranch {
    /// Its name.
    pub branch: String,
    /// The abbreviated commit id; `None` if the branch already had the signatures.
    pub commit: Option<String>,
}

/// Commits the plan folders and pushes them to the current branch. The commit message starts with
/// `verb`.
pub(crate) fn push(
    verb: &str,
    folders: &[PathBuf],
    session: &mut Session<'_>,
) -> Result<PushedBranch, WorkflowError> {
    session.progress("pushing the signatures");
    let kept = |fault: WorkflowError| {
        fault.because("the signatures were saved next to their plans, but not pushed")
    };
    let all = session.project()?.join("plans");
    let name = |folder: &PathBuf| -> Option<String> {
        let name = folder.strip_prefix(&all).ok()?.to_str()?;
        (!name.is_empty() && !name.contains('/')).then(|| name.to_owned())
    };
    let names = folders.iter().map(name).collect::<Option<Vec<String>>>().ok_or_else(|| {
        kept(WorkflowError::new(
            Code::Error,
            "only plans in the project's directory `plans` are pushed",
        ))
    })?;
    let tree = checkout::open(GIT_TIMEOUT, session).map_err(kept)?;
    if keeps_records_in_refs(&tree) {
        let message = "this project keeps signatures in the refs of pull requests";
        return Err(kept(
            WorkflowError::new(Code::Error, message).hint("name the pull request with `--pr`"),
        ));
    }
    let to = Destination::from_checkout(&tree).map_err(|error| kept(error.into()))?;
    let message = format!("{verb} {}", names.join(", "));
    let published = publish(&tree, &names, &to, (&message, Identity::User))
        .map_err(|error| kept(error.into()))?;
    let commit = published.map(|published| published.commit.chars().take(12).collect());
    Ok(PushedBranch { branch: to.branch.short().to_owned(), commit })
}

/// The branch that signatures would be pushed to; `None` outside a checkout with a remote.
pub fn signature_branch(session: &mut Session<'_>) -> Option<String> {
    let tree = checkout::open(Duration::from_secs(10), session).ok()?;
    let to = Destination::from_checkout(&tree).ok()?;
    if keeps_records_in_refs(&tree) {
        return None;
    }
    // Without such a remote there is nothing to push to.
    tree.repository().address(&to.remote).ok()?;
    Some(to.branch.short().to_owned())
}

/// The checked-out branch, if its signatures belong in the ref of its pull request.
pub fn branch_with_ref(session: &Session<'_>) -> Option<String> {
    let tree = checkout::open(GIT_TIMEOUT, session).ok().filter(keeps_records_in_refs)?;
    Some(Destination::from_checkout(&tree).ok()?.branch.short().to_owned())
}

fn keeps_records_in_refs(tree: &WorkTree) -> bool {
    protected_config(tree).ok().flatten().is_some_and(|config| config.keeps_records_in_refs())
}
