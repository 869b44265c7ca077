//! Runs requests concurrently, each for one item, and returns each result exactly once, in
//! completion order. It sends no requests of its own.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use countersign_remote::kubernetes::{
    ApiError, ApiResponse, Cluster, Kind, ObjectRef, ObjectRequest, Writer,
};
use serde_json::Value;

use super::send::{RecordedWrite, WriteResponse, send};

/// The result of a request.
#[derive(Debug)]
pub(super) enum Response {
    /// The object, or `None` if it does not exist.
    Get(Result<Option<Value>, ApiError>),
    /// The listed objects.
    List(Result<Vec<Value>, ApiError>),
    /// The result of a dry run.
    DryRun(Result<ApiResponse, ApiError>),
    /// The result of a write.
    Write(Box<WriteResponse>),
    /// The task was aborted by an internal error.
    Aborted,
}

/// The requests in flight.
pub(super) struct InFlightRequests {
    writer: Writer,
    sender: Sender<(usize, Response)>,
    receiver: Receiver<(usize, Response)>,
    pending: usize,
}

/// Delivers the result of one request, or [`Response::Aborted`] if it is dropped first.
struct ResponseSender {
    sender: Sender<(usize, Response)>,
    at: usize,
    open: bool,
}

impl ResponseSender {
    fn deliver(mut self, told: Response) {
        self.open = false;
        // The receiver is only gone if the caller no longer needs the result.
        let _asked = self.sender.send((self.at, told));
    }
}

impl Drop for ResponseSender {
    fn drop(&mut self) {
        if self.open {
            let _asked = self.sender.send((self.at, Response::Aborted));
        }
    }
}

impl InFlightRequests {
    pub(super) fn new(cluster: &Cluster) -> Self {
        let (tell, told) = channel();
        Self { writer: Writer::of(cluster), sender: tell, receiver: told, pending: 0 }
    }

    /// The number of requests whose results have not been returned yet.
    pub(super) fn pending(&self) -> usize {
        self.pending
    }

    /// Starts a GET for item `at`, which is sent after a delay.
    pub(super) fn get(&mut self, at: usize, place: ObjectRef, after: Duration) {
        self.start(at, |writer| async move {
            if !after.is_zero() {
                tokio::time::sleep(after).await;
            }
            Response::Get(writer.cluster().get(&place).await)
        });
    }

    /// Starts listing a kind in a namespace. The result is reported for item `at`.
    pub(super) fn list(&mut self, at: usize, (kind, namespace): (Kind, String)) {
        self.start(at, |writer| async move {
            Response::List(writer.cluster().list(&kind, &namespace).await)
        });
    }

    /// Starts a dry run for item `at`.
    pub(super) fn dry_run(&mut self, at: usize, call: ObjectRequest) {
        self.start(at, |writer| async move {
            Response::DryRun(writer.cluster().dry_run().send(call).await)
        });
    }

    /// Starts a write for item `at`.
    pub(super) fn send(&mut self, at: usize, ask: RecordedWrite) {
        self.start(at, |writer| async move { Response::Write(Box::new(send(&writer, ask).await)) });
    }

    fn start<F: Future<Output = Response> + Send + 'static>(
        &mut self,
        at: usize,
        work: impl FnOnce(Writer) -> F,
    ) {
        self.pending += 1;
        let reply = ResponseSender { sender: self.sender.clone(), at, open: true };
        let work = work(self.writer.clone());
        // The task is detached. `reply` reports how it ended, even if the thread has stopped.
        self.writer.cluster().spawn(async move { reply.deliver(work.await) });
    }

    /// The next completed request; `None` on timeout or if none is in flight.
    pub(super) fn next(&mut self, within: Duration) -> Option<(usize, Response)> {
        if self.pending == 0 {
            return None;
        }
        // The channel cannot disconnect, because `self` holds a sender.
        let told = self.receiver.recv_timeout(within).ok()?;
        self.pending -= 1;
        Some(told)
    }
}
