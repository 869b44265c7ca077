//! Implements [`Store`] for compare-and-swap backends. Each call runs as a task on the connection's
//! thread, and records are read concurrently.

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use countersign_ledger::store::{Change, Liveness, Name, Store, StoreError, StoredRecord, Version};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::Instant;

use super::{BackendError, CompareAndSwap, MAX_CONCURRENT_REQUESTS, write};

/// An open compare-and-swap store.
pub struct CasStore<O> {
    pub(in crate::ledger) connection: Arc<O>,
    /// How long a lock outlives its holder.
    pub(in crate::ledger) lease: Duration,
}

/// What [`CasStore`] needs from a backend besides conditional writes.
pub(in crate::ledger) trait CasConnection:
    CompareAndSwap + Sized + 'static
{
    /// Runs a task on the connection's thread. Returns `None` if an internal error aborted it.
    fn run<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> Option<T>;

    /// The error for an aborted task.
    fn aborted_error(&self) -> BackendError;

    /// The names of the records under a prefix, sorted.
    fn list(&self, prefix: &Name) -> impl Future<Output = Result<Vec<Name>, StoreError>> + Send;

    /// Writes a change, step by step.
    fn write_change(
        &self,
        change: Change,
    ) -> impl Future<Output = Result<Vec<Version>, StoreError>> + Send {
        write(self, change)
    }
}

/// Runs a task on the thread of the store's connection and waits for it.
pub(in crate::ledger) fn run_blocking<O: CasConnection, T, F>(
    store: &CasStore<O>,
    task: impl FnOnce(Arc<O>) -> F,
) -> Result<T, StoreError>
where
    T: Send + 'static,
    F: Future<Output = Result<T, StoreError>> + Send + 'static,
{
    let open = &store.connection;
    open.run(task(Arc::clone(open))).unwrap_or_else(|| {
        Err(StoreError::Unknown { place: open.location().to_owned(), source: open.aborted_error() })
    })
}

impl<O: CasConnection> Store for CasStore<O> {
    fn location(&self) -> String {
        self.connection.location().to_owned()
    }

    fn read(&self, names: &[Name]) -> Result<Vec<Option<StoredRecord>>, StoreError> {
        let names = names.to_vec();
        run_blocking(self, |open| async move {
            let open = &*open;
            let look = |name: Name| async move {
                let found = open.read_record(&name, Instant::now() + open.timeout()).await;
                found.map_err(|failure| open.to_store_error(failure))
            };
            stream::iter(names).map(look).buffered(MAX_CONCURRENT_REQUESTS).try_collect().await
        })
    }

    fn names(&self, prefix: &Name) -> Result<Vec<Name>, StoreError> {
        let prefix = prefix.clone();
        run_blocking(self, |open| async move { open.list(&prefix).await })
    }

    fn write(&self, change: &Change) -> Result<Vec<Version>, StoreError> {
        let change = change.clone();
        run_blocking(self, |open| async move { open.write_change(change).await })
    }

    fn liveness(&self) -> Liveness<'_> {
        Liveness::Leased(self.lease)
    }
}

impl<O: CasConnection> fmt::Debug for CasStore<O> {
    /// Shows only the location: the connection's `Debug` output could expose credentials.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CasStore")
            .field("place", &self.connection.location())
            .finish_non_exhaustive()
    }
}
