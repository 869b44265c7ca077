//! Polls a stack's events until the operation ends.

use std::time::{Duration, Instant};

use super::recovery::begins;
use super::{Place, StackError, service, stack};
use crate::apply::report::Stop;
use crate::targets::cloudformation::client::{Event, Failure, StackNow, Why};
use crate::targets::cloudformation::preview::{Here, is_busy};

/// Where the events of an operation begin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    /// After the event with this ID; if empty, at the stack's first event.
    After(String),
    /// At the event with this ID.
    From(String),
}

/// The final or current state of an operation.
pub(super) struct Ended {
    /// The stack, which may have been deleted since.
    pub(super) now: StackNow,
    /// The events of the operation, oldest first.
    pub(super) events: Vec<Event>,
    /// The status the operation left the stack in, regardless of later operations.
    pub(super) status: String,
}

impl Ended {
    fn of(now: StackNow, mut events: Vec<Event>) -> Self {
        let mut status = now.status.clone();
        if let Some(next) = later(&events, &now.id) {
            events.truncate(next);
            let last = events.iter().rev().find(|event| event.physical == now.id);
            status = last.map(|event| event.status.clone()).unwrap_or_default();
        }
        Self { now, events, status }
    }
}

/// The index of the first event of a later operation.
fn later(events: &[Event], stack: &str) -> Option<usize> {
    let mut ended = false;
    for (at, event) in events.iter().enumerate().filter(|(_, event)| event.physical == stack) {
        if ended && begins(&event.status) {
            return Some(at);
        }
        ended |= rests(&event.status);
    }
    None
}

/// Watches an operation on one stack.
#[derive(Clone, Copy)]
pub(super) struct Follow<'f> {
    pub(super) here: &'f Here,
    pub(super) place: Place<'f>,
    /// ARN of the stack.
    pub(super) stack: &'f str,
    pub(super) tell: &'f dyn Fn(&str),
}

impl Follow<'_> {
    /// Returns the current state without waiting.
    pub(super) fn now(&self, mark: &Mark) -> Result<Ended, Stop> {
        let failed = |failure| service(self.place, failure);
        let events = events(self.here, self.stack, mark).map_err(failed)?;
        let now = self.here.service.stack(self.stack).map_err(failed)?;
        match now {
            Some(now) => Ok(Ended::of(now, events)),
            None => Err(Stop::Target("its stack is gone".to_owned())),
        }
    }

    /// Waits for the operation to end, reporting progress.
    pub(super) fn until_the_end(
        &self,
        mark: &Mark,
        most: Duration,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<Ended, Stop> {
        let patience = self.place.patience;
        let (since, mut heard) = (Instant::now(), Instant::now());
        let (mut status, mut pause) = ("under way".to_owned(), patience.shortest);
        let (mut mark, mut all) = (mark.clone(), Vec::new());
        if matches!(mark, Mark::After(_)) {
            // The operation has just started, so there are no events yet.
            std::thread::sleep(pause);
        }
        loop {
            match events(self.here, self.stack, &mark) {
                Ok(new) => {
                    heard = Instant::now();
                    if let Some(last) = new.last() {
                        mark = Mark::After(last.id.clone());
                        pause = patience.shortest;
                    }
                    for event in &new {
                        (self.tell)(&self.line(event));
                        if event.physical == self.stack {
                            status.clone_from(&event.status);
                        }
                    }
                    all.extend(new);
                }
                // The operation continues even while polling fails.
                Err(failure) if heard.elapsed() < patience.silence && passes(&failure) => {}
                Err(failure) => return Err(service(self.place, failure)),
            }
            if rests(&status) || later(&all, self.stack).is_some() {
                let now = self.here.service.stack(self.stack);
                match now.map_err(|failure| service(self.place, failure))? {
                    Some(now) if rests(&now.status) || later(&all, self.stack).is_some() => {
                        return Ok(Ended::of(now, all));
                    }
                    Some(_) => {}
                    None => return Err(Stop::Target("its stack is gone".to_owned())),
                }
            }
            if interrupted() {
                return Err(stack(StackError::Left(status)));
            }
            if since.elapsed() >= most {
                return Err(stack(StackError::Slow { status, after: since.elapsed() }));
            }
            std::thread::sleep(pause);
            pause = (pause * 3 / 2).min(patience.longest);
        }
    }

    fn line(&self, event: &Event) -> String {
        let Event { logical, kind, status, reason, .. } = event;
        let reason = match reason.is_empty() {
            true => String::new(),
            false => format!(": {}", self.place.target.reach.vault().filter(reason)),
        };
        format!("{status} {kind} {logical}{reason}")
    }
}

/// Whether a retry may succeed.
fn passes(failure: &Failure) -> bool {
    match failure.why {
        Why::Throttled | Why::Unanswered | Why::Credentials => true,
        Why::Absent
        | Why::Denied
        | Why::Outdated
        | Why::Begun
        | Why::Capabilities
        | Why::Invalid
        | Why::Other => false,
    }
}

/// Whether this stack status marks the end of an operation.
fn rests(status: &str) -> bool {
    !is_busy(status) && (status.ends_with("_COMPLETE") || status.ends_with("_FAILED"))
}

/// Fetches the events starting at `mark`, oldest first.
fn events(here: &Here, stack: &str, mark: &Mark) -> Result<Vec<Event>, Failure> {
    let mut events = match mark {
        Mark::After(id) => here.service.events(stack, id)?,
        Mark::From(id) => {
            let mut events = here.service.events(stack, "")?;
            let first = events.iter().position(|event| event.id == *id);
            events.truncate(first.map_or(events.len(), |at| at + 1));
            events
        }
    };
    events.reverse();
    Ok(events)
}
