//! Ledgers in a bucket.

use std::sync::Arc;

use countersign_ledger::store::Store;
use countersign_project::config::ObjectStoreLedger;
use countersign_project::workflow_error::WorkflowError;
use countersign_remote::ledger::object_store::{Bucket, BucketStore};

use super::open::{OpenMode, OpenStoreResult};
use crate::Session;
use crate::session::keys;

pub(super) fn bucket(
    ledger: &ObjectStoreLedger,
    mode: OpenMode,
    session: &mut Session<'_>,
) -> Result<OpenStoreResult, WorkflowError> {
    let ObjectStoreLedger { url, region, endpoint, profile, .. } = ledger;
    let bucket = Bucket {
        url: url.clone(),
        region: region.clone(),
        endpoint: endpoint.clone(),
        profile: profile.clone(),
        lease: ledger.lease(),
        timeout: ledger.timeout(),
    };
    session.progress("asking the store for the ledger");
    let environment = &session.environment;
    let variable = |name: &str| {
        let found = environment.iter().find(|(known, _)| known == name);
        found.and_then(|(_, value)| value.clone().into_string().ok())
    };
    let store = match BucketStore::open(&bucket, &variable) {
        Ok(store) => store,
        Err(error) => return Ok(Err(error)),
    };
    let proof = match mode {
        OpenMode::Existing { .. } => None,
        OpenMode::Create => match store.self_test(keys::random_bits()?) {
            Ok(proof) => Some(proof.to_string()),
            Err(error) => return Ok(Err(error)),
        },
    };
    Ok(Ok((Arc::new(store) as Arc<dyn Store>, proof)))
}
