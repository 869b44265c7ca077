//! Adapts the person at the browser to the workflow `User` trait.

use std::collections::VecDeque;

use countersign_commands::{Event, User};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Page;

/// A non-interactive user whose answers come from a submitted form.
pub(super) struct BrowserUser {
    answers: VecDeque<String>,
    /// Warnings to show on the result page.
    pub(super) warnings: Vec<String>,
}

impl BrowserUser {
    /// A user with these answers, in question order.
    pub(super) fn with_answers(answers: Vec<String>) -> Self {
        Self { answers: answers.into(), warnings: Vec::new() }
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
        let answer = self.answers.pop_front().map(|answer| answer.trim().to_owned());
        answer.ok_or_else(|| WorkflowError::unanswered(question, flag))
    }

    /// The user reviewed the plan before submitting the form.
    fn review(&mut self, _: &Page<'_>) -> bool {
        true
    }
}
