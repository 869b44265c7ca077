//! The response to starting an operation is lost. The stack shows whether it started, and somebody
//! else's operation is not mistaken for it.

use countersign_manifest::document::receipt::Outcome;

use super::attempts::*;
use super::replies::*;

fn trouble() -> String {
    error("InternalFailure", "")
}

/// A stack whose change set was executed last is this one.
fn after(change_set: &str) -> String {
    stack("UPDATE_COMPLETE", &format!("<ChangeSetId>{change_set}</ChangeSetId>"))
}

#[test]
fn an_operation_whose_beginning_nobody_confirmed_is_found_and_followed() {
    let script = ends("UPDATE_COMPLETE", &[]);
    let before = || stack("CREATE_COMPLETE", "");
    // Two looks at the target, and one right after the answer was lost.
    script.gives("DescribeStacks", vec![before(), before(), before(), after(&change_set_id())]);
    let seen = events(&[
        ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", ""],
        ["e1", "shop-edge", STACK, "UPDATE_IN_PROGRESS", "User Initiated", ""],
        BEFORE,
    ]);
    let quiet = || events(&[BEFORE]);
    script.gives("DescribeStackEvents", vec![quiet(), quiet(), seen]);
    // Sent again, it is refused: the change set is being executed.
    let refused = error("InvalidChangeSetStatus", "current execution status of [EXECUTE_COMPLETE]");
    script.gives("ExecuteChangeSet", vec![trouble(), refused]);
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::Applied, "{}", why(&report));
}

#[test]
fn what_somebody_else_does_is_not_taken_for_what_was_approved() {
    let script = ends("UPDATE_COMPLETE", &[]);
    let before = || stack("CREATE_COMPLETE", "");
    let theirs = change_set_id().replace("countersign-one", "theirs");
    script.gives("DescribeStacks", vec![before(), before(), after(&theirs)]);
    let seen = events(&[
        ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "Console-ExecuteChangeSet-1"],
        ["e1", "shop-edge", STACK, "UPDATE_IN_PROGRESS", "", "Console-ExecuteChangeSet-1"],
        BEFORE,
    ]);
    script.gives("DescribeStackEvents", vec![events(&[BEFORE]), seen]);
    script.says("ExecuteChangeSet", trouble());
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::Indeterminate, "{}", why(&report));
    assert!(why(&report).contains("the operation may or may not have started"), "{}", why(&report));
}
