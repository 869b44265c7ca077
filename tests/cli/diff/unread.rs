//! A file that nothing could read is never called unchanged, and fails every `--fail-on`.

use serde_json::json;

use super::super::shop::Shop;
use super::{CLAIM, assert_prints, commit, committed, run_git, web};

const VALUES: &str = "environments/prod.libsonnet";

fn with_unread_file() -> Shop {
    let shop = committed();
    shop.write(&format!("shop/{VALUES}"), "{store: true}\n");
    shop.write("shop/docs/old.png", "picture");
    commit(&shop, "Add what another tool renders");
    shop
}

#[track_caller]
fn assert_not_understood(shop: &Shop) {
    let run = shop.run(&["diff"]).exits(0);
    assert_prints(&run, &[&format!("Not understood: {VALUES}")]);
    assert!(!run.stdout.contains("No object changes"), "{}", run.stdout);
    for threshold in ["data-loss", "deny"] {
        shop.run(&["diff", "--fail-on", threshold]).exits(1).says(&["not understood"]);
    }
    let report = shop.run(&["diff", "-o", "json"]).exits(0).json();
    assert_eq!(report["paths"][VALUES], "not-understood");
    assert_eq!(report["errors"], json!([]));
    let review = report["reviews"].as_array().unwrap().last().unwrap();
    assert_eq!(review["changes"][0]["flags"], json!(["effect-unknown"]), "{review:#}");
}

#[test]
fn an_edited_or_deleted_file_of_another_tool_is_not_understood() {
    let shop = with_unread_file();
    shop.write(&format!("shop/{VALUES}"), "{store: false}\n");
    assert_not_understood(&shop);
    std::fs::remove_file(shop.path(&format!("shop/{VALUES}"))).unwrap();
    assert_not_understood(&shop);
}

#[test]
fn so_it_is_in_a_project() {
    let shop = with_unread_file();
    shop.run(&["init"]).exits(0);
    commit(&shop, "Countersign");
    shop.write(&format!("shop/{VALUES}"), "{store: false}\n");
    assert_not_understood(&shop);
}

#[test]
fn so_it_is_beside_the_commits_of_a_branch() {
    let shop = with_unread_file();
    run_git(&shop, &["switch", "--quiet", "--create", "more"]);
    shop.write("shop/k8s/web.yaml", web(5, "1.0"));
    commit(&shop, "More");
    shop.write(&format!("shop/{VALUES}"), "{store: false}\n");
    assert_not_understood(&shop);
    assert_prints(&shop.run(&["diff"]), &["replicas"]);
}

#[test]
fn an_encrypted_manifest_is_not_understood_and_one_that_stops_parsing_is_broken() {
    let shop = committed();
    shop.write("shop/k8s/secret.yaml", b"\0GITCRYPT\0\xff");
    let report = shop.run(&["diff", "-o", "json"]).exits(0).json();
    assert_eq!(report["paths"], json!({"k8s/secret.yaml": "not-understood"}));
    assert_eq!((&report["class"], &report["errors"]), (&json!(null), &json!([])));
    shop.run(&["diff", "--fail-on", "data-loss"]).exits(1);

    shop.write("shop/k8s/web.yaml", web(2, "1.0").replace("replicas: 2", "replicas: [2"));
    let report = shop.run(&["diff", "-o", "json"]).exits(1).json();
    assert_eq!(report["paths"]["k8s/web.yaml"], "broken");
}

#[test]
fn a_cloudformation_template_that_cannot_be_compared_is_not_understood() {
    let shop = committed();
    shop.write("shop/template.yaml", "Resources: {Inner: {Type: 'AWS::CloudFormation::Stack'}}\n");
    shop.run(&["diff", "--fail-on", "data-loss"]).exits(1).prints("Not understood: template.yaml");
}

#[test]
fn a_root_module_of_another_environment_is_left_out() {
    let shop = committed();
    let module = |name: &str| format!("resource \"terraform_data\" \"{name}\" {{}}\n");
    shop.write("shop/staging/main.tf", module("a"));
    shop.write("shop/prod/main.tf", module("a"));
    commit(&shop, "Modules");
    shop.write("shop/staging/main.tf", module("b"));
    shop.run(&["diff", "--env", "staging", "--fail-on", "deny"]).exits(1);
    shop.run(&["diff", "--env", "prod", "--fail-on", "deny"]).exits(0);
}

#[test]
fn what_init_would_list_as_not_deployed_passes() {
    let shop = with_unread_file();
    shop.write("shop/README.md", "The shop\n");
    shop.write("shop/app/main.go", "package main\n");
    std::fs::remove_file(shop.path("shop/docs/old.png")).unwrap();
    let run = shop.run(&["diff", "--fail-on", "additive,deny"]).exits(0);
    assert_prints(&run, &["No object changes"]);
}

#[test]
fn an_overlay_that_cannot_be_built_fails_every_threshold() {
    let shop = committed();
    let overlay = |files: &str| format!("resources: [{files}, 'https://127.0.0.1:1/base.yaml']\n");
    shop.write("shop/k8s/kustomization.yaml", overlay("web.yaml, claim.yaml"));
    commit(&shop, "Use a remote base");
    shop.write("shop/k8s/web.yaml", web(3, "1.0"));
    shop.run(&["diff", "--fail-on", "data-loss"]).exits(1);
}

#[test]
fn a_second_definition_of_a_changed_object_is_named() {
    let shop = committed();
    shop.write("shop/k8s/web.yaml", web(3, "1.0"));
    assert!(!shop.run(&["diff"]).exits(0).stdout.contains("also defined"));
    shop.write("shop/k8s/copy.yaml", web(3, "1.0"));
    commit(&shop, "Copy");
    shop.write("shop/k8s/web.yaml", web(4, "1.0"));
    assert_prints(&shop.run(&["diff"]).exits(0), &["is also defined in copy.yaml"]);
}

#[test]
fn a_file_that_moves_to_another_folder_is_no_deletion_unless_it_leaves_its_environment() {
    for (folder, is_lost) in [("storage", false), ("staging", true)] {
        let shop = committed();
        std::fs::remove_file(shop.path("shop/k8s/claim.yaml")).unwrap();
        shop.write(&format!("shop/{folder}/claim.yaml"), CLAIM);
        let run = shop.run(&["diff", "--fail-on", "data-loss"]).exits(if is_lost { 2 } else { 1 });
        assert_eq!(run.stdout.contains("DATA-LOSS"), is_lost, "{run:#?}");
        assert_eq!(run.stdout.contains("Moved: k8s/claim.yaml"), !is_lost, "{run:#?}");
    }
}

#[test]
fn values_among_plain_manifests_are_text() {
    let shop = committed();
    shop.write("shop/k8s/values.yaml", "size: small\n");
    commit(&shop, "Add values");
    std::fs::remove_file(shop.path("shop/k8s/values.yaml")).unwrap();
    let run = shop.run(&["diff", "--fail-on", "data-loss,deny"]).exits(1).prints("-size: small");
    assert!(!run.stdout.contains("Manifest"), "{run:#?}");
}

#[test]
fn a_workflow_beside_plain_manifests_is_not_deployed() {
    let shop = committed();
    run_git(&shop, &["mv", "k8s/web.yaml", "k8s/claim.yaml", "."]);
    commit(&shop, "Move to the root");
    shop.write("shop/.github/workflows/lint.yaml", "on: push\n");
    shop.write("shop/renovate.json", "{}\n");
    shop.run(&["diff", "--fail-on", "data-loss"]).exits(0);
}

#[test]
fn a_manifest_that_gets_encrypted_as_a_whole_is_no_deletion() {
    let shop = committed();
    let hidden = "ENC[AES256_GCM,data:YQ==,iv:aXY=,tag:dGFn,type:str]";
    shop.write("shop/k8s/claim.yaml", format!("apiVersion: {hidden}\nkind: {hidden}\n"));
    shop.run(&["diff", "--fail-on", "data-loss"]).exits(1).prints("Not understood: k8s/claim.yaml");
}

#[test]
fn a_manifest_in_another_encoding_is_named_with_its_line() {
    let shop = committed();
    shop.write("shop/manifests/claim.yaml", CLAIM);
    commit(&shop, "Add a claim");
    shop.write("shop/manifests/claim.yaml", [b"\n# caf\xe9\n", CLAIM.as_bytes()].concat());
    assert_prints(&shop.run(&["diff"]).exits(0), &["claim.yaml:2 is not UTF-8"]);
    shop.run(&["diff", "--fail-on", "data-loss"]).exits(1);
}

#[test]
fn a_repaired_manifest_and_an_example_are_shown_as_text() {
    let shop = committed();
    let valid = web(2, "1.0");
    shop.write("shop/k8s/web.yaml", valid.replace("  replicas", " replicas"));
    shop.write("shop/k8s/claim.example.yaml", CLAIM.replace("uploads", "yours"));
    commit(&shop, "Break it");
    shop.write("shop/k8s/web.yaml", &valid);
    run_git(&shop, &["rm", "--quiet", "k8s/claim.example.yaml"]);

    let run = shop.run(&["diff", "--fail-on", "data-loss"]).exits(1);
    assert_prints(&run, &["no valid YAML before the change", "it is an example", "+ replicas: 2"]);
    assert!(!run.stdout.contains("DATA-LOSS") && !run.stdout.contains("to add"), "{}", run.stdout);
}

#[test]
fn a_change_of_the_mode_says_why_it_is_not_understood() {
    let shop = committed();
    run_git(&shop, &["update-index", "--chmod=+x", "k8s/web.yaml"]);
    run_git(&shop, &["commit", "--quiet", "--message", "Make it run"]);
    let run = shop.run(&["diff", "HEAD"]).exits(0);
    assert_prints(&run, &["k8s/web.yaml becomes executable"]);

    shop.write("shop/k8s/new.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: new}}\n");
    run_git(&shop, &["add", "--chmod=+x", "k8s/new.yaml"]);
    run_git(&shop, &["commit", "--quiet", "--message", "Add another"]);
    let run = shop.run(&["diff", "HEAD"]).exits(0);
    assert_prints(&run, &["k8s/new.yaml is a new executable file"]);
}

#[test]
fn neither_a_repair_nor_a_name_with_example_hides_a_danger() {
    let shop = committed();
    shop.write("shop/k8s/web.yaml", web(2, "1.0") + " x: [\n");
    shop.write("shop/k8s/shop.example.com.yaml", CLAIM.replace("uploads", "media"));
    commit(&shop, "Break it");
    let on_host = web(2, "1.0").replace("spec: {containers", "spec: {hostPID: true, containers");
    shop.write("shop/k8s/web.yaml", on_host);
    run_git(&shop, &["rm", "--quiet", "k8s/shop.example.com.yaml"]);
    run_git(&shop, &["mv", "k8s/claim.yaml", "k8s/claim.example.yaml"]);

    let run = shop.run(&["diff"]).exits(0);
    let loss = "DATA-LOSS: deletes PersistentVolumeClaim shop/media";
    assert_prints(&run, &[loss, "DENIED by policy host", "its objects count as new"]);
    assert!(!run.stdout.contains("shop/uploads"), "{}", run.stdout);
}
