//! Rendering of stack plans.

use countersign_manifest::document::stack::Export;
use countersign_review::{Detail, Page, Style};
use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::plan::stack::harness::{NAME, Trial};

const MASK: &str = "hmac-sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

fn trial() -> Trial {
    let side = |table: &str, size: u8, depends: Value| {
        json!({
            "Parameters": {"Word": {"Type": "String", "NoEcho": true}, "Size": {"Type": "Number"}},
            "Resources": {
                "Orders": {"Type": "AWS::DynamoDB::Table", "Properties": {"TableName": table}},
                "Api": {"Type": "AWS::Lambda::Function", "DependsOn": depends, "Properties": {
                    "MemorySize": size,
                    "Environment": {"Variables": {"WORD": {"Ref": "Word"}, "TABLE": {"Ref": "Orders"}}}}},
                "Alarm": {"Type": "AWS::CloudWatch::Alarm", "Properties": {"Dimensions": [{"Name": "TableName", "Value": {"Ref": "Orders"}}]}},
                "Build": {"Type": "AWS::CDK::Metadata", "Properties": {"Analytics": size}},
            },
            "Outputs": {"Orders": {"Value": {"Ref": "Orders"}, "Export": {"Name": "orders"}}},
        })
    };
    let mut trial = Trial::of(Value::Null, Value::Null);
    trial.before = side("orders", 1, json!([]));
    trial.after = side("orders-2", 2, json!(["Alarm"]));
    trial.parameters.insert("Word".to_owned(), json!(MASK));
    trial.parameters.insert("Size".to_owned(), json!("1"));
    trial.exports =
        vec![Export { name: "orders".to_owned(), importers: ["shop-web".to_owned()].into() }];
    trial
        .says("Orders", "Modify", "True")
        .detail("/Properties/TableName", "Always", true)
        .says("Build", "Modify", "Conditional")
        .detail("/Properties/Analytics", "Conditionally", true)
}

#[test]
fn a_stack_says_what_is_replaced_what_may_be_and_who_depends_on_it() {
    let plan = trial().plan();
    assert!(plan.document().effect.changes.iter().all(|change| change.id.namespace == NAME));
    let page = Page {
        change: None,
        plan: plan.document(),
        digest: plan.digest(),
        assessments: plan.assessments(),
        verdict: None,
        approvals: None,
        folder: None,
        in_pull_request: false,
        draft: None,
        notes: &[],
    };
    let text = countersign_review::text_for_author(&[page], Style::default(), None);
    let markdown = super::markdown(&[page], Detail::Folded);
    let json = countersign_review::json(&page);
    let found = json["changes"].as_array().unwrap();
    assert_eq!(found.len(), 3, "{json:#}");
    assert_snapshot!(text);
    assert_snapshot!("a_stack_in_markdown", markdown);
}
