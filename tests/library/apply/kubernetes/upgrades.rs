//! Changes to objects that others created, and to kinds that the same plan redefines.

use countersign_manifest::document::receipt::{Fate, Outcome};
use serde_json::{Value, json};

use super::harness::Stage;
use super::network::through;
use crate::support::cluster::random;
use crate::support::proxy::{Fault, Rule, writes};

#[test]
fn what_a_manifest_drops_is_removed_from_an_object_of_kubectl() {
    let stage = Stage::new();
    let body = |data: Value| stage.configmap("flags", data);
    stage.cluster.admin().apply_as_kubectl(&body(json!({"keep": "1", "drop": "1", "later": "1"})));
    let plan = stage.plan(json!([{"apply": body(json!({"keep": "2", "later": "1"}))}]));
    let ended = stage.apply(&plan);
    ended.must(Outcome::Applied);
    assert_eq!(stage.data("flags"), json!({"keep": "2", "later": "1"}));
    let verbs: Vec<&str> = ended.writes.iter().map(|write| write.verb.as_str()).collect();
    assert_eq!(verbs, ["patch", "patch"], "its field is handed over first");
    let plan = stage.plan(json!([{"apply": body(json!({"keep": "2"}))}]));
    stage.apply(&plan).must(Outcome::Applied);
    assert_eq!(stage.data("flags"), json!({"keep": "2"}));
}

#[test]
fn removing_fields_does_not_reset_autoscaled_values() {
    let stage = Stage::new();
    let admin = stage.cluster.admin();
    let mut web = stage.deployment("web", 3);
    web["spec"]["paused"] = json!(true);
    web["metadata"]["labels"] = json!({"drop": "1"});
    admin.apply_as_kubectl(&web);
    stage.theirs(&stage.object(
        "autoscaling/v2",
        "HorizontalPodAutoscaler",
        "web",
        json!({
        "spec": {"minReplicas": 2, "maxReplicas": 9, "scaleTargetRef": {
            "apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}}),
    ));
    web["metadata"].as_object_mut().unwrap().remove("labels");
    web["spec"].as_object_mut().unwrap().remove("replicas");
    let plan = stage.plan(json!([{"apply": web}]));
    stage.apply(&plan).must(Outcome::Applied);
    let found = admin.read(&stage.namespace.path_of("apps/v1", "deployments/web"));
    assert_eq!(
        (&found["metadata"]["labels"], &found["spec"]["replicas"]),
        (&Value::Null, &json!(3))
    );
}

#[test]
fn fields_of_kubectl_are_taken_over_as_planned() {
    let stage = Stage::new();
    stage.cluster.admin().apply_as_kubectl(&stage.configmap("flags", json!({"a": "1"})));
    let plan = stage.plan(json!([{"apply": stage.configmap("flags", json!({"a": "2"}))}]));
    let ended = stage.apply(&plan);
    ended.must(Outcome::Applied);
    assert_eq!((stage.data("flags"), ended.writes.len()), (json!({"a": "2"}), 1));
}

#[test]
fn an_aggregated_role_is_deleted_whatever_its_controller_has_gathered_since() {
    let stage = Stage::with("cluster-scoped = true");
    let verbs = json!(["get", "list", "create", "patch", "delete", "escalate", "bind"]);
    stage.cluster.grant(
        &stage.user,
        None,
        &json!([{"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["clusterroles", "clusterrolebindings", "rolebindings"],
            "verbs": verbs}]),
    );
    let name = format!("all-{}", random());
    let api = "rbac.authorization.k8s.io/v1";
    let part = |part: &str| {
        json!({"apiVersion": api, "kind": "ClusterRole",
            "metadata": {"name": format!("{name}-{part}"), "labels": {"part-of": name}},
            "rules": [{"apiGroups": [""], "resources": [part], "verbs": ["get"]}]})
    };
    let whole = json!({"apiVersion": api, "kind": "ClusterRole",
        "metadata": {"name": name}, "rules": [],
        "aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"part-of": name}}]}});
    for role in [&part("pods"), &whole] {
        stage.theirs(role);
    }
    let admin = stage.cluster.admin();
    let path = format!("/apis/{api}/clusterroles/{name}");
    stage.user.client().wait_for(&path, "a right, and a rule", |role| role["rules"][0].is_object());
    let deletion = json!({"delete": {"apiVersion": api, "kind": "ClusterRole", "name": name}});
    let plan = stage.plan(json!([deletion]));
    stage.theirs(&part("services"));
    admin.wait_for(&path, "both gathered", |role| role["rules"][1].is_object());
    stage.apply(&plan).must(Outcome::Applied);
    assert_eq!(admin.get(&path).0, 404);
}

/// A stage whose user may define boats; their group.
fn boats() -> (Stage, String) {
    let stage = Stage::with("cluster-scoped = true");
    let group = format!("g{}.example.org", random());
    let verbs = json!(["get", "list", "create", "patch", "delete"]);
    stage.cluster.grant(
        &stage.user,
        None,
        &json!([
            {"apiGroups": ["apiextensions.k8s.io"], "resources": ["customresourcedefinitions"],
                "verbs": verbs},
            {"apiGroups": [group], "resources": ["boats"], "verbs": verbs},
        ]),
    );
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    stage.user.client().wait_for(path, "a right", |all| all["items"].is_array());
    (stage, group)
}

/// A definition of boats in these versions, the last of which is stored.
fn definition(group: &str, versions: &[(&str, Value)]) -> Value {
    let version = |(at, (name, properties)): (usize, &(&str, Value))| {
        json!({"name": name, "served": true, "storage": at + 1 == versions.len(), "schema": {
            "openAPIV3Schema": {"type": "object", "properties": {"spec": {
                "type": "object", "properties": properties}}}}})
    };
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("boats.{group}")},
        "spec": {
            "group": group, "scope": "Namespaced",
            "names": {"kind": "Boat", "plural": "boats", "singular": "boat", "listKind": "BoatList"},
            "versions": versions.iter().enumerate().map(version).collect::<Value>(),
        },
    })
}

#[test]
fn a_release_upgrades_definition_and_object_by_one_plan() {
    let (stage, group) = boats();
    let boat = |version: &str, spec: Value| {
        stage.object(&format!("{group}/{version}"), "Boat", "one", json!({"spec": spec}))
    };
    let size = json!({"size": {"type": "integer"}});
    let color = json!({"size": {"type": "integer"}, "color": {"type": "string"},
        "sails": {"type": "integer", "default": 2}});
    for (versions, body, expected) in [
        (vec![("v1", size.clone())], boat("v1", json!({"size": 1})), json!({"size": 1})),
        // A field that is new, and a default that nobody could preview.
        (
            vec![("v1", color.clone())],
            boat("v1", json!({"size": 1, "color": "red"})),
            json!({"size": 1, "color": "red", "sails": 2}),
        ),
        // A version that is new.
        (
            vec![("v1", color.clone()), ("v2", color.clone())],
            boat("v2", json!({"size": 3, "color": "red"})),
            json!({"size": 3, "color": "red", "sails": 2}),
        ),
    ] {
        let plan = stage.plan(json!([{"apply": definition(&group, &versions)}, {"apply": body}]));
        let ended = stage.apply(&plan);
        ended.must(Outcome::Applied);
        assert_eq!(ended.fates(), [Fate::Written; 2]);
        let path = stage.namespace.path_of(body["apiVersion"].as_str().unwrap(), "boats/one");
        assert_eq!(stage.cluster.admin().read(&path)["spec"], expected);
    }
}

#[test]
fn a_default_that_appears_before_a_late_write_is_no_change_of_the_object() {
    let (stage, group) = boats();
    let (stage, proxy) = through(stage);
    let boat = |size: u8| {
        let spec = json!({"spec": {"size": size}});
        stage.object(&format!("{group}/v1"), "Boat", "one", spec)
    };
    let size = json!({"size": {"type": "integer"}});
    let sails = json!({"size": {"type": "integer"}, "sails": {"type": "integer", "default": 2}});
    let both = |properties, size| {
        let definition = definition(&group, &[("v1", properties)]);
        stage.plan(json!([{"apply": definition}, {"apply": boat(size)}]))
    };
    stage.apply(&both(size, 1)).must(Outcome::Applied);
    // A larger size alone is mutating, and a new field such as the default may restart pods.
    let plan = both(sails, 3);
    // The server is busy until the new definition counts.
    let busy = Rule::each(Fault::Status(429, Some(3)));
    proxy.add(
        busy.filter(|request| writes(request) && request.target().contains("/boats/")).times(1),
    );
    stage.apply(&plan).must(Outcome::Applied);
    let path = stage.namespace.path_of(&format!("{group}/v1"), "boats/one");
    assert_eq!(stage.cluster.admin().read(&path)["spec"], json!({"size": 3, "sails": 2}));
}
