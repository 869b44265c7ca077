//! Reads the system clock. Other modules take the time as an argument. No environment variable or
//! file can override it.

use countersign_core::instant::Instant;
use rustix::time::{ClockId, clock_gettime};

/// Reads the system clock.
pub fn now() -> Instant {
    std::time::SystemTime::now().into()
}

/// The end of a timeout, measured on a monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(std::time::Instant);

impl Deadline {
    /// A deadline this far in the future.
    pub fn after(patience: std::time::Duration) -> Self {
        let now = std::time::Instant::now();
        Self(now.checked_add(patience).unwrap_or(now))
    }

    /// The remaining time; `None` once the deadline has passed.
    pub fn remaining(self) -> Option<std::time::Duration> {
        let left = self.0.saturating_duration_since(std::time::Instant::now());
        Some(left).filter(|left| !left.is_zero())
    }
}

/// A reading of a monotonic clock that keeps running while the machine is suspended, so that
/// elapsed time matches what other machines see.
///
/// This is `CLOCK_BOOTTIME` on Linux and `CLOCK_MONOTONIC` on macOS. Neither detects that a virtual
/// machine was paused by its host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MonotonicTime(std::time::Duration);

impl MonotonicTime {
    /// Reads the monotonic clock.
    pub fn now() -> Self {
        #[cfg(any(target_os = "linux", target_os = "android"))]
        const CLOCK: ClockId = ClockId::Boottime;
        #[cfg(not(any(target_os = "linux", target_os = "android")))]
        const CLOCK: ClockId = ClockId::Monotonic;
        // Counted from boot, so it is never negative.
        Self(clock_gettime(CLOCK).try_into().unwrap_or_default())
    }

    /// Adds a duration; `None` on overflow.
    pub fn checked_add(self, time: std::time::Duration) -> Option<Self> {
        self.0.checked_add(time).map(Self)
    }

    /// The time elapsed since `earlier`; zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> std::time::Duration {
        self.0.saturating_sub(earlier.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn monotonic_time_tracks_elapsed_time() {
        let (by_this_clock, by_another) = (MonotonicTime::now(), std::time::Instant::now());
        std::thread::sleep(std::time::Duration::from_millis(20));
        let (least, now) = (by_another.elapsed(), MonotonicTime::now());
        let passed = now.since(by_this_clock);
        assert!(passed >= least && passed < least + std::time::Duration::from_secs(5));
        assert_eq!(by_this_clock.since(now), std::time::Duration::ZERO);
        assert_eq!(by_this_clock.checked_add(passed), Some(now));
        assert_eq!(now.checked_add(std::time::Duration::MAX), None);
    }
}
