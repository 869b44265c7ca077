//! The trusted stack settings are sent as configured. LocalStack ignores most of them.

use countersign_manifest::document::receipt::Outcome;
use serde_json::{Value, json};

use super::attempts::*;
use super::replies::*;

const CONFIGURED: &str = "role = \"arn:aws:iam::123456789012:role/deploy\"
notifications = [\"arn:aws:sns:eu-west-1:123456789012:deploys\"]
rollback = {alarms = [\"arn:aws:cloudwatch:eu-west-1:123456789012:alarm:errors\"], minutes = 10}";

/// What a request has to say of them.
const SENT: [&str; 5] = [
    "RoleARN=arn:aws:iam::123456789012:role/deploy",
    "NotificationARNs.member.1=arn:aws:sns:eu-west-1:123456789012:deploys",
    "RollbackConfiguration.RollbackTriggers.member.1.Arn=arn:aws:cloudwatch:eu-west-1:123456789012:alarm:errors",
    "RollbackConfiguration.RollbackTriggers.member.1.Type=AWS::CloudWatch::Alarm",
    "RollbackConfiguration.MonitoringTimeInMinutes=10",
];

/// The members of a request.
fn members(body: &str) -> Vec<String> {
    body.split('&').map(|member| member.replace("%3A", ":").replace("%2F", "/")).collect()
}

#[test]
fn role_notifications_and_rollback_are_sent_with_every_change_set() {
    let done = ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"];
    let mut script = ends("UPDATE_COMPLETE", &[done]);
    script.settings = CONFIGURED;
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::Applied, "{}", why(&report));
    let asked = script.asked("CreateChangeSet");
    assert_eq!(asked.len(), 2);
    for body in asked {
        let members = members(&body);
        for member in SENT {
            assert!(members.iter().any(|one| one == member), "no {member} in {members:#?}");
        }
        // Of a stack that is there, it is said when the change set is executed.
        assert!(!body.contains("OnStackFailure"), "{body}");
    }
}

#[test]
fn a_stack_is_deleted_with_the_configured_role() {
    let done = ["e4", "shop-edge", STACK, "DELETE_COMPLETE", "", "token"];
    let mut script = ends("DELETE_COMPLETE", &[done]);
    script.settings = CONFIGURED;
    script.gives("DeleteStack", vec![stack_deleted()]);
    // One look more than an update takes: right before the deletion.
    let there = || stack("CREATE_COMPLETE", "");
    let looks = vec![there(), there(), there(), stack("DELETE_COMPLETE", "")];
    script.gives("DescribeStacks", looks);
    let report = Rounds::to(&script, &Value::Null, json!({})).round(&script, false, false);
    assert_eq!(report.outcome(), Outcome::Applied, "{}", why(&report));
    let asked = script.asked("DeleteStack");
    let [body] = asked.as_slice() else { panic!("{asked:?}") };
    assert!(members(body).iter().any(|one| one == SENT[0]), "{body}");
}

#[test]
fn on_failure_is_sent_at_creation_for_new_stacks_and_otherwise_at_execution() {
    for (settings, new, keeps) in [
        ("", "OnStackFailure=ROLLBACK", "DisableRollback=false"),
        ("on-failure = \"delete\"", "OnStackFailure=DELETE", "DisableRollback=false"),
        ("on-failure = \"do-nothing\"", "OnStackFailure=DO_NOTHING", "DisableRollback=true"),
    ] {
        let done = ["e4", "shop-edge", STACK, "CREATE_COMPLETE", "", "token"];
        let mut script = makes("CREATE_COMPLETE", &[done]);
        script.settings = settings;
        assert_eq!(applied(&script).outcome(), Outcome::Applied);
        for body in script.asked("CreateChangeSet") {
            assert!(members(&body).iter().any(|one| one == new), "{body}");
        }
        let executed = script.asked("ExecuteChangeSet").concat();
        assert!(!executed.contains("DisableRollback"), "the change set says it: {executed}");

        let done = ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"];
        let mut script = ends("UPDATE_COMPLETE", &[done]);
        script.settings = settings;
        assert_eq!(applied(&script).outcome(), Outcome::Applied);
        let executed = script.asked("ExecuteChangeSet").concat();
        assert!(members(&executed).iter().any(|one| one == keeps), "{executed}");
    }
}
