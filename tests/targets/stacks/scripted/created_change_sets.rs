//! Failed stack creations and the configured `on-failure` action.

use countersign_manifest::document::receipt::{Fate, Outcome};

use super::Script;
use super::attempts::*;

const FAILED: [&str; 6] = ["e3", "Orders", QUEUE, "CREATE_FAILED", "no such key", "token"];
const CANCELLED: [&str; 6] =
    ["e4", "Late", QUEUE, "CREATE_FAILED", "Resource creation cancelled", "token"];

/// What a creation that failed says, after these events; newest first.
fn taken_back(settings: &'static str, status: &str, last: &[[&str; 6]]) -> Script {
    let mut script = makes(status, &[last, &[CANCELLED, FAILED]].concat());
    script.settings = settings;
    let report = applied(&script);
    assert_eq!(report.outcome(), Outcome::RolledBack, "{}", why(&report));
    assert!(why(&report).starts_with("AWS::SQS::Queue Orders: no such key"), "{}", why(&report));
    assert!(report.items()[0].item.ends_with("shop-edge/Orders"), "{:?}", report.items());
    let written = |fate: Fate| matches!(fate, Fate::Written | Fate::AlreadyWritten);
    assert!(!report.items().iter().any(|line| written(line.fate)), "{:?}", report.items());
    script
}

#[test]
fn a_creation_that_is_rolled_back_leaves_nothing_written() {
    const WHY: &str =
        "The following resource(s) failed to create: [Late, Orders]. Rollback requested by user.";
    let script = taken_back(
        "",
        "ROLLBACK_COMPLETE",
        &[
            ["e7", "shop-edge", STACK, "ROLLBACK_COMPLETE", "", "token"],
            ["e6", "Orders", QUEUE, "DELETE_COMPLETE", "", "token"],
            ["e5", "shop-edge", STACK, "ROLLBACK_IN_PROGRESS", WHY, "token"],
        ],
    );
    assert!(script.asked("CreateChangeSet")[1].contains("OnStackFailure=ROLLBACK"));
    assert_eq!(script.asked("DeleteStack").len(), 1, "that of the first look alone");
}

#[test]
fn a_creation_that_fails_takes_its_stack_along_where_that_is_configured() {
    const WHY: &str =
        "The following resource(s) failed to create: [Late, Orders]. Delete requested by user.";
    let script = taken_back(
        "on-failure = \"delete\"",
        "DELETE_COMPLETE",
        &[
            ["e7", "shop-edge", STACK, "DELETE_COMPLETE", "", "token"],
            ["e6", "Orders", QUEUE, "DELETE_COMPLETE", "", "token"],
            ["e5", "shop-edge", STACK, "DELETE_IN_PROGRESS", WHY, "token"],
        ],
    );
    assert!(script.asked("CreateChangeSet")[1].contains("OnStackFailure=DELETE"));
}
