//! The fault table, run against an API server.

use std::sync::Arc;
use std::time::Duration;

use countersign_ledger::LedgerBackend;
use countersign_remote::ledger::kubernetes::{Location, NamespaceStore};

use super::faults::{Far, Patience, every_fault_at_its_steps};
use crate::support::cluster::cluster;
use crate::support::cluster::ledger::{ledger_namespace_and_user, location};
use crate::support::proxy::Fault;

fn far() -> Far {
    let proxy = cluster().proxy();
    let (namespace, user) = ledger_namespace_and_user();
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let straight = location(user.kubeconfig(folders[0].path()), namespace.name());
    let through = location(user.kubeconfig_via(folders[1].path(), &proxy), namespace.name());
    let open = move |by_proxy, Patience { answer, lease }: Patience| {
        let _kept = &folders;
        let mut location: Location = if by_proxy { through.clone() } else { straight.clone() };
        (location.access.timeout, location.lease) = (answer, lease);
        Ok(LedgerBackend::shared(Arc::new(NamespaceStore::open(&location)?)))
    };
    Far {
        proxy,
        open: Box::new(open),
        create: None,
        writes: ("POST|PUT", ""),
        cut: Fault::CutBody,
        long: Duration::from_secs(9),
    }
}

#[test]
fn no_fault_of_the_network_spends_twice_or_hides_what_happened() {
    every_fault_at_its_steps(far);
}
