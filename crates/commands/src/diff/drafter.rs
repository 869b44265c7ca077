//! What `diff` does with the plans of a change: it keeps them in memory, also those that `plan` refuses.

use std::collections::BTreeSet;

use countersign_change::request::{ProposalMetadata, TargetEdits};
use countersign_project::workflow_error::WorkflowError;

use super::{Rules, Unjudged};
use crate::Session;
use crate::plan::edits::target_folder;
use crate::plan::planner::{Part, Planned, Recipient};
use crate::review::unrendered::render_note;

pub(super) struct Drafter<'d> {
    pub(super) rules: &'d Rules,
    /// The files, from the project, whose new secret values were replaced by digests.
    pub(super) rewritten: BTreeSet<String>,
    pub(super) plans: Vec<Unjudged>,
    /// One part that fails does not keep the others from being reviewed.
    pub(super) failures: Vec<WorkflowError>,
}

impl Drafter<'_> {
    fn refuse_clear_secrets(&self, edits: &TargetEdits, draft: &mut Unjudged) {
        let Some(folder) = target_folder(self.rules.config(), edits) else { return };
        for file in &edits.files {
            let path = format!("{}{}", folder.prefix(), file.path);
            if self.rewritten.contains(&path) {
                draft.refuse(&format!(
                    "{path} has new values of a Secret in clear text; this review hides them, and the comments of that file."
                ));
            }
        }
    }

    /// Whether a draft is of plain manifests, in a repository that has Flux or Argo CD.
    fn is_beside_controller(&self, draft: &Unjudged) -> bool {
        let mut settings =
            self.rules.config().all_targets().filter_map(|(.., target)| target.render_settings());
        draft.plan.document().effect.target.unrendered_folder().is_some()
            && settings.any(|settings| settings.renderer.is_controller())
    }

    fn locate(&self, error: WorkflowError, part: Part<'_>) -> WorkflowError {
        let (environment, name) = part.target();
        let target = self.rules.config().target(&environment, &name).ok();
        match target.and_then(|target| target.source_folder()) {
            Some(folder) if target.is_some_and(|target| target.render_settings().is_some()) => {
                error.because(format!("in what target {name} renders from {folder}/"))
            }
            Some(folder) => error.because(format!("in target {name}, {folder}/")),
            None => error,
        }
    }
}

impl Recipient for Drafter<'_> {
    fn name(
        &mut self,
        part: Part<'_>,
        _: &mut Session<'_>,
    ) -> Result<Option<ProposalMetadata>, WorkflowError> {
        let (environment, target) = part.target();
        self.rules.metadata(&environment, &target).map(Some)
    }

    fn receive(
        &mut self,
        part: Part<'_>,
        planned: Result<Option<Planned>, WorkflowError>,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let mut draft = match planned {
            Ok(Some(planned)) if !planned.plan.is_empty() => Unjudged::from(planned),
            Ok(_) => return Ok(()),
            Err(error) => {
                self.failures.push(self.locate(error, part));
                return Ok(());
            }
        };
        if let Part::Edits(edits) = part {
            self.refuse_clear_secrets(edits, &mut draft);
            if self.rules.is_project() {
                draft.notes.extend(render_note(draft.plan.document(), session));
            } else if self.is_beside_controller(&draft) {
                draft.notes.push("No application of Flux or Argo CD is known to deploy this directory, so its rows hold only if something else applies it.".to_owned());
            }
        }
        self.plans.push(draft);
        Ok(())
    }
}
