//! Puts plans into the ledger if a standing or emergency approval allows them, and gets them out.

use countersign_change::request::is_plan_record;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::ClearedPlan;
use countersign_ledger::{Ledger, MAX_STORED_BYTES, StoredPlan};
use countersign_project::attestations::{Attestations, changes_naming};
use countersign_project::files::{self, Mode};
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::change::Change;
use countersign_verify::records::PLAN_FILE;

use crate::plan_files::folder::read_document;
use crate::{Session, log};

/// Stores a plan before its apply, unless the usual quorum signed it.
///
/// # Errors
/// The ledger cannot be written.
pub(crate) fn store(
    cleared: &ClearedPlan,
    attestations: &Attestations,
    ledger: &Ledger,
) -> Result<(), WorkflowError> {
    let (plan, Some(basis)) = (cleared.plan(), cleared.basis()) else { return Ok(()) };
    let mut files = attestations.to_files();
    files.insert("plan.json".to_owned(), plan.bytes().to_vec());
    // An emergency must not fail because of its size.
    if files.values().map(Vec::len).sum::<usize>() > MAX_STORED_BYTES {
        files.clear();
    }
    let stored = StoredPlan {
        plan: plan.digest(),
        name: plan.document().proposal.name.clone(),
        target: countersign_gate::target_key(plan),
        basis: basis.clone(),
        files: files
            .into_iter()
            .filter_map(|(name, bytes)| Some((name, String::from_utf8(bytes).ok()?)))
            .collect_map(),
    };
    ledger.store_plan(&stored).map_err(WorkflowError::from)
}

/// Writes a stored plan to `plans/`, and returns its folder. Keeps the files that are there.
///
/// # Errors
/// No ledger has it, or its folder has another plan.
pub fn restore(plan: Digest, session: &mut Session<'_>) -> Result<String, WorkflowError> {
    let trusted = session.trusted(false)?;
    let mut stored = None;
    for selection in log::all_ledgers(&trusted.config) {
        if let Some(ledger) = selection.open_if_available(&trusted, session)? {
            stored = stored.or(ledger.stored_plans(&[plan])?.pop());
        }
    }
    let found =
        stored.map(|one| (one.file_bytes(), one.name)).filter(|(files, _)| !files.is_empty());
    let Some((mut files, name)) = found else {
        return Err(WorkflowError::new(Code::Error, format!("no ledger has plan {plan}"))
            .because("a ledger keeps only the plans of auto-approvals and emergency approvals")
            .hint("`countersign audit` names the commit that has any other"));
    };
    let place = format!("plans/{name}");
    let project = files::open_folder(&session.project()?)?;
    let there = read_document(&project.ensure_folder(&place)?, u64::MAX).ok();
    // The ledger keeps every document as plan.json, and a change under its own name too.
    files.retain(|file, bytes| file != PLAN_FILE || !Change::is_meant(bytes));
    for (_, change) in changes_naming(&project.folder(&place)?) {
        files.retain(|_, bytes| bytes.as_slice() != change.bytes());
    }
    if there.is_some_and(|bytes| Digest::of(&bytes) != plan) {
        return Err(WorkflowError::new(Code::Error, format!("{place} has another plan"))
            .hint("move that directory away first"));
    }
    for (file, bytes) in files {
        let path = format!("{place}/{file}");
        let Some((above, file)) = path.rsplit_once('/').filter(|_| is_plan_record("", &path))
        else {
            continue;
        };
        let folder = project.ensure_folder(above)?;
        if folder.kind(file)?.is_none() {
            folder.create(file, &bytes, Mode::Open)?;
        }
    }
    Ok(place)
}
