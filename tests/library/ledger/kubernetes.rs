//! The ledger suite on a namespace, with only the ledger's permissions, plus Kubernetes-specific
//! failures.

use std::sync::Arc;

use countersign_core::error_chain;
use countersign_ledger::store::{Change, Name, Put, Store as _, StoreError};
use countersign_ledger::{Ledger, LedgerBackend, LedgerError};
use countersign_remote::ledger::kubernetes::{Location, NamespaceError, NamespaceStore};
use serde_json::{Value, json};

use super::suite::{Place, read, write};
use crate::support::apply::*;
use crate::support::cluster::ledger::{grant, ledger_namespace_and_user, location};
use crate::support::cluster::user::User;
use crate::support::cluster::{self, cluster};

mod creation;
mod objects;
mod restored;

/// Where a ledger is, who uses it, and the folder of the kubeconfig.
struct Ground {
    location: Location,
    namespace: cluster::Namespace,
    user: User,
    folder: tempfile::TempDir,
}

impl Ground {
    /// A namespace with nothing in it.
    fn new() -> Self {
        let (namespace, user) = ledger_namespace_and_user();
        let folder = tempfile::tempdir().unwrap();
        let location = location(user.kubeconfig(folder.path()), namespace.name());
        Self { location, namespace, user, folder }
    }

    fn store(&self) -> NamespaceStore {
        NamespaceStore::open(&self.location).unwrap()
    }

    fn home(&self) -> LedgerBackend {
        home(&self.location)
    }

    /// The path of a record's object.
    fn at(&self, name: &str) -> String {
        let objects = match name.starts_with("lock") {
            true => self.namespace.path_of("coordination.k8s.io/v1", "leases"),
            false => self.namespace.path("configmaps"),
        };
        format!("{objects}/{}", name.replace('/', "."))
    }

    /// Changes the object of a record in the name of somebody who may do everything.
    fn changed(&self, name: &str, change: impl FnOnce(&mut Value)) {
        let admin = cluster().admin();
        let mut object = admin.read(&self.at(name));
        change(&mut object);
        let (status, answer) = admin.put(&self.at(name), &object);
        assert_eq!(status, 200, "{answer}");
    }
}

fn home(location: &Location) -> LedgerBackend {
    LedgerBackend::shared(Arc::new(NamespaceStore::open(location).unwrap()))
}

fn place() -> Place {
    let Ground { location, folder, .. } = Ground::new();
    Place { open: Box::new(move || home(&location)), folder }
}

suite!(place());

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

fn put(text: &str, bytes: &[u8]) -> Put {
    Put { name: name(text), bytes: bytes.to_vec(), expected: None }
}

/// What an error says, with its causes.
fn said(error: &StoreError) -> String {
    error_chain::to_line(error)
}

/// The reason why a store cannot be used.
fn reason(error: &StoreError) -> &NamespaceError {
    let (StoreError::Unusable { source, .. } | StoreError::Unknown { source, .. }) = error else {
        panic!("{error:?}");
    };
    source.downcast_ref().unwrap()
}
