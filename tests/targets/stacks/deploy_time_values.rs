//! Template parts that resolve only at deploy time are flagged or refused.

use serde_json::json;

use super::project::{Project, TEMPLATE};

const STACK: &str = "shop-edge";
const LATER: &str = "{{resolve:ssm:/keep}}";

/// A project whose account has that parameter.
fn project() -> Project {
    let project = Project::new();
    let body = json!({"Name": "/keep", "Type": "String", "Value": "3600"});
    project.account.json("ssm", "AmazonSSM.PutParameter", &body);
    project
}

#[test]
fn a_value_that_is_looked_up_without_a_version_is_planned_flagged_and_applied() {
    let project = project();
    for value in [format!("'{LATER}'"), "!Join [':', ['{{resolve', ssm, '/keep}}']]".to_owned()] {
        project.shop.write("shop/edge.yaml", TEMPLATE.replace("!Ref Keep", &value));
        let planned = project.plan(STACK, &[]).exits(0);
        assert!(planned.stdout.contains("looks a value up without a version"), "{planned:#?}");
    }
    project.approve(STACK);
    project.apply(STACK, &[]).exits(0);
}

#[test]
fn a_template_that_a_macro_rewrites_exits_with_its_own_code() {
    let project = project();
    project.shop.write("shop/edge.yaml", format!("Transform: Mine\n{TEMPLATE}"));
    project.plan(STACK, &[]).exits(16).says(&["a macro rewrites the template"]);
}
