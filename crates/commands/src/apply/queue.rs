//! Applies the plans of a push so that each comes after those that it depends on.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::OfflineChecks;
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use super::ended::IF_READY_LATER;
use super::follow_up::{CallToSign, Offer, Remainder};
use super::follow_up_rules::FollowUpRules;
use super::forecast::changes_outputs;
use super::merged::MergeJob;
use super::{AppliedPlan, ApplyRequest, PlanOrigin};
use crate::Session;
use crate::outstanding::{TargetOutcome, TargetState};
use crate::targets::order::{ApplyOrder, target_name};

/// A plan that passed the check, or the follow-up that has taken its place.
pub(super) struct ReadyPlan {
    /// That of the merged plan.
    name: String,
    digest: Digest,
    target: String,
    changes_outputs: bool,
    request: ApplyRequest,
    /// What its target is once the request is done.
    result: TargetState,
    /// Whether it is held back if a plan before it is not applied.
    waits: bool,
    /// Why it cannot be applied, if that is known without trying.
    pub(super) stale: Option<WorkflowError>,
    /// What a follow-up would be made of, if it can have one.
    pub(super) remainder: Option<Remainder>,
    /// Whether it was made from the edits of its merge.
    pub(super) is_made_of_edits: bool,
    /// Whether it writes objects, which can still become ready after its apply.
    pub(super) is_of_cluster: bool,
    /// How a person plans it again, unless `plan --again` does.
    pub(super) new_plan_hint: Option<String>,
    /// Whether it is a follow-up.
    pub(super) is_follow_up: bool,
    /// The rules under which it is applied.
    pub(super) rules: FollowUpRules,
}

/// What can get a plan applied that this job has not.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Retry {
    /// The signatures of its follow-up, which start the job again.
    AfterFollowUp,
    /// Running the job again.
    MayHelp,
    /// Only another pull request: the plan is over, stale or superseded.
    IsUseless,
}

/// The plans of a push.
#[derive(Default)]
pub(super) struct ApplyQueue {
    ready: Vec<ReadyPlan>,
    /// The targets with a plan that is not applied.
    blocked: BTreeMap<String, Retry>,
    outcomes: Vec<TargetOutcome>,
}

/// What an interface does for the applies of a merge.
pub trait MergeApplier {
    /// Shows the result of an apply.
    ///
    /// # Errors
    /// The plan is not applied completely.
    fn show_result(
        &mut self,
        request: &ApplyRequest,
        done: &AppliedPlan,
    ) -> Result<(), WorkflowError>;

    /// Shows a failure after the first, which is the result.
    fn show_error(&mut self, error: &WorkflowError);

    /// A session for the same user.
    fn session(&mut self) -> Session<'_>;
}

/// An apply that was refused, or has stopped.
struct Failure {
    error: Box<WorkflowError>,
    /// Whether only another plan can do the rest.
    is_stale: bool,
}

impl From<WorkflowError> for Failure {
    fn from(error: WorkflowError) -> Self {
        Self { is_stale: error.code() == Code::PlanStale, error: Box::new(error) }
    }
}

/// Why a plan is not applied.
struct Setback {
    error: WorkflowError,
    outcome: TargetOutcome,
    retry: Retry,
}

impl ApplyQueue {
    pub(super) fn add(&mut self, plan: ReadyPlan) {
        self.ready.push(plan);
    }

    /// Notes what has become of a plan that is not queued.
    pub(super) fn report(&mut self, outcome: TargetOutcome) {
        self.outcomes.push(outcome);
    }

    /// Holds back the dependents of a plan that is not applied.
    pub(super) fn block(&mut self, plan: &PlanDocument, retry: Retry) {
        self.block_target(target_name(&plan.proposal), retry);
    }

    /// The same for a target, given as `ENVIRONMENT/TARGET`.
    pub(super) fn block_target(&mut self, target: String, retry: Retry) {
        self.blocked.insert(target, retry);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ready.is_empty()
    }

    /// Applies the plans. A failure stops only its dependents. The first one goes to `refusal`.
    pub(super) fn run(
        self,
        job: &MergeJob<'_>,
        order: &ApplyOrder,
        refusal: &mut Option<WorkflowError>,
        applier: &mut dyn MergeApplier,
    ) -> Vec<TargetOutcome> {
        let Self { mut ready, mut blocked, mut outcomes } = self;
        ready.sort_by_key(|plan| order.rank(&plan.target));
        let mut outdated = BTreeSet::new();
        for plan in &ready {
            let has_new_inputs = outdated.remove(plan.target.as_str());
            let obstacles =
                blocked.iter().filter(|(other, _)| order.depends_on(&plan.target, other));
            let setback = match obstacles.max_by_key(|(_, retry)| **retry).filter(|_| plan.waits) {
                Some((other, retry)) => Some(plan.wait_for(other, *retry)),
                None => plan.apply(job, applier).err().map(|failure| {
                    plan.explain(failure, has_new_inputs, job, &mut applier.session())
                }),
            };
            let Some(Setback { error, outcome, retry }) = setback else {
                if plan.changes_outputs {
                    outdated.extend(order.readers(&plan.target));
                }
                outcomes.push(plan.outcome(plan.result));
                continue;
            };
            outcomes.push(outcome.because_of(&error));
            blocked.insert(plan.target.clone(), retry);
            if refusal.is_some() {
                applier.show_error(&error);
            }
            refusal.get_or_insert(error);
        }
        for target in outdated {
            let hint = new_inputs_hint(target);
            applier.session().warn(&hint);
            let outcome = TargetOutcome::new(target.to_owned(), "", TargetState::Waiting);
            outcomes.push(TargetOutcome { next: vec![hint], ..outcome });
        }
        outcomes.sort_by_key(|outcome| order.rank(&outcome.target));
        outcomes
    }
}

/// What a complete apply of a plan means for its target. A directory is changed by the merge itself,
/// unless the job `commits` it.
pub(super) fn state_when_done(plan: &PlanDocument, commits: bool) -> TargetState {
    let target = &plan.effect.target;
    if target.source_scope().is_some() || (target.folder().is_some() && !commits) {
        TargetState::Recorded
    } else if plan.effect.files().is_empty()
        && plan.effect.changes.iter().all(|change| change.actions.is_empty())
    {
        TargetState::Unchanged
    } else {
        TargetState::Applied
    }
}

impl ReadyPlan {
    pub(super) fn new(name: &str, checks: &OfflineChecks, request: ApplyRequest) -> Self {
        let document = checks.plan().document();
        let result = match request.abandon || request.passed_over.is_some() {
            true => TargetState::Superseded,
            false => state_when_done(document, request.commit),
        };
        let is_emergency = matches!(checks.basis(), Some(Basis::Emergency(_)));
        Self {
            name: name.to_owned(),
            digest: checks.plan().digest(),
            target: target_name(&document.proposal),
            changes_outputs: !request.abandon && changes_outputs(document),
            request,
            result,
            waits: matches!(result, TargetState::Applied | TargetState::Unchanged) && !is_emergency,
            stale: None,
            remainder: None,
            is_made_of_edits: false,
            is_of_cluster: false,
            new_plan_hint: None,
            is_follow_up: false,
            rules: FollowUpRules::OfMerge,
        }
    }

    fn outcome(&self, state: TargetState) -> TargetOutcome {
        let is_made_by_job = matches!(self.request.origin, PlanOrigin::Merge(_));
        TargetOutcome {
            is_made_by_job,
            ..TargetOutcome::new(self.target.clone(), &self.name, state)
        }
    }

    fn apply(&self, job: &MergeJob<'_>, applier: &mut dyn MergeApplier) -> Result<(), Failure> {
        if let Some(stale) = &self.stale {
            return Err(stale.clone().into());
        }
        if self.request.passed_over.is_some() {
            // It corrects nothing, so it must not end another plan's unfinished apply to get the lock.
            super::apply_once(&self.request, None, &mut applier.session())?;
            return Ok(());
        }
        let done = self.rules.apply(&self.request, job, &mut applier.session())?;
        let shown = applier.show_result(&self.request, &done);
        shown.map_err(|error| Failure { error: Box::new(error), is_stale: done.applied.is_stale })
    }

    /// Gives a failure its way on. For a stale plan that is a follow-up, if the job can offer one.
    fn explain(
        &self,
        Failure { error, is_stale }: Failure,
        has_new_inputs: bool,
        job: &MergeJob<'_>,
        session: &mut Session<'_>,
    ) -> Setback {
        let mut error = *error;
        if let Some(remainder) = self.remainder.as_ref().filter(|_| is_stale) {
            match job.offer_follow_up(remainder, session) {
                Ok(Some(offer)) => return self.wait_for_follow_up(error, offer),
                Ok(None) => {}
                Err(why) => {
                    error = error
                        .because(format!("it gets no follow-up plan: {}", why.message()))
                        .because_all(why.causes());
                }
            }
        }
        let lacks_approvals =
            matches!(error.code(), Code::ApprovalRequired | Code::ApprovalInvalid);
        let may_become_ready = self.is_of_cluster && error.code() == Code::AppliedNotReady;
        let error = match &self.new_plan_hint {
            _ if may_become_ready => error.hint(IF_READY_LATER),
            _ if is_stale && has_new_inputs => {
                error.without_hints().hint(new_inputs_hint(&self.target))
            }
            Some(hint) if is_stale => error.without_hints().hint(hint),
            _ if self.is_follow_up && lacks_approvals => {
                error.without_hints().hint("an approver approves the pull request again")
            }
            _ if matches!(self.request.origin, PlanOrigin::Merge(_)) => error.hint(format!(
                "no branch has this plan: run this job again to go on, or get its directory with `countersign ledger restore {}`",
                self.digest
            )),
            Some(_) | None => error,
        };
        let is_over = is_stale || matches!(error.code(), Code::AppliedNotReady | Code::RolledBack);
        let retry = if is_over { Retry::IsUseless } else { Retry::MayHelp };
        let outcome = TargetOutcome {
            can_be_retried: !is_over || may_become_ready,
            needs_new_plan: is_stale && self.is_made_of_edits,
            ..self.outcome(TargetState::Failed)
        };
        Setback { error, outcome, retry }
    }

    fn wait_for_follow_up(&self, stale: WorkflowError, offer: Offer) -> Setback {
        let mut outcome = self.outcome(TargetState::Waiting);
        let hint = match offer {
            Offer::Planned(CallToSign { hint, signers }) => {
                outcome.signers = signers;
                hint
            }
            Offer::LeftToOtherJob => {
                "the job `follow-up` plans what is left, and asks for signatures; on GitLab, retry that job if it has run before".to_owned()
            }
        };
        Setback { error: stale.without_hints().hint(hint), outcome, retry: Retry::AfterFollowUp }
    }

    fn wait_for(&self, earlier: &str, retry: Retry) -> Setback {
        let name = shell_quote(&self.name);
        let hint = match (retry, &self.new_plan_hint) {
            (Retry::AfterFollowUp, _) => format!(
                "it is applied after the follow-up plan of {earlier}; the approvals are not used yet"
            ),
            (Retry::IsUseless, Some(hint)) => format!(
                "if {earlier} gets a correction, let that pull request also edit all that this plan changes, or plan it again afterwards: {hint}"
            ),
            (Retry::IsUseless | Retry::MayHelp, _) => format!(
                "mend {earlier} first, then run this job again; the approvals are not used yet"
            ),
        };
        let message = format!("plans/{name} is not applied, because it comes after {earlier}");
        Setback {
            error: WorkflowError::new(Code::NotApplyable, message).hint(hint),
            outcome: TargetOutcome {
                can_be_retried: retry == Retry::MayHelp,
                needs_new_plan: retry == Retry::IsUseless && self.is_made_of_edits,
                waits_for: Some(earlier.to_owned()),
                ..self.outcome(TargetState::Waiting)
            },
            retry: retry.min(Retry::MayHelp),
        }
    }
}

fn new_inputs_hint(target: &str) -> String {
    let selection = target.replacen('/', " --target ", 1);
    format!(
        "{target} depends on outputs that this push changed: run `countersign plan --env {selection}`, and merge the new plan with its approvals; or edit the module in a pull request, if only a comment"
    )
}
