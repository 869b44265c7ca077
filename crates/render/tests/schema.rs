//! Validates built-in kinds before approval, as the API server would.

use std::path::Path;

use countersign_manifest::{Limits, object, read};
use countersign_render::schema::{introduced, mismatches};
use serde_json::{Value, json};

fn deployment() -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "shop", "creationTimestamp": null},
        "spec": {
            "replicas": 2,
            "selector": {"matchLabels": {"app": "web"}},
            "strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": "25%"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{
                    "name": "web", "image": "web:1", "ports": [{"containerPort": 80}],
                    "env": [{"name": "A", "value": "b"}],
                    "resources": {"limits": {"cpu": 1, "memory": "512Mi"}, "requests": {"cpu": "0.5", "memory": 1.5e9}},
                    "readinessProbe": {"httpGet": {"port": "http", "path": "/"}},
                }]},
            },
        },
        "status": {"anything": 1},
    })
}

/// The mismatches of an object, each in one line.
fn said(object: &Value) -> Vec<String> {
    let line = |one: &countersign_render::schema::Mismatch| {
        format!("{}: {} ({})", one.pointer, one.message, one.hint)
    };
    mismatches(object).iter().map(line).collect()
}

#[test]
fn schema_errors_are_reported_with_a_hint() {
    assert_eq!(said(&deployment()), [""; 0]);
    let container = "/spec/template/spec/containers/0";
    for (at, value, wanted) in [
        (
            "/spec/replicas",
            json!("5"),
            "/spec/replicas: must be a whole number, but is the string \"5\" (write 5 without quotes)",
        ),
        (
            "/spec/replicas",
            json!(1.5),
            "/spec/replicas: must be a whole number, but is 1.5 (see `kubectl explain deployment.spec.replicas`)",
        ),
        ("/spec/replicas", json!(3_000_000_000_u64), "/spec/replicas: 3000000000 is too large"),
        ("/spec/replica", json!(5), "/spec/replica: unknown field (did you mean `replicas`?)"),
        (
            "/spec/image",
            json!("web:2"),
            "/spec/image: unknown field (did you mean /spec/template/spec/containers/0/image?)",
        ),
        (
            "/spec/template/spec/replicas",
            json!(3),
            "/spec/template/spec/replicas: unknown field (did you mean /spec/replicas?)",
        ),
        (
            "/spec/selector",
            json!(null),
            "/spec/selector: missing required field (see `kubectl explain deployment.spec.selector`)",
        ),
        (
            &format!("{container}/ports/0/containerPort"),
            json!("80"),
            "/spec/template/spec/containers/0/ports/0/containerPort: must be a whole number, but is the string \"80\" (write 80 without quotes)",
        ),
        (
            &format!("{container}/readinessProbe/httpGet/port"),
            json!("8080"),
            "/spec/template/spec/containers/0/readinessProbe/httpGet/port: must be a number, a name or a percentage, but is the string \"8080\" (write 8080 without quotes)",
        ),
        (
            &format!("{container}/env/0/value"),
            json!(true),
            "/spec/template/spec/containers/0/env/0/value: must be a string, but is true (quote it)",
        ),
        (
            &format!("{container}/env"),
            json!({"A": "b"}),
            "/spec/template/spec/containers/0/env: must be a list, but is a map (begin each item with `- `)",
        ),
        (
            &format!("{container}/imagePullPolicy"),
            json!("always"),
            "/spec/template/spec/containers/0/imagePullPolicy: the string \"always\" is not an allowed value (did you mean `Always`?)",
        ),
        (
            &format!("{container}/resources/limits/memory"),
            json!("512MB"),
            "/spec/template/spec/containers/0/resources/limits/memory: the string \"512MB\" is not a valid quantity (write a number with a Kubernetes unit: `500m`, `512Mi`, `2G`)",
        ),
        (
            "/metadata/labels",
            json!({"a": 1}),
            "/metadata/labels/a: must be a string, but is 1 (quote it: \"1\")",
        ),
        ("/specs", json!({}), "/specs: unknown field (did you mean `spec`?)"),
    ] {
        let mut object = deployment();
        let (parent, name) = at.rsplit_once('/').unwrap();
        object.pointer_mut(parent).unwrap()[name] = value;
        let said = said(&object);
        assert_eq!(said.len(), 1, "{said:#?}");
        assert!(said[0].starts_with(wanted), "{}\n{wanted}", said[0]);
    }
    let config = |data: Value| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": data});
    assert_eq!(said(&config(json!({"a": "1"}))), [""; 0]);
    assert_eq!(said(&config(json!({"a": 1, "b": false}))).len(), 2);
}

#[test]
fn what_others_fill_in_and_what_is_not_known_is_not_checked() {
    let mut object = deployment();
    object["spec"]["replicas"] = json!("${REPLICAS:=3}");
    assert_eq!(said(&object), [""; 0]);
    for other in [
        json!({"apiVersion": "apps/v9", "kind": "Deployment", "spec": 1}),
        json!({"apiVersion": "example.org/v1", "kind": "Deployment", "spec": 1}),
        json!({"apiVersion": "v1", "kind": "Secret", "data": {"a": "ENC[AES256_GCM,data:x]"}, "sops": {"version": "3"}}),
        json!({"kind": 1}),
        json!(null),
    ] {
        assert_eq!(said(&other), [""; 0], "{other}");
    }
}

#[test]
fn what_was_wrong_before_is_not_the_fault_of_a_change() {
    let mut before = deployment();
    before["spec"]["template"]["spec"]["containers"][0]["ports"][0]["containerPort"] = json!("80");
    let mut after = before.clone();
    after["spec"]["replicas"] = json!(3);
    let first = after["spec"]["template"]["spec"]["containers"][0].clone();
    after["spec"]["template"]["spec"]["containers"] =
        json!([{"name": "proxy", "image": "p:1"}, first]);
    assert_eq!(introduced(&before, &after), []);
    // Another value, or the same fault once more, is one that the change brings.
    after["spec"]["template"]["spec"]["containers"][0]["ports"] = json!([{"containerPort": "80"}]);
    assert_eq!(introduced(&before, &after).len(), 1);
    assert_eq!(introduced(&Value::Null, &before).len(), 1);
}

#[test]
fn every_fixture_matches_its_schema() {
    let mut folders = vec![Path::new(crate::REPOSITORY).join("fixtures")];
    let mut objects = 0;
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            if path.is_dir() {
                if name != "attacks" {
                    folders.push(path);
                }
            } else if object::is_manifest_name(&name) {
                let text = std::fs::read_to_string(&path).unwrap();
                for document in read::documents(&text, &Limits::default()).unwrap_or_default() {
                    let found = said(&document.value);
                    assert_eq!(found, [""; 0], "{}", path.display());
                    objects += 1;
                }
            }
        }
    }
    assert!(objects > 20, "{objects}");
}
