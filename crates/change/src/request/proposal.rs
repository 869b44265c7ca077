//! Turns edits into a proposal with one operation that lists the edited files and their digests.

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, IdentError, Label};
use countersign_core::document::source_edit::SourceEdit;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::{Action, Consent, EditBody, Operation};
use countersign_manifest::document::proposal::{Intent, Proposal};

/// The name, target and originators of a proposal made from edits.
#[derive(Clone, Debug)]
pub struct ProposalMetadata {
    /// The project.
    pub project: Label,
    /// The plan.
    pub name: Label,
    /// The environment.
    pub environment: Label,
    /// The target.
    pub target: Label,
    /// Who signs the planner's statement.
    pub planner: Label,
    /// Who requested the plan.
    pub requested_by: Option<Label>,
    /// The diffs that the plan binds.
    pub sources: Vec<SourceEdit>,
}

impl ProposalMetadata {
    /// Copies these fields from a proposal.
    pub fn from_proposal(proposal: &Proposal) -> Self {
        Self {
            project: proposal.project.clone(),
            name: proposal.name.clone(),
            environment: proposal.environment.clone(),
            target: proposal.target.clone(),
            planner: proposal.planner.clone(),
            requested_by: proposal.requested_by.clone(),
            sources: proposal.sources.clone(),
        }
    }

    /// The proposal of these operations.
    pub fn proposal(self, operations: Vec<Operation>) -> Proposal {
        let Self { project, name, environment, target, planner, requested_by, sources } = self;
        Proposal {
            risk_rules: Default::default(),
            tracking: Default::default(),
            sources,
            project,
            name,
            environment,
            target,
            planner,
            requested_by,
            intent: Intent::default(),
            operations,
        }
    }
}

/// Builds the proposal for these edits, sorted by path. `replace` says whether objects may be
/// deleted and recreated to change an immutable field.
///
/// # Errors
/// None in practice: the fixed operation id is a valid label.
pub fn edit_proposal(
    names: ProposalMetadata,
    edits: &[FileChange],
    replace: Consent,
) -> Result<Proposal, IdentError> {
    let digest = |file: &FileChange| file.after.as_ref().map(|text| Digest::of(text.as_bytes()));
    let files = edits.iter().map(|file| (file.path.clone(), digest(file))).collect_map();
    let operation = Operation::new("edit".parse()?, Action::Edit(EditBody { files }));
    Ok(names.proposal(vec![Operation { replace, ..operation }]))
}
