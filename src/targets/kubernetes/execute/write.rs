//! Writes the objects of one wave concurrently. Each is written only if it still matches the plan,
//! and only after the ledger has recorded it. After the first failure, requests in flight finish
//! and no new ones start.
//!
//! Each request is conditional on the version that was compared with the plan. If the object has
//! changed, the cluster rejects the request and the object is compared again. No write starts while
//! the outcome of another is unknown.

use std::collections::VecDeque;
use std::time::{Duration, Instant as Monotonic};

use serde_json::Value;

use super::Begun;
use super::change_task::{ChangeTask, NextRequest, State, Verb};
use super::compare;
use super::context::ClusterContext;
use super::error::{Touched, WriteError};
use super::in_flight::{InFlightRequests, Look};
use super::preflight::{TICK, is_open};
use super::send::Ask;
use crate::apply::context::Run;
use crate::apply::report::{Report, Stop};
use crate::error_chain;
use crate::ledger::Recorded;

/// Maximum number of requests in flight.
const WIDTH: usize = 16;
/// Changes recorded per durable ledger write.
const TOGETHER: usize = 256;

/// Writes one wave.
pub(super) struct WaveWriter<'w, 'r, 'p> {
    pub(super) run: &'w Run<'r>,
    pub(super) context: ClusterContext<'w>,
    pub(super) tasks: &'w mut [ChangeTask<'p>],
    pub(super) report: &'w mut Report,
    /// When the changes were last previewed; `None` if this process has not previewed them.
    previewed: Option<Monotonic>,
    pub(super) in_flight: InFlightRequests,
    /// Not recorded yet.
    queue: VecDeque<usize>,
    /// Recorded but not started.
    recorded: VecDeque<(usize, Recorded)>,
    /// The number of writes whose outcome is unknown.
    pub(super) doubts: usize,
    pub(super) stop: Option<Stop>,
}

/// Writes those objects of a wave that are not written yet.
///
/// # Errors
/// Why it stopped.
pub(super) fn write(
    run: &Run<'_>,
    begun: &mut Begun<'_>,
    of: std::ops::Range<usize>,
    report: &mut Report,
    previewed: Option<Monotonic>,
) -> Result<(), Stop> {
    let mut writing = WaveWriter {
        run,
        context: begun.context,
        tasks: &mut begun.tasks,
        previewed,
        in_flight: InFlightRequests::new(begun.context.cluster),
        queue: of.filter(|at| is_open(report, *at)).collect(),
        report,
        recorded: VecDeque::new(),
        doubts: 0,
        stop: None,
    };
    writing.go();
    writing.stop.map_or(Ok(()), Err)
}

impl WaveWriter<'_, '_, '_> {
    fn go(&mut self) {
        loop {
            self.fill();
            if self.in_flight.under_way() == 0 {
                break;
            }
            if let Some((at, told)) = self.in_flight.next(TICK) {
                self.heard(at, told);
            }
        }
        // Anything left was never started because the apply stopped.
        let recorded = std::mem::take(&mut self.recorded).into_iter().map(|(at, _)| at);
        for at in recorded.chain(std::mem::take(&mut self.queue)) {
            self.abandoned(at);
        }
    }

    /// Starts changes up to the concurrency limit.
    fn fill(&mut self) {
        while self.stop.is_none() && self.doubts == 0 && self.in_flight.under_way() < WIDTH {
            let Some((at, recorded)) = self.recorded.pop_front() else {
                if self.queue.is_empty() {
                    return;
                }
                if let Err(stop) = self.record() {
                    self.stop.get_or_insert(stop);
                }
                continue;
            };
            self.begin(at, recorded);
        }
    }

    /// Records the next batch in the ledger.
    fn record(&mut self) -> Result<(), Stop> {
        self.run.may_begin()?;
        let some: Vec<usize> = self.queue.drain(..TOGETHER.min(self.queue.len())).collect();
        let tasks = &self.tasks;
        let items = some.iter().filter_map(|at| tasks.get(*at)).map(|task| {
            let (before, after) = task.digests();
            (task.id.as_str(), before, after)
        });
        let begun = self.run.ledger.begin_all(self.run.spent, items);
        let begun = begun.map_err(|error| Stop::Ledger(Box::new(error)))?;
        self.recorded.extend(some.into_iter().zip(begun));
        Ok(())
    }

    /// Whether the changes were previewed too long ago, or never.
    pub(super) fn is_preview_old(&self) -> bool {
        self.previewed.is_none_or(|then| then.elapsed() >= self.context.patience.previewed)
    }

    fn begin(&mut self, at: usize, recorded: Recorded) {
        let again = self.is_preview_old();
        let Some(task) = self.tasks.get_mut(at) else { return };
        match (&task.known, &task.cleared) {
            (Some(_), _) => {
                task.needs = task.needed(again);
                self.go_on(at, recorded);
            }
            (None, Some(_)) => self.going(at, recorded, Duration::ZERO),
            (None, None) => self.look(at, recorded, Duration::ZERO),
        }
    }

    /// Sends the next request that a change needs.
    pub(super) fn go_on(&mut self, at: usize, recorded: Recorded) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let (Some(need), Some(known), Some(place)) =
            (task.needs.pop_front(), &task.known, &task.place)
        else {
            return self.failed(at, WriteError::Unrecorded);
        };
        let context = self.context;
        let live = known.version.as_ref();
        let force = !task.change.force.is_empty() || !task.held.is_empty();
        let made = match (need, task.deletes(), live) {
            (NextRequest::Handover, _, _) => context.handover(place, known),
            (NextRequest::ConflictCheck, _, _) => context.call(task, place, live, false),
            (NextRequest::Write, true, Some(live)) if task.verb == Verb::Replace => {
                context.deletion(task, place, live)
            }
            (NextRequest::DryRun | NextRequest::Write, _, _) => {
                context.call(task, place, live, force)
            }
        };
        let call = match made {
            Ok(call) => call,
            Err(why) => return self.failed(at, WriteError::Unmade(why)),
        };
        match need {
            NextRequest::ConflictCheck | NextRequest::DryRun => {
                task.state = State::DryRunSent(recorded, need);
                self.in_flight.dry_run(at, call);
            }
            NextRequest::Handover | NextRequest::Write => {
                if self.doubts > 0 {
                    // Start over once all outcomes are known.
                    task.state = State::Idle;
                    return self.recorded.push_front((at, recorded));
                }
                if self.stop.is_none()
                    && let Err(stop) = self.run.may_begin()
                {
                    self.stop = Some(stop);
                }
                if self.stop.is_some() {
                    return self.abandoned(at);
                }
                match Ask::of(recorded, call) {
                    Ok(ask) => {
                        task.state = match need {
                            NextRequest::Handover => State::HandingOver,
                            NextRequest::ConflictCheck
                            | NextRequest::DryRun
                            | NextRequest::Write => State::Sent,
                        };
                        self.in_flight.send(at, ask);
                    }
                    Err(_) => self.failed(at, WriteError::Unrecorded),
                }
            }
        }
    }

    /// Gives up a change because the apply has stopped.
    pub(super) fn abandoned(&mut self, at: usize) {
        if let Some(task) = self.tasks.get_mut(at) {
            task.state = State::Idle;
            if task.cleared.is_some() {
                let why = "the apply was stopped".to_owned();
                self.report.failed(at, None, WriteError::Halved(why).to_string());
            }
        }
    }

    /// Schedules another read of the object, after which its requests are sent.
    pub(super) fn look(&mut self, at: usize, recorded: Recorded, after: Duration) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let Some(place) = task.place.clone() else {
            let why = format!("the cluster does not serve {}", task.change.resource.kind);
            return self.failed(at, WriteError::Unseen(why));
        };
        task.state = State::Looked(recorded);
        self.in_flight.look(at, Look { after, place });
    }

    /// Reports and records that an object was written as planned.
    pub(super) fn wrote(&mut self, at: usize, recorded: Recorded, seen: &Value) {
        self.report.wrote(at, compare::digest(seen));
        if let Some(more) = self.tasks.get(at).and_then(|task| task.beyond(seen)) {
            self.report.adds(at, more);
        }
        self.noted(recorded);
    }

    pub(super) fn noted(&mut self, recorded: Recorded) {
        if let Err(error) = self.run.ledger.done(self.run.spent, recorded.written()) {
            self.stop.get_or_insert(Stop::Ledger(Box::new(error)));
        }
    }

    pub(super) fn failed(&mut self, at: usize, error: WriteError) {
        self.failed_with(at, None, error);
    }

    pub(super) fn failed_with(
        &mut self,
        at: usize,
        digest: Option<crate::document::ids::Digest>,
        error: WriteError,
    ) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        task.state = State::Idle;
        let error = match (&task.cleared, error.touched()) {
            (Some(_), Touched::No) => WriteError::Halved(error_chain::line(&error)),
            (Some(_) | None, Touched::No | Touched::Yes | Touched::Unknown) => error,
        };
        match error.touched() {
            Touched::No => {}
            Touched::Yes => self.report.took_effect(),
            Touched::Unknown => self.report.lost_sight(),
        }
        self.report.failed(at, digest, error_chain::line(&error));
        self.stop.get_or_insert(Stop::Object { id: task.words(), source: Box::new(error) });
    }
}
