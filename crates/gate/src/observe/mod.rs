//! Reads a live target: makes a plan from what it reports, and compares a plan with it later.
//! Every kind of target implements [`Preview`]. Writing is done by `apply::Execute`.

mod applied;
mod build;
mod drift;
mod error;
mod recheck;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_ledger::applied::Drift;
use countersign_manifest::document::effect::{Effect, FileChange};
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::check::Observed;
use countersign_risk::objects::observed::{RelatedObjects, ResourceList};

pub use applied::{Capabilities, DriftInput, LiveObjects, reference_to};
pub use build::{PlanError, plan, plan_from_observed};
pub use countersign_render::modules::StateLinks;
pub use drift::{differences, is_only_not_admitted, newly_unreadable};
pub use error::{ObserveError, TargetError, UnreachableError, ok_or_combine};
pub use recheck::{RiskIncrease, RiskMonitor, risk_increase_for};

/// An observation that has been started. Call it to get the result.
pub type PendingObservation<'a> = Box<dyn FnOnce(Proposal) -> Result<Observed, ObserveError> + 'a>;

/// The connection to one target: reads it, and previews operations on it. Never writes.
pub trait Preview: fmt::Debug {
    /// Checks that this is the pinned target, without reading its objects.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn identify(&self) -> Result<(), ObserveError>;

    /// Observes everything that a proposal names.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn observe(&self, proposal: Proposal) -> Result<Observed, ObserveError>;

    /// Announces the plan that the next observations are compared with.
    fn expect_plan(&self, _planned: &Effect) {}

    /// Observes the target for an existing plan. When an apply `resumes`, the `files` that it has
    /// already written are treated as having their old contents.
    fn observe_again<'a>(
        &'a self,
        _files: &[FileChange],
        _resumes: bool,
    ) -> PendingObservation<'a> {
        Box::new(|proposal| self.observe(proposal))
    }

    /// Observes the effect of file edits, whether or not the target already contains them.
    ///
    /// # Errors
    /// [`ObserveError`], including when the target has no files.
    fn observe_edits(
        &self,
        _proposal: Proposal,
        _edits: Vec<FileChange>,
    ) -> Result<Observed, ObserveError> {
        Err(UnreachableError("it has no files".to_owned()).into())
    }

    /// Whether the target uses any of these files. Paths are relative to the repository root.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn uses_any_file(&self, _files: &BTreeSet<String>) -> Result<bool, ObserveError> {
        Ok(true)
    }

    /// Files that match neither their old contents in the plan nor, if `may_be_changed`, the new.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn unexpected_files(
        &self,
        _files: &[FileChange],
        _may_be_changed: bool,
    ) -> Result<Vec<String>, ObserveError> {
        Ok(Vec::new())
    }

    /// The text that a file of a directory has now; `None` if it cannot be read.
    fn file_text(&self, _path: &str) -> Option<String> {
        None
    }

    /// Source files of the target that differ from the plan. Only reads files; runs no program.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn edited_since(&self, _planned: &Effect) -> Result<Vec<String>, ObserveError> {
        Ok(Vec::new())
    }

    /// What the target must be applied after. Only reads files; runs no program.
    fn state_links(&self) -> StateLinks {
        StateLinks::default()
    }

    /// Whether the target's code may use this output of another module. Runs no program.
    fn refers_to_output(&self, _output: &ResourceId) -> bool {
        false
    }

    /// Only the code of a target that is planned after the `earlier` one; `None` if that cannot be read.
    /// Runs no program.
    fn observe_code(&self, _proposal: Proposal, _earlier: &str) -> Option<Observed> {
        None
    }

    /// Compares the target with the record of what was applied.
    ///
    /// # Errors
    /// [`ObserveError`] if nothing can be compared. What fails for single items is in the result.
    fn drift(&self, _input: DriftInput<'_>) -> Result<Drift, ObserveError> {
        self.identify()?;
        Err(UnreachableError("it cannot be compared with what was applied".to_owned()).into())
    }

    /// Access to single objects, if the target is a cluster.
    fn live_objects(&self) -> Option<&dyn LiveObjects> {
        None
    }

    /// Whether related objects are fetched on demand with [`Preview::list_related`].
    fn can_list_related(&self) -> bool {
        false
    }

    /// Lists related objects, excluding the `known` ones, which the plan changes.
    ///
    /// # Errors
    /// [`ObserveError`].
    fn list_related(
        &self,
        _wanted: &BTreeSet<ResourceList>,
        _known: &Arc<BTreeSet<ResourceId>>,
    ) -> Result<RelatedObjects, ObserveError> {
        Ok(RelatedObjects::default())
    }

    /// Whether a resumed apply checks for drift per object, because some are already written.
    fn resumes_by_object(&self) -> bool {
        true
    }

    /// Notes to show with a plan. They are not part of it because they can change at any time.
    fn notes(&self, _effect: &Effect) -> Vec<String> {
        Vec::new()
    }
}
