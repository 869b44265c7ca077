//! Faults that show only when objects are read together.

use serde_json::{Value, json};

use crate::cli::kube_project::KubeProject;
use crate::cli::shop::Shop;
use crate::support::cluster::rights;
use crate::support::kubelet;

/// Objects with one fault each, and what evidence must say of them. Those named `sound` have none.
fn planted(namespace: &str) -> Vec<(Value, &'static str)> {
    let object = |api: &str, kind: &str, name: &str, spec: Value| json!({"apiVersion": api, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec});
    let pod = |name: &str, more: Value| {
        let mut spec = json!({"containers": [{"name": "web", "image": "example.org/web:1", "ports": [{"name": "http", "containerPort": 8080}]}]});
        json_patch::merge(&mut spec, &more);
        json!({"metadata": {"labels": {"app": name}}, "spec": spec})
    };
    let deployment = |name, more| {
        object(
            "apps/v1",
            "Deployment",
            name,
            json!({"selector": {"matchLabels": {"app": name}}, "template": pod(name, more)}),
        )
    };
    let service = |name, app: &str, port: &str| {
        object(
            "v1",
            "Service",
            name,
            json!({"selector": {"app": app}, "ports": [{"port": 80, "targetPort": port}]}),
        )
    };
    let ingress = |name, service: &str, port: u16| {
        object(
            "networking.k8s.io/v1",
            "Ingress",
            name,
            json!({"defaultBackend": {"service": {"name": service, "port": {"number": port}}}}),
        )
    };
    let volume = |source: &str, body: Value| json!({"volumes": [{"name": "a", source: body}]});
    let job = json!({"spec": {"template": pod("night", json!({"restartPolicy": "Never"}))}});
    vec![
        (deployment("sound", json!({})), ""),
        (service("sound", "sound", "http"), ""),
        (ingress("sound", "sound", 80), ""),
        (service("typo", "sonud", "http"), "matches no pods"),
        (service("port", "sound", "https"), "no container has a port of that name"),
        (ingress("backend", "gone", 80), "needs Service"),
        (ingress("number", "sound", 81), "routes to port 81"),
        (
            deployment("claim", volume("persistentVolumeClaim", json!({"claimName": "gone"}))),
            "needs PersistentVolumeClaim",
        ),
        (deployment("settings", volume("configMap", json!({"name": "gone"}))), "needs ConfigMap"),
        (deployment("shut", json!({})), ""),
        (
            object(
                "networking.k8s.io/v1",
                "NetworkPolicy",
                "deny",
                json!({"podSelector": {"matchLabels": {"app": "shut"}}}),
            ),
            "",
        ),
        (service("shut", "shut", "http"), "NetworkPolicy deny lets nothing reach"),
        (
            object(
                "batch/v1",
                "CronJob",
                "night",
                json!({"schedule": "0 2 * * *", "suspend": true, "jobTemplate": job}),
            ),
            "is suspended",
        ),
        (
            object(
                "policy/v1",
                "PodDisruptionBudget",
                "tight",
                json!({"maxUnavailable": 0, "selector": {"matchLabels": {"app": "sound"}}}),
            ),
            "blocks draining",
        ),
    ]
}

fn assert_found(evidence: &str, namespace: &str) {
    for (object, expected) in planted(namespace) {
        let (kind, name) =
            (object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap());
        let id = format!("problem/{}/{namespace}/{name}:", kind.to_lowercase());
        let line = evidence.lines().find(|line| line.contains(&id));
        assert!(
            line.map_or(expected.is_empty(), |line| !expected.is_empty()
                && line.contains(expected)),
            "{id} {expected}\n{evidence}"
        );
    }
    assert!(evidence.contains(&format!("users/service/{namespace}/sound: Ingress")), "{evidence}");
}

#[test]
fn planted_faults_are_found_in_a_folder() {
    let shop = Shop::new();
    let documents: Vec<String> =
        planted("faults").iter().map(|(one, _)| format!("---\n{one}\n")).collect();
    shop.write("shop/manifests/faults.yaml", documents.concat());
    assert_found(&shop.run(&["evidence", "what is wrong?"]).exits(0).stdout, "faults");
}

#[test]
fn missing_roles_and_secrets_a_node_and_last_words_are_found() {
    let project = KubeProject::new();
    let (name, admin, rbac) = (project.name(), project.admin(), "rbac.authorization.k8s.io");
    let resources =
        ["clusterroles", "ingresses", "nodes", "pods", "rolebindings", "roles", "secrets"];
    let rule = json!({"apiGroups": ["*"], "resources": resources, "verbs": ["list"]});
    project.cluster.grant(&project.user, None, &json!([rule]));
    project.user.client().wait_for("/api/v1/nodes", "a right", |answer| answer["items"].is_array());
    for (binding, kind, role) in
        [("a", "Role", "gone"), ("b", "ClusterRole", "gone"), ("sound", "ClusterRole", "view")]
    {
        let members = json!({
            "roleRef": {"apiGroup": rbac, "kind": kind, "name": role},
            "subjects": [{"kind": "User", "name": "nobody"}],
        });
        admin.apply(&project.object(&format!("{rbac}/v1"), "RoleBinding", binding, &members));
    }
    admin.apply(&project.object("v1", "Secret", "there", &json!({"stringData": {"a": "canary"}})));
    let tls = json!([{"secretName": "there"}, {"secretName": "expired"}]);
    let ingress = json!({"spec": {"tls": tls, "rules": [{"host": "shop.example"}]}});
    admin.apply(&project.object("networking.k8s.io/v1", "Ingress", "front", &ingress));
    let condition = json!({"type": "Ready", "status": "False", "reason": "KubeletNotReady"});
    let node = json!({"metadata": {"name": name}, "status": {"conditions": [condition]}});
    let (_, node) = admin.post("/api/v1/nodes", &node);
    let mut pod = kubelet::pod(name, "web", 1, false);
    pod["spec"]["nodeName"] = name.into();
    pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["message"] =
        "migration 7 failed, password=canary".into();
    project.cluster.write_to_etcd(&format!("pods/{name}"), &pod);

    let evidence = project.shop.run(&["evidence", "why is front broken?"]).exits(0).stdout;
    project.gone(&node);
    for part in [
        format!("needs Role {name}/gone, which does not exist"),
        "needs ClusterRole gone, which does not exist".to_owned(),
        format!("front: needs Secret {name}/expired, which does not exist\n"),
        format!("node/{name}: is unhealthy, and has 1 pods"),
        "migration 7 failed".to_owned(),
        "spec.rules.0.host = shop.example".to_owned(),
    ] {
        assert!(evidence.contains(&part), "{part:?} is not in {evidence}");
    }
    let sound = format!("problem/rolebinding/{name}/sound");
    assert!(!evidence.contains("canary") && !evidence.contains(&sound), "{evidence}");
}

#[test]
fn planted_faults_and_conditions_are_found_in_a_cluster() {
    let project = KubeProject::new();
    let (name, admin) = (project.name(), project.admin());
    let group = format!("{name}.example.org");
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}});
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": format!("permits.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": "Permit", "plural": "permits"}, "versions": [version]}});
    admin.apply(&definition);
    project.cluster.apply_all(&rights::evidence(name, project.user.name()));
    project.cluster.grant(
        &project.user,
        Some(name),
        &json!([{"apiGroups": [group], "resources": ["permits"], "verbs": ["list"]}]),
    );
    let client = project.user.client();
    for path in [
        project.namespace.path("events"),
        project.namespace.path_of(&format!("{group}/v1"), "permits"),
    ] {
        client.wait_for(&path, "a right", |answer| answer["items"].is_array());
    }
    client.wait_for(&format!("/apis/{group}/v1"), "discovery", |answer| {
        answer["resources"].is_array()
    });
    let condition =
        json!({"type": "Ready", "status": "False", "reason": "Expired", "message": "renew it"});
    admin.apply(&project.object(
        &format!("{group}/v1"),
        "Permit",
        "old",
        &json!({"status": {"conditions": [condition]}}),
    ));
    planted(name).iter().for_each(|(object, _)| drop(admin.apply(object)));
    admin.apply(&project.map("flags", &json!({"beta": "canary-value"})));

    let evidence = project.shop.run(&["evidence", "what is wrong?"]).exits(0).stdout;
    assert_found(&evidence, name);
    assert!(evidence.contains("Ready=False Expired: renew it"), "{evidence}");
    let about = project
        .shop
        .run(&["evidence", "what is it?", "--about", &format!("ConfigMap/{name}/flags")])
        .exits(0)
        .stdout;
    assert!(
        about.contains("beta") && !about.contains("no such object") && !about.contains("canary"),
        "{about}"
    );
    project.gone(&definition);
}
