//! Scripted apply attempts for one plan that updates two queues.

use std::cell::RefCell;
use std::time::Duration;

use countersign_cloudformation::execute::{StackContext, StackTimeouts, execute};
use countersign_cloudformation::preview::StackTarget;
use countersign_core::error_chain;
use countersign_gate::apply::{ExecuteContext, Report};
use countersign_plan::Plan;
use serde_json::{Value, json};

use super::replies::*;
use super::{Script, proposal};
use crate::support::apply::{
    create_local_ledger, envelope, ids, locked, now, open_local_ledger, receipt, spend, unique_id,
};

pub(super) fn queue(keep: &str) -> Value {
    json!({"Resources": {
        "Orders": {"Type": "AWS::SQS::Queue", "Properties": {"MessageRetentionPeriod": keep}},
        "Late": {"Type": "AWS::SQS::Queue", "Properties": {"MessageRetentionPeriod": keep}},
    }})
}

pub(super) fn modified(name: &str) -> String {
    let context = |keep: &str| json!({"Properties": {"MessageRetentionPeriod": keep}});
    let more = format!(
        "<PhysicalResourceId>{name}-1</PhysicalResourceId><Replacement>False</Replacement>\
         <BeforeContext>{}</BeforeContext><AfterContext>{}</AfterContext>",
        context("60"),
        context("3600")
    );
    change("Modify", name, "AWS::SQS::Queue", &more)
}

pub(super) const STACK: &str = "AWS::CloudFormation::Stack";
pub(super) const QUEUE: &str = "AWS::SQS::Queue";
pub(super) const BEFORE: [&str; 6] = ["e0", "shop-edge", STACK, "CREATE_COMPLETE", "", ""];

/// An update of two queues whose operation ends in this status, after these events.
pub(super) fn ends(status: &str, seen: &[[&str; 6]]) -> Script {
    let mut after = seen.to_vec();
    after.push(["e1", "shop-edge", STACK, "UPDATE_IN_PROGRESS", "User Initiated", "token"]);
    after.push(BEFORE);
    Script::new(&[
        (
            "DescribeStacks",
            vec![stack("CREATE_COMPLETE", ""), stack("CREATE_COMPLETE", ""), stack(status, "")],
        ),
        ("GetTemplate", vec![template(&queue("60"))]),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", vec![change_set(&(modified("Late") + &modified("Orders")), "")]),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
        ("ExecuteChangeSet", vec![executed()]),
        ("DescribeStackEvents", vec![events(&[BEFORE]), events(&after)]),
    ])
}

/// A new stack of two queues, whose creation ends in this status after these events.
pub(super) fn makes(status: &str, seen: &[[&str; 6]]) -> Script {
    let context = json!({"Properties": {"MessageRetentionPeriod": "3600"}});
    let added =
        |name| change("Add", name, QUEUE, &format!("<AfterContext>{context}</AfterContext>"));
    let before = ["e0", "shop-edge", STACK, "REVIEW_IN_PROGRESS", "User Initiated", ""];
    let begun = ["e1", "shop-edge", STACK, "CREATE_IN_PROGRESS", "User Initiated", "token"];
    let after = [seen, &[begun, before]].concat();
    // The first look makes an empty stack, and deletes it.
    let looks = vec![absent(), stack("REVIEW_IN_PROGRESS", ""), absent(), stack(status, "")];
    Script::new(&[
        ("DescribeStacks", looks),
        ("CreateChangeSet", vec![created()]),
        ("DescribeChangeSet", vec![change_set(&(added("Late") + &added("Orders")), "")]),
        ("ListChangeSets", vec![listed()]),
        ("DeleteChangeSet", vec![deleted()]),
        ("DeleteStack", vec![stack_deleted()]),
        ("ExecuteChangeSet", vec![executed()]),
        ("DescribeStackEvents", vec![events(&[before]), events(&after)]),
    ])
}

/// The rounds of one plan.
pub(super) struct Rounds {
    folder: tempfile::TempDir,
    plan: Plan,
    /// What was told while they went on.
    pub(super) told: RefCell<Vec<String>>,
}

impl Rounds {
    pub(super) fn new(script: &Script) -> Self {
        Self::of(script, json!({}))
    }

    /// With more members of the operation.
    pub(super) fn of(script: &Script, more: Value) -> Self {
        Self::to(script, &queue("3600"), more)
    }

    /// To another template; null: the stack goes.
    pub(super) fn to(script: &Script, template: &Value, more: Value) -> Self {
        let folder = tempfile::tempdir().unwrap();
        drop(create_local_ledger(&folder.path().join("ledger")));
        let plan = script.plan_of(proposal("shop-edge", template, more));
        let plan = plan.unwrap_or_else(|error| panic!("{}", error_chain::to_line(&error)));
        Self { folder, plan, told: RefCell::default() }
    }

    /// Observes again as the gate does, and applies; whoever resumes does not look before.
    pub(super) fn round(&self, script: &Script, resume: bool, interrupted: bool) -> Report {
        let ledger = open_local_ledger(&self.folder.path().join("ledger"));
        let target = script.target();
        let target = StackTarget { target: &target, connector: script.reach().for_apply() };
        if !resume {
            let proposal = self.plan.document().proposal.clone();
            let again = countersign_gate::observe::plan(proposal, &target).unwrap();
            assert_eq!(again.digest(), self.plan.digest());
        }
        let lock = locked(&ledger, "main", self.plan.digest(), resume);
        let spent = spend(&ledger, lock, &ids(&[10]), unique_id(), resume).unwrap();
        // Nobody asks to stop before the first write.
        let begun = || interrupted && !script.asked("ExecuteChangeSet").is_empty();
        let run = ExecuteContext {
            ledger: &ledger,
            spent: &spent,
            expires_at: "2026-03-01T10:00:00Z".parse().unwrap(),
            now: &now,
            interrupted: &begun,
            progress: &|line| self.told.borrow_mut().push(line.to_owned()),
            recheck: &|_| Ok(()),
        };
        let patience = StackTimeouts {
            no_response: Duration::from_secs(1),
            min_interval: Duration::from_millis(1),
            max_interval: Duration::from_millis(10),
        };
        let place = StackContext { target: &target, timeouts: patience };
        let report = execute(&self.plan, &run, place);
        let receipt =
            receipt(spent.lock(), spent.apply_id(), report.outcome(), report.items().to_vec());
        ledger.finish(spent, &envelope(&receipt), None).unwrap();
        report
    }
}

/// Plans and applies.
pub(super) fn applied(script: &Script) -> Report {
    Rounds::new(script).round(script, false, false)
}

pub(super) fn why(report: &Report) -> String {
    report.stop().map(|stop| error_chain::to_line(stop)).unwrap_or_default()
}
