//! Compares the table of defaults with what a real API server fills in.

use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object::is_cluster_scoped;
use countersign_manifest::{Limits, read};
use countersign_risk::objects::defaults::spell_like;
use serde_json::{Value, json};

use crate::support::cluster::{client, cluster};

/// Blocks that mean something by being there. They get their defaults only where an example has them.
const CHOICES: [&str; 7] = [
    "configMap",
    "downwardAPI",
    "hostPath",
    "persistentVolumeClaim",
    "projected",
    "secret",
    "valueFrom",
];

fn write_out(defaults: &Value, value: &mut Value) {
    if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| write_out(&defaults[0], item));
    }
    let (Some(defaults), Some(members)) = (defaults.as_object(), value.as_object_mut()) else {
        return;
    };
    for (name, default) in defaults {
        if !members.contains_key(name) && !CHOICES.contains(&name.as_str()) {
            let written = if default.is_array() { json!([]) } else { default.clone() };
            members.insert(name.clone(), written);
        }
        if let Some(member) = members.get_mut(name) {
            write_out(default, member);
        }
    }
}

fn pod(restart_policy: Option<&str>) -> Value {
    let probe = json!({"httpGet": {"port": 80}});
    let field = json!({"fieldPath": "metadata.name"});
    let mut pod = json!({
        "metadata": {"labels": {"app": "x"}},
        "spec": {
            "containers": [{
                "name": "main",
                "image": "web:1",
                "env": [{"name": "A"}, {"name": "B", "valueFrom": {"fieldRef": field}}],
                "ports": [{"containerPort": 80}],
                "volumeMounts": [{"name": "a", "mountPath": "/a"}],
                "livenessProbe": probe, "readinessProbe": probe, "startupProbe": probe,
            }],
            "volumes": [
                {"name": "a", "configMap": {"name": "x"}},
                {"name": "b", "downwardAPI": {}},
                {"name": "c", "hostPath": {"path": "/c"}},
                {"name": "d", "persistentVolumeClaim": {"claimName": "x"}},
                {"name": "e", "projected": {"sources": []}},
                {"name": "f", "secret": {"secretName": "x"}},
            ],
        },
    });
    if let Some(policy) = restart_policy {
        pod["spec"]["restartPolicy"] = json!(policy);
    }
    pod
}

/// An object without defaults for each kind of the table. The template of a workload stands for a Pod.
fn examples() -> Vec<(&'static str, &'static str, Value)> {
    let workload = json!({"selector": {"matchLabels": {"app": "x"}}, "template": pod(None)});
    let claim =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}});
    let mut set = workload.clone();
    set["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": claim}]);
    let volume = json!({"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1"}, "hostPath": {"path": "/a"}});
    let job = json!({"template": pod(Some("Never"))});
    let cron_job = json!({"schedule": "@daily", "jobTemplate": {"spec": job}});
    let binding = json!({"roleRef": {"kind": "ClusterRole", "name": "view"}});
    let spec = |spec: &Value| json!({"spec": spec});
    vec![
        ("v1", "PersistentVolumeClaim", spec(&claim)),
        ("v1", "PersistentVolume", spec(&volume)),
        ("v1", "Secret", json!({})),
        (
            "v1",
            "Service",
            spec(&json!({"clusterIP": "None", "selector": {"app": "x"}, "ports": [{"port": 80}]})),
        ),
        ("apps/v1", "Deployment", spec(&workload)),
        ("apps/v1", "DaemonSet", spec(&workload)),
        ("apps/v1", "StatefulSet", spec(&set)),
        ("batch/v1", "Job", spec(&job)),
        ("batch/v1", "CronJob", spec(&cron_job)),
        ("rbac.authorization.k8s.io/v1", "RoleBinding", binding.clone()),
        ("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", binding),
        ("scheduling.k8s.io/v1", "PriorityClass", json!({"value": 1})),
        ("storage.k8s.io/v1", "StorageClass", json!({"provisioner": "a.example/x"})),
        ("storage.k8s.io/v1", "CSIDriver", spec(&json!({}))),
    ]
}

/// What the server would store, without the parts that differ for each request.
fn stored(object: &Value) -> Value {
    let path = client::path(object);
    let collection = path.rsplit_once('/').unwrap().0;
    let (status, mut stored) = cluster().admin().post(&format!("{collection}?dryRun=All"), object);
    assert_eq!(status, 201, "{stored}");
    for generated in ["/metadata", "/status", "/spec/selector", "/spec/template/metadata/labels"] {
        stored.pointer_mut(generated).map(Value::take);
    }
    stored
}

#[test]
fn the_server_stores_the_same_whether_or_not_the_defaults_are_written_out() {
    let text = include_str!("../../../crates/risk/src/objects/defaults.yaml");
    let table = read::documents(text, &Limits::default()).unwrap().remove(0).value;
    let namespace = cluster().namespace("defaults");
    for (version, kind, mut bare) in examples() {
        bare["apiVersion"] = json!(version);
        bare["kind"] = json!(kind);
        bare["metadata"] = json!({"name": "x"});
        let resource = ResourceRef::from_object(&bare).unwrap();
        if is_cluster_scoped(resource.group(), kind) == Some(false) {
            bare["metadata"]["namespace"] = json!(namespace.name());
        }
        let mut written = bare.clone();
        write_out(&table[format!("{}/{kind}", resource.group())], &mut written);
        if let Some(container) = written.pointer_mut("/spec/template/spec/containers/0") {
            container["imagePullPolicy"] = json!("IfNotPresent");
        }
        assert_eq!(stored(&written), stored(&bare), "{kind}");
        assert_eq!(spell_like(&resource, &bare, &written).as_ref(), Some(&bare), "{kind}");
        assert_eq!(spell_like(&resource, &written, &bare), Some(written), "{kind}");
    }
}
