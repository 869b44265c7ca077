//! Free text that only the cluster has stays out of plans, receipts and the ledger, and policies see it.

use std::path::Path;

use countersign_core::document::canonical;
use countersign_plan::Plan;
use serde_json::{Value, json};

use super::cluster::patch;
use super::tables::MARK;
use super::{apply, approve};
use crate::cli::kube_project::{KubeProject, PLAN};
use crate::support::cluster::client::{MERGE, path};
use crate::support::proxy::{Fault, Rule, writes};
use crate::targets::applied::{differences, drift};

/// A risk rule that reads untouched text of the ConfigMap.
const FROZEN_RULE: &str = r#"
product = "team"

[[resource]]
types = ["/ConfigMap"]
source = "https://wiki.example/modes"

[[resource.update]]
id = "frozen"
paths = ["/data/level"]
if."/data/mode" = ["frozen"]
class = "outage"
says = "it is frozen"
"#;

/// A Deployment with ordinary text in each place for free text, and a password.
fn web(project: &KubeProject<'_>, version: &str) -> Value {
    let text = format!("{MARK} {version}");
    let mut web = project.deployment("web", "example.org/web:1");
    web["metadata"]["annotations"] = json!({"note": text});
    web["spec"]["replicas"] = json!(0);
    let container = &mut web["spec"]["template"]["spec"]["containers"][0];
    container["args"] = json!(["--greeting", text]);
    let password = format!("{MARK}-{version}");
    container["env"] =
        json!([{"name": "A", "value": text}, {"name": "PASSWORD", "value": password}]);
    web
}

fn users(project: &KubeProject<'_>, text: &str) -> Value {
    project.map("users", &json!({"list": text, "level": "info"}))
}

fn set_level(project: &KubeProject<'_>) -> Value {
    let resource = project.deletion("v1", "ConfigMap", "users")["delete"].take();
    json!({"patch": {"resource": resource, "merge": {"data": {"level": "debug"}}}, "force": "allowed"})
}

/// A project with one more rule, in which `text` is the untouched text of the ConfigMap.
fn project_with_rule(head: &str, condition: &str, text: &str) -> KubeProject<'static> {
    let project = KubeProject::new();
    let rule = format!(
        "package team.text\n\n{head} if {{\n\tsome change in input.effect.changes\n\ttext := change.after.data.list\n\t{condition}\n}}\n"
    );
    project.shop.write("shop/policies/text.rego", rule);
    project.theirs(&users(&project, text));
    project
}

#[track_caller]
fn assert_nowhere_below(path: &Path) {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.for_each(|entry| assert_nowhere_below(&entry.unwrap().path())),
        Err(_) => {
            let text = String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned();
            assert!(!text.contains(MARK), "{}: {text}", path.display());
        }
    }
}

#[test]
fn nothing_that_is_stored_depends_on_the_text_and_it_may_change() {
    let project = KubeProject::new();
    let deploy = |version: &str| {
        project.ours(&web(&project, version));
        project.ours(&users(&project, &format!("{MARK} {version}")));
    };
    deploy("one");
    let first = json!({"name": "FIRST", "value": "new"});
    project.approved(&json!([patch(&project, "add", "env/0", first), set_level(&project)]));

    // The same bytes for another text, and with another key, leave nothing to test a guess against.
    deploy("two");
    project.shop.write("state/masking", "ab".repeat(32));
    project.plan_locked().exits(0);
    project.apply().exits(0);
    assert_eq!(project.data("users"), json!({"list": "canary two", "level": "debug"}));
    assert_nowhere_below(&project.shop.path("shop"));
    assert_nowhere_below(&project.shop.path("state"));

    let plan = Plan::open(project.shop.text(&format!("shop/{PLAN}/plan.json")).into()).unwrap();
    let receipt = project.shop.text(&format!("shop/{PLAN}/receipts/{}", project.receipts()[0]));
    let receipt: Value = serde_json::from_str(&receipt).unwrap();
    let payload = receipt["payload"].as_str().unwrap();
    let payload = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, payload);
    let payload = String::from_utf8(payload.unwrap()).unwrap();
    for change in &plan.document().effect.changes {
        let digest = countersign_target::values::digest(&change.after).unwrap();
        assert!(payload.contains(&digest.to_string()), "{payload}");
    }

    project.shop.run(&["plan", "--undo", PLAN, "--name", "back"]).exits(0);
    approve(&project.shop, "back");
    apply(&project.shop, "back").exits(0);
    assert_eq!(project.data("users"), json!({"list": "canary two", "level": "info"}));
    assert_nowhere_below(&project.shop.path("shop"));
}

#[test]
fn text_that_is_changed_or_deleted_is_shown() {
    let project = KubeProject::new();
    project.ours(&web(&project, "one"));
    project.ours(&users(&project, "the list"));
    let operations =
        [patch(&project, "add", "args/-", "-v"), project.deletion("v1", "ConfigMap", "users")];
    project.plan(&json!(operations)).exits(0);
    let changes = project.document()["effect"]["changes"].take();
    assert_eq!(changes[0]["before"]["data"]["list"], "the list");
    let container = &changes[1]["before"]["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(container["args"], json!(["--greeting", "canary one"]));
    assert_eq!(container["env"][0]["value"], "(left alone)");
}

#[test]
fn a_marker_cannot_cover_up_a_change() {
    let project = KubeProject::new();
    project.ours(&users(&project, "the list"));
    project.plan(&json!([set_level(&project)])).exits(0);
    let stored = project.shop.text(&format!("shop/{PLAN}/plan.json"));
    let honest = Plan::open(stored.into()).unwrap().document().clone();
    let mut now = honest.clone();
    let change = &mut now.effect.changes[0];
    std::sync::Arc::make_mut(&mut change.before)["data"]["list"] = "the list".into();
    std::sync::Arc::make_mut(&mut change.after)["data"]["list"] = "another list".into();
    let now = countersign_plan::live_text::as_planned(&honest, &now);
    assert!(!countersign_gate::observe::differences(&honest, &now).is_empty());
}

#[test]
fn a_denial_of_the_text_holds_for_every_reader_and_at_apply() {
    let project =
        project_with_rule("deny contains text", "contains(text, \"root\")", "canary root");
    let operations = json!([set_level(&project)]);
    project.plan(&operations).exits(0).prints("DENIED").prints("canary root");
    assert_nowhere_below(&project.shop.path("shop"));
    project.shop.run(&["policy", "check", PLAN, "--trusted", "."]).exits(10).prints("team.text");
    project.approve().exits(10);

    project.theirs(&users(&project, "harmless"));
    project.approved(&operations);
    assert!(!project.shop.text(&format!("shop/{PLAN}/plan.json")).contains("liveVerdict"));
    project.theirs(&users(&project, "root"));
    project.refuses(13, &["team.text denies it now"]);
}

#[test]
fn approvers_that_the_text_requires_are_asked_for() {
    let head =
        "require_approval contains {\"role\": \"approver\", \"count\": 2, \"msg\": \"root\"}";
    let project = project_with_rule(head, "text == \"root\"", "root");
    project.plan(&json!([set_level(&project)])).exits(0);
    let checked = project.shop.run(&["policy", "check", PLAN, "--trusted", ".", "-o", "json"]);
    assert_eq!(checked.exits(0).json()[0]["verdict"]["requireApproval"][0]["count"], 2);
}

#[test]
fn a_rule_that_refuses_the_marker_does_not_stop_the_plan() {
    for condition in ["text != \"1\"", "to_number(text) > 1"] {
        let project = project_with_rule("deny contains \"wrong\"", condition, "1");
        project.approved(&json!([set_level(&project)]));
        project.shop.run(&["verify", PLAN, "--trusted", "."]).exits(0);
        // What the planner has stated does not count at apply.
        project.theirs(&users(&project, "2"));
        project.refuses(13, &["team.text denies it now"]);
        project.theirs(&users(&project, "1"));
        project.apply().exits(0);
    }
}

#[test]
fn only_a_plan_that_withholds_text_can_state_findings() {
    let stored = std::fs::read(Path::new(crate::REPOSITORY).join("fixtures/plans/rules-3.json"));
    let mut plan: Value = serde_json::from_slice(&stored.unwrap()).unwrap();
    assert!(Plan::open(canonical::to_bytes(&plan).unwrap()).is_ok());
    plan["liveVerdict"] = json!({"policy": "0".repeat(64), "findings": []});
    assert!(Plan::open(canonical::to_bytes(&plan).unwrap()).is_err());
}

#[test]
fn text_that_decides_the_risk_stays() {
    let project = KubeProject::new();
    project.shop.write("shop/policies/team.risk.toml", FROZEN_RULE);
    project.ours(&project.map("users", &json!({"list": MARK, "level": "info", "mode": "frozen"})));
    project.approved(&json!([set_level(&project)]));
    let change = project.document()["effect"]["changes"][0].take();
    assert_eq!(change["class"], "outage");
    let kept = json!({"list": "(left alone)", "level": "info", "mode": "frozen"});
    assert_eq!(change["before"]["data"], kept);
    project.apply().exits(0);
}

#[test]
fn drift_of_a_text_is_found_whether_or_not_a_plan_has_set_it() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let users = project.theirs(&users(&project, MARK));
    project.approved(&json!([{"apply": project.map("users", &json!({"ours": "a"}))}]));
    project.apply().exits(0);
    std::fs::remove_dir_all(shop.path(&format!("shop/{PLAN}"))).unwrap();
    project.approved(&json!([set_level(&project)]));
    project.apply().exits(0);
    drift(shop, 0);

    // The times of field managers are whole seconds.
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    let edit = json!({"data": {"list": "canary edited", "ours": "b"}});
    project.admin().patch(&format!("{}?fieldManager=kubectl-edit", path(&users)), MERGE, &edit);
    let report = drift(shop, 2);
    assert_eq!(differences(&report), ["users .data.list", "users .data.ours"]);
    assert_eq!(report["items"][0]["fields"][1]["applied"], "a");
    assert!(!report.to_string().contains(MARK), "{report}");
}

/// Interrupts an apply before it has set the level.
fn begin_to_set_level(project: &KubeProject<'_>) {
    let first = json!({"id": "first", "apply": project.map("first", &json!({"a": "1"}))});
    let mut second = set_level(project);
    second["id"] = json!("second");
    second["dependsOn"] = json!(["first"]);
    project.approved(&json!([first, second]));
    let proxy = project.cluster.proxy();
    project.through(&proxy);
    proxy.add(Rule::each(Fault::Gate).filter(writes).times(1));
    let applying = project.applying(&[]);
    proxy.wait_until_held(1);
    applying.interrupt();
    proxy.forward_held();
    applying.ended().exits(21);
    project.straight();
}

#[test]
fn policies_and_risk_rules_see_the_text_when_an_apply_is_resumed() {
    let project = project_with_rule("deny contains text", "text == \"root\"", "harmless");
    project.shop.write("shop/policies/team.risk.toml", FROZEN_RULE);
    let set = |list: &str, mode: &str| {
        project.theirs(&project.map("users", &json!({"list": list, "level": "info", "mode": mode})))
    };
    set("harmless", "open");
    begin_to_set_level(&project);

    set("root", "open");
    project.apply_with(&["--resume"]).exits(13).says(&["team.text denies it now"]);
    set("harmless", "frozen");
    project.apply_with(&["--resume"]).exits(13).says(&["its class is outage now"]);
    assert_eq!(project.data("users")["level"], "info");

    set(MARK, "open");
    project.apply_with(&["--resume"]).exits(0);
    assert_eq!(project.data("users"), json!({"list": MARK, "level": "debug", "mode": "open"}));
    assert_nowhere_below(&project.shop.path("shop"));
    assert_nowhere_below(&project.shop.path("state"));
}

#[test]
fn a_password_that_an_earlier_plan_set_drifts_and_undo_keeps_it() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let with_password =
        |password: &str| project.map("users", &json!({"level": "info", "DB_PASSWORD": password}));
    // A record has a mask only for a secret that its plan did not write.
    let config = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", format!("sign-sources = false\n{config}"));
    project.approved(&json!([{"apply": with_password("k7Rw1pXq")}]));
    project.apply().exits(0);
    for (config, level) in [(format!("sign-sources = false\n{config}"), "warn"), (config, "debug")]
    {
        shop.write("shop/countersign.toml", config);
        std::fs::remove_dir_all(shop.path(&format!("shop/{PLAN}"))).unwrap();
        let mut operation = set_level(&project);
        operation["patch"]["merge"]["data"]["level"] = json!(level);
        project.approved(&json!([operation]));
        project.apply().exits(0);
    }
    drift(shop, 0);

    // The times of field managers are whole seconds.
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    let by_script = format!("{}?fieldManager=rotate", path(&with_password("")));
    project.admin().patch(&by_script, MERGE, &json!({"data": {"DB_PASSWORD": "canary-new"}}));
    let report = drift(shop, 2);
    assert_eq!(differences(&report), ["users .data.DB_PASSWORD"]);
    assert_eq!(report["items"][0]["fields"][0]["live"], "(edited since)");

    shop.run(&["plan", "--undo", PLAN, "--name", "back"]).exits(0);
    approve(shop, "back");
    apply(shop, "back").exits(0);
    assert_eq!(project.data("users"), json!({"level": "warn", "DB_PASSWORD": "canary-new"}));
}

#[test]
fn no_marker_is_written_as_a_value() {
    let project = KubeProject::new();
    for marker in ["(left alone)", "(edited since)"] {
        let refused = project.plan(&json!([{"apply": users(&project, marker)}]));
        refused.exits(1).says(&["leave that field out"]);
    }
}
