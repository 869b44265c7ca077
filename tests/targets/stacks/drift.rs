//! `countersign drift` for a stack that somebody else updated.

use serde_json::{Value, json};

use super::project::Project;
use crate::targets::applied::{differences, drift};

fn template(value: &str) -> Value {
    let properties = json!({"Type": "String", "Value": value});
    json!({"Resources": {"Size": {"Type": "AWS::SSM::Parameter", "Properties": properties}}})
}

#[test]
fn an_update_by_somebody_else_is_named_and_restored() {
    let project = Project::new();
    let (account, shop, stack) = (&project.account, &project.shop, "shop-edge");
    // LocalStack compares no resources, so no report is complete. `scripted` covers that part.
    let drift = || {
        let report = drift(shop, 1);
        assert!(report["unreadable"].to_string().contains("DetectStackResourceDrift"), "{report}");
        differences(&report)
    };
    shop.write("shop/edge.yaml", template("small").to_string());
    project.made(stack, &[]);
    assert_eq!(drift(), [""; 0]);
    account.deploy("UpdateStack", stack, &template("large"));
    assert_eq!(drift(), ["shop-edge .Template.Resources.Size.Properties.Value"]);
    assert_eq!(account.change_sets(stack), [""; 0]);
    shop.run(&["drift", "--trusted", ".", "--plan"]).exits(1);
    project.approve("restore-prod-main-shop-edge");
    project.apply("restore-prod-main-shop-edge", &[]).exits(0);
    assert_eq!(drift(), [""; 0]);
}
