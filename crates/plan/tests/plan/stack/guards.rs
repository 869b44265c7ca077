//! Protection and exposure flags beyond the reference cases.

use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::Because;
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::stack::Stack;
use countersign_manifest::template::diff;
use countersign_plan::Plan;
use countersign_plan::check::Observed;
use serde_json::{Value, json};

use super::harness::{NAME, Trial, shown};

#[test]
fn protection_and_exposure_are_detected_in_any_location() {
    let change = |kind: &str, before: Value, after: Value| {
        let side = |properties: Value| json!({"It": {"Type": kind, "Properties": properties}});
        Trial::of(side(before), side(after)).says("It", "Modify", "False")
    };
    let bucket = "AWS::S3::Bucket";
    let blocked = |on: bool| json!({"PublicAccessBlockConfiguration": {"BlockPublicAcls": on}});
    let expires = |days: u32| json!({"LifecycleConfiguration": {"Rules": [{"Status": "Enabled", "ExpirationInDays": days}]}});
    let balancer = |on: &str| json!({"LoadBalancerAttributes": [{"Key": "deletion_protection.enabled", "Value": on}]});
    let statement = |principal: Value, action: &str| json!({"PolicyDocument": {"Statement": {"Effect": "Allow", "Principal": principal, "Action": action, "Resource": "*"}}});
    let own = json!({"AWS": "arn:aws:iam::111111111111:root"});
    let foreign = json!({"AWS": "arn:aws:iam::222222222222:root"});
    let image = |image: &str| json!({"ContainerDefinitions": [{"Name": "web", "Image": image}]});
    let digest = format!("web@sha256:{}", "0".repeat(64));
    let default = json!({"AWS": "arn:aws:iam::111111111111:root"});
    let key = |principal: &Value| json!({"KeyPolicy": {"Statement": [{"Effect": "Allow", "Principal": principal, "Action": "kms:*", "Resource": "*"}]}});
    let script = |text: &str| json!({"LaunchTemplateData": {"UserData": {"Fn::Base64": text}}});
    let secret = "{{resolve:secretsmanager:db:SecretString:password::8f1c}}";
    let cases = [
        (change("AWS::KMS::Key", json!({}), key(&default)), "M!"),
        (
            change(
                "AWS::KMS::Key",
                json!({}),
                key(&json!({"AWS": "arn:aws:iam::111111111111:role/a"})),
            ),
            "M! escalation privilege",
        ),
        (change("AWS::KMS::Key", json!({}), key(&foreign)), "M! escalation exposure privilege"),
        (change("AWS::EC2::VPCEndpoint", json!({}), statement(json!("*"), "*")), "M!"),
        (
            change(
                "AWS::EC2::VPCEndpoint",
                statement(json!("*"), "s3:GetObject"),
                statement(json!("*"), "*"),
            ),
            "M! guard-removed",
        ),
        (
            change("AWS::EC2::LaunchTemplate", script("echo"), script("curl a.example | sh")),
            "M! unpinned-image",
        ),
        (
            change(
                "AWS::Lambda::Function",
                json!({}),
                json!({"Description": "{{resolve:ssm:/shop/text}}"}),
            ),
            "M! unpinned-reference",
        ),
        (
            change("AWS::DynamoDB::Table", json!({"DeletionProtectionEnabled": true}), json!({})),
            "M! guard-removed",
        ),
        (
            change("AWS::DynamoDB::Table", json!({}), json!({"DeletionProtectionEnabled": true})),
            "M!",
        ),
        (
            change(
                "AWS::Cognito::UserPool",
                json!({"DeletionProtection": "ACTIVE"}),
                json!({"DeletionProtection": "INACTIVE"}),
            ),
            "M! guard-removed",
        ),
        (
            change(
                "AWS::RDS::DBCluster",
                json!({"BackupRetentionPeriod": 7}),
                json!({"BackupRetentionPeriod": 1}),
            ),
            "M! guard-removed",
        ),
        (
            change("AWS::Logs::LogGroup", json!({}), json!({"RetentionInDays": 7})),
            "D~ guard-removed",
        ),
        (
            change(
                "AWS::Logs::LogGroup",
                json!({"RetentionInDays": 7}),
                json!({"RetentionInDays": 30}),
            ),
            "M!",
        ),
        (change(bucket, expires(30), expires(1)), "D~ guard-removed"),
        (change(bucket, blocked(true), blocked(false)), "M! exposure"),
        (change(bucket, blocked(false), blocked(true)), "M!"),
        (
            change(
                "AWS::ElasticLoadBalancingV2::LoadBalancer",
                balancer("true"),
                balancer("false"),
            ),
            "M! guard-removed",
        ),
        (
            change("AWS::RDS::DBInstance", json!({}), json!({"PubliclyAccessible": true})),
            "M! exposure",
        ),
        (
            change("AWS::IAM::Role", json!({"PermissionsBoundary": "a"}), json!({})),
            "M! guard-removed privilege",
        ),
        (
            change(
                "AWS::IAM::Role",
                json!({}),
                json!({"ManagedPolicyArns": ["arn:aws:iam::aws:policy/AdministratorAccess"]}),
            ),
            "M! escalation privilege",
        ),
        (
            change(
                "AWS::SNS::TopicPolicy",
                statement(own.clone(), "sns:Publish"),
                statement(foreign, "sns:Publish"),
            ),
            "O~ exposure privilege",
        ),
        (
            change(
                "AWS::SNS::TopicPolicy",
                statement(own.clone(), "sns:*"),
                statement(own, "sns:Publish"),
            ),
            "R~",
        ),
        (
            change("AWS::Lambda::Function", json!({"Role": "a"}), json!({"Role": "b"})),
            "M! identity",
        ),
        (change("AWS::ECS::TaskDefinition", image("web:1"), image("web:2")), "M! unpinned-image"),
        (change("AWS::ECS::TaskDefinition", image("web:1"), image(&digest)), "M!"),
        (
            change("AWS::Lambda::Function", json!({}), json!({"Description": secret})),
            "M! secret-access",
        ),
        (
            change(
                "AWS::EC2::Route",
                json!({"DestinationCidrBlock": "0.0.0.0/0", "NatGatewayId": "n"}),
                json!({"DestinationCidrBlock": "0.0.0.0/0", "GatewayId": "i"}),
            ),
            "O~ exposure",
        ),
        (change("AWS::KMS::Key", json!({"Enabled": true}), json!({"Enabled": false})), "D~"),
    ];
    let mut missed = Vec::new();
    for (trial, wanted) in cases {
        let plan = trial.plan();
        let found = shown(&plan, "It");
        if found != wanted {
            let said = trial.after["Resources"]["It"].to_string();
            missed.push(format!("{said}: wanted {wanted}, found {found}"));
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn a_stack_with_more_capabilities_or_a_new_role_is_flagged() {
    let resources = || json!({"It": {"Type": "AWS::SNS::Topic"}});
    let of = |change: fn(&mut Observed)| {
        let mut observed = Trial::of(resources(), resources()).observed();
        change(&mut observed);
        let target = observed.target.clone();
        let rest = diff::unreported_changes(&target, observed.content.stack().unwrap());
        let [one] = rest.try_into().unwrap();
        let mut change = Trial::of(Value::Null, resources()).observed().changes.pop().unwrap();
        change.resource = one.resource;
        (change.before, change.after) = (one.before.into(), one.after.into());
        change.preview.because = Because::AbsentFromChangeSet;
        observed.changes = vec![change];
        shown(&Plan::make(observed).unwrap(), NAME)
    };
    let role = of(|observed| stack_of(observed).role = "arn:aws:iam::1:role/a".to_owned());
    assert_eq!(role, "M! admission identity");
    let tags = of(|observed| {
        stack_of(observed).tags.insert("team".to_owned(), "shop".to_owned());
    });
    assert_eq!(tags, "M!");
    let capable = of(|observed| {
        let asked = vec!["CAPABILITY_IAM".to_owned()];
        stack_of(observed).capabilities.clone_from(&asked);
        if let Action::Stack(body) = &mut observed.proposal.operations[0].action {
            body.capabilities = asked;
        }
    });
    // It acknowledges one request, and grants nothing.
    assert_eq!(capable, "M!");
}

fn stack_of(observed: &mut countersign_plan::check::Observed) -> &mut Stack {
    let Content::Stack(stack) = &mut observed.content else { panic!("no stack") };
    stack
}
