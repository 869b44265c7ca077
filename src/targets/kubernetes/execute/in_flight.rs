//! Runs requests concurrently, each for one item, and returns each result exactly once, in
//! completion order. It sends no requests of its own.

use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use serde_json::Value;

use super::send::{Ask, Sent, send};
use crate::targets::kubernetes::client::{Answer, Call, Cluster, Failure, Kind, Place, Writer};

/// The result of a request.
#[derive(Debug)]
pub(super) enum Response {
    /// The object, or `None` if it does not exist.
    Found(Result<Option<Value>, Failure>),
    /// The listed objects.
    Listed(Result<Vec<Value>, Failure>),
    /// The result of a dry run.
    DryRun(Result<Answer, Failure>),
    /// The result of a write.
    Sent(Box<Sent>),
    /// The task was aborted by an internal error.
    Broken,
}

/// A GET that is sent after a delay.
#[derive(Debug)]
pub(super) struct Look {
    /// The delay.
    pub(super) after: Duration,
    pub(super) place: Place,
}

/// The requests in flight.
pub(super) struct InFlightRequests {
    writer: Writer,
    tell: Sender<(usize, Response)>,
    told: Receiver<(usize, Response)>,
    under_way: usize,
}

/// Delivers the result of one request, or [`Response::Aborted`] if it is dropped first.
struct Reply {
    tell: Sender<(usize, Response)>,
    at: usize,
    open: bool,
}

impl Reply {
    fn tell(mut self, told: Response) {
        self.open = false;
        // The receiver is only gone if the caller no longer needs the result.
        let _asked = self.tell.send((self.at, told));
    }
}

impl Drop for Reply {
    fn drop(&mut self) {
        if self.open {
            let _asked = self.tell.send((self.at, Response::Broken));
        }
    }
}

impl InFlightRequests {
    pub(super) fn new(cluster: &Cluster) -> Self {
        let (tell, told) = channel();
        Self { writer: Writer::of(cluster), tell, told, under_way: 0 }
    }

    /// The number of requests whose results have not been returned yet.
    pub(super) fn under_way(&self) -> usize {
        self.under_way
    }

    /// Starts a GET for item `at`.
    pub(super) fn look(&mut self, at: usize, Look { after, place }: Look) {
        self.start(at, |writer| async move {
            if !after.is_zero() {
                tokio::time::sleep(after).await;
            }
            Response::Found(writer.cluster().get(&place).await)
        });
    }

    /// Starts listing a kind in a namespace. The result is reported for item `at`.
    pub(super) fn list(&mut self, at: usize, (kind, namespace): (Kind, String)) {
        self.start(at, |writer| async move {
            Response::Listed(writer.cluster().list(&kind, &namespace).await)
        });
    }

    /// Starts a dry run for item `at`.
    pub(super) fn dry_run(&mut self, at: usize, call: Call) {
        self.start(at, |writer| async move {
            Response::DryRun(writer.cluster().dry_run().ask(call).await)
        });
    }

    /// Starts a write for item `at`.
    pub(super) fn send(&mut self, at: usize, ask: Ask) {
        self.start(at, |writer| async move { Response::Sent(Box::new(send(&writer, ask).await)) });
    }

    fn start<F: Future<Output = Response> + Send + 'static>(
        &mut self,
        at: usize,
        work: impl FnOnce(Writer) -> F,
    ) {
        self.under_way += 1;
        let reply = Reply { tell: self.tell.clone(), at, open: true };
        let work = work(self.writer.clone());
        // The task is detached. `reply` reports how it ended, even if the thread has stopped.
        self.writer.cluster().begin(async move { reply.tell(work.await) });
    }

    /// The next completed request; `None` on timeout or if none is in flight.
    pub(super) fn next(&mut self, within: Duration) -> Option<(usize, Response)> {
        if self.under_way == 0 {
            return None;
        }
        match self.told.recv_timeout(within) {
            Ok(told) => {
                self.under_way -= 1;
                Some(told)
            }
            // The channel cannot disconnect, because `self` holds a sender.
            Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => None,
        }
    }
}
