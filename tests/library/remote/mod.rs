//! The cluster connection: trust, transport, queries and response handling.

mod responses;
mod authorities;
mod queries;
mod context;
mod logins;
mod network;
mod pod;

use std::path::PathBuf;
use std::time::Duration;

use countersign_remote::kubernetes::{
    ApiError, Cluster, ClusterConfig, Kind, ObjectRef, Proxies, ServedKinds,
};
use serde_json::Value;

use crate::support::cluster::user::User;

const PATIENCE: Duration = Duration::from_secs(20);

fn access(kubeconfig: PathBuf) -> ClusterConfig {
    ClusterConfig {
        kubeconfig: vec![kubeconfig],
        context: "prod".to_owned(),
        timeout: PATIENCE,
        proxies: Proxies::default(),
        in_cluster: None,
        plugin_variables: Default::default(),
    }
}

/// A connection in the name of a user.
fn connect(user: &User) -> Cluster {
    let folder = tempfile::tempdir().unwrap();
    Cluster::connect(&access(user.kubeconfig(folder.path())), None).unwrap()
}

fn kinds(cluster: &Cluster) -> std::sync::Arc<ServedKinds> {
    let asked = cluster.clone();
    cluster.run(async move { asked.kinds().await }).unwrap().unwrap()
}

fn get(cluster: &Cluster, place: ObjectRef) -> Result<Option<Value>, ApiError> {
    let asked = cluster.clone();
    cluster.run(async move { asked.get(&place).await }).unwrap()
}

/// A kind of the core group, or another, as a server of any version has it.
fn kind(group: &str, version: &str, kind: &str, plural: &str) -> Kind {
    Kind {
        group: group.to_owned(),
        version: version.to_owned(),
        kind: kind.to_owned(),
        plural: plural.to_owned(),
        namespaced: !["Namespace", "StorageClass", "PriorityClass", "ClusterRoleBinding"]
            .contains(&kind),
        listable: true,
    }
}

fn config_map() -> Kind {
    kind("", "v1", "ConfigMap", "configmaps")
}

fn place(kind: Kind, namespace: &str, name: &str) -> ObjectRef {
    ObjectRef { kind, namespace: namespace.to_owned(), name: name.to_owned() }
}
