//! A cluster whose manifests are built: it gets the objects that were signed.

use serde_json::json;

use crate::cli::kube_project::KubeProject;
use crate::support::git::git;
use crate::support::programs::kubectl;

#[test]
fn a_cluster_gets_what_the_overlay_builds() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let path = std::env::var("PATH").unwrap();
    shop.exports("PATH", &format!("{}:{path}", kubectl().display()));
    project.configure("source = \"overlay\"\nrender = \"kustomize\"\n");
    let map = |size: &str| project.map("settings", &json!({"size": size})).to_string();
    shop.write("shop/base/settings.yaml", map("small"));
    shop.write("shop/base/kustomization.yaml", "resources: [settings.yaml]\n");
    shop.write("shop/overlay/kustomization.yaml", "resources: [../base]\nnamePrefix: prod-\n");
    let folder = shop.path("shop");
    git(&folder, &["init", "--quiet"]);
    git(&folder, &["add", "--all"]);
    git(&folder, &["commit", "--quiet", "--message", "All of it"]);
    shop.write("shop/base/settings.yaml", map("large"));
    let plan = ["plan", "--trusted", ".", "--name", "change", "--requested-by", "alice"];
    shop.run(&plan).exits(0);
    project.approve().exits(0);
    // What is signed is sent, whatever the files say by then.
    shop.write("shop/base/settings.yaml", map("huge"));
    project.apply().exits(0);
    assert_eq!(project.data("prod-settings"), json!({"size": "large"}));
}
