//! A stack plan is refused if it omits or invents something, or sends something it does not show.

use countersign_core::document::canonical;
use countersign_plan::Plan;
use serde_json::{Value, json};

use super::harness::Trial;

fn document() -> Value {
    let topic = |name: &str| json!({"Type": "AWS::SNS::Topic", "Properties": {"TopicName": name}});
    let side = |name: &str, depends: Value| {
        json!({
            "Topic": topic(name),
            "Queue": {"Type": "AWS::SQS::Queue", "Properties": {"Tags": [{"Key": "a", "Value": {"Ref": "Topic"}}]}},
            "Other": {"Type": "AWS::SNS::Topic", "DependsOn": depends},
        })
    };
    let trial = Trial::of(side("a", json!([])), side("b", json!(["Topic"])));
    let plan = trial.says("Topic", "Modify", "True").plan();
    serde_json::from_slice(plan.bytes()).unwrap()
}

fn refused(document: &Value) -> Option<String> {
    let error = match Plan::open(canonical::to_bytes(document).unwrap()) {
        // The gate refuses it.
        Ok(plan) => return (!plan.document().effect.complete).then(|| "incomplete".to_owned()),
        Err(error) => error,
    };
    let mut text = error.to_string();
    let mut source = std::error::Error::source(&error);
    while let Some(inner) = source {
        text = format!("{text}: {inner}");
        source = inner.source();
    }
    Some(text)
}

#[test]
fn what_does_not_follow_from_the_stack_is_refused() {
    let honest = document();
    assert_eq!(refused(&honest), None);
    let changes = honest["effect"]["changes"].as_array().unwrap();
    assert_eq!(changes.len(), 2, "{changes:#?}");
    let topic = changes.iter().position(|change| change["resource"]["name"] == "Topic").unwrap();
    let other = 1 - topic;
    let at = |change: usize, rest: &str| format!("/effect/changes/{change}{rest}");
    type Lie<'l> = (&'l str, String, Value, &'l str);
    let lies: Vec<Lie<'_>> = vec![
        ("a milder action", at(topic, "/actions"), json!(["update"]), "/actions"),
        (
            "another template is sent",
            "/effect/stack/template/Resources/Topic/Properties/TopicName".into(),
            json!("c"),
            "the template is not what the operation says",
        ),
        (
            "another role over the deployed one",
            "/effect/stack/role".into(),
            json!("arn:aws:iam::1:role/a"),
            "changes, but the plan omits it",
        ),
        (
            "a change set that says nothing",
            "/effect/stack/said".into(),
            json!([]),
            "is invalid for a change that the change set omits",
        ),
        (
            "a replacement that is none",
            "/effect/stack/said/0/replacement".into(),
            json!("False"),
            "does not follow",
        ),
        (
            "another outcome than the templates have",
            at(other, "/after/DependsOn"),
            json!([]),
            "not what the templates say",
        ),
        (
            "a preview that the service never made",
            at(other, "/preview"),
            json!({"state": "server", "because": "", "by": ""}),
            "`preview` is invalid",
        ),
        (
            "consent that nobody gave",
            "/proposal/operations/0/replace".into(),
            json!("refused"),
            "incomplete",
        ),
        (
            "another stack",
            "/proposal/operations/0/body/name".into(),
            json!("shop-other"),
            "the stack is not what",
        ),
        (
            "a macro",
            "/proposal/operations/0/body/template/Transform".into(),
            json!("Mine"),
            "a macro rewrites",
        ),
        ("a guard of nobody", at(topic, "/guard"), json!({"uid": "x"}), "`guard` does not match"),
    ];
    let mut missed = Vec::new();
    for (name, place, value, wanted) in lies {
        let mut document = honest.clone();
        crate::plan::impact::harness::set(&mut document, &place, value);
        match refused(&document) {
            Some(said) if said.contains(wanted) => {}
            other => missed.push(format!("{name}: wanted {wanted:?}, found {other:?}")),
        }
    }
    for change in [topic, other] {
        let mut document = honest.clone();
        document["effect"]["changes"].as_array_mut().unwrap().remove(change);
        match refused(&document) {
            Some(said) if said.contains("changes, but the plan omits it") => {}
            other => missed.push(format!("without change {change}: {other:?}")),
        }
    }
    let mut document = honest.clone();
    let said = document["effect"]["stack"]["said"].as_array_mut().unwrap();
    said.push(said[0].clone());
    match refused(&document) {
        Some(said) if said.contains("unsorted or duplicated") => {}
        other => missed.push(format!("said twice: {other:?}")),
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn the_order_in_which_changes_were_seen_changes_no_byte() {
    let resources = |size: u8| {
        let each = (0..6).map(|n| {
            (
                format!("Q{n}"),
                json!({"Type": "AWS::SQS::Queue", "Properties": {"DelaySeconds": size}}),
            )
        });
        Value::Object(each.collect())
    };
    let mut trial = Trial::of(resources(1), resources(2));
    for name in ["Q3", "Q1", "Q5"] {
        trial = trial.says(name, "Modify", "False");
    }
    let (forth, mut back) = (trial.observed(), trial.observed());
    back.changes.reverse();
    assert_eq!(Plan::make(forth).unwrap().bytes(), Plan::make(back).unwrap().bytes());
}
