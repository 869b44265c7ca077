//! Takes deletions that a protection stops, does what the program says, and applies them.

use serde_json::json;

use super::project::Project;

const STACK: &str = "shop-edge";

/// A queue, and a log group unless `protection` is `None`.
fn write_template(project: &Project, protection: Option<bool>) {
    let mut resources = json!({"Orders": {"Type": "AWS::SQS::Queue"}});
    if let Some(is_on) = protection {
        let properties = json!({"LogGroupName": "shop", "DeletionProtectionEnabled": is_on});
        resources["Log"] = json!({"Type": "AWS::Logs::LogGroup", "Properties": properties});
    }
    project.shop.write("shop/edge.yaml", json!({"Resources": resources}).to_string());
}

#[test]
fn a_protected_resource_and_a_protected_stack_can_be_deleted() {
    let project = Project::new();
    project.allows(STACK, &["AWS::Logs::LogGroup Log", "AWS::SQS::Queue Orders"]);
    write_template(&project, Some(true));
    project.made(STACK, &[]);

    write_template(&project, None);
    let blocked = project.plan(STACK, &[]).exits(0);
    assert!(blocked.advice().contains("a plan with another `--name`"), "{blocked:#?}");
    write_template(&project, Some(false));
    project.plan(STACK, &["--name", "unprotect"]).exits(0);
    project.approve("unprotect");
    project.apply("unprotect", &[]).exits(0);
    project.shop.run_advice(&blocked).exits(0);
    assert_eq!(project.changed(STACK), ["Log"]);
    project.approve(STACK);
    project.apply(STACK, &[]).exits(0);
    project.forget(STACK);

    let protect = |is_on: &str| {
        let parameters = [("StackName", STACK), ("EnableTerminationProtection", is_on)];
        let (status, answer) = project.account.request("UpdateTerminationProtection", &parameters);
        assert_eq!(status, 200, "{answer}");
    };
    protect("true");
    let command = "update-termination-protection --no-enable-termination-protection --stack-name";
    project.plan_deletion(STACK).exits(1).says(&["shop-edge is protected", command]);
    protect("false");
    project.plan_deletion(STACK).exits(0);
    project.approve(STACK);
    project.apply(STACK, &[]).exits(0);
    assert!(["", "DELETE_COMPLETE"].contains(&&*project.account.status(STACK)));
}
