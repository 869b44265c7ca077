//! Failing deletions, and stacks that change after their deletion is approved.

use countersign_manifest::document::receipt::{Fate, Outcome};
use serde_json::{Value, json};

use super::Script;
use super::attempts::*;
use super::replies::*;

/// A stack of two queues that is to be deleted, as it is right before and at the end, after these
/// events.
fn deletes(before: String, after: String, seen: &[[&str; 6]]) -> Script {
    let begun = ["e1", "shop-edge", STACK, "DELETE_IN_PROGRESS", "User Initiated", "token"];
    let seen = [seen, &[begun, BEFORE]].concat();
    let there = || stack("CREATE_COMPLETE", "");
    Script::new(&[
        ("DescribeStacks", vec![there(), there(), before, after]),
        ("GetTemplate", vec![template(&queue("60"))]),
        ("DeleteStack", vec![stack_deleted()]),
        ("DescribeStackEvents", vec![events(&[BEFORE]), events(&seen)]),
    ])
}

fn rounds(script: &Script) -> Rounds {
    Rounds::to(script, &Value::Null, json!({}))
}

#[test]
fn a_stack_that_changed_behind_its_approved_deletion_stays() {
    let later = changed("2026-01-31T10:00:00.000Z");
    for (now, says) in [
        (stack("UPDATE_COMPLETE", &later), "it has changed since it was observed"),
        (stack("UPDATE_IN_PROGRESS", ""), "it has changed since it was observed"),
        (stack("DELETE_COMPLETE", ""), "it is gone"),
        (absent(), "it is gone"),
    ] {
        let script = deletes(now.clone(), now, &[]);
        let report = rounds(&script).round(&script, false, false);
        assert_eq!(report.outcome(), Outcome::FailedClean, "{says}");
        assert!(why(&report).contains(says), "{}", why(&report));
        assert_eq!(script.asked("DeleteStack"), Vec::<String>::new());
    }
}

#[test]
fn a_deletion_that_fails_names_the_resource_that_stays() {
    const WHY: &str = "The following resource(s) failed to delete: [Orders].";
    let script = deletes(
        stack("CREATE_COMPLETE", ""),
        stack("DELETE_FAILED", ""),
        &[
            ["e5", "shop-edge", STACK, "DELETE_FAILED", WHY, "token"],
            ["e4", "Orders", QUEUE, "DELETE_FAILED", "it is in use", "token"],
            ["e3", "Late", QUEUE, "DELETE_COMPLETE", "", "token"],
        ],
    );
    let report = rounds(&script).round(&script, false, false);
    assert_eq!(report.outcome(), Outcome::Partial, "{}", why(&report));
    let says = "AWS::SQS::Queue Orders: it is in use; the stack is DELETE_FAILED";
    assert!(why(&report).starts_with(says), "{}", why(&report));
    let lines = report.items();
    let fate = |name| lines.iter().find(|line| line.item.ends_with(name)).map(|line| line.fate);
    assert_eq!(fate("shop-edge/Orders"), Some(Fate::Failed));
    assert_eq!(fate("shop-edge/Late"), Some(Fate::Written));
    assert_ne!(fate("/shop-edge"), Some(Fate::Written), "{lines:?}");
}

#[test]
fn deleting_a_stuck_stack_covers_only_existing_resources() {
    for (status, left, expected) in [
        (
            "DELETE_FAILED",
            [["Orders", "DELETE_FAILED", "o-1"], ["Late", "DELETE_COMPLETE", "l-1"]],
            vec!["Orders", "shop-edge"],
        ),
        (
            "ROLLBACK_COMPLETE",
            [["Orders", "DELETE_SKIPPED", "o-1"], ["Late", "CREATE_FAILED", ""]],
            vec!["shop-edge"],
        ),
        // A macro or a module made others of them: what is whose cannot be told.
        (
            "DELETE_FAILED",
            [["OrdersQueue", "DELETE_FAILED", "o-1"], ["Late", "DELETE_COMPLETE", "l-1"]],
            vec!["Late", "Orders", "shop-edge"],
        ),
    ] {
        let script = Script::new(&[
            ("DescribeStacks", vec![stack(status, "")]),
            ("GetTemplate", vec![template(&queue("60"))]),
            ("ListStackResources", vec![resources(&left)]),
        ]);
        let plan = script.plan(&Value::Null).unwrap();
        let changes = &plan.document().effect.changes;
        let mut names: Vec<_> = changes.iter().map(|one| one.resource.name.as_str()).collect();
        names.sort_by_key(|name| name.to_lowercase());
        assert_eq!(names, expected, "{status}");
    }
}
