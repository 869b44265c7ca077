//! Determines the outcome of an unanswered write by reading its object, before any other write
//! starts. The object is the only evidence used.

use std::time::Duration;

use serde_json::Value;

use super::change_task::{State, UnansweredRequest, uid};
use super::drift;
use super::error::WriteError;
use super::in_flight::Look;
use super::write::WaveWriter;
use crate::targets::kubernetes::client::Failure;

impl WaveWriter<'_, '_, '_> {
    /// Schedules a read of the object of an unanswered write.
    pub(super) fn doubt(&mut self, at: usize, doubt: UnansweredRequest, after: Duration) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let Some(place) = task.place.clone() else {
            self.doubts = self.doubts.saturating_sub(1);
            return self.failed(at, WriteError::Unknown(doubt.why));
        };
        let why = &doubt.why;
        (self.run.progress)(&format!("finding out whether {} was written: {why}", task.words()));
        task.state = State::Doubted(doubt);
        self.in_flight.look(at, Look { after, place });
    }

    /// Handles the result of that read.
    pub(super) fn read_back(
        &mut self,
        at: usize,
        doubt: UnansweredRequest,
        found: Result<Option<Value>, Failure>,
    ) {
        let Some(task) = self.tasks.get(at) else { return };
        let (context, patience) = (self.context, self.context.patience);
        let UnansweredRequest { since, ref why, .. } = doubt;
        let uid = found.as_ref().ok().and_then(|live| uid(live.as_ref()?));
        let fate = match found {
            Ok(live) => match drift::fate(task, live.as_ref(), context) {
                // The server may still be processing the request.
                Ok(drift::Fate::Untouched) if since.elapsed() < patience.settles => {
                    return self.doubt(at, doubt, patience.pause(since));
                }
                Ok(drift::Fate::Landed(seen)) => Ok(seen),
                Ok(drift::Fate::Untouched | drift::Fate::Barred) => {
                    Err(WriteError::Lost(why.clone()))
                }
                Ok(drift::Fate::Undone) => Err(WriteError::Undone),
                Ok(drift::Fate::Unclear(found)) => {
                    Err(WriteError::Unknown(format!("{why}; and now {found}")))
                }
                Err(found) => Err(WriteError::Unknown(format!("{why}; {found}"))),
            },
            Err(_) if since.elapsed() < patience.silence => {
                return self.doubt(at, doubt, patience.pause(since));
            }
            Err(failure) => Err(WriteError::Unknown(format!("{why}; {}", context.said(&failure)))),
        };
        self.doubts = self.doubts.saturating_sub(1);
        match fate {
            Ok(None) => self.deleted(at, doubt.recorded),
            Ok(Some(seen)) => {
                if let Some(task) = self.tasks.get_mut(at) {
                    task.made = uid;
                }
                self.landed(at, doubt.recorded, &seen);
            }
            Err(error) => {
                if matches!(error, WriteError::Undone) {
                    // Record it so that a resumed apply does not repeat it.
                    self.noted(doubt.recorded);
                }
                self.failed(at, error);
            }
        }
    }
}
