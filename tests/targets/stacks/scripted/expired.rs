//! Credentials that expire mid-operation. LocalStack accepts any credentials.

use countersign_core::error_chain;
use countersign_manifest::document::receipt::Outcome;

use super::attempts::*;
use super::replies::*;

const SAID: &str = "The security token included in the request is expired";

fn expired() -> String {
    error("ExpiredToken", SAID)
}

const ENDED: [&str; 6] = ["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"];

#[test]
fn credentials_that_expire_before_anything_is_begun_change_nothing() {
    let script = ends("UPDATE_COMPLETE", &[ENDED]);
    let rounds = Rounds::new(&script);
    script.says("ExecuteChangeSet", expired());
    let report = rounds.round(&script, false, false);
    assert_eq!(report.outcome(), Outcome::FailedClean);
    let why = why(&report);
    assert!(why.contains("nothing was changed") && why.contains(SAID), "{why}");
    assert_eq!(script.asked("DeleteChangeSet").len(), 2, "nothing is left");
}

#[test]
fn credentials_that_expire_while_it_runs_lose_sight_of_it_until_somebody_signs_in_again() {
    let script = ends("UPDATE_IN_PROGRESS", &[]);
    let rounds = Rounds::new(&script);
    // The first is that before it is executed.
    let list = vec![events(&[BEFORE]), expired()];
    script.gives("DescribeStackEvents", list);
    let report = rounds.round(&script, false, false);
    assert_eq!(report.outcome(), Outcome::Indeterminate);
    assert!(why(&report).contains(SAID), "{}", why(&report));

    let token = script.token();
    let begun = ["e1", "shop-edge", STACK, "UPDATE_IN_PROGRESS", "User Initiated", &token];
    script.says("DescribeStackEvents", events(&[ENDED, begun, BEFORE]));
    script.says("DescribeStacks", stack("UPDATE_COMPLETE", ""));
    let report = rounds.round(&script, true, false);
    assert_eq!(report.outcome(), Outcome::Applied, "{}", why(&report));
    assert_eq!(script.asked("ExecuteChangeSet").len(), 1, "it is begun once");
}

#[test]
fn credentials_that_expire_while_a_change_set_is_read_end_the_plan() {
    let script = ends("UPDATE_COMPLETE", &[]);
    script.says("DescribeChangeSet", expired());
    let error = script.plan(&queue("3600")).unwrap_err();
    assert!(error_chain::to_line(&error).contains(SAID), "{error}");
    assert_eq!(script.asked("DeleteChangeSet").len(), 1, "it is deleted as far as that goes");
}
