//! Reads the bill of the AWS account that has the resources of a root module.

use std::collections::BTreeMap;

use countersign_cloudformation::client::{AwsClient, AwsConfig};
use countersign_cloudformation::preview::gather_cost;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::json::text;
use countersign_project::config::OpentofuTarget;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::evidence::FactSet;

use crate::Session;
use crate::targets::kinds::RESPONSE_TIMEOUT;
use crate::targets::scoped_variables;

/// Asks Cost Explorer, with the credentials that the module gets, if it has resources in AWS.
pub(super) fn add_fact(
    module: &OpentofuTarget,
    environment: &Label,
    session: &Session<'_>,
    found: &mut FactSet,
) -> Result<(), WorkflowError> {
    if !found.billable.iter().any(|(resource, _)| resource.kind.starts_with("aws_")) {
        return Ok(());
    }
    let client = AwsClient::connect(&access(module, environment, session)?)
        .map_err(WorkflowError::general)?;
    let account = client.identity().map_err(WorkflowError::general)?.account;
    // A provider can assume a role in another account.
    let owners =
        found.billable.iter().filter_map(|(_, state)| text(state, "/arn").split(':').nth(4));
    let owners: Vec<&str> = owners.filter(|owner| !owner.is_empty()).collect();
    if !owners.is_empty() && !owners.contains(&account.as_str()) {
        return Err(WorkflowError::new(
            Code::Error,
            format!("the credentials are for account {account}, which has none of its resources"),
        ));
    }
    gather_cost(&client, found);
    Ok(())
}

fn access(
    module: &OpentofuTarget,
    environment: &Label,
    session: &Session<'_>,
) -> Result<AwsConfig, WorkflowError> {
    let own = scoped_variables::of(environment, &session.environment);
    let all = scoped_variables::overlay(&session.environment, &own);
    let mut variables = BTreeMap::new();
    variables.extend(all.iter().filter_map(|(name, value)| name.to_str().zip(value.to_str())));
    variables.retain(|name, _| module.passes_env_var(name));
    variables.extend(module.environment_values());
    if !module.environment.iter().any(|name| name.starts_with("AWS_")) {
        return Err(WorkflowError::new(
            Code::Error,
            "`environment` of the target names no credentials of AWS",
        ));
    }
    let [profile, region, endpoint, key, secret, token] = [
        "AWS_PROFILE",
        "AWS_REGION",
        "AWS_ENDPOINT_URL",
        "AWS_ACCESS_KEY_ID",
        "AWS_SECRET_ACCESS_KEY",
        "AWS_SESSION_TOKEN",
    ]
    .map(|name| variables.get(name).copied());
    let access = AwsConfig::new(
        profile.map(str::to_owned),
        region.unwrap_or("us-east-1"),
        endpoint.map(str::to_owned),
        RESPONSE_TIMEOUT,
    );
    Ok(match key.zip(secret) {
        Some((key, secret)) => access.with_key(key, secret, token.unwrap_or_default()),
        None => access,
    })
}
