//! Related objects, which determine the blast radius, change between plan and apply.

use serde_json::{Value, json};

use super::PlannedProject;
use crate::cli::kube_project::{KubeProject, applies};
use crate::support::cluster::client::{MERGE, path};
use crate::support::cluster::random;
use crate::support::proxy::{Fault, Rule, writes};

#[test]
fn a_new_ingress_to_a_service_being_deleted_is_reported() {
    let project = PlannedProject(KubeProject::new());
    let service = served(&project);
    project.approved(&json!([project.deletion("v1", "Service", "web")]));
    let ingress = leading_to_web(&project);
    project.theirs(&ingress);
    let reach = format!("it now also affects Ingress {}/web", project.name());
    project.refuses(13, &["[plan_stale]", &reach]);
    assert_eq!(project.admin().read(&path(&service))["spec"]["selector"], json!({"app": "web"}));
    // Whatever else comes and goes there is none of the plan's business.
    project.gone(&ingress);
    project.theirs(&project.map("other", &json!({"a": "1"})));
    project.apply().exits(0);
    assert_eq!(project.admin().get(&path(&service)).0, 404);
}

#[test]
fn a_volume_that_is_no_longer_retained_makes_a_deletion_stale() {
    let project = PlannedProject(KubeProject::new());
    let (volume, claim) = kept(&project);
    project.approved(&json!([project.deletion("v1", "PersistentVolumeClaim", "data")]));
    no_longer_kept(&project, &volume);
    let class = format!(
        "PersistentVolumeClaim {}/data: its class is data-loss now, and was",
        project.name()
    );
    project.refuses(13, &["[plan_stale]", &class]);
    assert_eq!(project.admin().read(&path(&claim))["metadata"]["deletionTimestamp"], Value::Null);
}

#[test]
fn an_ingress_that_comes_while_something_else_is_written_keeps_the_service() {
    let project = PlannedProject(KubeProject::new());
    let service = served(&project);
    let mut first = applies(&project.map("first", &json!({"a": "1"})));
    first["id"] = json!("first");
    let mut deletion = project.deletion("v1", "Service", "web");
    deletion["dependsOn"] = json!(["first"]);
    project.approved(&json!([first, deletion]));
    let proxy = project.cluster.proxy();
    project.through(&proxy);
    proxy.add(Rule::each(Fault::Gate).filter(writes).times(1));
    let applying = project.applying(&[]);
    proxy.wait_until_held(1);
    project.theirs(&leading_to_web(&project));
    proxy.forward_held();
    let reach = format!("it now also affects Ingress {}/web", project.name());
    applying.ended().exits(21).says(&[&reach]);
    assert_eq!(project.admin().read(&path(&service))["spec"]["selector"], json!({"app": "web"}));
}

#[test]
fn an_ingress_that_comes_right_before_the_first_write_keeps_the_service() {
    let project = PlannedProject(KubeProject::new());
    let service = served(&project);
    project.approved(&json!([project.deletion("v1", "Service", "web")]));
    let proxy = project.cluster.proxy();
    project.through(&proxy);
    let mark = project.cluster.mark();
    // The gate has observed it; now it is looked at once more, and then deleted.
    proxy.add(Rule::each(Fault::Gate).on(("GET", "/services/web")).starting_at(2).times(1));
    let applying = project.applying(&[]);
    proxy.wait_until_held(1);
    project.theirs(&leading_to_web(&project));
    proxy.forward_held();
    let reach = format!("it now also affects Ingress {}/web", project.name());
    applying.ended().exits(20).says(&[&reach]);
    assert_eq!(project.writes(mark), []);
    assert_eq!(project.admin().read(&path(&service))["spec"]["selector"], json!({"app": "web"}));
}

#[test]
fn a_volume_that_is_no_longer_kept_right_before_the_first_write_keeps_its_claim() {
    let project = PlannedProject(KubeProject::new());
    let (volume, claim) = kept(&project);
    project.approved(&json!([project.deletion("v1", "PersistentVolumeClaim", "data")]));
    let proxy = project.cluster.proxy();
    project.through(&proxy);
    let mark = project.cluster.mark();
    // The gate has observed it; now it is looked at once more, and then deleted.
    let looks = ("GET", "/persistentvolumeclaims/data");
    proxy.add(Rule::each(Fault::Gate).on(looks).starting_at(2).times(1));
    let applying = project.applying(&[]);
    proxy.wait_until_held(1);
    no_longer_kept(&project, &volume);
    proxy.forward_held();
    let class = format!("PersistentVolumeClaim {}/data", project.name());
    applying.ended().exits(20).says(&[&class, "data-loss"]);
    assert_eq!(project.writes(mark), []);
    assert_eq!(project.admin().read(&path(&claim))["metadata"]["deletionTimestamp"], Value::Null);
}

#[test]
fn a_plan_says_in_words_who_needs_what_it_deletes() {
    let project = PlannedProject(KubeProject::new());
    served(&project);
    project.theirs(&leading_to_web(&project));
    let names = ["web", "web-next", "web-old"];
    for name in &names[1..] {
        let mut deployment = project.deployment(name, "example.invalid/web:1");
        let labels = json!({"app": "web", "name": name});
        deployment["spec"]["selector"]["matchLabels"] = labels.clone();
        deployment["spec"]["template"]["metadata"]["labels"] = labels;
        project.ours(&deployment);
    }
    let deletions = names.map(|name| project.deletion("apps/v1", "Deployment", name));
    let run = project.plan(&json!(deletions)).exits(0);
    let way = format!(
        "Also affects Ingress {0}/web -> Service {0}/web -> 3 Deployments.",
        project.name()
    );
    // A sentence may be broken into lines.
    let words: Vec<&str> = run.stdout.split_whitespace().collect();
    assert!(words.join(" ").contains(&way), "{}", run.stdout);
}

/// Makes a volume that outlives its claim, and the claim `data`.
fn kept(project: &PlannedProject) -> (Value, Value) {
    let name = format!("concurrent-{}", random());
    let volume = json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
        "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
            "persistentVolumeReclaimPolicy": "Retain", "storageClassName": name,
            "hostPath": {"path": "/nowhere"},
            "claimRef": {"namespace": project.name(), "name": "data"},
        },
    });
    project.admin().apply(&volume);
    let claim = project.object(
        "v1",
        "PersistentVolumeClaim",
        "data",
        &json!({"spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": name, "volumeName": name,
            "resources": {"requests": {"storage": "1Gi"}},
        }}),
    );
    project.ours(&claim);
    project.admin().wait_for(&path(&claim), "bound", |claim| claim["status"]["phase"] == "Bound");
    (volume, claim)
}

/// From now on, the volume goes with its claim.
fn no_longer_kept(project: &PlannedProject, volume: &Value) {
    let policy = json!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}});
    assert_eq!(project.admin().patch(&path(volume), MERGE, &policy).0, 200);
}

/// Makes the Service `web`, and what it leads to.
fn served(project: &PlannedProject) -> Value {
    let spec = json!({"selector": {"app": "web"}, "ports": [{"port": 80}]});
    let service = project.object("v1", "Service", "web", &json!({"spec": spec}));
    project.ours(&service);
    project.ours(&project.deployment("web", "example.invalid/web:1"));
    service
}

/// An Ingress that leads to the Service `web`.
fn leading_to_web(project: &PlannedProject) -> Value {
    project.object(
        "networking.k8s.io/v1",
        "Ingress",
        "web",
        &json!({"spec": {
            "defaultBackend": {"service": {"name": "web", "port": {"number": 80}}},
        }}),
    )
}
