//! Stack plans made with older resource type data still open, and the worse class applies.

use countersign_core::document::canonical;
use countersign_manifest::document::effect::{Class, PreviewState};
use countersign_plan::Plan;
use serde_json::{Value, json};

use super::cases::{one, property, removed};
use super::harness::{NAME, Trial};

/// The plan as rules 1 wrote it, after `edit`.
fn older(trial: Trial, edit: impl FnOnce(&mut Value)) -> Plan {
    let mut document: Value = serde_json::from_slice(trial.plan().bytes()).unwrap();
    document["rules"] = json!(1);
    document["effect"].as_object_mut().unwrap().remove("unread");
    edit(&mut document);
    Plan::open(canonical::to_bytes(&document).unwrap()).unwrap()
}

#[test]
fn a_class_that_was_worse_stays_on_record() {
    let side = |window: &str| {
        json!({
            "Db": {"Type": "AWS::RDS::DBInstance", "Properties": {"PreferredMaintenanceWindow": window}},
            "Near": {"Type": "AWS::SSM::Parameter", "Properties": {"Value": {"Ref": "Db"}}},
        })
    };
    let trial = Trial::of(side("mon"), side("tue")).says("Db", "Modify", "False");
    let id = |kind: &str, name: &str| format!("cloudformation/{kind}/{NAME}/{name}");
    let (db, near) = (id("AWS::RDS::DBInstance", "Db"), id("AWS::SSM::Parameter", "Near"));
    let plan = older(trial, |document| {
        let effect = &mut document["effect"];
        effect["changes"][0]["class"] = json!("outage");
        effect["changes"][0]["certainty"] = json!("possible");
        effect["impact"]["byClass"]["mutating"] = json!(0);
        effect["impact"]["byClass"]["outage"] = json!(1);
        effect["impact"]["dependents"] = json!([near]);
        effect["facts"]["edges"] = json!([{"from": near, "to": db, "by": "reference",
            "optional": false, "before": true, "after": true}]);
    });
    let effect = &plan.document().effect;
    assert_eq!((effect.changes[0].class, effect.impact.dependents.len()), (Class::Mutating, 0));
    assert_eq!(plan.recorded_risk().unwrap().class, Class::Outage);
}

#[test]
fn a_replacement_that_lacked_consent_still_does() {
    let (kind, sides) =
        ("AWS::ECS::TaskDefinition", ["a", "b"].map(|one| property("A", json!(one))));
    let [before, after] = sides;
    let trial =
        Trial { replace: "refused", ..one(kind, before, after).says("It", "Modify", "True") };
    let because = "it cannot be changed in place; the operation lacks `replace: allowed`";
    let plan = older(trial, |document| {
        let effect = &mut document["effect"];
        effect["changes"][0]["preview"] = json!({"state": "blocked", "because": because, "by": ""});
        effect["complete"] = json!(false);
    });
    assert!(!plan.document().effect.complete);
}

#[test]
fn a_deletion_that_the_service_refuses_cannot_be_applied() {
    let trial = removed("AWS::EKS::Cluster", property("DeletionProtection", json!(true)));
    let plan = older(trial, |document| {
        let effect = &mut document["effect"];
        let changes = effect["changes"].as_array_mut().unwrap();
        let change = changes.iter_mut().find(|change| change["resource"]["name"] == "It").unwrap();
        change["preview"] = json!({"state": "server", "because": "", "by": ""});
        effect["complete"] = json!(true);
    });
    let effect = &plan.document().effect;
    let change = effect.changes.iter().find(|change| change.resource.name == "It").unwrap();
    assert_eq!((change.preview.state, effect.complete), (PreviewState::Blocked, false));
}
