//! `ci merged`: checks the merged changes again and applies their plans.

use std::path::Path;
use std::time::{Duration, Instant};

use super::{CiContext, MergedArgs};
use crate::cli::apply::{self, ApplyArgs};
use crate::cli::output;
use crate::cli::session::Session;
use crate::document::effect::FileChange;
use crate::document::exit_code::Code;
use crate::gate::OfflineChecks;
use crate::request::CompareWith;
use crate::targets::directory::preview::drifted_files;
use crate::workflow::WorkflowError;
use crate::workflow::request_check::check;

/// How long an apply waits for the lock, and the delay between attempts.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const RETRY_DELAY: Duration = Duration::from_secs(3);

pub(super) fn run(args: &MergedArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let step = CiContext::load(args.base.as_deref(), None, session)?;
    let checked = check(
        &step.trusted,
        (&step.tree, &step.base, CompareWith::Checkout),
        &[],
        &mut session.workflow(),
    )?;
    let mut refusal = checked.error();
    let mut good: Vec<String> = Vec::new();
    for one in checked.plans.iter().filter(|one| one.errors.is_empty()) {
        match one
            .examined
            .as_ref()
            .filter(|_| !args.commit)
            .and_then(|found| unmerged_files_error(found, &step, session))
        {
            Some(fault) => _ = refusal.get_or_insert(fault),
            None => good.push(one.name.clone()),
        }
    }
    // Free the plans before applying, because they can be large.
    drop(checked);
    let project = session.project()?;
    let count = good.len();
    for name in good {
        let plan = project.join("plans").join(&name);
        let plan = plan.strip_prefix(&session.directory).map(Path::to_owned).unwrap_or(plan);
        // One failure must not block the other plans.
        let applied = apply_when_unlocked(
            &ApplyArgs::for_pipeline(plan, args.commit, args.branch.clone()),
            session,
        );
        if let Err(fault) = applied {
            if refusal.is_some() {
                let output = session.options().output;
                output::write_error(&fault, output, session.process());
            }
            refusal.get_or_insert(fault);
        }
    }
    match refusal {
        Some(refusal) => Err(refusal),
        None => {
            if count == 0 {
                session.print("The push contains no plan to apply.\n");
            }
            Ok(Code::Ok)
        }
    }
}

/// Applies a plan, retrying while another job holds the target's lock.
fn apply_when_unlocked(
    args: &ApplyArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let since = Instant::now();
    loop {
        match apply::run(args, session) {
            Err(fault) if fault.code() == Code::LockHeld && since.elapsed() < LOCK_TIMEOUT => {
                session.progress("waiting for another apply");
                std::thread::sleep(RETRY_DELAY);
            }
            applied => return applied,
        }
    }
}

/// Returns an error if the plan's files are not merged. Writes to this checkout would be lost.
fn unmerged_files_error(
    examined: &OfflineChecks,
    step: &CiContext,
    session: &Session<'_, '_>,
) -> Option<WorkflowError> {
    let document = examined.plan().document();
    let proposal = &document.proposal;
    let target = step.trusted.config.target(&proposal.environment, &proposal.target).ok()?;
    let target = target.as_directory().filter(|folder| folder.render.is_none())?;
    let project = session.project().ok()?;
    let missing = document.effect.files.iter().find(|file| {
        let written = FileChange { before: file.after.clone(), ..FileChange::clone(file) };
        let found = drifted_files(&project, target, (&[written], false));
        found.is_ok_and(|found| !found.is_empty())
    })?;
    let message = format!("plans/{} has {}, which is not merged", proposal.name, missing.path);
    Some(WorkflowError::new(Code::NotApplyable, message).hint(
        "let this job commit what it writes: `countersign ci merged --commit`; the approvals are not used yet",
    ))
}
