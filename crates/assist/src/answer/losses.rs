//! Keeps an answer from destroying what its author has not seen, or what Git cannot bring back.

use std::collections::BTreeMap;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::FileChange;
use countersign_project::files::{self, Mode};
use countersign_project::workflow_error::WorkflowError;

use super::Resolver;

/// The folder in the state folder with the digest of what `--edit` last wrote to each file.
const WRITTEN: &str = "edited-files";

/// The lines that one text has more often than another, whatever their place and indentation.
pub(super) fn lines_only_in<'t>(text: &'t str, other: &str) -> Vec<&'t str> {
    let mut available = BTreeMap::<&str, usize>::new();
    for line in other.lines() {
        *available.entry(line.trim()).or_default() += 1;
    }
    let mut surplus = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        match available.get_mut(line) {
            Some(count @ 1..) => *count -= 1,
            _ => surplus.push(line),
        }
    }
    surplus
}

impl Resolver<'_, '_, '_> {
    /// Refuses to replace or delete a file that the model was not shown whole.
    pub(super) fn ensure_seen(&mut self, path: &str) -> Result<(), WorkflowError> {
        if self.files.original(path).is_some() && self.session.user().has_not_seen(path) {
            return Err(self.refuse(
                format!(
                    "{path} exists and was not shown whole, so it cannot be replaced or deleted"
                ),
                &format!("look up file/{path} first, or give a new file another path"),
            ));
        }
        Ok(())
    }

    /// Records the lines that an edit removes or adds by quoting them, and so on purpose.
    pub(super) fn record_quoted(&mut self, path: &str, before: &str, after: &str) {
        let lines = [lines_only_in(before, after), lines_only_in(after, before)].concat();
        self.quoted_lines.extend(lines.into_iter().map(|line| (path.to_owned(), line.to_owned())));
    }

    /// Refuses edits of the work tree that would drop somebody's uncommitted lines.
    pub(super) fn ensure_work_is_kept(&self) -> Result<(), WorkflowError> {
        let written = files::open_or_create_private_folder(&self.session.state()?.join(WRITTEN))?;
        for FileChange { path, before, after } in self.files.edits() {
            // Without a commit, all is uncommitted. Edits stay possible, but nothing could restore a file.
            let kept = after.as_ref().and(before.clone());
            let committed = self.files.committed(path)?.or(kept).unwrap_or_default();
            let [before, after] = [before, after].map(|text| text.as_deref().unwrap_or_default());
            let added_by_user = lines_only_in(before, &committed);
            let removed_by_user = lines_only_in(&committed, before);

            // An agent may take back its own edits. Both digests are kept, as this edit may yet fail.
            let record =
                Digest::of(self.project.join(path).as_os_str().as_encoded_bytes()).to_string();
            let [old, new] = [before, after].map(|text| Digest::of(text.as_bytes()).to_string());
            let recorded = written.read_if_exists(&record, 1 << 10)?.unwrap_or_default();
            let is_clean = added_by_user.is_empty() && removed_by_user.is_empty();
            if is_clean || String::from_utf8_lossy(&recorded).contains(&old) {
                written.replace(&record, format!("{old} {new}").as_bytes(), Mode::Private)?;
                continue;
            }
            let lost = lines_only_in(before, after)
                .into_iter()
                .filter(|line| added_by_user.contains(line));
            let restored = lines_only_in(after, before)
                .into_iter()
                .filter(|line| removed_by_user.contains(line));
            if lost
                .chain(restored)
                .any(|line| !self.quoted_lines.contains(&(path.clone(), line.to_owned())))
            {
                return Err(WorkflowError::new(
                    Code::Error,
                    format!("the edits would destroy uncommitted lines of {path}"),
                )
                .hint("commit that file first, or give exact edits that keep those lines"));
            }
        }
        Ok(())
    }
}
