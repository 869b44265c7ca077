//! Connects to a target of any kind.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use countersign_core::document::ids::Label;
use countersign_core::error_chain;
use countersign_core::instant::Instant;
use countersign_directory::preview::Directory;
use countersign_manifest::document::effect::TargetIdentity;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::config::{
    CloudformationTarget, Config, DirectoryTarget, KubernetesTarget, OpentofuTarget, Target,
};
use countersign_project::custody::vault::Vault;
use countersign_target::Connection;

use super::scoped_variables;
use super::unreachable::UnreachableTarget;

/// Timeout for a single API response.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// What a connection needs besides the trusted configuration.
#[derive(Debug)]
pub struct Context<'a, 'c> {
    /// The project's folder.
    pub project: &'a Path,
    /// Environment variables, used to locate credentials.
    pub environment: &'c [(OsString, OsString)],
    /// The base for relative paths.
    pub directory: &'c Path,
    /// The secrets that the proposal refers to.
    pub vault: Vault,
    /// Set when the user interrupts the command.
    pub interrupted: Arc<AtomicBool>,
    /// The current time.
    pub now: Instant,
    /// Default namespace for objects.
    pub namespace: Option<Label>,
    /// Whether the preview is going to be executed.
    pub executes: bool,
    /// An owner-only folder for the command's temporary files.
    pub private: PathBuf,
    /// Whether programs supplied by the target run in a sandbox.
    pub sandboxed: bool,
    /// A plan file of the user's own runner, which takes the place of planning a root module.
    pub saved_plan: Option<PathBuf>,
}

/// Prepares the connection to a proposal's target, without sending anything. `planned` is the
/// target of an existing plan; a configured target of a different kind is not connected.
pub fn connect<'a>(
    proposal: &Proposal,
    planned: Option<&TargetIdentity>,
    config: &'a Config,
    context: Context<'a, '_>,
) -> Box<dyn Connection + 'a> {
    let found = config.target(&proposal.environment, &proposal.target);
    let (project, limits) = (context.project, &config.limits);
    if let Some(TargetIdentity::Directory { path, namespace, render: None, .. }) = planned {
        let known = found.ok().and_then(Target::as_directory);
        // The files can be read even if the configuration has changed since planning.
        let target = match known.filter(|known| known.path.as_str() == path) {
            Some(known) => Cow::Borrowed(known),
            None => match path.clone().try_into() {
                Ok(path) => {
                    let mut bare = DirectoryTarget::new(path);
                    bare.namespace.clone_from(namespace);
                    Cow::Owned(bare)
                }
                Err(error) => return Box::new(UnreachableTarget(format!("{path}: {error}"))),
            },
        };
        return Box::new(Directory { project, target, limits });
    }
    let name = proposal.target.clone();
    let own = scoped_variables::of(&proposal.environment, context.environment);
    let environment = &scoped_variables::overlay(context.environment, &own);
    let context = Context { environment, ..context };
    match (found, planned) {
        (Ok(Target::Directory(target)), None) => {
            Box::new(Directory { project, target: Cow::Borrowed(target), limits })
        }
        (Ok(Target::Kubernetes(target)), None | Some(TargetIdentity::Kubernetes { .. })) => {
            cluster(target, name, own, context)
        }
        (
            Ok(Target::Cloudformation(target)),
            None | Some(TargetIdentity::Cloudformation { .. }),
        ) => account(target, name, &own, context),
        (Ok(Target::Opentofu(target)), None | Some(TargetIdentity::Opentofu { .. })) => {
            module(target, proposal, config, context)
        }
        (Ok(_), Some(_)) => {
            Box::new(UnreachableTarget("it is of another kind than when it was planned".to_owned()))
        }
        (Err(error), _) => Box::new(UnreachableTarget(error_chain::to_line(&error))),
    }
}

#[cfg(feature = "kubernetes")]
fn cluster<'a>(
    target: &'a KubernetesTarget,
    name: Label,
    own_variables: BTreeMap<String, String>,
    context: Context<'a, '_>,
) -> Box<dyn Connection + 'a> {
    use countersign_kubernetes::preview::{ClusterConnection, ClusterTarget};
    use countersign_remote::kubernetes::ClusterConfig;

    let Context { environment, directory, vault, namespace, .. } = context;
    let mut access =
        ClusterConfig::from_env(&target.context, environment, directory, RESPONSE_TIMEOUT);
    access.plugin_variables.0 = own_variables;
    let reach = ClusterConnection::new(access, name, vault).with_default_namespace(namespace);
    Box::new(ClusterTarget { target, connection: reach })
}

#[cfg(not(feature = "kubernetes"))]
fn cluster<'a>(
    _: &KubernetesTarget,
    _: Label,
    _: BTreeMap<String, String>,
    _: Context<'a, '_>,
) -> Box<dyn Connection + 'a> {
    Box::new(UnreachableTarget("this binary was built without `kubernetes`".to_owned()))
}

#[cfg(feature = "cloudformation")]
fn account<'a>(
    target: &'a CloudformationTarget,
    name: Label,
    own_variables: &BTreeMap<String, String>,
    context: Context<'a, '_>,
) -> Box<dyn Connection + 'a> {
    use countersign_cloudformation::client::AwsConfig;
    use countersign_cloudformation::preview::{AwsConnector, StackTarget};

    let (profile, endpoint) = (target.profile.clone(), target.endpoint.clone());
    let mut access = AwsConfig::new(profile, &target.region, endpoint, RESPONSE_TIMEOUT);
    if let (None, Some(id)) = (&target.profile, own_variables.get("AWS_ACCESS_KEY_ID")) {
        let [secret, token] = ["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]
            .map(|name| own_variables.get(name).map_or("", String::as_str));
        access = access.with_key(id, secret, token);
    }
    let Context { vault, interrupted, now, executes, .. } = context;
    let reach = AwsConnector::new(access, name, vault, interrupted).with_time(now);
    let reach = if executes { reach.for_apply() } else { reach };
    Box::new(StackTarget { target, connector: reach })
}

#[cfg(not(feature = "cloudformation"))]
fn account<'a>(
    _: &CloudformationTarget,
    _: Label,
    _: &BTreeMap<String, String>,
    _: Context<'a, '_>,
) -> Box<dyn Connection + 'a> {
    Box::new(UnreachableTarget("this binary was built without `cloudformation`".to_owned()))
}

#[cfg(feature = "opentofu")]
fn module<'a>(
    target: &'a OpentofuTarget,
    proposal: &Proposal,
    config: &'a Config,
    context: Context<'a, '_>,
) -> Box<dyn Connection + 'a> {
    use countersign_opentofu::preview::ModuleTarget;

    let Context { project, environment, vault, interrupted, executes, private, sandboxed, .. } =
        context;
    let others = config.all_targets().filter(|(environment, name, _)| {
        (*environment, *name) != (&proposal.environment, &proposal.target)
    });
    let neighbours = others.filter_map(|(environment, name, other)| {
        Some((format!("{environment}/{name}"), other.as_module()?))
    });
    Box::new(ModuleTarget {
        target,
        neighbours: neighbours.collect(),
        saved_plan: context.saved_plan,
        project,
        proposal: proposal.clone(),
        environment: environment.to_vec(),
        vault: Arc::new(vault),
        interrupted,
        sandboxed,
        work_root: private,
        includes_plan_json: config.policy.needs_terraform_plan(),
        max_source_bytes: config.limits.max_read_bytes(),
        will_apply: executes,
        kept: Default::default(),
        sources: Default::default(),
        warnings: Default::default(),
    })
}

#[cfg(not(feature = "opentofu"))]
fn module<'a>(
    _: &OpentofuTarget,
    _: &Proposal,
    _: &Config,
    _: Context<'a, '_>,
) -> Box<dyn Connection + 'a> {
    Box::new(UnreachableTarget("this binary was built without `opentofu`".to_owned()))
}

/// Whether a target deploys CloudFormation templates.
pub(crate) fn deploys_templates(target: &Target) -> bool {
    matches!(target, Target::Cloudformation(_))
}
