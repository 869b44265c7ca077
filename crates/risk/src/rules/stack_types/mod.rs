//! Knowledge about resource types: whether they store data, whether others depend on them, and
//! which operations AWS refuses.

pub mod tables;

use countersign_manifest::document::json::{is_on, is_true_at, list, text};
use countersign_manifest::document::stack::Said;
use serde_json::Value;

use crate::rules::RuleSet;
use crate::rules::format::Category;
use crate::rules::stack_types::tables::PROPERTIES;

/// What deleting a resource puts at risk. A type can have several; the most severe wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataRetention {
    /// Stores data that is deleted with it.
    Data,
    /// Stores data, and AWS refuses to delete it unless it is empty.
    Guarded,
    /// May store data in attached storage.
    AttachedStorage,
    /// Clients use a name or address that a replacement would not have.
    Endpoint,
    /// Others depend on it, but a replacement works just as well.
    Needed,
    /// Stores no data and serves nothing else.
    Stateless,
    /// The behavior depends on custom code.
    Custom,
    /// Not listed in any table.
    Unknown,
}

/// Returns all categories of a type. They can depend on the resource, `object`: an instance in a
/// database cluster stores no data of its own.
pub fn categories(rules: &RuleSet, kind: &str, object: &Value) -> Vec<DataRetention> {
    let has = |property: &str| {
        object.pointer("/Properties").is_some_and(|all| all.get(property).is_some())
    };
    match kind {
        "AWS::RDS::DBInstance" if has("DBClusterIdentifier") => {
            return vec![DataRetention::Endpoint];
        }
        "AWS::ECS::Service" if !has("VolumeConfigurations") => {
            return vec![DataRetention::Endpoint];
        }
        _ => {}
    }
    let mut declared = rules.categories(kind);
    declared.sort_by(|a, b| b.cmp(a));
    let retention = |category: &Category| match category {
        Category::Data => Some(DataRetention::Data),
        Category::EmptyOnly => Some(DataRetention::Guarded),
        Category::AttachedStorage => Some(DataRetention::AttachedStorage),
        Category::Endpoint | Category::UnusedOnly => Some(DataRetention::Endpoint),
        Category::Needed => Some(DataRetention::Needed),
        Category::Revision | Category::Stateless => None,
    };
    let found: Vec<DataRetention> = declared.iter().filter_map(retention).collect();
    let is_custom = !kind.starts_with("AWS::") || kind == "AWS::CloudFormation::CustomResource";
    match found.is_empty() {
        false => found,
        true if !declared.is_empty() => vec![DataRetention::Stateless],
        true if is_custom => vec![DataRetention::Custom],
        true => vec![DataRetention::Unknown],
    }
}

/// Whether AWS deletes a resource only if nothing uses it.
pub fn is_deleted_only_if_unused(rules: &RuleSet, kind: &str, object: &Value) -> bool {
    // A deployment that created its own stage may delete the stage too.
    rules.category(kind) == Some(Category::UnusedOnly)
        && object.pointer("/Properties/StageName").is_none()
}

/// Whether a replacement adds a revision while users of the old one keep running.
pub fn is_revision(kind: &str) -> bool {
    RuleSet::builtin().category(kind) == Some(Category::Revision)
}

/// Whether a resource is updated in place although the change set reports a conditional
/// replacement, as it does for some properties that never cause one.
pub fn is_updated_in_place(said: &Said, after: &Value) -> bool {
    let replaces = after.pointer("/UpdatePolicy/AutoScalingReplacingUpdate/WillReplace");
    // An unresolved value may turn out to be true.
    if replaces.is_some_and(|value| *value != Value::Bool(false) && *value != "false") {
        return false;
    }
    let mut open =
        said.details.iter().filter(|detail| !["", "Never"].contains(&&*detail.recreation));
    let listed = PROPERTIES.in_place.get(&said.resource.kind).map_or(&[][..], Vec::as_slice);
    let in_place = |property: &str| listed.iter().any(|name| name == property || name == "*");
    said.details.iter().any(|detail| detail.recreation == "Conditionally")
        && open.all(|detail| {
            detail.recreation == "Conditionally"
                && detail.path.segments().nth(1).is_some_and(|property| in_place(&property))
        })
}

/// Whether replacing this type loses no data and interrupts nothing else.
pub fn is_stateless(kind: &str) -> bool {
    matches!(
        categories(RuleSet::builtin(), kind, &Value::Null).as_slice(),
        [DataRetention::Stateless | DataRetention::Needed]
    )
}

/// Whether deletion protection would make a removal fail. Retained resources are not deleted, so
/// they are unaffected.
///
/// Source: AWS CloudFormation Template Reference, the properties below.
pub fn is_deletion_protected(object: &Value) -> bool {
    let on = |name: &str| {
        let at = format!("/Properties/{name}");
        let word = text(object, &at);
        is_on(object, &at) || ["ACTIVE", "ENABLED"].contains(&word)
    };
    let held = match text(object, "/Type") {
        // The cluster's setting applies instead.
        "AWS::RDS::DBInstance" if object.pointer("/Properties/DBClusterIdentifier").is_some() => {
            false
        }
        "AWS::Cognito::UserPool"
        | "AWS::DocDB::DBCluster"
        | "AWS::DocDB::GlobalCluster"
        | "AWS::EKS::Cluster"
        | "AWS::Neptune::DBCluster"
        | "AWS::Neptune::GlobalCluster"
        | "AWS::NeptuneGraph::Graph"
        | "AWS::OpenSearchServerless::Collection"
        | "AWS::QLDB::Ledger"
        | "AWS::RDS::DBCluster"
        | "AWS::RDS::DBInstance"
        | "AWS::RDS::GlobalCluster" => on("DeletionProtection"),
        "AWS::CloudTrail::EventDataStore" => on("TerminationProtectionEnabled"),
        "AWS::DSQL::Cluster" | "AWS::DynamoDB::Table" | "AWS::Logs::LogGroup" => {
            on("DeletionProtectionEnabled")
        }
        "AWS::DynamoDB::GlobalTable" => {
            let replicas = list(object, "/Properties/Replicas");
            replicas.iter().any(|replica| is_on(replica, "/DeletionProtectionEnabled"))
        }
        "AWS::EC2::Instance" => on("DisableApiTermination"),
        "AWS::ElasticLoadBalancingV2::LoadBalancer" => is_protected_balancer(object),
        "AWS::NetworkFirewall::Firewall" => on("DeleteProtection"),
        "AWS::VerifiedPermissions::PolicyStore" => on("DeletionProtection/Mode"),
        _ => false,
    };
    held && !text(object, "/DeletionPolicy").starts_with("Retain")
}

/// Whether a load balancer has deletion protection enabled.
fn is_protected_balancer(object: &Value) -> bool {
    list(object, "/Properties/LoadBalancerAttributes")
        .iter()
        .any(|one| text(one, "/Key") == "deletion_protection.enabled" && is_on(one, "/Value"))
}

/// Whether a resource stores or may store data.
pub(crate) fn is_stateful(kind: &str, object: &Value) -> bool {
    // The template has a parameter's value, and a group's instances are made to be replaced.
    if matches!(kind, "AWS::SSM::Parameter" | "AWS::AutoScaling::AutoScalingGroup") {
        return false;
    }
    let held = [DataRetention::Data, DataRetention::Guarded, DataRetention::AttachedStorage];
    categories(RuleSet::builtin(), kind, object).iter().any(|sort| held.contains(sort))
}

/// Whether a guarded resource is configured to be deleted along with its contents.
pub fn is_emptied_on_delete(kind: &str, object: &Value) -> bool {
    kind == "AWS::ECR::Repository" && is_true_at(object, "/Properties/EmptyOnDelete")
}

/// Whether deleting a type can leave a snapshot. For others that policy means deletion.
///
/// Source: AWS CloudFormation Template Reference, `DeletionPolicy`.
pub fn can_snapshot(kind: &str) -> bool {
    matches!(
        kind,
        "AWS::DocDB::DBCluster"
            | "AWS::EC2::Volume"
            | "AWS::ElastiCache::CacheCluster"
            | "AWS::ElastiCache::ReplicationGroup"
            | "AWS::Neptune::DBCluster"
            | "AWS::RDS::DBCluster"
            | "AWS::RDS::DBInstance"
            | "AWS::Redshift::Cluster"
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_type_is_what_the_worst_of_its_tables_says() {
        let null = Value::Null;
        let member = json!({"Properties": {"DBClusterIdentifier": "c"}});
        for (kind, object, wanted) in [
            ("AWS::DynamoDB::Table", &null, &[DataRetention::Data][..]),
            ("AWS::Lightsail::DiskSnapshot", &null, &[DataRetention::Data]),
            ("AWS::Omics::SequenceStore", &null, &[DataRetention::Data]),
            ("AWS::Neptune::DBInstance", &null, &[DataRetention::Endpoint]),
            ("AWS::RDS::DBInstance", &null, &[DataRetention::Data]),
            ("AWS::RDS::DBInstance", &member, &[DataRetention::Endpoint]),
            ("AWS::S3::Bucket", &null, &[DataRetention::Guarded]),
            (
                "AWS::EC2::Instance",
                &null,
                &[DataRetention::AttachedStorage, DataRetention::Endpoint],
            ),
            ("AWS::EC2::TransitGatewayRoute", &null, &[DataRetention::Endpoint]),
            ("AWS::S3::BucketPolicy", &null, &[DataRetention::Needed]),
            ("AWS::IAM::ManagedPolicy", &null, &[DataRetention::Needed]),
            ("AWS::KMS::Alias", &null, &[DataRetention::Endpoint]),
            ("AWS::ECS::Service", &null, &[DataRetention::Endpoint]),
            ("AWS::IAM::AccessKey", &null, &[DataRetention::Endpoint]),
            ("AWS::Cognito::UserPoolClient", &null, &[DataRetention::Endpoint]),
            ("AWS::ApiGateway::ApiKey", &null, &[DataRetention::Endpoint]),
            ("AWS::EFS::MountTarget", &null, &[DataRetention::Endpoint]),
            ("AWS::SES::EmailIdentity", &null, &[DataRetention::Endpoint]),
            ("AWS::SES::Template", &null, &[DataRetention::Stateless]),
            ("AWS::RDS::DBSubnetGroup", &null, &[DataRetention::Stateless]),
            ("AWS::CDK::Metadata", &null, &[DataRetention::Stateless]),
            ("AWS::Nobody::Knows", &null, &[DataRetention::Unknown]),
            ("Custom::Thing", &null, &[DataRetention::Custom]),
            ("Datadog::Monitors::Monitor", &null, &[DataRetention::Custom]),
        ] {
            assert_eq!(categories(RuleSet::builtin(), kind, object), wanted, "{kind}");
        }
        assert!(is_stateless("AWS::CDK::Metadata") && !is_stateless("AWS::S3::Bucket"));
    }
}
