//! Renders the unchanged applications that the assessment of an edit asks for.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_change::request::TargetEdits;
use countersign_directory::preview::RenderedDirectory;
use countersign_gate::observe::Preview;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::config::DirectoryTarget;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::{Builds, Manifests};
use countersign_risk::objects::facts::Question;

/// The objects of a rendered target at `tree`, as far as the plan of `edits` depends on them.
pub(super) fn around_edits<'r>(
    proposal: &Proposal,
    edits: &TargetEdits,
    target: &'r DirectoryTarget,
    tree: &ObjectId,
    builds: &Builds,
    rules: &'r Trusted,
) -> Result<RenderedDirectory<'r>, WorkflowError> {
    let config = &rules.config;
    let directory =
        |built| RenderedDirectory { built, target, limits: &config.limits, executes: false };
    let mut proposal = rules.bundle.with_risk_rules(proposal.clone());
    // A replacement reaches further than the update that is blocked without it.
    for operation in &mut proposal.operations {
        operation.replace = Consent::Allowed;
    }
    let ask = |built: Arc<Manifests>| {
        let observed = directory(built).observe_edits(proposal.clone(), edits.files.clone());
        let questions =
            observed.ok().and_then(|observed| countersign_plan::open_questions(observed).ok());
        // Planning reports the error, if it remains with all objects.
        questions.unwrap_or_else(|| BTreeSet::from([Question::Everything]))
    };
    let report = &edits.origin.report;
    let built = builds.build_around(config, &edits.environment, &edits.target, tree, report, ask);
    built.map(directory).map_err(|error| error.of_target(&edits.target))
}
