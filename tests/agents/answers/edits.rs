//! What happens around the plan of an answer: its edits, its name and its intent.

use std::process::Command;

use serde_json::{Value, json};

use super::{document, plan, project, run_git, take_changes};
use crate::agents::ask::configure;
use crate::agents::ask::server::Server;
use crate::cli::shop::Shop;
use crate::support::programs;
use crate::support::trust::run;

const MORE: &str = "```diff\n--- a/overlays/prod/kustomization.yaml\n+++ b/overlays/prod/kustomization.yaml\n@@ -1 +1 @@\n-    count: 3\n+    count: 5\n```\n";

fn approve(shop: &Shop, name: &str) {
    shop.run(&["approve", &format!("plans/{name}"), "--digest", &shop.digest(name)]).exits(0);
}

#[test]
fn the_plan_of_a_private_copy_is_that_of_the_pull_request() {
    let shop = project("overlays");
    run_git(&shop, "worktree add -q --detach ../trusted");
    run_git(&shop, "checkout -q -b more");
    plan(&shop, MORE, &["--name", "more"]).exits(0).says(&["git apply plans/more/edits.patch"]);
    approve(&shop, "more");
    run_git(&shop, "apply plans/more/edits.patch");
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m more");
    let verify = ["verify", "--request", "--trusted", "../trusted"];
    shop.run(&verify).exits(0);

    // The patch is a convenience: what counts is what the files build.
    let path = "shop/overlays/prod/kustomization.yaml";
    shop.write(path, shop.text(path).replace("count: 5", "count: 6"));
    run_git(&shop, "commit -q -a -m other");
    assert_ne!(shop.run(&verify).code, Some(0));
}

#[test]
fn edits_reach_the_work_tree_only_if_asked() {
    let shop = project("overlays");
    plan(&shop, MORE, &["--edit"]).exits(0);
    assert!(shop.text("shop/overlays/prod/kustomization.yaml").contains("count: 5"));
    assert_eq!(take_changes(&shop), ["prod Deployment/web /spec/replicas = 5"]);
}

#[test]
fn the_edit_of_a_plain_folder_is_written_by_apply() {
    let shop = project("folder");
    let answer = "```diff\n-  region: west\n+  region: east # moved\n```\n";
    plan(&shop, answer, &["--name", "east"]).exits(0);
    approve(&shop, "east");
    shop.run(&["apply", "plans/east", "--trusted", "."]).exits(0);
    assert!(shop.text("shop/manifests/flags.yaml").ends_with("  region: east # moved\n"));
}

#[test]
fn edits_follow_no_link_and_reach_no_ignored_file() {
    let shop = project("overlays");
    shop.write("outside/a.yaml", "a: 1\n");
    std::os::unix::fs::symlink("../../outside", shop.path("shop/base/linked")).unwrap();
    shop.write("shop/.gitignore", "local.yaml\n");
    shop.write("shop/base/local.yaml", "a: 1\n");
    for path in ["base/linked/a.yaml", "base/linked/new.yaml", "base/local.yaml"] {
        for old in ["-a: 1\n", ""] {
            let answer = format!("--- a/{path}\n+++ b/{path}\n@@ -1 +1 @@\n{old}+a: 2\n");
            plan(&shop, &answer, &["--edit"])
                .exits(1)
                .says(&["is ignored by Git, or is not a plain file"]);
        }
    }
    assert_eq!(shop.names("outside"), ["a.yaml"]);
    assert_eq!([shop.text("outside/a.yaml"), shop.text("shop/base/local.yaml")], ["a: 1\n"; 2]);
}

#[test]
fn a_model_never_replaces_an_approved_plan_and_the_question_is_the_intent() {
    let proposal = |replicas: u32| {
        let resource = json!({"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "shop", "name": "web"});
        let patch = json!({"resource": resource, "merge": {"spec": {"replicas": replicas}}});
        let intent = json!({"request": "invented"});
        let whole = json!({"apiVersion": "countersign/v1", "kind": "Proposal", "name": "web", "intent": intent, "operations": [{"patch": patch}]});
        format!("```json\n{whole}\n```\n")
    };
    let (shop, first, second) = (project("folder"), proposal(4), proposal(5));
    let server = Server::answering([first.as_str(), &second]);
    configure(&shop, &server.url(), "chat", r#"send = ["objects", "changes"]"#);
    shop.run(&["ask", "--plan", "four, please", "--trusted", "."]).exits(0);
    let digest = shop.digest("web");
    shop.run(&["approve", "plans/web", "--digest", &digest, "--trusted", "."]).exits(0);
    let approved = shop.digest("web");
    shop.run(&["ask", "--plan", "five, please", "--trusted", "."]).exits(0);
    plan(&shop, &proposal(6), &["--trusted", "."]).exits(0);
    assert_eq!((shop.digest("web"), shop.names("shop/plans/web/approvals").len()), (approved, 1));
    assert_eq!(document(&shop, "web")["proposal"]["intent"]["request"], "four, please");
    assert_eq!(shop.names("shop/plans"), ["web", "web-2"]);
}

#[test]
fn a_model_sees_the_files_of_an_overlay_and_answers_with_a_diff() {
    let (shop, server) = (project("overlays"), Server::answering([MORE]));
    configure(&shop, &server.url(), "chat", r#"send = ["objects", "changes", "files"]"#);
    shop.run(&["ask", "--plan", "--target", "prod", "five replicas of web", "--trusted", "."])
        .exits(0);
    assert!(server.requests()[0].to_string().contains("overlays/prod/kustomization.yaml"));
    let [name] = shop.names("shop/plans").try_into().unwrap();
    assert_eq!(document(&shop, &name)["proposal"]["intent"]["request"], "five replicas of web");
    assert_eq!(take_changes(&shop), ["prod Deployment/web /spec/replicas = 5"]);
}

#[test]
fn values_are_set_as_helm_sets_them() {
    let shop = project("chart");
    shop.write("shop/more.yaml", "settings: {region: east, deep: {a: 1}}\n");
    let flags = [
        "-f=more.yaml",
        r"--set=settings.a=1,settings.b=true,settings.c=007,settings.d=1.5,settings.e\.f=x\,y",
        "--set=settings.hosts[1]=c,settings.list={x,2},settings.items[0].name=n,settings.deep.b=",
        "--set-string=settings.g=1",
        r#"--set-json=settings.h={"i":[1,null]},settings.a=2"#,
    ];
    let quoted: Vec<String> = flags.iter().map(|flag| format!("'{flag}'")).collect();
    let command =
        format!("helm upgrade web ./chart -n shop -f values-prod.yaml {}", quoted.join(" "));
    plan(&shop, &command, &["--name", "set"]).exits(0);
    let mut helm = Command::new(programs::helm().join("helm"));
    helm.args(["template", "web", "./chart", "-f", "values-prod.yaml"]).args(flags);
    let rendered = run(helm.current_dir(shop.path("shop")).env("HOME", shop.path("alice")));
    let theirs = rendered.lines().find_map(|line| line.strip_prefix("  all: ")).unwrap();
    let ours = &document(&shop, "set")["effect"]["changes"][0]["after"]["data"]["all"];
    assert_eq!(*ours, serde_json::from_str::<Value>(theirs).unwrap());
}

#[test]
fn tests_of_a_chart_with_random_names_are_left_out_but_no_other_hook() {
    let shop = project("chart");
    let hook = |name: &str, events: &str| {
        let metadata = format!("{{name: '{name}', annotations: {{helm.sh/hook: '{events}'}}}}");
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {metadata}\ndata: {{a: '{{{{ .Values.replicaCount }}}}'}}\n"
        )
    };
    shop.write("shop/chart/templates/test.yaml", hook("t-{{ randAlpha 9 | lower }}", "test"));
    shop.write("shop/chart/templates/both.yaml", hook("both", "pre-upgrade,test"));
    let command = "helm upgrade web ./chart --set replicaCount=5";
    let changes = ["web ConfigMap/both /data/a = \"5\"", "web Deployment/web /spec/replicas = 5"];
    plan(&shop, command, &[]).exits(0);
    assert_eq!(take_changes(&shop), changes);
    let config = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", config.replace("helm = {", "helm = {skip-tests = true, "));
    plan(&shop, command, &["--trusted", "."]).exits(0);
    assert_eq!(take_changes(&shop), changes);
}

#[test]
fn images_are_set_as_kustomize_sets_them() {
    let shop = project("overlays");
    let path = "shop/overlays/prod/kustomization.yaml";
    let old = "images:\n  - {name: z, newName: mirror/z, newTag: '1'}\n  - {name: w, newName: mirror/w}\n";
    shop.write(path, shop.text(path) + old);
    run_git(&shop, "commit -q -a -m images");
    let images = ["registry.example/web:1.5", "z=*:2", "w:3", "a=host:5000/a", "b=c:1@sha256:0f"];
    let command = format!("cd overlays/prod\nkustomize edit set image '{}'", images.join("' '"));
    plan(&shop, &command, &["--edit"]).exits(0);
    let read = || countersign_snippets::edit::yaml::parse(&shop.text(path)).unwrap();
    let ours = read();
    run_git(&shop, "checkout -q .");
    let mut kustomize = Command::new(programs::kubectl().join("kustomize"));
    run(kustomize
        .args(["edit", "set", "image"])
        .args(images)
        .current_dir(shop.path("shop/overlays/prod")));
    assert_eq!(ours, read());
}

#[test]
fn edit_writes_what_commands_change_in_a_folder() {
    let shop = project("folder");
    let answer = "```sh\nkubectl -n shop scale deploy web --replicas 5\nkubectl -n shop delete svc web\n```\n";
    plan(&shop, answer, &["--edit"]).exits(0);
    let file = shop.text("shop/manifests/web.yaml");
    assert!(file.contains("replicas: 5") && !file.contains("kind: Service"), "{file}");
    assert_eq!(
        take_changes(&shop),
        ["shop Deployment/web /spec/replicas = 5", "shop Service/web deleted"]
    );
}
