//! Polls a stack's events until the operation ends.

use std::time::{Duration, Instant};

use countersign_gate::apply::StopReason;

use super::recovery::is_start_status;
use super::{StackContext, StackError, request_error, stack_error};
use crate::client::{AwsError, AwsErrorKind, LiveStack, StackEvent};
use crate::preview::{AccountConnection, is_busy};

/// Where the events of an operation begin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EventCursor {
    /// After the event with this ID; if empty, at the stack's first event.
    After(String),
    /// At the event with this ID.
    From(String),
}

/// The final or current state of an operation.
pub(super) struct OperationState {
    /// The stack, which may have been deleted since.
    pub(super) stack: LiveStack,
    /// The events of the operation, oldest first.
    pub(super) events: Vec<StackEvent>,
    /// The status the operation left the stack in, regardless of later operations.
    pub(super) status: String,
}

impl OperationState {
    fn new(live: LiveStack, mut events: Vec<StackEvent>) -> Self {
        let mut status = live.status.clone();
        if let Some(next) = next_operation_start(&events, &live.id) {
            events.truncate(next);
            let last = events.iter().rev().find(|event| event.physical == live.id);
            status = last.map(|event| event.status.clone()).unwrap_or_default();
        }
        Self { stack: live, events, status }
    }
}

/// The index of the first event of a later operation.
fn next_operation_start(events: &[StackEvent], stack: &str) -> Option<usize> {
    let mut ended = false;
    for (at, event) in events.iter().enumerate().filter(|(_, event)| event.physical == stack) {
        if ended && is_start_status(&event.status) {
            return Some(at);
        }
        ended |= is_terminal_status(&event.status);
    }
    None
}

/// Watches an operation on one stack.
#[derive(Clone, Copy)]
pub(super) struct StackWatcher<'f> {
    pub(super) connection: &'f AccountConnection,
    pub(super) context: StackContext<'f>,
    /// ARN of the stack.
    pub(super) stack: &'f str,
    pub(super) progress: &'f dyn Fn(&str),
}

impl StackWatcher<'_> {
    /// Returns the current state without waiting.
    pub(super) fn current_state(&self, mark: &EventCursor) -> Result<OperationState, StopReason> {
        let failed = |failure| request_error(self.context, failure);
        let events = fetch_events(self.connection, self.stack, mark).map_err(failed)?;
        let now = self.connection.service.stack(self.stack).map_err(failed)?;
        match now {
            Some(now) => Ok(OperationState::new(now, events)),
            None => Err(StopReason::Target("its stack is gone".to_owned())),
        }
    }

    /// Waits for the operation to end, reporting progress.
    pub(super) fn wait_for_completion(
        &self,
        mark: &EventCursor,
        most: Duration,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<OperationState, StopReason> {
        let patience = self.context.timeouts;
        let (since, mut heard) = (Instant::now(), Instant::now());
        let (mut status, mut pause) = ("under way".to_owned(), patience.min_interval);
        let (mut mark, mut all) = (mark.clone(), Vec::new());
        if matches!(mark, EventCursor::After(_)) {
            // The operation has just started, so there are no events yet.
            std::thread::sleep(pause);
        }
        loop {
            match fetch_events(self.connection, self.stack, &mark) {
                Ok(new) => {
                    heard = Instant::now();
                    if let Some(last) = new.last() {
                        mark = EventCursor::After(last.id.clone());
                        pause = patience.min_interval;
                    }
                    for event in &new {
                        (self.progress)(&self.format_event(event));
                        if event.physical == self.stack {
                            status.clone_from(&event.status);
                        }
                    }
                    all.extend(new);
                }
                // The operation continues even while polling fails.
                Err(failure)
                    if heard.elapsed() < patience.no_response && is_transient(&failure) => {}
                Err(failure) => return Err(request_error(self.context, failure)),
            }
            if is_terminal_status(&status) || next_operation_start(&all, self.stack).is_some() {
                let now = self.connection.service.stack(self.stack);
                match now.map_err(|failure| request_error(self.context, failure))? {
                    Some(now)
                        if is_terminal_status(&now.status)
                            || next_operation_start(&all, self.stack).is_some() =>
                    {
                        return Ok(OperationState::new(now, all));
                    }
                    Some(_) => {}
                    None => return Err(StopReason::Target("its stack is gone".to_owned())),
                }
            }
            if interrupted() {
                return Err(stack_error(StackError::StillRunning(status)));
            }
            if since.elapsed() >= most {
                return Err(stack_error(StackError::Timeout { status, after: since.elapsed() }));
            }
            std::thread::sleep(pause);
            pause = (pause * 3 / 2).min(patience.max_interval);
        }
    }

    fn format_event(&self, event: &StackEvent) -> String {
        let StackEvent { logical, kind, status, reason, .. } = event;
        let reason = match reason.is_empty() {
            true => String::new(),
            false => format!(": {}", self.context.target.connector.vault().redact(reason)),
        };
        format!("{status} {kind} {logical}{reason}")
    }
}

/// Whether a retry may succeed.
fn is_transient(failure: &AwsError) -> bool {
    use AwsErrorKind::{Credentials, NoResponse, Throttled};
    matches!(failure.why, Throttled | NoResponse | Credentials)
}

/// Whether this stack status marks the end of an operation.
fn is_terminal_status(status: &str) -> bool {
    !is_busy(status) && (status.ends_with("_COMPLETE") || status.ends_with("_FAILED"))
}

/// Fetches the events starting at `mark`, oldest first.
fn fetch_events(
    connection: &AccountConnection,
    stack: &str,
    mark: &EventCursor,
) -> Result<Vec<StackEvent>, AwsError> {
    let mut events = match mark {
        EventCursor::After(id) => connection.service.events(stack, id)?,
        EventCursor::From(id) => {
            let mut events = connection.service.events(stack, "")?;
            let first = events.iter().position(|event| event.id == *id);
            events.truncate(first.map_or(events.len(), |at| at + 1));
            events
        }
    };
    events.reverse();
    Ok(events)
}
