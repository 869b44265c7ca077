//! Changes between plan and apply. Each is refused with its code and message, and the stack is
//! untouched.

use serde_json::{Value, json};

use super::project::{Project, TEMPLATE};
use crate::support::proxy::{Fault, Rule};
use crate::support::stacks::Account;

/// A template of somebody else.
pub(super) fn theirs(keep: &str) -> Value {
    json!({"Resources": {"Orders": {
        "Type": "AWS::SQS::Queue", "Properties": {"MessageRetentionPeriod": keep},
    }}})
}

const STACK: &str = "shop-edge";

/// A stack that is there, with an update that is approved.
fn about_to_change() -> Project {
    let project = Project::new();
    project.account.deploy("CreateStack", STACK, &theirs("3600"));
    project.approved(STACK, &[]);
    project
}

#[test]
fn a_stack_that_was_updated_is_stale() {
    let project = about_to_change();
    project.account.deploy("UpdateStack", STACK, &theirs("60"));
    project.refuses(STACK, 13, &["is stale", "shop-edge/Orders would change too"]);
}

#[test]
fn a_recreated_stack_is_detected() {
    let project = about_to_change();
    project.account.request("DeleteStack", &[("StackName", STACK)]);
    project.account.wait_until_stable(STACK);
    project.account.deploy("CreateStack", STACK, &theirs("3600"));
    project.refuses(STACK, 13, &["is stale"]);
}

#[test]
fn a_stack_that_is_gone_is_stale_and_so_is_one_that_came() {
    let project = about_to_change();
    project.account.request("DeleteStack", &[("StackName", STACK)]);
    project.account.wait_until_stable(STACK);
    project.refuses(STACK, 13, &["is stale"]);

    let project = Project::new();
    project.approved(STACK, &[]);
    project.account.deploy("CreateStack", STACK, &theirs("3600"));
    project.refuses(STACK, 13, &["is stale"]);
}

#[test]
fn a_value_of_the_parameter_store_is_the_one_that_was_approved() {
    let project = Project::new();
    let put = |value: &str| {
        let body = json!({"Name": "/keep", "Type": "String", "Value": value, "Overwrite": true});
        project.account.json("ssm", "AmazonSSM.PutParameter", &body);
    };
    put("3600");
    let by_name = "{Type: 'AWS::SSM::Parameter::Value<String>', Default: /keep}";
    let template = TEMPLATE.replace("{Type: Number, Default: 3600}", by_name);
    project.shop.write("shop/edge.yaml", template);
    project.approved(STACK, &[]);
    put("60");
    project.refuses(STACK, 13, &["is stale"]);
    put("3600");
    project.apply(STACK, &[]).exits(0);
}

#[test]
fn another_account_or_region_is_refused() {
    let project = about_to_change();
    let other = Account::new();
    project.signed_in_as(&other.0);
    let pinned = format!("pinned to {}", project.account.0);
    project.refuses(STACK, 13, &[&format!("are of account {}", other.0), &pinned]);
    project.plan(STACK, &[]).exits(13).says(&[&pinned]);
    project.signed_in_as(&project.account.0);
    project.shop.exports("AWS_ACCESS_KEY_ID", &other.0);
    project.shop.exports("AWS_SECRET_ACCESS_KEY", "secret");
    project.plan(STACK, &[]).exits(13).says(&[&pinned]);
    // A profile that is named counts, whatever the environment has.
    project.configure("region = ", "profile = \"default\"\nregion = ");
    project.plan(STACK, &[]).exits(0);
    project.configure("eu-west-1", "eu-west-2");
    project.refuses(STACK, 13, &["eu-west-2"]);
}

#[test]
fn a_change_set_that_vanishes_before_it_is_executed_changes_nothing() {
    let project = about_to_change();
    let proxy = project.proxied();
    let executes = |request: &crate::support::http::Request| says(request, "ExecuteChangeSet");
    proxy.add(Rule::each(Fault::Gate).filter(executes).times(1));
    let before = project.account.last_updated(STACK);
    let child = project.applying(STACK);
    proxy.wait_until_held(1);
    for name in project.account.change_sets(STACK) {
        let of = [("StackName", STACK), ("ChangeSetName", name.as_str())];
        assert_eq!(project.account.request("DeleteChangeSet", &of).0, 200);
    }
    proxy.forward_held();
    let run = project.shop.waited(&["apply"], child).exits(20);
    run.says(&["it has changed since it was observed"]);
    assert_eq!(project.account.last_updated(STACK), before);
    // The same plan is still good, and is gone on with.
    project.apply(STACK, &["--resume"]).exits(0);
}

#[test]
fn a_service_that_throttles_every_call_is_asked_again() {
    let project = Project::new();
    let proxy = project.proxied();
    let calls: [fn(&crate::support::http::Request) -> bool; 10] = [
        |request| says(request, "GetCallerIdentity"),
        |request| says(request, "DescribeStacks"),
        |request| says(request, "CreateChangeSet"),
        |request| says(request, "DescribeChangeSet"),
        |request| says(request, "DeleteChangeSet"),
        |request| says(request, "ExecuteChangeSet"),
        |request| says(request, "DescribeStackEvents"),
        |request| says(request, "DeleteStack"),
        |request| says(request, "GetTemplate"),
        |request| says(request, "ListChangeSets"),
    ];
    let throttle = || {
        for call in calls {
            proxy.add(Rule::each(Fault::Throttle).filter(call).times(2));
        }
    };
    throttle();
    project.approved(STACK, &[]);
    proxy.heal();
    throttle();
    project.apply(STACK, &[]).exits(0);
    assert_eq!(project.account.operations(STACK), 1);
    // Of a stack that is there, its template is asked for, too.
    proxy.heal();
    project.forget(STACK);
    throttle();
    proxy.take_requests();
    let planned = project.plan(STACK, &[]).exits(0);
    assert!(planned.stdout.starts_with("No change"), "{planned:#?}");
    let throttled = proxy.take_requests().iter().filter(|seen| seen.fault.is_some()).count();
    assert!(throttled >= 2 * 5, "{throttled}");
}

#[test]
fn no_variable_leads_to_another_endpoint() {
    let project = Project::new();
    for name in ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_CLOUDFORMATION", "AWS_ENDPOINT_URL_STS"] {
        project.shop.exports(name, "http://127.0.0.1:9");
    }
    project.approved(STACK, &[]);
    project.apply(STACK, &[]).exits(0);
}

/// Whether a request is this one.
pub(super) fn says(request: &crate::support::http::Request, action: &str) -> bool {
    String::from_utf8_lossy(&request.body).contains(&format!("Action={action}&"))
}
