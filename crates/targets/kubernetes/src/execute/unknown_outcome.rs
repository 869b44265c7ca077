//! Determines the outcome of an unanswered write by reading its object, before any other write
//! starts. The object is the only evidence used.

use std::time::Duration;

use countersign_remote::kubernetes::ApiError;
use serde_json::Value;

use super::change_task::{TaskState, UnansweredRequest, uid};
use super::drift;
use super::error::WriteError;
use super::write::WaveWriter;

impl WaveWriter<'_, '_, '_> {
    /// Schedules a read of the object of an unanswered write.
    pub(super) fn start_read_back(&mut self, at: usize, doubt: UnansweredRequest, after: Duration) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let Some(place) = task.place.clone() else {
            self.unknown_outcomes = self.unknown_outcomes.saturating_sub(1);
            return self.fail(at, WriteError::Unknown(doubt.why));
        };
        let why = &doubt.why;
        (self.run.progress)(&format!(
            "finding out whether {} was written: {why}",
            task.display_name()
        ));
        task.state = TaskState::ReadingBack(doubt);
        self.in_flight.get(at, place, after);
    }

    /// Handles the result of that read.
    pub(super) fn on_read_back(
        &mut self,
        at: usize,
        doubt: UnansweredRequest,
        found: Result<Option<Value>, ApiError>,
    ) {
        let Some(task) = self.tasks.get(at) else { return };
        let (context, patience) = (self.context, self.context.timeouts);
        let UnansweredRequest { since, ref why, .. } = doubt;
        let uid = found.as_ref().ok().and_then(|live| uid(live.as_ref()?));
        let fate = match found {
            Ok(live) => match drift::infer_outcome(task, live.as_ref(), context) {
                // The server may still be processing the request.
                Ok(drift::WriteOutcome::Untouched)
                    if since.elapsed() < patience.request_lifetime =>
                {
                    return self.start_read_back(at, doubt, patience.poll_interval(since));
                }
                Ok(drift::WriteOutcome::Applied(seen)) => Ok(seen),
                Ok(drift::WriteOutcome::Untouched | drift::WriteOutcome::Superseded) => {
                    Err(WriteError::Lost(why.clone()))
                }
                Ok(drift::WriteOutcome::Undone) => Err(WriteError::Undone),
                Ok(drift::WriteOutcome::Unclear(found)) => {
                    Err(WriteError::Unknown(format!("{why}; and now {found}")))
                }
                Err(found) => Err(WriteError::Unknown(format!("{why}; {found}"))),
            },
            Err(_) if since.elapsed() < patience.max_outage => {
                return self.start_read_back(at, doubt, patience.poll_interval(since));
            }
            Err(failure) => {
                Err(WriteError::Unknown(format!("{why}; {}", context.describe_failure(&failure))))
            }
        };
        self.unknown_outcomes = self.unknown_outcomes.saturating_sub(1);
        match fate {
            Ok(None) => self.on_deleted(at, doubt.recorded),
            Ok(Some(seen)) => {
                if let Some(task) = self.tasks.get_mut(at) {
                    task.result_uid = uid;
                }
                self.on_applied(at, doubt.recorded, &seen);
            }
            Err(error) => {
                if matches!(error, WriteError::Undone) {
                    // Record it so that a resumed apply does not repeat it.
                    self.record_done(doubt.recorded);
                }
                self.fail(at, error);
            }
        }
    }
}
