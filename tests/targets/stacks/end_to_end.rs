//! A stack from its template to the receipt.

use serde_json::{Value, json};

use super::project::{Project, TEMPLATE};
use crate::cli::shop::Shop;
use crate::support::localstack;
use crate::support::stacks::Account;

#[test]
fn a_stack_is_made_changed_and_deleted_as_planned_and_approved() {
    let project = Project::new();
    let (account, shop, stack) = (&project.account, &project.shop, "shop-edge");
    shop.write("shop/edge.yaml", TEMPLATE);
    project.allows(stack, &["AWS::SQS::Queue Orders"]);
    let planned = project.plan(stack, &[]).exits(0);
    assert!(planned.stdout.contains("AWS::SQS::Queue"), "{planned:#?}");
    assert_eq!(account.status(stack), "", "planning leaves nothing behind");
    project.approve(stack);
    let applied = project.apply(stack, &[]).exits(0);
    assert!(applied.stdout.contains("output  Orders = http"), "{applied:#?}");
    assert_eq!(account.status(stack), "CREATE_COMPLETE");
    assert_eq!(account.change_sets(stack), Vec::<String>::new());
    let log = shop.run(&["log", "plans/shop-edge"]).exits(0);
    assert!(log.stdout.contains("Orders"), "{log:#?}");

    project.forget(stack);
    let same = project.plan(stack, &[]).exits(0);
    assert!(same.stdout.starts_with("No change"), "{same:#?}");

    let given = json!([{"ParameterKey": "Keep", "ParameterValue": "7200"}]);
    shop.write("shop/keep.json", given.to_string());
    project.plan(stack, &["--parameters", "keep.json"]).exits(0);
    assert_eq!(account.change_sets(stack), Vec::<String>::new());
    let queue = project.change(stack, "Orders");
    assert_eq!(queue["before"]["Properties"]["MessageRetentionPeriod"], "3600");
    assert_eq!(queue["after"]["Properties"]["MessageRetentionPeriod"], "7200");
    assert_eq!(queue["actions"], json!(["update"]));
    project.approve(stack);
    project.apply(stack, &[]).exits(0);
    assert_eq!(account.status(stack), "UPDATE_COMPLETE");

    project.forget(stack);
    // The stack keeps the value that it has, whatever the default is.
    let same = project.plan(stack, &[]).exits(0);
    assert!(same.stdout.starts_with("No change"), "{same:#?}");

    project.plan_deletion(stack).exits(0);
    assert_eq!(project.change(stack, "Orders")["after"], Value::Null);
    let id = account.stack_id(stack);
    project.approve(stack);
    project.apply(stack, &[]).exits(0);
    assert_eq!(account.status(&id), "DELETE_COMPLETE");
}

#[test]
fn the_region_is_that_of_the_environment_or_of_the_profile() {
    let (account, shop) = (Account::new(), Shop::bare());
    std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
    let keys = format!("aws_access_key_id = {}\naws_secret_access_key = secret\n", account.0);
    shop.write("alice/.aws/credentials", format!("[default]\n{keys}[far]\n{keys}"));
    let line = ["init", "--stack", "shop-*", "--endpoint", localstack::address()];
    shop.run(&line).exits(1).says(&["no region is named", "--region"]);
    let regions = "[default]\nregion = eu-central-1\n[profile far]\nregion = us-east-2\n";
    shop.write("alice/.aws/config", regions);
    shop.run(&line).exits(0);
    assert!(shop.text("shop/countersign.toml").contains("region = \"eu-central-1\""));
    let far = shop.run(&[&line[..], &["--profile", "far"]].concat()).exits(0);
    assert!(far.stdout.contains("region = \"us-east-2\""), "{far:#?}");
    shop.exports("AWS_REGION", "");
    shop.exports("AWS_DEFAULT_REGION", "eu-west-3");
    let exported = shop.run(&line).exits(0);
    assert!(exported.stdout.contains("region = \"eu-west-3\""), "{exported:#?}");
}

#[test]
fn a_replacement_needs_consent() {
    let project = Project::new();
    let stack = "shop-edge";
    project.allows(stack, &["AWS::SQS::Queue Orders"]);
    let named = TEMPLATE.replace("      Message", "      QueueName: one\n      Message");
    project.shop.write("shop/edge.yaml", &named);
    project.made(stack, &[]);
    project.shop.write("shop/edge.yaml", named.replace("QueueName: one", "QueueName: two"));
    let blocked = project.plan(stack, &[]).exits(0);
    assert!(blocked.stdout.contains("BLOCKED"), "{blocked:#?}");
    assert!(blocked.stdout.contains("--allow-replace`"), "{blocked:#?}");
    project.plan(stack, &["--allow-replace"]).exits(0);
    let queue = project.change(stack, "Orders");
    assert_eq!(queue["actions"], json!(["delete", "create"]));
    project.approve(stack);
    project.apply(stack, &[]).exits(0);
    assert_eq!(project.account.status(stack), "UPDATE_COMPLETE");
}

#[test]
fn an_edit_that_no_change_set_reports_is_planned_and_applied() {
    let project = Project::new();
    let stack = "shop-edge";
    project.made(stack, &[]);
    let more = format!("{TEMPLATE}  Name: {{Value: !GetAtt Orders.QueueName}}\n");
    project.shop.write("shop/edge.yaml", more);
    project.plan(stack, &[]).exits(0);
    let itself = project.change(stack, stack);
    assert_eq!(itself["preview"]["because"], "absent from the change set");
    project.approve(stack);
    let applied = project.apply(stack, &[]).exits(0);
    assert!(applied.stdout.contains("output  Name = shop-edge-Orders"), "{applied:#?}");
}

#[test]
fn what_the_service_refuses_is_said_at_once_and_leaves_nothing() {
    let project = Project::new();
    let stack = "shop-edge";
    project.shop.write("shop/edge.yaml", TEMPLATE.replace("!GetAtt Orders.Arn", "!Ref Nobody"));
    project.plan(stack, &[]).exits(1).says(&["Nobody"]);
    assert_eq!(project.account.status(stack), "");
    project.shop.write("shop/edge.yaml", TEMPLATE.replace(", Default: 3600", ""));
    project.plan(stack, &[]).exits(1).says(&["parameter Keep has no value, and no default"]);
    project.plan("other", &[]).exits(1).says(&["stack \"other\" is outside the scope"]);
    project.plan_deletion(stack).exits(1).says(&["stack shop-edge is not there"]);
}

#[test]
fn a_stack_that_fails_says_which_resource_and_why() {
    let project = Project::new();
    let stack = "shop-edge";
    // CloudFormation takes the change set, and SQS refuses the name.
    let bad = TEMPLATE.replace("      Message", "      QueueName: not a name!\n      Message");
    project.shop.write("shop/edge.yaml", bad);
    project.approved(stack, &[]);
    project.apply(stack, &[]).exits(23).says(&[
        "AWS::SQS::Queue Orders",
        "Can only include alphanumeric characters",
        "the service rolled everything back",
    ]);
    assert_eq!(project.account.status(stack), "ROLLBACK_COMPLETE");
    let told = project.shop.run(&["evidence", "what failed?"]).exits(0).stdout;
    for part in ["stack/shop-edge: ROLLBACK_COMPLETE", "Can only include alphanumeric characters"] {
        assert!(told.contains(part), "{part:?} is not in {told}");
    }
    // Its resources are gone already, so nothing is lost with what is left of it.
    project.shop.write("shop/edge.yaml", TEMPLATE);
    project.plan(stack, &[]).exits(1).says(&["it can only be deleted"]);
    project.forget(stack);
    let planned = project.plan_deletion(stack).exits(0);
    assert!(planned.stdout.contains("Plan: 1 to destroy."), "{planned:#?}");
    project.approve(stack);
    project.apply(stack, &[]).exits(0);
    // The plan that was applied stays as it is.
    project.plan(stack, &[]).exits(0).says(&["Wrote plans/shop-edge-2/plan.json"]);
}

#[test]
fn a_template_too_large_for_a_request_goes_through_a_bucket() {
    let project = Project::new();
    let stack = "shop-edge";
    let mut template = "Resources:\n".to_owned();
    for at in 0..60 {
        let text = format!("{at} {}", "x".repeat(1000));
        template.push_str(&format!(
            "  Value{at}:\n    Type: AWS::SSM::Parameter\n    Properties: {{Type: String, Value: '{text}'}}\n"
        ));
    }
    project.shop.write("shop/edge.yaml", template);
    project.plan(stack, &[]).exits(1).says(&["name a `bucket` for it in countersign.toml"]);
    let bucket = localstack::bucket().url;
    let name = bucket.strip_prefix("s3://").unwrap().split('/').next().unwrap();
    project.configure("region = ", &format!("bucket = \"{name}\"\nregion = "));
    project.plan(stack, &[]).exits(1).says(&["the bucket is not versioned"]);
    let versions = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    let (status, answer) =
        localstack::request("PUT", &format!("/{name}?versioning"), versions.as_bytes());
    assert_eq!(status, 200, "{answer}");
    project.approved(stack, &[]);
    assert_eq!(project.account.status(stack), "");
    project.apply(stack, &[]).exits(0);
    assert_eq!(project.account.status(stack), "CREATE_COMPLETE");
}

#[test]
fn commands_of_the_aws_cli_become_plans() {
    let (project, stack) = (Project::new(), "shop-edge");
    project.allows(stack, &["AWS::SQS::Queue Orders"]);
    let plan = |answer: &str| {
        project.shop.fed(&["plan", "-f", "-", "--name", stack], answer.as_bytes()).exits(0);
        project.change(stack, "Orders")["after"].clone()
    };
    let deploy = "aws cloudformation deploy --template-file queue.yaml \\\n  --stack-name shop-edge --parameter-overrides Keep=7200";
    let queue = plan(&format!(
        "Save this as `queue.yaml`:\n\n```yaml\n{TEMPLATE}```\n\n```bash\n{deploy}\n```\n"
    ));
    assert_eq!(queue["Properties"]["MessageRetentionPeriod"], "7200");
    assert_eq!(project.account.status(stack), "");
    project.approve(stack);
    project.apply(stack, &[]).exits(0);
    project.forget(stack);
    assert_eq!(plan("aws cloudformation delete-stack --stack-name shop-edge"), Value::Null);
    assert_eq!(project.account.status(stack), "CREATE_COMPLETE");
}
