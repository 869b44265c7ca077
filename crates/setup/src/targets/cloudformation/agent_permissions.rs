//! An IAM policy that lets an agent create change sets, but not execute them.

use countersign_core::document::ids::Label;
use countersign_project::config::CloudformationTarget;
use serde_json::{Value, json};

use crate::targets::AgentPermissions;

/// Generates the permissions of `user` for the target `name`.
pub(crate) fn generate(
    name: &str,
    target: &CloudformationTarget,
    user: &Label,
) -> AgentPermissions {
    let CloudformationTarget { account, region, bucket, role, .. } = target;
    let partition = partition(region);
    let stacks: Vec<String> = target
        .stacks
        .iter()
        .map(|stack| format!("arn:{partition}:cloudformation:{region}:{account}:stack/{stack}/*"))
        .collect();
    let allow = |actions: &[&str], resource: Value, condition: Value| json!({"Effect": "Allow", "Action": actions, "Resource": resource, "Condition": condition});
    let always = || json!({});
    let mut statements = vec![
        allow(
            &[
                "cloudformation:DescribeChangeSet",
                "cloudformation:DescribeStacks",
                "cloudformation:GetTemplate",
                "cloudformation:ListChangeSets",
                "cloudformation:ListStackResources",
            ],
            json!(stacks),
            always(),
        ),
        allow(&["cloudformation:ListImports"], json!("*"), always()),
        allow(
            &["cloudformation:CreateChangeSet", "cloudformation:DeleteChangeSet"],
            json!(stacks),
            json!({"StringLike": {"cloudformation:ChangeSetName": "countersign-*"}}),
        ),
    ];
    if let Some(bucket) = bucket {
        let objects = json!(format!("arn:{partition}:s3:::{bucket}/countersign/*"));
        statements.push(allow(&["s3:GetObjectVersion", "s3:PutObject"], objects, always()));
    }
    if let Some(role) = role {
        let service = json!({"iam:PassedToService": "cloudformation.amazonaws.com"});
        let condition = json!({"StringEquals": service});
        statements.push(allow(&["iam:PassRole"], json!(role), condition));
    }
    let policy = json!({"Version": "2012-10-17", "Statement": statements});
    let file = format!("{name}.json");
    let grant = format!(
        "aws iam put-user-policy --user-name {user} --policy-name countersign-{name} --policy-document file://{}/{file}",
        AgentPermissions::FOLDER
    );
    let grant = grant.split(' ').map(str::to_owned).collect();
    AgentPermissions { file, text: format!("{policy:#}\n"), grant }
}

/// The ARN partition of a region.
fn partition(region: &str) -> &'static str {
    match region {
        _ if region.starts_with("cn-") => "aws-cn",
        _ if region.starts_with("us-gov-") => "aws-us-gov",
        _ if region.starts_with("eusc-") => "aws-eusc",
        _ if region.starts_with("us-iso-") => "aws-iso",
        _ if region.starts_with("us-isob-") => "aws-iso-b",
        _ => "aws",
    }
}
