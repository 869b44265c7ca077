//! The second half of a replacement: waits until the deleted object is gone, then previews and
//! creates the new one.

use std::time::{Duration, Instant as Monotonic};

use countersign_ledger::Recorded;
use countersign_manifest::document::json::strings;
use countersign_remote::kubernetes::ApiError;
use serde_json::Value;

use super::change_task::{LastRead, TaskState, uid};
use super::error::WriteError;
use super::write::{WaveWriter, must_stop};

impl WaveWriter<'_, '_, '_> {
    /// Starts polling until a deleted object is gone.
    pub(super) fn await_deletion(&mut self, at: usize, recorded: Recorded, after: Duration) {
        let Some(task) = self.tasks.get_mut(at) else { return };
        let since = Monotonic::now();
        task.state = TaskState::AwaitingDeletion(recorded, since);
        if let Some(place) = task.place.clone() {
            self.in_flight.get(at, place, after);
        }
    }

    /// Handles one poll of the deleted object.
    pub(super) fn on_deletion_checked(
        &mut self,
        at: usize,
        recorded: Recorded,
        since: Monotonic,
        found: Result<Option<Value>, ApiError>,
    ) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        let patience = Duration::from_secs(u64::from(task.operation.wait.timeout_seconds));
        let why = match found {
            Ok(None) => return self.create_replacement(at, recorded),
            Ok(Some(live)) if uid(&live) != task.deleted_uid => {
                let why = "another object has its name now".to_owned();
                return self.fail(at, WriteError::DeletedNotRecreated(why));
            }
            Ok(Some(live)) => describe_pending_deletion(&live),
            Err(failure) => context.describe_failure(&failure),
        };
        if must_stop(&mut self.stop, self.run) {
            return self.abandon(at);
        }
        if since.elapsed() >= patience {
            return self.fail(at, WriteError::DeletedNotRecreated(why));
        }
        (self.run.progress)(&format!("waiting until {} is gone: {why}", task.display_name()));
        task.state = TaskState::AwaitingDeletion(recorded, since);
        if let Some(place) = task.place.clone() {
            self.in_flight.get(at, place, self.context.timeouts.poll_interval(since));
        }
    }

    /// Creates the replacement, now that its name is free.
    pub(super) fn create_replacement(&mut self, at: usize, recorded: Recorded) {
        let context = self.context;
        let Some(task) = self.tasks.get_mut(at) else { return };
        task.last_read = Some(LastRead::new(context.normalizer(task, None), None));
        task.pending_requests = task.required_requests(true);
        self.send_next(at, recorded);
    }
}

/// Describes why a deleted object still exists.
pub(super) fn describe_pending_deletion(live: &Value) -> String {
    let names: Vec<&str> = strings(live, "/metadata/finalizers").collect();
    match names.as_slice() {
        [] => "it is still there".to_owned(),
        names => format!("it is kept by {}", names.join(", ")),
    }
}
