//! Operation outcomes that LocalStack never produces.

use countersign_manifest::document::receipt::{Fate, Outcome};
use serde_json::json;

use super::attempts::*;
use super::replies::*;

#[test]
fn an_update_that_is_rolled_back_names_the_resource_that_failed_first() {
    let script = ends(
        "UPDATE_ROLLBACK_COMPLETE",
        &[
            ["e7", "shop-edge", STACK, "UPDATE_ROLLBACK_COMPLETE", "", "token"],
            [
                "e6",
                "shop-edge",
                STACK,
                "UPDATE_ROLLBACK_IN_PROGRESS",
                "The following resource(s) failed to update: [Orders, Late].",
                "token",
            ],
            ["e5", "Late", QUEUE, "UPDATE_FAILED", "Resource update cancelled", "token"],
            [
                "e4",
                "Orders",
                QUEUE,
                "UPDATE_FAILED",
                "Value 3600 is too long for this queue",
                "token",
            ],
            ["e3", "Orders", QUEUE, "UPDATE_IN_PROGRESS", "", "token"],
        ],
    );
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::RolledBack);
    let why = why(&report);
    assert!(why.starts_with("AWS::SQS::Queue Orders: Value 3600 is too long"), "{why}");
    let first = &report.items()[0];
    assert_eq!(
        (first.fate, first.because.as_str()),
        (Fate::Failed, "Value 3600 is too long for this queue")
    );
    assert!(first.item.ends_with("shop-edge/Orders"), "{first:?}");
}

#[test]
fn a_stack_policy_that_forbids_a_change_is_what_the_receipt_says() {
    const DENIED: &str = "Action denied by stack policy: Statement [#1] does not allow [Update:*] for resource [Late]";
    let script = ends(
        "UPDATE_ROLLBACK_COMPLETE",
        &[
            ["e5", "shop-edge", STACK, "UPDATE_ROLLBACK_COMPLETE", "", "token"],
            ["e4", "shop-edge", STACK, "UPDATE_ROLLBACK_IN_PROGRESS", "failed: [Late].", "token"],
            ["e3", "Late", QUEUE, "UPDATE_FAILED", DENIED, "token"],
        ],
    );
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::RolledBack);
    assert!(why(&report).contains(DENIED), "{}", why(&report));
}

#[test]
fn every_event_is_told_in_its_order() {
    let script = ends(
        "UPDATE_COMPLETE",
        &[
            ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"],
            ["e3", "Orders", QUEUE, "UPDATE_COMPLETE", "", "token"],
            ["e2", "Orders", QUEUE, "UPDATE_IN_PROGRESS", "", "token"],
        ],
    );
    let rounds = Rounds::new(&script);
    assert_eq!(rounds.round(&script, false, false).outcome(), Outcome::Applied);
    let told = [
        "UPDATE_IN_PROGRESS AWS::CloudFormation::Stack shop-edge: User Initiated",
        "UPDATE_IN_PROGRESS AWS::SQS::Queue Orders",
        "UPDATE_COMPLETE AWS::SQS::Queue Orders",
        "UPDATE_COMPLETE AWS::CloudFormation::Stack shop-edge",
    ];
    assert_eq!(*rounds.told.borrow(), told);
}

#[test]
fn every_page_of_the_events_is_read() {
    let script = ends("UPDATE_COMPLETE", &[]);
    let newest = ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"];
    let older = ["e1", "shop-edge", STACK, "UPDATE_IN_PROGRESS", "User Initiated", "token"];
    // The first one is what there is before it begins.
    let pages = vec![events(&[BEFORE]), more(&events(&[newest])), events(&[older, BEFORE])];
    script.gives("DescribeStackEvents", pages);
    let rounds = Rounds::new(&script);
    assert_eq!(rounds.round(&script, false, false).outcome(), Outcome::Applied);
    assert_eq!(rounds.told.borrow().len(), 2, "{:?}", rounds.told);
}

#[test]
fn an_operation_that_somebody_cancels_says_so() {
    let script = ends(
        "UPDATE_ROLLBACK_COMPLETE",
        &[
            ["e5", "shop-edge", STACK, "UPDATE_ROLLBACK_COMPLETE", "", "token"],
            ["e4", "Late", QUEUE, "UPDATE_FAILED", "Resource update cancelled", "token"],
            ["e3", "shop-edge", STACK, "UPDATE_ROLLBACK_IN_PROGRESS", "User Initiated", "token"],
        ],
    );
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::RolledBack);
    assert!(why(&report).starts_with("User Initiated"), "{}", why(&report));
}

#[test]
fn an_operation_that_takes_longer_than_the_plan_waits_goes_on_unfollowed() {
    let script =
        ends("UPDATE_IN_PROGRESS", &[["e3", "Orders", QUEUE, "UPDATE_IN_PROGRESS", "", "token"]]);
    let rounds = Rounds::of(&script, json!({"wait": {"timeoutSeconds": 1}}));
    let report = rounds.round(&script, false, false);
    assert_eq!(report.outcome(), Outcome::Indeterminate);
    let says = "it is UPDATE_IN_PROGRESS after 1 seconds, and goes on";
    assert!(why(&report).contains(says), "{}", why(&report));
}

#[test]
fn a_failed_rollback_is_a_partial_apply() {
    let script = ends(
        "UPDATE_ROLLBACK_FAILED",
        &[
            ["e5", "shop-edge", STACK, "UPDATE_ROLLBACK_FAILED", "", "token"],
            ["e4", "Orders", QUEUE, "UPDATE_FAILED", "no", "token"],
            ["e3", "Late", QUEUE, "UPDATE_COMPLETE", "", "token"],
        ],
    );
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::Partial);
    assert!(why(&report).contains("the stack is UPDATE_ROLLBACK_FAILED"));
}

#[test]
fn what_is_executed_is_the_change_set_of_the_second_look_by_its_arn_and_once() {
    let script = ends(
        "UPDATE_COMPLETE",
        &[
            ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"],
            ["e3", "shop-edge", STACK, "UPDATE_COMPLETE_CLEANUP_IN_PROGRESS", "", "token"],
        ],
    );
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::Applied, "{}", why(&report));
    let executed = script.asked("ExecuteChangeSet");
    let [body] = executed.as_slice() else { panic!("{executed:?}") };
    let arn = change_set_id().replace(':', "%3A").replace('/', "%2F");
    assert!(body.contains(&format!("ChangeSetName={arn}")), "{body}");
    assert!(
        body.contains("ClientRequestToken=countersign-") && body.contains("DisableRollback=false")
    );
    assert_eq!(script.asked("DeleteChangeSet").len(), 1, "that of the first look alone");
}

#[test]
fn a_change_set_that_is_obsolete_by_now_changes_nothing() {
    let script = ends("UPDATE_COMPLETE", &[]);
    let refused = error(
        "InvalidChangeSetStatus",
        "ChangeSet cannot be executed in its current execution status of [OBSOLETE]",
    );
    script.says("ExecuteChangeSet", refused);
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::FailedClean);
    assert!(why(&report).contains("it has changed since it was observed"), "{}", why(&report));
    assert_eq!(script.asked("DeleteChangeSet").len(), 2, "nothing is left");
}

#[test]
fn an_operation_that_was_submitted_before_is_followed() {
    let script =
        ends("UPDATE_COMPLETE", &[["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"]]);
    let twice = error("TokenAlreadyExistsException", "ClientRequestToken was used before");
    script.says("ExecuteChangeSet", twice);
    assert_eq!(applied(&script).outcome(), Outcome::Applied);
}

#[test]
fn resume_finds_the_operation_by_token_and_starts_no_new_one() {
    let script =
        ends("UPDATE_IN_PROGRESS", &[["e3", "Orders", QUEUE, "UPDATE_IN_PROGRESS", "", ""]]);
    let rounds = Rounds::new(&script);
    let report = rounds.round(&script, false, true);
    assert_eq!(report.outcome(), Outcome::Indeterminate);
    assert!(why(&report).contains("goes on without being followed"), "{}", why(&report));
    let token = script.token();
    // Meanwhile it has ended, and somebody else has begun and ended another one.
    let seen = events(&[
        ["e9", "shop-edge", STACK, "UPDATE_ROLLBACK_COMPLETE", "", "other"],
        ["e8", "Late", QUEUE, "UPDATE_FAILED", "theirs", "other"],
        ["e7", "shop-edge", STACK, "UPDATE_IN_PROGRESS", "", "other"],
        ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", &token],
        ["e3", "Orders", QUEUE, "UPDATE_COMPLETE", "", &token],
        ["e1", "shop-edge", STACK, "UPDATE_IN_PROGRESS", "", &token],
        BEFORE,
    ]);
    for (action, answer) in
        [("DescribeStackEvents", seen), ("DescribeStacks", stack("UPDATE_ROLLBACK_COMPLETE", ""))]
    {
        script.says(action, answer);
    }
    let report = rounds.round(&script, true, false);
    assert_eq!(report.outcome(), Outcome::Applied, "{}", why(&report));
    assert_eq!(script.asked("ExecuteChangeSet").len(), 1, "it is begun once");
}
