//! Prints progress to stderr once a command has run for half a second. Faster commands stay silent.

use std::collections::VecDeque;
use std::io::Write as _;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant as Monotonic};

/// The delay before the first progress message.
const INITIAL_DELAY: Duration = Duration::from_millis(500);

#[derive(Debug)]
struct State {
    began: Monotonic,
    /// Messages waiting to be printed.
    pending: VecDeque<String>,
    /// The last message printed.
    last_printed: String,
    finished: bool,
}

impl State {
    /// Prints pending messages if the initial delay has passed.
    fn flush(&mut self) {
        if self.began.elapsed() < INITIAL_DELAY {
            return;
        }
        for line in std::mem::take(&mut self.pending) {
            if line != self.last_printed {
                let _closed = writeln!(std::io::stderr(), "{line} ...");
                self.last_printed = line;
            }
        }
    }
}

/// The progress reporter of one command. Its thread stops when it is dropped.
#[derive(Debug)]
pub(super) struct Progress {
    shared: Arc<(Mutex<State>, Condvar)>,
    thread_started: bool,
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Progress {
    pub(super) fn new() -> Self {
        let (unsaid, said) = (VecDeque::new(), String::new());
        let state =
            State { began: Monotonic::now(), pending: unsaid, last_printed: said, finished: false };
        Self { shared: Arc::new((Mutex::new(state), Condvar::new())), thread_started: false }
    }

    /// Sets the current step, which is printed once the initial delay has passed.
    pub(super) fn set_step(&mut self, what: &str) {
        let mut state = lock(&self.shared.0);
        state.flush();
        state.pending = [what.to_owned()].into();
        drop(state);
        self.shared.1.notify_all();
        if !self.thread_started {
            self.thread_started = true;
            let shared = Arc::clone(&self.shared);
            // If the thread cannot be started, the command continues without it.
            let _watch = std::thread::Builder::new().spawn(move || print_loop(&shared));
        }
    }

    /// Returns a callback that queues further messages for the current step.
    pub(super) fn callback(&self) -> impl Fn(&str) + use<> {
        let shared = Arc::clone(&self.shared);
        move |what| {
            lock(&shared.0).pending.push_back(what.to_owned());
            shared.1.notify_all();
        }
    }

    /// Flushes or discards pending messages before a result or prompt is shown.
    pub(super) fn pause(&self) {
        let mut state = lock(&self.shared.0);
        state.flush();
        state.pending.clear();
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        lock(&self.shared.0).finished = true;
        self.shared.1.notify_all();
    }
}

fn print_loop((state, changed): &(Mutex<State>, Condvar)) {
    let mut held = lock(state);
    while !held.finished {
        let left = INITIAL_DELAY.saturating_sub(held.began.elapsed());
        if left.is_zero() {
            // Print under the lock, so that progress does not interleave with results.
            held.flush();
            held = changed.wait(held).unwrap_or_else(PoisonError::into_inner);
        } else {
            let waited = changed.wait_timeout(held, left);
            held = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
    }
}
