//! Existing objects created by `kubectl apply` or whose kind the plan changes, and problems that a
//! dry run cannot find.

use countersign_manifest::document::effect::PreviewState;
use serde_json::{Value, json};

use super::{Stage, state};
use crate::support::cluster::random;

#[test]
fn what_a_manifest_drops_goes_from_an_object_of_kubectl() {
    let stage = Stage::new();
    stage
        .cluster
        .admin()
        .apply_as_kubectl(&stage.configmap("flags", json!({"keep": "1", "drop": "1"})));
    let change = stage.one(json!({"apply": stage.configmap("flags", json!({"keep": "2"}))}));
    assert_eq!(state(&change), (PreviewState::Server, ""));
    assert_eq!(change.after["data"], json!({"keep": "2"}));
    let same =
        stage.one(json!({"apply": stage.configmap("flags", json!({"keep": "1", "drop": "1"}))}));
    assert_eq!(same.before, same.after);
    // What it had chosen before is in the way of the new choice, unless it goes.
    let rolling = json!({"replicas": 1, "strategy": {"rollingUpdate": {"maxSurge": 2}}});
    stage.cluster.admin().apply_as_kubectl(&stage.deployment("web", rolling));
    let recreate =
        stage.deployment("web", json!({"replicas": 1, "strategy": {"type": "Recreate"}}));
    let change = stage.one(json!({"apply": recreate}));
    assert_eq!(state(&change), (PreviewState::Server, ""));
    assert_eq!(change.after["spec"]["strategy"], json!({"type": "Recreate"}));
}

#[test]
fn fields_are_taken_over_from_kubectl_without_force_and_from_nobody_else() {
    let stage = Stage::new();
    let body = |value: &str| stage.configmap("flags", json!({"a": value}));
    stage.cluster.admin().apply_as_kubectl(&body("1"));
    let change = stage.one(json!({"apply": body("2")}));
    assert_eq!(state(&change), (PreviewState::Server, ""));
    let taken: Vec<_> =
        change.force.iter().map(|field| (field.path.as_str(), field.manager.as_str())).collect();
    assert_eq!(taken, [("/data/a", "kubectl-client-side-apply")]);
    let patch = json!({"patch": {
        "resource": {"apiVersion": "v1", "kind": "ConfigMap", "namespace": stage.name(), "name": "flags"},
        "merge": {"data": {"a": "3"}},
    }});
    assert_eq!(state(&stage.one(patch)), (PreviewState::Server, ""));
    stage.made("somebody", &body("4"));
    let change = stage.one(json!({"apply": body("2")}));
    assert_eq!(change.preview.state, PreviewState::Blocked, "{:?}", change.preview);
}

#[test]
fn rules_of_an_aggregated_role_are_left_to_their_controller() {
    let mut stage = Stage::new();
    stage.lines = "cluster-scoped = true".to_owned();
    let verbs = json!(["get", "list", "create", "patch", "escalate", "bind"]);
    let roles = json!([{"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["clusterroles"], "verbs": verbs}]);
    stage.grant(&roles);
    let name = format!("all-{}", random());
    let part = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": format!("{name}-part"), "labels": {"part-of": name}},
        "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]});
    let whole = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": name}, "rules": [],
        "aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"part-of": name}}]}});
    stage.made("countersign", &part);
    stage.made("countersign", &whole);
    let path = format!("/apis/rbac.authorization.k8s.io/v1/clusterroles/{name}");
    stage.cluster.admin().wait_for(&path, "gathered", |role| role["rules"][0].is_object());
    stage.user.client().wait_for(&path, "a right", |role| role["rules"].is_array());
    let change = stage.one(json!({"apply": whole}));
    assert_eq!(state(&change), (PreviewState::Server, ""));
    assert_eq!(change.before, change.after);
}

/// A definition whose objects have these properties.
fn definition(group: &str, properties: &Value) -> Value {
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("boats.{group}")},
        "spec": {
            "group": group, "scope": "Namespaced",
            "names": {"kind": "Boat", "plural": "boats", "singular": "boat", "listKind": "BoatList"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {
                "openAPIV3Schema": {"type": "object", "properties": {"spec": {
                    "type": "object", "properties": properties}}}}}],
        },
    })
}

#[test]
fn an_object_that_needs_a_field_of_the_same_plan_is_deferred() {
    let mut stage = Stage::new();
    stage.lines = "cluster-scoped = true".to_owned();
    let group = format!("g{}.example.org", random());
    let verbs = json!(["get", "list", "create", "patch"]);
    stage.grant(&json!([
        {"apiGroups": ["apiextensions.k8s.io"], "resources": ["customresourcedefinitions"], "verbs": verbs},
        {"apiGroups": [group], "resources": ["boats"], "verbs": verbs},
    ]));
    let old = definition(&group, &json!({"size": {"type": "integer"}}));
    stage.made("countersign", &old);
    let api = format!("{group}/v1");
    let path = stage.namespace.path_of(&api, "boats");
    stage.user.client().wait_for(&path, "served", |all| all["items"].is_array());
    let boat = |spec: Value| stage.object(&api, "Boat", "one", json!({"spec": spec}));
    stage.made("countersign", &boat(json!({"size": 1})));
    let new =
        definition(&group, &json!({"size": {"type": "integer"}, "color": {"type": "string"}}));
    let both = |definition: &Value, spec: Value| json!([{"id": "kind", "apply": definition}, {"id": "boat", "apply": boat(spec)}]);
    let observed = stage.observe(both(&new, json!({"size": 1, "color": "red"}))).unwrap();
    let change = observed.changes.iter().find(|change| change.resource.kind == "Boat").unwrap();
    assert_eq!(change.preview.state, PreviewState::Deferred, "{:?}", change.preview);
    assert_eq!(change.preview.by, observed.changes[0].resource.id().to_string());
    assert_eq!(change.before["spec"], json!({"size": 1}));
    assert_eq!(change.after["spec"], json!({"size": 1, "color": "red"}));
    // What neither definition has, and what the plan does not change, is an error as ever.
    for (definition, spec) in [
        (&new, json!({"colour": "red"})),
        (&old, json!({"color": "red"})),
        (&new, json!({"color": 1})),
    ] {
        let error = stage.observe(both(definition, spec.clone())).unwrap_err();
        let told = countersign_core::error_chain::to_line(&error);
        assert!(
            told.contains("operation boat: ") && told.contains("/spec/colo")
                || told.contains(".spec.color"),
            "{spec}: {told}"
        );
    }
}

#[test]
fn a_scale_that_an_autoscaler_undoes_and_a_choice_that_needs_a_patch_are_told() {
    let stage = Stage::new();
    stage.made("countersign", &stage.deployment("web", json!({"replicas": 2})));
    stage.made(
        "somebody",
        &stage.object(
            "autoscaling/v2",
            "HorizontalPodAutoscaler",
            "web",
            json!({
        "spec": {"minReplicas": 2, "maxReplicas": 3, "scaleTargetRef": {
            "apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}}),
        ),
    );
    let change = stage.one(json!({"apply": stage.deployment("web", json!({"replicas": 1}))}));
    let says = "HorizontalPodAutoscaler web keeps 2 to 3 replicas, and will undo a scale to 1";
    assert_eq!(change.warnings, [says]);

    let recreate =
        stage.deployment("web", json!({"replicas": 2, "strategy": {"type": "Recreate"}}));
    let told = stage.refused(json!({"apply": recreate}));
    let patch = r#"use `patch` with `merge: {"spec":{"strategy":{"rollingUpdate":null,"type":"Recreate"}}}`"#;
    assert!(told.contains(patch), "{told}");
    let patch = json!({"patch": {
        "resource": {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": stage.name(), "name": "web"},
        "merge": {"spec": {"strategy": {"rollingUpdate": null, "type": "Recreate"}}},
    }});
    assert_eq!(state(&stage.one(patch)), (PreviewState::Server, ""));
}
