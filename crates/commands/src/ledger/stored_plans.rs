//! Puts plans into the ledger if a standing or emergency approval allows them, and gets them out.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use countersign_change::request::is_plan_record;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_gate::ClearedPlan;
use countersign_ledger::{Ledger, MAX_STORED_BYTES, StoredPlan, StoredReceipt};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::receipt::Receipt;
use countersign_project::attestations::{Attestations, changes_naming};
use countersign_project::files::{self, Mode};
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::change::Change;
use countersign_verify::records::PLAN_FILE;

use crate::plan_files::folder::read_document;
use crate::{Session, log};

/// How many stored plans are in memory at once.
const BATCH: usize = 16;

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

/// The names under which a ledger keeps the plans of these receipts. A batch that cannot be read gives
/// no names; `audit` reports its plans.
pub(crate) fn names_of<'r>(
    receipts: impl IntoIterator<Item = &'r StoredReceipt>,
    ledger: &Ledger,
) -> BTreeMap<Digest, Label> {
    let statements = receipts.into_iter().map(|receipt| &receipt.statement);
    let plans: BTreeSet<Digest> = statements
        .filter(|statement| statement.predicate.basis.is_some())
        .map(|statement| statement.plan)
        .collect();
    let plans = Vec::from_iter(plans);
    let stored =
        plans.chunks(BATCH).flat_map(|batch| ledger.stored_plans(batch).unwrap_or_default());
    stored.map(|stored| (stored.plan, stored.name)).collect_map()
}

/// The plan of this name that the job of a merge has made and applied, from any ledger of the project.
///
/// # Errors
/// A ledger cannot be read.
pub(crate) fn find_named(
    name: &str,
    session: &mut Session<'_>,
) -> Result<Option<StoredPlan>, WorkflowError> {
    // Such a name ends with the start of the id of its merge.
    let id_start = name.rsplit('-').next().unwrap_or(name);
    let is_of_merge = |receipt: &Receipt| {
        let merge = receipt.basis.as_ref().and_then(Basis::merge);
        let id = merge.map(|merge| merge.approval_id(&receipt.environment, &receipt.target));
        id.is_some_and(|id| id.as_str().starts_with(id_start))
    };
    for ledger in available_ledgers(session)? {
        for target in ledger.targets()? {
            let statements = ledger.receipts(&target)?.into_iter().map(|one| one.statement);
            for statement in statements.rev().filter(|one| is_of_merge(&one.predicate)) {
                let stored = ledger.stored_plans(&[statement.plan])?.pop().filter(has_files);
                if stored.as_ref().is_some_and(|stored| stored.name.as_str() == name) {
                    return Ok(stored);
                }
            }
        }
    }
    Ok(None)
}

fn available_ledgers(session: &mut Session<'_>) -> Result<Vec<Arc<Ledger>>, WorkflowError> {
    let trusted = session.trusted(false)?;
    let mut ledgers = Vec::new();
    for selection in log::all_ledgers(&trusted.config) {
        ledgers.extend(selection.open_if_available(&trusted, session)?);
    }
    Ok(ledgers)
}

fn has_files(stored: &StoredPlan) -> bool {
    !stored.file_bytes().is_empty()
}

/// Writes a stored plan to `plans/`, and returns its folder. Keeps the files that are there.
///
/// # Errors
/// No ledger has it, or its folder has another plan.
pub fn restore(plan: Digest, session: &mut Session<'_>) -> Result<String, WorkflowError> {
    for ledger in available_ledgers(session)? {
        if let Some(stored) = ledger.stored_plans(&[plan])?.pop().filter(has_files) {
            return write_folder(&stored, &session.project()?);
        }
    }
    Err(WorkflowError::new(Code::Error, format!("no ledger has plan {plan}"))
        .because("a ledger keeps only the plans of auto-approvals and emergency approvals")
        .hint("`countersign audit` names the commit that has any other"))
}

/// Writes a plan to `plans/` in a project, and returns its folder.
///
/// # Errors
/// That folder has another plan, or cannot be written.
pub(crate) fn write_folder(stored: &StoredPlan, project: &Path) -> Result<String, WorkflowError> {
    let mut files = stored.file_bytes();
    let place = format!("plans/{}", stored.name);
    let project = files::open_folder(project)?;
    let there = read_document(&project.ensure_folder(&place)?, u64::MAX).ok();
    // The ledger keeps every document as plan.json, and a change under its own name too.
    files.retain(|file, bytes| file != PLAN_FILE || !Change::is_meant(bytes));
    for (_, change) in changes_naming(&project.folder(&place)?) {
        files.retain(|_, bytes| bytes.as_slice() != change.bytes());
    }
    if there.is_some_and(|bytes| Digest::of(&bytes) != stored.plan) {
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
