//! A plan for what a merged plan has left undone.
//!
//! Anybody with push access can write the ref that has it. So the applier signs an entry that says what
//! is left, and a plan counts only if it is derived from that entry and the merged plan.

use std::collections::BTreeSet;

use countersign_change::request::has_operations;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::envelope;
use countersign_core::trust::principal::APPLIER;
use countersign_core::trust::quorum::Editors;
use countersign_manifest::document::proposal::{Intent, Proposal};
use countersign_manifest::document::tracking::Tracking;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::{PLAN_FILE, RecordFiles};
use serde::{Deserialize, Serialize};

use crate::session::keys::Machine;

/// The envelope of a [`FollowUpEntry`].
pub(super) const ENTRY_FILE: &str = "entry.json";
/// Every name of a follow-up has this.
pub(super) const NAME_INFIX: &str = "-follow-up-";
/// How much of the merged plan's name that of a follow-up has.
const MAX_NAME_START: usize = 40;

/// Keeps an entry from being taken for anything else that an applier signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FollowUpFormat {
    #[serde(rename = "countersign-follow-up/1")]
    First,
}

/// The applier's statement that a merged plan had its quorum for the files of a commit, and needs a
/// successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct FollowUpEntry {
    pub(crate) format: FollowUpFormat,
    pub(crate) project: Label,
    /// The last commit of the merge.
    pub(crate) commit: String,
    pub(crate) merged_name: Label,
    pub(crate) merged_plan: Digest,
    /// The predecessor: the merged plan, or an earlier follow-up of it.
    pub(crate) follows: Digest,
    /// The operations of the merged plan that later merges have taken over.
    pub(crate) without: BTreeSet<Label>,
    /// Who has edited what the follow-up carries, as in [`Editors`].
    pub(crate) authors: BTreeSet<Label>,
    pub(crate) pushers: BTreeSet<Label>,
    pub(crate) has_unclaimed_edit: bool,
}

/// The name of the directory for what follows the plan with the digest `follows`.
pub(super) fn name_after(merged_name: &Label, follows: Digest) -> String {
    let start: String = merged_name.as_str().chars().take(MAX_NAME_START).collect();
    format!("{}{NAME_INFIX}{:.8}", start.trim_end_matches('-'), follows.to_string())
}

impl FollowUpEntry {
    /// The entry, if an applier has signed it for this project.
    pub(super) fn verified(envelope: &[u8], trusted: &Trusted) -> Option<Self> {
        let entry: Self = envelope::open(envelope, &trusted.root.keys_of_role(APPLIER))?;
        (entry.project == trusted.config.name).then_some(entry)
    }

    /// The name of the follow-up plan.
    pub(crate) fn name(&self) -> String {
        name_after(&self.merged_name, self.follows)
    }

    /// The people whose approval of the follow-up does not count.
    pub(crate) fn editors(&self) -> Editors {
        Editors {
            named: self.authors.clone(),
            pushers: self.pushers.clone(),
            has_unclaimed_edit: self.has_unclaimed_edit,
        }
    }

    /// What is left of the `merged` proposal. It has no diffs, so its signatures prove no merge.
    pub(crate) fn proposal(&self, merged: &Proposal) -> Result<Proposal, WorkflowError> {
        let Self { commit, merged_name, follows, without, .. } = self;
        let mut proposal = merged.clone();
        proposal.name = self.name().parse().map_err(WorkflowError::general)?;
        proposal.sources.clear();
        let request =
            format!("What is left of plan {merged_name}, from commit {commit}. Follows {follows}.");
        proposal.intent = Intent { request, summary: String::new() };
        proposal.operations.retain(|operation| !without.contains(&operation.id));
        for operation in &mut proposal.operations {
            operation.depends_on.retain(|id| !without.contains(id));
        }
        Ok(proposal)
    }
}

/// The directory of a follow-up. Only its entry is verified.
#[derive(Clone, Debug)]
pub(crate) struct FollowUp {
    pub(crate) entry: FollowUpEntry,
    /// By their paths in the directory.
    pub(crate) files: RecordFiles,
}

impl FollowUp {
    /// One that has no plan yet.
    pub(crate) fn sign(entry: FollowUpEntry, applier: &Machine) -> Result<Self, WorkflowError> {
        let payload = serde_json::to_vec(&entry).map_err(WorkflowError::general)?;
        let envelope = envelope::seal(&payload, &applier.signer).map_err(WorkflowError::general)?;
        Ok(Self { entry, files: RecordFiles::from([(ENTRY_FILE.to_owned(), envelope)]) })
    }

    /// `None` until a job has planned it.
    pub(crate) fn plan_bytes(&self) -> Option<&[u8]> {
        self.files.get(PLAN_FILE).map(Vec::as_slice)
    }

    /// Its plan, if that asks for exactly what is left of the `merged` one.
    pub(crate) fn derived_plan(&self, merged: &Plan) -> Option<Plan> {
        let plan = Plan::open(self.plan_bytes()?.to_vec()).ok()?;
        let wanted = self.entry.proposal(&merged.document().proposal).ok()?;
        let is_derived = merged.digest() == self.entry.merged_plan
            && asks_the_same(&wanted, &plan.document().proposal);
        is_derived.then_some(plan)
    }
}

/// Planning may add the consent to a replacement, and forget an object that is deleted already.
fn asks_the_same(wanted: &Proposal, planned: &Proposal) -> bool {
    let is_deleted = |id| {
        let mut objects = wanted.operations.iter().filter_map(|one| one.action.resource());
        wanted.tracking.forgets.contains(id) || objects.any(|object| object.id() == *id)
    };
    let forgets = &planned.tracking.forgets;
    let has_same_operations = match (wanted.operations.as_slice(), planned.operations.as_slice()) {
        // A root module or a stack.
        ([one], [other]) if one.action.resource().is_none() => one.action == other.action,
        (asked, _) => has_operations(asked, planned.operations.iter(), forgets),
    };
    let rest = |proposal: &Proposal| Proposal {
        planner: wanted.planner.clone(),
        operations: Vec::new(),
        risk_rules: Default::default(),
        tracking: Tracking { forgets: BTreeSet::new(), ..proposal.tracking.clone() },
        ..proposal.clone()
    };
    has_same_operations && forgets.iter().all(is_deleted) && rest(wanted) == rest(planned)
}
