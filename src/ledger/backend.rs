//! A ledger's backend: its store, its journals, and callbacks for progress and interruption.

use std::fmt;
use std::sync::Arc;

use super::journal::Records;
use super::local::Local;
use super::rollback_guard::Memory;
use super::store::{Found, Journals, Name, Store, StoreError};

/// Receives a message that says what the ledger is waiting for.
pub type Teller = dyn Fn(&str) + Send + Sync;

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
pub struct Home {
    pub(super) store: Arc<dyn Store>,
    pub(super) journals: Arc<dyn Journals>,
    pub(super) memory: Option<Arc<Memory>>,
    interrupted: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
    told: Option<Arc<Teller>>,
}

impl Home {
    /// A local folder that holds both records and journals.
    pub fn local(folder: Local) -> Self {
        let folder = Arc::new(folder);
        let store = Arc::clone(&folder) as Arc<dyn Store>;
        Self { store, journals: folder, memory: None, interrupted: None, told: None }
    }

    /// A store that several machines share. Journals are kept as records in it.
    pub fn shared(store: Arc<dyn Store>) -> Self {
        let journals = Arc::new(Records::new(Arc::clone(&store)));
        Self { store, journals, memory: None, interrupted: None, told: None }
    }

    /// Keeps the journals on this machine, for targets that are local files.
    #[must_use]
    pub fn with_journals(self, folder: Local) -> Self {
        Self { journals: Arc::new(folder), ..self }
    }

    /// Requires the store to still contain everything this machine has seen in it.
    #[must_use]
    pub fn remembered(self, memory: Memory) -> Self {
        Self { memory: Some(Arc::new(memory)), ..self }
    }

    /// Stops waiting for another process's lock once `interrupted` returns true.
    #[must_use]
    pub fn interruptible(self, interrupted: Arc<dyn Fn() -> bool + Send + Sync>) -> Self {
        Self { interrupted: Some(interrupted), ..self }
    }

    /// Sets the callback that reports what the ledger is waiting for, and for how long.
    #[must_use]
    pub fn telling(self, told: Arc<Teller>) -> Self {
        Self { told: Some(told), ..self }
    }

    /// The record store.
    pub fn store(&self) -> &dyn Store {
        &*self.store
    }

    /// The journal storage.
    pub fn journals(&self) -> Arc<dyn Journals> {
        Arc::clone(&self.journals)
    }

    pub(super) fn shared_store(&self) -> Arc<dyn Store> {
        Arc::clone(&self.store)
    }

    pub(super) fn read(&self, name: &Name) -> Result<Option<Found>, StoreError> {
        Ok(self.store.read(std::slice::from_ref(name))?.pop().flatten())
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupted.as_ref().is_some_and(|interrupted| interrupted())
    }

    pub(super) fn tell(&self, what: &str) {
        if let Some(told) = &self.told {
            told(what);
        }
    }
}

impl fmt::Debug for Home {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LedgerBackend").field("store", &self.store).finish_non_exhaustive()
    }
}
