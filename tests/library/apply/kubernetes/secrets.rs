//! A secret value reaches the cluster, but never a report, receipt, guessable digest, progress line
//! or error message.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_project::custody::vault::Vault;
use serde_json::{Value, json};

use super::harness::{Ended, Hooks, Stage};
use crate::support::cluster::inputs;

const OLD: &str = "old-canary-5Zr";
const NEW: &str = "new-canary-7Qx";

fn vault(stage: &Stage, operations: &Value, value: &str) -> Vault {
    inputs::vault(stage.folder.path(), stage.name(), operations, value)
}

fn operations(stage: &Stage) -> Value {
    let reference = json!({"$secret": "db-password"});
    let body = stage.object("v1", "Secret", "db", json!({"data": {"password": reference}}));
    json!([{"apply": body}])
}

fn clean(ended: &Ended) {
    let shown = format!("{:?} {:?} {:?}", ended.report, ended.report.items(), ended.told);
    for canary in [OLD.to_owned(), NEW.to_owned(), STANDARD.encode(OLD), STANDARD.encode(NEW)] {
        assert!(!shown.contains(&canary), "{shown}");
    }
}

#[test]
fn a_secret_value_gets_to_its_place_and_nowhere_else() {
    for before in [None, Some(OLD)] {
        let stage = Stage::new();
        if let Some(before) = before {
            let data = json!({"data": {"password": STANDARD.encode(before)}});
            stage.ours(&stage.object("v1", "Secret", "db", data));
        }
        let asked = operations(&stage);
        let plan = stage.plan_with(asked.clone(), vault(&stage, &asked, NEW));
        let ended = stage.round(&plan, Hooks::default(), false, vault(&stage, &asked, NEW));
        ended.must(Outcome::Applied);
        clean(&ended);
        let path = format!("{}/db", stage.namespace.path("secrets"));
        assert_eq!(stage.cluster.admin().read(&path)["data"]["password"], STANDARD.encode(NEW));
        let guessed = countersign_core::document::ids::Digest::of(NEW.as_bytes()).to_string();
        assert_ne!(ended.report.items()[0].digest, guessed);
    }
}

#[test]
fn a_value_that_changed_at_its_source_is_not_what_was_planned() {
    let stage = Stage::new();
    let asked = operations(&stage);
    let plan = stage.plan_with(asked.clone(), vault(&stage, &asked, OLD));
    // Whoever resumes has no dry run of the gate behind it: it is found out right before the write.
    let patience = super::harness::PATIENCE;
    let patience = countersign_kubernetes::execute::ApplyTimeouts {
        max_preview_age: Duration::ZERO,
        ..patience
    };
    let hooks = Hooks { patience, ..Hooks::default() };
    let ended = stage.round(&plan, hooks, false, vault(&stage, &asked, NEW));
    ended.must(Outcome::FailedClean);
    assert_eq!(ended.fates(), [Fate::Failed]);
    assert!(ended.stop().contains("/data/password"), "{}", ended.stop());
    assert!(ended.writes.is_empty(), "{:?}", ended.writes);
    clean(&ended);
}
