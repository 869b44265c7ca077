//! Takes plans that admission webhooks block, does what the review says, and applies them.

use std::sync::atomic::{AtomicUsize, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::ways_on::{follow_advice, plan_until};
use super::{manifests, plan, ship};
use crate::cli::kube_project::KubeProject;
use crate::support::cluster::Cluster;
use crate::support::cluster::client::path;
use crate::support::cluster::egress::Egress;
use crate::support::http::{Connection, build_response};
use crate::support::tcp_server::{Listener, Port};
use crate::support::tls::TlsProxy;

/// Serves three webhooks: `/deny`, `/count`, which writes another number each time, and `/allow`.
fn serve_webhooks(cluster: &Cluster) -> Listener {
    let tls = TlsProxy::new(cluster.authority(), cluster.authority());
    let calls = AtomicUsize::new(0);
    Port::free().open(move |peer| {
        let stream = tls.to_client(peer.stream.try_clone().unwrap()).unwrap();
        let mut connection = Connection::from_stream(stream);
        while let Ok(Some(request)) = connection.request() {
            let mut review: Value = serde_json::from_slice(&request.body).unwrap();
            let mut response = json!({"uid": review["request"]["uid"], "allowed": true});
            if request.target().starts_with("/deny") {
                response["allowed"] = json!(false);
                response["status"] = json!({"message": "it has no owner"});
            } else if request.target().starts_with("/count") {
                let count = calls.fetch_add(1, Ordering::SeqCst).to_string();
                let patch = json!([{"op": "add", "path": "/data/count", "value": count}]);
                response["patchType"] = json!("JSONPatch");
                response["patch"] = json!(STANDARD.encode(patch.to_string()));
            }
            review["response"] = response;
            let kind = "Content-Type: application/json\r\n";
            drop(connection.send(&build_response("200 OK", kind, review.to_string().as_bytes())));
        }
    })
}

/// The configuration that sends the ConfigMaps of the project to one of those webhooks.
fn configuration(project: &KubeProject<'_>, server: &Listener, webhook: &str) -> Value {
    json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": "hook"},
        "webhooks": [{
            "name": "hook.example.invalid", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {
                "url": format!("https://{}/{webhook}", server.address()),
                "caBundle": STANDARD.encode(project.cluster.ca_pem()),
            },
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": project.name()}},
            "rules": [{
                "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
                "resources": ["configmaps"],
            }],
        }],
    })
}

/// Waits until a dry run of a ConfigMap is admitted as it was sent.
fn wait_until_admitted(project: &KubeProject<'_>) {
    let dry_run = format!("{}?dryRun=All", project.namespace.path("configmaps"));
    let probe = project.map("probe", &json!({"a": "1"}));
    let is_admitted = || project.admin().post(&dry_run, &probe).1["data"] == probe["data"];
    project.admin().wait_for("/version", "admitted", |_| is_admitted());
}

#[test]
fn each_obstacle_of_a_webhook_has_a_next_step() {
    // Only a cluster of the test's own may call a server.
    let cluster = Cluster::dedicated();
    let (_egress, server) = (Egress::open(&cluster), serve_webhooks(&cluster));
    let project = KubeProject::on(&cluster);
    let (shop, admin) = (&project.shop, project.admin());
    let allowing = configuration(&project, &server, "allow");
    let follow = |name: &str, advice: &str| {
        let file = manifests(shop, &[project.map(name, &json!({"size": "small"}))]);
        let blocked = plan_until(shop, name, &file, advice);
        assert_eq!(admin.delete(&path(&allowing), &Value::Null).0, 200);
        admin.apply(&allowing);
        wait_until_admitted(&project);
        follow_advice(shop, name, &blocked);
        assert_eq!(project.data(name), json!({"size": "small"}));
    };

    admin.apply(&configuration(&project, &server, "deny"));
    follow("denied", "change the webhook or admission policy first");

    admin.apply(&configuration(&project, &server, "count"));
    follow("unstable", "pause the controller or webhook");

    // Version v1 takes no webhook with side effects; an older server may have kept one.
    let mut old = admin.read(&path(&allowing));
    old["webhooks"][0]["sideEffects"] = json!("Some");
    old["metadata"].as_object_mut().unwrap().remove("resourceVersion");
    cluster.write_to_etcd("mutatingwebhookconfigurations", &old);
    follow("side-effects", "have the webhook declare `sideEffects: None`");

    drop(server);
    let file = manifests(shop, &[project.map("down", &json!({}))]);
    plan(shop, "down", &file)
        .exits(1)
        .says(&["hook.example.invalid", "repair or remove that webhook"]);
    assert_eq!(admin.delete(&path(&allowing), &Value::Null).0, 200);
    wait_until_admitted(&project);
    ship(shop, "down", &file);
}
