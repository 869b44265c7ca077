//! Applies a plan through CloudFormation. The drift check leaves a change set that matches the
//! plan. Its ARN is recorded in the ledger, exactly that change set is executed, and the stack's
//! events are followed until the operation ends.
//!
//! After a crash, a resumed apply on any machine finds the operation by its token and that ARN, and
//! follows it instead of starting a second one. The recorded change set is deleted before another
//! is executed, so a request that is still in flight has no effect.

mod send;
mod recovery;
mod error;
mod stack_events;
mod outcome;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::client::{Failure, Why, Writer};
use super::preview::{Here, Made, ObserveError, StackTarget, is_busy};
use crate::apply::report::{Report, Stop};
use crate::apply::{Execute, Run};
use crate::document::effect::TargetIdentity;
use crate::document::statement::ApprovalId;
use crate::error_chain;
use crate::ledger::{Ledger, Line};
use crate::plan::{self, Plan, PlanError};
use crate::target;

use recovery::{Begun, token};
use stack_events::{Ended, Follow, Mark};

pub use error::StackError;
pub use send::{Order, Sent, send};

/// Timeout and polling intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Patience {
    /// How long to keep asking for a request's outcome while CloudFormation does not respond.
    pub silence: Duration,
    /// The shortest interval between polls for events.
    pub shortest: Duration,
    /// The longest interval.
    pub longest: Duration,
}

impl Default for Patience {
    fn default() -> Self {
        Self {
            silence: Duration::from_secs(120),
            shortest: Duration::from_secs(1),
            longest: Duration::from_secs(5),
        }
    }
}

/// The target and timing of an apply.
#[derive(Clone, Copy)]
pub struct Place<'a> {
    /// The target.
    pub target: &'a StackTarget<'a>,
    /// Timeout and polling intervals.
    pub patience: Patience,
}

impl Execute for StackTarget<'_> {
    fn execute(&self, plan: &Plan, run: &Run<'_>) -> Report {
        execute(plan, run, Place { target: self, patience: Patience::default() })
    }

    fn abandoned(&self, plan: &Plan, attempts: &[ApprovalId], ledger: &Ledger) -> Report {
        given_up(plan, attempts, ledger, Place { target: self, patience: Patience::default() })
    }
}

/// Applies a plan, or resumes it if `run` continues earlier attempts.
pub fn execute(plan: &Plan, run: &Run<'_>, place: Place<'_>) -> Report {
    let mut report = outcome::untouched(plan);
    match Work::of(plan, run, place).and_then(|work| work.go(&mut report)) {
        Ok(ended) => outcome::report(plan, &ended, place.target.reach.vault()),
        Err(stop) => {
            report.stopped(stop);
            report
        }
    }
}

/// Reports what abandoned attempts left behind. A running operation continues; a change set that
/// was never executed is deleted.
pub fn given_up(plan: &Plan, ids: &[ApprovalId], ledger: &Ledger, place: Place<'_>) -> Report {
    let mut report = outcome::untouched(plan);
    let found = begun_by(ids, ledger).and_then(|items| {
        let here = here(place)?;
        let begun = Begun::of(plan, ids, &items);
        let Some((stack, mark)) = begun.find(here).map_err(|failure| service(place, failure))?
        else {
            let cleared = begun.clear(here).and_then(|()| begun.clear_stacks(here));
            cleared.map_err(|failure| service(place, failure))?;
            return Ok(None);
        };
        let quiet = |_: &str| {};
        let follow = Follow { here, place, stack: &stack, tell: &quiet };
        follow.now(&mark).map(Some)
    });
    match found {
        Ok(Some(ended)) => outcome::report(plan, &ended, place.target.reach.vault()),
        Ok(None) => report,
        Err(stop) => {
            report.unseen(&stop);
            report.stopped(stop);
            report
        }
    }
}

/// The items that these attempts' journals record as started.
fn begun_by(ids: &[ApprovalId], ledger: &Ledger) -> Result<BTreeSet<String>, Stop> {
    let mut items = BTreeSet::new();
    for id in ids {
        let lines = ledger.journal_lines(id).map_err(|error| Stop::Ledger(Box::new(error)))?;
        items.extend(lines.into_iter().filter_map(|line| match line {
            Line::Begun { item, .. } => Some(item),
            Line::Done { .. } | Line::Made { .. } => None,
        }));
    }
    Ok(items)
}

fn is_of_a_busy_stack(error: &target::ObserveError) -> bool {
    matches!(error.downcast_ref(), Some(ObserveError::Busy { .. }))
}

fn here<'p>(place: Place<'p>) -> Result<&'p Here, Stop> {
    let here = place.target.reach.here(place.target.target);
    here.map_err(|error| stack(StackError::Unreached(Box::new(error))))
}

fn stack(error: StackError) -> Stop {
    Stop::Stack(Box::new(error))
}

fn service(place: Place<'_>, failure: Failure) -> Stop {
    stack(StackError::Unanswered(place.target.reach.filtered(failure)))
}

/// One attempt to apply a plan.
struct Work<'w> {
    plan: &'w Plan,
    run: &'w Run<'w>,
    place: Place<'w>,
    here: &'w Here,
    /// ARN of the stack; empty if the plan creates it.
    stack_id: &'w str,
}

impl<'w> Work<'w> {
    fn of(plan: &'w Plan, run: &'w Run<'w>, place: Place<'w>) -> Result<Self, Stop> {
        let TargetIdentity::Cloudformation { stack_id, .. } = &plan.document().effect.target else {
            return Err(Stop::Target("it is of another kind than when it was planned".to_owned()));
        };
        Ok(Self { plan, run, place, here: here(place)?, stack_id })
    }

    fn go(&self, report: &mut Report) -> Result<Ended, Stop> {
        if self.run.resumes()
            && let Some((stack, mark)) = self.resumed(report)?
        {
            return self.follow(&stack, &mark, report);
        }
        let deletes = self.plan.document().effect.stack.as_ref();
        match deletes.is_some_and(|stack| stack.template.is_null()) {
            true => self.delete(report),
            false => self.execute(report),
        }
    }

    /// Finds the operation that an earlier attempt started. If there is none, observes the target
    /// again to prepare a new one.
    fn resumed(&self, report: &mut Report) -> Result<Option<(String, Mark)>, Stop> {
        let begun = Begun::of(self.plan, self.run.spent.resumes(), self.run.spent.begun_before());
        let since = Instant::now();
        loop {
            let found = self.earlier(&begun).inspect_err(|_| report.lost_sight())?;
            if found.is_some() || self.again(self.patient(since))? {
                return Ok(found);
            }
            // The running operation may be ours, with its events not yet visible.
            std::thread::sleep(self.place.patience.shortest);
        }
    }

    /// Finds an earlier attempt's operation. If there is none, ensures that it cannot start later.
    fn earlier(&self, begun: &Begun<'_>) -> Result<Option<(String, Mark)>, Stop> {
        let failed = |failure| service(self.place, failure);
        let since = Instant::now();
        loop {
            if let Some(found) = begun.find(self.here).map_err(failed)? {
                return Ok(Some(found));
            }
            match begun.clear(self.here) {
                // The request may have arrived in between, and an executed change set is gone too.
                Ok(()) => return begun.find(self.here).map_err(failed),
                // The change set is being executed, so its events will appear shortly.
                Err(failure) if failure.why == Why::Outdated && self.patient(since) => {
                    std::thread::sleep(self.place.patience.shortest);
                }
                Err(failure) => return Err(failed(failure)),
            }
        }
    }

    fn patient(&self, since: Instant) -> bool {
        since.elapsed() < self.place.patience.silence
    }

    /// Checks that the target still yields the same plan, which a resumed apply has not done yet.
    /// Returns `false` if an operation is in progress and there is time to wait for it.
    fn again(&self, patient: bool) -> Result<bool, Stop> {
        let proposal = self.plan.document().proposal.clone();
        let stale = |found: String| Stop::Stale { item: self.item(), found };
        match plan::plan(proposal, self.place.target) {
            Ok(again) if again.bytes() == self.plan.bytes() => Ok(true),
            Ok(again) => {
                let found = plan::differences(self.plan.document(), again.document());
                Err(stale(found.join("; ")))
            }
            Err(PlanError::Observe(error)) if patient && is_of_a_busy_stack(&error) => Ok(false),
            Err(error) => Err(stale(error_chain::line(&error))),
        }
    }

    fn item(&self) -> String {
        match &self.plan.document().effect.target {
            TargetIdentity::Cloudformation { stack, .. } => format!("stack {stack}"),
            TargetIdentity::Directory { .. }
            | TargetIdentity::Kubernetes { .. }
            | TargetIdentity::Opentofu { .. } => String::new(),
        }
    }

    fn execute(&self, report: &mut Report) -> Result<Ended, Stop> {
        let made = self.place.target.reach.take();
        let made = made.ok_or_else(|| stack(StackError::Forgotten))?;
        let stack_id = made.stack_id().to_owned();
        let newest = self.here.service.newest_event(&stack_id);
        let mark = Mark::After(newest.map_err(|failure| service(self.place, failure))?);
        let keeps = match &self.plan.document().effect.stack {
            Some(stack) if !made.is_new() && stack.waits() => Some(stack.keeps()),
            Some(_) | None => None,
        };
        let change = made.id().to_owned();
        let order = |recorded| Order::execute(recorded, &change, keeps);
        let items = [change.as_str(), stack_id.as_str()];
        let sent = self.send(&items, order, report);
        self.settle(made, &sent);
        sent?;
        self.follow(&stack_id, &mark, report)
    }

    /// Deletes the change set unless it may have been executed.
    fn settle(&self, made: Made, sent: &Result<(), Stop>) {
        let untouched = match sent {
            Err(Stop::Stack(error)) => !error.downcast_ref().is_some_and(StackError::is_unknown),
            Err(_) => true,
            Ok(()) => false,
        };
        if untouched {
            // An error is already being returned, and the next plan cleans up leftovers.
            let _left = made.delete();
        } else {
            made.spent();
        }
    }

    fn delete(&self, report: &mut Report) -> Result<Ended, Stop> {
        let stale = |found: &str| Stop::Stale { item: self.item(), found: found.to_owned() };
        let now = self.here.service.stack(self.stack_id);
        let now = now.map_err(|failure| service(self.place, failure))?;
        // A lookup by ARN also finds a deleted stack.
        let there = now.filter(|now| now.status != "DELETE_COMPLETE");
        let now = there.ok_or_else(|| stale("it is gone"))?;
        if is_busy(&now.status) || now.changed != self.place.target.reach.seen() {
            return Err(stale("it has changed since it was observed"));
        }
        let newest = self.here.service.newest_event(self.stack_id);
        let mark = Mark::After(newest.map_err(|failure| service(self.place, failure))?);
        let stack = self.plan.document().effect.stack.as_ref();
        let how = stack.map_or(("", true), |stack| (stack.role.as_str(), stack.waits()));
        let order = |recorded| Order::delete(recorded, self.stack_id, how);
        self.send(&[self.stack_id], order, report)?;
        self.follow(self.stack_id, &mark, report)
    }

    /// Records the intent in the ledger, then starts the operation at most once.
    fn send<'o>(
        &self,
        items: &[&str],
        order: impl FnOnce(crate::ledger::Recorded) -> Option<Order<'o>>,
        report: &mut Report,
    ) -> Result<(), Stop> {
        self.run.may_begin()?;
        let ledger = |error| Stop::Ledger(Box::new(error));
        let noted = items.iter().map(|item| (*item, None, None));
        let recorded = self.run.ledger.begin_all(self.run.spent, noted).map_err(ledger)?;
        let order = recorded.into_iter().next().and_then(order);
        let mut order = order.ok_or_else(|| stack(StackError::Unrecorded))?;
        let token = token(self.plan, self.run.spent.apply_id());
        let begun = Begun::by([token.clone()].into(), items.iter().copied());
        let patience = self.place.patience;
        let (writer, since, mut pause) =
            (Writer::of(&self.here.service), Instant::now(), patience.shortest);
        // If a response is lost, the operation may have started. Responses to retries say
        // nothing about that first request.
        let mut lost = None;
        loop {
            let failure = match send(&writer, order, &token) {
                Sent::Begun(written) => {
                    // The operation is running even if this journal write fails.
                    let _noted = self.run.ledger.done(self.run.spent, written);
                    return Ok(());
                }
                Sent::Failed(same, failure) => {
                    order = same;
                    failure
                }
            };
            if failure.why == Why::Begun {
                return Ok(());
            }
            if failure.why == Why::Unanswered {
                lost.get_or_insert_with(Instant::now);
            }
            let seen = match lost {
                Some(_) => begun.find(self.here).map(|found| found.is_some()),
                None => Ok(false),
            };
            if seen == Ok(true) {
                return Ok(());
            }
            // A started operation takes a moment to become visible.
            let settled = seen == Ok(false)
                && lost.is_none_or(|lost| lost.elapsed() >= patience.longest.saturating_mul(2));
            if settled {
                match failure.why {
                    Why::Unanswered | Why::Throttled | Why::Begun => {}
                    Why::Outdated | Why::Absent => {
                        let found = "it has changed since it was observed".to_owned();
                        return Err(Stop::Stale { item: self.item(), found });
                    }
                    Why::Denied
                    | Why::Credentials
                    | Why::Capabilities
                    | Why::Invalid
                    | Why::Other => {
                        return Err(stack(StackError::Refused(
                            self.place.target.reach.filtered(failure),
                        )));
                    }
                }
            }
            if !self.patient(since) {
                if lost.is_none() {
                    return Err(stack(StackError::Refused(
                        self.place.target.reach.filtered(failure),
                    )));
                }
                report.lost_sight();
                return Err(stack(StackError::Unknown(self.place.target.reach.filtered(failure))));
            }
            std::thread::sleep(pause);
            pause = (pause * 3 / 2).min(patience.longest);
        }
    }

    fn follow(&self, stack: &str, mark: &Mark, report: &mut Report) -> Result<Ended, Stop> {
        let tell = self.run.progress;
        let follow = Follow { here: self.here, place: self.place, stack, tell };
        let most = self.plan.document().proposal.operations.first();
        let most = most.map(|operation| operation.wait.timeout_seconds.into());
        let most = Duration::from_secs(most.unwrap_or_default());
        // If watching stops early, the outcome is unknown.
        follow.until_the_end(mark, most, self.run.interrupted).inspect_err(|_| report.lost_sight())
    }
}
