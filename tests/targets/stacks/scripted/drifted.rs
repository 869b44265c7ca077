//! Drift is reported alongside the plan, which itself compares templates.

use std::process::Command;

use countersign_cloudformation::preview::{StackTarget, drift_notes};
use countersign_gate::observe::{DriftInput, Preview as _};
use countersign_ledger::applied::{AppliedPlan, Drift, DriftKind, Record};
use countersign_manifest::template::partition;
use countersign_plan::Plan;
use serde_json::{Value, json};

use super::Script;
use super::replies::*;
use crate::support::trust::{python, run};

const KIND: &str = "AWS::SQS::Queue";

fn queue(delay: u8) -> Value {
    json!({"Resources": {"Orders": {"Type": KIND, "Properties": {"DelaySeconds": delay}}}})
}

/// A plan that changes a delay from 9 to 5, and the answer about what is there.
fn planned(answer: String) -> (Script, Plan) {
    let context = |delay: u8| json!({"Properties": {"DelaySeconds": delay}});
    let sides = format!(
        "<Replacement>False</Replacement><BeforeContext>{}</BeforeContext>\
         <AfterContext>{}</AfterContext>",
        context(9),
        context(5)
    );
    let script = Script::new(&[
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", "")]),
        ("GetTemplate", vec![template(&queue(9))]),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", vec![change_set(&change("Modify", "Orders", KIND, &sides), "")]),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
        ("DetectStackResourceDrift", vec![answer]),
    ]);
    let plan = script.plan(&queue(5)).unwrap();
    (script, plan)
}

fn notes(answer: String) -> Vec<String> {
    let (script, plan) = planned(answer);
    drift_notes(&plan.document().effect, &script.target(), &script.reach())
}

/// Compares the stack with the record of that plan.
fn compared(answer: String) -> Drift {
    let (script, plan) = planned(answer);
    script.says("GetTemplate", template(&queue(5)));
    script.says("ListStackResources", resources(&[["Orders", "UPDATE_COMPLETE", "orders"]]));
    let (mut record, now) = (Record::default(), countersign_project::clock::now());
    record.add(&AppliedPlan::whole(plan.document(), plan.digest(), now)).unwrap();
    let target = StackTarget { target: &script.target(), connector: script.reach() };
    target.drift(DriftInput { record: &record, mask: &|_| None }).unwrap()
}

#[test]
fn the_resources_of_an_applied_stack_are_compared_or_named_as_unread() {
    let modified = "<ExpectedProperties>{\"DelaySeconds\": 5}</ExpectedProperties>\
         <ActualProperties>{\"DelaySeconds\": 77}</ActualProperties>\
         <PropertyDifferences><member><PropertyPath>/DelaySeconds</PropertyPath>\
         <ExpectedValue>5</ExpectedValue><ActualValue>77</ActualValue>\
         <DifferenceType>NOT_EQUAL</DifferenceType></member></PropertyDifferences>";
    let [item] = compared(drift("MODIFIED", modified)).items.try_into().unwrap();
    let [field] = item.fields.try_into().unwrap();
    assert_eq!(item.name, "AWS::SQS::Queue shop-edge/Orders");
    assert_eq!(field.path.to_string(), ".Properties.DelaySeconds");
    assert_eq!((field.applied, field.live), (Some(json!(5)), Some(json!(77))));
    assert_eq!(compared(drift("DELETED", "")).items[0].kind, DriftKind::Missing);
    assert_eq!(compared(drift("IN_SYNC", "")), Drift { compared: 2, ..Drift::default() });
    assert!(compared(drift("NOT_CHECKED", "")).notes[0].contains(KIND));
    assert_eq!(compared(error("AccessDenied", "not you")).unread.len(), 1);
}

#[test]
fn a_drifted_value_is_reported() {
    let differs = "<PropertyDifferences><member><PropertyPath>/DelaySeconds</PropertyPath>\
         <ExpectedValue>9</ExpectedValue><ActualValue>77</ActualValue>\
         <DifferenceType>NOT_EQUAL</DifferenceType></member></PropertyDifferences>";
    let actual = "<ActualProperties>{\"DelaySeconds\": 77}</ActualProperties>";
    assert_eq!(
        notes(drift("MODIFIED", &format!("{actual}{differs}"))),
        ["AWS::SQS::Queue shop-edge/Orders was changed outside of CloudFormation: \
          /DelaySeconds is 77."]
    );
    assert_eq!(
        notes(drift("DELETED", "")),
        ["AWS::SQS::Queue shop-edge/Orders was deleted outside of CloudFormation."]
    );
    assert_eq!(notes(drift("IN_SYNC", "")), Vec::<String>::new());
}

#[test]
fn a_drifted_secret_value_is_not_shown() {
    let differs = "<PropertyDifferences><member><PropertyPath>/MasterUserPassword</PropertyPath>\
         <ExpectedValue>a</ExpectedValue><ActualValue>hunter2hunter2</ActualValue>\
         <DifferenceType>NOT_EQUAL</DifferenceType></member></PropertyDifferences>";
    let actual =
        "<ActualProperties>{\"MasterUserPassword\": \"hunter2hunter2\"}</ActualProperties>";
    let told = notes(drift("MODIFIED", &format!("{actual}{differs}")));
    assert!(told[0].ends_with("/MasterUserPassword has another value."), "{told:?}");
}

#[test]
fn a_resource_that_cannot_be_checked_is_named() {
    let denied = error("AccessDenied", "User is not authorized");
    assert!(notes(denied)[0].contains("`cloudformation:DetectStackResourceDrift` is denied"));
    let unknown = error("InternalFailure", "API action is not yet implemented");
    assert_eq!(notes(unknown), Vec::<String>::new());
    for answer in [error("InternalFailure", "try later"), drift("UNKNOWN", "")] {
        assert!(notes(answer)[0].starts_with("Cannot check Orders for manual changes: "));
    }
}

#[test]
fn a_throttled_check_is_repeated() {
    let (script, plan) = planned(String::new());
    let answers = vec![error("Throttling", "Rate exceeded"), drift("DELETED", "")];
    script.gives("DetectStackResourceDrift", answers);
    let notes = drift_notes(&plan.document().effect, &script.target(), &script.reach());
    assert!(notes[0].contains("was deleted outside"), "{notes:?}");
}

#[test]
fn a_resource_of_unknown_status_hides_no_other() {
    let (script, plan) = planned(String::new());
    script.says("GetTemplate", template(&queue(5)));
    let all = ["A", "B", "C"].map(|name| [name, "UPDATE_COMPLETE", name]);
    script.says("ListStackResources", resources(&all));
    let unknown = drift("UNKNOWN", "<DriftStatusReason>not allowed to read it</DriftStatusReason>");
    let answers = vec![unknown, error("ValidationError", "odd"), drift("DELETED", "")];
    script.gives("DetectStackResourceDrift", answers);
    let (mut record, now) = (Record::default(), countersign_project::clock::now());
    record.add(&AppliedPlan::whole(plan.document(), plan.digest(), now)).unwrap();
    let target = StackTarget { target: &script.target(), connector: script.reach() };
    let found = target.drift(DriftInput { record: &record, mask: &|_| None }).unwrap();
    assert_eq!((found.items.len(), found.unread.len()), (1, 2), "{found:?}");
    assert!(found.unread.concat().contains("not allowed to read it"), "{found:?}");
}

#[test]
fn every_partition_has_the_domain_that_the_sdk_of_aws_gives_it() {
    let program = "import json, os, awscli.botocore as b
path = os.path.join(os.path.dirname(b.__file__), 'data', 'partitions.json')
for one in json.load(open(path))['partitions']:
    for region in one['regions']:
        if not region.startswith('aws'):
            print(one['id'], region, one['outputs']['dnsSuffix'])";
    let listed = run(Command::new(python()).args(["-c", program]));
    assert!(listed.lines().count() > 30, "{listed}");
    for line in listed.lines() {
        let parts: Vec<&str> = line.split(' ').collect();
        let [name, region, suffix] = parts.as_slice() else { panic!("{line}") };
        assert_eq!(partition::domain(name), *suffix, "{name}");
        assert_eq!(partition::domain_of_region(region), *suffix, "{region}");
    }
}
