//! A ledger's backend: its store, its journals, and callbacks for progress and interruption.

use std::fmt;
use std::sync::Arc;

use crate::journal::StoreJournals;
use crate::local::LocalStore;
use crate::rollback_guard::RollbackGuard;
use crate::store::{Journals, Name, Store, StoreError, StoredRecord};

/// Receives a message that says what the ledger is waiting for.
pub type WaitCallback = dyn Fn(&str) + Send + Sync;

/// The storage behind a ledger.
///
/// # Where journals are kept
///
/// An attempt's journal records each write to the target before it happens. For a shared target (a
/// cluster, an account) it must be in the store, where other machines can find it. For files in a
/// checkout it can stay on the same machine ([`LedgerBackend::with_journals`]): nobody else sees
/// those files until they are committed. A resume on another machine inspects its own checkout, and
/// treats a file that matches neither its old nor its new content as someone else's change.
#[derive(Clone)]
pub struct LedgerBackend {
    pub(super) store: Arc<dyn Store>,
    pub(super) journals: Arc<dyn Journals>,
    pub(super) rollback_guard: Option<Arc<RollbackGuard>>,
    interrupted: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
    on_wait: Option<Arc<WaitCallback>>,
}

impl LedgerBackend {
    /// A local folder that holds both records and journals.
    pub fn local(folder: LocalStore) -> Self {
        let folder = Arc::new(folder);
        let store = Arc::clone(&folder) as Arc<dyn Store>;
        Self { store, journals: folder, rollback_guard: None, interrupted: None, on_wait: None }
    }

    /// A store that several machines share. Journals are kept as records in it.
    pub fn shared(store: Arc<dyn Store>) -> Self {
        let journals = Arc::new(StoreJournals::new(Arc::clone(&store)));
        Self { store, journals, rollback_guard: None, interrupted: None, on_wait: None }
    }

    /// Keeps the journals on this machine, for targets that are local files.
    #[must_use]
    pub fn with_journals(self, folder: LocalStore) -> Self {
        Self { journals: Arc::new(folder), ..self }
    }

    /// Requires the store to still contain everything this machine has seen in it.
    #[must_use]
    pub fn with_rollback_guard(self, memory: RollbackGuard) -> Self {
        Self { rollback_guard: Some(Arc::new(memory)), ..self }
    }

    /// Stops waiting for another process's lock once `interrupted` returns true.
    #[must_use]
    pub fn interruptible(self, interrupted: Arc<dyn Fn() -> bool + Send + Sync>) -> Self {
        Self { interrupted: Some(interrupted), ..self }
    }

    /// Sets the callback that reports what the ledger is waiting for, and for how long.
    #[must_use]
    pub fn with_wait_callback(self, told: Arc<WaitCallback>) -> Self {
        Self { on_wait: Some(told), ..self }
    }

    /// The record store.
    pub fn store(&self) -> &dyn Store {
        &*self.store
    }

    /// The journal storage.
    pub fn journals(&self) -> Arc<dyn Journals> {
        Arc::clone(&self.journals)
    }

    pub(super) fn read(&self, name: &Name) -> Result<Option<StoredRecord>, StoreError> {
        Ok(self.store.read(std::slice::from_ref(name))?.pop().flatten())
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupted.as_ref().is_some_and(|interrupted| interrupted())
    }

    pub(super) fn notify_waiting(&self, what: &str) {
        if let Some(told) = &self.on_wait {
            told(what);
        }
    }
}

impl fmt::Debug for LedgerBackend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LedgerBackend").field("store", &self.store).finish_non_exhaustive()
    }
}
