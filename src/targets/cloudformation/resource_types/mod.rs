//! Knowledge about resource types: whether they store data, whether others depend on them, and
//! which operations AWS refuses.

pub(crate) mod tables;

use serde_json::Value;

use crate::document::json::{is_on, is_true_at, list, text};
use crate::document::stack::Said;
use crate::targets::cloudformation::resource_types::tables::{
    NameTable, PROPERTIES, TYPES, lists_property,
};

/// What deleting a resource puts at risk. A type can have several; the most severe wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DataRetention {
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
pub(crate) fn categories(kind: &str, object: &Value) -> Vec<DataRetention> {
    let Some(name) = kind.strip_prefix("AWS::") else { return vec![DataRetention::Custom] };
    let Some((service, name)) = name.split_once("::") else { return vec![DataRetention::Unknown] };
    if kind == "AWS::CloudFormation::CustomResource" {
        return vec![DataRetention::Custom];
    }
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
    let among = |table: &NameTable| lists_name(table, service, name);
    let tables = [
        (DataRetention::Data, among(&TYPES.data)),
        (DataRetention::Guarded, among(&TYPES.guarded)),
        (DataRetention::AttachedStorage, among(&TYPES.maybe)),
        (DataRetention::Endpoint, among(&TYPES.endpoint)),
        (DataRetention::Needed, among(&TYPES.needed)),
    ];
    let found: Vec<DataRetention> =
        tables.into_iter().filter(|(_, is)| *is).map(|(sort, _)| sort).collect();
    match found.is_empty() {
        false => found,
        true if among(&TYPES.stateless) => vec![DataRetention::Stateless],
        true => vec![DataRetention::Unknown],
    }
}

fn lists_name(table: &NameTable, service: &str, name: &str) -> bool {
    let rows = table.iter().filter(|(known, _)| matches_pattern(known, service));
    rows.flat_map(|(_, names)| names).any(|known| matches_pattern(known, name))
}

/// Whether a table lists a fully qualified type.
fn lists_type(table: &NameTable, kind: &str) -> bool {
    let parts = kind.strip_prefix("AWS::").and_then(|name| name.split_once("::"));
    parts.is_some_and(|(service, name)| lists_name(table, service, name))
}

/// Whether AWS deletes a resource only if nothing uses it.
pub(crate) fn is_deleted_only_if_unused(kind: &str, object: &Value) -> bool {
    // A deployment that created its own stage may delete the stage too.
    lists_type(&TYPES.unused, kind) && object.pointer("/Properties/StageName").is_none()
}

/// Whether a replacement adds a revision while users of the old one keep running.
pub(crate) fn is_revision(kind: &str) -> bool {
    lists_type(&TYPES.revisions, kind)
}

/// Whether a resource is updated in place although the change set reports a conditional
/// replacement, as it does for some properties that never cause one.
pub(crate) fn is_updated_in_place(said: &Said, after: &Value) -> bool {
    let replaces = after.pointer("/UpdatePolicy/AutoScalingReplacingUpdate/WillReplace");
    // An unresolved value may turn out to be true.
    if replaces.is_some_and(|value| *value != Value::Bool(false) && *value != "false") {
        return false;
    }
    let mut open =
        said.details.iter().filter(|detail| !["", "Never"].contains(&&*detail.recreation));
    let in_place =
        |property: &str| lists_property(&PROPERTIES.in_place, &said.resource.kind, property);
    said.details.iter().any(|detail| detail.recreation == "Conditionally")
        && open.all(|detail| {
            detail.recreation == "Conditionally"
                && detail.path.segments().nth(1).is_some_and(|property| in_place(&property))
        })
}

/// Whether replacing this type loses no data and interrupts nothing else.
pub(crate) fn is_stateless(kind: &str) -> bool {
    matches!(
        categories(kind, &Value::Null).as_slice(),
        [DataRetention::Stateless | DataRetention::Needed]
    )
}

/// Whether deletion protection would make a removal fail. Retained resources are not deleted, so
/// they are unaffected.
///
/// Source: AWS CloudFormation Template Reference, the properties below.
pub(crate) fn is_deletion_protected(object: &Value) -> bool {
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
pub(crate) fn is_protected_balancer(object: &Value) -> bool {
    list(object, "/Properties/LoadBalancerAttributes")
        .iter()
        .any(|one| text(one, "/Key") == "deletion_protection.enabled" && is_on(one, "/Value"))
}

/// Whether a resource stores or may store data.
pub(crate) fn is_stateful(kind: &str, object: &Value) -> bool {
    let held = [DataRetention::Data, DataRetention::Guarded, DataRetention::AttachedStorage];
    categories(kind, object).iter().any(|sort| held.contains(sort))
}

/// Whether a guarded resource is configured to be deleted along with its contents.
pub(crate) fn is_emptied_on_delete(kind: &str, object: &Value) -> bool {
    kind == "AWS::ECR::Repository" && is_true_at(object, "/Properties/EmptyOnDelete")
}

/// Whether deleting a type can leave a snapshot. For others that policy means deletion.
///
/// Source: AWS CloudFormation Template Reference, `DeletionPolicy`.
pub(crate) fn can_snapshot(kind: &str) -> bool {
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

/// Whether a resource has no redundancy, so that interrupting it causes an outage.
pub(crate) fn is_single_instance(kind: &str, after: &Value) -> bool {
    match kind {
        "AWS::EC2::Instance" | "AWS::Redshift::Cluster" => true,
        "AWS::RDS::DBInstance" => !is_on(after, "/Properties/MultiAZ"),
        "AWS::AmazonMQ::Broker" => text(after, "/Properties/DeploymentMode") == "SINGLE_INSTANCE",
        _ => false,
    }
}

/// Whether a name matches a pattern with at most one `*` wildcard.
pub(crate) fn matches_pattern(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == name,
        Some((start, end)) => {
            name.len() >= start.len() + end.len() && name.starts_with(start) && name.ends_with(end)
        }
    }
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
            assert_eq!(categories(kind, object), wanted, "{kind}");
        }
        assert!(is_stateless("AWS::CDK::Metadata") && !is_stateless("AWS::S3::Bucket"));
    }
}
