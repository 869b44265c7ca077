//! Implements [`Store`] for compare-and-swap backends. Each call runs as a task on the connection's
//! thread, and records are read concurrently.

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::Instant;

use super::{Conditional, Reason, SIDE_BY_SIDE, write};
use crate::ledger::store::{Change, Found, Liveness, Name, Store, StoreError, Version};

/// An open compare-and-swap store.
pub struct Kept<O> {
    pub(in crate::ledger) open: Arc<O>,
    /// How long a lock outlives its holder.
    pub(in crate::ledger) lease: Duration,
}

/// What [`CasStore`] needs from a backend besides conditional writes.
pub(in crate::ledger) trait Connected: Conditional + Sized + 'static {
    /// Runs a task on the connection's thread. Returns `None` if an internal error aborted it.
    fn run<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> Option<T>;

    /// The error for an aborted task.
    fn broken(&self) -> Reason;

    /// The names of the records under a prefix, sorted.
    fn list(&self, prefix: &Name) -> impl Future<Output = Result<Vec<Name>, StoreError>> + Send;

    /// Writes a change, step by step.
    fn change(
        &self,
        change: Change,
    ) -> impl Future<Output = Result<Vec<Version>, StoreError>> + Send {
        write(self, change)
    }
}

/// Runs a task on the thread of the store's connection and waits for it.
pub(in crate::ledger) fn await_on<O: Connected, T, F>(
    store: &Kept<O>,
    task: impl FnOnce(Arc<O>) -> F,
) -> Result<T, StoreError>
where
    T: Send + 'static,
    F: Future<Output = Result<T, StoreError>> + Send + 'static,
{
    let open = &store.open;
    open.run(task(Arc::clone(open))).unwrap_or_else(|| {
        Err(StoreError::Unknown { place: open.place().to_owned(), source: open.broken() })
    })
}

impl<O: Connected> Store for Kept<O> {
    fn place(&self) -> String {
        self.open.place().to_owned()
    }

    fn read(&self, names: &[Name]) -> Result<Vec<Option<Found>>, StoreError> {
        let names = names.to_vec();
        await_on(self, |open| async move {
            let open = &*open;
            let look = |name: Name| async move {
                let found = open.look(&name, Instant::now() + open.patience()).await;
                found.map_err(|failure| open.undone(failure))
            };
            stream::iter(names).map(look).buffered(SIDE_BY_SIDE).try_collect().await
        })
    }

    fn names(&self, prefix: &Name) -> Result<Vec<Name>, StoreError> {
        let prefix = prefix.clone();
        await_on(self, |open| async move { open.list(&prefix).await })
    }

    fn write(&self, change: &Change) -> Result<Vec<Version>, StoreError> {
        let change = change.clone();
        await_on(self, |open| async move { open.change(change).await })
    }

    fn liveness(&self) -> Liveness<'_> {
        Liveness::Leased(self.lease)
    }
}

impl<O: Connected> fmt::Debug for Kept<O> {
    /// Shows only the location: the connection's `Debug` output could expose credentials.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CasStore").field("place", &self.open.place()).finish_non_exhaustive()
    }
}
