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

    /// Records the lines that an edit removes by quoting them, and so on purpose.
    pub(super) fn record_quoted(&mut self, before: &str, after: &str) {
        self.quoted_lines.extend(lines_only_in(before, after).into_iter().map(str::to_owned));
    }

    /// Refuses edits of the work tree that would drop somebody's uncommitted lines.
    pub(super) fn ensure_work_is_kept(&self) -> Result<(), WorkflowError> {
        let written = files::open_or_create_private_folder(&self.session.state()?.join(WRITTEN))?;
        for FileChange { path, before, after } in self.files.edits() {
            let Some(committed) = self.files.committed(path)? else { return Ok(()) };
            let [before, after] = [before, after].map(|text| text.as_deref().unwrap_or_default());
            let uncommitted = lines_only_in(before, &committed);

            // An agent may take back its own edits. Both digests are kept, as this edit may yet fail.
            let record =
                Digest::of(self.project.join(path).as_os_str().as_encoded_bytes()).to_string();
            let [old, new] = [before, after].map(|text| Digest::of(text.as_bytes()).to_string());
            let recorded = written.read_if_exists(&record, 1 << 10)?.unwrap_or_default();
            if uncommitted.is_empty() || String::from_utf8_lossy(&recorded).contains(&old) {
                written.replace(&record, format!("{old} {new}").as_bytes(), Mode::Private)?;
                continue;
            }
            let mut removed = lines_only_in(before, after).into_iter();
            if removed.any(|line| uncommitted.contains(&line) && !self.quoted_lines.contains(line))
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
