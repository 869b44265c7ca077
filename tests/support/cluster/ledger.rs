//! A ledger namespace in the test cluster, and a user with exactly the permissions in
//! `fixtures/kubernetes/ledger-role.yaml`.

use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use countersign_remote::kubernetes::{
    Cluster as Connection, ClusterConfig, ClusterIdentity, Proxies,
};
use countersign_remote::ledger::kubernetes::Location;

use super::user::User;
use super::{Cluster, Namespace, cluster, rights};

/// Grants the ledger role in an existing namespace, under names unique to this user.
pub(crate) fn grant(cluster: &Cluster, namespace: &str, user: &User) {
    cluster.apply_all(&rights::ledger(namespace, user.name()));
    wait_for_ledger(namespace, user);
}

/// Creates a user who may only read the ledger in a namespace.
pub(crate) fn ledger_reader(namespace: &str) -> User {
    let user = cluster().user();
    cluster().apply_all(&rights::ledger_reader(namespace, user.name()));
    wait_for_ledger(namespace, &user);
    user
}

fn wait_for_ledger(namespace: &str, user: &User) {
    for path in [
        "/api/v1/namespaces/kube-system".to_owned(),
        format!("/api/v1/namespaces/{namespace}/configmaps"),
        format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"),
    ] {
        wait_for_access(user, &path);
    }
}

/// Waits until the user can read `path`: RBAC changes take a moment to propagate.
pub(crate) fn wait_for_access(user: &User, path: &str) {
    user.client().wait_for(path, "the right is in force", |answer| answer["code"] != 403);
}

/// Creates a unique namespace and a user who may keep a ledger there.
pub(crate) fn ledger_namespace_and_user() -> (Namespace, User) {
    let cluster = cluster();
    let (namespace, user) = (cluster.namespace("ledger"), cluster.user());
    grant(cluster, namespace.name(), &user);
    (namespace, user)
}

/// The test cluster's identity.
pub(crate) fn identity() -> &'static ClusterIdentity {
    static IDENTITY: OnceLock<ClusterIdentity> = OnceLock::new();
    IDENTITY.get_or_init(|| {
        let folder = tempfile::tempdir().unwrap();
        let access = access(cluster().administrator().kubeconfig(folder.path()));
        let connection = Connection::connect(&access, None).unwrap();
        let asked = connection.clone();
        connection.run(async move { asked.identity().await }).unwrap().unwrap()
    })
}

fn access(kubeconfig: PathBuf) -> ClusterConfig {
    let patience = Duration::from_secs(30);
    let (context, proxies) = ("prod".to_owned(), Proxies::default());
    ClusterConfig {
        kubeconfig: vec![kubeconfig],
        context,
        timeout: patience,
        proxies,
        in_cluster: None,
        plugin_variables: Default::default(),
    }
}

/// A ledger location that uses this kubeconfig.
pub(crate) fn location(kubeconfig: PathBuf, namespace: &str) -> Location {
    let ClusterIdentity { uid, ca_spki } = identity().clone();
    Location {
        access: access(kubeconfig),
        cluster: uid,
        ca: ca_spki,
        namespace: namespace.to_owned(),
        lease: Duration::from_secs(6),
    }
}
