//! Renders the status of a plan as text, for people and agents.

use countersign_gate::OfflineChecks;
use countersign_ledger::ApplyAttempt;
use countersign_review::{IgnoredApproval, Style};

use super::{PlanState, PlanStatus};
use crate::review::view::with_page;

impl PlanStatus {
    /// The name of its status. It tells a denial from a rejection.
    pub fn label(&self) -> &'static str {
        let quorum = self.examined.as_deref().and_then(OfflineChecks::quorum);
        let is_rejected = quorum.is_some_and(|quorum| !quorum.rejected.is_empty());
        match (self.state, is_rejected, self.is_denied()) {
            (PlanState::Refused, true, _) => "rejected",
            (PlanState::Refused, false, _) => "denied",
            (PlanState::Waiting, _, true) => "denied, but approvers can accept it",
            (state, ..) => state.label(),
        }
    }

    /// Whether a policy denies it, and people have not accepted that.
    pub fn is_denied(&self) -> bool {
        self.examined.as_deref().and_then(OfflineChecks::verdict).is_some_and(|one| !one.passes())
    }

    /// Renders a short summary. `quiet` omits the next step.
    pub fn text(&self, style: Style, quiet: bool) -> String {
        let Self { display_path: place, state, refusals, next, .. } = self;
        let mut lines = format!("{place}: {}\n", self.label());
        if self.merged_unapplied {
            lines.push_str("  It is merged, and not applied.\n");
        }
        let Some(examined) = &self.examined else {
            lines.extend(self.digest.map(|digest| format!("  sha256 {digest}\n")));
            lines.extend(refusals.iter().map(countersign_review::error_entry));
            return lines;
        };
        match state {
            // Approvals no longer matter once an apply has started.
            PlanState::Applied
            | PlanState::NotReady
            | PlanState::RolledBack
            | PlanState::Abandoned
            | PlanState::Begun => {
                if let Some(receipt) = &self.receipt {
                    let (at, by) = (receipt.finished_at, &receipt.principal);
                    lines.push_str(&format!("  by {by} at {at}, as its receipt says\n"));
                }
                lines.push_str(&format!("  sha256 {}\n", examined.plan().digest()));
                if let (PlanState::Begun, Some(ApplyAttempt { apply_id, started_at, .. })) =
                    (state, &self.attempt)
                {
                    lines.push_str(&format!("  apply {apply_id}, begun at {started_at}\n"));
                }
                for note in &self.notes {
                    let note = countersign_review::sanitize::sanitize_prose(note);
                    lines.push_str(&format!("  {note}\n"));
                }
                if !next.is_empty() && !quiet {
                    lines.push_str(&format!("  Next: {next}\n"));
                }
            }
            PlanState::Waiting | PlanState::Ready | PlanState::Refused => {
                // The page knows nothing of the merge, so its next step would be wrong.
                let awaits_job = self.merged_unapplied && self.state == PlanState::Ready;
                let place = (!quiet && !awaits_job).then_some(place.as_str());
                lines.push_str(&with_page(examined, place, |page| {
                    countersign_review::status(page, "", style)
                }));
                if awaits_job && !quiet {
                    lines.push_str(&format!("  Next: {next}\n"));
                }
            }
            PlanState::Stale => lines.extend(refusals.first().map(countersign_review::error_entry)),
            PlanState::Frozen | PlanState::Broken => {
                lines.extend(refusals.iter().map(countersign_review::error_entry))
            }
        }
        for IgnoredApproval { file, because } in &self.set_aside {
            let told = countersign_review::sanitize::sanitize_prose(&format!("{file}: {because}"));
            lines.push_str(&format!("  Not counted: {told}\n"));
        }
        if let Some(fault) = &self.drift_check_error {
            lines.push_str(
                "  Not checked: whether the directory has changed since it was planned.\n",
            );
            lines.push_str(&countersign_review::error_entry(fault));
        }
        if !self.has_ledger && self.receipt.is_none() {
            lines.push_str("  Not checked: whether it was applied already; there is no ledger on this machine.\n");
        }
        lines
    }
}
