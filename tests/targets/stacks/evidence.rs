//! Evidence about stacks, and a model's proposal for one.

use serde_json::{Value, json};

use super::project::{CANARY, Project, TEMPLATE};
use crate::agents::ask::configure;
use crate::agents::ask::server::Server;

#[test]
fn only_alarms_of_the_stacks_are_evidence() {
    let project = Project::new();
    let alarm = |call: &str, body: Value| {
        project.account.json("monitoring", &format!("GraniteServiceVersion20100801.{call}"), &body)
    };
    alarm(
        "PutMetricAlarm",
        json!({
            "AlarmName": "orders-wait", "MetricName": "ApproximateAgeOfOldestMessage", "Namespace": "AWS/SQS",
            "Statistic": "Maximum", "Period": 60, "EvaluationPeriods": 1, "Threshold": 600.0,
            // Otherwise the first evaluation can reset the state that is set below.
            "TreatMissingData": "ignore",
            "ComparisonOperator": "GreaterThanThreshold",
            "Dimensions": [{"Name": "QueueName", "Value": "orders"}],
        }),
    );
    alarm(
        "SetAlarmState",
        json!({
            "AlarmName": "orders-wait", "StateValue": "ALARM", "StateReason": "the oldest waits for 900 s",
        }),
    );
    let before = project.shop.run(&["evidence"]).exits(0).stdout;
    assert!(
        before.contains("other firing alarms (1)") && !before.contains("orders-wait"),
        "{before}"
    );
    project.shop.write(
        "shop/edge.yaml",
        TEMPLATE.replace("      Message", "      QueueName: orders\n      Message"),
    );
    project.made("shop-edge", &[]);
    let told = project.shop.run(&["evidence", "why are orders slow?"]).exits(0).stdout;
    for part in [
        "alarm/orders-wait: in alarm: ApproximateAgeOfOldestMessage of AWS/SQS orders",
        "  | the oldest waits for 900 s",
    ] {
        assert!(told.contains(part), "{part:?} is not in {told}");
    }
}

#[test]
fn a_model_sees_a_template_only_with_permission_and_can_change_the_stack() {
    let project = Project::new();
    let queue = |seconds: u32| json!({"Resources": {"Orders": {"Type": "AWS::SQS::Queue", "Properties": {"DelaySeconds": seconds}}}});
    project.shop.write("shop/edge.yaml", queue(5).to_string());
    project.made("shop-edge", &[]);
    let proposal = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal", "name": "later",
        "operations": [{"stack": {"name": "shop-edge", "template": queue(9)}}],
    });
    let wanted = "```yaml\nkind: Wanted\nids: [template/shop-edge]\n```";
    let server = Server::answering([wanted, r#"{"edits": []}"#, wanted, &proposal.to_string()]);
    configure(&project.shop, &server.url(), "chat", r#"send = ["objects", "events", "changes"]"#);
    let ask = || project.shop.run(&["ask", "--plan", "delay orders more", "--trusted", "."]);
    ask().exits(0).says(&["does not list templates", "nothing was planned"]);
    let first = server.requests()[1].to_string();
    assert!(
        first.contains("For a CloudFormation stack") && first.contains("template/shop-edge"),
        "{first}"
    );
    assert!(!first.contains("DelaySeconds"), "{first}");

    project.configure("send = [", "send = [\"templates\", ");
    ask().exits(0);
    assert!(server.requests()[3].to_string().contains("|       DelaySeconds: 5"));
    assert_eq!(project.change("later", "Orders")["actions"], json!(["update"]));
}

#[test]
fn a_template_that_another_tool_deployed_is_shown_without_its_secrets() {
    let project = Project::new();
    let template = json!({
        "Parameters": {
            "Keep": {"Type": "Number", "Default": "3600"},
            "Login": {"Type": "String", "NoEcho": true, "Default": CANARY},
        },
        "Resources": {"Orders": {"Type": "AWS::SQS::Queue"}},
    });
    project.account.deploy("CreateStack", "shop-edge", &template);
    let text = project.shop.run(&["evidence", "--about", "shop-edge"]).exits(0).stdout;
    assert!(text.contains("parameter Keep = 3600") && text.contains("NoEcho"), "{text}");
    assert!(!text.contains(CANARY), "{text}");
}
