//! Reads the receipts in a plan's folder, which show a clone without the ledger what was applied.
//! They are informational and authorize nothing.

use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use countersign_core::trust::envelope;
use countersign_core::trust::root::TrustRoot;
pub(crate) use countersign_gate::verify_receipt;
use countersign_manifest::document::receipt::{Outcome, Receipt};
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::files::{FileError, Folder};
use countersign_review::approvals::IgnoredApproval;

use super::folder::PlanFolder;

/// How the reason in the receipt of a superseded apply begins.
pub(crate) const SUPERSEDED: &str = "superseded by plan";

/// The receipts in a plan's folder.
#[derive(Default)]
pub(crate) struct Receipts {
    /// The newest receipt, ignoring applies that failed before writing.
    pub(crate) newest: Option<Receipt>,
    /// Files that are not valid receipts for this plan.
    pub(crate) set_aside: Vec<IgnoredApproval>,
}

/// Reads the receipts in a plan's folder and sets aside those that fail verification.
pub(crate) fn read_receipts(folder: &PlanFolder, plan: Digest, root: &TrustRoot) -> Receipts {
    let mut found = Receipts::default();
    let mut aside = |file: &str, because: String| {
        found.set_aside.push(IgnoredApproval { file: file.to_owned(), because });
    };
    let entries = match folder.folder.kind("receipts") {
        Ok(None) => return found,
        Ok(Some(_)) => folder.folder.folder("receipts").and_then(|f| Ok((f.entries()?, f))),
        Err(error) => Err(error),
    };
    let (entries, inner) = match entries {
        Ok(entries) => entries,
        Err(error) => {
            aside("receipts", error_chain::to_line(&error));
            return found;
        }
    };
    let mut newest: Option<Receipt> = None;
    for name in entries.iter().map(|entry| &entry.name).filter(|name| is_receipt_name(name)) {
        let most = u64::try_from(envelope::MAX_BYTES).unwrap_or(u64::MAX);
        let read = inner.read(name, most).map_err(|error| error_chain::to_line(&error));
        match read.and_then(|bytes| verify_receipt(&crlf_to_lf(bytes), plan, root)) {
            // Nothing was written, so the plan's state is unchanged.
            Ok(receipt) if receipt.outcome == Outcome::FailedClean => {}
            Ok(receipt) => {
                let later = |known: &Receipt| known.finished_at < receipt.finished_at;
                if newest.as_ref().is_none_or(later) {
                    newest = Some(receipt);
                }
            }
            Err(because) => aside(&format!("receipts/{name}"), because),
        }
    }
    found.newest = newest;
    found
}

fn is_receipt_name(name: &str) -> bool {
    name.ends_with(".json") && !name.starts_with('.')
}

/// Whether the plan's folder has a receipt other than a clean failure. Does not verify signatures.
pub(crate) fn was_applied(plan: &Folder) -> Result<bool, FileError> {
    if plan.kind("receipts")?.is_none() {
        return Ok(false);
    }
    let receipts = plan.folder("receipts")?;
    for entry in
        receipts.entries()?.iter().filter(|entry| !entry.folder && is_receipt_name(&entry.name))
    {
        let envelope = receipts.read(&entry.name, envelope::MAX_BYTES as u64)?;
        if countersign_ledger::receipt_outcome(&envelope) != Some(Outcome::FailedClean) {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stray_files_do_not_mark_a_plan_as_applied() {
        let root = tempfile::tempdir().unwrap();
        let receipts = root.path().join("receipts");
        std::fs::create_dir(&receipts).unwrap();
        let plan = countersign_project::files::open_folder(root.path()).unwrap();
        for (name, applied) in [(".gitkeep", false), ("._a.json", false), ("a.json", true)] {
            std::fs::write(receipts.join(name), "").unwrap();
            assert_eq!(was_applied(&plan).unwrap(), applied, "{name}");
        }
    }
}
