//! Adapts an agent to the workflow `User` trait.

use countersign_commands::{Event, User};
use countersign_project::custody::masked::{Masked, Masker};
use countersign_review::Style;

/// A non-interactive user that collects output text.
pub(super) struct Agent<'m> {
    pub(super) masker: &'m Masker,
    pub(super) output: Vec<Masked>,
}

impl User for Agent<'_> {
    fn masker(&self) -> Option<&Masker> {
        Some(self.masker)
    }

    fn on_event(&mut self, event: Event<'_>) {
        let masker = self.masker;
        self.output.push(match event {
            Event::Plans(pages) => countersign_review::masked_text(pages, Style::default(), masker),
            Event::Note(text) | Event::Warning(text) => masker.mask_rendered(
                &countersign_review::message("", masker.mask_message(text).as_str(), None),
            ),
            Event::Unchanged(target) => {
                masker.mask_message(&countersign_commands::unchanged_message(target))
            }
            Event::Progress(_) | Event::Sending { .. } | Event::Signed(_) | Event::Prompting => {
                return;
            }
        });
    }
}
