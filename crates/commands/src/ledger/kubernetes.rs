//! Ledgers in a namespace of a cluster.

use std::sync::Arc;

use countersign_ledger::store::Store;
use countersign_project::config::KubernetesLedger;
use countersign_project::workflow_error::WorkflowError;
use countersign_remote::kubernetes::ClusterConfig;
use countersign_remote::ledger::kubernetes::{Location, NamespaceStore};

use super::open::{OpenMode, OpenStoreResult};
use crate::Session;
use crate::session::keys;
use crate::targets::connect;

pub(super) fn namespace(
    ledger: &KubernetesLedger,
    mode: OpenMode,
    session: &mut Session<'_>,
) -> Result<OpenStoreResult, WorkflowError> {
    session.progress("asking the cluster for the ledger");
    let store = match NamespaceStore::open(&location(ledger, session)) {
        Ok(store) => store,
        Err(error) => return Ok(Err(error)),
    };
    let proof = match mode {
        OpenMode::Existing { .. } => None,
        OpenMode::Create => match store.prepare(keys::random_bits()?) {
            Ok(proof) => Some(proof.to_string()),
            Err(error) => return Ok(Err(error)),
        },
    };
    Ok(Ok((Arc::new(store) as Arc<dyn Store>, proof)))
}

fn location(ledger: &KubernetesLedger, session: &mut Session<'_>) -> Location {
    let KubernetesLedger { context, cluster, ca, namespace, .. } = ledger;
    let access =
        ClusterConfig { timeout: ledger.timeout(), ..connect::cluster_access(context, session) };
    let (cluster, ca, namespace) = (cluster.clone(), ca.clone(), namespace.clone());
    Location { access, cluster, ca, namespace, lease: ledger.lease() }
}
