//! What an edit means, apart from the restart that it causes, and how the sentence names it.

use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::rows::{core, object};

const WEB: &str = "apps/Deployment/shop/web";
const DB: &str = "apps/StatefulSet/shop/db";

fn container(field: &str) -> String {
    format!("/spec/template/spec/containers/0/{field}")
}

fn database() -> Trial {
    let mount =
        json!([{"name": "data", "mountPath": "/var/lib/postgresql/data", "subPath": "current"}]);
    Trial::shop().live(DB, "/spec/replicas", json!(1)).live(DB, &container("volumeMounts"), mount)
}

#[test]
fn a_database_that_loses_sight_of_its_data_is_more_than_a_restart() {
    let mut table = Table::default();
    let edit = |field: &str, value: Value| database().update(DB, &container(field), value);
    table.says(&edit("args", json!(["-v"])), "R!", "its only pod is down while it restarts");
    table.says(
        &edit("volumeMounts/0/subPath", json!("fresh")),
        "D~",
        "another directory of claim data (fresh)",
    );
    table.says(
        &edit("volumeMounts/0/mountPath", json!("/data")),
        "D~",
        "moves from /var/lib/postgresql/data to /data",
    );
    table.says(&edit("volumeMounts", json!([])), "D~", "is no longer on claim data");
    table.says(
        &edit("volumeMounts/0/readOnly", json!(true)),
        "O~",
        "can no longer write to claim data",
    );
    let variable = |path: &str| json!([{"name": "PGDATA", "value": path}]);
    let both = [
        (&*container("volumeMounts/0/mountPath"), json!("/data")),
        (&container("env"), variable("/data")),
    ];
    table.row("the setting follows the mount", &database().update_all(DB, &both), "R!", ".");
    table.end();
}

#[test]
fn ports_are_compared_with_services_and_probes() {
    let mut table = Table::default();
    let service = "/Service/shop/web";
    let by_number = || Trial::shop().live(service, "/spec/ports/0/targetPort", json!(8080));
    let moved = |trial: Trial| trial.update(WEB, &container("ports/0/containerPort"), json!(9090));
    table.says(&moved(by_number()), "O~", "Service web still sends to port 8080");
    table.row("by name", &moved(Trial::shop()), "R!", ".");
    let both = moved(by_number()).update(service, "/spec/ports/0/targetPort", json!(9090));
    table.of("both", &both, WEB, "R!", ".");
    table.of("both", &both, service, "R~", ".");
    let probed =
        Trial::shop().live(WEB, &container("livenessProbe"), json!({"httpGet": {"port": 8080}}));
    table.says(&moved(probed), "O~", "its livenessProbe asks port 8080");
    let probe = |port: Value| {
        Trial::shop().update(WEB, &container("livenessProbe"), json!({"httpGet": {"port": port}}))
    };
    table.says(&probe(json!("admin")), "O!", "its livenessProbe asks port admin");
    table.row("a port need not be declared", &probe(json!(9000)), "R!", ".");
    let target = |value: Value| by_number().update(service, "/spec/ports/0/targetPort", value);
    table.row("named", &target(json!("http")), "M!", ".");
    table.says(&target(json!(8081)), "O~", "to port 8081 of its pods instead of 8080");
    table.row(
        "protocol",
        &by_number().update(service, "/spec/ports/0/protocol", json!("TCP")),
        "M!",
        ".",
    );
    table.says(
        &by_number().update(service, "/spec/ports/0/name", json!("www")),
        "O~",
        "Ingress shop still points to the port http",
    );
    table.end();
}

#[test]
fn limits_and_identity_are_compared() {
    let mut table = Table::default();
    let limit = |new: &str| {
        let resources = json!({"limits": {"memory": "2Gi"}, "requests": {"memory": "128Mi"}});
        Trial::shop().live(WEB, &container("resources"), resources).update(
            WEB,
            &container("resources/limits/memory"),
            json!(new),
        )
    };
    table.row("less", &limit("256Mi"), "R!", ".");
    table.says(&limit("2048m"), "O!", "which the API refuses");
    let account = "/spec/template/spec/serviceAccountName";
    table.says(
        &Trial::shop().update(WEB, account, Value::Null),
        "O~",
        "lose the rights of ServiceAccount web",
    );
    let (name, role) = (
        "/ServiceAccount/shop/web",
        json!({"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/web"}),
    );
    let lost = Trial::shop().live(name, "/metadata/annotations", role).update(
        name,
        "/metadata/annotations",
        Value::Null,
    );
    table.says(&lost, "O~", "lose the cloud identity role/web");
    table.end();
}

#[test]
fn what_no_rule_understands_is_not_examined() {
    let is_unexamined = |name: &str, pointer: &str, value: Value| {
        Trial::shop().update(name, pointer, value).run().of(name).unexamined
    };
    let ingress = "networking.k8s.io/Ingress/shop/shop";
    assert!(is_unexamined(WEB, &container("env/1/value"), json!("x")));
    assert!(is_unexamined("/ConfigMap/shop/flags", "/data/beta", json!("x")));
    assert!(is_unexamined(ingress, "/metadata/annotations", json!({"balancer.example/pool": "a"})));
    assert!(is_unexamined(WEB, "/metadata/annotations", json!({"backup.example/skip": "true"})));
    assert!(!is_unexamined(WEB, &container("image"), json!("nginx:1.26")));
    assert!(!is_unexamined(ingress, "/metadata/annotations", json!({"description": "The shop"})));
}

#[test]
fn settings_that_decide_access_or_addresses_are_read() {
    let mut table = Table::default();
    let ingress = "networking.k8s.io/Ingress/shop/shop";
    let ranges = |old: &str, new: &str| {
        let [old, new] = [old, new]
            .map(|list| json!({"nginx.ingress.kubernetes.io/whitelist-source-range": list}));
        Trial::shop().live(ingress, "/metadata/annotations", old).update(
            ingress,
            "/metadata/annotations",
            new,
        )
    };
    table.row("opened", &ranges("10.0.0.0/8", "0.0.0.0/0"), "M!", "exposure");
    table.row("respelled", &ranges("10.0.0.0/24", "10.0.0.0/25, 10.0.0.128/25"), "M!", ".");
    table.says(&ranges("10.0.0.0/8,192.0.2.1", "10.0.0.0/8"), "O~", "no longer 192.0.2.1)");
    let listed = json!({"nginx.ingress.kubernetes.io/whitelist-source-range": "10.0.0.0/8"});
    let unlisted = Trial::shop().live(ingress, "/metadata/annotations", listed).update(
        ingress,
        "/metadata/annotations",
        Value::Null,
    );
    table.row("removed", &unlisted, "M!", "exposure guard-removed");
    let setting = |name: &str, key: &str, old: &str, new: &str| {
        let map = core("ConfigMap", "ops", json!({"metadata": {"name": name}, "data": {key: old}}));
        Trial::shop().with(map).update(
            &format!("/ConfigMap/ops/{name}"),
            &format!("/data/{key}"),
            json!(new),
        )
    };
    let nodes = "- {rolearn: 'arn:aws:iam::1:role/nodes', groups: ['system:nodes']}";
    table.says(
        &setting("aws-auth", "mapRoles", nodes, "[]"),
        "O~",
        "role/nodes can no longer enter",
    );
    table.says(
        &setting("argocd-rbac-cm", "policy.csv", "", "g, interns, role:admin"),
        "M!",
        "makes interns an administrator",
    );
    table.row(
        "default role",
        &setting("argocd-rbac-cm", "policy.default", "role:readonly", "role:admin"),
        "M!",
        "escalation privilege",
    );
    table.says(
        &setting("coredns", "Corefile", ".:53 {\n kubernetes cluster.local\n}", ".:53 {\n}"),
        "O~",
        "names of Services",
    );
    table.says(&setting("app", "app.json", "{}", "{,}"), "O~", "app.json is no longer valid JSON");
    let renamed = Trial::shop()
        .live("/ConfigMap/shop/flags", "/data", json!({"DB_HOST": "db"}))
        .update("/ConfigMap/shop/flags", "/data", json!({"HOST": "db"}));
    table.says(&renamed, "R~", "Deployment web loses the variable DB_HOST");
    let container = "/spec/template/spec/containers/0";
    let other = json!(["--db=$(OTHER_DB_HOST)"]);
    let other =
        renamed.clone().live("apps/Deployment/shop/web", &format!("{container}/args"), other);
    table.says(&other, "R~", "Deployment web loses the variable DB_HOST");
    let sources = json!([{"prefix": "OTHER_", "configMapRef": {"name": "flags"}}]);
    let prefixed = other.live("apps/Deployment/shop/web", &format!("{container}/envFrom"), sources);
    table.says(&prefixed, "O~", "Deployment web still uses the variable DB_HOST");
    let args = json!(["--db=$(DB_HOST)"]);
    let expanding =
        renamed.live("apps/Deployment/shop/web", "/spec/template/spec/containers/0/args", args);
    table.says(&expanding, "O~", "Deployment web still uses the variable DB_HOST");
    table.end();
}

fn custom(kind: &str, name: &str, spec: Value) -> Value {
    object("shop.example/v1", kind, "shop", json!({"metadata": {"name": name}, "spec": spec}))
}

#[test]
fn the_references_of_an_unknown_kind_are_followed() {
    let mut table = Table::default();
    let pool = || {
        Trial::shop().tree().with(custom("AddressPool", "public", json!({}))).with(custom(
            "Thing",
            "a",
            json!({"addressPools": ["public"], "tls": {"secretName": "db"}}),
        ))
    };
    let lost = pool().delete("/Secret/shop/db").run();
    table.check(
        "Secret",
        lost.impact.dependents.iter().any(|id| id.kind == "Thing"),
        "its user is a dependent",
    );
    table.end();
}

#[test]
fn a_definition_in_the_folder_says_what_is_immutable_and_what_scales() {
    let mut table = Table::default();
    let spec = json!({
        "properties": {"engine": {"x-kubernetes-validations": [{"rule": "self == oldSelf"}]}},
        "x-kubernetes-validations": [{"rule": "oldSelf.zone == self.zone"}],
    });
    let version = json!({"name": "v1", "subresources": {"scale": {"specReplicasPath": ".spec.workers"}},
        "schema": {"openAPIV3Schema": {"properties": {"spec": spec}}}});
    let definition = json!({"spec": {"group": "shop.example", "names": {"kind": "Thing"}, "versions": [version]}});
    let edit = |pointer: &str, value: Value| {
        Trial::shop()
            .tree()
            .with(object(
                "apiextensions.k8s.io/v1",
                "CustomResourceDefinition",
                "",
                definition.clone(),
            ))
            .with(custom(
                "Thing",
                "a",
                json!({"engine": "a", "zone": "a", "color": "a", "workers": 3}),
            ))
            .update("shop.example/Thing/shop/a", pointer, value)
    };
    table.says(&edit("/spec/engine", json!("b")), "O~", "makes spec.engine immutable");
    table.says(&edit("/spec/zone", json!("b")), "O~", "makes spec.zone immutable");
    table.says(&edit("/spec/workers", json!(0)), "O!", "(spec.workers: 3 to 0)");
    table.row("other field", &edit("/spec/color", json!("b")), "R?", ".");
    table.end();
}

#[test]
fn a_major_version_of_an_operators_program_is_named() {
    let spec = json!({"spec": {"cephVersion": {"image": "quay.io/ceph/ceph:v19.2.3"}}});
    let upgrade =
        Trial::shop().with(object("ceph.rook.io/v1", "CephCluster", "shop", spec)).update(
            "ceph.rook.io/CephCluster/shop/x",
            "/spec/cephVersion/image",
            json!("quay.io/ceph/ceph:v20.1.0"),
        );
    let mut table = Table::default();
    table.says(&upgrade, "R!", "(v19.2.3 to v20.1.0)");
    table.end();
}
