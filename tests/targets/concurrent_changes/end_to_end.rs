//! The happy path, and interruptions of it.

use serde_json::{Value, json};

use crate::cli::kube_project::{KubeProject, applies, proposal};
use crate::support::proxy::{Fault, Rule, writes};

#[test]
fn what_was_approved_is_written_once_and_no_more() {
    let project = KubeProject::new();
    project.ours(&project.map("flags", &json!({"beta": "off"})));
    project.ours(&project.map("old", &json!({"a": "1"})));
    let operations = json!([
        applies(&project.map("flags", &json!({"beta": "on"}))),
        applies(&project.map("new", &json!({"x": "1"}))),
        project.deletion("v1", "ConfigMap", "old"),
    ]);
    let mark = project.cluster.mark();
    project.approved(&operations);
    assert_eq!(project.writes(mark), [], "planning and approving");
    project.apply().exits(0);
    let mut written: Vec<_> = project
        .writes(mark)
        .into_iter()
        .map(|event| (event.name, event.verb, event.code))
        .collect();
    written.sort();
    let event = |name: &str, verb: &str, code| (name.to_owned(), verb.to_owned(), code);
    let wanted =
        [event("flags", "patch", 200), event("new", "patch", 201), event("old", "delete", 200)];
    assert_eq!(written, wanted);
    let found = ["flags", "new", "old"].map(|name| project.data(name));
    assert_eq!(found, [json!({"beta": "on"}), json!({"x": "1"}), Value::Null]);
    // Once.
    let mark = project.cluster.mark();
    project.apply().exits(12).says(&["already used"]);
    let mut again = operations;
    again.as_array_mut().unwrap().pop();
    let plan = project.plan(&again).exits(0);
    assert!(plan.stdout.contains("No change"), "{plan:#?}");
    assert_eq!(project.writes(mark), []);
}

#[test]
fn an_interrupt_between_writes_leaves_a_receipt_and_can_be_resumed() {
    let project = KubeProject::new();
    let operation = |name: &str, after: &[&str]| {
        let mut operation = applies(&project.map(name, &json!({"a": "1"})));
        operation["id"] = json!(name);
        operation["dependsOn"] = json!(after);
        operation
    };
    project.approved(&json!([
        operation("one", &[]),
        operation("two", &["one"]),
        operation("three", &["two"]),
    ]));
    let proxy = project.cluster.proxy();
    project.through(&proxy);
    proxy.add(Rule::each(Fault::Gate).filter(writes).starting_at(2).times(1));
    let mark = project.cluster.mark();
    let applying = project.applying(&[]);
    proxy.wait_until_held(1);
    applying.interrupt();
    proxy.forward_held();
    applying.ended().exits(21).says(&["the target HAS changed", "interrupted", "--resume"]);
    assert_eq!(project.writes(mark).len(), 2, "what was under way is waited for");
    assert_eq!(project.receipts().len(), 1);
    project.apply_with(&["--resume"]).exits(0);
    let found = ["one", "two", "three"].map(|name| project.data(name));
    assert_eq!(found, [json!({"a": "1"}), json!({"a": "1"}), json!({"a": "1"})]);
    assert_eq!(project.writes(mark).len(), 3);
}

#[test]
fn deletion_propagation_is_requested_shown_and_applied() {
    let project = KubeProject::new();
    let mut web = project.deployment("web", "example.invalid/web:1");
    web["spec"]["replicas"] = json!(0);
    project.ours(&web);
    let sets = project.namespace.path_of("apps/v1", "replicasets");
    let is_there = |found: &Value| found["items"].as_array().is_some_and(|sets| sets.len() == 1);
    project.admin().wait_for(&sets, "its replica set", is_there);
    let mut held = project.map("held", &json!({"a": "1"}));
    held["metadata"]["finalizers"] = json!(["shop.example/hold"]);
    project.ours(&held);
    let shown = project.plan(&json!([project.deletion("v1", "ConfigMap", "held")])).exits(0);
    let says = "Deleted only when its finalizers are done: shop.example/hold.";
    assert!(shown.stdout.contains(says), "{shown:#?}");
    let mut deletion = project.deletion("apps/v1", "Deployment", "web");
    deletion["delete"]["propagation"] = json!("Orphan");
    let shown = project.plan(&json!([deletion])).exits(0);
    assert!(shown.stdout.contains("What it owns stays, without an owner."), "{shown:#?}");
    project.approve().exits(0);
    project.apply().exits(0);
    let left = project.admin().read(&sets);
    assert!(is_there(&left), "{left}");
    assert_eq!(left["items"][0]["metadata"]["ownerReferences"], Value::Null);
    held["metadata"]["finalizers"] = json!([]);
    project.ours(&held);
}

#[test]
fn every_character_that_was_approved_is_written() {
    let project = KubeProject::new();
    // Those that YAML folds, drops or refuses, beside some that it does not.
    let odd = "a\u{85}b \u{2028} c \u{2029}d\u{7f}e\u{9f}f\u{feff}g\u{ffff}ü\u{a0}\t";
    let escaped = r"a\u0085b \u2028 c \u2029d\u007fe\u009ff\ufeffg\uffffü\u00a0\t";
    let text = proposal(&json!([applies(&project.map("web", &json!({"a": "ODD"})))]));
    project.shop.write("proposal.json", text.replace("ODD", escaped));
    project.shop.run(&["plan", "-f", "../proposal.json", "--requested-by", "alice"]).exits(0);
    project.approve().exits(0);
    project.apply().exits(0);
    assert_eq!(project.data("web"), json!({"a": odd}));
}
