//! Documented behaviour of common AWS resource types: dependents, data loss and refused operations.

use countersign_manifest::document::effect::PreviewState;
use serde_json::{Value, json};

use super::cases::{changes, one, property, removed, replaced};
use super::harness::{Trial, shown};

/// A property changes, and the change set does not know whether that replaces the resource.
fn may_replace(kind: &str, name: &str, sides: [Value; 2], more: Value) -> Trial {
    let [before, after] = sides.map(|value| {
        let mut resource = property(name, value);
        resource.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        resource
    });
    let at = format!("/Properties/{name}");
    one(kind, before, after).says("It", "Modify", "Conditional").detail(&at, "Conditionally", true)
}

/// A property changes in place, under an update policy.
fn under(kind: &str, name: &str, sides: [Value; 2], policy: Value) -> Trial {
    let [before, after] =
        sides.map(|value| json!({"Properties": {name: value}, "UpdatePolicy": policy}));
    one(kind, before, after).says("It", "Modify", "False")
}

fn given(kind: &str, name: &str, before: Option<Value>, after: Option<Value>) -> Trial {
    let side = |value: Option<Value>| {
        let mut all = json!({"Name": "a"});
        if let Some(value) = value {
            all[name] = value;
        }
        json!({"Properties": all})
    };
    one(kind, side(before), side(after)).says("It", "Modify", "False")
}

fn check(cases: Vec<(&str, Trial, &str)>) {
    let found = cases.into_iter().map(|(name, trial, wanted)| {
        let found = shown(&trial.plan(), "It");
        (found != wanted).then(|| format!("{name}: wanted {wanted}, found {found}"))
    });
    let missed: Vec<String> = found.flatten().collect();
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn dependents_of_deleted_resources_are_known() {
    let gone = |kind: &str| removed(kind, json!({}));
    check(vec![
        ("service without volumes", gone("AWS::ECS::Service"), "O!"),
        (
            "service with volumes",
            removed("AWS::ECS::Service", property("VolumeConfigurations", json!([{"Name": "v"}]))),
            "D~",
        ),
        ("stream to a store", gone("AWS::KinesisFirehose::DeliveryStream"), "D~"),
        ("global cluster", gone("AWS::RDS::GlobalCluster"), "O!"),
        ("layer", gone("AWS::Lambda::LayerVersion"), "M!"),
        ("alias of a key", gone("AWS::KMS::Alias"), "O!"),
        ("renamed alias", replaced("AWS::KMS::Alias", property("A", json!(1))), "O~"),
        ("permission", replaced("AWS::Lambda::Permission", property("A", json!(1))), "R!"),
        ("task definition", replaced("AWS::ECS::TaskDefinition", property("A", json!(1))), "M!"),
        // Deleted only while nothing uses them.
        ("deployment", gone("AWS::ApiGateway::Deployment"), "M!"),
        (
            "deployment with its stage",
            removed("AWS::ApiGateway::Deployment", property("StageName", json!("prod"))),
            "O!",
        ),
        ("security group", gone("AWS::EC2::SecurityGroup"), "M!"),
        ("certificate", gone("AWS::CertificateManager::Certificate"), "M!"),
        ("cluster of services", gone("AWS::ECS::Cluster"), "M!"),
        // Others stop working.
        ("scopes", gone("AWS::Cognito::UserPoolResourceServer"), "O!"),
        ("log destination", gone("AWS::Logs::Destination"), "O!"),
        ("health check", gone("AWS::Route53::HealthCheck"), "O!"),
        ("schedules", gone("AWS::Scheduler::ScheduleGroup"), "O!"),
        ("firewall", gone("AWS::NetworkFirewall::Firewall"), "O! guard-removed"),
        ("backup plan", gone("AWS::Backup::BackupPlan"), "M! guard-removed"),
        ("connection", gone("AWS::CodeStarConnections::Connection"), "O!"),
    ]);
}

#[test]
fn a_retention_that_is_not_given_is_that_of_the_service() {
    let days = |before: Option<u32>, after: Option<u32>, kind: &str, name: &str| {
        given(kind, name, before.map(Value::from), after.map(Value::from))
    };
    let (instance, cluster) = ("AWS::RDS::DBInstance", "AWS::RDS::DBCluster");
    let (queue, archive) = ("AWS::SQS::Queue", "AWS::Events::Archive");
    let backups = "BackupRetentionPeriod";
    check(vec![
        ("backups end", days(None, Some(0), instance, backups), "D! guard-removed"),
        ("one day is left", days(Some(7), None, cluster, backups), "M! guard-removed"),
        ("backups begin", days(Some(0), Some(7), instance, backups), "O~"),
        ("more backups", days(Some(7), Some(14), instance, backups), "M!"),
        (
            "shorter than the default",
            days(None, Some(60), queue, "MessageRetentionPeriod"),
            "D~ guard-removed",
        ),
        ("back to the default", days(Some(60), None, queue, "MessageRetentionPeriod"), "M!"),
        (
            "the default itself",
            days(Some(24), None, "AWS::Kinesis::Stream", "RetentionPeriodHours"),
            "M!",
        ),
        ("an end", days(None, Some(7), archive, "RetentionDays"), "D~ guard-removed"),
        ("no end", days(Some(7), Some(0), archive, "RetentionDays"), "M!"),
        (
            "time to think",
            days(None, Some(7), "AWS::KMS::Key", "PendingWindowInDays"),
            "M! guard-removed",
        ),
        (
            "snapshots that are too old",
            days(Some(7), Some(1), "AWS::Redshift::Cluster", "AutomatedSnapshotRetentionPeriod"),
            "D~ guard-removed",
        ),
        (
            "items that expire",
            given(
                "AWS::DynamoDB::Table",
                "TimeToLiveSpecification",
                None,
                Some(json!({"AttributeName": "t", "Enabled": true})),
            ),
            "D~",
        ),
    ]);
}

#[test]
fn an_in_place_update_that_recreates_storage_is_detected() {
    let (search, cache) = ("AWS::OpenSearchService::Domain", "AWS::ElastiCache::ReplicationGroup");
    let versions = || [json!("OpenSearch_2.5"), json!("OpenSearch_2.9")];
    let shards = || [json!(2), json!(3)];
    check(vec![
        ("version", under(search, "EngineVersion", versions(), json!({})), "D~"),
        (
            "upgraded",
            under(search, "EngineVersion", versions(), json!({"EnableVersionUpgrade": true})),
            "M!",
        ),
        ("shards", under(cache, "NumNodeGroups", shards(), json!({})), "D~"),
        (
            "online",
            under(cache, "NumNodeGroups", shards(), json!({"UseOnlineResharding": true})),
            "R!",
        ),
    ]);
}

#[test]
fn what_may_be_replaced_by_the_change_set_and_never_is_needs_no_consent() {
    let (db, group) = ("AWS::RDS::DBInstance", "AWS::AutoScaling::AutoScalingGroup");
    let storage = || [json!("gp2"), json!("gp3")];
    let launch = || [json!({"Version": "1"}), json!({"Version": "2"})];
    let rolling = json!({"UpdatePolicy": {"AutoScalingRollingUpdate": {}}});
    let anew = json!({"UpdatePolicy": {"AutoScalingReplacingUpdate": {"WillReplace": true}}});
    let perhaps = json!({"UpdatePolicy": {"AutoScalingReplacingUpdate": {"WillReplace": "true"}}});
    let refused = |trial: Trial| Trial { replace: "refused", ..trial };
    check(vec![
        ("storage", refused(may_replace(db, "StorageType", storage(), json!({}))), "O~"),
        ("launch", refused(may_replace(group, "LaunchTemplate", launch(), json!({}))), "M!"),
        ("rolling", refused(may_replace(group, "LaunchTemplate", launch(), rolling)), "R!"),
        ("anew", may_replace(group, "LaunchTemplate", launch(), anew), "D~"),
        ("anew, as a text", may_replace(group, "LaunchTemplate", launch(), perhaps), "D~"),
        ("engine", may_replace(db, "Engine", [json!("mysql"), json!("postgres")], json!({})), "D~"),
    ]);
}

#[test]
fn every_protection_from_deletion_counts() {
    let balancer = json!([{"Key": "deletion_protection.enabled", "Value": "true"}]);
    for (kind, name, value) in [
        ("AWS::EKS::Cluster", "DeletionProtection", json!(true)),
        ("AWS::Logs::LogGroup", "DeletionProtectionEnabled", json!(true)),
        ("AWS::ElasticLoadBalancingV2::LoadBalancer", "LoadBalancerAttributes", balancer),
        ("AWS::VerifiedPermissions::PolicyStore", "DeletionProtection", json!({"Mode": "ENABLED"})),
        ("AWS::CloudTrail::EventDataStore", "TerminationProtectionEnabled", json!(true)),
    ] {
        let plan = removed(kind, property(name, value)).plan();
        assert_eq!(shown(&plan, "It"), "M!", "{kind}");
        let changes = &plan.document().effect.changes;
        let change = changes.iter().find(|change| change.id.name == "It").unwrap();
        assert_eq!(change.preview.state, PreviewState::Blocked, "{kind}");
    }
    let member = json!({"Properties": {"DBClusterIdentifier": "c", "DeletionProtection": true}});
    let plan = removed("AWS::RDS::DBInstance", member).plan();
    assert_eq!(shown(&plan, "It"), "O!");
    assert!(plan.document().effect.complete, "the protection of a member has no effect");
}

#[test]
fn what_is_switched_off_stops() {
    check(vec![
        (
            "key of an interface",
            changes("AWS::ApiGateway::ApiKey", "Enabled", json!(true), json!(false)),
            "O!",
        ),
        (
            "access key",
            changes("AWS::IAM::AccessKey", "Status", json!("Active"), json!("Inactive")),
            "O! identity",
        ),
        (
            "pipe",
            changes("AWS::Pipes::Pipe", "DesiredState", json!("RUNNING"), json!("STOPPED")),
            "O!",
        ),
        (
            "nodes",
            changes(
                "AWS::EKS::Nodegroup",
                "ScalingConfig",
                json!({"DesiredSize": 3}),
                json!({"DesiredSize": 0}),
            ),
            "O!",
        ),
        (
            "protection of a group",
            changes(
                "AWS::AutoScaling::AutoScalingGroup",
                "DeletionProtection",
                json!("prevent-all-deletion"),
                json!("none"),
            ),
            "M! guard-removed",
        ),
    ]);
}
