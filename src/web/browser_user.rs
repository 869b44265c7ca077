//! Adapts the person at the browser to the workflow `User` trait.

use countersign_commands::{Event, User};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Page;

/// A non-interactive user whose answer comes from a submitted form.
#[derive(Default)]
pub(super) struct BrowserUser {
    /// Taken by the first question.
    answer: Option<String>,
    /// The digest of the question that the form showed.
    asked: Option<Digest>,
    /// Warnings to show on the result page.
    pub(super) warnings: Vec<String>,
}

impl BrowserUser {
    /// A user with this answer; an empty one is none.
    pub(super) fn with_answer(answer: &str, asked: Option<Digest>) -> Self {
        let answer = Some(answer.trim().to_owned()).filter(|answer| !answer.is_empty());
        Self { answer, asked, warnings: Vec::new() }
    }
}

impl User for BrowserUser {
    fn on_event(&mut self, event: Event<'_>) {
        if let Event::Warning(text) = event {
            self.warnings.push(text.to_owned());
        }
    }

    /// Always `false`: a page must never ask for a passphrase.
    fn can_prompt(&self) -> bool {
        false
    }

    fn ask(&mut self, question: &str, flag: &str) -> Result<String, WorkflowError> {
        if self.asked.is_some_and(|asked| asked != Digest::of(question.as_bytes())) {
            let message = "the verdict has changed since you read it: nothing was signed";
            return Err(WorkflowError::new(Code::Error, message).hint("read it again, and answer"));
        }
        self.answer.take().ok_or_else(|| WorkflowError::unanswered(question, flag))
    }

    /// The user reviewed the plan before submitting the form.
    fn review(&mut self, _: &[Page<'_>]) -> bool {
        true
    }
}
