//! Plans from a cluster's `source` take the options of a Proposal.

use serde_json::json;

use super::helm::map;
use super::{approve, commit, document, plan, ship};
use crate::cli::kube_project::KubeProject;
use crate::support::git::git;

#[test]
fn annotations_and_flags_set_the_options_of_operations() {
    let project = KubeProject::new();
    let shop = &project.shop;
    project.configure("source = \"cluster\"\n");
    commit(shop);
    project.theirs(&project.map("a", &json!({"size": "theirs"})));
    let options = "countersign/force: allowed, countersign/replace: allowed, countersign/wait: '70', \
        countersign/reason: ours, countersign/depends-on: ConfigMap/b";
    shop.write("shop/cluster/a.yaml", map("a", options, "size: ours"));
    shop.write("shop/cluster/b.yaml", map("b", "countersign/propagation: Foreground", ""));
    ship(shop, "first", &["--wait", "90", "--reason", "more room"]);
    assert_eq!(project.data("a"), json!({"size": "ours"}));
    let proposal = &document(shop, "first")["proposal"];
    let (a, b) = (&proposal["operations"][0], &proposal["operations"][1]);
    assert_eq!(proposal["intent"]["request"], "more room");
    assert_eq!([&a["force"], &a["replace"], &a["reason"]], ["allowed", "allowed", "ours"]);
    assert_eq!(a["dependsOn"], json!([b["id"]]));
    assert_eq!([&a["wait"]["timeoutSeconds"], &b["wait"]["timeoutSeconds"]], [70, 90]);
    assert_eq!(b["force"], "refused");
    commit(shop);

    std::fs::remove_file(shop.path("shop/cluster/b.yaml")).unwrap();
    plan(shop, "second", &[]).exits(0);
    let deletion = &document(shop, "second")["proposal"]["operations"][0];
    assert_eq!(deletion["body"]["propagation"], "Foreground");
    shop.write("shop/cluster/a.yaml", map("a", "countersign/force: 'yes'", ""));
    plan(shop, "third", &[]).exits(1).says(&["countersign/force must be `allowed` or `refused`"]);
}

#[test]
fn a_request_is_covered_by_the_plan_with_its_objects_and_no_other() {
    let project = KubeProject::new();
    let (shop, folder) = (&project.shop, project.shop.path("shop"));
    project.configure("source = \"cluster\"\n");
    commit(shop);
    git(&folder, &["worktree", "add", "-q", "--detach", "../trusted"]);
    git(&folder, &["switch", "-qc", "first"]);
    shop.write("shop/cluster/a.yaml", map("a", "", "size: small"));
    plan(shop, "first", &["--base", "main"]).exits(0);
    approve(shop, "first");
    commit(shop);
    let verify = || shop.run(&["verify", "--request", "--trusted", "../trusted"]);
    verify().exits(0);
    shop.write("shop/cluster/a.yaml", map("a", "", "size: large"));
    commit(shop);
    verify().exits(13).says(&["it differs from plan first"]);
}
