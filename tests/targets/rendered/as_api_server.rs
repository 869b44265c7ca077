//! A real API server and `diff` get the same edits, and must agree on which of them will not apply.
//! The edits are generated: every field of some typical objects is broken or changed in every way.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::diff::without_project;
use crate::support::cluster::Cluster;
use crate::support::cluster::client::{APPLY, Client, MERGE, path};

/// A plan records up to 100 errors, and one edit can have several.
const EDITS_PER_RUN: usize = 25;

/// One edit of one object.
struct Edit {
    name: String,
    before: Value,
    after: Value,
}

fn pod() -> Value {
    json!({
        "metadata": {"labels": {"app": "web"}},
        "spec": {"containers": [{"name": "web", "image": "web:1"}]},
    })
}

fn deployment() -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"labels": {"tier": "front"}, "annotations": {"note": "any"}},
        "spec": {
            "replicas": 2,
            "selector": {"matchLabels": {"app": "web"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {
                    "restartPolicy": "Always",
                    "nodeSelector": {"disk": "ssd"},
                    "volumes": [{"name": "cache", "emptyDir": {}}],
                    "containers": [{
                        "name": "web", "image": "web:1", "imagePullPolicy": "Always",
                        "ports": [{"name": "http", "containerPort": 80}],
                        "volumeMounts": [{"name": "cache", "mountPath": "/cache"}],
                        "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "2Gi"}},
                        "livenessProbe": {"httpGet": {"port": 80}, "successThreshold": 1},
                    }],
                },
            },
        },
    })
}

fn built_in_objects() -> Vec<Value> {
    let mut once = pod();
    once["spec"]["restartPolicy"] = json!("Never");
    let claim =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}});
    let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
    vec![
        deployment(),
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {
            "serviceName": "web", "selector": {"matchLabels": {"app": "web"}}, "template": pod(),
        }}),
        json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"template": once}}),
        json!({"apiVersion": "batch/v1", "kind": "CronJob", "spec": {
            "schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": once}},
        }}),
        json!({"apiVersion": "v1", "kind": "Service", "spec": {
            "selector": {"app": "web"},
            "ports": [{"name": "http", "port": 80, "targetPort": "http"}, {"name": "tls", "port": 443}],
        }}),
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "spec": {"rules": [{
            "host": "shop.example",
            "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]},
        }]}}),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"mode": "fast"}}),
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": claim}),
        json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "minReplicas": 2, "maxReplicas": 4,
        }}),
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"},
            "subjects": [{"kind": "ServiceAccount", "name": "web"}],
        }),
    ]
}

/// Objects before and after an edit that the server takes only in some states.
fn conditionally_immutable_objects() -> [(Value, Value); 6] {
    let volume = |name: &str, label: &str| {
        let term =
            json!({"matchExpressions": [{"key": label, "operator": "In", "values": ["north"]}]});
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "local": {"path": "/data"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        }})
    };
    let secret = |is_immutable: bool, value: &str| {
        let metadata = json!({"name": format!("is-{is_immutable}"), "namespace": "shop"});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "immutable": is_immutable, "data": {"word": value}})
    };
    let in_clear = |value: &str| {
        let mut object = secret(true, value);
        object["stringData"] = object.as_object_mut().unwrap().remove("data").unwrap();
        object
    };
    let zone = "topology.kubernetes.io/zone";
    [
        (volume("a", "rack"), volume("a", zone)),
        (volume("b", "failure-domain.beta.kubernetes.io/zone"), volume("b", zone)),
        (secret(true, "b25l"), secret(true, "dHdv")),
        (in_clear("one"), secret(true, "b25l")),
        (in_clear("one"), secret(true, "dHdv")),
        (secret(false, "b25l"), secret(false, "dHdv")),
    ]
}

fn definition(group: &str) -> Value {
    let spec = json!({"type": "object", "required": ["percent", "mode"], "properties": {
        "percent": {"type": "integer", "minimum": 1, "maximum": 100},
        "mode": {"type": "string", "enum": ["once", "always"], "default": "once"},
        "code": {"type": "string", "pattern": "^[a-z]+$"},
        "limit": {"x-kubernetes-int-or-string": true},
        "extra": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
        "shops": {
            "type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"],
            "items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}}},
        },
    }});
    let schema = json!({"type": "object", "properties": {"spec": spec}});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("coupons.{group}")},
        "spec": {
            "group": group, "scope": "Namespaced", "names": {"kind": "Coupon", "plural": "coupons"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    })
}

/// Each way to change a value, at any depth, with its description.
fn variants(value: &Value) -> Vec<(String, Value)> {
    let mut found = Vec::new();
    let others = match value {
        Value::String(text) => vec![json!("other"), json!("Not Valid!"), json!([text])],
        Value::Number(_) => vec![json!(-1), json!(3), json!(70_000), json!(true)],
        _ => vec![json!(true)],
    };
    found.extend(others.into_iter().map(|other| (format!(" = {other}"), other)));
    if value.as_str().is_some_and(|text| text.ends_with("Gi")) {
        found.extend(["1Mi", "9Gi"].map(|size| (format!(" = {size}"), json!(size))));
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        let mut without = value.clone();
        without.as_object_mut().unwrap().remove(name);
        let mut misspelled = without.clone();
        misspelled[format!("{name}x")] = member.clone();
        found.extend([
            (format!("/{name} removed"), without),
            (format!("/{name} misspelled"), misspelled),
        ]);
        for (how, variant) in variants(member) {
            let mut changed = value.clone();
            changed[name] = variant;
            found.push((format!("/{name}{how}"), changed));
        }
    }
    if let Some(items @ [first, ..]) = value.as_array().map(Vec::as_slice) {
        found.push(("/0 twice".to_owned(), [items, &items[..1]].concat().into()));
        for (how, variant) in variants(first) {
            let mut changed = value.clone();
            changed[0] = variant;
            found.push((format!("/0{how}"), changed));
        }
    }
    found
}

/// The edits of an object that leave its identity alone.
fn edits_of(object: &Value) -> Vec<Edit> {
    let identity = |object: &Value| {
        ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"]
            .map(|at| object.pointer(at).cloned())
    };
    let variants =
        variants(object).into_iter().filter(|(_, after)| identity(after) == identity(object));
    let edit = |(how, after)| Edit {
        name: format!("{} {how}", object["kind"]),
        before: object.clone(),
        after,
    };
    variants.map(edit).collect()
}

/// Creates the object. A claim can grow only once it is bound, and if its class allows that.
fn create(admin: &Client, object: &mut Value, class: &str) {
    if object["kind"] != "PersistentVolumeClaim" {
        admin.apply(object);
        return;
    }
    admin.apply(&json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": class}, "provisioner": "shop.example/disk", "allowVolumeExpansion": true}));
    object["spec"]["storageClassName"] = json!(class);
    admin.apply(object);
    let bound = json!({"status": {"phase": "Bound", "capacity": {"storage": "2Gi"}}});
    let (status, answer) = admin.patch(&format!("{}/status", path(object)), MERGE, &bound);
    assert_eq!(status, 200, "{answer}");
}

/// The server's message if it refuses the object.
fn server_refusal(admin: &Client, object: &Value) -> Option<String> {
    let dry_run = format!("{}?fieldManager=setup&force=true&dryRun=All", path(object));
    let (status, answer) = admin.patch(&dry_run, APPLY, object);
    (status >= 300).then(|| answer["message"].to_string())
}

/// For each edit, the first message of `diff` about it.
fn own_refusals(edits: &[Edit], definition: &Value) -> Vec<Option<String>> {
    let team = without_project(&[("k8s/definition.json", &definition.to_string())]);
    let write = |batch: &[Edit], side: fn(&Edit) -> &Value| {
        let documents = batch.iter().enumerate().map(|(number, edit)| {
            let mut object = side(edit).clone();
            object["metadata"]["name"] = json!(format!("edit-{number}"));
            format!("---\n{object}\n")
        });
        team.write("k8s/objects.yaml", &documents.collect::<String>());
    };
    let mut refusals = Vec::new();
    for batch in edits.chunks(EDITS_PER_RUN) {
        write(batch, |edit| &edit.before);
        team.ok("save");
        write(batch, |edit| &edit.after);
        let diff = team.json("cs diff");
        let mut by_name = BTreeMap::new();
        let errors = diff["reviews"][0]["willNotApply"].as_array().unwrap();
        assert!(errors.len() < 100, "some errors may be left out");
        for error in errors {
            let name = error["subject"].as_str().unwrap().rsplit(['/', ' ']).next().unwrap();
            by_name.entry(name.to_owned()).or_insert(error["message"].to_string());
        }
        refusals.extend((0..batch.len()).map(|number| by_name.remove(&format!("edit-{number}"))));
    }
    refusals
}

#[test]
fn the_api_server_refuses_exactly_the_edits_that_will_not_apply() {
    // No controller runs there, so nothing changes the objects in between.
    let cluster = Cluster::dedicated();
    let (admin, group) = (cluster.admin(), "shop.example");
    admin.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}));
    let definition = definition(group);
    admin.apply(&definition);
    admin.wait_for(&path(&definition), "the definition to be served", |live| {
        live["status"]["conditions"].to_string().contains("InitialNamesAccepted")
    });
    let coupon = json!({"apiVersion": format!("{group}/v1"), "kind": "Coupon", "spec": {
        "percent": 5, "mode": "once", "code": "sale", "limit": 3, "extra": {"any": 1, "more": 2}, "shops": [{"name": "eu"}],
    }});

    let mut edits = Vec::new();
    for mut object in built_in_objects().into_iter().chain([coupon]) {
        object["metadata"]["name"] = json!("web");
        object["metadata"]["namespace"] = json!("shop");
        create(&admin, &mut object, "growing");
        edits.extend(edits_of(&object));
    }

    for (before, after) in conditionally_immutable_objects() {
        admin.apply(&before);
        edits.push(Edit { name: after.to_string(), before, after });
    }

    let (mut refused, mut disagreements) = (0, Vec::new());
    for (edit, own) in edits.iter().zip(own_refusals(&edits, &definition)) {
        let server = server_refusal(&admin, &edit.after);
        refused += usize::from(server.is_some());
        if server.is_some() != own.is_some() {
            disagreements.push(format!("{}\n  server: {server:?}\n  diff: {own:?}", edit.name));
        }
    }
    assert!(
        disagreements.is_empty(),
        "{} of {}:\n{}",
        disagreements.len(),
        edits.len(),
        disagreements.join("\n")
    );
    assert!(refused > 300 && edits.len() - refused > 80, "{refused} of {}", edits.len());
}

#[test]
fn a_role_that_joins_edit_is_an_escalation_for_what_the_real_edit_role_lacks() {
    let role = |name: &str, labels: Value, rules: Value| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": name, "labels": labels}, "rules": rules})
    };
    let cluster = crate::support::cluster::cluster();
    let edit = cluster.admin().read(&path(&role("system:aggregate-to-edit", json!({}), json!([]))));
    let takeovers = [
        ("", "secrets", "list"),
        ("", "pods", "create"),
        ("", "pods/exec", "create"),
        ("", "pods/attach", "get"),
        ("", "pods/ephemeralcontainers", "patch"),
        ("", "replicationcontrollers", "update"),
        ("", "serviceaccounts", "impersonate"),
        ("", "serviceaccounts/token", "create"),
        ("", "users", "impersonate"),
        ("", "nodes/proxy", "get"),
        ("", "persistentvolumes", "create"),
        ("apps", "daemonsets", "patch"),
        ("batch", "cronjobs", "create"),
        ("rbac.authorization.k8s.io", "clusterroles", "escalate"),
    ];
    let roles = |labels: Value| -> String {
        let documents = takeovers.iter().enumerate().map(|(number, (group, resource, verb))| {
            let rules = json!([{"apiGroups": [group], "resources": [resource], "verbs": [verb]}]);
            format!("---\n{}\n", role(&format!("role-{number}"), labels.clone(), rules))
        });
        documents.collect()
    };
    let team = without_project(&[("k8s/roles.yaml", &roles(json!({})))]);
    team.write(
        "k8s/roles.yaml",
        &roles(json!({"rbac.authorization.k8s.io/aggregate-to-edit": "true"})),
    );
    let diff = team.json("cs diff");
    for (number, (group, resource, verb)) in takeovers.into_iter().enumerate() {
        let has = |rule: &Value, field: &str, word: &str| {
            rule[field].as_array().unwrap().contains(&json!(word))
        };
        let is_held = edit["rules"].as_array().unwrap().iter().any(|rule| {
            has(rule, "apiGroups", group)
                && has(rule, "resources", resource)
                && has(rule, "verbs", verb)
        });
        let id = format!("rbac.authorization.k8s.io/ClusterRole//role-{number}");
        let mut changes = diff["reviews"][0]["changes"].as_array().unwrap().iter();
        let change = changes.find(|change| change["id"] == id).unwrap();
        assert!(has(change, "flags", "privilege"), "{change}");
        assert_eq!(has(change, "flags", "escalation"), !is_held, "{verb} {resource}");
    }
}
