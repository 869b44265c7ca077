//! Detects secrets in templates however they are declared, and keeps them out of plans.

use std::collections::BTreeSet;

use countersign_project::secrets::stack::Secrets;
use serde_json::{Value, json};

use super::stack::harness::Trial;

const MASK: &str = "hmac-sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

fn template(properties: Value) -> Value {
    json!({
        "Parameters": {"Word": {"Type": "String", "NoEcho": true}, "Plain": {"Type": "String"}},
        "Resources": {"It": {"Type": "AWS::X::Y", "Properties": properties}},
    })
}

/// Places of secrets in `seen`, as the change set shows what `asked` asks for.
fn places(asked: Value, seen: Value) -> Vec<String> {
    let (template, object) = (template(asked), json!({"Type": "AWS::X::Y", "Properties": seen}));
    let none = BTreeSet::new();
    let secrets = Secrets::new(&Value::Null, &template, &none);
    let resource = countersign_manifest::template::diff::stack_ref("It");
    let resource = countersign_manifest::document::operation::ResourceRef {
        namespace: "shop".to_owned(),
        ..resource
    };
    let found = secrets.with_partial(&object, secrets.in_change(&resource, &object));
    found.iter().map(|at| at.as_str().trim_start_matches("/Properties").to_owned()).collect()
}

#[test]
fn what_a_secret_parameter_becomes_is_secret_wherever_it_goes() {
    let word = json!({"Ref": "Word"});
    for (asked, seen, wanted) in [
        (json!({"A": word}), json!({"A": "hunter2"}), vec!["/A"]),
        (json!({"A": {"Fn::Sub": "x-${Word}"}}), json!({"A": "x-hunter2"}), vec!["/A"]),
        (json!({"A": {"Fn::Sub": ["${x}", {"x": word}]}}), json!({"A": "hunter2"}), vec!["/A"]),
        (json!({"A": {"Fn::Join": ["", ["a", word]]}}), json!({"A": "ahunter2"}), vec!["/A"]),
        (
            json!({"A": {"B": [{"C": word}]}}),
            json!({"A": {"B": [{"C": "hunter2"}]}}),
            vec!["/A/B/0/C"],
        ),
        // The service shows a whole document as one text.
        (json!({"A": {"B": word}}), json!({"A": "{\"B\":\"hunter2\"}"}), vec!["/A"]),
        // A condition may take items out, and move the others.
        (
            json!({"A": [{"Fn::If": ["c", "x", {"Ref": "AWS::NoValue"}]}, {"B": word}]}),
            json!({"A": [{"B": "hunter2"}]}),
            vec!["/A"],
        ),
        (json!({"A": {"Ref": "Plain"}}), json!({"A": "plain"}), vec![]),
        (json!({"A": word}), json!({}), vec![]),
    ] {
        assert_eq!(places(asked.clone(), seen), wanted, "{asked}");
    }
}

#[test]
fn what_is_named_like_a_secret_is_one_unless_it_only_points_to_one() {
    for (seen, wanted) in [
        (json!({"MasterUserPassword": "x"}), vec!["/MasterUserPassword"]),
        (json!({"SecretString": "x"}), vec!["/SecretString"]),
        (json!({"Passwords": ["x", "y"]}), vec!["/Passwords/0", "/Passwords/1"]),
        (
            json!({"Environment": {"Variables": {"DB_PASSWORD": "x", "SIZE": "1"}}}),
            vec!["/Environment/Variables/DB_PASSWORD"],
        ),
        (
            json!({"Environment": [{"Name": "API_TOKEN", "Value": "x"}]}),
            vec!["/Environment/0/Value"],
        ),
        (
            json!({"Environment": [{"Name": "API_TOKEN", "Type": "SECRETS_MANAGER", "Value": "x"}]}),
            vec![],
        ),
        (json!({"Secrets": [{"Name": "DB_PASSWORD", "ValueFrom": "arn:aws:x"}]}), vec![]),
        (json!({"ManageMasterUserPassword": true, "MasterUserSecret": {"KmsKeyId": "k"}}), vec![]),
        (json!({"Password": "{{resolve:secretsmanager:db:SecretString:p::8f}}"}), vec![]),
        (json!({"Password": "x{{resolve:ssm:a:1}}"}), vec!["/Password"]),
        (
            json!({"ServiceToken": "x", "ClientToken": "y", "PasswordPolicy": {"MinimumLength": 8}}),
            vec![],
        ),
        (
            json!({"MetadataOptions": {"HttpTokens": "required"}, "MaxTokens": 4096,
                "TokenValidityUnits": {"AccessToken": "hours"}, "GenerateSecret": "true"}),
            vec![],
        ),
        (
            json!({"Environment": [{"Name": "DB_PASS", "Value": "x"}, {"Name": "MAX_TOKENS", "Value": "9"},
                {"Name": "URL", "Value": "postgres://shop:x@db/shop"}]}),
            vec!["/Environment/0/Value", "/Environment/2/Value"],
        ),
        (
            json!({"UserData": {"Fn::Base64": "export DB_PASS=hunter2"}}),
            vec!["/UserData/Fn::Base64"],
        ),
        (json!({"SecretArn": "arn:aws:x", "ClientSecret": "arn:aws:x"}), vec![]),
    ] {
        assert_eq!(places(json!({}), seen.clone()), wanted, "{seen}");
    }
}

#[test]
fn a_parameter_that_becomes_a_password_is_secret_without_being_marked() {
    let template = template(json!({"Password": {"Ref": "Plain"}}));
    let none = BTreeSet::new();
    let secrets = Secrets::new(&template, &Value::Null, &none);
    assert!(secrets.parameters().contains("Plain") && secrets.parameters().contains("Word"));
}

#[test]
fn no_plan_of_a_stack_holds_a_secret_value() {
    let with = |value: &str, password: Value| {
        let side = |size: u8| {
            let mut side = template(json!({"Size": size, "Text": {"Ref": "Word"}}));
            side["Resources"]["Db"] = json!({"Type": "AWS::RDS::DBInstance", "Properties": {"MasterUserPassword": password}});
            side
        };
        let mut trial = Trial::of(Value::Null, Value::Null);
        (trial.before, trial.after) = (side(1), side(2));
        trial.parameters.insert("Word".to_owned(), json!(value));
        trial.says("It", "Modify", "False")
    };
    let word = json!({"Ref": "Word"});
    let plan = with(MASK, word.clone()).plan();
    let changes = &plan.document().effect.changes;
    assert_eq!(changes[0].sensitive[0].as_str(), "/Properties/Text");
    let named = json!({"$secret": {"name": "word", "value": MASK}});
    let mut trial = with("", word.clone());
    trial.parameters.insert("Word".to_owned(), named);
    trial.plan();
    let error = with("hunter2", word).made().unwrap_err();
    let said = std::error::Error::source(&error).unwrap().to_string();
    assert!(said.contains("parameter Word") && said.contains("masks only"), "{said}");
    assert!(!said.contains("hunter2"));
    // A name is a guess, which intake makes. It never keeps a stored plan from opening.
    with(MASK, json!("hunter2")).plan();
}
