//! In-cluster access with a real service account token that is rotated in its file.

use std::path::Path;

use countersign_remote::kubernetes::{
    Cluster, ClusterConfig, ConnectError, InClusterConfig, Proxies,
};
use serde_json::json;

use super::{PATIENCE, config_map, get, place};
use crate::support::cluster::{Namespace, cluster};

/// A token for the service account `runner`, as the kubelet asks for it.
fn token(namespace: &Namespace) -> String {
    let path = namespace.path("serviceaccounts/runner/token");
    let body = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
        "spec": {"expirationSeconds": 600}});
    let (status, answer) = cluster().admin().post(&path, &body);
    assert_eq!(status, 201, "{answer}");
    answer["status"]["token"].as_str().unwrap().to_owned()
}

/// The files of its account, and a way by them alone.
fn given(namespace: &Namespace, folder: &Path, token: &str) -> ClusterConfig {
    std::fs::write(folder.join("token"), token).unwrap();
    std::fs::write(folder.join("ca.crt"), cluster().ca_pem()).unwrap();
    std::fs::write(folder.join("namespace"), namespace.name()).unwrap();
    let address = cluster().address();
    let pod = InClusterConfig {
        host: address.ip().to_string(),
        port: address.port().to_string(),
        account: folder.to_owned(),
    };
    ClusterConfig {
        kubeconfig: vec![folder.join("absent")],
        context: "prod".to_owned(),
        timeout: PATIENCE,
        proxies: Proxies::default(),
        in_cluster: Some(pod),
        plugin_variables: Default::default(),
    }
}

#[test]
fn a_pod_speaks_to_its_cluster_by_its_service_account() {
    let (admin, namespace) = (cluster().admin(), cluster().namespace("pod"));
    admin.apply(&json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"name": "runner", "namespace": namespace.name()}}));
    let group = "rbac.authorization.k8s.io";
    admin.apply(&json!({"apiVersion": format!("{group}/v1"), "kind": "RoleBinding",
        "metadata": {"name": "runner", "namespace": namespace.name()},
        "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "view"},
        "subjects": [{"kind": "ServiceAccount", "name": "runner", "namespace": namespace.name()}]}));
    admin.apply(&json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "1"},
        "metadata": {"name": "flags", "namespace": namespace.name()}}));
    let folder = tempfile::tempdir().unwrap();
    let access = given(&namespace, folder.path(), &token(&namespace));
    let connection = Cluster::connect(&access, None).unwrap();
    assert_eq!(connection.namespace(), Some(namespace.name()));
    let flags = || place(config_map(), namespace.name(), "flags");
    let begun = std::time::Instant::now();
    // Rights are in force a little later than they are granted.
    let found = loop {
        match get(&connection, flags()) {
            Ok(found) => break found.unwrap(),
            Err(failure) => assert!(begun.elapsed() < PATIENCE, "{failure}"),
        }
    };
    assert_eq!(found["data"], json!({"a": "1"}));
    // Nothing but that: no other authority, and no account that there is not.
    let pinned = format!("sha256:{}", "0".repeat(64));
    let foreign = Cluster::connect(&access, Some(&pinned));
    assert!(matches!(foreign, Err(ConnectError::Authority { .. })), "{foreign:?}");
    std::fs::remove_file(folder.path().join("token")).unwrap();
    let none = Cluster::connect(&access, None);
    assert!(matches!(none, Err(ConnectError::NoKubeconfig { .. })), "{none:?}");
}

#[test]
fn an_environment_without_an_api_server_is_no_pod() {
    let of = |host: Option<&str>, port: Option<&str>| {
        InClusterConfig::from_env(|name| match name {
            "KUBERNETES_SERVICE_HOST" => host.map(str::to_owned),
            "KUBERNETES_SERVICE_PORT" => port.map(str::to_owned),
            _ => None,
        })
    };
    assert!(of(None, None).is_none() && of(Some("10.0.0.1"), None).is_none());
    let pod = of(Some("10.0.0.1"), Some("443")).unwrap();
    assert_eq!(pod.account, Path::new("/var/run/secrets/kubernetes.io/serviceaccount"));
}
