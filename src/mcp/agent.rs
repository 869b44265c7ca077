//! Adapts an agent to the workflow `User` trait.

use std::io::{Cursor, Read};
use std::sync::Arc;

use crate::review::{self, Page, Style};
use crate::workflow::{self, Event, Teller, User, WorkflowError};

/// A non-interactive user that supplies input text and collects output text.
#[derive(Default)]
pub(super) struct Agent {
    input: Cursor<Vec<u8>>,
    heard: String,
}

impl Agent {
    /// Creates an agent with `text` as its standard input.
    pub(super) fn giving(text: String) -> Self {
        Self { input: Cursor::new(text.into_bytes()), heard: String::new() }
    }

    /// Returns the collected output.
    pub(super) fn heard(self) -> String {
        self.heard
    }
}

impl User for Agent {
    fn hear(&mut self, event: Event<'_>) {
        match event {
            Event::Plan(page) => {
                self.heard.push_str(&review::terminal(page, Style::default()).text);
            }
            Event::Note(text) | Event::Warning(text) => {
                self.heard.push_str(&review::message("", text, None));
            }
            Event::Unchanged(target) => self.heard.push_str(&workflow::unchanged(target)),
            Event::Progress(_) | Event::Sending { .. } | Event::Signed(_) | Event::Asking => {}
        }
    }

    fn answers(&self) -> bool {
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

    fn teller(&self) -> Teller {
        Arc::new(|_| {})
    }
}
