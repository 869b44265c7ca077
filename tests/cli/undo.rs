//! `plan --undo` restores file contents and object fields.

use countersign_core::document::exit_code::Code;
use serde_json::json;

use super::kube_project::{KubeProject, applies};
use crate::support::project::{MANY, Project};

#[test]
fn an_undone_plan_leaves_every_file_as_it_was() {
    let project = Project::new();
    let files = |project: &Project| {
        let mut all = project.snapshot();
        all.retain(|name, _| name.starts_with("shop/manifests/"));
        all
    };
    let before = files(&project);
    let project = project.with_plan(MANY);
    project.run(&["plan", "--undo", "plans/change"]).assert_message(
        Code::NotApplyable,
        "there is nothing to undo: the plan is waiting for approvals",
    );
    let project = project.with_approvals();
    project.apply().assert_code(Code::Ok);
    assert_ne!(files(&project), before);
    project.edit("manifests/shop/flags.yaml", "the new checkout", "a note");
    let undo = ["plan", "--undo", "plans/change", "--requested-by", "erin"];
    project.run(&undo).assert_message(Code::PlanStale, "shop/flags.yaml");
    project.edit("manifests/shop/flags.yaml", "a note", "the new checkout");
    project.run_ok(&undo);
    let digest = countersign_core::document::ids::Digest::of(
        &std::fs::read(project.file("plans/undo-change/plan.json")).unwrap(),
    );
    for person in ["alice", "bob"] {
        let key = format!("../keys/{person}");
        let all = "--acknowledge=data-loss,outage";
        project.run_ok(&[
            "approve",
            "plans/undo-change",
            "--key",
            &key,
            "--digest",
            &digest.to_string(),
            all,
        ]);
    }
    project.run_ok(&["apply", "plans/undo-change", "--trusted", "."]);
    assert_eq!(files(&project), before);
}

#[test]
fn former_texts_are_put_into_the_work_tree_for_a_request() {
    let project = Project::new().with_plan(MANY).with_approvals();
    let before = std::fs::read_to_string(project.file("manifests/shop/flags.yaml")).unwrap();
    project.apply().assert_code(Code::Ok);
    project.run_ok(&["plan", "--undo", "plans/change", "--edit"]);
    let now = std::fs::read_to_string(project.file("manifests/shop/flags.yaml")).unwrap();
    assert_eq!(now, before);
    assert!(project.file("manifests/shop/old.yaml").exists());
    assert!(!project.file("manifests/shop/configmap-fresh.yaml").exists());
}

#[test]
fn an_undone_plan_leaves_objects_as_they_were() {
    let project = KubeProject::new();
    let (admin, maps) = (project.admin(), project.namespace.path("configmaps"));
    let map = |name: &str, data: serde_json::Value| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "data": data,
            "metadata": {"name": name, "namespace": project.name()}})
    };
    project
        .plan(&json!([
            applies(&map("kept", json!({"a": "1", "b": "1"}))),
            applies(&map("old", json!({"a": "1"})))
        ]))
        .exits(0);
    project.approve().exits(0);
    project.apply().exits(0);
    std::fs::remove_dir_all(project.shop.path("shop/plans/change")).unwrap();
    let resource = |name: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": project.name(), "name": name});
    project.plan(&json!([
        {"patch": {"resource": resource("kept"), "merge": {"data": {"a": "2", "b": null, "c": "2"}}}},
        {"delete": resource("old")},
        applies(&map("new", json!({"a": "1"}))),
    ])).exits(0);
    project.approve().exits(0);
    let applied = project.apply().exits(0).stdout;
    assert!(applied.contains("/old  deleted") && applied.contains("/new  written"), "{applied}");
    let undo = ["plan", "--undo", "plans/change", "--requested-by", "alice", "--edit"];
    let planned = project.shop.run(&undo).exits(0).stdout;
    assert!(planned.contains("No file was edited"), "{planned}");
    let digest = project.shop.digest("undo-change");
    let line =
        ["approve", "plans/undo-change", "--digest", &digest, "--acknowledge=data-loss,outage"];
    project.shop.run(&line).exits(0);
    project.shop.run(&["apply", "plans/undo-change", "--trusted", "."]).exits(0);
    let data = |name: &str| admin.read(&format!("{maps}/{name}"))["data"].clone();
    assert_eq!(data("kept"), json!({"a": "1", "b": "1"}));
    assert_eq!(data("old"), json!({"a": "1"}));
    assert_eq!(admin.get(&format!("{maps}/new")).0, 404);
}
