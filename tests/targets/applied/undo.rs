//! An undo reverses what its plan changed, and nothing else.

use serde_json::json;

use super::{drift, edit, manifests, plan, ship, web};
use crate::cli::kube_project::KubeProject;
use crate::support::cluster::client::path;

#[test]
fn an_undo_keeps_later_changes_names_conflicts_and_blocks_no_plan() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let ship_web = |name, version, variables: &[(&str, &str)]| {
        ship(shop, name, &manifests(shop, &[web(&project, version, variables)]));
    };
    let live = || project.admin().read(&path(&web(&project, 1, &[])));
    let container = || live()["spec"]["template"]["spec"]["containers"][0].clone();
    ship_web("one", 1, &[]);
    ship_web("two", 2, &[]);
    ship_web("three", 2, &[("REGION", "north")]);
    ship(shop, "back", &["--undo", "plans/two"]);
    assert_eq!(container()["image"], "example.org/web:1");
    assert_eq!(container()["env"], json!([{"name": "REGION", "value": "north"}]));
    let managers = live()["metadata"]["managedFields"].as_array().unwrap().clone();
    let ours = managers.iter().filter(|entry| entry["manager"] == "countersign");
    assert_eq!(ours.map(|entry| &entry["operation"]).collect::<Vec<_>>(), ["Apply"]);
    drift(shop, 0);

    ship_web("four", 4, &[("REGION", "south")]);
    plan(shop, "late", &["--undo", "plans/three"])
        .exits(13)
        .says(&["env[name=REGION] was changed by plan four"]);
    let patch = json!({"spec": web(&project, 5, &[("REGION", "south")])["spec"]});
    edit(&project, "kubectl-edit", &web(&project, 5, &[]), &patch);
    plan(shop, "late", &["--undo", "plans/four"])
        .exits(13)
        .says(&[".image was changed by kubectl-edit"]);
}

#[test]
fn an_undo_deletes_no_new_object_that_somebody_has_edited_since() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let [first, second] = [1, 2].map(|version| web(&project, version, &[]));
    ship(shop, "one", &manifests(shop, std::slice::from_ref(&first)));
    edit(&project, "kubectl-edit", &first, &json!({"spec": second["spec"]}));
    plan(shop, "late", &["--undo", "plans/one"])
        .exits(13)
        .says(&[".image was changed by kubectl-edit"]);
    edit(&project, "kubectl-edit", &first, &json!({"spec": first["spec"]}));
    ship(shop, "back", &["--undo", "plans/one"]);
}
