//! Applies the plans of a push so that each comes after those that it depends on.

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::root_module::OUTPUT;
use countersign_plan::Plan;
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
}

/// The plans of a push.
#[derive(Default)]
pub(super) struct ApplyQueue {
    ready: Vec<ReadyPlan>,
    /// The targets with a plan that is not applied.
    blocked: BTreeSet<String>,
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
    pub(super) fn add(&mut self, name: String, plan: &Plan, request: ApplyRequest) {
        let PlanDocument { proposal, effect, .. } = plan.document();
        let changes_outputs = effect.changes.iter().any(|change| change.id.kind == OUTPUT);
        let target = target_name(proposal);
        self.ready.push(ReadyPlan {
            name,
            digest: plan.digest(),
            target,
            changes_outputs,
            request,
        });
    }

    /// Holds back the dependents of a plan that did not pass the check.
    pub(super) fn block(&mut self, plan: &PlanDocument) {
        self.blocked.insert(target_name(&plan.proposal));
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
            let result = match blocked.iter().find(|other| order.depends_on(&plan.target, other)) {
                Some(other) => {
                    let message = format!(
                        "plans/{} is not applied, because it comes after {other}",
                        shell_quote(&plan.name)
                    );
                    Err(WorkflowError::new(Code::NotApplyable, message).hint(format!("apply a plan of {other}, then run this job again; the approvals are not used yet")))
                }
                None => plan.apply(applier),
            };
            let Err(mut error) = result else {
                outdated.extend(
                    order.dependents(&plan.target).into_iter().filter(|_| plan.changes_outputs),
                );
                continue;
            };
            if has_new_inputs && error.code() == Code::PlanStale {
                error = error.hint(new_plan_hint(&plan.target));
            }
            blocked.insert(plan.target.clone());
            if refusal.is_some() {
                applier.show_error(&error);
            }
            refusal.get_or_insert(error);
        }
        outdated.into_iter().for_each(|target| applier.warn(&new_plan_hint(target)));
    }
}

impl ReadyPlan {
    fn apply(&self, applier: &mut dyn MergeApplier) -> Result<(), WorkflowError> {
        applier.apply(&self.request).map_err(|error| match self.request.origin {
            PlanOrigin::Merge(_) => error.hint(format!("no branch has this plan: run this job again to go on, or get its directory with `countersign ledger restore {}`", self.digest)),
            PlanOrigin::Folder | PlanOrigin::Request(_) => error,
        })
    }
}

fn new_plan_hint(target: &str) -> String {
    let selection = target.replacen('/', " --target ", 1);
    format!(
        "{target} depends on outputs that this push changed: run `countersign plan --env {selection}`, and merge the new plan with its approvals"
    )
}
