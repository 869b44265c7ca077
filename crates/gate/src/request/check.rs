//! Checks the pull request or push that is checked out. All rules come from before it; its own
//! checkout is only inspected.

use std::collections::BTreeSet;

use countersign_change::request::{
    ChangeSet, LapsedRejection, Records, RequestError, WorkTree, export_trusted_side,
};
use countersign_core::trust::quorum::Editors;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::rules::Need;

use super::account::PathState;
use super::base::trust_rollback_error;
use super::cover::is_made_of_edits;
use super::examine::{ExaminedPlan, examine_in_request};
use super::judge::{Findings, Judgement, Occasion, judge};
use super::pull_request::Request;
use super::standing::NotStanding;
use super::surroundings::Surroundings;
use super::{standing, stop};
use crate::policy::check::check_changed_policies;
use crate::standing::Standing;
use crate::{Author, Submission};

/// Where a request is on its way to the protected branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It is open. HEAD is merged into the base, and the result is checked.
    Open,
    /// It is in a merge queue, perhaps with others. Each has passed a check of its own.
    Queued,
    /// HEAD has been pushed to the protected branch, which was at the base before.
    Merged,
}

/// What is checked.
#[derive(Clone, Copy, Debug)]
pub struct CheckInputs<'a> {
    /// The checkout.
    pub tree: &'a WorkTree,
    /// The commit of the protected branch.
    pub base: &'a ObjectId,
    /// The rules of that commit.
    pub trusted: &'a Trusted,
    /// How HEAD relates to it.
    pub stage: Stage,
    /// Who opened the request, if that is known.
    pub author: Option<&'a Author>,
    /// Where its plans and decisions are.
    pub place: RecordPlace<'a>,
}

/// Where the records of a request are kept.
#[derive(Clone, Copy, Debug)]
pub enum RecordPlace<'a> {
    /// On its branch. They are read from the checkout.
    Branch {
        /// Plans that this job has pushed to the request, and that only the checkout may have.
        planned: &'a [String],
        /// Plans that this job has deleted from the request, and that HEAD may still have.
        withdrawn: &'a [String],
    },
    /// Beside its branch, apart from those that the branch has committed.
    Ref(&'a Records),
}

impl<'a> RecordPlace<'a> {
    /// On the branch, as HEAD has them.
    pub const COMMITTED: Self = Self::Branch { planned: &[], withdrawn: &[] };

    /// Beside the branch if there are such records, and else on it.
    pub fn of(beside: Option<&'a Records>) -> Self {
        beside.map_or(Self::COMMITTED, Self::Ref)
    }

    /// Whether they are beside the branch.
    pub fn is_ref(self) -> bool {
        matches!(self, Self::Ref(_))
    }
}

/// The result of checking a request.
#[derive(Debug)]
pub struct RequestCheck {
    /// What it changes.
    pub changes: ChangeSet,
    /// Its plans, and those that were made for its standing approvals.
    pub plans: Vec<ExaminedPlan>,
    /// The verdict.
    pub judgement: Judgement,
    /// Its rejections that no longer count.
    pub lapsed_rejections: Vec<LapsedRejection>,
    /// Why the standing approvals do not cover its edits.
    pub not_standing: NotStanding,
    /// The standing approvals that it proposes or renews.
    pub proposed_standing: Vec<Standing>,
    /// The standing approvals that it keeps, and that its rules would put out of force.
    pub ended_standing: Vec<String>,
    /// Whether the rules change, and those before want no approval for that.
    pub unguarded_rules: bool,
    /// Names the entry points that change although no target declares them. Untrusted text.
    pub new_entry_points: Option<String>,
    /// Whether files pass only because no effect of theirs is known, which `sign-sources` would end.
    pub unsigned_sources: bool,
    /// Whether it needs no signature as a whole, although some of its commits may.
    pub has_cancelled_edits: bool,
}

impl CheckInputs<'_> {
    pub(super) fn submission(&self, editors: Editors) -> Submission {
        match (self.stage, self.author) {
            (Stage::Queued | Stage::Merged, None) => Submission::Merged { editors },
            (Stage::Open, _) | (_, Some(_)) => {
                Submission::Request { author: self.author.cloned(), editors }
            }
        }
    }
}

/// Checks the request that is checked out.
///
/// # Errors
/// It cannot be compared with its base, or a ledger is unreadable so that spent approvals are unknown.
pub fn check(
    inputs: CheckInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<RequestCheck, WorkflowError> {
    let CheckInputs { tree, trusted, stage, .. } = inputs;
    surroundings.progress("comparing the pull request with its base");
    let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let request = read_and_build(inputs, &head, surroundings)?;
    let mut plans = Vec::new();
    for name in &request.changes.plans {
        let files = surroundings.plan_files(name, &request.changes.records)?;
        let editors = request.editors_of(&files.bytes, trusted);
        let changes = &request.changes;
        plans.extend(examine_in_request(name, &files, editors, changes, inputs, surroundings)?);
    }
    let Request { changes, mut rejections, lapsed_rejections, .. } = request;
    // A ref can change after the check, and no diff shows it. So it brings no plan of its own accord, which
    // would be applied without anybody knowing its author.
    if inputs.place.is_ref() {
        plans.retain(|plan| {
            let documents = tree.document_paths(plan.name());
            changes
                .differences
                .iter()
                .any(|file| documents.contains(&file.path) && file.after.is_some())
                || plan
                    .offer()
                    .is_some_and(|offered| is_made_of_edits(&offered, &changes, &trusted.config))
        });
    }
    let folders = stop::changed_standing(&changes, tree, &surroundings.scratch()?)?;
    rejections.extend(stop::added_rejections(&changes, &folders, &trusted.root));
    // Before the merge, a rejected request keeps its cover, so that withdrawing the rejection is enough.
    let not_standing = if stage == Stage::Merged && !rejections.is_empty() {
        NotStanding::default()
    } else if !lapsed_rejections.is_empty() {
        let may_pass_unsigned =
            !trusted.standing.is_empty() || trusted.config.passes_unsigned_changes();
        let reason = "a pull request that was rejected needs signatures, even if that rejection no longer counts";
        Vec::from_iter(may_pass_unsigned.then(|| reason.to_owned())).into()
    } else {
        standing::cover(&changes, &mut plans, inputs, standing::Ledgers::Asked, surroundings)?
    };
    let (proposed, now) = (standing::proposed(&changes, folders), surroundings.now());
    let brought_rules = load_new_rules(&changes, tree, surroundings)?;
    let ended_standing = match &brought_rules {
        Some(Ok(brought)) => standing::ended_by(brought, trusted, now),
        Some(Err(_)) | None => Vec::new(),
    };

    let unguarded_rules = !changes.rules.is_empty() && !trusted.config.approve_rule_changes;
    let findings = Findings {
        may_mix: stage == Stage::Merged && !unguarded_rules,
        has_refused_plan: plans.iter().any(|plan| !plan.passes()),
        broken_rules: brought_rules
            .and_then(|brought| check_new_rules(brought, trusted, surroundings).err()),
        rejections: rejections.into_values().collect(),
        idle_standing: match stage {
            Stage::Open | Stage::Queued => standing::find_idle(&proposed, trusted, now),
            Stage::Merged => None,
        },
    };
    let offered: Vec<_> = plans.iter().filter_map(ExaminedPlan::offer).collect();
    let mut judgement = judge(&changes, &offered, trusted, Occasion::Decision(Box::new(findings)));
    if stage != Stage::Merged {
        judgement.demand_verifiable(&changes, &offered, trusted);
    }
    let unsigned_sources = !trusted.config.sign_sources
        && judgement.coverage().states.iter().any(|(path, state)| {
            *state <= PathState::NoEffect && tree.is_source(path, &trusted.config)
        });
    let proposed_standing =
        proposed.iter().filter_map(|folder| Standing::open(folder, trusted, now).ok()).collect();
    // The verifier refuses what passes under `sign-from`, by any merge method.
    let needs_no_signature =
        judgement.passes_without_document() && !plans.iter().any(ExaminedPlan::is_unsigned);
    Ok(RequestCheck {
        has_cancelled_edits: needs_no_signature && has_cancelled_edits(&changes, &head, inputs)?,
        new_entry_points: changes.new_entry_points_notice(&trusted.config),
        changes,
        plans,
        judgement,
        lapsed_rejections,
        not_standing,
        proposed_standing,
        ended_standing,
        unguarded_rules,
        unsigned_sources,
    })
}

/// Whether commits of an open pull request edit a path that needs signatures, and later ones may take that back.
/// After a rebase, they look like an unsigned push and its revert. The check cannot know the merge method.
fn has_cancelled_edits(
    changes: &ChangeSet,
    head: &ObjectId,
    CheckInputs { tree, base, trusted, stage, .. }: CheckInputs<'_>,
) -> Result<bool, WorkflowError> {
    if stage != Stage::Open {
        return Ok(false);
    }
    let commits = tree.repository().commits_to_rebase(base, head)?;
    if commits.len() < 2 {
        return Ok(false);
    }
    let rules = trusted.for_verifier(&changes.prefix);
    let kept = BTreeSet::from_iter(changes.differences.iter().map(|file| &file.path));
    let edits = tree.repository().changes_of(&Vec::from_iter(&commits), &[])?;
    let mut edited = BTreeSet::new();
    for file in edits.iter().flatten() {
        // A second edit may take back a part of the first.
        let is_edited_again = !edited.insert(&file.path);
        if (is_edited_again || !kept.contains(&file.path))
            && !matches!(rules.need(&file.path), Need::Nothing | Need::HarmlessContent)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn read_and_build(
    inputs: CheckInputs<'_>,
    head: &ObjectId,
    surroundings: &mut dyn Surroundings,
) -> Result<Request, WorkflowError> {
    let CheckInputs { tree, base, trusted, stage, place, .. } = inputs;
    let mut request = match place {
        RecordPlace::Ref(beside) => Request::read(tree, base, head, stage, beside, trusted)?,
        RecordPlace::Branch { planned, withdrawn } => {
            let mut request = Request::read(tree, base, head, stage, &Records::default(), trusted)?;
            request.changes.plans.retain(|name| !withdrawn.contains(name));
            request.changes.plans.extend(planned.iter().cloned());
            request
        }
    };
    let changes = &mut request.changes;
    if !changes.not_built.is_empty() {
        changes.build(tree, &*surroundings.builds()?, trusted, &|_| true)?;
    }
    // A merge is judged by what its pull request had to have, whatever has been found since.
    if stage != Stage::Merged {
        changes.build_new_entry_points(tree, &*surroundings.builds()?, trusted)?;
    }
    if !changes.modules.is_empty() {
        changes.require_modules_checked_out(
            head,
            tree,
            &surroundings.scratch()?,
            &trusted.config,
        )?;
    }
    Ok(request)
}

/// The rules after the change, or why they do not load; `None` if they stay as they are.
pub(super) fn load_new_rules(
    changes: &ChangeSet,
    tree: &WorkTree,
    surroundings: &dyn Surroundings,
) -> Result<Option<Result<Trusted, WorkflowError>>, WorkflowError> {
    if changes.rules.is_empty() {
        return Ok(None);
    }
    let folder = surroundings.scratch()?;
    export_trusted_side(tree, &changes.after, &folder)?;
    Ok(Some(Trusted::load(folder.path()).map_err(WorkflowError::from)))
}

/// Fails if the rules after the change would break later checks.
pub(super) fn check_new_rules(
    brought: Result<Trusted, WorkflowError>,
    trusted: &Trusted,
    surroundings: &dyn Surroundings,
) -> Result<(), WorkflowError> {
    let brought = brought?;
    let known = (trusted.root.version(), trusted.root.digest());
    if let Some(rollback) = trust_rollback_error(&brought.root, known) {
        return Err(rollback);
    }
    check_changed_policies(surroundings.worker(), &trusted.bundle, &brought.bundle)?;
    Ok(())
}
