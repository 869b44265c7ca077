//! The test API server connects only to etcd. Service traffic goes to a socket in the cluster's
//! folder.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::support::cluster::Cluster;
use crate::support::cluster::egress::Egress;

/// Makes a Service with an endpoint that is ready, as only such a one is connected to; its cluster IP.
fn service(cluster: &Cluster, name: &str) -> String {
    let admin = cluster.admin();
    let made = admin.apply(&json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "default"},
        "spec": {"ports": [{"port": 443}]},
    }));
    // No controller makes it here. The address is one that is reserved for documentation.
    let (status, answer) = admin.post(
        "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
        &json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
            "endpoints": [{"addresses": ["192.0.2.1"], "conditions": {"ready": true}}],
            "ports": [{"name": "", "port": 443, "protocol": "TCP"}],
        }),
    );
    assert_eq!(status, 201, "{answer}");
    made["spec"]["clusterIP"].as_str().unwrap().to_owned()
}

/// A webhook for ConfigMaps.
fn webhook(cluster: &Cluster, name: &str, client: &Value) {
    cluster.admin().apply(&json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": name},
        "webhooks": [{
            "name": format!("{name}.example.invalid"), "admissionReviewVersions": ["v1"],
            "sideEffects": "None", "failurePolicy": "Ignore", "timeoutSeconds": 5,
            "clientConfig": client,
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"],
                "resources": ["configmaps"]}],
        }],
    }));
}

#[test]
fn services_of_webhooks_and_apiservices_are_never_dialled() {
    let cluster = Cluster::dedicated();
    let (egress, process) = (Egress::open(&cluster), api_server(&cluster));
    let admin = cluster.admin();
    let wait_for = |expected: &[String]| {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "one", "namespace": "default"}});
        let begun = Instant::now();
        while !expected.iter().all(|address| egress.requested().contains(address)) {
            assert!(begun.elapsed() < Duration::from_secs(30), "{:?}", egress.requested());
            admin.apply(&map);
            // One that was dialled would stay for seconds, as nobody answers there.
            assert_eq!(peers(&process), BTreeSet::new());
            std::thread::sleep(Duration::from_millis(50));
        }
    };
    // Loopback addresses first: they show that the socket is in force, before anything names another.
    admin.apply(&json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "local", "namespace": "default"},
        "spec": {"type": "ExternalName", "externalName": "127.0.0.2", "ports": [{"port": 1}]},
    }));
    let local = json!({"service": {"name": "local", "namespace": "default", "port": 1}});
    webhook(&cluster, "local", &local);
    webhook(&cluster, "url", &json!({"url": "https://127.0.0.3:1/"}));
    wait_for(&["127.0.0.2:1".to_owned(), "127.0.0.3:1".to_owned()]);

    let (api, hook) = (service(&cluster, "api"), service(&cluster, "hook"));
    admin.apply(&json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": "v1.metrics.example.invalid"},
        "spec": {"group": "metrics.example.invalid", "version": "v1", "groupPriorityMinimum": 100,
            "versionPriority": 100, "insecureSkipTLSVerify": true,
            "service": {"name": "api", "namespace": "default"}},
    }));
    webhook(&cluster, "hook", &json!({"service": {"name": "hook", "namespace": "default"}}));
    wait_for(&[format!("{api}:443"), format!("{hook}:443")]);
    assert_eq!(peers(&process), BTreeSet::new());
}

/// The folder below `/proc` of the API server.
fn api_server(cluster: &Cluster) -> PathBuf {
    let folder = cluster.folder().to_str().unwrap();
    let is_it = |process: &PathBuf| {
        let command = std::fs::read(process.join("cmdline")).unwrap_or_default();
        let command = String::from_utf8_lossy(&command).into_owned();
        let program = command.split('\0').next().unwrap_or_default();
        program.ends_with("kube-apiserver") && command.contains(folder)
    };
    let mut processes = std::fs::read_dir("/proc").unwrap().flatten().map(|entry| entry.path());
    processes.find(is_it).expect("the API server runs")
}

/// Whom the sockets of a process are connected to, or try to be, beyond this machine.
fn peers(process: &Path) -> BTreeSet<IpAddr> {
    let descriptors = std::fs::read_dir(process.join("fd")).unwrap().flatten();
    let own: BTreeSet<String> = descriptors
        .filter_map(|entry| std::fs::read_link(entry.path()).ok())
        .filter_map(|link| {
            Some(link.to_str()?.strip_prefix("socket:[")?.trim_end_matches(']').to_owned())
        })
        .collect();
    let (mut seen, mut peers) = (0, BTreeSet::new());
    for table in ["tcp", "tcp6", "udp", "udp6"] {
        let text = std::fs::read_to_string(process.join("net").join(table)).unwrap_or_default();
        for line in text.lines().skip(1) {
            let columns: Vec<&str> = line.split_whitespace().collect();
            if own.contains(columns[9]) {
                seen += 1;
                peers.insert(address(columns[2].split(':').next().unwrap()));
            }
        }
    }
    assert!(seen > 1, "at least the port and a connection to etcd are there");
    peers.retain(|peer| !peer.is_loopback() && !peer.is_unspecified());
    peers
}

/// As the kernel writes it: words of 32 bits in the order of this machine.
fn address(hex: &str) -> IpAddr {
    let bytes: Vec<u8> = (0..hex.len() / 8)
        .flat_map(|at| u32::from_str_radix(&hex[at * 8..at * 8 + 8], 16).unwrap().to_ne_bytes())
        .collect();
    match <[u8; 4]>::try_from(bytes.as_slice()) {
        Ok(short) => Ipv4Addr::from(short).into(),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes.as_slice()).unwrap()).to_canonical(),
    }
}
