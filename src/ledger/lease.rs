//! Leases for locks in shared stores: the holder renews the lock record while it is alive.
//!
//! No decision depends on another machine's clock. To take over a lock, a process must see its
//! record stay unchanged for a full lease, measured on its own monotonic clock. The holder stops
//! writing before anyone can have watched that long. Both clocks keep running during suspend, so a
//! holder that wakes up after its lease knows that it may have lost the lock.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::lock::{Holder, Lock, LockView};
use super::record::{self, LockRecord, TargetKey};
use super::store::{Change, Put, Store, StoreError, Version};
use super::{Ledger, LedgerError, encode};
use crate::clock::{Instant, Moment};

/// The longest lease to wait for. Matches the limit in the configuration.
const LONGEST: Duration = Duration::from_secs(3600);
/// How often the holder renews per lease.
const RENEWALS: u32 = 3;
/// How often a watcher polls per lease at least, and the bounds of the polling interval.
const LOOKS: u32 = 8;
const SHORTEST_LOOK: Duration = Duration::from_millis(50);
const LONGEST_LOOK: Duration = Duration::from_secs(5);
/// Waits longer than this are reported to the user.
const UNTOLD: Duration = Duration::from_millis(500);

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
        Duration::from_millis(self.milliseconds).min(LONGEST)
    }
}

/// Renews a lock that this process holds, and tracks how long it remains valid.
#[derive(Debug)]
pub(super) struct Standing {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    store: Arc<dyn Store>,
    place: String,
    target: TargetKey,
    taken: Moment,
    record: Mutex<Recorded>,
    life: Mutex<Life>,
    wake: Condvar,
}

/// The lock record as this process last wrote it. Its mutex is held during each write.
#[derive(Clone, Debug)]
pub(super) struct Recorded {
    pub(super) view: LockView,
    pub(super) version: Version,
}

#[derive(Debug)]
struct Life {
    /// The holder starts no write at or after this time. `None` if the lock does not expire.
    until: Option<Moment>,
    /// The record no longer names this lock.
    lost: bool,
    /// The lock was released or dropped.
    over: bool,
}

impl Standing {
    /// Starts tracking a lock whose record was written by a request sent at `sent`. If it has a
    /// lease, a background thread renews it until this value is dropped.
    pub(super) fn new(
        (store, place): (Arc<dyn Store>, String),
        target: TargetKey,
        recorded: Recorded,
        sent: Moment,
    ) -> Self {
        let lease = recorded.view.lease;
        let life =
            Life { until: lease.and_then(|lease| end(&lease, sent)), lost: false, over: false };
        let shared = Arc::new(Shared {
            store,
            place,
            target,
            taken: sent,
            record: Mutex::new(recorded),
            life: Mutex::new(life),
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
    pub(super) fn record(&self) -> MutexGuard<'_, Recorded> {
        unpoisoned(&self.shared.record)
    }

    /// The lock as it would be if renewed now.
    pub(super) fn renewed(&self, view: &LockView) -> LockView {
        self.shared.renewed(view)
    }

    /// Extends the deadline after a successful write that was sent at `sent`.
    pub(super) fn wrote(&self, lease: Option<Lease>, sent: Moment) {
        unpoisoned(&self.shared.life).until = lease.and_then(|lease| end(&lease, sent));
    }

    /// Stops renewing before the lock is released. The caller should hold the record's guard.
    pub(super) fn over(&self) {
        unpoisoned(&self.shared.life).over = true;
        self.shared.wake.notify_all();
    }

    /// Whether this process is certain to still hold the lock.
    pub(super) fn is_alive(&self) -> bool {
        let life = unpoisoned(&self.shared.life);
        !life.lost && life.until.is_none_or(|until| Moment::now() < until)
    }
}

impl Drop for Standing {
    fn drop(&mut self) {
        self.over();
    }
}

impl Shared {
    fn renewed(&self, view: &LockView) -> LockView {
        let mut view = view.clone();
        if let Some(lease) = &mut view.lease {
            let held = i64::try_from(Moment::now().since(self.taken).as_secs()).unwrap_or(i64::MAX);
            lease.renewals = lease.renewals.saturating_add(1);
            lease.renewed_at = view.holder.since.plus_seconds(held);
        }
        view
    }

    fn renew_while_alive(&self, lease: Duration) {
        let (often, soon) = (lease / RENEWALS, lease / (RENEWALS * 4));
        let mut pause = often;
        loop {
            let life = unpoisoned(&self.life);
            let waited = self.wake.wait_timeout_while(life, pause, |life| !life.over);
            let (life, _) = waited.unwrap_or_else(PoisonError::into_inner);
            if life.over || life.lost {
                return;
            }
            drop(life);
            pause = if self.renew() { often } else { soon };
        }
    }

    /// Renews the lease once. Returns whether it succeeded.
    fn renew(&self) -> bool {
        let mut record = unpoisoned(&self.record);
        if unpoisoned(&self.life).over {
            return true;
        }
        let name = record::lock(&self.target);
        let view = self.renewed(&record.view);
        let new = LockRecord::held(self.target.clone(), view.clone());
        let Ok(bytes) = encode(&new, &name, &self.place) else {
            return false;
        };
        let why = format!("Renew the lock of {}\n\nLock: {}\n", self.target, view.id);
        let put = Put { name, bytes, expected: Some(record.version.clone()) };
        let sent = Moment::now();
        match self.store.write(&Change::of(why, put)) {
            Ok(versions) => {
                record.version = versions.into_iter().next().unwrap_or(record.version.clone());
                let lease = view.lease;
                record.view = view;
                unpoisoned(&self.life).until = lease.and_then(|lease| end(&lease, sent));
                true
            }
            Err(StoreError::Conflict(_)) => self.look(&mut record),
            Err(_) => {
                // The write may have landed. The next renewal will find out.
                false
            }
        }
    }

    /// Rereads the record after a conflict, which was either our own renewal with a lost response
    /// or a takeover. Always returns false, so that the next renewal comes soon.
    fn look(&self, record: &mut Recorded) -> bool {
        let name = record::lock(&self.target);
        let found =
            self.store.refresh().and_then(|()| self.store.read(std::slice::from_ref(&name)));
        let Ok(found) = found else {
            return false;
        };
        let found = found.into_iter().next().flatten();
        let read = found.and_then(|found| {
            let held: LockRecord = super::decode(&found.bytes, &name, &self.place).ok()?;
            Some((held.held?, found.version))
        });
        match read {
            Some((view, version)) if view.id == record.view.id => {
                *record = Recorded { view, version }
            }
            Some(_) | None => unpoisoned(&self.life).lost = true,
        }
        false
    }
}

/// The holder's deadline: well before a watcher can have seen the full lease pass.
fn end(lease: &Lease, sent: Moment) -> Option<Moment> {
    sent.after(lease.length() / 4 * 3)
}

fn unpoisoned<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // The guarded values are never left half-updated.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The progress message shown while watching a lock.
fn waiting(target: &TargetKey, lock: &LockView, lease: Duration) -> String {
    let Holder { principal, host, pid, since } = &lock.holder;
    format!(
        "waiting up to {} s to see whether {principal} is still working on {target} (process {pid} on \
         {host}, since {since}); a running process renews its lock in that time",
        lease.as_secs_f32().ceil(),
    )
}

/// The result of watching a lock.
pub(super) enum Watched {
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
    ) -> Result<Watched, LedgerError> {
        let lease = lock.lease.map_or(own, |lease| lease.length().max(own));
        let longest = (lease / LOOKS).clamp(SHORTEST_LOOK, LONGEST_LOOK);
        let mut pause = SHORTEST_LOOK;
        let name = record::lock(target);
        let mut same: Option<(Version, LockView, Moment)> = None;
        let mut told = false;
        loop {
            let looking = Moment::now();
            self.refresh()?;
            let Some((LockRecord { held: Some(view), .. }, version)) =
                self.get::<LockRecord>(&name)?
            else {
                return Ok(Watched::Changed);
            };
            if view.id != lock.id {
                return Ok(Watched::Changed);
            }
            if view.has_ended() {
                // A holder that only just exited may have changed the target in the meantime.
                return Ok(if view == *lock { Watched::Gone(version) } else { Watched::Changed });
            }
            match &same {
                None => same = Some((version, view, Moment::now())),
                Some((_, first, _)) if *first != view => return Ok(Watched::Alive),
                // Measured from the end of the first read to the start of this one, so the last
                // renewal is at least that old.
                Some((version, _, since)) if looking.since(*since) > lease => {
                    return Ok(Watched::Gone(version.clone()));
                }
                Some((_, view, since)) => {
                    if !told && looking.since(*since) >= UNTOLD {
                        self.home.tell(&waiting(target, view, lease));
                        told = true;
                    }
                }
            }
            if self.home.is_interrupted() {
                return Ok(Watched::Alive);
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
    pub(super) fn alive(&self) -> Result<(), LedgerError> {
        match self.standing.is_alive() {
            true => Ok(()),
            false => Err(LedgerError::Lost(self.target.clone())),
        }
    }
}
