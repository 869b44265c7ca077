//! The fault table, run against LocalStack's S3.

use std::sync::Arc;

use countersign_ledger::LedgerBackend;
use countersign_remote::ledger::object_store::{Bucket, BucketStore};

use super::faults::{Far, LONG, Patience, every_fault_at_its_steps};
use crate::support::localstack::{address, bucket, credentials};
use crate::support::proxy::{Fault, Proxy};

fn far() -> Far {
    let server = address().strip_prefix("http://").unwrap().parse().unwrap();
    let proxy = Proxy::new(server);
    let straight = bucket();
    let through =
        Bucket { endpoint: Some(format!("http://{}", proxy.address())), ..straight.clone() };
    let open = move |through: &Bucket, Patience { answer, lease }: Patience| {
        let bucket = Bucket { timeout: answer, lease, ..through.clone() };
        Ok(LedgerBackend::shared(Arc::new(BucketStore::open(&bucket, &credentials)?)))
    };
    Far {
        proxy,
        open: Box::new(move |by_proxy, patience| {
            open(if by_proxy { &through } else { &straight }, patience)
        }),
        create: None,
        writes: ("PUT", ""),
        // S3 stores no part of a body; LocalStack does, and so nobody can read the object again.
        cut: Fault::CutHead,
        long: LONG,
    }
}

#[test]
fn no_fault_of_the_network_spends_twice_or_hides_what_happened() {
    every_fault_at_its_steps(far);
}
