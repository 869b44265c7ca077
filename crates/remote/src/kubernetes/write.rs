//! Write requests. If the response is lost, the write is not resent; the caller must read the
//! object back.

use super::cluster::Cluster;
use super::request::{DryRun, ObjectRequest};
use super::response::{ApiError, ApiResponse};

/// Write access to a cluster. Only the apply and ledger code may use it.
#[derive(Clone, Debug)]
pub struct Writer {
    cluster: Cluster,
}

impl Writer {
    /// Writes over this connection.
    pub fn of(cluster: &Cluster) -> Self {
        Self { cluster: cluster.clone() }
    }

    /// The connection.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Sends a write. Retries only after a 429 or a failure to connect, which have no effect.
    ///
    /// # Errors
    /// [`ApiError`].
    pub async fn commit(&self, call: ObjectRequest) -> Result<ApiResponse, ApiError> {
        self.cluster.send_write(&call.prepare(DryRun::No)?).await
    }
}
