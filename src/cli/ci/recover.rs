//! Applies one merged plan whatever earlier jobs have left behind: it resumes its own apply,
//! supersedes one that it corrects, and waits only for a job that is still running.

use std::time::{Duration, Instant};

use countersign_commands::apply::supersede::{Superseded, supersede};
use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::{ApplyRequest, PlanOrigin};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Outcome;
use countersign_ledger::{Ledger, TargetKey};
use countersign_manifest::object;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use countersign_terminal::session::Session;

use crate::cli::apply;

/// How long an apply waits for a running one, and the delay between attempts.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// The apply of a plan that passed the check.
pub(super) struct MergedApply {
    request: ApplyRequest,
    digest: Digest,
    target: TargetKey,
}

impl MergedApply {
    pub(super) fn new(request: ApplyRequest, plan: &Plan) -> Self {
        Self { request, digest: plan.digest(), target: countersign_gate::target_key(plan) }
    }

    pub(super) fn run(
        &self,
        trusted: &Trusted,
        session: &mut Session<'_, '_>,
    ) -> Result<Code, WorkflowError> {
        self.apply_when_free(trusted, session).map_err(|error| match self.request.origin {
            PlanOrigin::Standing(_) => error.hint(format!("no branch has this plan: run this job again to go on, or get its folder with `countersign ledger restore {}`", self.digest)),
            PlanOrigin::Folder | PlanOrigin::Request(_) => error,
        })
    }

    fn apply_when_free(
        &self,
        trusted: &Trusted,
        session: &mut Session<'_, '_>,
    ) -> Result<Code, WorkflowError> {
        let selection = LedgerSelection::of(&self.target.environment, &self.target.target);
        let ledger = selection.open(trusted, &mut session.workflow())?;
        let (since, mut ended_before) = (Instant::now(), None);
        let first_seen = ledger.attempts(self.digest)?.pop();
        loop {
            let last = ledger.attempts(self.digest)?.pop();
            if last != first_seen && ledger.outcome(self.digest) == Some(Outcome::Applied) {
                session.print(&format!("Another job has applied the plan of {}.\n", self.target));
                return Ok(Code::Ok);
            }
            let resume = last.is_some_and(|last| last.state.may_be_partial());
            if resume {
                session.note("An earlier job has begun this plan: going on where it stopped.");
            }
            let locked = match apply::run(&ApplyRequest { resume, ..self.request.clone() }, session)
            {
                Err(error) if error.code() == Code::LockHeld && !session.is_interrupted() => error,
                result => return result,
            };
            match ledger.ended_lock(&self.target)? {
                // The same holder twice: trying again would change nothing.
                Some(lock) if ended_before.as_ref() == Some(&lock.id) => return Err(locked),
                Some(lock) => {
                    self.supersede_if_unfinished(lock.plan, &ledger, session)?;
                    ended_before = Some(lock.id);
                }
                None if since.elapsed() >= LOCK_TIMEOUT => return Err(locked),
                None => {
                    session.progress("waiting for another apply");
                    std::thread::sleep(RETRY_DELAY);
                    ledger.refresh()?;
                }
            }
        }
    }

    fn supersede_if_unfinished(
        &self,
        other: Digest,
        ledger: &Ledger,
        session: &mut Session<'_, '_>,
    ) -> Result<(), WorkflowError> {
        let is_unfinished =
            ledger.attempts(other)?.last().is_some_and(|last| last.state.may_be_partial());
        if other == self.digest || !is_unfinished {
            return Ok(());
        }
        let Superseded { name, left } =
            supersede(other, &self.request, ledger, &mut session.workflow())?;
        let name = shell_quote(&name);
        session.print(&format!("plans/{name} stopped half-way, and this plan supersedes it.\n"));
        for one in &left {
            let item = Untrusted::value(object::display_item(&one.item));
            session.warn(&format!(
                "{item} of plans/{name} is not written, and this plan does not have it: plan its manifest with `countersign plan -f FILE`, and merge that plan with its approvals"
            ));
        }
        Ok(())
    }
}

/// What to do about a plan whose apply is over, so that running its job again can do nothing.
pub(super) fn hint_for_ended(name: &str, outcome: Outcome) -> Option<String> {
    let what = match outcome {
        Outcome::NotReady => "was written, and did not become ready",
        Outcome::RolledBack => "failed, and was rolled back",
        Outcome::Abandoned => "was given up or superseded",
        Outcome::Applied | Outcome::FailedClean | Outcome::Partial | Outcome::Indeterminate => {
            return None;
        }
    };
    let name = shell_quote(name);
    Some(format!(
        "plans/{name} {what}, so there is nothing to resume: see `countersign status plans/{name}`"
    ))
}
