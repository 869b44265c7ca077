//! Code and definitions that can change after approval.

use serde_json::{Value, json};

use super::harness::{Trial, shown};

/// A resource whose properties change, as the plan flags it.
fn changed(kind: &str, before: &Value, after: &Value, replacement: &str) -> String {
    let side = |properties: &Value| json!({"It": {"Type": kind, "Properties": properties}});
    shown(&Trial::of(side(before), side(after)).says("It", "Modify", replacement).plan(), "It")
}

#[test]
fn what_is_read_from_a_bucket_without_a_version_is_flagged_like_an_image_without_a_digest() {
    let rest = |at: Value| json!({"BodyS3Location": at});
    let branches = |more: Value| {
        let own = json!({"S3Bucket": "b", "S3Key": "k", "S3ObjectVersion": "1"});
        json!({"Code": {"Fn::If": ["Unknown", own, more]}})
    };
    let (flagged, plain) = ("M! unpinned-image", "M!");
    for (kind, properties, wanted) in [
        ("AWS::Lambda::Function", json!({"Code": {"S3Bucket": "b", "S3Key": "k"}}), flagged),
        (
            "AWS::Lambda::Function",
            json!({"Code": {"S3Bucket": "b", "S3Key": "k", "S3ObjectVersion": "3xq"}}),
            plain,
        ),
        (
            "AWS::Lambda::Function",
            json!({"Code": {"S3Bucket": "b", "S3Key": "k", "S3ObjectVersion": "null"}}),
            flagged,
        ),
        ("AWS::Lambda::Function", json!({"Code": {"ZipFile": "def handler(): pass"}}), plain),
        ("AWS::Lambda::Function", branches(json!({"S3Bucket": "b", "S3Key": "k"})), flagged),
        ("AWS::Lambda::Function", branches(json!({"ZipFile": "x"})), plain),
        ("AWS::Lambda::LayerVersion", json!({"Content": {"S3Bucket": "b", "S3Key": "k"}}), flagged),
        ("AWS::ApiGateway::RestApi", rest(json!({"Bucket": "b", "Key": "k"})), flagged),
        (
            "AWS::ApiGateway::RestApi",
            rest(json!({"Bucket": "b", "Key": "k", "Version": "1"})),
            plain,
        ),
        ("AWS::ApiGateway::RestApi", rest(json!({"Bucket": "b", "Key": "k", "ETag": "1"})), plain),
        (
            "AWS::StepFunctions::StateMachine",
            json!({"DefinitionS3Location": {"Bucket": "b", "Key": "k"}}),
            flagged,
        ),
        (
            "AWS::ElasticBeanstalk::ApplicationVersion",
            json!({"SourceBundle": {"S3Bucket": "b", "S3Key": "k"}}),
            flagged,
        ),
        ("AWS::AppSync::FunctionConfiguration", json!({"CodeS3Location": "s3://b/k"}), flagged),
        ("AWS::SSM::Parameter", json!({"Tags": [{"Key": "Code", "Value": "x"}]}), plain),
    ] {
        assert_eq!(changed(kind, &json!({}), &properties, "False"), wanted, "{kind} {properties}");
    }
}

#[test]
fn an_image_whose_name_is_put_together_needs_a_digest_too() {
    let task = |name: &str| json!({"ContainerDefinitions": [{"Image": {"Fn::Sub": name}}]});
    let of = |name| changed("AWS::ECS::TaskDefinition", &json!({}), &task(name), "False");
    assert_eq!(of("${Images.RepositoryUri}:latest"), "M! unpinned-image");
    assert_eq!(of("${Images.RepositoryUri}@sha256:0123"), "M!");
}

#[test]
fn what_stays_is_flagged_only_where_it_is_read_again() {
    let function =
        |memory: u32| json!({"Code": {"S3Bucket": "b", "S3Key": "k"}, "MemorySize": memory});
    let of =
        |replacement| changed("AWS::Lambda::Function", &function(128), &function(256), replacement);
    assert_eq!(of("False"), "M!");
    assert!(of("True").ends_with(" unpinned-image"), "{}", of("True"));
}
