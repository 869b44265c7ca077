//! Without a dry-run result, a plan shows the real changes but not server-filled fields.

use countersign_manifest::document::effect::PreviewState;
use countersign_plan::diff;
use serde_json::{Value, json};

use super::{Stage, state, texts};

/// The paths in which both sides of a change differ.
fn differs(change: &countersign_risk::objects::observed::ObservedChange) -> Vec<String> {
    let fields = diff::fields(&change.before, &change.after);
    fields.iter().map(|field| field.path.to_string()).collect()
}

fn selecting(stage: &Stage, app: &str) -> Value {
    let mut body = stage.deployment("web", json!({"replicas": 0}));
    body["spec"]["selector"]["matchLabels"] = json!({"app": app});
    body["spec"]["template"]["metadata"]["labels"] = json!({"app": app});
    body
}

const SELECTOR: [&str; 2] =
    ["/spec/selector/matchLabels/app", "/spec/template/metadata/labels/app"];

#[test]
fn what_the_cluster_fills_in_is_no_removal_of_a_blocked_or_replaced_object() {
    let stage = Stage::new();
    stage.made("countersign", &selecting(&stage, "web"));
    let other = selecting(&stage, "other");
    let blocked = stage.one(json!({"apply": other}));
    assert_eq!(blocked.preview.state, PreviewState::Blocked);
    assert_eq!(differs(&blocked), SELECTOR);
    let replaced = stage.one(json!({"apply": other, "replace": "allowed"}));
    assert_eq!(state(&replaced), (PreviewState::Deferred, "replace"));
    assert_eq!(differs(&replaced), SELECTOR);
    assert!(replaced.warnings.is_empty(), "{:?}", replaced.warnings);
    assert!(!format!("{replaced:?}").contains("countersign-"), "{replaced:?}");
    // And the same bytes each time.
    let again = stage.one(json!({"apply": other, "replace": "allowed"}));
    assert_eq!(format!("{replaced:?}"), format!("{again:?}"));
}

#[test]
fn what_others_had_added_goes_with_a_replaced_object() {
    let stage = Stage::new();
    stage.made("countersign", &selecting(&stage, "web"));
    let mut labelled = stage.object("apps/v1", "Deployment", "web", json!({}));
    labelled["metadata"]["labels"] = json!({"theirs": "1"});
    stage.made("other", &labelled);
    let replaced = stage.one(json!({"apply": selecting(&stage, "other"), "replace": "allowed"}));
    assert_eq!(differs(&replaced), [&["/metadata/labels"], &SELECTOR[..]].concat());
}

#[test]
fn server_generated_fields_of_a_new_object_are_left_unknown() {
    let stage = Stage::new();
    let job = |image: &str| {
        let container = json!({"name": "a", "image": image});
        let spec =
            json!({"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}});
        stage.object("batch/v1", "Job", "import", json!({"spec": spec}))
    };
    stage.made("countersign", &job("example.invalid/a:1"));
    let replaced = stage.one(json!({"apply": job("example.invalid/a:2"), "replace": "allowed"}));
    assert_eq!(state(&replaced), (PreviewState::Deferred, "replace"));
    let open = texts(&replaced.unknown);
    assert!(!open.is_empty() && open.iter().all(|at| at.ends_with("controller-uid")), "{open:?}");
    let labels = &replaced.after["spec"]["template"]["metadata"]["labels"];
    assert_eq!(labels["batch.kubernetes.io/job-name"], "import");
}

#[test]
fn a_new_object_that_cannot_be_previewed_beside_the_old_one_is_shown_as_asked() {
    let stage = Stage::new();
    stage.made("countersign", &selecting(&stage, "web"));
    let hard = json!({"hard": {"count/deployments.apps": "1"}});
    stage.made("admin", &stage.object("v1", "ResourceQuota", "one", json!({"spec": hard})));
    let mut second = selecting(&stage, "web");
    second["metadata"]["name"] = json!("second");
    stage.cluster.admin().wait_until_over_quota(&second);
    let other = selecting(&stage, "other");
    let change = stage.one(json!({"apply": other, "replace": "allowed"}));
    assert_eq!(state(&change), (PreviewState::Deferred, "replace"));
    assert_eq!(*change.after, other);
    assert_eq!(change.warnings.len(), 1, "{:?}", change.warnings);
    let said = "the new object could not be previewed beside the old one (patch Deployment ";
    assert!(change.warnings[0].starts_with(said), "{:?}", change.warnings);
}
