//! Discovers the AWS account of the current credentials and pins the target to it, so that other
//! accounts are refused.

use countersign_cloudformation::client::{AwsClient, AwsConfig, CallerIdentity};
use countersign_commands::targets::kinds::RESPONSE_TIMEOUT;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::workflow_error::WorkflowError;
use countersign_remote::aws_credentials;
use countersign_review::sanitize;
use serde_json::{Value, json};

use crate::targets::init::{DiscoveredTarget, Host, Message};

/// An account, and which of its stacks are in scope.
pub(crate) struct DiscoveredAccount {
    profile: Option<String>,
    region: String,
    endpoint: Option<String>,
    identity: CallerIdentity,
    stacks: Vec<String>,
}

/// Which stacks to target, and how to reach them.
pub(crate) struct AccountOptions {
    pub(crate) stacks: Vec<String>,
    pub(crate) region: Option<String>,
    pub(crate) profile: Option<String>,
    pub(crate) endpoint: Option<String>,
}

/// Looks up the caller's identity. Changes nothing.
pub(crate) fn find(
    args: AccountOptions,
    host: &mut Host<'_>,
) -> Result<DiscoveredAccount, WorkflowError> {
    let exported =
        || ["AWS_REGION", "AWS_DEFAULT_REGION"].iter().find_map(|name| host.variable(name));
    let named = || exported().or_else(|| aws_credentials::region(args.profile.as_deref()));
    let Some(region) = args.region.clone().or_else(named) else {
        return Err(WorkflowError::new(Code::Error, "no region is named")
            .hint("name the one that the stacks are in: `--region eu-west-1`"));
    };
    (host.tell)(Message::Progress("asking AWS whose credentials these are"));
    let (profile, endpoint) = (args.profile.clone(), args.endpoint.clone());
    let access = AwsConfig::new(profile.clone(), &region, endpoint.clone(), RESPONSE_TIMEOUT);
    let identity = AwsClient::connect(&access)
        .map_err(|error| {
            WorkflowError::from_error(Code::Error, &error).hint(
                "sign in as for the `aws` program (`aws sso login`, AWS_PROFILE), or name a profile with `--profile`",
            )
        })?
        .identity()
        .map_err(|failure| WorkflowError::from_error(Code::Error, &failure))?;
    Ok(DiscoveredAccount { profile, region, endpoint, identity, stacks: args.stacks.clone() })
}

impl DiscoveredTarget for DiscoveredAccount {
    fn name(&self) -> Option<Label> {
        self.region.parse().ok()
    }

    fn toml(&self, environment: &Label, name: &Label) -> String {
        let Self { profile, region, endpoint, identity, stacks } = self;
        let quoted = |text: &str| toml::Value::from(text).to_string();
        let line = |key: &str, value: &Option<String>, about: &str| {
            let value = value.as_ref().map(|value| format!("{key} = {}{about}\n", quoted(value)));
            value.unwrap_or_default()
        };
        let stacks: Vec<_> = stacks.iter().map(|name| quoted(name)).collect();
        format!(
            "[environments.{environment}.targets.{name}]\n\
             kind = \"cloudformation\"\n\
             {}account = {}   # any other is refused\n\
             region = {}\n\
             stacks = [{}]\n\
             {}",
            line("profile", profile, "   # AWS profile; no credentials are stored here"),
            quoted(&identity.account),
            quoted(region),
            stacks.join(", "),
            line("endpoint", endpoint, ""),
        )
    }

    fn describe(&self) -> String {
        let Self { profile, region, endpoint: _, identity, stacks } = self;
        let by = profile.as_ref().map(|name| format!("by profile {name:?}, ")).unwrap_or_default();
        let lines = [
            format!("account {} in {region}", identity.account),
            format!("{by}as {}", identity.arn),
            format!("stacks {}", stacks.join(", ")),
        ];
        lines.map(|line| sanitize::sanitize_prose(&line)).join(&format!("\n{:20}", ""))
    }

    fn json(&self) -> Value {
        let Self { profile, region, endpoint, identity, stacks } = self;
        json!({
            "profile": profile, "account": identity.account, "partition": identity.partition,
            "region": region, "identity": identity.arn, "stacks": stacks, "endpoint": endpoint,
        })
    }

    fn next_command(&self) -> String {
        "countersign plan -f template.yaml --stack NAME".to_owned()
    }

    fn instructions(&self) -> &'static str {
        "plan a stack from its template"
    }
}
