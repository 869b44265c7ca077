//! Connects plans with the `change.json` of their pull request.
//!
//! A change lists plans, and has their diffs. It may also sign paths that none of its plans shows. For
//! those it opens as a plan without objects, so that they are reviewed, frozen, approved in an emergency
//! and recorded in the ledger like everything else.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::document::class::Class;
use countersign_core::document::ids::{Digest, Label};
use countersign_manifest::document::content::Content;
use countersign_manifest::document::edited_file::OTHER_FILES_TARGET;
use countersign_manifest::document::effect::TargetIdentity;
use countersign_manifest::document::operation::{Action, EditBody, Operation};
use countersign_manifest::document::plan::{ApiVersion, PlanDocument, PlanKind, RULES};
use countersign_manifest::document::proposal::Proposal;
use countersign_risk::objects::validate::DeriveError;
use countersign_verify::change::Change;

use crate::check::FileTexts;
use crate::derive::{DerivedPlan, ObservedPlan, RelatedFacts, derive};
use crate::{OpenError, Plan};

/// Stands in for the planner, whom only the statement beside a change names.
const NO_PLANNER: &str = "change";

/// The environment and target under which ledgers know a change.
pub fn target_of_change(change: &Change) -> Option<(Label, Label)> {
    let mut environments =
        change.environments_with_other_paths().chain(change.content().environments.keys());
    Some((environments.next()?.clone(), OTHER_FILES_TARGET.parse().ok()?))
}

/// What a rejection of a change's other paths signs: the same change without its plans. So an edit of a
/// target does not end that rejection. `None` if there are no other paths.
pub fn digest_of_other_paths(change: &Change) -> Option<Digest> {
    let mut content = change.content().clone();
    content.plans.clear();
    content.requested_by = None;
    content.environments.retain(|_, entry| !entry.other_paths.is_empty());
    content.environments.values_mut().for_each(|entry| entry.class = Class::Mutating);
    let paths: BTreeSet<&String> =
        content.environments.values().flat_map(|entry| &entry.other_paths).collect();
    content.sources.retain(|edit| paths.contains(&edit.path));
    Change::new(content).ok().filter(Change::has_other_paths).map(|alone| alone.digest())
}

impl Plan {
    pub(super) fn of_change(change: Change) -> Result<Self, OpenError> {
        let proposal = proposal_of(&change).ok_or(DeriveError::Target)?;
        let observed = ObservedPlan {
            proposal: &proposal,
            target: TargetIdentity::of_edits(),
            changes: Vec::new(),
            content: Content::Files(FileTexts::Edited(Vec::new())),
            masking: String::new(),
        };
        let DerivedPlan { effect, assessments, order } =
            derive(observed, |_| Ok(RelatedFacts::default()))?;
        // With the newest rules, policies get this document and not the bytes.
        let document = PlanDocument {
            api_version: ApiVersion::V1,
            kind: PlanKind::Plan,
            rules: RULES,
            proposal,
            effect,
        };
        let mut plan = Self::new(change.bytes().to_vec(), document, assessments, order);
        plan.change = Some(Arc::new(change));
        Ok(plan)
    }

    /// The change, if this is one.
    pub fn as_change(&self) -> Option<&Arc<Change>> {
        self.change.as_ref()
    }

    /// Whether this is a change whose plans show all that it does. It then is no plan itself.
    pub fn only_lists_plans(&self) -> bool {
        self.as_change().is_some_and(|change| !change.has_other_paths())
    }

    /// The environments whose quorums decide, first that of its document. Only a change can have several.
    pub fn environments(&self) -> Vec<&Label> {
        match self.as_change().filter(|change| change.has_other_paths()) {
            Some(change) => change.environments_with_other_paths().collect(),
            None => vec![&self.document.proposal.environment],
        }
    }

    /// Takes the diffs that the plan refers to from a change.
    #[must_use]
    pub fn with_diffs_of(mut self, change: Option<&Change>) -> Self {
        if let Some(change) = change {
            for edit in &mut self.document.proposal.sources {
                edit.resolve(change.edits_of(&edit.path));
            }
        }
        self
    }
}

fn proposal_of(change: &Change) -> Option<Proposal> {
    let content = change.content();
    let (environment, target) = target_of_change(change)?;
    let paths: BTreeSet<&String> =
        content.environments.values().flat_map(|entry| &entry.other_paths).collect();
    let edit = Action::Edit(EditBody { files: Default::default() });
    Some(Proposal {
        project: content.project.clone(),
        name: content.name.clone(),
        environment,
        target,
        planner: NO_PLANNER.parse().ok()?,
        requested_by: content.requested_by.clone(),
        intent: Default::default(),
        operations: vec![Operation::new("edit".parse().ok()?, edit)],
        risk_rules: Default::default(),
        tracking: Default::default(),
        sources: paths.into_iter().flat_map(|path| change.edits_of(path)).cloned().collect(),
    })
}
