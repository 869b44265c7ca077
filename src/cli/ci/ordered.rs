//! Applies the plans of a push so that each comes after those that it depends on.

use std::collections::BTreeSet;

use countersign_commands::targets::order::{ApplyOrder, target_name};
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::root_module::OUTPUT;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;
use countersign_terminal::output;
use countersign_terminal::session::Session;

/// A plan that passed the check.
pub(super) struct ReadyPlan {
    pub(super) name: String,
    target: String,
    changes_outputs: bool,
}

/// The plans of a push.
#[derive(Default)]
pub(super) struct ApplyQueue {
    ready: Vec<ReadyPlan>,
    /// The targets with a plan that is not applied.
    blocked: BTreeSet<String>,
}

impl ApplyQueue {
    pub(super) fn add(&mut self, name: String, plan: &PlanDocument) {
        let changes_outputs = plan.effect.changes.iter().any(|change| change.id.kind == OUTPUT);
        self.ready.push(ReadyPlan { name, target: target_name(&plan.proposal), changes_outputs });
    }

    /// Holds back the dependents of a plan that did not pass the check.
    pub(super) fn block(&mut self, plan: &PlanDocument) {
        self.blocked.insert(target_name(&plan.proposal));
    }

    /// Applies the plans. A failure stops only its dependents. The first one goes to `refusal`, and
    /// later ones are printed.
    pub(super) fn run(
        self,
        trusted: &Trusted,
        refusal: &mut Option<WorkflowError>,
        session: &mut Session<'_, '_>,
        apply: impl Fn(&ReadyPlan, &mut Session<'_, '_>) -> Result<Code, WorkflowError>,
    ) -> Result<(), WorkflowError> {
        let Self { mut ready, mut blocked } = self;
        if ready.is_empty() {
            return Ok(());
        }
        let order = ApplyOrder::load(trusted, &mut session.workflow())?;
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
                None => apply(plan, session),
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
                let format = session.options().output;
                output::write_error(&error, format, session.process());
            }
            refusal.get_or_insert(error);
        }
        outdated.into_iter().for_each(|target| session.warn(&new_plan_hint(target)));
        Ok(())
    }
}

fn new_plan_hint(target: &str) -> String {
    let selection = target.replacen('/', " --target ", 1);
    format!(
        "{target} depends on outputs that this push changed: run `countersign plan --env {selection}`, and merge the new plan with its approvals"
    )
}
