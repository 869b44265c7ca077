//! The trusted configuration, countersign.toml: environments, targets, scopes, secrets, limits.

mod validate;
mod cloudformation;
mod command;
mod directory;
mod edition;
mod exclude;
mod freeze;
mod gitops;
mod ledger;
mod limits;
mod model;
mod opentofu;
mod external_access;
mod order;
mod overlap;
mod path;
mod parse_error;
pub mod pipeline;
mod policy;
mod production;
mod render;
mod requests;
mod target;

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::class::Class;
use countersign_core::document::denial::AcceptableRule;
use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_core::instant::Instant;
use countersign_manifest::document::effect::Renderer;
use countersign_verify::rules::Settings;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use cloudformation::{
    CloudformationTarget, DeploymentMode, OnFailure, RollbackOn, StackSource,
};
pub use command::RenderCommand;
pub use directory::DirectoryTarget;
pub use edition::Edition;
pub use exclude::{Exclude, PatternError};
pub use freeze::Freeze;
pub use gitops::{DownloadConsent, Gitops, GitopsCluster, GitopsPlugin};
pub use ledger::{GitLedger, KubernetesLedger, Ledger, LocalLedger, ObjectStoreLedger};
pub use limits::Limits;
pub use model::{AwsSigning, EvidenceKind, HeaderValue, KeySource, ModelEntry, Wire};
pub use opentofu::{OpentofuTarget, Program};
pub use path::TargetPath;
pub use pipeline::{Job, PipelineSettings, PipelineStep};
pub use policy::{Policy, PolicyFolder};
pub use production::{PRODUCTION_NAMES, is_production};
pub use render::{HelmOptions, RenderSettings};
pub use requests::{RecordsPlace, Requests};
pub use target::{describe_planned, planned_lineage};

/// Why a countersign.toml cannot be used.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// Invalid TOML, or an unknown, missing or malformed key.
    #[error("countersign.toml, line {line}: {message}{}", suggestion(.nearest))]
    Read {
        /// Line, from 1.
        line: usize,
        /// The parser's message.
        message: String,
        /// The known key most similar to the unknown one; empty if none is close.
        nearest: String,
    },
    /// Two targets in different environments overlap.
    #[error(
        "targets {first} and {second} reach the same objects from two environments: a plan would choose its quorum{hint}"
    )]
    Overlap {
        /// `environment/target`.
        first: String,
        /// `environment/target`.
        second: String,
        /// How to separate them; empty if there is no simple way.
        hint: &'static str,
    },
    /// An unknown environment.
    #[error("countersign.toml has no environment {name}; it has {known}")]
    Environment {
        /// The requested name.
        name: Label,
        /// The configured environments.
        known: String,
    },
    /// An unknown target.
    #[error("environment {environment} has no target {name}; it has {known}")]
    Target {
        /// The environment.
        environment: Label,
        /// The requested name.
        name: Label,
        /// The configured targets.
        known: String,
    },
    /// A target's path is, or is inside, a reserved path or a policy folder.
    #[error("target {target}: its path {path} overlaps {reserved}, which is reserved")]
    Reserved {
        /// `environment/target`.
        target: String,
        /// The target's path.
        path: TargetPath,
        /// The reserved path.
        reserved: String,
    },
    /// A section that parses but is invalid.
    #[error("countersign.toml, {part}: {message}")]
    Shape {
        /// The section, such as `secrets.db-password`.
        part: String,
        /// What is wrong with it.
        message: String,
    },
}

fn suggestion(nearest: &str) -> String {
    if nearest.is_empty() { String::new() } else { format!(" (did you mean `{nearest}`?)") }
}

/// The contents of countersign.toml.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Config {
    /// Project name.
    pub name: Label,
    /// Random id that distinguishes projects with the same name; part of the local ledger's name.
    /// Without it, such projects share one local ledger.
    pub id: Option<Label>,
    /// Whether new signatures name `id`, so that they count in no other project of the same name.
    /// `init` turns this on.
    #[serde(default)]
    pub sign_project_id: bool,
    /// The set of defaults. Edition 2, which `init` writes, denies a change that will not apply, and
    /// implies `approve-rule-changes`, `key-recovery`, `sign-sources`, all `acceptable-denials` and
    /// `approval-hours = 96`. Default: 1.
    #[serde(default)]
    pub edition: Edition,
    /// Whether a pull request that changes the rules, a workflow or `.gitattributes` needs the
    /// highest quorum of the rules before it. Edition 2 turns this on.
    #[serde(default)]
    pub approve_rule_changes: bool,
    /// Whether the author of a rule change counts beside another approver, if it only replaces or
    /// removes the key of a third person. Edition 2 turns this on.
    #[serde(default)]
    pub key_recovery: bool,
    /// Whether every changed path needs an approved plan with its diff, whatever the builds say.
    /// Edition 2 turns this on.
    #[serde(default)]
    pub sign_sources: bool,
    /// With `sign-sources`, the paths that need no plan while no target reads them, as `.gitignore`
    /// patterns relative to the root of the repository.
    #[serde(default)]
    pub not_deployed: Exclude,
    /// The built-in policies whose denials the highest quorum can accept for one plan. Edition 2: all.
    #[serde(default)]
    pub acceptable_denials: BTreeSet<AcceptableRule>,
    /// For how many hours an approval is valid, unless its signer says otherwise. Default: 8, and 96 in
    /// edition 2.
    pub approval_hours: Option<std::num::NonZeroU16>,
    /// The branch that pull requests are merged into, for clones that do not know their remote's default
    /// branch. `ci setup` writes it. Default: `main`, or else `master`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protected_branch: Option<String>,
    /// The address of the repository that `countersign publish` writes, which `doctor` examines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub published: Option<String>,
    /// Environments by name.
    #[serde(default)]
    pub environments: BTreeMap<Label, Environment>,
    /// Secrets by name.
    #[serde(default)]
    pub secrets: BTreeMap<Label, Secret>,
    /// Language models available to `ask`, by name.
    #[serde(default)]
    pub models: BTreeMap<Label, ModelEntry>,
    /// Policies.
    #[serde(default)]
    pub policy: Policy,
    /// The default ledger for all targets.
    #[serde(default)]
    pub ledger: Ledger,
    /// What a pull request may change without a plan.
    #[serde(default)]
    pub requests: Requests,
    /// What `ci setup` builds into the jobs.
    #[serde(default)]
    pub pipeline: PipelineSettings,
    /// Sources of what Flux and Argo CD deploy.
    #[serde(default)]
    pub gitops: Gitops,
    /// Input size limits.
    #[serde(default)]
    pub limits: Limits,
}

/// One environment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Environment {
    /// Targets by name.
    #[serde(default)]
    pub targets: BTreeMap<Label, Target>,
    /// The files that need this environment's quorum, as `.gitignore` patterns relative to the root of
    /// the repository. If any environment has this key, a file that matches none needs all quorums.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paths: Option<Exclude>,
    /// The lowest class that needs signatures. Below it, a pull request that is fully understood passes
    /// with the Git host's review alone. By default every change needs signatures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sign_from: Option<Class>,
    /// Environments whose plans `ci merged` applies first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<Label>,
    /// Overrides the ledger for this environment.
    pub ledger: Option<Ledger>,
    /// Overrides `acceptable-denials` for this environment.
    pub acceptable_denials: Option<BTreeSet<AcceptableRule>>,
    /// Periods in which only emergencies and rule changes pass.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub freezes: Vec<Freeze>,
}

/// One target.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "lowercase", deny_unknown_fields)]
pub enum Target {
    /// A folder of manifests.
    Directory(DirectoryTarget),
    /// A Kubernetes cluster.
    Kubernetes(KubernetesTarget),
    /// CloudFormation stacks.
    Cloudformation(CloudformationTarget),
    /// A root module of OpenTofu or Terraform.
    Opentofu(OpentofuTarget),
}

/// Whether an object is in one of the namespaces (`None` means all), or is cluster-scoped and such
/// objects are in scope.
fn covers(namespaces: Option<&[Label]>, cluster_scoped: bool, id: &ResourceId) -> bool {
    if id.namespace.is_empty() {
        return cluster_scoped;
    }
    let named = |name: &Label| name.as_str() == id.namespace;
    namespaces.is_none_or(|list| list.iter().any(named))
}

/// Begins the `ca` of a cluster whose certificate is publicly trusted. Its address follows.
pub const PUBLIC_PIN_PREFIX: &str = "public:";

/// A Kubernetes cluster with a pinned identity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct KubernetesTarget {
    /// The kubeconfig context.
    pub context: String,
    /// UID of the `kube-system` namespace.
    pub cluster: String,
    /// Digest of the cluster CA's public key, as written by `init`: `sha256:` and 64 hexadecimal
    /// digits. For a publicly trusted certificate, `public:` and the server's address. Needed
    /// because a cloned cluster has the same UID.
    pub ca: String,
    /// Project folder with this cluster's manifests. Edits in it are planned against the cluster.
    pub source: Option<TargetPath>,
    /// Tool that renders the manifests from `source`. Omit for plain manifests.
    pub render: Option<Renderer>,
    /// Helm options.
    #[serde(default)]
    pub helm: HelmOptions,
    /// Namespace of the Helm release, and of objects in `source` that name none. Default: the only one
    /// in scope.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<Label>,
    /// Namespaces in scope.
    pub namespaces: Vec<Label>,
    /// Whether cluster-scoped objects are in scope.
    #[serde(default)]
    pub cluster_scoped: bool,
    /// Fields to ignore because something else manages them, as JSON pointers by kind.
    #[serde(default)]
    pub ignore: BTreeMap<String, Vec<Pointer>>,
    /// API groups of aggregated API servers that are known to honour dry runs. Objects on other
    /// aggregated servers cannot be planned, because those might persist a dry run.
    #[serde(default)]
    pub aggregated: Vec<String>,
    /// Names of fields and variables that look like secrets but are not.
    #[serde(default)]
    pub not_secret: BTreeSet<String>,
    /// Targets that are applied first, as `TARGET` or `ENVIRONMENT/TARGET`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// Overrides the ledger for this target.
    pub ledger: Option<Ledger>,
}

impl KubernetesTarget {
    /// The namespace of objects in `source` that name none.
    pub fn default_namespace(&self) -> Option<&Label> {
        self.namespace.as_ref().or(self.namespaces.first().filter(|_| self.namespaces.len() == 1))
    }

    /// Whether a plan may change this object. A Namespace is cluster-scoped: listing it in
    /// `namespaces` covers its contents, not the Namespace object.
    pub fn covers(&self, id: &ResourceId) -> bool {
        covers(Some(&self.namespaces), self.cluster_scoped, id)
    }
}

/// The source of a secret value and its allowed destinations.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Secret {
    /// From this environment variable.
    pub env: Option<String>,
    /// From this file.
    pub file: Option<String>,
    /// From this command's standard output.
    pub command: Option<Vec<String>>,
    /// Targets that may receive the value.
    #[serde(default)]
    pub targets: Vec<Label>,
    /// Fields that may receive the value: `Kind/namespace/name#/pointer`.
    #[serde(default)]
    pub pointers: Vec<String>,
}

fn yes() -> bool {
    true
}

impl Config {
    /// Parses and validates countersign.toml.
    ///
    /// # Errors
    /// [`ConfigError`], with the line and the nearest known key.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let mut config: Self =
            toml::from_str(text).map_err(|error| parse_error::from_toml_error(text, &error))?;
        edition::apply_defaults(&mut config, &text.parse().unwrap_or_default());
        validate::check_settings(&config)?;
        config.exclude_policy_folders();
        validate::check_reserved_paths(&config)?;
        overlap::check(&config)?;
        gitops::check(&config)?;
        command::check(&config)?;
        Ok(config)
    }

    /// Whether a pull request gets a `change.json`, and its hunks their places.
    pub fn signs_changes(&self) -> bool {
        self.sign_sources && self.edition >= Edition::Second
    }

    /// Whether the records of pull requests are kept beside their branches.
    pub fn keeps_records_in_refs(&self) -> bool {
        self.requests.records == RecordsPlace::Ref
    }

    /// The `sign-from` of an environment.
    pub fn sign_from(&self, environment: &Label) -> Option<Class> {
        self.environments.get(environment)?.sign_from
    }

    /// Whether any environment has `sign-from`.
    pub fn passes_unsigned_changes(&self) -> bool {
        self.environments.values().any(|environment| environment.sign_from.is_some())
    }

    /// The project id that a new signature names.
    pub fn signed_project_id(&self) -> Option<Label> {
        self.id.clone().filter(|_| self.sign_project_id)
    }

    /// The part that the verifier reads.
    pub fn verifier_settings(&self) -> Settings {
        let environments = self.environments.iter();
        Settings {
            id: self.id.clone(),
            name: self.name.clone(),
            not_deployed: (*self.not_deployed).clone(),
            exempt: (*self.requests.exempt).clone(),
            policy_directories: self.policy.folders().map(ToString::to_string).collect(),
            environments: environments
                .map(|(name, environment)| (name.clone(), environment.paths.as_deref().cloned()))
                .collect(),
        }
    }

    /// The folder name of this project's local ledger.
    pub fn ledger_name(&self) -> String {
        match &self.id {
            Some(id) => format!("{}-{id}", self.name),
            None => self.name.to_string(),
        }
    }

    /// Every target, with its environment and its name.
    pub fn all_targets(&self) -> impl Iterator<Item = (&Label, &Label, &Target)> {
        self.environments.iter().flat_map(|(environment, inner)| {
            inner.targets.iter().map(move |(name, target)| (environment, name, target))
        })
    }

    /// Whether any directory target has a default namespace.
    pub fn has_default_namespace(&self) -> bool {
        self.all_targets()
            .any(|(.., one)| one.as_directory().is_some_and(|one| one.namespace.is_some()))
    }

    /// The `not-secret` names of all targets.
    pub fn not_secret(&self) -> BTreeSet<String> {
        let names = self.all_targets().flat_map(|(.., target)| match target {
            Target::Cloudformation(stacks) => &stacks.not_secret,
            Target::Kubernetes(cluster) => &cluster.not_secret,
            Target::Opentofu(module) => &module.not_secret,
            Target::Directory(directory) => &directory.not_secret,
        });
        names.cloned().collect()
    }

    /// Excludes the policy folders from every directory target.
    fn exclude_policy_folders(&mut self) {
        let targets = self.environments.values_mut().flat_map(|one| one.targets.values_mut());
        for target in targets {
            if let Target::Directory(directory) = target {
                directory.policies = self.policy.folders().cloned().collect();
            }
        }
    }

    /// The environment, if there is just one.
    pub fn only_environment(&self) -> Option<Label> {
        let mut names = self.environments.keys();
        names.next().filter(|_| names.next().is_none()).cloned()
    }

    /// Whether any target renders its manifests.
    pub fn has_rendered_target(&self) -> bool {
        self.all_targets().any(|(.., target)| target.render_settings().is_some())
    }

    /// Environment and name of every target whose manifests come from files of the project.
    pub fn file_backed_targets(&self) -> impl Iterator<Item = (&Label, &Label)> {
        self.all_targets()
            .filter(|(.., one)| one.folder().is_some() || one.render_settings().is_some())
            .map(|(environment, name, _)| (environment, name))
    }

    /// The ledger of a target: its own, else its environment's, else the project's.
    pub fn ledger_of(&self, environment: &Label, target: &Label) -> &Ledger {
        let environment = self.environments.get(environment);
        let target = environment.and_then(|environment| environment.targets.get(target));
        let own = target.and_then(Target::ledger);
        own.or(environment.and_then(|found| found.ledger.as_ref())).unwrap_or(&self.ledger)
    }

    /// The freeze of an environment that is in force at `time`.
    pub fn freeze_at(&self, environment: &Label, time: Instant) -> Option<Freeze> {
        Freeze::in_force(&self.environments.get(environment)?.freezes, time)
    }

    /// Looks up an environment.
    ///
    /// # Errors
    /// [`ConfigError`], listing the configured names.
    pub fn environment(&self, name: &Label) -> Result<&Environment, ConfigError> {
        self.environments.get(name).ok_or_else(|| {
            let (name, known) = (name.clone(), join_names(self.environments.keys()));
            ConfigError::Environment { name, known }
        })
    }

    /// Looks up a target.
    ///
    /// # Errors
    /// [`ConfigError`], listing the configured names.
    pub fn target(&self, environment: &Label, name: &Label) -> Result<&Target, ConfigError> {
        let found = self.environment(environment)?;
        found.targets.get(name).ok_or_else(|| {
            let (name, known) = (name.clone(), join_names(found.targets.keys()));
            ConfigError::Target { environment: environment.clone(), name, known }
        })
    }
}

/// Lists names for a message.
pub fn join_names(names: impl Iterator<Item = impl ToString>) -> String {
    let names: Vec<_> = names.map(|name| name.to_string()).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
