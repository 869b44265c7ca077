//! The second half of a replacement: waits until the deleted object is gone, then previews and
//! creates the new one.

use std::time::{Duration, Instant as Monotonic};

use serde_json::Value;

use super::change_task::uid;
use super::change_task::{Known, State};
use super::error::WriteError;
use super::in_flight::Look;
use super::write::WaveWriter;
use crate::ledger::Recorded;
use crate::targets::kubernetes::client::Failure;

impl WaveWriter<'_, '_, '_> {
    /// Starts polling until a deleted object is gone.
    pub(super) fn going(&mut self, at: usize, recorded: Recorded, after: Duration) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let since = Monotonic::now();
        task.state = State::Going(recorded, since);
        if let Some(place) = task.place.clone() {
            self.in_flight.look(at, Look { after, place });
        }
    }

    /// Handles one poll of the deleted object.
    pub(super) fn gone(
        &mut self,
        at: usize,
        recorded: Recorded,
        since: Monotonic,
        found: Result<Option<Value>, Failure>,
    ) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        let patience = Duration::from_secs(u64::from(task.operation.wait.timeout_seconds));
        let why = match found {
            Ok(None) => return self.created(at, recorded),
            Ok(Some(live)) if uid(&live) != task.cleared => {
                let why = "another object has its name now".to_owned();
                return self.failed(at, WriteError::Halved(why));
            }
            Ok(Some(live)) => still_there(&live),
            Err(failure) => context.said(&failure),
        };
        if self.stop.is_none()
            && let Err(stop) = self.run.may_begin()
        {
            self.stop = Some(stop);
        }
        if self.stop.is_some() {
            return self.abandoned(at);
        }
        if since.elapsed() >= patience {
            return self.failed(at, WriteError::Halved(why));
        }
        (self.run.progress)(&format!("waiting until {} is gone: {why}", task.words()));
        task.state = State::Going(recorded, since);
        if let Some(place) = task.place.clone() {
            self.in_flight.look(at, Look { after: self.context.patience.pause(since), place });
        }
    }

    /// Creates the replacement, now that its name is free.
    pub(super) fn created(&mut self, at: usize, recorded: Recorded) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        task.known = Some(Known::of(context.lens(task, None), None));
        task.needs = task.needed(true);
        self.go_on(at, recorded);
    }
}

/// Describes why a deleted object still exists.
pub(super) fn still_there(live: &Value) -> String {
    let finalizers = live.pointer("/metadata/finalizers").and_then(Value::as_array);
    let names: Vec<&str> = finalizers.into_iter().flatten().filter_map(Value::as_str).collect();
    match names.as_slice() {
        [] => "it is still there".to_owned(),
        names => format!("it is kept by {}", names.join(", ")),
    }
}
