//! Discovers the AWS account of the current credentials and pins the target to it, so that other
//! accounts are refused.

use countersign_cloudformation::client::{AwsClient, AwsConfig, CallerIdentity};
use countersign_commands::targets::kinds::RESPONSE_TIMEOUT;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::workflow_error::WorkflowError;
use countersign_remote::aws_credentials;
use countersign_render::discovery::repository::RepositoryFiles;
use countersign_review::sanitize;
use serde_json::{Value, json};

use super::sources::{FoundStack, StackFiles};
use crate::targets::init::{DiscoveredTarget, Host, Message};

/// An account, and which of its stacks are in scope.
pub(crate) struct DiscoveredAccount {
    profile: Option<String>,
    region: String,
    endpoint: Option<String>,
    identity: CallerIdentity,
    /// The names and patterns for which no template was found.
    stacks: Vec<String>,
    with_source: Vec<FoundStack>,
}

/// Which stacks to target, and how to reach them.
pub(crate) struct AccountOptions {
    pub(crate) environment: Label,
    pub(crate) stacks: Vec<String>,
    pub(crate) region: Option<String>,
    pub(crate) profile: Option<String>,
    pub(crate) endpoint: Option<String>,
}

/// Looks up the caller's identity, and the files of the stacks. Changes nothing.
pub(crate) fn find(
    args: AccountOptions,
    files: &RepositoryFiles,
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
    let files = StackFiles::read(files);
    let mut stacks = Vec::new();
    let mut with_source = Vec::new();
    for wanted in &args.stacks {
        let found = files.stacks_of(wanted, args.stacks.len() == 1, &args.environment);
        if found.is_empty() {
            stacks.push(wanted.clone());
        }
        with_source.extend(found);
    }
    Ok(DiscoveredAccount { profile, region, endpoint, identity, stacks, with_source })
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

fn line(key: &str, value: Option<&String>, about: &str) -> String {
    value.map(|value| format!("{key} = {}{about}\n", quoted(value))).unwrap_or_default()
}

impl DiscoveredAccount {
    fn table(&self, environment: &Label, name: &str, stacks: &[String]) -> String {
        let stacks: Vec<_> = stacks.iter().map(|name| quoted(name)).collect();
        format!(
            "[environments.{environment}.targets.{name}]\n\
             kind = \"cloudformation\"\n\
             {}account = {}   # any other is refused\n\
             region = {}\n\
             stacks = [{}]\n\
             {}",
            line(
                "profile",
                self.profile.as_ref(),
                "   # AWS profile; no credentials are stored here"
            ),
            quoted(&self.identity.account),
            quoted(&self.region),
            stacks.join(", "),
            line("endpoint", self.endpoint.as_ref(), ""),
        )
    }

    fn all_stacks(&self) -> Vec<&str> {
        let named = self.with_source.iter().map(|stack| &stack.name);
        self.stacks.iter().chain(named).map(String::as_str).collect()
    }
}

impl DiscoveredTarget for DiscoveredAccount {
    fn name(&self) -> Option<Label> {
        self.region.parse().ok()
    }

    fn toml(&self, environment: &Label, name: &Label) -> String {
        let mut tables = Vec::new();
        if !self.stacks.is_empty() {
            tables.push(self.table(environment, name.as_str(), &self.stacks));
        }
        for stack in &self.with_source {
            let own = stack.name.to_lowercase();
            let name = if self.all_stacks().len() == 1 { name.as_str() } else { &own };
            let mut table = self.table(environment, name, std::slice::from_ref(&stack.name));
            table += &line("source", Some(&stack.template), "");
            table += &line("parameters", stack.parameters.as_ref(), "");
            if !stack.capabilities.is_empty() {
                table += &format!("capabilities = {:?}\n", stack.capabilities);
            }
            tables.push(table);
        }
        tables.join("\n")
    }

    fn describe(&self) -> String {
        let Self { profile, region, identity, .. } = self;
        let by = profile.as_ref().map(|name| format!("by profile {name:?}, ")).unwrap_or_default();
        let mut lines = vec![
            format!("account {} in {region}", identity.account),
            format!("{by}as {}", identity.arn),
            format!("stacks {}", self.all_stacks().join(", ")),
        ];
        for FoundStack { name, template, parameters, .. } in &self.with_source {
            let with = parameters.as_ref().map(|file| format!(" with {file}")).unwrap_or_default();
            lines.push(format!("{name} is deployed from {template}{with}"));
        }
        if self.stacks.is_empty() {
            lines.push("other stacks are out of scope; each needs a target of its own".to_owned());
        }
        let lines = Vec::from_iter(lines.iter().map(|line| sanitize::sanitize_prose(line)));
        lines.join(&format!("\n{:20}", ""))
    }

    fn json(&self) -> Value {
        let Self { profile, region, endpoint, identity, .. } = self;
        json!({
            "profile": profile, "account": identity.account, "partition": identity.partition,
            "region": region, "identity": identity.arn, "stacks": self.all_stacks(),
            "endpoint": endpoint,
        })
    }

    fn next_command(&self) -> String {
        if self.with_source.is_empty() {
            "countersign plan -f template.yaml --stack NAME".to_owned()
        } else {
            "countersign plan".to_owned()
        }
    }

    fn instructions(&self) -> &'static str {
        "plan a stack from its template"
    }
}
