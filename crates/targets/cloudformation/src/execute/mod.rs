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

use countersign_core::document::statement::ApprovalId;
use countersign_core::error_chain;
use countersign_gate::apply::{Execute, ExecuteContext, Report, StopReason};
use countersign_gate::observe::{self, PlanError};
use countersign_ledger::{JournalLine, Ledger};
use countersign_manifest::document::effect::TargetIdentity;
use countersign_plan::Plan;

use super::client::{AwsError, AwsErrorKind, Writer};
use super::preview::{AccountConnection, ChangeSetGuard, ObserveError, StackTarget, is_busy};
use recovery::{RecordedOperations, request_token};
use stack_events::{EventCursor, OperationState, StackWatcher};

pub use error::StackError;
pub use send::{Order, SendOutcome, send};

/// Timeout and polling intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StackTimeouts {
    /// How long to keep asking for a request's outcome while CloudFormation does not respond.
    pub no_response: Duration,
    /// The shortest interval between polls for events.
    pub min_interval: Duration,
    /// The longest interval.
    pub max_interval: Duration,
}

impl Default for StackTimeouts {
    fn default() -> Self {
        Self {
            no_response: Duration::from_secs(120),
            min_interval: Duration::from_secs(1),
            max_interval: Duration::from_secs(5),
        }
    }
}

/// The target and timing of an apply.
#[derive(Clone, Copy)]
pub struct StackContext<'a> {
    /// The target.
    pub target: &'a StackTarget<'a>,
    /// Timeout and polling intervals.
    pub timeouts: StackTimeouts,
}

impl Execute for StackTarget<'_> {
    fn execute(&self, plan: &Plan, context: &ExecuteContext<'_>) -> Report {
        execute(plan, context, StackContext { target: self, timeouts: StackTimeouts::default() })
    }

    fn report_abandoned(&self, plan: &Plan, attempts: &[ApprovalId], ledger: &Ledger) -> Report {
        let place = StackContext { target: self, timeouts: StackTimeouts::default() };
        report_abandoned(plan, attempts, ledger, place)
    }
}

/// Applies a plan, or resumes it if `context` continues earlier attempts.
pub fn execute(plan: &Plan, context: &ExecuteContext<'_>, place: StackContext<'_>) -> Report {
    let mut report = outcome::initial_report(plan);
    // It only changes the record of what was applied.
    if plan.is_empty() {
        return report;
    }
    match StackExecutor::new(plan, context, place).and_then(|work| work.apply(&mut report)) {
        Ok(ended) => outcome::build_report(plan, &ended, place.target.connector.vault()),
        Err(stop) => {
            report.set_stop(stop);
            report
        }
    }
}

/// Reports what abandoned attempts left behind. A running operation continues; a change set that
/// was never executed is deleted.
fn report_abandoned(
    plan: &Plan,
    ids: &[ApprovalId],
    ledger: &Ledger,
    place: StackContext<'_>,
) -> Report {
    let mut report = outcome::initial_report(plan);
    let found = started_items(ids, ledger).and_then(|items| {
        let here = connect(place)?;
        let begun = RecordedOperations::from_attempts(plan, ids, &items);
        let Some((stack, mark)) =
            begun.find(here).map_err(|failure| request_error(place, failure))?
        else {
            let cleared =
                begun.delete_change_sets(here).and_then(|()| begun.delete_empty_stacks(here));
            cleared.map_err(|failure| request_error(place, failure))?;
            return Ok(None);
        };
        let quiet = |_: &str| {};
        let follow =
            StackWatcher { connection: here, context: place, stack: &stack, progress: &quiet };
        follow.current_state(&mark).map(Some)
    });
    match found {
        Ok(Some(ended)) => outcome::build_report(plan, &ended, place.target.connector.vault()),
        Ok(None) => report,
        Err(stop) => {
            report.mark_all_unread(&stop);
            report.set_stop(stop);
            report
        }
    }
}

/// The items that these attempts' journals record as started.
fn started_items(ids: &[ApprovalId], ledger: &Ledger) -> Result<BTreeSet<String>, StopReason> {
    let mut items = BTreeSet::new();
    for id in ids {
        let lines =
            ledger.journal_lines(id).map_err(|error| StopReason::Ledger(Box::new(error)))?;
        items.extend(lines.into_iter().filter_map(|line| match line {
            JournalLine::Begun { item, .. } => Some(item),
            JournalLine::Done { .. } | JournalLine::Made { .. } => None,
        }));
    }
    Ok(items)
}

fn is_stack_busy_error(error: &observe::ObserveError) -> bool {
    matches!(error.downcast_ref(), Some(ObserveError::Busy { .. }))
}

fn connect<'p>(place: StackContext<'p>) -> Result<&'p AccountConnection, StopReason> {
    let here = place.target.connector.connection(place.target.target);
    here.map_err(|error| stack_error(StackError::Connect(Box::new(error))))
}

fn stack_error(error: StackError) -> StopReason {
    StopReason::Stack(Box::new(error))
}

fn request_error(place: StackContext<'_>, failure: AwsError) -> StopReason {
    stack_error(StackError::Request(place.target.connector.redact(failure)))
}

/// One attempt to apply a plan.
struct StackExecutor<'w> {
    plan: &'w Plan,
    run: &'w ExecuteContext<'w>,
    context: StackContext<'w>,
    connection: &'w AccountConnection,
    /// ARN of the stack; empty if the plan creates it.
    stack_id: &'w str,
    /// The stack's name in messages.
    item: String,
}

impl<'w> StackExecutor<'w> {
    fn new(
        plan: &'w Plan,
        run: &'w ExecuteContext<'w>,
        place: StackContext<'w>,
    ) -> Result<Self, StopReason> {
        let TargetIdentity::Cloudformation { stack, stack_id, .. } = &plan.document().effect.target
        else {
            return Err(StopReason::Target(
                "it is of another kind than when it was planned".to_owned(),
            ));
        };
        let item = format!("stack {stack}");
        Ok(Self { plan, run, context: place, connection: connect(place)?, stack_id, item })
    }

    fn apply(&self, report: &mut Report) -> Result<OperationState, StopReason> {
        if self.run.resumes()
            && let Some((stack, mark)) = self.resume(report)?
        {
            return self.follow(&stack, &mark, report);
        }
        let deletes = self.plan.document().effect.stack();
        match deletes.is_some_and(|stack| stack.template.is_null()) {
            true => self.delete(report),
            false => self.execute(report),
        }
    }

    /// Finds the operation that an earlier attempt started. If there is none, observes the target
    /// again to prepare a new one.
    fn resume(&self, report: &mut Report) -> Result<Option<(String, EventCursor)>, StopReason> {
        let begun = RecordedOperations::from_attempts(
            self.plan,
            self.run.spent.resumes(),
            self.run.spent.begun_before(),
        );
        let since = Instant::now();
        loop {
            let found =
                self.find_earlier_operation(&begun).inspect_err(|_| report.mark_indeterminate())?;
            if found.is_some() || self.recheck_plan(self.has_time_left(since))? {
                return Ok(found);
            }
            // The running operation may be ours, with its events not yet visible.
            std::thread::sleep(self.context.timeouts.min_interval);
        }
    }

    /// Finds an earlier attempt's operation. If there is none, ensures that it cannot start later.
    fn find_earlier_operation(
        &self,
        begun: &RecordedOperations<'_>,
    ) -> Result<Option<(String, EventCursor)>, StopReason> {
        let failed = |failure| request_error(self.context, failure);
        let since = Instant::now();
        loop {
            if let Some(found) = begun.find(self.connection).map_err(failed)? {
                return Ok(Some(found));
            }
            match begun.delete_change_sets(self.connection) {
                // The request may have arrived in between, and an executed change set is gone too.
                Ok(()) => return begun.find(self.connection).map_err(failed),
                // The change set is being executed, so its events will appear shortly.
                Err(failure)
                    if failure.why == AwsErrorKind::Outdated && self.has_time_left(since) =>
                {
                    std::thread::sleep(self.context.timeouts.min_interval);
                }
                Err(failure) => return Err(failed(failure)),
            }
        }
    }

    fn has_time_left(&self, since: Instant) -> bool {
        since.elapsed() < self.context.timeouts.no_response
    }

    /// Checks that the target still yields the same plan, which a resumed apply has not done yet.
    /// Returns `false` if an operation is in progress and there is time to wait for it.
    fn recheck_plan(&self, patient: bool) -> Result<bool, StopReason> {
        let proposal = self.plan.document().proposal.clone();
        let stale = |found: String| StopReason::Stale { item: self.item.clone(), found };
        match observe::plan(proposal, self.context.target) {
            Ok(again) => {
                let found = observe::differences(self.plan.document(), again.document());
                if found.is_empty() { Ok(true) } else { Err(stale(found.join("; "))) }
            }
            Err(PlanError::Observe(error)) if patient && is_stack_busy_error(&error) => Ok(false),
            Err(error) => Err(stale(error_chain::to_line(&error))),
        }
    }

    fn execute(&self, report: &mut Report) -> Result<OperationState, StopReason> {
        let made = self.context.target.connector.take_change_set();
        let made = made.ok_or_else(|| stack_error(StackError::NoChangeSet))?;
        let stack_id = made.stack_id().to_owned();
        let mark = self.newest_event(&stack_id)?;
        let keeps = match self.plan.document().effect.stack() {
            Some(stack) if !made.creates_stack() && stack.waits_until_ready() => {
                Some(stack.is_rollback_disabled())
            }
            Some(_) | None => None,
        };
        let change = made.id().to_owned();
        let order = |recorded| Order::execute(recorded, &change, keeps);
        let items = [change.as_str(), stack_id.as_str()];
        let sent = self.send(&items, order, report);
        self.release_change_set(made, &sent);
        sent?;
        self.follow(&stack_id, &mark, report)
    }

    /// Where the events of an operation that starts now will begin.
    fn newest_event(&self, stack: &str) -> Result<EventCursor, StopReason> {
        let newest = self.connection.service.newest_event(stack);
        newest.map(EventCursor::After).map_err(|failure| request_error(self.context, failure))
    }

    /// Deletes the change set unless it may have been executed.
    fn release_change_set(&self, made: ChangeSetGuard, sent: &Result<(), StopReason>) {
        let untouched = match sent {
            Err(StopReason::Stack(error)) => {
                !error.downcast_ref().is_some_and(StackError::may_have_started)
            }
            Err(_) => true,
            Ok(()) => false,
        };
        if untouched {
            // An error is already being returned, and the next plan cleans up leftovers.
            let _left = made.delete();
        } else {
            made.disarm();
        }
    }

    fn delete(&self, report: &mut Report) -> Result<OperationState, StopReason> {
        let stale =
            |found: &str| StopReason::Stale { item: self.item.clone(), found: found.to_owned() };
        let now = self.connection.service.stack(self.stack_id);
        let now = now.map_err(|failure| request_error(self.context, failure))?;
        // A lookup by ARN also finds a deleted stack.
        let there = now.filter(|now| now.status != "DELETE_COMPLETE");
        let now = there.ok_or_else(|| stale("it is gone"))?;
        if is_busy(&now.status) || now.last_updated != self.context.target.connector.last_updated()
        {
            return Err(stale("it has changed since it was observed"));
        }
        let mark = self.newest_event(self.stack_id)?;
        let stack = self.plan.document().effect.stack();
        let how =
            stack.map_or(("", true), |stack| (stack.role.as_str(), stack.waits_until_ready()));
        let order = |recorded| Order::delete(recorded, self.stack_id, how);
        self.send(&[self.stack_id], order, report)?;
        self.follow(self.stack_id, &mark, report)
    }

    /// Records the intent in the ledger, then starts the operation at most once.
    fn send<'o>(
        &self,
        items: &[&str],
        order: impl FnOnce(countersign_ledger::Recorded) -> Option<Order<'o>>,
        report: &mut Report,
    ) -> Result<(), StopReason> {
        self.run.ensure_may_write()?;
        let ledger = |error| StopReason::Ledger(Box::new(error));
        let noted = items.iter().map(|item| (*item, None, None));
        let recorded = self.run.ledger.begin_all(self.run.spent, noted).map_err(ledger)?;
        let order = recorded.into_iter().next().and_then(order);
        let mut order = order.ok_or_else(|| stack_error(StackError::Unrecorded))?;
        let token = request_token(self.plan, self.run.spent.apply_id());
        let begun = RecordedOperations::from_tokens([token.clone()].into(), items.iter().copied());
        let patience = self.context.timeouts;
        let redact = |failure| self.context.target.connector.redact(failure);
        let (writer, since, mut pause) =
            (Writer::new(&self.connection.service), Instant::now(), patience.min_interval);
        // If a response is lost, the operation may have started. Responses to retries say
        // nothing about that first request.
        let mut lost = None;
        loop {
            let failure = match send(&writer, order, &token) {
                SendOutcome::Started(written) => {
                    // The operation is running even if this journal write fails.
                    let _noted = self.run.ledger.record_done(self.run.spent, written);
                    return Ok(());
                }
                SendOutcome::Failed(same, failure) => {
                    order = same;
                    failure
                }
            };
            if failure.why == AwsErrorKind::AlreadyStarted {
                return Ok(());
            }
            if failure.why == AwsErrorKind::NoResponse {
                lost.get_or_insert_with(Instant::now);
            }
            let seen = match lost {
                Some(_) => begun.find(self.connection).map(|found| found.is_some()),
                None => Ok(false),
            };
            if seen == Ok(true) {
                return Ok(());
            }
            // A started operation takes a moment to become visible.
            let settled = seen == Ok(false)
                && lost
                    .is_none_or(|lost| lost.elapsed() >= patience.max_interval.saturating_mul(2));
            if settled {
                match failure.why {
                    AwsErrorKind::NoResponse
                    | AwsErrorKind::Throttled
                    | AwsErrorKind::AlreadyStarted => {}
                    AwsErrorKind::Outdated | AwsErrorKind::NotFound => {
                        let found = "it has changed since it was observed".to_owned();
                        return Err(StopReason::Stale { item: self.item.clone(), found });
                    }
                    AwsErrorKind::Denied
                    | AwsErrorKind::Credentials
                    | AwsErrorKind::Capabilities
                    | AwsErrorKind::Invalid
                    | AwsErrorKind::Other => {
                        return Err(stack_error(StackError::Refused(redact(failure))));
                    }
                }
            }
            if !self.has_time_left(since) {
                if lost.is_none() {
                    return Err(stack_error(StackError::Refused(redact(failure))));
                }
                report.mark_indeterminate();
                return Err(stack_error(StackError::Unknown(redact(failure))));
            }
            std::thread::sleep(pause);
            pause = (pause * 3 / 2).min(patience.max_interval);
        }
    }

    fn follow(
        &self,
        stack: &str,
        mark: &EventCursor,
        report: &mut Report,
    ) -> Result<OperationState, StopReason> {
        let (connection, context, progress) = (self.connection, self.context, self.run.progress);
        let follow = StackWatcher { connection, context, stack, progress };
        let most = self.plan.document().proposal.operations.first();
        let most = most.map(|operation| operation.wait.timeout_seconds.into());
        let most = Duration::from_secs(most.unwrap_or_default());
        // If watching stops early, the outcome is unknown.
        follow
            .wait_for_completion(mark, most, self.run.interrupted)
            .inspect_err(|_| report.mark_indeterminate())
    }
}
