//! `plan --set` prunes objects that are no longer in the manifests.

use serde_json::{Value, json};

use super::kube_project::KubeProject;
use super::shop::Run;

fn map(project: &KubeProject<'_>, name: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": value},
        "metadata": {"name": name, "namespace": project.name()}})
}

fn plan(project: &KubeProject<'_>, objects: &[Value], more: &[&str]) -> Run {
    let text: String = objects.iter().map(|one| format!("---\n{one}\n")).collect();
    project.shop.write("all.yaml", text);
    let line = ["plan", "-f", "../all.yaml", "--name", "change", "--requested-by", "alice"];
    project.shop.run(&[&line[..], more].concat())
}

fn applied(project: &KubeProject<'_>, objects: &[Value], more: &[&str]) {
    plan(project, objects, more).exits(0);
    project.approve().exits(0);
    project.apply().exits(0);
    std::fs::remove_dir_all(project.shop.path("shop/plans/change")).unwrap();
}

#[test]
fn what_is_no_longer_in_a_set_is_deleted_and_nothing_else() {
    let project = KubeProject::new();
    let (admin, maps) = (project.admin(), project.namespace.path("configmaps"));
    admin.apply(&map(&project, "stranger", "1"));
    let named =
        |names: &[&str]| names.iter().map(|one| map(&project, one, "1")).collect::<Vec<_>>();
    applied(&project, &named(&["a", "b", "c"]), &["--set", "shop"]);
    applied(&project, &named(&["other"]), &["--set", "other"]);
    applied(&project, &named(&["a", "c"]), &["--set", "shop"]);
    let there = admin.read(&maps)["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| one["metadata"]["name"].as_str().unwrap().to_owned())
        .filter(|name| !name.starts_with("kube-"))
        .collect::<Vec<_>>();
    assert_eq!(there, ["a", "c", "other", "stranger"]);

    // Half an input, and an object of another set.
    plan(&project, &named(&["new"]), &["--set", "shop"])
        .exits(1)
        .says(&["2 of the 2 objects of set shop would be deleted", "`--allow-large-prune`"]);
    plan(&project, &named(&["a", "c", "other"]), &["--set", "shop"])
        .exits(1)
        .says(&["ConfigMap", "other is in set other"]);
    plan(&project, &named(&["new"]), &["--set", "shop", "--allow-large-prune"]).exits(0);
    let text = project.shop.text("shop/plans/change/plan.json");
    assert_eq!(text.matches("no longer in set shop").count(), 2);
}
