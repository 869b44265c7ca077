//! Cases 85 to 96 of the impact reference, and their neighbours.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{PreviewState, Step};
use countersign_manifest::document::stack::Export;
use serde_json::{Value, json};

use super::harness::{NAME, Trial, shown};

/// One resource `It`, before and after.
pub(super) fn one(kind: &str, before: Value, after: Value) -> Trial {
    let whole = |members: Value| {
        let mut resource = json!({"Type": kind});
        resource.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
        json!({"It": resource})
    };
    match (before.is_null(), after.is_null()) {
        (false, false) => Trial::of(whole(before), whole(after)),
        (false, true) => {
            let mut old = whole(before);
            old["Stays"] = json!({"Type": "AWS::SNS::Topic"});
            Trial::of(old, json!({"Stays": {"Type": "AWS::SNS::Topic"}}))
        }
        (true, _) => Trial::of(json!({"Stays": {"Type": "AWS::SNS::Topic"}}), {
            let mut new = whole(after);
            new["Stays"] = json!({"Type": "AWS::SNS::Topic"});
            new
        }),
    }
}

pub(super) fn property(name: &str, value: Value) -> Value {
    json!({"Properties": {name: value}})
}

/// A property changes in place.
pub(super) fn changes(kind: &str, name: &str, before: Value, after: Value) -> Trial {
    one(kind, property(name, before), property(name, after)).says("It", "Modify", "False")
}

pub(super) fn removed(kind: &str, members: Value) -> Trial {
    one(kind, members, Value::Null).says("It", "Remove", "")
}

pub(super) fn replaced(kind: &str, members: Value) -> Trial {
    let with = |name: &str| {
        let mut members = members.clone();
        members["Properties"]["Name"] = json!(name);
        members
    };
    one(kind, with("a"), with("b")).says("It", "Modify", "True")
}

#[test]
fn each_change_has_the_class_and_the_flags_of_the_reference() {
    let policy = |statements: Value| json!([{"PolicyName": "p", "PolicyDocument": {"Version": "2012-10-17", "Statement": statements}}]);
    let allow = |action: &str, resource: &str| json!({"Effect": "Allow", "Action": action, "Resource": resource});
    let deny = json!({"Effect": "Deny", "Action": "s3:*", "Resource": "*"});
    let read = allow("s3:GetObject", "arn:aws:s3:::a/*");
    let rule = |cidr: &str, port: u16| json!({"CidrIp": cidr, "FromPort": port, "ToPort": port, "IpProtocol": "tcp"});
    let instance = |class: &str, multi: bool| json!({"Properties": {"DBInstanceClass": class, "MultiAZ": multi}});
    let keep = json!({"UpdateReplacePolicy": "Retain"});
    let (table, bucket, db) = ("AWS::DynamoDB::Table", "AWS::S3::Bucket", "AWS::RDS::DBInstance");
    let (role, group) = ("AWS::IAM::Role", "AWS::EC2::SecurityGroup");
    let acl = "AWS::WAFv2::WebACL";
    let nat = one(
        "AWS::EC2::NatGateway",
        property("SubnetId", json!("a")),
        property("SubnetId", json!("b")),
    );
    let cases = [
        ("85", replaced("AWS::SQS::Queue", json!({})), "D!"),
        ("86 replaced, kept", replaced(bucket, keep), "O!"),
        (
            "86 removed, kept",
            removed(bucket, json!({"DeletionPolicy": "Retain"})),
            "M! irreversible",
        ),
        ("86 removed", removed(bucket, json!({})), "D~"),
        ("87 removed", removed(db, json!({})), "O!"),
        ("87 replaced", replaced(db, json!({"DeletionPolicy": "Retain"})), "D!"),
        ("87 of a cluster", removed(db, property("DBClusterIdentifier", json!("c"))), "O!"),
        ("88 secret", removed("AWS::SecretsManager::Secret", json!({})), "D!"),
        ("88 key", removed("AWS::KMS::Key", json!({})), "D!"),
        (
            "89 alone",
            one(db, instance("a", false), instance("b", false)).says("It", "Modify", "False"),
            "O~",
        ),
        (
            "89 of two",
            one(db, instance("a", true), instance("b", true)).says("It", "Modify", "False"),
            "R!",
        ),
        (
            "90 table",
            one(table, property("A", json!(1)), property("A", json!(2))).says(
                "It",
                "Modify",
                "Conditional",
            ),
            "D~",
        ),
        (
            "90 metadata",
            one("AWS::CDK::Metadata", property("A", json!(1)), property("A", json!(2))).says(
                "It",
                "Modify",
                "Conditional",
            ),
            "M~",
        ),
        (
            "90 later",
            nat.says("It", "Modify", "True").detail("/Properties/SubnetId", "Always", false),
            "O~",
        ),
        ("91", one(bucket, json!({"DeletionPolicy": "Retain"}), json!({})), "M? guard-removed"),
        (
            "92 blocks",
            one(
                acl,
                property("DefaultAction", json!({"Allow": {}})),
                property("DefaultAction", json!({"Block": {}})),
            ),
            "O?",
        ),
        (
            "92 allows",
            one(
                acl,
                property("DefaultAction", json!({"Block": {}})),
                property("DefaultAction", json!({"Allow": {}})),
            ),
            "M? exposure",
        ),
        ("93 dynamic", one(bucket, json!({}), json!({})).says("It", "Dynamic", ""), "D?"),
        ("93 custom", changes("Custom::Thing", "A", json!(1), json!(2)), "R?"),
        ("93 custom removed", removed("Custom::Thing", json!({})), "D?"),
        (
            "94 gains",
            changes(
                role,
                "Policies",
                policy(json!([read])),
                policy(json!([read, allow("iam:PassRole", "*")])),
            ),
            "M! escalation privilege",
        ),
        (
            "94 loses",
            changes(role, "Policies", policy(json!([read, deny])), policy(json!([read]))),
            "M! guard-removed privilege",
        ),
        (
            "94 the same in another order",
            changes(role, "Policies", policy(json!([read, deny])), policy(json!([deny, read]))),
            "M!",
        ),
        (
            "95 opens",
            changes(
                group,
                "SecurityGroupIngress",
                json!([rule("10.0.0.0/8", 22)]),
                json!([rule("10.0.0.0/8", 22), rule("0.0.0.0/0", 22)]),
            ),
            "M! exposure",
        ),
        (
            "95 closes",
            changes(
                group,
                "SecurityGroupIngress",
                json!([rule("10.0.0.0/8", 22), rule("10.0.0.0/8", 80)]),
                json!([rule("10.0.0.0/8", 22)]),
            ),
            "O~",
        ),
        ("96 trail", removed("AWS::CloudTrail::Trail", json!({})), "M! guard-removed"),
        ("96 none", changes("AWS::ECS::Service", "DesiredCount", json!(4), json!(0)), "O!"),
        ("fewer", changes("AWS::ECS::Service", "DesiredCount", json!(4), json!(2)), "R!"),
        ("more", changes("AWS::ECS::Service", "DesiredCount", json!(2), json!("4")), "M!"),
        ("create", one(table, Value::Null, json!({})).says("It", "Add", ""), "A!"),
        ("create custom", one("Custom::Thing", Value::Null, json!({})).says("It", "Add", ""), "A?"),
        ("tags", changes(db, "Tags", json!([]), json!([{"Key": "a", "Value": "b"}])), "M!"),
        ("unknown type", changes("AWS::Nobody::Knows", "A", json!(1), json!(2)), "R?"),
        ("unknown type removed", removed("AWS::Nobody::Knows", json!({})), "D?"),
        ("snapshot", removed("AWS::EC2::Volume", json!({"DeletionPolicy": "Snapshot"})), "O!"),
        (
            "no snapshot of a queue",
            removed("AWS::SQS::Queue", json!({"DeletionPolicy": "Snapshot"})),
            "D!",
        ),
        (
            "retained by the new template alone",
            {
                let side = |policy: Value| json!({"Properties": {"Name": policy.clone()}, "UpdateReplacePolicy": policy});
                one(table, side(json!("Delete")), side(json!("Retain")))
                    .says("It", "Modify", "True")
            },
            "D!",
        ),
        ("endpoint", removed("AWS::Lambda::Function", json!({})), "O!"),
        ("stateless", removed("AWS::ECS::TaskDefinition", json!({})), "M!"),
        ("needed", removed("AWS::IAM::Policy", json!({})), "O!"),
        ("needed, replaced", replaced("AWS::IAM::ManagedPolicy", json!({"Properties": {}})), "R!"),
        ("key", removed("AWS::IAM::AccessKey", json!({})), "O!"),
        ("client", removed("AWS::Cognito::UserPoolClient", json!({})), "O!"),
        (
            "no more backups",
            changes(db, "BackupRetentionPeriod", json!(7), json!(0)),
            "D! guard-removed",
        ),
        ("protected", removed(db, property("DeletionProtection", json!(true))), "M!"),
        ("emptied", removed("AWS::ECR::Repository", property("EmptyOnDelete", json!(true))), "D!"),
    ];
    let mut missed = Vec::new();
    for (name, trial, wanted) in cases {
        let plan = trial.plan();
        let found = shown(&plan, "It");
        if found != wanted {
            let reasons =
                plan.assessments().iter().flat_map(|one| &one.reasons).map(|one| &one.rule);
            missed.push(format!(
                "{name}: wanted {wanted}, found {found}: {:?}",
                reasons.collect::<Vec<_>>()
            ));
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

fn dependents(trial: &Trial) -> BTreeSet<String> {
    trial.plan().document().effect.impact.dependents.iter().map(ToString::to_string).collect()
}

fn id(kind: &str, name: &str) -> String {
    format!("cloudformation/{kind}/{NAME}/{name}")
}

#[test]
fn transitive_dependents_of_a_deleted_resource_are_affected() {
    let parameter = |to: Value| json!({"Type": "AWS::SSM::Parameter", "Properties": {"Value": to}});
    let resources = |name: &str| {
        json!({
            "Queue": {"Type": "AWS::SQS::Queue", "Properties": {"QueueName": name}},
            "Near": parameter(json!({"Fn::GetAtt": ["Queue", "Arn"]})),
            "Far": parameter(json!({"Fn::Sub": "x-${Near}"})),
            "After": {"Type": "AWS::SNS::Topic", "DependsOn": "Queue"},
        })
    };
    let trial = Trial::of(resources("a"), resources("b"));
    let (near, far) = (id("AWS::SSM::Parameter", "Near"), id("AWS::SSM::Parameter", "Far"));
    let replaced = trial.clone().says("Queue", "Modify", "True");
    assert_eq!(
        dependents(&replaced),
        BTreeSet::from([near.clone(), far]),
        "the change set omits them"
    );
    let service = |count: u8| {
        json!({
            "Service": {"Type": "AWS::ECS::Service", "Properties": {"DesiredCount": count}},
            "Near": parameter(json!({"Ref": "Service"})),
            "Far": parameter(json!({"Ref": "Near"})),
        })
    };
    let fewer = Trial::of(service(4), service(2)).says("Service", "Modify", "False");
    assert_eq!(dependents(&fewer), BTreeSet::from([near]), "only what is next to it");
    assert!(
        dependents(&trial.says("Queue", "Modify", "False")).is_empty(),
        "nothing is interrupted"
    );
}

#[test]
fn stacks_that_import_are_reached() {
    let template = |name: &str| {
        json!({
            "Resources": {"Table": {"Type": "AWS::DynamoDB::Table", "Properties": {"TableName": name}}},
            "Outputs": {"Table": {"Value": {"Fn::GetAtt": ["Table", "Arn"]},
                "Export": {"Name": {"Fn::Sub": "${AWS::StackName}-table"}}}},
        })
    };
    let mut trial = Trial::of(Value::Null, Value::Null);
    (trial.before, trial.after) = (template("a"), template("b"));
    let importers = ["shop-api", "shop-web"].map(str::to_owned).into();
    trial.exports = vec![Export { name: format!("{NAME}-table"), importers }];
    let trial = trial.says("Table", "Modify", "True");
    let wanted = ["shop-api", "shop-web"]
        .map(|name| format!("cloudformation/AWS::CloudFormation::Stack//{name}"));
    assert_eq!(dependents(&trial), wanted.into());
    assert_eq!(shown(&trial.plan(), "Table"), "D!");
}

#[test]
fn deleting_a_stack_deletes_all_but_retained_resources() {
    let resources = json!({
        "Table": {"Type": "AWS::DynamoDB::Table"},
        "Kept": {"Type": "AWS::DynamoDB::Table", "DeletionPolicy": "Retain"},
        "Policy": {"Type": "AWS::IAM::Policy"},
    });
    let plan = Trial::of(resources, Value::Null).plan();
    let found = ["Table", "Kept", "Policy", NAME].map(|name| shown(&plan, name));
    assert_eq!(found, ["D!", "M! irreversible", "O!", "M!"]);
    let effect = &plan.document().effect;
    assert!(effect.complete && effect.impact.delete == 4 && effect.waves.len() == 1);
}

#[test]
fn what_is_protected_from_deletion_is_not_planned_to_go() {
    let table = |more: Value| {
        let mut table = json!({"Type": "AWS::DynamoDB::Table",
            "Properties": {"DeletionProtectionEnabled": true}});
        table.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        json!({"It": table})
    };
    let whole = Trial::of(table(json!({})), Value::Null);
    let part = removed("AWS::RDS::DBInstance", property("DeletionProtection", json!(true)));
    for trial in [whole, part] {
        let plan = trial.plan();
        let effect = &plan.document().effect;
        let change = effect.changes.iter().find(|change| change.id.name == "It").unwrap();
        assert_eq!(change.preview.state, PreviewState::Blocked);
        assert!(!effect.complete);
    }
    let kept = Trial::of(table(json!({"DeletionPolicy": "Retain"})), Value::Null).plan();
    assert!(kept.document().effect.complete);
}

#[test]
fn a_new_stack_is_additive_and_one_wave() {
    let resources = json!({"A": {"Type": "AWS::SQS::Queue"}, "B": {"Type": "AWS::SNS::Topic"}});
    let plan = Trial::of(Value::Null, resources).says("A", "Add", "").says("B", "Add", "").plan();
    let effect = &plan.document().effect;
    assert_eq!((effect.impact.create, effect.waves.len(), effect.complete), (3, 1, true));
    assert_eq!(effect.impact.namespaces, [NAME]);
    assert!(effect.impact.cluster_scoped.is_empty());
}

#[test]
fn a_replacement_needs_consent_unless_only_a_stateless_one_may_come() {
    let state = |trial: Trial| {
        let plan = Trial { replace: "refused", ..trial }.plan();
        let effect = &plan.document().effect;
        let change = effect.changes.iter().find(|change| change.id.name == "It").unwrap();
        (change.preview.state, change.preview.because.to_string(), effect.complete)
    };
    let renamed = |kind: &str, how: &str| {
        let trial = one(kind, property("Name", json!("a")), property("Name", json!("b")));
        trial.says("It", "Modify", how).detail("/Properties/Name", "Always", true)
    };
    for (kind, how, said) in [
        ("AWS::SQS::Queue", "True", "/Properties/Name cannot be changed in place"),
        ("AWS::IAM::Policy", "True", "/Properties/Name cannot be changed in place"),
        ("AWS::SQS::Queue", "Conditional", "/Properties/Name may not be changeable in place"),
    ] {
        let (state, because, complete) = state(renamed(kind, how));
        assert_eq!((state, complete), (PreviewState::Blocked, false), "{kind} {how}");
        assert_eq!(because, format!("{said}; the operation lacks `replace: allowed`"));
    }
    let free = state(renamed("AWS::CDK::Metadata", "Conditional"));
    assert_eq!(free, (PreviewState::Server, String::new(), true));
    let plan = renamed("AWS::SQS::Queue", "True").plan();
    let change = &plan.document().effect.changes[0];
    assert_eq!(change.actions, [Step::Delete, Step::Create]);
    assert_eq!(change.replace_paths[0].as_str(), "/Properties/Name");
}

#[test]
fn what_no_change_set_says_is_found_in_the_templates() {
    let queue = |depends: Value| json!({"Type": "AWS::SQS::Queue", "DependsOn": depends});
    let topic = json!({"Type": "AWS::SNS::Topic"});
    let of = |queue: Value| json!({"Queue": queue, "Topic": topic});
    let order = Trial::of(of(queue(json!([]))), of(queue(json!(["Topic"]))));
    assert_eq!(shown(&order.plan(), "Queue"), "M?");
    // An output, which no resource has.
    let mut output = Trial::of(of(queue(json!([]))), of(queue(json!([]))));
    output.after["Outputs"] = json!({"Url": {"Value": {"Ref": "Queue"}}});
    let plan = output.plan();
    assert_eq!(shown(&plan, NAME), "M!");
    assert_eq!(plan.document().effect.changes.len(), 1);
    // A resource whose condition does not hold, and a number that is written as a text.
    let side = |size: Value, name: &str| {
        json!({
            "Conditions": {"Never": {"Fn::Equals": [{"Ref": "AWS::Region"}, "nowhere"]}},
            "Resources": {
                "Queue": {"Type": "AWS::SQS::Queue", "Properties": {"DelaySeconds": size}},
                "Absent": {"Type": "AWS::SQS::Queue", "Condition": "Never", "Properties": {"QueueName": name}},
            },
        })
    };
    let mut same = Trial::of(Value::Null, Value::Null);
    (same.before, same.after) = (side(json!(5), "a"), side(json!("5"), "b"));
    assert!(same.plan().is_empty());
}

#[test]
fn a_condition_on_what_the_stack_makes_itself_binds() {
    let policy = |source: Value| {
        let statement = json!({"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage",
            "Resource": "*", "Condition": {"ArnEquals": {"aws:SourceArn": source}}});
        let document = json!({"Version": "2012-10-17", "Statement": [statement]});
        let trial = Trial::of(
            Value::Null,
            json!({
                "T": {"Type": "AWS::SNS::Topic"},
                "P": {"Type": "AWS::SQS::QueuePolicy", "Properties": {"PolicyDocument": document}},
            }),
        );
        let trial = trial.says("T", "Add", "").says("P", "Add", "");
        let at = "/Properties/PolicyDocument/Statement/0/Condition/ArnEquals/aws:SourceArn";
        shown(&Trial { later: vec![("P", at)], ..trial }.plan(), "P")
    };
    assert!(!policy(json!({"Ref": "T"})).contains("exposure"));
    // Nobody knows what that will be.
    assert!(policy(json!({"Fn::GetAtt": ["Elsewhere", "Arn"]})).contains("exposure"));
}
