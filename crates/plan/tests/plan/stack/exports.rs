//! Exports that other stacks import, and that an update takes away.

use countersign_manifest::document::stack::Export;
use serde_json::{Value, json};

use super::harness::{NAME, Trial, shown};

#[test]
fn an_export_that_others_import_counts_however_it_goes() {
    let output = |export: Value| json!({"Value": "x", "Export": {"Name": export}});
    let own = || json!({"Fn::Sub": "${AWS::StackName}-table"});
    let name = format!("{NAME}-table");
    let (gone, there) = ("O~", "M!");
    for (outputs, wanted) in [
        (json!({}), gone),
        (json!({"Table": {"Value": "x"}}), gone),
        (json!({"Table": output(json!("other"))}), gone),
        (json!({"Table": {"Value": "y", "Export": {"Name": own()}}}), there),
        (json!({"Table": output(json!(name))  , "More": {"Value": "z"}}), there),
        (json!({"Moved": output(own())}), there),
    ] {
        let template = |outputs: &Value| json!({"Resources": {"T": {"Type": "AWS::SNS::Topic"}}, "Outputs": outputs});
        let mut trial = Trial::of(Value::Null, Value::Null);
        trial.before = template(&json!({"Table": output(own())}));
        trial.after = template(&outputs);
        let alone = trial.plan();
        trial.exports =
            vec![Export { name: name.clone(), importers: ["shop-api".to_owned()].into() }];
        let plan = trial.plan();
        assert_eq!(shown(&plan, NAME), wanted, "{outputs}");
        let at = plan.document().effect.changes.iter().position(|one| one.id.name == NAME);
        let reasons = &plan.assessments()[at.unwrap()].reasons;
        let is_told = reasons.iter().any(|reason| reason.rule == "stack.export");
        assert_eq!(is_told, wanted == gone, "{outputs}");
        assert_eq!(shown(&alone, NAME), there, "nobody imports it: {outputs}");
    }
}
