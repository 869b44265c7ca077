//! Stacks with characters beyond ASCII, for each of which CloudFormation returns `?`.

use countersign_cloudformation::preview::StackTarget;
use countersign_gate::observe::{DriftInput, Preview as _};
use countersign_ledger::applied::{AppliedPlan, Record};
use countersign_plan::Plan;
use serde_json::{Value, json};

use super::Script;
use super::replies::*;

const KIND: &str = "AWS::SQS::Queue";

fn shop(dash: &str, delay: u8) -> Value {
    let tags = json!([{"Key": "team", "Value": format!("shop {dash} orders")}]);
    json!({
        "Description": format!("Shop {dash} queues"),
        "Parameters": {"Owner": {"Type": "String"}},
        "Resources": {
            "Mails": {"Type": KIND, "Properties": {"Tags": tags}},
            "Orders": {"Type": KIND, "Properties": {"Tags": tags, "DelaySeconds": delay}},
        },
    })
}

/// A stack that another tool has deployed, whose change set names one property of `Orders`.
fn script(property: &str) -> Script {
    let details = format!(
        "<Replacement>False</Replacement><Details><member><Target><Attribute>Properties</Attribute>\
         <Name>{property}</Name></Target></member></Details>"
    );
    let owner = "<Parameters><member><ParameterKey>Owner</ParameterKey>\
        <ParameterValue>M?ller</ParameterValue></member></Parameters>";
    Script::new(&[
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", owner)]),
        ("GetTemplate", vec![template(&shop("?", 1))]),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", vec![change_set(&change("Modify", "Orders", KIND, &details), "")]),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
        ("ListStackResources", vec![resources(&[])]),
    ])
}

/// The team tag of the only change, before and after.
fn tags(plan: &Plan) -> [&Value; 2] {
    let [change] = plan.document().effect.changes.as_slice() else { panic!("{plan:#?}") };
    [&change.before, &change.after].map(|side| &side["Properties"]["Tags"][0]["Value"])
}

#[test]
fn lost_characters_are_no_change_and_no_drift() {
    let script = script("DelaySeconds");
    let plan = script.plan(&shop("–", 2)).unwrap();
    assert_eq!(tags(&plan), ["shop – orders"; 2]);
    let request = script.asked("CreateChangeSet").remove(0);
    assert!(request.contains("shop%20%5Cu2013%20orders"), "{request}");
    assert!(request.contains("UsePreviousValue=true") && !request.contains("ller"), "{request}");

    let (mut record, now) = (Record::default(), countersign_project::clock::now());
    record.add(&AppliedPlan::whole(plan.document(), plan.digest(), now)).unwrap();
    let target = StackTarget { target: &script.target(), connector: script.reach() };
    for (returned, has_drifted) in [("?", false), ("–", false), ("-", true), ("—", true)] {
        script.says("GetTemplate", template(&shop(returned, 2)));
        let drift = target.drift(DriftInput { record: &record, mask: &|_| None }).unwrap();
        assert_eq!(!drift.items.is_empty(), has_drifted, "{returned}: {drift:?}");
    }
}

#[test]
fn a_text_that_the_change_set_changes_is_shown_as_changed() {
    let plan = script("Tags").plan(&shop("–", 1)).unwrap();
    assert_eq!(tags(&plan), ["shop ? orders", "shop – orders"]);
}
