//! Lists what is merged and not applied, for `ci merged`, `apply`, `status` and `drift`. It reads the
//! protected branch, its records and the ledgers, and needs no credentials of a target.

mod branch;
mod corrected;
mod follow_up;
mod follow_up_store;
mod later_plans;
mod outcome;
mod superseded;
mod unrecorded;

use std::fmt;

use countersign_change::request::{Records, RequestId, RequestRef, TargetName, fetch_beside};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::Plan;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;
use countersign_verify::change::Change;

pub use self::branch::Merge;
pub(crate) use self::branch::ProtectedBranch;
pub(crate) use self::corrected::left_by_correction;
pub(crate) use self::follow_up::{FollowUp, FollowUpEntry, FollowUpFormat};
pub(crate) use self::follow_up_store::{FollowUps, Succession};
pub(crate) use self::outcome::clear_ref;
pub use self::outcome::{MergeOutcome, TargetOutcome, TargetState};
pub(crate) use self::superseded::{
    Supersession, is_applied, is_indivisible, is_written_after_merge,
};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::folder;
use crate::plan_files::unapplied::{self, Progress};
use crate::pull_requests::merged_records::remaining_refs;

/// Set in the jobs of a pipeline that runs `ci follow-up` after a merge.
pub(crate) const FOLLOW_UP_JOB: &str = "COUNTERSIGN_FOLLOW_UP_JOB";

/// The way on for a merged plan that stopped half-way.
pub const BEGUN_IN_PIPELINE: &str = "In a pipeline, run the CI job of its merge commit again to resume it, or merge an approved correction, which supersedes it.";

/// A merged plan that has no complete receipt.
#[derive(Debug)]
pub struct OutstandingPlan {
    /// The name of its directory in `plans/`, or of its target while it has no plan.
    pub name: String,
    /// `ENVIRONMENT/TARGET`; empty if the plan names none.
    pub target: String,
    /// What has brought it.
    pub merge: Merge,
    /// What is left to do.
    pub state: State,
}

/// What is left to do about a merged plan.
#[derive(Debug, PartialEq, Eq)]
pub enum State {
    /// It passes without signatures, so the job of its merge makes the plan. That job has not run.
    Unplanned,
    /// It needs a signed plan, and was merged without one.
    MergedWithoutPlan,
    /// No apply has written anything.
    Unapplied,
    /// It may be applied, but its ledger cannot be read.
    Unknown,
    /// It comes after this target, which its job could not apply.
    Waiting(TargetName),
    /// It comes after this target, whose plan cannot be resumed. The text says how to plan it again.
    HeldBack(TargetName, String),
    /// An apply has stopped half-way, or is running.
    Begun,
    /// Later merges have changed or reverted all of it, so nothing is left.
    Superseded,
    /// It is stale, or they have changed a part of it. The text says how the rest gets applied.
    NeedsNewPlan(String),
}

impl ProtectedBranch {
    /// The plans that the history of `head` has merged, and that are not applied.
    ///
    /// # Errors
    /// Git fails, or the directory of plans cannot be listed.
    pub(crate) fn outstanding(
        &self,
        head: &ObjectId,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Vec<OutstandingPlan>, WorkflowError> {
        let follow_ups = FollowUps::recorded(&self.tree)?;
        let mut merges = Vec::new();
        let mut found = Vec::new();
        let remaining = remaining_refs(&self.tree, &self.recorded, head)?;
        for (request, recorded) in &remaining {
            let merge = Merge::of_entry(&recorded.entry)?;
            for row in self.unapplied_plans_of_job(request, &merge)? {
                let state = row.earlier_target().map_or(State::Unapplied, State::Waiting);
                found.push(OutstandingPlan {
                    name: row.plan,
                    target: row.target,
                    merge: merge.clone(),
                    state,
                });
            }
            for target in self.targets_without_plan(request, &merge, trusted)? {
                found.push(OutstandingPlan::of_target(target, &merge, State::MergedWithoutPlan));
            }
            merges.push((merge, recorded.records.clone(), follow_ups.with_ref(request)));
        }
        for (merge, records) in self.unrecorded_merges(head, trusted)? {
            if records.documents().is_empty() {
                for target in self.clusters_reached_by(&merge, trusted)? {
                    found.push(OutstandingPlan::of_target(target, &merge, State::Unplanned));
                }
            }
            merges.push((merge, records, follow_ups.clone()));
        }
        for (merge, records, follow_ups) in &merges {
            for (name, bytes) in self.documents_to_apply(records)? {
                found.extend(self.examine(name, bytes, merge, follow_ups, trusted, session));
            }
        }

        for path in unapplied::plans(trusted, session)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if found.iter().any(|recorded| recorded.name == name) {
                continue;
            }
            let Some(merge) = self.merge_that_commits(&name, head)? else { continue };
            let folder = folder::open(&path, trusted.config.limits.max_plan_bytes, session);
            let bytes = folder.map(|folder| folder.bytes).unwrap_or_default();
            found.extend(self.examine(name, bytes, &merge, &follow_ups, trusted, session));
        }
        Ok(found)
    }

    /// The plans of a merge, and its change if that signs paths outside them. Each has its name.
    fn documents_to_apply(
        &self,
        records: &Records,
    ) -> Result<Vec<(String, Vec<u8>)>, WorkflowError> {
        let (names, blobs): (Vec<&str>, Vec<&ObjectId>) = records.documents().into_iter().unzip();
        let blobs = Vec::from_iter(blobs.into_iter().cloned());
        let mut documents = Vec::new();
        for (name, bytes) in names.into_iter().zip(self.tree.repository().blobs(&blobs, u64::MAX)?)
        {
            let bytes = bytes.unwrap_or_default();
            if Change::parse(&bytes).ok().is_none_or(|change| change.has_other_paths()) {
                documents.push((name.to_owned(), bytes));
            }
        }
        Ok(documents)
    }

    /// `None` if the plan is over, or the follow-up that has taken its place.
    fn examine(
        &self,
        name: String,
        plan: Vec<u8>,
        merge: &Merge,
        follow_ups: &FollowUps,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Option<OutstandingPlan> {
        let succession = (name.parse().ok())
            .map(|name| follow_ups.succession(&name, Digest::of(&plan), trusted))
            .unwrap_or_default();
        let current = succession.current(&plan);
        let progress = unapplied::progress(current, trusted, session);
        if progress == Progress::Over
            && !self.has_unwritten_rest(&plan, current, merge, trusted, session)
        {
            return None;
        }
        let waiting = succession.open.filter(|open| open.plan_bytes().is_some());
        let LedgerSelection { env, target } = LedgerSelection::for_plan(&plan);
        let target =
            env.zip(target).map(|(env, target)| format!("{env}/{target}")).unwrap_or_default();
        let state = match (self.state_of(plan, merge, trusted, session), waiting) {
            (
                State::Unapplied | State::Waiting(_) | State::HeldBack(..) | State::NeedsNewPlan(_),
                Some(_),
            ) => State::NeedsNewPlan(
                "approve its pull request again, which has a follow-up plan".to_owned(),
            ),
            // Its lock stays until a job ends it.
            _ if progress == Progress::Begun => State::Begun,
            (State::Unapplied, _) if progress == Progress::Unknown => State::Unknown,
            (state, _) => state,
        };
        Some(OutstandingPlan { name, target, merge: merge.clone(), state })
    }

    fn state_of(
        &self,
        plan: Vec<u8>,
        merge: &Merge,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> State {
        // The job reports what cannot be opened or compared.
        let Ok(plan) = Plan::open(plan) else { return State::Unapplied };
        match self.supersession(plan.document(), merge, trusted, session) {
            Ok(Supersession::Whole { .. }) => State::Superseded,
            Ok(Supersession::Part { .. }) => {
                State::NeedsNewPlan(new_plan_hint(plan.document(), merge))
            }
            Ok(Supersession::None | Supersession::OtherFields) | Err(_) => {
                self.noted_state(plan.document(), merge).unwrap_or(State::Unapplied)
            }
        }
    }

    /// Only the job of a merge can ask the target. It notes its outcome in the refs.
    fn noted_state(&self, plan: &PlanDocument, merge: &Merge) -> Option<State> {
        merge.requests.iter().find_map(|id| {
            let request = RequestRef::read(&self.tree, id.parse::<u64>().ok()?.into()).ok()?;
            let outcome = MergeOutcome::read(&request, &self.tree)?;
            outcome.state_of(plan, merge).filter(|_| outcome.commit == merge.last.as_str())
        })
    }

    /// Refuses a merged plan that would write what later merges have changed or reverted.
    ///
    /// # Errors
    /// That refusal; or the later merges cannot be compared with the plan.
    pub(crate) fn ensure_not_superseded(
        &self,
        plan: &Plan,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        if !is_written_after_merge(plan.document(), &trusted.config) {
            return Ok(());
        }
        let merge = match self.merge_of(plan)? {
            Some(merge) => Some(merge),
            None => self.merge_followed_by(plan, trusted)?,
        };
        let Some(merge) = merge else { return Ok(()) };
        self.supersession(plan.document(), &merge, trusted, session)?
            .refuse(plan.document(), &merge)
    }
}

impl Supersession {
    /// An error, unless the plan is still true.
    ///
    /// # Errors
    /// Later merges have changed some or all of it.
    pub(crate) fn refuse(&self, plan: &PlanDocument, merge: &Merge) -> Result<(), WorkflowError> {
        let name = &plan.proposal.name;
        match self {
            Self::None | Self::OtherFields => Ok(()),
            Self::Whole { .. } => {
                Err(WorkflowError::new(Code::PlanStale, superseded_message(name.as_str())).hint(
                    "nothing is left to apply; to bring the change back, open a new pull request",
                ))
            }
            Self::Part { changed, .. } => Err(WorkflowError::new(
                Code::PlanStale,
                format!("plans/{name} needs a new plan: later merges have changed a part of it"),
            )
            .because_all(changed.iter().map(|object| format!("{object} has changed since")))
            .hint(new_plan_hint(plan, merge))),
        }
    }
}

/// It does not say "not applied", since a later plan may have brought the same values.
pub(crate) fn superseded_message(name: &str) -> String {
    format!(
        "plans/{} is superseded: later merges have changed or reverted all of it, or have planned it again",
        shell_quote(name)
    )
}

/// How to plan what a merged plan has left undone.
pub(crate) fn new_plan_hint(plan: &PlanDocument, merge: &Merge) -> String {
    let selection =
        format!("--env {} --target {}", plan.proposal.environment, plan.proposal.target);
    let command = match &merge.base {
        // A module or a stack is always planned as a whole.
        _ if plan.effect.module().is_some() || plan.effect.stack().is_some() => {
            format!("`countersign plan {selection}`")
        }
        Some(base) => format!("`countersign plan --base {base} {selection}`"),
        None => format!(
            "`countersign plan --base COMMIT {selection}` with the commit before the pull request of {}",
            merge.last
        ),
    };
    format!("on a new branch, run {command}, and merge that plan with its approvals")
}

impl OutstandingPlan {
    fn of_target(target: String, merge: &Merge, state: State) -> Self {
        Self { name: target.clone(), target, merge: merge.clone(), state }
    }

    /// It is named, because a merge may have got the records of another pull request with the same diff.
    fn place_of_signatures(&self) -> String {
        match self.request_numbers().as_slice() {
            [only] if self.merge.requests.len() == 1 => format!("pull request {only}"),
            _ => "its pull request".to_owned(),
        }
    }

    /// The id of a pull request without a number is a hash, which tells people nothing.
    fn request_numbers(&self) -> Vec<u64> {
        self.merge.requests.iter().filter_map(|id| RequestId::parse(id)?.number()).collect()
    }
}

/// The plan, its merge and the next step, in one line.
impl fmt::Display for OutstandingPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plan = shell_quote(&format!("plans/{}", self.name));
        match &self.state {
            State::Unplanned => write!(
                f,
                "An edit that may change {} is merged, and not applied: wait for the job `merged`, or start it.",
                self.name
            ),
            State::MergedWithoutPlan => write!(
                f,
                "An edit of {} is merged without a plan, and not applied: revert it, or edit that target again in a pull request that gets its plan.",
                self.name
            ),
            State::HeldBack((environment, target), hint) => write!(
                f,
                "{plan} is merged, and held back by {environment}/{target}: the job of its merge says why, and whether running it again can help. If the change is still wanted after a correction there: {hint}."
            ),
            State::Begun => write!(f, "{plan} is begun, and not finished. {BEGUN_IN_PIPELINE}"),
            State::Waiting((environment, target)) => write!(
                f,
                "{plan} is merged, and not applied: it waits for {environment}/{target}, and the job of its merge applies it after that."
            ),
            State::Unknown => write!(
                f,
                "{plan} is merged. Its ledger cannot be read, so whether it is applied is not known."
            ),
            State::Superseded => write!(f, "{plan} is superseded by later merges."),
            State::NeedsNewPlan(hint) => {
                write!(f, "{plan} is merged, and needs a new plan: {hint}.")
            }
            State::Unapplied if self.merge.requests.is_empty() => write!(
                f,
                "{plan} is merged, and not applied: merge a new approval, run its job again, or see `countersign status {plan}`."
            ),
            State::Unapplied => write!(
                f,
                "{plan} is merged, and not applied: see `countersign status --requests`, approve {} again if it waits, and run its job again.",
                self.place_of_signatures()
            ),
        }?;
        write!(f, " Merge: {:.12}", self.merge.last.as_str())?;
        for number in self.request_numbers() {
            write!(f, ", pull request {number}")?;
        }
        f.write_str(".")
    }
}

/// What is left to do on the protected branch, as far as this clone has fetched it. Empty outside Git.
///
/// # Errors
/// Git fails, or the directory of plans cannot be listed.
pub fn list(session: &mut Session<'_>) -> Result<Vec<OutstandingPlan>, WorkflowError> {
    let Some(branch) = ProtectedBranch::open(session)? else { return Ok(Vec::new()) };
    let mut plans = branch.outstanding(&branch.tip, &session.trusted(false)?, session)?;
    plans.retain(|plan| plan.state != State::Superseded);
    Ok(plans)
}

/// The same after fetching the refs of pull requests, which `git fetch` leaves out.
///
/// # Errors
/// As for [`list`], or the remote cannot be asked.
pub fn fetch_and_list(session: &mut Session<'_>) -> Result<Vec<OutstandingPlan>, WorkflowError> {
    if session.trusted(false)?.config.keeps_records_in_refs()
        && let Some(branch) = ProtectedBranch::open(session)?
    {
        fetch_beside(branch.tree.repository())?;
    }
    list(session)
}
