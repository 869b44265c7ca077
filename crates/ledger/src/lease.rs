//! Leases for locks in shared stores: the holder renews the lock record while it is alive.
//!
//! No decision depends on another machine's clock. To take over a lock, a process must see its
//! record stay unchanged for a full lease, measured on its own monotonic clock. The holder stops
//! writing before anyone can have watched that long. Both clocks keep running during suspend, so a
//! holder that wakes up after its lease knows that it may have lost the lock.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use countersign_core::instant::Instant;
use countersign_project::clock::MonotonicTime;
use serde::{Deserialize, Serialize};

use crate::lock::{Holder, Lock, LockView};
use crate::record::{self, LockRecord, TargetKey};
use crate::store::{Change, Put, Store, StoreError, Version};
use crate::{Ledger, LedgerError, encode};

/// The longest lease to wait for. Matches the limit in the configuration.
const MAX_LEASE: Duration = Duration::from_secs(3600);
/// How often the holder renews per lease.
const RENEWALS_PER_LEASE: u32 = 3;
/// How often a watcher polls per lease at least, and the bounds of the polling interval.
const POLLS_PER_LEASE: u32 = 8;
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Waits longer than this are reported to the user.
const REPORT_WAIT_AFTER: Duration = Duration::from_millis(500);

/// The heartbeat of a lock in a shared store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Lease {
    /// How long the lock is valid without renewal, in milliseconds; 0 once its holder has exited.
    pub milliseconds: u64,
    /// How often it was renewed.
    pub renewals: u64,
    /// When it was last renewed, by the holder's clock. Informational.
    pub renewed_at: Instant,
}

impl Lease {
    /// Starts a lease.
    pub(super) fn new(length: Duration, now: Instant) -> Self {
        let milliseconds = u64::try_from(length.as_millis()).unwrap_or(u64::MAX);
        Self { milliseconds, renewals: 0, renewed_at: now }
    }

    /// Marks the lease as ended: the holder has exited and left the lock for a resume.
    pub(super) fn ended(self) -> Self {
        Self { milliseconds: 0, ..self }
    }

    /// Whether the holder marked the lease as ended.
    pub fn has_ended(&self) -> bool {
        self.milliseconds == 0
    }

    fn length(&self) -> Duration {
        // Capped, so that a record cannot make others wait indefinitely.
        Duration::from_millis(self.milliseconds).min(MAX_LEASE)
    }
}

/// Renews a lock that this process holds, and tracks how long it remains valid.
#[derive(Debug)]
pub(super) struct LeaseRenewal {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    store: Arc<dyn Store>,
    location: String,
    target: TargetKey,
    acquired_at: MonotonicTime,
    record: Mutex<VersionedLock>,
    state: Mutex<LeaseState>,
    wake: Condvar,
}

/// The lock record as this process last wrote it. Its mutex is held during each write.
#[derive(Clone, Debug)]
pub(super) struct VersionedLock {
    pub(super) view: LockView,
    pub(super) version: Version,
}

#[derive(Debug)]
struct LeaseState {
    /// The holder starts no write at or after this time. `None` if the lock does not expire.
    until: Option<MonotonicTime>,
    /// The record no longer names this lock.
    lost: bool,
    /// The lock was released or dropped.
    stopped: bool,
}

impl LeaseRenewal {
    /// Starts tracking a lock whose record was written by a request sent at `sent`. If it has a
    /// lease, a background thread renews it until this value is dropped.
    pub(super) fn new(
        (store, place): (Arc<dyn Store>, String),
        target: TargetKey,
        recorded: VersionedLock,
        sent: MonotonicTime,
    ) -> Self {
        let lease = recorded.view.lease;
        let life = LeaseState {
            until: lease.and_then(|lease| holder_deadline(&lease, sent)),
            lost: false,
            stopped: false,
        };
        let shared = Arc::new(Shared {
            store,
            location: place,
            target,
            acquired_at: sent,
            record: Mutex::new(recorded),
            state: Mutex::new(life),
            wake: Condvar::new(),
        });
        if let Some(lease) = lease {
            let renewing = Arc::clone(&shared);
            // Not joined: a hanging store must not keep an apply from exiting.
            std::thread::spawn(move || renewing.renew_while_alive(lease.length()));
        }
        Self { shared }
    }

    /// Locks the record. Hold the guard while writing it to the store.
    pub(super) fn record(&self) -> MutexGuard<'_, VersionedLock> {
        lock_ignoring_poison(&self.shared.record)
    }

    /// The lock as it would be if renewed now.
    pub(super) fn renewed(&self, view: &LockView) -> LockView {
        self.shared.renewed(view)
    }

    /// Extends the deadline after a successful write that was sent at `sent`.
    pub(super) fn extend_deadline(&self, lease: Option<Lease>, sent: MonotonicTime) {
        lock_ignoring_poison(&self.shared.state).until =
            lease.and_then(|lease| holder_deadline(&lease, sent));
    }

    /// Stops renewing before the lock is released. The caller should hold the record's guard.
    pub(super) fn stop(&self) {
        lock_ignoring_poison(&self.shared.state).stopped = true;
        self.shared.wake.notify_all();
    }

    /// Whether this process is certain to still hold the lock.
    pub(super) fn is_held(&self) -> bool {
        let life = lock_ignoring_poison(&self.shared.state);
        !life.lost && life.until.is_none_or(|until| MonotonicTime::now() < until)
    }
}

impl Drop for LeaseRenewal {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    fn renewed(&self, view: &LockView) -> LockView {
        let mut view = view.clone();
        if let Some(lease) = &mut view.lease {
            let held = i64::try_from(MonotonicTime::now().since(self.acquired_at).as_secs())
                .unwrap_or(i64::MAX);
            lease.renewals = lease.renewals.saturating_add(1);
            lease.renewed_at = view.holder.since.plus_seconds(held);
        }
        view
    }

    fn renew_while_alive(&self, lease: Duration) {
        let (often, soon) = (lease / RENEWALS_PER_LEASE, lease / (RENEWALS_PER_LEASE * 4));
        let mut pause = often;
        loop {
            let life = lock_ignoring_poison(&self.state);
            let waited = self.wake.wait_timeout_while(life, pause, |life| !life.stopped);
            let (life, _) = waited.unwrap_or_else(PoisonError::into_inner);
            if life.stopped || life.lost {
                return;
            }
            drop(life);
            pause = if self.renew() { often } else { soon };
        }
    }

    /// Renews the lease once. Returns whether it succeeded.
    fn renew(&self) -> bool {
        let mut record = lock_ignoring_poison(&self.record);
        if lock_ignoring_poison(&self.state).stopped {
            return true;
        }
        let name = record::lock(&self.target);
        let view = self.renewed(&record.view);
        let new = LockRecord::held(self.target.clone(), view.clone());
        let Ok(bytes) = encode(&new, &name, &self.location) else {
            return false;
        };
        let why = format!("Renew the lock of {}\n\nLock: {}\n", self.target, view.id);
        let put = Put { name, bytes, expected: Some(record.version.clone()) };
        let sent = MonotonicTime::now();
        match self.store.write(&Change::single(why, put)) {
            Ok(versions) => {
                record.version = versions.into_iter().next().unwrap_or(record.version.clone());
                let lease = view.lease;
                record.view = view;
                lock_ignoring_poison(&self.state).until =
                    lease.and_then(|lease| holder_deadline(&lease, sent));
                true
            }
            Err(StoreError::Conflict(_)) => self.reload_after_conflict(&mut record),
            Err(_) => {
                // The write may have landed. The next renewal will find out.
                false
            }
        }
    }

    /// Rereads the record after a conflict, which was either our own renewal with a lost response
    /// or a takeover. Always returns false, so that the next renewal comes soon.
    fn reload_after_conflict(&self, record: &mut VersionedLock) -> bool {
        let name = record::lock(&self.target);
        let found =
            self.store.refresh().and_then(|()| self.store.read(std::slice::from_ref(&name)));
        let Ok(found) = found else {
            return false;
        };
        let found = found.into_iter().next().flatten();
        let read = found.and_then(|found| {
            let held: LockRecord = crate::decode(&found.bytes, &name, &self.location).ok()?;
            Some((held.held?, found.version))
        });
        match read {
            Some((view, version)) if view.id == record.view.id => {
                *record = VersionedLock { view, version }
            }
            Some(_) | None => lock_ignoring_poison(&self.state).lost = true,
        }
        false
    }
}

/// The holder's deadline: well before a watcher can have seen the full lease pass.
fn holder_deadline(lease: &Lease, sent: MonotonicTime) -> Option<MonotonicTime> {
    sent.checked_add(lease.length() / 4 * 3)
}

fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // The guarded values are never left half-updated.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The progress message shown while watching a lock.
fn wait_message(target: &TargetKey, lock: &LockView, lease: Duration) -> String {
    let Holder { principal, host, pid, since } = &lock.holder;
    format!(
        "waiting up to {} s to see whether {principal} is still working on {target} (process {pid} on \
         {host}, since {since}); a running process renews its lock in that time",
        lease.as_secs_f32().ceil(),
    )
}

/// The result of watching a lock.
pub(super) enum WatchOutcome {
    /// The holder has exited, or did not renew for a full lease. Holds the version to replace.
    Gone(Version),
    /// It was renewed.
    Alive,
    /// It was released or replaced.
    Changed,
}

impl Ledger {
    /// Watches a lock until it is renewed, replaced, or unchanged for a full lease. Does not wait
    /// for a lease that is marked as ended.
    pub(super) fn watch(
        &self,
        target: &TargetKey,
        lock: &LockView,
        own: Duration,
    ) -> Result<WatchOutcome, LedgerError> {
        let lease = lock.lease.map_or(own, |lease| lease.length().max(own));
        let longest = (lease / POLLS_PER_LEASE).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
        let mut pause = MIN_POLL_INTERVAL;
        let name = record::lock(target);
        let mut same: Option<(Version, LockView, MonotonicTime)> = None;
        let mut told = false;
        loop {
            let looking = MonotonicTime::now();
            self.refresh()?;
            let Some((LockRecord { held: Some(view), .. }, version)) =
                self.get::<LockRecord>(&name)?
            else {
                return Ok(WatchOutcome::Changed);
            };
            if view.id != lock.id {
                return Ok(WatchOutcome::Changed);
            }
            if view.has_ended() {
                // A holder that only just exited may have changed the target in the meantime.
                return Ok(if view == *lock {
                    WatchOutcome::Gone(version)
                } else {
                    WatchOutcome::Changed
                });
            }
            match &same {
                None => same = Some((version, view, MonotonicTime::now())),
                Some((_, first, _)) if *first != view => return Ok(WatchOutcome::Alive),
                // Measured from the end of the first read to the start of this one, so the last
                // renewal is at least that old.
                Some((version, _, since)) if looking.since(*since) > lease => {
                    return Ok(WatchOutcome::Gone(version.clone()));
                }
                Some((_, view, since)) => {
                    if !told && looking.since(*since) >= REPORT_WAIT_AFTER {
                        self.backend.notify_waiting(&wait_message(target, view, lease));
                        told = true;
                    }
                }
            }
            if self.backend.is_interrupted() {
                return Ok(WatchOutcome::Alive);
            }
            std::thread::sleep(pause);
            // Start with short intervals, because most locks are released soon.
            pause = (pause * 2).min(longest);
        }
    }
}

impl Lock {
    /// Checks that this process is certain to still hold the lock.
    ///
    /// # Errors
    /// [`LedgerError::Lost`].
    pub(super) fn ensure_held(&self) -> Result<(), LedgerError> {
        match self.renewal.is_held() {
            true => Ok(()),
            false => Err(LedgerError::Lost(self.target.clone())),
        }
    }
}
