//! The record decides what is in a set, and a label does not.

use serde_json::{Value, json};

use super::{edit, manifests, ship};
use crate::cli::kube_project::KubeProject;

fn ship_set(project: &KubeProject<'_>, name: &str, members: &[&str]) {
    let maps: Vec<_> = members.iter().map(|one| project.map(one, &json!({"a": name}))).collect();
    let file = manifests(&project.shop, &maps);
    ship(&project.shop, name, &[&file[..], &["--set", "shop", "--allow-large-prune"]].concat());
}

fn labelled(project: &KubeProject<'_>, name: &str) -> Value {
    let mut map = project.map(name, &json!({"a": "by hand"}));
    map["metadata"]["labels"] = json!({"countersign/set": "shop"});
    map
}

fn remove_label(project: &KubeProject<'_>, name: &str) {
    edit(
        project,
        "kubectl-label",
        &labelled(project, name),
        &json!({"metadata": {"labels": null}}),
    );
}

#[test]
fn a_label_neither_adds_nor_removes_a_member() {
    let project = KubeProject::new();
    ship_set(&project, "first", &["stays", "unlabelled", "replaced"]);
    project.theirs(&labelled(&project, "copy"));
    remove_label(&project, "unlabelled");
    project.gone(&labelled(&project, "replaced"));
    project.theirs(&labelled(&project, "replaced"));
    ship_set(&project, "second", &["stays"]);
    let exists = ["copy", "replaced", "unlabelled"].map(|name| !project.data(name).is_null());
    assert_eq!(exists, [true, true, false]);
}

#[test]
fn a_set_without_a_record_adopts_what_receipts_name_and_still_has_the_label() {
    for keeps_plans in [true, false] {
        let project = KubeProject::new();
        let shop = &project.shop;
        // What earlier versions left: labelled objects and receipts.
        let all = ["stays", "dropped", "unlabelled"].map(|name| labelled(&project, name));
        ship(shop, "first", &manifests(shop, &all));
        std::fs::remove_dir_all(shop.path(&shop.ledger()).join("applied")).unwrap();
        if !keeps_plans {
            std::fs::remove_dir_all(shop.path("shop/plans")).unwrap();
        }
        project.theirs(&labelled(&project, "copy"));
        remove_label(&project, "unlabelled");
        ship_set(&project, "second", &["stays"]);
        let exists = ["copy", "unlabelled", "dropped"].map(|name| !project.data(name).is_null());
        assert_eq!(exists, [true, true, false], "{keeps_plans}");
    }
}
