//! Flags changes that remove or weaken a protection.
//!
//! Source: the resource schemas of CloudFormation.

use serde_json::Value;

use super::StackRuleContext;
use super::property_changes::as_integer;
use crate::document::effect::{Certainty, Class, Flag, Step};
use crate::document::ids::Pointer;
use crate::objects::class::rule_context::Findings;
use crate::targets::cloudformation::resource_types::is_protected_balancer;

/// Properties, at any depth, that protect a resource when enabled.
const SWITCHES: [&str; 22] = [
    "AtRestEncryptionEnabled",
    "CacheDataEncrypted",
    "CloudWatchEncryptionEnabled",
    "DeleteProtection",
    "DeletionProtection",
    "DeletionProtectionEnabled",
    "DisableApiTermination",
    "EnableKeyRotation",
    "EnableLogFileValidation",
    "Encrypted",
    "IsLogging",
    "ObjectLockEnabled",
    "PointInTimeRecoveryEnabled",
    "RootVolumeEncryptionEnabled",
    "S3EncryptionEnabled",
    "SSEEnabled",
    "StorageEncrypted",
    "TerminationProtected",
    "TerminationProtectionEnabled",
    "TransitEncryptionEnabled",
    "UserVolumeEncryptionEnabled",
    "VersioningConfiguration",
];

/// Longer than any number of days.
const FOREVER: i64 = i64::MAX;

/// Retention periods and counts: the property, its default, and whether lowering it deletes older
/// data immediately.
///
/// Source: the resource schemas of CloudFormation, the API references of the services.
const RETENTION_LIMITS: [(&str, i64, bool); 15] = [
    ("AutomatedSnapshotRetentionPeriod", 1, true),
    ("AutomaticBackupRetentionDays", 30, false),
    ("BackupRetentionPeriod", 1, false),
    ("ManualSnapshotRetentionPeriod", FOREVER, false),
    ("MemoryStoreRetentionPeriodInHours", 0, false),
    ("MagneticStoreRetentionPeriodInDays", 0, true),
    ("MessageRetentionPeriod", 345_600, true),
    ("MinRetentionDays", 0, false),
    ("PendingWindowInDays", 30, false),
    ("RetentionDays", FOREVER, true),
    ("RetentionInDays", FOREVER, true),
    ("RetentionPeriod", FOREVER, true),
    ("RetentionPeriodHours", 24, true),
    ("SnapshotRetentionLimit", 0, false),
    ("SnapshotRetentionPeriod", 0, false),
];

/// Retention values that mean "keep forever".
const UNLIMITED_RETENTION: [(&str, i64); 2] =
    [("ManualSnapshotRetentionPeriod", -1), ("RetentionDays", 0)];

/// Retention properties that delete automated backups when set to 0.
///
/// Source: Amazon RDS User Guide, "Disabling automated backups"; Amazon Redshift likewise.
const BACKUPS: [&str; 2] = ["AutomatedSnapshotRetentionPeriod", "BackupRetentionPeriod"];

/// Properties that protect a resource whenever they are set.
const PROTECTIVE_PROPERTIES: [&str; 8] = [
    "BackupPolicy",
    "BucketEncryption",
    "EncryptionConfiguration",
    "KmsKeyId",
    "KmsMasterKeyId",
    "LoggingConfiguration",
    "PermissionsBoundary",
    "SSESpecification",
];

/// Resource types that monitor or protect other resources.
const PROTECTIVE_TYPES: [&str; 14] = [
    "AWS::AccessAnalyzer::Analyzer",
    "AWS::Backup::BackupPlan",
    "AWS::Backup::BackupSelection",
    "AWS::CloudTrail::Trail",
    "AWS::CloudWatch::Alarm",
    "AWS::Config::ConfigRule",
    "AWS::Config::ConfigurationRecorder",
    "AWS::Detective::Graph",
    "AWS::EC2::FlowLog",
    "AWS::GuardDuty::Detector",
    "AWS::NetworkFirewall::Firewall",
    "AWS::SecurityHub::Hub",
    "AWS::WAFv2::WebACL",
    "AWS::WAFv2::WebACLAssociation",
];

const RULE: &str = "stack.guard";

pub(super) fn check(context: &StackRuleContext<'_>, out: &mut Findings) {
    if PROTECTIVE_TYPES.contains(&context.kind()) && context.case.actions.contains(&Step::Delete) {
        out.flag(Flag::GuardRemoved, RULE, "watches or protects others, and goes");
    }
    if context.changed.is_empty() {
        return;
    }
    for policy in ["DeletionPolicy", "UpdateReplacePolicy"] {
        let at = Pointer::default().join(policy);
        let keeps = |side: &Value| {
            let policy = side.get(policy).and_then(Value::as_str).unwrap_or_default();
            policy.starts_with("Retain") || policy == "Snapshot"
        };
        if keeps(context.before()) && !keeps(context.after()) {
            let says = "loses the policy that keeps what it stores";
            out.flag(Flag::GuardRemoved, RULE, says);
            out.add_at(&at, Class::Mutating, Certainty::Certain, RULE, says);
        }
    }
    for changed in context.changed {
        let Some(name) = changed.segments.last() else { continue };
        let named = |known: &str| changed.segments.iter().skip(1).any(|segment| segment == known);
        let (before, after) = (changed.before, changed.after);
        let switched = SWITCHES.into_iter().any(named) && before.is_some_and(is_on);
        if switched && !after.is_some_and(is_on) {
            out.flag(Flag::GuardRemoved, RULE, "a protection is turned off");
        }
        if PROTECTIVE_PROPERTIES.into_iter().any(named)
            && before.is_some()
            && (after.is_none() || name.ends_with("KeyId"))
        {
            out.flag(Flag::GuardRemoved, RULE, "a protection is taken away or changed");
        }
        for (size, default, expires) in
            RETENTION_LIMITS.into_iter().filter(|(size, ..)| size == name)
        {
            // Lustre has no automatic backups by default.
            let none = changed.segments.iter().any(|part| part == "LustreConfiguration");
            let kept = |side: Option<&Value>| match as_integer(side) {
                Some(given) if UNLIMITED_RETENTION.contains(&(size, given)) => FOREVER,
                Some(given) => given,
                None if none => 0,
                None => default,
            };
            let [was, is] = [before, after].map(kept);
            if is < was {
                out.flag(Flag::GuardRemoved, RULE, "keeps less, or not as long");
                if is == 0 && BACKUPS.contains(&name.as_str()) {
                    let says = "the backups that there are go";
                    out.add_at(
                        &changed.pointer,
                        Class::DataLoss,
                        Certainty::Certain,
                        "stack.backups",
                        says,
                    );
                }
                if expires {
                    let says = "what is older than the new limit goes";
                    out.add_at(
                        &changed.pointer,
                        Class::DataLoss,
                        Certainty::Possible,
                        "stack.expires",
                        says,
                    );
                }
            }
        }
    }
    if min_expiration_days(context.after()) < min_expiration_days(context.before()) {
        out.flag(Flag::GuardRemoved, RULE, "keeps less, or not as long");
        let at = Pointer::default().join("Properties").join("LifecycleConfiguration");
        let says = "what is older than the new limit goes";
        out.add_at(&at, Class::DataLoss, Certainty::Possible, "stack.expires", says);
    }
    if is_protected_balancer(context.before()) && !is_protected_balancer(context.after()) {
        out.flag(Flag::GuardRemoved, RULE, "a protection is turned off");
    }
    let ages = |side: &Value| {
        side.pointer("/Properties/TimeToLiveSpecification/Enabled").is_some_and(is_on)
    };
    if ages(context.after()) && !ages(context.before()) {
        let at = Pointer::default().join("Properties").join("TimeToLiveSpecification");
        let says = "deletes what has expired from now on";
        out.add_at(&at, Class::DataLoss, Certainty::Possible, "stack.expires", says);
    }
}

/// The shortest expiration, in days, among a bucket's enabled lifecycle rules.
fn min_expiration_days(bucket: &Value) -> i64 {
    let rules =
        bucket.pointer("/Properties/LifecycleConfiguration/Rules").and_then(Value::as_array);
    let enabled = rules.into_iter().flatten().filter(|rule| rule.get("Status").is_some_and(is_on));
    enabled.filter_map(|rule| as_integer(rule.get("ExpirationInDays"))).min().unwrap_or(i64::MAX)
}

fn is_on(value: &Value) -> bool {
    match value {
        Value::Bool(on) => *on,
        Value::String(text) => {
            ["true", "active", "enabled", "on", "prevent-all-deletion", "prevent-force-deletion"]
                .iter()
                .any(|on| text.eq_ignore_ascii_case(on))
        }
        Value::Null | Value::Number(_) | Value::Array(_) | Value::Object(_) => false,
    }
}
