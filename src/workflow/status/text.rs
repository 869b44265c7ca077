//! Renders the status of a plan as text, for people and agents.

use super::{PlanStatus, State};
use crate::ledger::Round;
use crate::review::{self, SetAside, Style};
use crate::workflow::WorkflowError;
use crate::workflow::view::shown;

impl PlanStatus {
    /// Renders a short summary. `quiet` omits the next step.
    pub fn text(&self, style: Style, quiet: bool) -> String {
        let Self { shown: place, state, refusals, next, .. } = self;
        let mut lines = format!("{place}: {}\n", state.word());
        let Some(examined) = &self.examined else {
            lines.extend(refusals.iter().map(WorkflowError::entry));
            return lines;
        };
        match state {
            // Approvals no longer matter once an apply has started.
            State::Applied | State::RolledBack | State::Abandoned | State::Begun => {
                if let Some(receipt) = &self.receipt {
                    let (at, by) = (receipt.finished_at, &receipt.principal);
                    lines.push_str(&format!("  by {by} at {at}, as its receipt says\n"));
                }
                lines.push_str(&format!("  sha256 {}\n", examined.plan().digest()));
                if let (State::Begun, Some(Round { apply_id, started_at, .. })) =
                    (state, &self.attempt)
                {
                    lines.push_str(&format!("  apply {apply_id}, begun at {started_at}\n"));
                }
                if !next.is_empty() && !quiet {
                    lines.push_str(&format!("  Next: {next}\n"));
                }
            }
            State::Waiting | State::Ready | State::Refused => {
                let place = Some(place.as_str()).filter(|_| !quiet);
                lines.push_str(&shown(examined, place, |page| review::status(page, style)));
            }
            State::Stale => lines.extend(refusals.first().map(WorkflowError::entry)),
            State::Broken => lines.extend(refusals.iter().map(WorkflowError::entry)),
        }
        for SetAside { file, because } in &self.set_aside {
            let told = review::sanitize::terminal(&format!("{file}: {because}"));
            lines.push_str(&format!("  Not counted: {told}\n"));
        }
        if let Some(fault) = &self.unread {
            lines.push_str("  Not checked: whether the folder has changed since it was planned.\n");
            lines.push_str(&fault.entry());
        }
        if !self.has_ledger && self.receipt.is_none() {
            lines.push_str("  Not checked: what is spent or applied; there is no ledger.\n");
        }
        lines
    }
}
