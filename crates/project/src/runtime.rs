//! A single-threaded runtime for all requests of a connection. Callers on any thread block only on
//! their own response, so a lock can be renewed while another request is slow.

use std::future::Future;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use tokio::runtime::{Builder, Handle};
use tokio::sync::Notify;

/// Runs requests until it is dropped.
#[derive(Debug)]
pub struct RequestRuntime {
    handle: Handle,
    stop: Arc<Notify>,
    thread: Option<JoinHandle<()>>,
}

impl RequestRuntime {
    /// Starts the thread.
    pub fn start() -> std::io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let stop = Arc::new(Notify::new());
        let stopped = Arc::clone(&stop);
        let run = move || {
            runtime.block_on(stopped.notified());
            // Do not wait for pending DNS lookups; their results are no longer needed.
            runtime.shutdown_background();
        };
        let thread = std::thread::Builder::new().name("requests".to_owned()).spawn(run)?;
        Ok(Self { handle, stop, thread: Some(thread) })
    }

    /// Runs a task to completion; `None` if it panicked. Calling this from a task deadlocks.
    pub fn run<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (answer, answered) = mpsc::sync_channel(1);
        self.handle.spawn(async move {
            // Cannot fail: the caller holds the receiver until the result arrives.
            let _asked = answer.send(task.await);
        });
        answered.recv().ok()
    }

    /// Starts a task without waiting for it. It is cancelled if the runtime stops first.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        // Detached: the task must report its own result.
        drop(self.handle.spawn(task));
    }
}

impl Drop for RequestRuntime {
    fn drop(&mut self) {
        self.stop.notify_one();
        let Some(thread) = self.thread.take() else { return };
        // The last owner may be a task, which cannot join its own thread.
        if thread.thread().id() != std::thread::current().id() {
            // The thread itself runs nothing that panics, and `drop` cannot report errors.
            let _ended = thread.join();
        }
    }
}
