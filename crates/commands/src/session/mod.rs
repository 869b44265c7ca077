//! The interface between a workflow and its caller.

pub mod builds;
pub mod checkout;
pub(crate) mod context;
mod declared_secrets;
pub mod external_access;
pub mod keys;
pub mod masker;
pub(crate) mod masking_key;
pub mod secrets;

use std::io::{self, Cursor, Read};
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_project::custody::masked::{Masked, Masker};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Page;

use crate::Context;
use crate::approve::SignedDecision;

/// An event that a workflow reports while it runs.
#[derive(Debug)]
pub enum Event<'e> {
    /// The current step.
    Progress(&'e str),
    /// An informational message.
    Note(&'e str),
    /// A message that must be shown even in quiet mode.
    Warning(&'e str),
    /// The plans of one change were created or found to be unchanged, and are ready to display.
    Plans(&'e [Page<'e>]),
    /// A target already matches the proposal.
    Unchanged(&'e Label),
    /// A decision was signed, or prepared.
    Signed(&'e SignedDecision),
    /// Text that will be sent to a third party if the user confirms the next prompt.
    Sending {
        /// The text.
        text: &'e Masked,
        /// Where it goes.
        address: &'e str,
    },
    /// Another component is about to prompt on the terminal, for example for a passphrase.
    Prompting,
}

/// Reports progress from any thread.
pub type ProgressCallback = Arc<dyn Fn(&str) + Send + Sync>;

/// The caller of a workflow. By default it answers nothing, is shown nothing and has no input.
pub trait User {
    /// Handles an event as it occurs.
    fn on_event(&mut self, event: Event<'_>);

    /// Whether the user can answer prompts.
    fn can_prompt(&self) -> bool {
        false
    }

    /// Prompts for one line. `flag` is the option that supplies the answer non-interactively.
    ///
    /// # Errors
    /// The user cannot be prompted.
    fn ask(&mut self, question: &str, flag: &str) -> Result<String, WorkflowError> {
        Err(WorkflowError::unanswered(question, flag))
    }

    /// Shows the lines that the next prompt is about, with their indentation.
    fn show_listing(&mut self, _lines: &[String]) {}

    /// Shows plans before they are signed. Returns whether they were shown in full.
    fn review(&mut self, _pages: &[Page<'_>]) -> bool {
        false
    }

    /// The stream to read for the input `-`.
    fn input(&mut self) -> &mut dyn Read {
        // It has no size, so nothing is allocated.
        Box::leak(Box::new(io::empty()))
    }

    /// What has put the placeholders into the files that this caller was shown, if it is an agent.
    fn masker(&self) -> Option<&Masker> {
        None
    }

    /// Whether the author of the input is known not to have seen all of a file.
    fn has_not_seen(&self, _path: &str) -> bool {
        false
    }

    /// Returns a callback for reporting progress from other threads.
    fn progress_callback(&self) -> ProgressCallback {
        Arc::new(|_| {})
    }
}

/// A caller that ignores every event.
struct Nobody;

impl User for Nobody {
    fn on_event(&mut self, _: Event<'_>) {}
}

/// One workflow call: its context and its caller.
pub struct Session<'u> {
    context: Arc<Context>,
    user: &'u mut dyn User,
    sandboxed: bool,
    /// Takes the place of the caller's input.
    input: Option<Cursor<String>>,
    /// Directories whose approvals are read with every plan, as typed after `apply --approvals`.
    pub(crate) approval_directories: Vec<PathBuf>,
}

impl<'u> Session<'u> {
    /// Starts a session for `user`.
    pub fn new(context: &Arc<Context>, user: &'u mut dyn User) -> Self {
        Self {
            context: Arc::clone(context),
            user,
            sandboxed: false,
            input: None,
            approval_directories: Vec::new(),
        }
    }

    /// Starts a session that reports to nobody.
    pub fn silent(context: &Arc<Context>) -> Self {
        // It has no size, so nothing is allocated.
        Self::new(context, Box::leak(Box::new(Nobody)))
    }

    /// Supplies a text as the input `-`.
    pub fn with_input(self, text: &str) -> Self {
        Self { input: Some(Cursor::new(text.to_owned())), ..self }
    }

    /// A session for the same caller that takes the trusted side from `folder`.
    pub fn with_rules(&mut self, folder: &std::path::Path) -> Session<'_> {
        let context = Arc::new(self.context.with_trusted_folder(folder));
        Session {
            context,
            user: &mut *self.user,
            sandboxed: self.sandboxed,
            input: None,
            approval_directories: self.approval_directories.clone(),
        }
    }

    /// Runs modules and providers in a sandbox for the rest of the session.
    pub fn enable_sandbox(&mut self) {
        self.sandboxed = true;
    }

    pub(super) fn is_sandboxed(&self) -> bool {
        self.sandboxed
    }

    /// The context, for sharing with another session.
    pub fn shared_context(&self) -> Arc<Context> {
        Arc::clone(&self.context)
    }

    /// The caller.
    pub fn user(&mut self) -> &mut dyn User {
        self.user
    }

    /// Passes an event on to the user.
    pub fn notify(&mut self, event: Event<'_>) {
        self.user.on_event(event);
    }

    /// Says what the command is doing now.
    pub fn progress(&mut self, text: &str) {
        tracing::info!("{text}");
        self.user.on_event(Event::Progress(text));
    }

    /// Tells the user something that needs no action.
    pub fn note(&mut self, text: &str) {
        tracing::info!(kind = "note", "{text}");
        self.user.on_event(Event::Note(text));
    }

    /// Tells the user something that may need action.
    pub fn warn(&mut self, text: &str) {
        tracing::warn!("{text}");
        self.user.on_event(Event::Warning(text));
    }

    /// Pauses progress output before a prompt.
    pub(super) fn pause_progress(&mut self) {
        self.user.on_event(Event::Prompting);
    }

    /// Whether a person is there to answer.
    pub fn can_prompt(&self) -> bool {
        self.user.can_prompt()
    }

    /// Asks a question; `flag` gives the answer where nobody can be asked.
    pub fn ask(&mut self, question: &str, flag: &str) -> Result<String, WorkflowError> {
        self.user.ask(question, flag)
    }

    /// Whether the user answers a question with yes. Without a terminal, they do not.
    pub fn confirms(&mut self, question: &str) -> bool {
        let answer = self.ask(question, "").unwrap_or_default();
        is_yes(&answer)
    }

    pub(super) fn review(&mut self, pages: &[Page<'_>]) -> bool {
        self.user.review(pages)
    }

    pub(super) fn input(&mut self) -> &mut dyn Read {
        match &mut self.input {
            Some(text) => text,
            None => self.user.input(),
        }
    }

    /// Reports progress from another thread.
    pub fn progress_callback(&self) -> ProgressCallback {
        self.user.progress_callback()
    }
}

/// Whether the answer to a question with `[y/N]` is yes.
pub fn is_yes(answer: &str) -> bool {
    matches!(answer.to_lowercase().as_str(), "y" | "yes")
}

impl Deref for Session<'_> {
    type Target = Context;

    fn deref(&self) -> &Context {
        &self.context
    }
}
