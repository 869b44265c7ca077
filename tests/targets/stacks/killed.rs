//! An apply killed at any request can be resumed and changes the stack once. The next plan cleans
//! up after a killed one.

use std::process::Child;
use std::time::Duration;

use countersign_cloudformation::preview::{AwsConnector, StackTarget};
use countersign_core::error_chain;
use countersign_gate::observe::PlanError;
use countersign_plan::Plan;
use countersign_project::config::{Config, Target};
use countersign_project::custody::vault::Vault;
use serde_json::{Value, json};

use super::project::Project;
use crate::support::crash::run_parallel_with;
use crate::support::localstack;
use crate::support::proxy::{Fault, Proxy, Rule};

/// More than an apply makes; the last ones are not reached.
const MOST: usize = 24;

/// What is done to a stack.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Done {
    Made,
    Changed,
    Deleted,
}

impl Done {
    /// Plans and approves it. Gives how often the stack began to change before, and by what it will be
    /// known afterwards.
    fn approved(self, project: &Project, stack: &str) -> (usize, String) {
        if self == Self::Made {
            project.approved(stack, &[]);
            return (0, stack.to_owned());
        }
        project.account.deploy("CreateStack", stack, &super::concurrent_changes::theirs("60"));
        project.allows(stack, &["AWS::SQS::Queue Orders"]);
        match self {
            Self::Deleted => {
                project.plan_deletion(stack).exits(0);
                project.approve(stack);
            }
            Self::Made | Self::Changed => project.approved(stack, &[]),
        }
        (1, project.account.stack_id(stack))
    }

    fn status(self) -> &'static str {
        match self {
            Self::Made => "CREATE_COMPLETE",
            Self::Changed => "UPDATE_COMPLETE",
            Self::Deleted => "DELETE_COMPLETE",
        }
    }
}

/// Starts a process, and kills it at its request of this number, which may arrive all the same after its
/// sender died. Whether it made so many.
fn killed_at(number: usize, proxy: &Proxy, reaches: bool, start: impl Fn() -> Child) -> bool {
    proxy.add(Rule::each(Fault::Gate).starting_at(number).times(1));
    let mut child = start();
    let reached = loop {
        if proxy.is_holding() {
            break true;
        }
        if child.try_wait().unwrap().is_some() {
            break false;
        }
        std::thread::sleep(Duration::from_millis(5));
    };
    child.kill().unwrap();
    child.wait().unwrap();
    match reaches {
        true => proxy.forward_held(),
        false => proxy.cut_held(),
    }
    proxy.heal();
    reached
}

/// Brings an interrupted apply to its end, as its messages advise. On a busy machine the emulator
/// may answer later than the short lease allows, which interrupts the apply again.
fn finish(project: &Project, stack: &str) {
    let mut options: &[&str] = &["--resume"];
    let mut may_have_ended = false;
    for _ in 0..10 {
        let run = project.apply(stack, options);
        let says = |text: &str| run.stdout.contains(text) || run.stderr.contains(text);
        match run.code {
            Some(0) => return,
            Some(12) if may_have_ended && says("was already used") => return,
            // Nothing had been spent yet.
            _ if says("no apply of this plan") => options = &[],
            Some(18 | 20 | 21 | 25) if says("the ledger") || says("its lease ended") => {
                options = &["--resume"];
                may_have_ended = true;
            }
            _ => panic!("{run:#?}"),
        }
    }
    panic!("the ledger never answers in time");
}

/// Kills applies at each request in turn, and goes on. Gives how many were reached.
fn each(done: Done, reaches: bool) -> usize {
    let project = Project::shared(6);
    let proxy = project.proxied();
    for number in 1..=MOST {
        let stack = format!("shop-{number}");
        let (before, known) = done.approved(&project, &stack);
        let was_killed = killed_at(number, &proxy, reaches, || project.applying(&stack));
        // An apply also ends early if the ledger is too slow.
        if !was_killed && project.account.status(&known) == done.status() {
            return number - 1;
        }
        finish(&project, &stack);
        assert_eq!(project.account.status(&known), done.status(), "{done:?} {number}");
        let operations = project.account.operations(&known);
        assert_eq!(operations, before + 1, "{done:?} {number}: it is done once");
    }
    panic!("an apply makes more than {MOST} requests");
}

#[test]
fn an_apply_killed_at_any_request_resumes_and_changes_the_stack_once() {
    let cases =
        [(Done::Made, true), (Done::Made, false), (Done::Changed, true), (Done::Deleted, true)];
    run_parallel_with(4, cases, |(done, reaches)| {
        let reached = each(done, reaches);
        assert!(reached >= 7, "{done:?} {reached}");
    });
}

/// Plans the stack by the program, and kills that before it has deleted its change set.
fn killed(project: &Project, stack: &str) {
    let proxy = project.proxied();
    let deletes = |request: &crate::support::http::Request| {
        super::concurrent_changes::says(request, "DeleteChangeSet")
    };
    proxy.add(Rule::each(Fault::Gate).filter(deletes).times(1));
    let mut child = project.shop.command(&project.planning(stack, &[])).spawn().unwrap();
    proxy.wait_until_held(1);
    child.kill().unwrap();
    child.wait().unwrap();
    proxy.cut_held();
    assert_eq!(project.account.change_sets(stack).len(), 1);
}

/// The next look at the stack: by the program a quarter of an hour later; here at once.
fn next(project: &Project, stack: &str, template: &Value) -> Result<Plan, PlanError> {
    let config = Config::parse(&project.shop.text("shop/countersign.toml")).unwrap();
    let (environment, name) = ("prod".parse().unwrap(), "main".parse().unwrap());
    let target = config.target(&environment, &name).unwrap();
    let Target::Cloudformation(target) = target else { panic!("{target:?}") };
    let reach = AwsConnector::new(
        project.account.access(localstack::address()),
        "main".parse().unwrap(),
        Vault::empty(),
        Default::default(),
    );
    let reach = reach.with_cleanup_age(Duration::ZERO).with_time(countersign_project::clock::now());
    let target = StackTarget { target, connector: reach };
    countersign_gate::observe::plan(super::scripted::proposal(stack, template, json!({})), &target)
}

#[test]
fn the_next_preview_cleans_up_after_a_killed_plan() {
    let (project, stack) = (Project::new(), "shop-edge");
    killed(&project, stack);
    assert_eq!(project.account.status(stack), "REVIEW_IN_PROGRESS");
    let template = json!({"Resources": {"Topic": {"Type": "AWS::SNS::Topic"}}});
    next(&project, stack, &template).unwrap();
    assert_eq!(project.account.status(stack), "", "the empty stack is gone too");
}

#[test]
fn a_plan_killed_at_any_request_leaves_nothing_that_the_next_look_does_not_delete() {
    run_parallel_with(4, [(true, true), (true, false), (false, true)], |(new, reaches)| {
        let (project, template) = (Project::new(), super::concurrent_changes::theirs("60"));
        let proxy = project.proxied();
        let other = json!({"Resources": {"Topic": {"Type": "AWS::SNS::Topic"}}});
        for number in 1..=MOST {
            let stack = format!("shop-{number}");
            if !new {
                project.account.deploy("CreateStack", &stack, &template);
            }
            let line = project.planning(&stack, &[]);
            if !killed_at(number, &proxy, reaches, || project.shop.command(&line).spawn().unwrap())
            {
                assert!(number > 5, "{new} {number}");
                return;
            }
            let status = if new { "" } else { "CREATE_COMPLETE" };
            let clean = |_| {
                // What was on its way takes its time to arrive.
                std::thread::sleep(Duration::from_millis(200));
                next(&project, &stack, &other).unwrap();
                let left = project.account.change_sets(&stack);
                left.is_empty() && project.account.status(&stack) == status
            };
            assert!((0..20).any(clean), "new: {new}, arrives: {reaches}, request {number}");
        }
        panic!("a plan makes more than {MOST} requests");
    });
}

#[test]
fn a_deletion_preview_also_cleans_up() {
    let (project, stack) = (Project::new(), "shop-edge");
    killed(&project, stack);
    let error = next(&project, stack, &Value::Null).unwrap_err();
    assert!(error_chain::to_line(&error).contains("is not there"), "{error}");
    assert_eq!(project.account.status(stack), "", "the empty stack is gone too");

    let (project, stack) = (Project::new(), "shop-edge");
    project.account.deploy("CreateStack", stack, &super::concurrent_changes::theirs("60"));
    killed(&project, stack);
    next(&project, stack, &Value::Null).unwrap();
    assert_eq!(project.account.change_sets(stack), Vec::<String>::new());
    assert_eq!(project.account.status(stack), "CREATE_COMPLETE");
}

#[test]
fn an_interrupted_plan_leaves_nothing_behind() {
    let project = Project::new();
    let proxy = project.proxied();
    let describes = |request: &crate::support::http::Request| {
        super::concurrent_changes::says(request, "DescribeChangeSet")
    };
    proxy.add(Rule::each(Fault::Gate).filter(describes).times(1));
    let stack = "shop-edge";
    let line = project.planning(stack, &[]);
    let child = project.shop.command(&line).spawn().unwrap();
    proxy.wait_until_held(1);
    let id = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(id, rustix::process::Signal::INT).unwrap();
    // Signals are seen between two requests.
    std::thread::sleep(Duration::from_millis(200));
    proxy.forward_held();
    project.shop.waited(&line, child).exits(130);
    assert_eq!(project.account.status(stack), "");
}

#[test]
fn an_apply_that_is_given_up_leaves_no_change_set_and_frees_the_target() {
    let project = Project::new();
    let proxy = project.proxied();
    let executes = |request: &crate::support::http::Request| {
        super::concurrent_changes::says(request, "ExecuteChangeSet")
    };
    let stack = "shop-edge";
    project.approved(stack, &[]);
    proxy.add(Rule::each(Fault::Gate).filter(executes).times(1));
    let mut child = project.applying(stack);
    proxy.wait_until_held(1);
    child.kill().unwrap();
    child.wait().unwrap();
    proxy.cut_held();
    proxy.heal();
    let given_up = project.apply(stack, &["--abandon", "--reason", "not today"]).exits(0);
    assert!(given_up.stdout.contains("0 written"), "{given_up:#?}");
    assert_eq!(project.account.change_sets(stack), Vec::<String>::new());
    project.forget(stack);
    project.made(stack, &[]);
}
