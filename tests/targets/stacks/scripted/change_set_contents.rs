//! Change set contents that LocalStack never produces.

use countersign_core::error_chain;
use countersign_manifest::document::effect::{Certainty, Class};
use countersign_plan::Plan;
use serde_json::{Value, json};

use super::replies::*;
use super::{Script, proposal};

fn database(class: &str) -> Value {
    json!({"Resources": {"Db": {
        "Type": "AWS::RDS::DBInstance", "DeletionPolicy": "Snapshot",
        "Properties": {"DBInstanceClass": class, "Engine": "postgres"},
    }}})
}

/// An update of the database's class, of which the change set says this.
fn updated(pages: Vec<String>) -> Script {
    Script::new(&[
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", "")]),
        ("GetTemplate", vec![template(&database("db.t4g.small"))]),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", pages),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
    ])
}

fn context(class: &str) -> String {
    json!({"Properties": {"DBInstanceClass": class, "Engine": "postgres"}}).to_string()
}

/// The database changes, with these elements besides its contexts.
fn modified(more: &str) -> String {
    let contexts = format!(
        "<PhysicalResourceId>db-1</PhysicalResourceId><BeforeContext>{}</BeforeContext>\
         <AfterContext>{}</AfterContext>",
        context("db.t4g.small"),
        context("db.t4g.large")
    );
    change("Modify", "Db", "AWS::RDS::DBInstance", &format!("{contexts}{more}"))
}

const DETAIL: &str = "<Scope><member>Properties</member></Scope><Details><member><Target>\
    <Attribute>Properties</Attribute><Name>DBInstanceClass</Name>\
    <RequiresRecreation>Conditionally</RequiresRecreation></Target><Evaluation>Static</Evaluation>\
    <ChangeSource>DirectModification</ChangeSource></member></Details>";

fn allowed(script: &Script) -> Plan {
    let allowed = json!({"replace": "allowed"});
    let plan = script.plan_of(proposal("shop-edge", &database("db.t4g.large"), allowed));
    plan.unwrap_or_else(|error| panic!("{}", error_chain::to_line(&error)))
}

#[test]
fn a_conditional_replacement_of_a_database_may_lose_its_data() {
    let more = format!(
        "<PolicyAction>ReplaceAndDelete</PolicyAction><Replacement>Conditional</Replacement>{DETAIL}"
    );
    let plan = allowed(&updated(vec![change_set(&modified(&more), "")]));
    let [change] = plan.document().effect.changes.as_slice() else { panic!("{plan:#?}") };
    assert_eq!((change.class, change.certainty), (Class::DataLoss, Certainty::Possible));
    assert_eq!(change.replace_paths[0].as_str(), "/Properties/DBInstanceClass");
    assert_eq!(change.guard["physicalId"], "db-1");
    let said = &plan.document().effect.stack().unwrap().said[0];
    assert_eq!(
        (said.replacement.as_str(), said.policy.as_str()),
        ("Conditional", "ReplaceAndDelete")
    );
    assert_eq!(said.details[0].recreation, "Conditionally");
}

#[test]
fn every_page_of_a_change_set_is_read() {
    let queue = |name: &str| {
        let context = json!({"Properties": {"QueueName": name}});
        change("Add", name, "AWS::SQS::Queue", &format!("<AfterContext>{context}</AfterContext>"))
    };
    let script = updated(vec![
        change_set(&queue("First"), "page-2"),
        change_set(&queue("Second"), "page-3"),
        change_set(&queue("Third"), ""),
    ]);
    let of = |name: &str| json!({"Type": "AWS::SQS::Queue", "Properties": {"QueueName": name}});
    let mut template = database("db.t4g.small");
    for name in ["First", "Second", "Third"] {
        template["Resources"][name] = of(name);
    }
    let plan = script.plan(&template).unwrap();
    let names: Vec<_> = plan.document().effect.changes.iter().map(|c| &*c.resource.name).collect();
    assert_eq!(names, ["First", "Second", "Third"]);
    let asked = script.asked("DescribeChangeSet");
    assert!(asked[1].contains("NextToken=page-2") && asked[2].contains("NextToken=page-3"));
    assert!(asked.iter().all(|body| body.contains("IncludePropertyValues=true")));
}

#[test]
fn a_value_that_is_cut_off_is_unresolved_and_nothing_that_can_be_applied() {
    let cut = format!(
        "<Replacement>False</Replacement><BeforeContext>{}</BeforeContext>\
         <AfterContext>{{\"Properties\": {{\"DBInstanceClass\": \"db.t4</AfterContext>",
        context("db.t4g.small")
    );
    let plan = allowed(&updated(vec![change_set(
        &change("Modify", "Db", "AWS::RDS::DBInstance", &cut),
        "",
    )]));
    let effect = &plan.document().effect;
    assert!(!effect.complete);
    assert!(effect.impact.unresolved[0].contains("is cut off"), "{:?}", effect.impact);
}

#[test]
fn imports_and_drift_are_refused_by_name() {
    let whole = "<ImportExistingResources>true</ImportExistingResources>";
    let one = |action: &str| change_set(&change(action, "Db", "AWS::RDS::DBInstance", ""), "");
    for (answer, says) in [
        (one("Import"), "Db: the service would import it into the stack"),
        (one("SyncWithActual"), "Db: the service would revert its drift"),
        (deployed_so("", whole), "the service would import resources, and was not asked to"),
    ] {
        let script = updated(vec![answer]);
        let error = error_chain::to_line(&script.plan(&database("db.t4g.large")).unwrap_err());
        assert!(error.contains(says), "{error}");
        assert_eq!(script.asked("DeleteChangeSet").len(), 1, "{says}");
        assert!(script.asked("CreateChangeSet")[0].contains("ImportExistingResources=false"));
    }
}

#[test]
fn both_texts_that_say_that_nothing_changes_are_understood() {
    for reason in [
        "The submitted information didn't contain changes. Submit different information to create a change set.",
        "No updates are to be performed.",
    ] {
        let more = format!("<StatusReason>{reason}</StatusReason>");
        let script = updated(vec![described("FAILED", "UNAVAILABLE", &more)]);
        let plan = script.plan(&database("db.t4g.small")).unwrap();
        assert!(plan.is_empty(), "{plan:#?}");
        assert_eq!(script.asked("DeleteChangeSet").len(), 1, "it is deleted all the same");
    }
    let more = "<StatusReason>Export orders cannot be updated as it is in use</StatusReason>";
    let script = updated(vec![described("FAILED", "UNAVAILABLE", more)]);
    let error = error_chain::to_line(&script.plan(&database("db.t4g.small")).unwrap_err());
    assert!(error.contains("Export orders cannot be updated"), "{error}");
}

#[test]
fn an_export_that_somebody_imports_by_now_is_another_plan() {
    let outputs = "<Outputs><member><OutputKey>Db</OutputKey><OutputValue>db-1</OutputValue>\
        <ExportName>shop-db</ExportName></member></Outputs>";
    let script = updated(vec![change_set(&modified("<Replacement>False</Replacement>"), "")]);
    let answers = [
        ("DescribeStacks", vec![stack("UPDATE_COMPLETE", outputs)]),
        // The first look finds nobody.
        ("ListImports", vec![not_imported(), imports("theirs")]),
    ];
    for (action, list) in answers {
        script.gives(action, list);
    }
    let (planned, now) = (allowed(&script), allowed(&script));
    assert_ne!(planned.digest(), now.digest());
    let exports = |plan: &Plan| plan.document().effect.stack().unwrap().exports.clone();
    assert!(exports(&planned).is_empty());
    assert!(exports(&now)[0].importers.contains("theirs"));
    // All pages of them.
    let pages = vec![more(&imports("first")), imports("second")];
    script.gives("ListImports", pages);
    let importers = exports(&allowed(&script))[0].importers.clone();
    assert_eq!(importers.into_iter().collect::<Vec<_>>(), ["first", "second"]);
}

#[test]
fn a_stack_whose_settings_somebody_changed_is_another_plan() {
    let script = updated(vec![change_set(&modified("<Replacement>False</Replacement>"), "")]);
    let planned = allowed(&script);
    for (more, told) in [
        (
            "<RoleARN>arn:aws:iam::123456789012:role/other</RoleARN>",
            "its service role is \"arn:aws:iam::123456789012:role/other\", was \"\" when planned",
        ),
        (
            "<EnableTerminationProtection>true</EnableTerminationProtection>",
            "its protection from deletion is true, was false when planned",
        ),
        (
            "<NotificationARNs><member>arn:aws:sns:eu-west-1:123456789012:x</member></NotificationARNs>",
            "who is notified is [\"arn:aws:sns:eu-west-1:123456789012:x\"], was [] when planned",
        ),
        (
            "<RollbackConfiguration><MonitoringTimeInMinutes>9</MonitoringTimeInMinutes>\
             </RollbackConfiguration>",
            "its rollback configuration is ",
        ),
    ] {
        script.says("DescribeStacks", stack("UPDATE_COMPLETE", more));
        let now = allowed(&script);
        let found =
            countersign_gate::observe::differences(planned.document(), now.document()).join("; ");
        assert!(found.contains(told), "{found}");
    }
}

#[test]
fn what_a_template_may_make_has_to_be_acknowledged() {
    let script = updated(vec![]);
    let refused =
        error("InsufficientCapabilitiesException", "Requires capabilities : [CAPABILITY_IAM]");
    script.says("CreateChangeSet", refused);
    let error = error_chain::to_line(&script.plan(&database("db.t4g.large")).unwrap_err());
    assert!(error.contains("Requires capabilities : [CAPABILITY_IAM]"), "{error}");
}

#[test]
fn a_stack_that_is_busy_stuck_nested_or_protected_is_named_so() {
    for (status, more, says) in [
        ("UPDATE_IN_PROGRESS", "", "another operation is under way"),
        ("UPDATE_ROLLBACK_FAILED", "", "and cannot be updated"),
        ("ROLLBACK_COMPLETE", "", "and cannot be updated"),
        ("UPDATE_FAILED", "", "and cannot be updated"),
        ("CREATE_FAILED", "", "and cannot be updated"),
        (
            "UPDATE_COMPLETE",
            "<ParentId>arn:aws:cloudformation:r:1:stack/all/1</ParentId>",
            "is a nested stack managed by",
        ),
    ] {
        let script = Script::new(&[("DescribeStacks", vec![stack(status, more)])]);
        let error = error_chain::to_line(&script.plan(&database("db.t4g.large")).unwrap_err());
        assert!(error.contains(says), "{status}: {error}");
    }
    let protected = "<EnableTerminationProtection>true</EnableTerminationProtection>";
    let script = Script::new(&[("DescribeStacks", vec![stack("UPDATE_COMPLETE", protected)])]);
    let error = error_chain::to_line(&script.plan(&Value::Null).unwrap_err());
    assert!(error.contains("is protected from deletion"), "{error}");
}

#[test]
fn a_replacement_needs_a_rollback() {
    let more = format!("<Replacement>True</Replacement>{DETAIL}");
    let mut script = updated(vec![change_set(&modified(&more), "")]);
    script.settings = "on-failure = \"do-nothing\"";
    let allowed = json!({"replace": "allowed"});
    let proposal = proposal("shop-edge", &database("db.t4g.large"), allowed);
    let error = error_chain::to_line(&script.plan_of(proposal).unwrap_err());
    assert!(error.contains("is replaced, which the service refuses"), "{error}");
}

#[test]
fn a_macro_runs_while_planning_and_the_plan_holds_what_it_makes() {
    let made = json!({"Resources": {"Things": {"Type": "AWS::DynamoDB::Table"}}});
    let added = change("Add", "Things", "AWS::DynamoDB::Table", "");
    let script = Script::new(&[
        ("DescribeStacks", vec![absent()]),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", vec![change_set(&added, "")]),
        ("GetTemplate", vec![template(&made)]),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
    ]);
    let asked = json!({"Transform": "AWS::Serverless-2016-10-31",
        "Resources": {"Things": {"Type": "AWS::Serverless::SimpleTable"}}});
    let stack = json!({"name": "shop-edge", "template": asked,
        "capabilities": ["CAPABILITY_AUTO_EXPAND"]});
    let plan = script.plan_of(proposal("shop-edge", &asked, json!({"stack": stack})));
    let plan = plan.unwrap_or_else(|error| panic!("{}", error_chain::to_line(&error)));
    assert_eq!(plan.document().effect.stack().unwrap().template, made);
    let sent = script.asked("CreateChangeSet");
    assert!(sent[0].contains("Serverless") && !sent[1].contains("Serverless"), "{sent:?}");
}
