//! A fake kubelet that only serves logs. The API server reaches it through an
//! [`Egress`](super::cluster::egress::Egress).

use std::sync::Arc;

use serde_json::json;

use super::cluster::Cluster;
use super::cluster::authority::Authority;
use super::http::{Connection, build_response};
use super::tcp_server::{Listener, Port};
use super::tls::TlsProxy;

/// Name of its node.
pub(crate) const NODE: &str = "one";

/// What every running container has printed.
const CURRENT_LOG: &str = "2026-12-18T15:06:00Z relay rejected plum-otter-gale\n";

/// Registers a node and serves `log` as every container's previous log.
pub(crate) fn kubelet(cluster: &Cluster, log: String) -> Listener {
    let authority = Authority::new();
    let tls = Arc::new(TlsProxy::new(&authority, &authority));
    let listener = Port::free().open(move |peer| {
        let Ok(stream) = tls.to_client(peer.stream.try_clone().unwrap()) else { return };
        let mut connection = Connection::from_stream(stream);
        while let Ok(Some(request)) = connection.request() {
            assert!(request.target().starts_with("/containerLogs/"), "{}", request.target());
            let text =
                if request.target().contains("previous=true") { log.as_str() } else { CURRENT_LOG };
            let fields = "Content-Type: text/plain\r\n";
            drop(connection.send(&build_response("200 OK", fields, text.as_bytes())));
        }
    });
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE, "uid": "1"},
        "status": {
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": listener.address().port()}},
        },
    });
    cluster.write_to_etcd("minions", &node);
    listener
}

/// A pod of the Deployment `owner` on that node, either healthy or crash-looping.
pub(crate) fn pod(namespace: &str, owner: &str, number: usize, is_well: bool) -> serde_json::Value {
    let name = format!("{owner}-7c9-{number}");
    let ready = if is_well { "True" } else { "False" };
    let message =
        format!("back-off 5m0s restarting failed container={owner} pod={name}_{namespace}(1)");
    let (state, last) = match is_well {
        true => (json!({"running": {"startedAt": "2026-12-18T15:00:00Z"}}), json!({})),
        false => (
            json!({"waiting": {"reason": "CrashLoopBackOff", "message": message}}),
            json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}}),
        ),
    };
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": name, "namespace": namespace, "uid": name,
            "labels": {"app": owner, "pod-template-hash": "7c9"},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet",
                "name": format!("{owner}-7c9"), "uid": "1", "controller": true}],
        },
        "spec": {"nodeName": NODE, "containers": [{
            "name": owner, "image": "shop/web:1", "resources": {"limits": {"memory": "64Mi"}},
            "env": [{"name": "DB_PASSWORD", "value": "canary-in-a-pod"}],
        }]},
        "status": {
            "phase": "Running", "conditions": [{"type": "Ready", "status": ready}],
            "containerStatuses": [{
                "name": owner, "restartCount": if is_well { 0 } else { 7 }, "state": state,
                "lastState": last, "ready": is_well, "image": "shop/web:1", "imageID": "",
            }],
        },
    })
}
