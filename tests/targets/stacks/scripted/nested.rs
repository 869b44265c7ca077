//! Nested stacks: each gets a change set, and the plan lists their resources.

use countersign_core::document::canonical;
use countersign_core::error_chain;
use countersign_manifest::document::effect::Class;
use countersign_plan::Plan;
use countersign_project::secrets::stack::Secrets;
use serde_json::{Value, json};

use super::replies::*;
use super::{Script, proposal};
use crate::support::stacks::REGION;

const INNER: &str = "AWS::CloudFormation::Stack";

/// A stack that makes another one, and has a topic.
fn outer(topic: &str) -> Value {
    json!({"Resources": {
        "Network": {"Type": INNER, "Properties": {"TemplateURL": "https://s3.amazonaws.com/b/net.json"}},
        "News": {"Type": "AWS::SNS::Topic", "Properties": {"DisplayName": topic}},
    }})
}

fn queue(delay: u8) -> Value {
    json!({"Resources": {"Orders": {"Type": "AWS::SQS::Queue", "Properties": {"DelaySeconds": delay}}}})
}

fn contexts(before: &Value, after: &Value) -> String {
    let of = |value: &Value| json!({"Properties": value["Properties"]}).to_string();
    format!(
        "<BeforeContext>{}</BeforeContext><AfterContext>{}</AfterContext>",
        of(before),
        of(after)
    )
}

/// The stack within stays, and has a change set of its own.
fn network() -> String {
    let outer = outer("a");
    let same = contexts(&outer["Resources"]["Network"], &outer["Resources"]["Network"]);
    let own = format!("arn:aws:cloudformation:{REGION}:123456789012");
    let ids = format!(
        "<PhysicalResourceId>{own}:stack/shop-edge-Network-1/6f1e9c10</PhysicalResourceId>\
         <ChangeSetId>{own}:changeSet/countersign-one-Network/7f1e9c10</ChangeSetId>"
    );
    change("Modify", "Network", INNER, &format!("{ids}<Replacement>False</Replacement>{same}"))
}

fn script(changes: &str, own: String, templates: Vec<Value>) -> Script {
    Script::new(&[
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", "")]),
        ("GetTemplate", templates.iter().map(template).collect()),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", vec![change_set(changes, ""), own]),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
    ])
}

fn planned(script: &Script, template: &Value) -> Plan {
    script.plan(template).unwrap_or_else(|error| panic!("{}", error_chain::to_line(&error)))
}

#[test]
fn nested_resources_appear_in_the_plan() {
    let (old, new) = (queue(0), queue(5));
    let sides = contexts(&old["Resources"]["Orders"], &new["Resources"]["Orders"]);
    let orders = change(
        "Modify",
        "Orders",
        "AWS::SQS::Queue",
        &format!(
            "<PhysicalResourceId>q</PhysicalResourceId><Replacement>False</Replacement>{sides}"
        ),
    );
    let script = script(&network(), change_set(&orders, ""), vec![outer("a"), old, new.clone()]);
    let plan = planned(&script, &outer("a"));
    assert!(script.asked("CreateChangeSet")[0].contains("IncludeNestedStacks=true"));
    let effect = &plan.document().effect;
    let changes = effect.changes.iter().map(|change| (change.id.to_string(), change.class));
    assert_eq!(
        changes.collect::<Vec<_>>(),
        [
            (format!("cloudformation/{INNER}/shop-edge/Network"), Class::Mutating),
            ("cloudformation/AWS::SQS::Queue/shop-edge.Network/Orders".to_owned(), Class::Mutating),
        ]
    );
    let inner = &effect.stack().unwrap().nested["Network"];
    assert_eq!(inner.template, new, "what is approved is what the address gave");
    let again = Plan::open(plan.bytes().to_vec()).unwrap();
    assert_eq!(again.assessments(), plan.assessments());
}

#[test]
fn an_unchanged_nested_stack_is_omitted() {
    let (old, new) = (outer("a"), outer("b"));
    let sides = contexts(&old["Resources"]["News"], &new["Resources"]["News"]);
    let news = change(
        "Modify",
        "News",
        "AWS::SNS::Topic",
        &format!("<Replacement>False</Replacement>{sides}"),
    );
    let reason = "<StatusReason>The submitted information didn't contain changes.</StatusReason>";
    let none = described("FAILED", "UNAVAILABLE", reason);
    let script = script(&format!("{}{news}", network()), none, vec![old, queue(0)]);
    let plan = planned(&script, &new);
    let effect = &plan.document().effect;
    let [change] = effect.changes.as_slice() else { panic!("{effect:#?}") };
    assert_eq!(change.resource.name, "News");
    assert!(effect.stack().unwrap().nested.is_empty());
}

#[test]
fn an_undescribed_nested_stack_is_refused() {
    let told = network();
    let (before, after) = (told.split("<ChangeSetId>").next(), told.split("</ChangeSetId>").nth(1));
    let silent = format!("{}{}", before.unwrap(), after.unwrap());
    let script = script(&silent, change_set("", ""), vec![outer("a"), queue(0)]);
    let error = script.plan(&outer("a")).unwrap_err();
    let said = error_chain::to_line(&error);
    assert!(said.contains("nested stack Network: the service does not say"), "{said}");
}

#[test]
fn deleting_a_nested_stack_deletes_its_resources() {
    let script = Script::new(&[
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", "")]),
        ("GetTemplate", vec![template(&outer("a")), template(&queue(0))]),
        (
            "ListStackResources",
            vec![resources(&[["Network", "CREATE_COMPLETE", "shop-edge-Network-1"]])],
        ),
        ("ListChangeSets", vec![listed()]),
    ]);
    let plan = planned(&script, &Value::Null);
    let effect = &plan.document().effect;
    let lost = effect.changes.iter().find(|change| change.resource.name == "Orders").unwrap();
    assert_eq!(
        (lost.resource.namespace.as_str(), lost.class),
        ("shop-edge.Network", Class::DataLoss)
    );
}

/// The plan of a queue within the stack that gets another delay.
fn delayed() -> Plan {
    let (old, new) = (queue(0), queue(5));
    let sides = contexts(&old["Resources"]["Orders"], &new["Resources"]["Orders"]);
    let orders = change("Modify", "Orders", "AWS::SQS::Queue", &sides);
    let script = script(&network(), change_set(&orders, ""), vec![outer("a"), old, new]);
    planned(&script, &outer("a"))
}

#[test]
fn a_plan_that_hides_or_invents_nested_resources_is_refused() {
    let honest: Value = serde_json::from_slice(delayed().bytes()).unwrap();
    let opens = |document: &Value| Plan::open(canonical::to_bytes(document).unwrap()).is_ok();
    assert!(opens(&honest));
    for (pointer, lie) in [
        ("/effect/stack/nested/Network/template", Value::Null),
        ("/effect/stack/nested/Network/deployed", Value::Null),
        ("/effect/stack/nested/Network/said", json!([])),
        ("/effect/stack/nested", json!({})),
    ] {
        let mut forged = honest.clone();
        *forged.pointer_mut(pointer).unwrap() = lie;
        assert!(!opens(&forged), "{pointer}");
    }
    let mut renamed = honest.clone();
    let nested = renamed.pointer_mut("/effect/stack/nested").unwrap().as_object_mut().unwrap();
    let inner = nested.remove("Network").unwrap();
    nested.insert("Network.Other".to_owned(), inner);
    assert!(!opens(&renamed));
}

#[test]
fn a_resource_may_share_a_nested_stacks_name() {
    // `Api` changes a queue that is called `Network`; the stack `Network` does not change.
    let api = network().replace("Network", "Api");
    let of = |delay: u8| json!({"Resources": {"Network": queue(delay)["Resources"]["Orders"]}});
    let sides = contexts(&of(0)["Resources"]["Network"], &of(5)["Resources"]["Network"]);
    let inner = change("Modify", "Network", "AWS::SQS::Queue", &sides);
    let reason = "<StatusReason>The submitted information didn't contain changes.</StatusReason>";
    let both = {
        let mut outer = outer("a");
        outer["Resources"]["Api"] = outer["Resources"]["Network"].clone();
        outer
    };
    let script = Script::new(&[
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", "")]),
        ("GetTemplate", [both.clone(), of(0), of(5), queue(0)].iter().map(template).collect()),
        ("CreateChangeSet", vec![created()]),
        (
            "DescribeChangeSet",
            vec![
                change_set(&format!("{api}{}", network()), ""),
                change_set(&inner, ""),
                described("FAILED", "UNAVAILABLE", reason),
            ],
        ),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
    ]);
    let plan = planned(&script, &both);
    let changes = plan.document().effect.changes.iter().map(|change| change.id.to_string());
    assert_eq!(
        changes.collect::<Vec<_>>(),
        [
            format!("cloudformation/{INNER}/shop-edge/Api"),
            "cloudformation/AWS::SQS::Queue/shop-edge.Api/Network".to_owned(),
        ]
    );
}

#[test]
fn a_secret_does_not_leave_its_stack_in_clear_text() {
    let inner = json!({
        "Parameters": {"Login": {"Type": "String", "NoEcho": true}},
        "Resources": {"Orders": {"Type": "AWS::SQS::Queue"}},
        "Outputs": {"Told": {"Value": {"Ref": "Login"}}},
    });
    let refused = |template: &Value| {
        let (old, new) = (queue(0), inner.clone());
        let script = script(&network(), change_set("", ""), vec![template.clone(), old, new]);
        error_chain::to_line(&script.plan(template).unwrap_err())
    };
    let mut given = outer("a");
    given["Resources"]["Network"]["Properties"]["Parameters"] = json!({"Login": "open sesame"});
    let said = refused(&given);
    assert!(said.contains("its parameter Login is secret, and gets a plain value"), "{said}");
    let mut used = outer("a");
    used["Resources"]["News"]["Properties"]["DisplayName"] =
        json!({"Fn::GetAtt": ["Network", "Outputs.Told"]});
    let said = refused(&used);
    assert!(said.contains("its output Told contains a secret"), "{said}");
    // What a stack gives on of its own secrets is one there, too.
    let handing = json!({
        "Parameters": {"Word": {"Type": "String", "NoEcho": true}},
        "Resources": {"Network": {"Type": INNER, "Properties": {"Parameters": {
            "A": {"Fn::Sub": "x-${Word}"}, "B": "plain"}}}},
    });
    let none = Default::default();
    let secrets = Secrets::new(&Value::Null, &handing, &none);
    assert_eq!(secrets.passed_to("Network"), ["A".to_owned()].into());
}

#[test]
fn what_a_description_with_values_leaves_out_is_asked_for_without_them() {
    let (old, new) = (outer("a"), outer("b"));
    let (old, new) = (without_network(old), without_network(new));
    let news = change("Modify", "News", "AWS::SNS::Topic", "<Replacement>True</Replacement>");
    let warns = "<StatusReason>[WARN] --include-property-values option can return incomplete ChangeSet data</StatusReason>";
    let first = described("CREATE_COMPLETE", "AVAILABLE", &format!("<Changes/>{warns}"));
    let whole = change_set(&news, "");
    let script = Script::new(&[
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", "")]),
        ("GetTemplate", vec![template(&old)]),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", vec![first, whole]),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
    ]);
    let plan = script.plan_of(proposal("shop-edge", &new, json!({"replace": "allowed"}))).unwrap();
    assert_eq!(plan.document().effect.changes[0].class, Class::Outage, "a topic is recreated");
}

fn without_network(mut template: Value) -> Value {
    template["Resources"].as_object_mut().unwrap().remove("Network");
    template
}
