//! The caller of `plan` during `ask`: the person, with the files as their model was shown them.

use std::collections::BTreeSet;

use countersign_commands::session::ProgressCallback;
use countersign_commands::{Event, User};
use countersign_project::custody::masked::Masker;
use countersign_project::workflow_error::WorkflowError;

/// Passes everything on to the person, and tells the planner which values the model has not seen.
pub(super) struct UserWithModel<'u> {
    pub(super) person: &'u mut dyn User,
    pub(super) masker: &'u Masker,
    /// The files that the model was shown whole.
    pub(super) seen_files: &'u BTreeSet<String>,
}

impl User for UserWithModel<'_> {
    fn on_event(&mut self, event: Event<'_>) {
        self.person.on_event(event);
    }

    fn can_prompt(&self) -> bool {
        self.person.can_prompt()
    }

    fn ask(&mut self, question: &str, flag: &str) -> Result<String, WorkflowError> {
        self.person.ask(question, flag)
    }

    fn show_listing(&mut self, lines: &[String]) {
        self.person.show_listing(lines);
    }

    fn masker(&self) -> Option<&Masker> {
        Some(self.masker)
    }

    fn has_not_seen(&self, path: &str) -> bool {
        !self.seen_files.contains(path)
    }

    fn progress_callback(&self) -> ProgressCallback {
        self.person.progress_callback()
    }
}
