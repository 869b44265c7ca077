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

use super::preview::Directory;
use crate::apply::report::{Report, Stop};
use crate::apply::{Execute, Run};
use crate::document::effect::FileChange;
use crate::document::ids::Digest;
use crate::document::statement::{ApprovalId, Fate};
use crate::error_chain;
use crate::files::{self, FileError, Folder};
use crate::ledger::Ledger;
use crate::plan::Plan;

pub use write::{WriteError, write};

impl Execute for Directory<'_> {
    fn execute(&self, plan: &Plan, run: &Run<'_>) -> Report {
        let files = files(plan);
        match self.folder(&files) {
            Ok(folder) if plan.document().proposal.edit().is_some() => {
                execute_edits(&files, &folder, run)
            }
            Ok(folder) => execute(&files, &folder, run),
            Err(error) => {
                let mut report = unopened(&files, error);
                unseen(run, &mut report);
                report
            }
        }
    }

    fn abandoned(&self, plan: &Plan, attempts: &[ApprovalId], _ledger: &Ledger) -> Report {
        let files = files(plan);
        match self.folder(&files) {
            Ok(folder) => given_up(&files, &folder, attempts),
            Err(error) => unopened(&files, error),
        }
    }
}

impl Directory<'_> {
    fn folder(&self, files: &[FileChange]) -> Result<Folder, FileError> {
        let path = self.target.path.as_str();
        let deletes_all = !files.is_empty() && files.iter().all(|file| file.after.is_none());
        let project = files::open_folder(self.project)?;
        match project.folder(path) {
            // Git removes a folder along with its last file.
            Err(error) if error.is_absent() && deletes_all => project.folder_made(path),
            folder => folder,
        }
    }
}

fn files(plan: &Plan) -> Vec<FileChange> {
    plan.files_in_order().into_iter().cloned().collect()
}

/// Files recorded per durable ledger write.
const TOGETHER: usize = 64;

/// Writes `files` under `folder`, the target's root. `run` determines whether this resumes.
pub fn execute(files: &[FileChange], folder: &Folder, run: &Run<'_>) -> Report {
    wrote(files, folder, (run, run.resumes()))
}

/// Like [`execute`], for edited files that merging their pull request may already have written.
pub fn execute_edits(files: &[FileChange], folder: &Folder, run: &Run<'_>) -> Report {
    wrote(files, folder, (run, true))
}

/// `written` allows files to have their new contents already.
fn wrote(files: &[FileChange], folder: &Folder, (run, written): (&Run<'_>, bool)) -> Report {
    let mut report = report(files);
    if let Err(stop) = go(files, folder, (run, written), &mut report) {
        report.stopped(stop);
    }
    report
}

/// The report for a target folder that cannot be opened. Nothing was written.
pub fn unopened(files: &[FileChange], error: FileError) -> Report {
    let mut report = report(files);
    report.stopped(at(".", error));
    report
}

/// Reports which files abandoned attempts wrote, which they did not, and which match neither state.
/// Removes their temporary files and changes nothing else.
pub fn given_up(files: &[FileChange], folder: &Folder, rounds: &[ApprovalId]) -> Report {
    let mut report = report(files);
    for (at, change) in files.iter().enumerate() {
        let live = write::live(folder, change);
        let (before, after) = (digest(&change.before), digest(&change.after));
        if live.is(after) {
            report.already_written(at, after);
        } else if !live.is(before) {
            report.refused(at, live.unexpected(change));
        }
    }
    if let Err(stop) = tidy(files, folder, rounds) {
        report.stopped(stop);
    }
    report
}

fn go(
    files: &[FileChange],
    folder: &Folder,
    (run, written): (&Run<'_>, bool),
    report: &mut Report,
) -> Result<(), Stop> {
    let root = tagged(files, folder, run).inspect_err(|_| unseen(run, report))?;
    survey(files, &root, (run, written), report)?;
    if run.resumes() {
        tidy(files, &root, run.spent.resumes())?;
    }
    let open = |(at, _): &(usize, &FileChange)| report.fate(*at) != Some(Fate::AlreadyWritten);
    let open: Vec<(usize, &FileChange)> = files.iter().enumerate().filter(open).collect();
    open.chunks(TOGETHER).try_for_each(|some| write_some(some, &root, run, report))
}

/// Validates all paths, then returns the folder with temporary files tagged for this attempt.
fn tagged(files: &[FileChange], folder: &Folder, run: &Run<'_>) -> Result<Folder, Stop> {
    for change in files {
        write::check_path(folder, &change.path)?;
    }
    folder.tagged(run.spent.apply_id().as_str()).map_err(|source| at(".", source))
}

/// Marks the outcome as unknown if earlier attempts started writes that could not be checked.
pub(super) fn unseen(run: &Run<'_>, report: &mut Report) {
    if !run.spent.begun_before().is_empty() {
        report.lost_sight();
    }
}

/// Records a batch of files, then writes them one by one.
fn write_some(
    some: &[(usize, &FileChange)],
    root: &Folder,
    run: &Run<'_>,
    report: &mut Report,
) -> Result<(), Stop> {
    run.wanted()?;
    run.in_time()?;
    for (at, change) in some {
        still_as_planned(*at, change, root, report)?;
    }
    let items = some
        .iter()
        .map(|(_, change)| (change.path.as_str(), digest(&change.before), digest(&change.after)));
    let begun = run.ledger.begin_all(run.spent, items);
    let begun = begun.map_err(|error| Stop::Ledger(Box::new(error)))?;
    for (index, (recorded, (at, change))) in begun.into_iter().zip(some).enumerate() {
        if index > 0 {
            run.wanted()?;
        }
        // Syncing the records and writing the earlier files may have taken a long time.
        run.in_time()?;
        still_as_planned(*at, change, root, report)?;
        let written = write(recorded, change, root).map_err(|error| {
            wrote_badly(report, *at, &error);
            Stop::Write { path: change.path.clone(), source: Box::new(error) }
        })?;
        report.wrote(*at, digest(&change.after));
        let noted = run.ledger.done(run.spent, written);
        noted.map_err(|error| Stop::Ledger(Box::new(error)))?;
    }
    Ok(())
}

fn still_as_planned(
    at: usize,
    change: &FileChange,
    root: &Folder,
    report: &mut Report,
) -> Result<(), Stop> {
    let found = write::live(root, change);
    match found.is(digest(&change.before)) {
        true => Ok(()),
        false => Err(report.refused(at, found.unexpected(change))),
    }
}

/// Checks every file before the first write, to find most problems while nothing has changed.
fn survey(
    files: &[FileChange],
    root: &Folder,
    (run, written): (&Run<'_>, bool),
    report: &mut Report,
) -> Result<(), Stop> {
    let mut stop = None;
    for (at, change) in files.iter().enumerate() {
        let live = write::live(root, change);
        let (before, after) = (digest(&change.before), digest(&change.after));
        if live.is(before) {
            continue;
        }
        if written && live.is(after) {
            report.already_written(at, after);
            continue;
        }
        let unexpected = report.refused(at, live.unexpected(change));
        if run.spent.begun_before().contains(&change.path) {
            // This apply may have written it before another writer changed it.
            report.took_effect();
        }
        stop.get_or_insert(unexpected);
    }
    stop.map_or(Ok(()), Err)
}

/// Removes the temporary files of killed attempts and syncs the folders that they changed.
fn tidy(files: &[FileChange], root: &Folder, rounds: &[ApprovalId]) -> Result<(), Stop> {
    let mut folders = BTreeSet::new();
    for change in files {
        let mut path = change.path.as_str();
        while !path.is_empty() {
            (path, _) = write::split(path);
            folders.insert(path);
        }
    }
    for path in folders {
        let tidied = match root.folder(path) {
            Err(error) if error.is_absent() => Ok(()),
            Err(error) => Err(error),
            Ok(folder) => tidy_folder(&folder, rounds),
        };
        tidied.map_err(|source| at(path, source))?;
    }
    Ok(())
}

fn tidy_folder(folder: &Folder, rounds: &[ApprovalId]) -> Result<(), FileError> {
    for earlier in rounds {
        folder.remove_temporary(earlier.as_str())?;
    }
    folder.settle()
}

fn report(files: &[FileChange]) -> Report {
    Report::new(files.iter().map(|change| change.path.clone()))
}

fn wrote_badly(report: &mut Report, index: usize, error: &WriteError) {
    match error {
        WriteError::Unrecorded | WriteError::Untouched(_) | WriteError::Secrets(_) => {}
        WriteError::Unknown(_) => report.lost_sight(),
        WriteError::Differs => report.took_effect(),
    }
    report.failed(index, None, error_chain::line(error));
}

fn at(path: &str, source: FileError) -> Stop {
    Stop::File { path: path.to_owned(), source }
}

fn digest(text: &Option<String>) -> Option<Digest> {
    text.as_ref().map(|text| Digest::of(text.as_bytes()))
}
