//! Objects that are scaled by an autoscaler or served by an aggregated API server.

use serde_json::{Value, json};

use super::PlannedProject;
use crate::cli::kube_project::{KubeProject, applies};
use crate::cli::shop::Run;
use crate::support::cluster::client::MERGE;
use crate::support::cluster::egress::Egress;
use crate::support::cluster::{Cluster, cluster, random};

/// A Deployment of somebody else with three replicas and an autoscaler, and an approved plan that gives
/// it another image.
fn another_image() -> PlannedProject {
    let project = KubeProject::new();
    let mut web = project.deployment("web", "example.invalid/web:1");
    web["spec"]["replicas"] = json!(3);
    project.theirs(&web);
    project.theirs(&project.object(
        "autoscaling/v2",
        "HorizontalPodAutoscaler",
        "web",
        &json!({"spec": {"minReplicas": 2, "maxReplicas": 9, "scaleTargetRef": {
            "apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}}),
    ));
    let mut operation = applies(&project.deployment("web", "example.invalid/web:2"));
    operation["force"] = json!("allowed");
    project.approved(&json!([operation]));
    PlannedProject(project)
}

#[test]
fn an_autoscaler_that_scales_for_the_first_time_makes_no_plan_stale() {
    let project = another_image();
    let path = project.namespace.path_of("apps/v1", "deployments/web");
    let five = json!({"spec": {"replicas": 5}});
    let (status, answer) = project.admin().patch(&format!("{path}/scale"), MERGE, &five);
    assert_eq!(status, 200, "{answer}");
    project.apply().exits(0);
    let web = project.admin().read(&path);
    assert_eq!(web["spec"]["replicas"], 5);
    assert_eq!(web["spec"]["template"]["spec"]["containers"][0]["image"], "example.invalid/web:2");
}

/// An API server that does not answer: what is unknown then is only what it serves.
fn one_that_is_down_holds_up_nothing_else(project: &KubeProject<'_>) {
    let admin = project.admin();
    admin.apply(&json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "down", "namespace": "default"},
        "spec": {"ports": [{"port": 443}]},
    }));
    admin.apply(&json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": "v1.down.example.org"},
        "spec": {"group": "down.example.org", "version": "v1", "groupPriorityMinimum": 100,
            "versionPriority": 15, "insecureSkipTLSVerify": true,
            "service": {"namespace": "default", "name": "down"}},
    }));
    let lost = project.object("down.example.org/v1", "Lost", "one", &json!({}));
    let mut run = project.plan(&json!([applies(&lost)]));
    for _ in 0..60 {
        if run.stderr.contains("does not answer") {
            break;
        }
        std::thread::sleep(std::time::Duration::from_millis(500));
        run = project.plan(&json!([applies(&lost)]));
    }
    run.exits(1).says(&["the API server for down.example.org/v1 does not answer"]);
    project.plan(&json!([applies(&project.map("flags", &json!({"a": "1"})))])).exits(0);
}

/// Uninstalling a broken metrics server must not need a deletion by hand.
fn one_that_is_down_can_be_deleted(cluster: &Cluster) {
    let project = KubeProject::on(cluster);
    let everything = json!([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]);
    cluster.grant(&project.user, None, &everything);
    project.user.client().wait_for("/api/v1/secrets", "a right", |all| all["items"].is_array());
    let config = project.shop.text("shop/countersign.toml");
    project.shop.write("shop/countersign.toml", config.replace("scoped = false", "scoped = true"));
    project.approved(&json!([{"delete": {
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "name": "v1.down.example.org",
    }}]));
    project.apply().exits(0);
    let path = "/apis/apiregistration.k8s.io/v1/apiservices/v1.down.example.org";
    assert_eq!(project.admin().get(path).0, 404);
}

const GROUP: &str = "widgets.example.org";

/// Lets the API server of `cluster` pass everything about [`GROUP`] on to that of the other tests, which
/// serves it.
fn aggregated(cluster_of_its_own: &Cluster) {
    let other = cluster().admin();
    other.apply(&json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("widgets.{GROUP}")},
        "spec": {"group": GROUP, "scope": "Namespaced",
            "names": {"plural": "widgets", "singular": "widget", "kind": "Widget"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {
                "openAPIV3Schema": {"type": "object",
                    "x-kubernetes-preserve-unknown-fields": true}}}]},
    }));
    other.wait_for(&format!("/apis/{GROUP}/v1/widgets"), "served", |all| all["items"].is_array());
    // Who is passed on comes there as nobody.
    let (group, name) = ("rbac.authorization.k8s.io", format!("nobody-{}", random()));
    other.apply(&json!({
        "apiVersion": format!("{group}/v1"), "kind": "ClusterRole", "metadata": {"name": name},
        "rules": [{"apiGroups": [GROUP], "resources": ["*"], "verbs": ["*"]},
            {"nonResourceURLs": ["*"], "verbs": ["get"]}],
    }));
    other.apply(&json!({
        "apiVersion": format!("{group}/v1"), "kind": "ClusterRoleBinding",
        "metadata": {"name": name}, "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": name},
        "subjects": [{"apiGroup": group, "kind": "User", "name": "system:anonymous"}],
    }));
    let admin = cluster_of_its_own.admin();
    let port = cluster().address().port();
    admin.apply(&json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "widgets", "namespace": "default"},
        "spec": {"type": "ExternalName", "externalName": "127.0.0.1", "ports": [{"port": port}]},
    }));
    admin.apply(&json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": format!("v1.{GROUP}")},
        "spec": {"group": GROUP, "version": "v1", "groupPriorityMinimum": 1000, "versionPriority": 15,
            "insecureSkipTLSVerify": true,
            "service": {"namespace": "default", "name": "widgets", "port": port}},
    }));
    let path = format!("/apis/{GROUP}/v1/widgets");
    admin.wait_for(&path, "passed on", |all| all["items"].is_array());
}

#[test]
fn manifests_without_a_namespace_are_planned_for_the_one_that_is_asked_for() {
    let project = KubeProject::new();
    let bare = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: flags}\ndata: {a: b}\n";
    project.shop.write("bare.yaml", bare);
    let line = ["plan", "-f", "../bare.yaml", "--name", "change"];
    project.shop.run(&line).exits(1).says(&["namespace"]);
    let name = project.name().to_owned();
    project.shop.run(&[&line[..], &["-n", &name]].concat()).exits(0);
    project.approve().exits(0);
    project.apply().exits(0);
    assert_eq!(project.data("flags"), json!({"a": "b"}));
}

#[test]
fn a_quota_exceeded_by_the_whole_plan_is_reported() {
    let project = KubeProject::new();
    // A controller that has just started counts only what exists when it first sees the quota.
    let certificates = project.namespace.path("configmaps/kube-root-ca.crt");
    project.admin().wait_for(&certificates, "published", |map| map["kind"] == "ConfigMap");
    let quota = json!({"spec": {"hard": {"count/configmaps": "2", "pods": "3"}}});
    project.theirs(&project.object("v1", "ResourceQuota", "few", &quota));
    // The root certificates are one of them.
    let path = project.namespace.path("resourcequotas/few");
    project
        .admin()
        .wait_for(&path, "counted", |quota| quota["status"]["used"]["count/configmaps"] == "1");
    let [a, b] = ["a", "b"].map(|name| applies(&project.map(name, &json!({}))));
    let told = |run: Run| {
        run.stdout.split_whitespace().filter(|word| *word != ">").collect::<Vec<_>>().join(" ")
    };
    let exceeds = "exceeds ResourceQuota ";
    assert!(!told(project.plan(&json!([a])).exits(0)).contains(exceeds));
    let run = told(project.plan(&json!([a, b])).exits(0));
    assert!(run.contains("few: count/configmaps is 2, and 1 of it is used"), "{run}");
    let mut web = project.deployment("web", "example.invalid/web:1");
    web["spec"]["replicas"] = json!(4);
    let run = told(project.plan(&json!([applies(&web)])).exits(0));
    assert!(run.contains("few: pods is 3, and 0 of it is used"), "{run}");
}

#[test]
fn an_aggregated_api_server_gets_dry_runs_only_if_configured() {
    let own = Cluster::dedicated();
    let _egress = Egress::open(&own);
    aggregated(&own);
    let project = KubeProject::on(&own);
    let rules = json!([{"apiGroups": [GROUP], "resources": ["widgets"],
        "verbs": ["get", "list", "create", "patch", "delete"]}]);
    own.grant(&project.user, Some(project.name()), &rules);
    // The namespace is there, too.
    let namespace = json!({
        "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": project.name()},
    });
    cluster().admin().apply(&namespace);
    let path = project.namespace.path_of(&format!("{GROUP}/v1"), "widgets");
    project.user.client().wait_for(&path, "a right", |all| all["items"].is_array());
    let api = format!("{GROUP}/v1");
    let widget = project.object(&api, "Widget", "one", &json!({"spec": {"size": 1}}));
    one_that_is_down_holds_up_nothing_else(&project);
    let mark = own.mark();
    // The server gathers what others serve by and by, and says so meanwhile.
    let mut run = project.plan(&json!([applies(&widget)]));
    for _ in 0..60 {
        if run.code == Some(0) {
            break;
        }
        std::thread::sleep(std::time::Duration::from_millis(500));
        run = project.plan(&json!([applies(&widget)]));
    }
    let run = run.exits(0);
    for part in [
        "The target cannot preview this",
        "another API server answers for widgets.example.org (Service default/widgets)",
        "`aggregated` of the target",
    ] {
        let told =
            run.stdout.split_whitespace().filter(|word| *word != ">").collect::<Vec<_>>().join(" ");
        assert!(told.contains(part), "no {part:?} in {run:#?}");
    }
    let asked = own.audit(project.user.name(), mark);
    assert!(!asked.iter().any(|event| event.resource == "widgets"), "{asked:?}");
    project.approve().exits(16);
    project.configure(&format!("aggregated = [\"{GROUP}\"]"));
    project.plan(&json!([applies(&widget)])).exits(0);
    assert_eq!(project.admin().get(&format!("{path}/one")).0, 404, "that was a dry run");
    project.approve().exits(0);
    project.apply().exits(0);
    assert_eq!(cluster().admin().read(&format!("{path}/one"))["spec"], json!({"size": 1}));
    cluster().admin().delete(&format!("/api/v1/namespaces/{}", project.name()), &Value::Null);
    one_that_is_down_can_be_deleted(&own);
}
