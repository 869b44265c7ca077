//! Detects local files that changed after planning. Clusters, stacks and module state are queried
//! only by `verify --live` and `apply`.

use countersign_gate::{OfflineChecks, Refusal};
use countersign_project::trusted::Trusted;

use crate::Session;
use crate::targets::connect::{self, ConnectOptions};

/// Checks the target's files for drift, if they are in this checkout. `resumes` means that an
/// unfinished apply may already have written some of them.
pub(crate) fn check_files(
    examined: &OfflineChecks,
    resumes: bool,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Option<Refusal> {
    if examined.plan().document().effect.target.source_scope().is_some() {
        return None;
    }
    let proposal = &examined.plan().document().proposal;
    let target = trusted.config.target(&proposal.environment, &proposal.target).ok()?;
    if target.default_operation().is_some() {
        let project = session.project().ok()?;
        let target = connect::open_files(proposal, (&project, trusted), session).ok()?;
        return countersign_gate::ensure_files_unchanged(examined.plan(), &*target).err();
    }
    // Skip rendered targets: reading a plan must not run a program.
    target.as_directory().filter(|folder| folder.render.is_none())?;
    let project = session.project().ok()?;
    session.progress("reading the target");
    let sides = (project.as_path(), trusted);
    let target = connect::open_target(proposal, ConnectOptions::default(), sides, session).ok()?;
    countersign_gate::ensure_no_drift(
        examined.plan().clone(),
        trusted,
        &session.program,
        &*target,
        resumes,
    )
    .err()
}
