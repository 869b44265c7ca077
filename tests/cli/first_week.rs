//! What a newcomer reads on the way from a first look to a merged pull request, word for word.

use std::process::Command;

use insta::assert_snapshot;

use super::shop::Shop;

const WEB: &str = "shop/manifests/shop/web.yaml";
const CHECK: [&str; 4] = ["verify", "--request", "--trusted", "../trusted"];

const AGENT: &str = "\
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: agent, namespace: kube-system}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent, namespace: kube-system}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec:
      hostNetwork: true
      containers: [{name: main, image: 'registry.example/agent:1'}]
";

/// Runs a script in the project, without the user's configuration of Git.
fn sh(shop: &Shop, script: &str) {
    let mut command = Command::new("sh");
    command.args(["-ec", script]).current_dir(shop.path("shop")).env_clear();
    command.env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", shop.path("alice"));
    let output = command.output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

fn commit(shop: &Shop) {
    sh(shop, "git add -A; git commit -qm change");
}

/// A repository of manifests, without a project.
fn repository() -> Shop {
    let shop = Shop::bare();
    sh(&shop, "git init -qb main; git config user.name alice; git config user.email a@example.com");
    commit(&shop);
    shop
}

/// A project on the branch `change`, with the protected branch checked out beside it.
fn on_a_branch() -> Shop {
    let shop = repository();
    shop.run(&["init"]).exits(0);
    commit(&shop);
    sh(&shop, "git worktree add -q --detach ../trusted; git switch -qc change");
    shop.forget();
    shop
}

fn scale(shop: &Shop, from: u32, to: u32) {
    let text = shop.text(WEB).replace(&format!("replicas: {from}"), &format!("replicas: {to}"));
    shop.write(WEB, text);
}

#[test]
fn a_first_look_and_the_set_up() {
    let shop = repository();
    shop.run(&["diff"]).exits(0);
    scale(&shop, 3, 0);
    shop.run(&["diff", "--fail-on", "outage"]).exits(2);
    shop.run(&["diff", "manifests/shop/web.yaml"]).exits(1);
    shop.run(&["init"]).exits(0);
    commit(&shop);
    sh(&shop, "git clone -q --bare . ../origin; git remote add origin ../origin; git fetch -q");
    shop.run(&["doctor"]).exits(1);
    assert_snapshot!(shop.told());
}

#[test]
fn a_pull_request_from_its_edit_to_its_check() {
    let shop = on_a_branch();
    scale(&shop, 3, 5);
    commit(&shop);
    shop.run(&CHECK).exits(11);
    shop.run(&["plan"]).exits(0);
    shop.run(&["plan", "--base", "main"]).exits(0);
    commit(&shop);
    shop.run(&CHECK).exits(11);
    shop.run(&["approve"]).exits(1);
    shop.run(&["approve", "--digest", &shop.digest("change")]).exits(0);
    commit(&shop);
    shop.run(&CHECK).exits(0);
    scale(&shop, 5, 6);
    shop.write("shop/deploy.sh", "true\n");
    commit(&shop);
    shop.run(&CHECK).exits(13);
    shop.run(&["status"]).exits(0);
    assert_snapshot!(shop.told());
}

#[test]
fn a_denied_plan_and_its_acceptance() {
    let shop = on_a_branch();
    shop.write("shop/manifests/shop/agent.yaml", AGENT);
    sh(&shop, "git rm -q manifests/shop/db.yaml");
    shop.run(&["plan"]).exits(0);
    shop.forget();
    shop.run(&["policy", "check", "plans/change"]).exits(10);
    shop.run(&["status"]).exits(0).prints("plans/change: denied, but approvers can accept it");
    assert_snapshot!(shop.told());
}

#[test]
fn common_slips_work_or_name_the_right_command() {
    let shop = on_a_branch();
    shop.run(&["plan", "manifests/shop/web.yaml"])
        .exits(64)
        .says(&["`countersign plan -f manifests/shop/web.yaml`"]);
    shop.write("shop/policies/README.md", "# Our policies\n");
    shop.run(&["policy", "test"]).exits(0);

    // A shell passes `<(command)` as such a path.
    let scaled = shop.text(WEB).replace("replicas: 3", "replicas: 5");
    shop.fed(&["plan", "-f", "/dev/fd/0", "--name", "piped"], scaled.as_bytes())
        .exits(0)
        .prints("replicas  3 -> 5");

    shop.run(&["status", "piped"]).exits(0).prints("plans/piped: waiting for approvals");
    shop.run(&["-C", "manifests", "review", "piped"]).exits(0).prints("replicas  3 -> 5");
    shop.run(&["review", "other"]).exits(1).says(&["`countersign status` lists them"]);
    let approved =
        shop.run(&["-q", "approve", "piped", "--digest", &shop.digest("piped")]).exits(0);
    assert!(!approved.stdout.contains("Next"), "{approved:?}");
    assert_eq!(shop.names("shop/plans/piped/approvals").len(), 1);
}
