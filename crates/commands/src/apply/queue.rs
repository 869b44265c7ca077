//! Applies the plans of a push so that each comes after those that it depends on.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::OfflineChecks;
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::root_module::OUTPUT;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use super::{ApplyRequest, PlanOrigin};
use crate::targets::order::{ApplyOrder, target_name};

/// A plan that passed the check.
struct ReadyPlan {
    name: String,
    digest: Digest,
    target: String,
    changes_outputs: bool,
    request: ApplyRequest,
    /// Whether it is held back if a plan before it is not applied.
    waits: bool,
    /// How to plan it again, if it was made from the edits of a merge.
    new_plan_hint: Option<String>,
}

/// Whether running the job again can get a plan applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Retry {
    MayHelp,
    /// The plan is over, stale or superseded.
    IsUseless,
}

/// The plans of a push.
#[derive(Default)]
pub(super) struct ApplyQueue {
    ready: Vec<ReadyPlan>,
    /// The targets with a plan that is not applied.
    blocked: BTreeMap<String, Retry>,
}

/// What an interface does for the applies of a merge.
pub trait MergeApplier {
    /// Applies a plan, and shows its result.
    ///
    /// # Errors
    /// The plan is not applied completely.
    fn apply(&mut self, request: &ApplyRequest) -> Result<(), WorkflowError>;

    /// Shows a failure after the first, which is the result.
    fn show_error(&mut self, error: &WorkflowError);

    /// Tells the user something that may need action.
    fn warn(&mut self, text: &str);
}

impl ApplyQueue {
    pub(super) fn add(
        &mut self,
        name: &str,
        checks: &OfflineChecks,
        request: ApplyRequest,
        new_plan_hint: Option<String>,
    ) {
        let PlanDocument { proposal, effect, .. } = checks.plan().document();
        // A directory is changed by the merge itself, unless this job commits it.
        let only_records = effect.target.source_scope().is_some()
            || (effect.target.folder().is_some() && !request.commit);
        let is_emergency = matches!(checks.basis(), Some(Basis::Emergency(_)));
        self.ready.push(ReadyPlan {
            name: name.to_owned(),
            digest: checks.plan().digest(),
            target: target_name(proposal),
            changes_outputs: !request.abandon
                && effect.changes.iter().any(|change| change.id.kind == OUTPUT),
            waits: !(only_records || is_emergency || request.abandon),
            request,
            new_plan_hint,
        });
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
        order: &ApplyOrder,
        refusal: &mut Option<WorkflowError>,
        applier: &mut dyn MergeApplier,
    ) {
        let Self { mut ready, mut blocked } = self;
        ready.sort_by_key(|plan| order.rank(&plan.target));
        let mut outdated = BTreeSet::new();
        for plan in &ready {
            let has_new_inputs = outdated.remove(plan.target.as_str());
            let obstacles =
                blocked.iter().filter(|(other, _)| order.depends_on(&plan.target, other));
            let obstacle = obstacles.max_by_key(|(_, retry)| **retry == Retry::IsUseless);
            let result = match obstacle.filter(|_| plan.waits) {
                Some((other, retry)) => Err(plan.waiting_error(other, *retry)),
                None => plan.apply(applier),
            };
            let Err(mut error) = result else {
                if plan.changes_outputs {
                    outdated.extend(order.readers(&plan.target));
                }
                continue;
            };
            if has_new_inputs && error.code() == Code::PlanStale {
                error = error.without_hints().hint(new_inputs_hint(&plan.target));
            }
            let is_over =
                matches!(error.code(), Code::PlanStale | Code::AppliedNotReady | Code::RolledBack);
            let retry = if is_over { Retry::IsUseless } else { Retry::MayHelp };
            blocked.insert(plan.target.clone(), retry);
            if refusal.is_some() {
                applier.show_error(&error);
            }
            refusal.get_or_insert(error);
        }
        outdated.into_iter().for_each(|target| applier.warn(&new_inputs_hint(target)));
    }
}

impl ReadyPlan {
    fn apply(&self, applier: &mut dyn MergeApplier) -> Result<(), WorkflowError> {
        applier.apply(&self.request).map_err(|error| match (&self.new_plan_hint, &self.request.origin) {
            (Some(hint), _) if error.code() == Code::PlanStale => error.without_hints().hint(hint),
            (_, PlanOrigin::Merge(_)) => error.hint(format!("no branch has this plan: run this job again to go on, or get its directory with `countersign ledger restore {}`", self.digest)),
            (_, PlanOrigin::Folder | PlanOrigin::Request(_)) => error,
        })
    }

    fn waiting_error(&self, earlier: &str, retry: Retry) -> WorkflowError {
        let name = shell_quote(&self.name);
        let hint = match &self.new_plan_hint {
            Some(hint) if retry == Retry::IsUseless => {
                format!(
                    "that needs another plan; once {earlier} is right, plan this one again: {hint}"
                )
            }
            Some(_) | None => {
                format!(
                    "apply a plan of {earlier}, then run this job again; the approvals are not used yet"
                )
            }
        };
        let message = format!("plans/{name} is not applied, because it comes after {earlier}");
        WorkflowError::new(Code::NotApplyable, message).hint(hint)
    }
}

fn new_inputs_hint(target: &str) -> String {
    let selection = target.replacen('/', " --target ", 1);
    format!(
        "{target} depends on outputs that this push changed: run `countersign plan --env {selection}`, and merge the new plan with its approvals"
    )
}
