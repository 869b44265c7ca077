//! Writes the files of a plan in order. Each is written only if it still matches the plan, and only
//! after the ledger has recorded it, which happens in batches. The first failure stops the apply.
//!
//! An apply that resumes after a crash writes files that have their old contents, skips those that
//! have their new contents, and stops on anything else. Edited files are always handled this way,
//! since a merge may have written them. A race of microseconds remains between the last check of a
//! file and its replacement.

mod rendered;
mod write;

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_core::error_chain;
use countersign_gate::apply::{Execute, ExecuteContext, Report, StopReason};
use countersign_ledger::Ledger;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::receipt::Fate;
use countersign_manifest::kustomization::split;
use countersign_plan::Plan;
use countersign_project::files::{self, FileError, Folder};

use super::preview::Directory;

pub use write::{WriteError, write};

impl Execute for Directory<'_> {
    fn execute(&self, plan: &Plan, context: &ExecuteContext<'_>) -> Report {
        let files = planned_files(plan);
        match self.open_root(&files) {
            // Merging their pull request may already have written edited files.
            Ok(folder) if plan.document().proposal.edit().is_some() => {
                write_and_report(&files, &folder, (context, true))
            }
            Ok(folder) => execute(&files, &folder, context),
            Err(error) => {
                let mut report = report_open_failure(&files, error);
                mark_unchecked(context, &mut report);
                report
            }
        }
    }

    fn report_abandoned(&self, plan: &Plan, attempts: &[ApprovalId], _ledger: &Ledger) -> Report {
        let files = planned_files(plan);
        match self.open_root(&files) {
            Ok(folder) => report_abandoned(&files, &folder, attempts),
            Err(error) => report_open_failure(&files, error),
        }
    }
}

impl Directory<'_> {
    fn open_root(&self, files: &[FileChange]) -> Result<Folder, FileError> {
        let path = self.target.path.as_str();
        let deletes_all = !files.is_empty() && files.iter().all(|file| file.after.is_none());
        let project = files::open_folder(self.project)?;
        match project.folder(path) {
            // Git removes a folder along with its last file.
            Err(error) if error.is_absent() && deletes_all => project.ensure_folder(path),
            folder => folder,
        }
    }
}

fn planned_files(plan: &Plan) -> Vec<FileChange> {
    plan.files_in_order().into_iter().cloned().collect()
}

/// Files recorded per durable ledger write.
const RECORD_BATCH_SIZE: usize = 64;

/// Writes `files` under `folder`, the target's root. `context` determines whether this resumes.
pub fn execute(files: &[FileChange], folder: &Folder, context: &ExecuteContext<'_>) -> Report {
    write_and_report(files, folder, (context, context.resumes()))
}

/// `written` allows files to have their new contents already.
fn write_and_report(
    files: &[FileChange],
    folder: &Folder,
    (run, written): (&ExecuteContext<'_>, bool),
) -> Report {
    let mut report = new_report(files);
    if let Err(stop) = write_files(files, folder, (run, written), &mut report) {
        report.set_stop(stop);
    }
    report
}

/// The report for a target folder that cannot be opened. Nothing was written.
fn report_open_failure(files: &[FileChange], error: FileError) -> Report {
    let mut report = new_report(files);
    report.set_stop(file_stop(".", error));
    report
}

/// Reports which files abandoned attempts wrote, which they did not, and which match neither state.
/// Removes their temporary files and changes nothing else.
fn report_abandoned(files: &[FileChange], folder: &Folder, rounds: &[ApprovalId]) -> Report {
    let mut report = new_report(files);
    for (at, change) in files.iter().enumerate() {
        let live = write::read_live(folder, change);
        let (before, after) = (digest(&change.before), digest(&change.after));
        if live.has_digest(after) {
            report.mark_already_written(at, after);
        } else if !live.has_digest(before) {
            report.mark_refused(at, live.into_stop(change));
        }
    }
    if let Err(stop) = clean_up(files, folder, rounds) {
        report.set_stop(stop);
    }
    report
}

fn write_files(
    files: &[FileChange],
    folder: &Folder,
    (run, written): (&ExecuteContext<'_>, bool),
    report: &mut Report,
) -> Result<(), StopReason> {
    let root = prepare_root(files, folder, run).inspect_err(|_| mark_unchecked(run, report))?;
    preflight(files, &root, (run, written), report)?;
    if run.resumes() {
        clean_up(files, &root, run.spent.resumes())?;
    }
    let open = |(at, _): &(usize, &FileChange)| report.fate(*at) != Some(Fate::AlreadyWritten);
    let open: Vec<(usize, &FileChange)> = files.iter().enumerate().filter(open).collect();
    open.chunks(RECORD_BATCH_SIZE).try_for_each(|some| write_batch(some, &root, run, report))
}

/// Validates all paths, then returns the folder with temporary files tagged for this attempt.
fn prepare_root(
    files: &[FileChange],
    folder: &Folder,
    context: &ExecuteContext<'_>,
) -> Result<Folder, StopReason> {
    for change in files {
        write::check_path(folder, &change.path)?;
    }
    folder.tagged(context.spent.apply_id().as_str()).map_err(|source| file_stop(".", source))
}

/// Marks the outcome as unknown if earlier attempts started writes that could not be checked.
pub(super) fn mark_unchecked(context: &ExecuteContext<'_>, report: &mut Report) {
    if !context.spent.begun_before().is_empty() {
        report.mark_indeterminate();
    }
}

/// Records a batch of files, then writes them one by one.
fn write_batch(
    some: &[(usize, &FileChange)],
    root: &Folder,
    context: &ExecuteContext<'_>,
    report: &mut Report,
) -> Result<(), StopReason> {
    context.ensure_not_interrupted()?;
    context.ensure_not_expired()?;
    for (at, change) in some {
        ensure_unchanged(*at, change, root, report)?;
    }
    let items = some
        .iter()
        .map(|(_, change)| (change.path.as_str(), digest(&change.before), digest(&change.after)));
    let begun = context.ledger.begin_all(context.spent, items);
    let begun = begun.map_err(|error| StopReason::Ledger(Box::new(error)))?;
    for (index, (recorded, (at, change))) in begun.into_iter().zip(some).enumerate() {
        if index > 0 {
            context.ensure_not_interrupted()?;
        }
        // Syncing the records and writing the earlier files may have taken a long time.
        context.ensure_not_expired()?;
        ensure_unchanged(*at, change, root, report)?;
        let written = write(recorded, change, root).map_err(|error| {
            report_write_error(report, *at, &error);
            StopReason::Write { path: change.path.clone(), source: Box::new(error) }
        })?;
        report.mark_written(*at, digest(&change.after));
        let noted = context.ledger.record_done(context.spent, written);
        noted.map_err(|error| StopReason::Ledger(Box::new(error)))?;
    }
    Ok(())
}

fn ensure_unchanged(
    at: usize,
    change: &FileChange,
    root: &Folder,
    report: &mut Report,
) -> Result<(), StopReason> {
    let found = write::read_live(root, change);
    match found.has_digest(digest(&change.before)) {
        true => Ok(()),
        false => Err(report.mark_refused(at, found.into_stop(change))),
    }
}

/// Checks every file before the first write, to find most problems while nothing has changed.
fn preflight(
    files: &[FileChange],
    root: &Folder,
    (run, written): (&ExecuteContext<'_>, bool),
    report: &mut Report,
) -> Result<(), StopReason> {
    let mut stop = None;
    for (at, change) in files.iter().enumerate() {
        let live = write::read_live(root, change);
        let (before, after) = (digest(&change.before), digest(&change.after));
        if live.has_digest(before) {
            continue;
        }
        if written && live.has_digest(after) {
            report.mark_already_written(at, after);
            continue;
        }
        let unexpected = report.mark_refused(at, live.into_stop(change));
        if run.spent.begun_before().contains(&change.path) {
            // This apply may have written it before another writer changed it.
            report.mark_changed();
        }
        stop.get_or_insert(unexpected);
    }
    stop.map_or(Ok(()), Err)
}

/// Removes the temporary files of killed attempts and syncs the folders that they changed.
fn clean_up(files: &[FileChange], root: &Folder, rounds: &[ApprovalId]) -> Result<(), StopReason> {
    let mut folders = BTreeSet::new();
    for change in files {
        let mut path = change.path.as_str();
        while !path.is_empty() {
            (path, _) = split(path);
            folders.insert(path);
        }
    }
    for path in folders {
        let tidied = match root.folder(path) {
            Err(error) if error.is_absent() => Ok(()),
            Err(error) => Err(error),
            Ok(folder) => clean_up_folder(&folder, rounds),
        };
        tidied.map_err(|source| file_stop(path, source))?;
    }
    Ok(())
}

fn clean_up_folder(folder: &Folder, rounds: &[ApprovalId]) -> Result<(), FileError> {
    for earlier in rounds {
        folder.remove_temporary(earlier.as_str())?;
    }
    folder.sync_entries()
}

fn new_report(files: &[FileChange]) -> Report {
    Report::new(files.iter().map(|change| change.path.clone()))
}

fn report_write_error(report: &mut Report, index: usize, error: &WriteError) {
    match error {
        WriteError::Unrecorded | WriteError::Untouched(_) | WriteError::Secrets(_) => {}
        WriteError::Unknown(_) => report.mark_indeterminate(),
        WriteError::Differs => report.mark_changed(),
    }
    report.mark_failed(index, None, error_chain::to_line(error));
}

fn file_stop(path: &str, source: FileError) -> StopReason {
    StopReason::File { path: path.to_owned(), source }
}

fn digest(text: &Option<String>) -> Option<Digest> {
    text.as_ref().map(|text| Digest::of(text.as_bytes()))
}
