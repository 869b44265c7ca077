//! What the job of a merge has done to each target.

use std::collections::BTreeMap;

use countersign_change::request::{RequestError, RequestRef, TargetName, WorkTree};
use countersign_core::document::ids::Label;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use serde::{Deserialize, Serialize};

use super::follow_up_store::{FOLLOW_UPS, FollowUps};
use super::{Merge, ProtectedBranch, State, new_plan_hint};
use crate::Session;
use crate::pull_requests::merged_records::remaining_refs;

const OUTCOME_FILE: &str = "outcome.json";
const MAX_BYTES: u64 = 4 << 20;
/// How many causes of an error an outcome keeps.
const MAX_CAUSES: usize = 3;

/// How far a merge has come in one target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TargetState {
    /// Countersign has changed the target, and it is ready.
    Applied,
    /// The target was as the plan wants it already.
    Unchanged,
    /// The merge itself is the change, or something else deploys it.
    Recorded,
    /// Later merges have changed or reverted all of it.
    Superseded,
    /// It waits for another target, for signatures or for a plan.
    Waiting,
    /// It was refused, or its apply has failed.
    Failed,
}

/// What has become of one plan of a merge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetOutcome {
    /// `ENVIRONMENT/TARGET`
    pub target: String,
    /// The name of the merged plan; empty if the merge has none for this target.
    pub plan: String,
    /// How far it has come.
    pub state: TargetState,
    /// Why it is not applied. Untrusted text.
    pub causes: Vec<String>,
    /// What to do about that. Untrusted text.
    pub next: Vec<String>,
    /// The people who can sign its follow-up plan, if one waits.
    pub signers: Vec<Label>,
    /// Whether the job has made the plan itself, for an auto-approval rule or `sign-from`.
    pub is_made_by_job: bool,
    /// Whether running the job again can help.
    pub can_be_retried: bool,
    /// Whether only a plan in another pull request can help.
    #[serde(default)]
    pub needs_new_plan: bool,
    /// The target that must be applied first.
    #[serde(default)]
    pub waits_for: Option<String>,
}

impl TargetOutcome {
    pub(crate) fn new(target: String, plan: &str, state: TargetState) -> Self {
        Self {
            target,
            plan: plan.to_owned(),
            state,
            causes: Vec::new(),
            next: Vec::new(),
            signers: Vec::new(),
            is_made_by_job: false,
            can_be_retried: false,
            needs_new_plan: false,
            waits_for: None,
        }
    }

    /// The same with the message, the first causes and the hints of an error.
    pub(crate) fn because_of(self, error: &WorkflowError) -> Self {
        let mut causes = vec![error.message().to_owned()];
        causes.extend(error.causes().iter().take(MAX_CAUSES).cloned());
        Self { causes, next: error.hints().to_vec(), ..self }
    }

    /// Whether the target's edits were merged without the plan that they need.
    pub(super) fn lacks_plan(&self) -> bool {
        self.plan.is_empty() && self.needs_new_plan
    }

    pub(super) fn earlier_target(&self) -> Option<TargetName> {
        parse_target(self.waits_for.as_ref()?)
    }

    /// Whether something is left to do.
    pub fn is_open(&self) -> bool {
        matches!(self.state, TargetState::Waiting | TargetState::Failed)
    }
}

/// The result of the newest job of a merge. While something is left to do, the ref of the pull request has
/// a copy. Nobody signs that, so it only informs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergeOutcome {
    /// The last commit of the merge.
    pub commit: String,
    /// In the order of the applies.
    pub targets: Vec<TargetOutcome>,
}

impl MergeOutcome {
    /// The copy in a ref.
    pub(crate) fn read(request: &RequestRef, tree: &WorkTree) -> Option<Self> {
        let path = format!("{}{OUTCOME_FILE}", tree.prefix());
        let bytes = tree.repository().file(request.commit.as_ref()?, &path, MAX_BYTES).ok()??;
        serde_json::from_slice(&bytes).ok()
    }

    /// What the job has learned from the target about an unapplied plan. No text of the copy becomes
    /// advice, since anybody could have written it.
    pub(super) fn state_of(&self, plan: &PlanDocument, merge: &Merge) -> Option<State> {
        let row = self.targets.iter().find(|row| row.plan == plan.proposal.name.as_str())?;
        match (row.earlier_target(), row.needs_new_plan) {
            (Some(earlier), true) => Some(State::HeldBack(earlier, new_plan_hint(plan, merge))),
            (Some(earlier), false) => Some(State::Waiting(earlier)),
            (None, true) => Some(State::NeedsNewPlan(new_plan_hint(plan, merge))),
            (None, false) => None,
        }
    }

    /// Brings the copy in a ref up to date. Its texts must be masked.
    pub(crate) fn store(
        &self,
        request: &mut RequestRef,
        tree: &WorkTree,
    ) -> Result<(), RequestError> {
        let edit = if self.targets.iter().any(TargetOutcome::is_open) {
            tree.put(OUTCOME_FILE, serde_json::json!(self).to_string().into_bytes())
        } else if Self::read(request, tree).is_some() {
            tree.removal(OUTCOME_FILE)
        } else {
            return Ok(());
        };
        request.push_decisions(tree, &[edit], "Note the outcome of the merge")
    }
}

impl ProtectedBranch {
    /// Notes in the outcomes of the merges before `head` what is superseded by now, so that their pull
    /// requests tell nobody to apply it. Returns those outcomes by the numbers of the pull requests.
    pub(crate) fn revise_outcomes(
        &self,
        head: &ObjectId,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<BTreeMap<u64, MergeOutcome>, WorkflowError> {
        let mut revised = BTreeMap::new();
        for (mut request, recorded) in remaining_refs(&self.tree, &self.recorded, head)? {
            let merge = Merge::of_entry(&recorded.entry)?;
            let noted = MergeOutcome::read(&request, &self.tree);
            let Some(noted) = noted.filter(|_| merge.last != *head) else { continue };
            let mut plans = BTreeMap::from_iter(self.documents_to_apply(&recorded.records)?);
            let left_of_job = self.unapplied_plans_of_job(&request, &merge)?;
            let without_plan = self.targets_without_plan(&request, &merge, trusted)?;
            let mut outcome = noted.clone();
            for row in outcome.targets.iter_mut().filter(|row| row.is_open()) {
                let is_superseded = match plans.remove(&row.plan) {
                    Some(plan) => {
                        self.state_of(plan, &merge, trusted, session) == State::Superseded
                    }
                    None if row.lacks_plan() => !without_plan.contains(&row.target),
                    None => row.is_made_by_job && !left_of_job.contains(row),
                };
                if is_superseded {
                    *row =
                        TargetOutcome::new(row.target.clone(), &row.plan, TargetState::Superseded);
                }
            }
            if outcome != noted {
                outcome.store(&mut request, &self.tree)?;
                revised.extend(request.id.number().map(|number| (number, outcome)));
            }
        }
        Ok(revised)
    }
}

/// Reads `ENVIRONMENT/TARGET`.
pub(super) fn parse_target(name: &str) -> Option<TargetName> {
    let (environment, target) = name.split_once('/')?;
    Some((environment.parse().ok()?, target.parse().ok()?))
}

/// Removes what jobs have added to a ref after its merge, so that the ref can be deleted.
pub(crate) fn clear_ref(request: &mut RequestRef, tree: &WorkTree) -> Result<(), RequestError> {
    if MergeOutcome::read(request, tree).is_none()
        && !FollowUps::recorded(tree)?.with_ref(request).has_any_in_ref()
    {
        return Ok(());
    }
    let edits = [tree.removal(OUTCOME_FILE), tree.removal(FOLLOW_UPS)];
    request.push_decisions(tree, &edits, "Remove what is finished")
}
