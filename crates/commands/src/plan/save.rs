//! What `plan` does with the plans of edits: it writes them.

use std::collections::BTreeSet;

use countersign_change::request::{ProposalMetadata, TargetEdits, TextChange};
use countersign_manifest::document::effect::SourceScope;
use countersign_project::workflow_error::WorkflowError;

use super::edits::EditsToPlan;
use super::planner::{Part, Planned, Recipient};
use super::{PlanOutcome, PlanningContext};
use crate::{Event, Session};

struct Saver<'s> {
    context: &'s PlanningContext<'s>,
    found: &'s EditsToPlan,
    done: &'s mut PlanOutcome,
    /// Whether just one part is planned.
    has_one_part: bool,
    /// The names that plans of other files got.
    other_files: BTreeSet<String>,
}

impl PlanningContext<'_> {
    /// Plans and writes these parts of `found`. Returns the names of the plans of other files.
    pub(super) fn save_parts(
        &self,
        edits: &[TargetEdits],
        texts: &[TextChange],
        found: &EditsToPlan,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<BTreeSet<String>, WorkflowError> {
        let has_one_part = edits.len() + texts.len() == 1;
        let mut saver =
            Saver { context: self, found, done, has_one_part, other_files: BTreeSet::new() };
        found.planner(self).plan(edits, texts, &mut saver, session)?;
        Ok(saver.other_files)
    }
}

impl Recipient for Saver<'_> {
    fn name(
        &mut self,
        part: Part<'_>,
        _: &mut Session<'_>,
    ) -> Result<Option<ProposalMetadata>, WorkflowError> {
        let is_alone = self.has_one_part && self.done.plans.is_empty();
        let metadata = self.found.metadata_of(part, is_alone, self.context)?;
        if matches!(part, Part::Text(text) if text.scope == SourceScope::Edits) {
            self.other_files.insert(metadata.name.to_string());
        }
        Ok(Some(metadata))
    }

    fn receive(
        &mut self,
        part: Part<'_>,
        planned: Result<Option<Planned>, WorkflowError>,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let Some(planned) = planned? else {
            let (_, target) = part.target();
            session.notify(Event::Unchanged(&target));
            self.done.unchanged.push(target);
            return Ok(());
        };
        let Planned { plan, notes, input, .. } = planned.accepted()?;
        if self.context.covers_edits(&plan, part) {
            self.context.write_and_evaluate(plan, &notes, input, self.done, session)
        } else {
            self.context.finish(plan, &notes, input, self.done, session)
        }
    }
}
