//! What builds on the record of what was applied: Helm releases, sets, undo and drift.

mod admission;
mod charts;
mod drift;
mod helm;
mod helm_clients;
mod large_numbers;
mod model;
mod record;
mod sets;
mod source;
mod undo;
mod ways_on;

use serde_json::{Value, json};

use crate::cli::kube_project::KubeProject;
use crate::cli::shop::{Run, Shop};
use crate::support::cluster::client::{MERGE, path};
use crate::support::git::git;

/// Plans under this name.
fn plan(shop: &Shop, name: &str, more: &[&str]) -> Run {
    shop.run(&[&["plan", "--trusted", ".", "--name", name], more].concat())
}

#[track_caller]
fn approve(shop: &Shop, name: &str) {
    let (place, digest) = (format!("plans/{name}"), shop.digest(name));
    let all = "--acknowledge=data-loss,outage";
    shop.run(&["-q", "approve", &place, "--digest", &digest, all]).exits(0);
}

fn apply(shop: &Shop, name: &str, more: &[&str]) -> Run {
    shop.run(&[&["apply", &format!("plans/{name}"), "--trusted", "."], more].concat())
}

/// Plans, approves and applies. Returns what `plan` printed.
#[track_caller]
fn ship(shop: &Shop, name: &str, more: &[&str]) -> Run {
    let planned = plan(shop, name, more).exits(0);
    approve(shop, name);
    apply(shop, name, &[]).exits(0);
    planned
}

/// Writes the objects to a file, and returns the arguments that name it.
fn manifests(shop: &Shop, objects: &[Value]) -> [&'static str; 2] {
    shop.write("all.yaml", objects.iter().map(|one| format!("---\n{one}\n")).collect::<String>());
    ["-f", "../all.yaml"]
}

fn document(shop: &Shop, name: &str) -> Value {
    let stored = shop.text(&format!("shop/plans/{name}/plan.json"));
    countersign_plan::read_unverified(stored.as_bytes()).unwrap()
}

fn commit(shop: &Shop) {
    for line in [&["init", "-q"][..], &["add", "--all"], &["commit", "-qm", "Next"]] {
        git(&shop.path("shop"), line);
    }
}

/// Changes an object as the field manager `by`.
#[track_caller]
fn edit(project: &KubeProject<'_>, by: &str, object: &Value, patch: &Value) {
    let (status, answer) =
        project.admin().patch(&format!("{}?fieldManager={by}", path(object)), MERGE, patch);
    assert_eq!(status, 200, "{answer}");
}

/// The report of the only target.
#[track_caller]
pub(crate) fn drift(shop: &Shop, code: i32) -> Value {
    shop.run(&["drift", "--trusted", ".", "-o", "json"]).exits(code).json()["targets"][0].clone()
}

/// Each difference in a report: the last part of the item's name, then the field or what happened.
pub(crate) fn differences(report: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for item in report["items"].as_array().unwrap() {
        let name = item["name"].as_str().unwrap().rsplit(['/', ' ']).next().unwrap();
        let fields = item["fields"].as_array().unwrap();
        let parts = fields.iter().map(|field| &field["path"]);
        let parts = parts.chain((item["change"] != "changed").then_some(&item["change"]));
        found.extend(parts.map(|part| format!("{name} {}", part.as_str().unwrap())));
    }
    found.sort();
    found
}

/// Approves and applies the plan that `drift --plan` writes.
#[track_caller]
pub(crate) fn restore(shop: &Shop) {
    let report = shop.run(&["drift", "--trusted", ".", "--plan", "-o", "json"]).exits(2).json();
    let place = report["targets"][0]["plans"][0].as_str().unwrap_or_else(|| panic!("{report}"));
    let name = place.strip_prefix("plans/").unwrap();
    approve(shop, name);
    apply(shop, name, &[]).exits(0);
}

/// A Deployment that starts no pod, with these variables.
fn web(project: &KubeProject<'_>, version: u8, variables: &[(&str, &str)]) -> Value {
    let mut web = project.deployment("web", &format!("example.org/web:{version}"));
    web["spec"]["replicas"] = json!(0);
    if !variables.is_empty() {
        let all = variables.iter().map(|(name, value)| json!({"name": name, "value": value}));
        web["spec"]["template"]["spec"]["containers"][0]["env"] = all.collect();
    }
    web
}
