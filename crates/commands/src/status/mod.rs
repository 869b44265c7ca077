//! Determines the state and next step of plans.

pub(super) mod history;
pub mod overview;
mod text;

use std::path::{Path, PathBuf};

use clap::ValueEnum;
use countersign_change::request::protected_plans;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::{OfflineChecks, Refusal, Submission};
use countersign_ledger::ApplyAttempt;
use countersign_manifest::document::receipt::{Outcome, Receipt};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::IgnoredApproval;
use serde::Serialize;

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::outstanding::{BEGUN_IN_PIPELINE, ProtectedBranch, new_plan_hint};
use crate::plan_files::applied::{self, attempt_outcome};
use crate::plan_files::changed_files;
use crate::plan_files::receipts::{self, Receipts};
use crate::plan_files::restore::{open_even_if_recorded, plans_named_by};
use crate::rules::rule_history::rules_before;

/// The message for a project without plans.
pub const NO_PLAN: &str = "No plan yet: edit a file of a target, then run `countersign plan`.\n";

/// Up to this many applied plans, `status` examines and shows each of them.
pub const MAX_EXAMINED: usize = 10;

/// The state of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PlanState {
    /// It was applied.
    Applied,
    /// Everything was written, but the rollout did not become ready.
    NotReady,
    /// An apply began and did not finish.
    Begun,
    /// The apply failed and was rolled back.
    RolledBack,
    /// A partial apply was abandoned.
    Abandoned,
    /// Approvals are missing.
    Waiting,
    /// All offline checks pass.
    Ready,
    /// Its environment is frozen, and nothing else but approvals may be missing.
    Frozen,
    /// Denied by policy or rejected by a person.
    Refused,
    /// The files or the target have changed since it was planned.
    Stale,
    /// It fails verification or can never be applied.
    Broken,
}

impl PlanState {
    /// The name for people. [`PlanStatus::label`] is more exact where the plan is at hand.
    pub fn label(self) -> &'static str {
        if self == Self::Refused {
            "denied or rejected"
        } else if self == Self::NotReady {
            // The wait may also have been interrupted.
            "applied, but not seen to be ready"
        } else {
            self.word()
        }
    }

    /// The name that tools get.
    pub fn word(self) -> &'static str {
        match self {
            Self::Applied => "applied",
            Self::NotReady => "applied, and the rollout failed",
            Self::Begun => "begun and not finished",
            Self::RolledBack => "failed and rolled back",
            Self::Abandoned => "abandoned half-way",
            Self::Waiting => "waiting for approvals",
            Self::Ready => "ready",
            Self::Frozen => "frozen",
            Self::Refused => "refused",
            Self::Stale => "stale",
            Self::Broken => "broken",
        }
    }
}

/// The state of a plan, with details.
#[derive(Debug)]
pub struct PlanStatus {
    /// Its folder, as typed.
    pub raw_path: String,
    /// Its folder, sanitized for the terminal.
    pub display_path: String,
    /// Its state.
    pub state: PlanState,
    /// Its digest; `None` if the bytes are not a valid plan.
    pub digest: Option<Digest>,
    /// The results of the offline checks; `None` if the bytes are not a valid plan, and for one of
    /// many applied plans.
    pub examined: Option<Box<OfflineChecks>>,
    /// The reasons to refuse it, most important first.
    pub refusals: Vec<WorkflowError>,
    /// The next step; empty if there is none.
    pub next: String,
    /// What else is known about how it ended. Untrusted text.
    pub notes: Vec<String>,
    /// Its latest apply attempt, if a ledger is available.
    pub attempt: Option<ApplyAttempt>,
    /// The newest receipt in its folder, if the ledger has no attempt.
    pub receipt: Option<Receipt>,
    /// Receipts that do not count.
    pub set_aside: Vec<IgnoredApproval>,
    /// The error that prevented the drift check, if any.
    pub drift_check_error: Option<WorkflowError>,
    /// Whether a ledger is available.
    pub has_ledger: bool,
    /// Whether it is on the protected branch, and the ledger shows that it is not applied.
    pub merged_unapplied: bool,
}

impl PlanStatus {
    /// A status without details.
    fn new(raw_path: String, state: PlanState) -> Self {
        Self {
            display_path: countersign_review::shell_quote(&raw_path),
            raw_path,
            state,
            digest: None,
            examined: None,
            refusals: Vec::new(),
            next: String::new(),
            notes: Vec::new(),
            attempt: None,
            receipt: None,
            set_aside: Vec::new(),
            drift_check_error: None,
            has_ledger: false,
            merged_unapplied: false,
        }
    }
}

/// Returns the status of `plans`, or of all plans in the project if the list is empty.
///
/// # Errors
/// [`WorkflowError`], if one cannot be read at all.
pub fn status(
    plans: &[PathBuf],
    session: &mut Session<'_>,
) -> Result<Vec<PlanStatus>, WorkflowError> {
    let trusted = session.trusted(false)?;
    let applied::Plans { mut applied, not_ready, mut open } = match plans {
        [] => applied::split(&trusted, session)?,
        some => {
            let open = plans_named_by(some, Some(&trusted), session)?;
            applied::Plans { open, ..applied::Plans::default() }
        }
    };
    open.extend(not_ready);
    if plans.is_empty() && applied.len() <= MAX_EXAMINED {
        open.extend(applied.drain(..).map(|(typed, _)| typed));
    }
    if plans.is_empty() {
        open.sort();
    }
    let mut found = Vec::with_capacity(applied.len() + open.len());
    for typed in &open {
        session.progress("examining plans");
        found.push(plan_status(typed, &trusted, session)?);
    }
    if !applied.is_empty() {
        found.extend(applied.iter().map(|(typed, digest)| PlanStatus {
            digest: Some(*digest),
            ..PlanStatus::new(typed.display().to_string(), PlanState::Applied)
        }));
        found.sort_by(|a, b| a.raw_path.cmp(&b.raw_path));
    }
    let is_open = |one: &PlanStatus| {
        let is_rules = one
            .examined
            .as_ref()
            .is_some_and(|found| found.plan().document().effect.target.is_rules());
        one.has_ledger
            && !is_rules
            && matches!(
                one.state,
                PlanState::Waiting
                    | PlanState::Ready
                    | PlanState::Stale
                    | PlanState::Refused
                    | PlanState::Begun
            )
    };
    if found.iter().any(is_open)
        && let Ok(tree) =
            crate::session::checkout::open(crate::session::checkout::LOCAL_TIMEOUT, session)
    {
        let merged = protected_plans(&tree).unwrap_or_default();
        for one in found.iter_mut().filter(|one| is_open(one)) {
            let is_merged = Path::new(&one.raw_path)
                .file_name()
                .is_some_and(|name| merged.contains(&*name.to_string_lossy()));
            if is_merged && one.state == PlanState::Begun {
                one.notes = vec![BEGUN_IN_PIPELINE.to_owned()];
            } else {
                one.merged_unapplied = is_merged;
            }
            if is_merged && one.state == PlanState::Ready && comes_after_others(one, &trusted) {
                one.next = "run the job of its merge again, which keeps the order".to_owned();
            }
        }
        if let Some(branch) = ProtectedBranch::open(session)? {
            for status in found.iter_mut().filter(|status| is_open(status)) {
                mark_if_superseded(status, &branch, &trusted, session);
            }
            mark_if_rules_unapproved(&mut found, &branch, session);
        }
    }
    Ok(found)
}

/// `apply` does not check the order of targets.
fn comes_after_others(status: &PlanStatus, trusted: &Trusted) -> bool {
    let Some(examined) = &status.examined else { return false };
    let proposal = &examined.plan().document().proposal;
    let target = trusted.config.target(&proposal.environment, &proposal.target);
    target.is_ok_and(|target| {
        !trusted.config.applied_before(&proposal.environment, target).is_empty()
    })
}

/// A plan may pass under the configuration of this checkout, but its job also asks who has approved that.
fn mark_if_rules_unapproved(
    plans: &mut [PlanStatus],
    branch: &ProtectedBranch,
    session: &mut Session<'_>,
) {
    let awaits_job = |plan: &PlanStatus| plan.merged_unapplied && plan.state == PlanState::Ready;
    if plans.iter().any(awaits_job)
        && let Some(refusal) = branch.refusal_of_rules(session)
    {
        for plan in plans.iter_mut().filter(|plan| awaits_job(plan)) {
            plan.state = PlanState::Broken;
            plan.next = refusal.hints().first().cloned().unwrap_or_default();
            plan.refusals.insert(0, refusal.clone());
        }
    }
}

/// Nobody is told to approve or apply what later merges have changed.
fn mark_if_superseded(
    status: &mut PlanStatus,
    branch: &ProtectedBranch,
    trusted: &Trusted,
    session: &mut Session<'_>,
) {
    if let Some(examined) = &status.examined
        && status.state != PlanState::Begun
        && let Err(refusal) = branch.ensure_not_superseded(examined.plan(), trusted, session)
        && refusal.code() == Code::PlanStale
    {
        status.state = PlanState::Stale;
        status.merged_unapplied = false;
        status.next = refusal.hints().join("; ");
        status.refusals.insert(0, refusal);
    } else if let Some(examined) = &status.examined
        && status.state == PlanState::Stale
        && !examined.plan().document().proposal.sources.is_empty()
        && let Ok(Some(merge)) = branch.merge_of(examined.plan())
    {
        // It was made of edits, so its proposal may not be what the branch has.
        status.next = new_plan_hint(examined.plan().document(), &merge);
    }
}

fn plan_status(
    typed: &Path,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<PlanStatus, WorkflowError> {
    let (folder, _copy) = open_even_if_recorded(typed, trusted, session)?;
    let papers = folder.attestations(&[], &trusted.root, session)?;
    let ledger = LedgerSelection::for_plan(&folder.bytes).open_if_available(trusted, session)?;
    let examined = folder.check_offline(
        &papers,
        &rules_before(&folder.bytes, trusted),
        &Submission::Draft,
        ledger.as_deref(),
        session,
    );
    let place = &folder.display_path;
    let broken = PlanStatus {
        has_ledger: ledger.is_some(),
        ..PlanStatus::new(folder.raw_path.clone(), PlanState::Broken)
    };
    let examined = match examined {
        Ok(examined) => examined,
        Err(refusal) => {
            let refusals = vec![refusal.to_error(place)];
            return Ok(PlanStatus { refusals, ..broken });
        }
    };
    let digest = examined.plan().digest();
    let rounds = ledger.as_ref().map(|ledger| ledger.attempts(digest)).transpose()?;
    let rounds = rounds.unwrap_or_default();
    // The ledger of this machine may not be the one that the plan was applied with.
    let Receipts { newest: receipt, set_aside } = match rounds.is_empty() {
        true => receipts::read_receipts(&folder, digest, &trusted.root),
        false => Receipts::default(),
    };
    let ended =
        rounds.last().and_then(attempt_outcome).or(receipt.as_ref().map(|found| found.outcome));
    let mut state = derive_state(&examined, rounds.last().is_some(), ended);
    let mut refusals: Vec<WorkflowError> =
        examined.refusals().iter().map(|refusal| refusal.to_error(place)).collect();
    let mut notes = Vec::new();
    if rounds.is_empty() && history::is_merged_rule_change(examined.plan(), &papers, session) {
        (state, refusals) = (PlanState::Applied, Vec::new());
        notes.push(
            "This configuration change was approved and merged, so it is in effect.".to_owned(),
        );
    }
    let mut unread = None;
    if matches!(state, PlanState::Waiting | PlanState::Ready | PlanState::Frozen)
        && let Some(refusal) = changed_files::check_files(&examined, false, trusted, session)
    {
        let fault = refusal.to_error(place);
        if fault.code() == Code::PlanStale {
            state = PlanState::Stale;
            refusals.insert(0, fault);
        } else {
            unread = Some(fault);
        }
    }
    let edited = examined.plan().document().proposal.edit().is_some();
    let mut next = next_step(state, edited, &refusals, place);
    if matches!(state, PlanState::NotReady | PlanState::Abandoned | PlanState::RolledBack) {
        let aftermath = history::aftermath(examined.plan(), ledger.as_deref(), receipt.as_ref());
        notes.extend(aftermath.lines);
        if aftermath.is_mended {
            next.clear();
        }
    }
    if state == PlanState::Begun {
        notes.push(
            "If the rest of the plan does not fit the target any more, give it up with `--abandon --reason …`, and plan again.".to_owned(),
        );
    }
    Ok(PlanStatus {
        state,
        digest: Some(digest),
        examined: Some(Box::new(examined)),
        refusals,
        next,
        notes,
        attempt: rounds.into_iter().next_back(),
        receipt,
        set_aside,
        drift_check_error: unread,
        ..broken
    })
}

/// `begun`: the ledger has an apply of the plan; `ended`: how the last one ended.
pub(super) fn derive_state(
    examined: &OfflineChecks,
    begun: bool,
    ended: Option<Outcome>,
) -> PlanState {
    match ended {
        Some(Outcome::Abandoned) => return PlanState::Abandoned,
        Some(Outcome::RolledBack) => return PlanState::RolledBack,
        Some(Outcome::Applied) => return PlanState::Applied,
        Some(Outcome::NotReady) => return PlanState::NotReady,
        Some(Outcome::Partial | Outcome::Indeterminate) => return PlanState::Begun,
        None if begun => return PlanState::Begun,
        Some(Outcome::FailedClean) | None => {}
    }
    let against = |test: fn(&Refusal) -> bool| examined.refusals().iter().any(test);
    let refused = |refusal: &Refusal| matches!(refusal, Refusal::Denied(_) | Refusal::Rejected(_));
    if examined.refusals().is_empty() {
        PlanState::Ready
    } else if examined.refusals().iter().all(Refusal::awaits_approvals) {
        PlanState::Waiting
    } else if !against(|refusal| !refusal.awaits_approvals() && !refusal.is_freeze()) {
        PlanState::Frozen
    } else if against(|refusal| matches!(refusal, Refusal::Stale { .. })) {
        PlanState::Stale
    } else if against(refused) {
        PlanState::Refused
    } else {
        PlanState::Broken
    }
}

fn next_step(state: PlanState, edited: bool, faults: &[WorkflowError], plan: &str) -> String {
    match state {
        PlanState::Applied => String::new(),
        PlanState::NotReady => {
            format!(
                "if it is still not ready, plan a correction, or undo it: countersign plan --undo {plan}"
            )
        }
        PlanState::RolledBack => "fix the cause, then plan again".to_owned(),
        PlanState::Abandoned => "plan the remaining changes again".to_owned(),
        PlanState::Begun => format!("countersign apply {plan} --resume"),
        PlanState::Waiting => format!("countersign approve {plan}"),
        PlanState::Ready if edited => countersign_review::status::MERGE_HINT.to_owned(),
        PlanState::Ready => format!("countersign apply {plan}"),
        PlanState::Frozen | PlanState::Refused | PlanState::Stale | PlanState::Broken => {
            faults.first().and_then(|fault| fault.hints().first()).cloned().unwrap_or_default()
        }
    }
}
