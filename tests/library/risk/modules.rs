//! Applies the labelled changes of root modules to moto with the real AWS provider, and compares
//! their verdicts with the labels and with the same changes in a stack.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::corpus::{Repository, Verdict, pairs};
use crate::library::plan::stack::harness::Trial;
use crate::support::moto::Moto;
use crate::support::trust::run;

const PROVIDER: &str = r#"
provider "aws" {
  region                      = "us-east-1"
  s3_use_path_style           = true
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
}
"#;

pub(super) fn providers() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(".cache/env/plugins").canonicalize().unwrap()
}

/// For some pairs, the same change in a stack: type, property, old and new value.
fn in_stacks() -> Value {
    let expiry = |prefix: &str, days: u32| json!({"Rules": [{"Status": "Enabled", "Prefix": prefix, "ExpirationInDays": days}]});
    let ingress = |range: &str, text: &str| json!([{"IpProtocol": "tcp", "FromPort": 1, "ToPort": 1, "CidrIp": range, "Description": text}]);
    let allow = |action: &str| json!({"Statement": [{"Effect": "Allow", "Action": action, "Resource": "*"}]});
    let trust = |who: Value| json!({"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": who}]});
    let recovery = |on: bool| json!({"PointInTimeRecoveryEnabled": on});
    let (bucket, database, group) = ("S3::Bucket", "RDS::DBInstance", "EC2::SecurityGroup");
    json!({
        "tf-bucket-expiry-longer": [bucket, "LifecycleConfiguration", expiry("", 3), expiry("", 9)],
        "tf-bucket-expiry-widened":
            [bucket, "LifecycleConfiguration", expiry("tmp/", 3), expiry("", 3)],
        "tf-bucket-versioning-off":
            [bucket, "VersioningConfiguration", {"Status": "Enabled"}, {"Status": "Suspended"}],
        "tf-capacity-maximum-up": ["AutoScaling::AutoScalingGroup", "MaxSize", "2", "6"],
        "tf-capacity-zero": ["AutoScaling::AutoScalingGroup", "MaxSize", "2", "0"],
        "tf-database-backups-longer": [database, "BackupRetentionPeriod", 7, 14],
        "tf-database-backups-off": [database, "BackupRetentionPeriod", 7, 0],
        "tf-database-major-upgrade": [database, "EngineVersion", "15.7", "16.3"],
        "tf-database-protection-off": [database, "DeletionProtection", true, false],
        "tf-dns-delegation-changed": ["Route53::RecordSet", "ResourceRecords", ["a"], ["b"]],
        "tf-dns-ttl": ["Route53::RecordSet", "TTL", "300", "60"],
        "tf-group-opened":
            [group, "SecurityGroupIngress", ingress("10.0.0.0/16", ""), ingress("0.0.0.0/0", "")],
        "tf-group-rule-description":
            [group, "SecurityGroupIngress", ingress("0.0.0.0/0", "a"), ingress("0.0.0.0/0", "b")],
        "tf-instance-user-data": ["EC2::Instance", "UserData", "echo one", "echo two"],
        "tf-key-disabled": ["KMS::Key", "Enabled", true, false],
        "tf-key-rotation-on": ["KMS::Key", "EnableKeyRotation", false, true],
        "tf-log-retention-longer": ["Logs::LogGroup", "RetentionInDays", 365, 731],
        "tf-policy-wildcard": ["IAM::Policy", "PolicyDocument", allow("s3:GetObject"), allow("*")],
        "tf-role-trusts-anyone": ["IAM::Role", "AssumeRolePolicyDocument",
            trust(json!({"Service": "ec2.amazonaws.com"})), trust(json!({"AWS": "*"}))],
        "tf-service-count-zero": ["ECS::Service", "DesiredCount", 3, 0],
        "tf-table-recovery-off":
            ["DynamoDB::Table", "PointInTimeRecoverySpecification", recovery(true), recovery(false)],
    })
}

#[test]
fn changes_to_modules_are_judged_as_labelled_and_as_in_stacks() {
    let (pairs, providers) = (pairs("opentofu"), providers().display().to_string());
    let moto = Moto::start();
    let environment = moto.environment();
    let settings = format!("kind = 'opentofu'\nproviders = '{providers}'\nenvironment = ['AWS_*']");
    let repository = Repository::new(&settings);
    // All pairs share one root module, because the provider starts slowly.
    let mut main = PROVIDER.to_owned();
    for (name, pair) in &pairs {
        repository.write(&format!("infra/{name}"), [&pair.unchanged, &pair.before]);
        main += &format!("module \"{name}\" {{ source = \"./{name}\" }}\n");
    }
    std::fs::write(repository.0.file("infra/main.tf"), main).unwrap();
    let tofu = |arguments: &[&str]| {
        let mut command = Command::new("tofu");
        command.env_clear().envs(environment.clone()).env("HOME", repository.0.root());
        run(command.current_dir(repository.0.file("infra")).args(arguments));
    };
    tofu(&["init", &format!("-plugin-dir={providers}")]);
    // moto drops some settings on creation, and keeps them on update.
    (0..2).for_each(|_| tofu(&["apply", "-auto-approve", "-parallelism=60"]));
    repository.commit();
    for (name, pair) in &pairs {
        repository.write(&format!("infra/{name}"), [&pair.unchanged, &pair.after]);
    }
    let review = repository.review(&[], environment);
    drop(moto);

    let verdict = |name: &str| Verdict::of(&review, &format!("//module.{name}."));
    let mut wrong: Vec<String> =
        pairs.iter().filter_map(|(name, pair)| pair.mismatch(name, &verdict(name))).collect();
    for (name, row) in in_stacks().as_object().unwrap() {
        let (kind, property) =
            (format!("AWS::{}", row[0].as_str().unwrap()), row[1].as_str().unwrap());
        let side = |value: &Value| json!({"It": {"Type": kind, "Properties": {property: value}}});
        let plan = Trial::of(side(&row[2]), side(&row[3])).says("It", "Modify", "False").plan();
        let (stack, module) = (&plan.assessments()[0], verdict(name));
        if (stack.class, &stack.flags) != (module.class, &module.flags) {
            wrong.push(format!("{name}: {module:?}, but in a stack {stack:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
