//! `approve` without a plan: reviews and signs all plans on the branch that await this person.

use std::path::{Path, PathBuf};

use countersign_change::request::merged_plans;
use countersign_core::document::exit_code::Code;
use countersign_project::files;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::change::{Batch, Signing};
use super::left_out;
use super::sign::sign;
use super::{
    ApproveRequest, PlanUnderReview, SignedDecision, Unsigned, build_approval, confirm,
    drift_error, ensure_approvable, load_for_review,
};
use crate::Session;
use crate::plan_files::applied;
use crate::plan_files::folder::read_document;
use crate::plan_files::receipts::was_applied;
use crate::session::checkout;
use crate::session::keys::{self, Person};
use crate::status::history;

/// A plan in the batch, with its unsigned approval.
pub(super) struct PendingApproval<'t> {
    pub(super) desk: PlanUnderReview<'t>,
    pub(super) approval: Unsigned,
}

/// Signs all pending plans. Returns the folders to push and the new signatures.
pub(crate) fn approve_pending(
    args: &ApproveRequest,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(Vec<PathBuf>, Vec<SignedDecision>), WorkflowError> {
    let (mut batch, mut folders) = (Batch::default(), Vec::new());
    let mut person = None;
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session).ok();
    let merged = tree.and_then(|tree| merged_plans(&tree).ok()).unwrap_or_default();
    for typed in applied::split(trusted, session)?.open {
        let shown = countersign_review::shell_quote(&typed.display().to_string());
        let plan = files::open_folder(&session.path(&typed));
        if plan.and_then(|plan| was_applied(&plan)).unwrap_or_default() {
            continue;
        }
        let path = session.path(&typed);
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if let Some(there) = merged.get(&name)
            && files::open_folder(&path)
                .and_then(|folder| read_document(&folder, u64::MAX))
                .is_ok_and(|plan| &plan == there)
        {
            session
                .note(&format!("{shown} is merged already, and left out: name it to approve it."));
            continue;
        }
        // A broken plan must not prevent signing the others.
        let desk = match load_for_review(&typed, trusted, session) {
            Ok(desk) if desk.begun => continue,
            Ok(desk) => desk,
            Err(fault) => {
                session.warn(&left_out(&shown, &fault));
                continue;
            }
        };
        // It has taken effect, so it waits for nobody, not even for a person whom it adds.
        if history::is_merged_rule_change(desk.examined.plan(), &desk.attestations, session) {
            continue;
        }
        let against = ensure_approvable(&desk).err().or_else(|| drift_error(&desk, session));
        if let Some(fault) = against {
            session.warn(&left_out(&shown, &fault));
            continue;
        }
        let signer = match person.take() {
            Some(signer) => signer,
            None => keys::load_person(args.key.as_deref(), args.prepare, &desk.trusted, session)?,
        };
        let has_signed = !args.emergency && has_signed(&desk, &signer);
        if has_signed && args.push {
            folders.push(path);
        }
        if has_signed {
            batch.beside.push(desk);
        } else {
            let approval = build_approval(args, &desk, &signer, session)?;
            if let Err(fault) = batch.add(desk, approval) {
                session.note(&left_out(&shown, &fault));
            }
        }
        person = Some(signer);
    }
    if batch.waiting.is_empty() && !folders.is_empty() {
        session.note("You have already signed these plans.");
        return Ok((folders, Vec::new()));
    }
    let (Some(person), false) = (person, batch.waiting.is_empty()) else {
        return Err(WorkflowError::new(Code::Error, "no plan here is waiting for your approval")
            .hint(
                "run `countersign status` to list plans, or `countersign plan` to plan your edits",
            ));
    };
    folders
        .extend(batch.waiting.iter().map(|one| session.path(Path::new(&one.desk.folder.raw_path))));
    Ok((folders, confirm_and_sign(args, batch, &person, session)?))
}

/// Whether this person's approval is there, and another would change nothing.
pub(super) fn has_signed(desk: &PlanUnderReview<'_>, signer: &Person) -> bool {
    let mut valid = desk.examined.approvals().iter().filter_map(|one| one.result.as_ref().ok());
    valid.any(|one| one.principal == signer.principal)
        && desk.examined.quorum().is_some_and(|status| {
            let mut open = status.missing.iter().flat_map(|one| &one.could).chain(&status.rejected);
            open.all(|person| *person != signer.principal)
        })
}

/// Shows all plans, asks for confirmation, and only then signs them.
pub(super) fn confirm_and_sign(
    args: &ApproveRequest,
    batch: Batch<'_>,
    person: &Person,
    session: &mut Session<'_>,
) -> Result<Vec<SignedDecision>, WorkflowError> {
    let signings = batch.into_signings(args, session)?;
    let plans: Vec<&PlanUnderReview<'_>> =
        signings.iter().flat_map(|signing| &signing.plans).collect();
    confirm::confirm(args, &plans, person, session)?;
    let mut signed = Vec::new();
    for Signing { change, plans, unsigned } in signings {
        let Some(desk) = plans.first() else { continue };
        signed.push(sign(
            desk,
            change.as_deref(),
            person,
            unsigned,
            (args.prepare, args.push),
            session,
        )?);
    }
    Ok(signed)
}
