//! Prints progress to stderr once a command has run for half a second. Faster commands stay silent.

use std::collections::{HashMap, VecDeque};
use std::io::Write as _;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant as Monotonic};

/// The delay before the first progress message.
const INITIAL_DELAY: Duration = Duration::from_millis(500);
/// A step that comes again, or only counts on, is printed at most this often on a terminal.
const REPEAT_ON_TERMINAL: Duration = Duration::from_secs(2);
/// The same for a log, where each line stays.
const REPEAT_IN_LOG: Duration = Duration::from_secs(60);

#[derive(Debug)]
struct State {
    began: Monotonic,
    /// Messages waiting to be printed.
    pending: VecDeque<String>,
    /// When each step was last printed, by its message without the digits.
    printed: HashMap<String, Monotonic>,
    repeat_after: Duration,
    finished: bool,
}

impl State {
    /// Prints pending messages if the initial delay has passed.
    fn flush(&mut self) {
        if self.began.elapsed() < INITIAL_DELAY {
            return;
        }
        for line in std::mem::take(&mut self.pending) {
            if self.is_due(&line, Monotonic::now()) {
                let _closed = writeln!(std::io::stderr(), "{line} ...");
            }
        }
    }

    /// Whether to print this line now. If so, it counts as printed.
    fn is_due(&mut self, line: &str, now: Monotonic) -> bool {
        let step: String = line.chars().filter(|c| !c.is_ascii_digit()).collect();
        let is_recent = self.printed.get(&step).is_some_and(|at| now - *at < self.repeat_after);
        if !is_recent {
            self.printed.insert(step, now);
        }
        !is_recent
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
    pub(super) fn new(is_terminal: bool) -> Self {
        let state = State {
            began: Monotonic::now(),
            pending: VecDeque::new(),
            printed: HashMap::new(),
            repeat_after: if is_terminal { REPEAT_ON_TERMINAL } else { REPEAT_IN_LOG },
            finished: false,
        };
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_gets_each_step_once_a_minute() {
        let progress = Progress::new(false);
        let mut state = lock(&progress.shared.0);
        let start = Monotonic::now();
        let steps = [
            (0, "examining the plan"),
            (1, "judging commit 9 of 200"),
            (2, "examining the plan"),
            (3, "judging commit 10 of 200"),
            (61, "judging commit 170 of 200"),
        ];
        let printed = steps.map(|(at, line)| state.is_due(line, start + Duration::from_secs(at)));
        assert_eq!(printed, [true, true, false, false, true]);
    }
}
