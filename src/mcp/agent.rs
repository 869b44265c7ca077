//! Adapts an agent to the workflow `User` trait.

use std::io::{Cursor, Read};
use std::sync::Arc;

use crate::review::{self, Page, Style};
use crate::workflow::{self, Event, ProgressCallback, User, WorkflowError};

/// A non-interactive user that supplies input text and collects output text.
#[derive(Default)]
pub(super) struct Agent {
    input: Cursor<Vec<u8>>,
    output: String,
}

impl Agent {
    /// Creates an agent with `text` as its standard input.
    pub(super) fn with_input(text: String) -> Self {
        Self { input: Cursor::new(text.into_bytes()), output: String::new() }
    }

    /// Returns the collected output.
    pub(super) fn into_output(self) -> String {
        self.output
    }
}

impl User for Agent {
    fn on_event(&mut self, event: Event<'_>) {
        match event {
            Event::Plan(page) => {
                self.output.push_str(&review::terminal(page, Style::default()).text);
            }
            Event::Note(text) | Event::Warning(text) => {
                self.output.push_str(&review::message("", text, None));
            }
            Event::Unchanged(target) => self.output.push_str(&workflow::unchanged_message(target)),
            Event::Progress(_) | Event::Sending { .. } | Event::Signed(_) | Event::Prompting => {}
        }
    }

    fn can_prompt(&self) -> bool {
        false
    }

    fn ask(&mut self, question: &str, flag: &str) -> Result<String, WorkflowError> {
        Err(WorkflowError::unanswered(question, flag))
    }

    fn review(&mut self, _: &Page<'_>) -> bool {
        false
    }

    fn input(&mut self) -> &mut dyn Read {
        &mut self.input
    }

    fn progress_callback(&self) -> ProgressCallback {
        Arc::new(|_| {})
    }
}
