//! Tells from committed records where a pull request has merged the branch, and was then fast-forwarded.
//! The first parent of such a merge commit is the pull request, and the second is where the branch was.

use std::collections::BTreeSet;

use super::line::CommitReader;
use crate::change::NAME_SUFFIX;
use crate::records::{CHANGE_FILE, is_decision, split_plan_path};

/// A merge commit whose first parent may belong to a pull request.
pub(super) struct Fork<'f> {
    /// Its second parent with those first parents that its first parent lacks.
    pub(super) brought: &'f [&'f str],
    /// The commits with one parent that only its first parent leads to, oldest first.
    pub(super) skipped: &'f [&'f str],
    /// The commits of the line that follow it up to the next merge commit, oldest first.
    pub(super) later: &'f [&'f str],
}

impl Fork<'_> {
    /// Whether the skipped commits can be those of one pull request: none of them edits a file after
    /// somebody has signed. Otherwise the line could leave out merges, and the pushes between them.
    pub(super) fn may_skip(&self, reader: &mut dyn CommitReader) -> bool {
        let signed = self.skipped.iter().position(|commit| signs(&reader.plan_files(commit)));
        let mut since = self.skipped.iter().skip(signed.unwrap_or(self.skipped.len()));
        since.all(|commit| !reader.has_edits(commit))
    }

    /// Whether the first parent looks more like a pull request than the second. This is only a guess.
    pub(super) fn is_likely(&self, reader: &mut dyn CommitReader) -> bool {
        let own = Vec::from_iter(self.skipped.iter().flat_map(|commit| reader.plan_files(commit)));
        let mut has_new_change = false;
        for (count, commit) in (1..).zip(self.later) {
            let files = reader.plan_files(commit);
            has_new_change |= files.iter().any(|file| file.ends_with(CHANGE_FILE));
            if !signs(&files) {
                continue;
            }
            let own_directories = directories(&own, |_| true);
            let signs_own = !directories(&files, is_decision).is_disjoint(&own_directories);
            // A change that comes without edits is about those before the merge commit.
            let mut since = self.later.iter().take(count);
            if signs_own || (has_new_change && since.all(|commit| !reader.has_edits(commit))) {
                return true;
            }
            break;
        }
        // One pull request has one change. The branch may have had many, and deleted them since.
        let theirs = Vec::from_iter(self.brought.iter().flat_map(|id| reader.plan_files(id)));
        let signed = directories(&theirs, is_decision);
        signs(&own) && signed.iter().filter(|name| name.ends_with(NAME_SUFFIX)).count() > 1
    }
}

fn signs(files: &[String]) -> bool {
    !directories(files, is_decision).is_empty()
}

/// The directories of `plans/` that have a `wanted` one of these files.
fn directories(files: &[String], wanted: fn(&str) -> bool) -> BTreeSet<&str> {
    let split = files.iter().filter_map(|path| split_plan_path(path));
    split.filter(|(_, file)| wanted(file)).map(|(name, _)| name).collect()
}
