//! Configuration of OpenTofu and Terraform targets.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, Pointer};
use countersign_manifest::document::operation::{Action, ModuleBody};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Ledger, TargetPath};

/// The program that plans and applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Program {
    /// OpenTofu.
    #[default]
    Tofu,
    /// Terraform.
    Terraform,
}

impl Program {
    /// The executable's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Tofu => "tofu",
            Self::Terraform => "terraform",
        }
    }
}

/// A kind of plan that a target must allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PlanMode {
    /// Plans only some resources, as `-target` does.
    Targeted,
    /// Updates only the state, as `-refresh-only` does.
    RefreshOnly,
    /// Is read from a plan file that the user's own runner saved.
    SavedPlan,
}

/// A root module with its state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct OpentofuTarget {
    /// The program.
    #[serde(default)]
    pub program: Program,
    /// Folder of the root module.
    pub path: TargetPath,
    /// Whether the program runs through Terragrunt. Required if the folder has a `terragrunt.hcl`.
    pub terragrunt: Option<bool>,
    /// Workspace.
    #[serde(default = "default_workspace")]
    pub workspace: String,
    /// Required state lineage. If omitted, any is accepted, but each plan is bound to the lineage
    /// it was made against.
    pub lineage: Option<String>,
    /// Backend settings, as for `-backend-config`. Do not put credentials here.
    #[serde(default)]
    pub backend: BTreeMap<String, String>,
    /// Files of backend settings in the project. Later files, and `backend`, take precedence.
    #[serde(default)]
    pub backend_files: Vec<TargetPath>,
    /// Environment variables to pass to the program; a trailing `*` matches any suffix, and
    /// `NAME=value` sets one.
    #[serde(default)]
    pub environment: Vec<String>,
    /// Whether a sandbox gets the cloud logins of the home folder that `environment` names. `init`
    /// turns this on.
    #[serde(default)]
    pub sandbox_logins: bool,
    /// Variable values. Use `{"$secret" = "name"}` to refer to an entry of `[secrets]`.
    #[serde(default)]
    pub variables: BTreeMap<String, Value>,
    /// Variable files in the project. Later files take precedence.
    #[serde(default)]
    pub variable_files: Vec<TargetPath>,
    /// Additional project files and folders that plans bind. A sandbox gets them even if Git
    /// ignores them.
    #[serde(default)]
    pub files: Vec<TargetPath>,
    /// Folder to install providers from, as created by `tofu providers mirror`. Default: their
    /// registries.
    pub providers: Option<String>,
    /// Required data source values, which guard against changing the wrong account:
    /// `"data.aws_caller_identity.current.account_id" = "123456789012"`.
    #[serde(default)]
    pub identity: BTreeMap<String, String>,
    /// Attributes whose values do not make a plan stale, as JSON pointers by resource type.
    #[serde(default)]
    pub ignore: BTreeMap<String, Vec<Pointer>>,
    /// Attribute and variable names that look like secrets but are not.
    #[serde(default)]
    pub not_secret: BTreeSet<String>,
    /// How long an apply waits for the state lock, in seconds.
    #[serde(default = "half_minute")]
    pub lock_seconds: u32,
    /// The limit on concurrent operations, as for `-parallelism`.
    pub parallelism: Option<std::num::NonZeroU32>,
    /// Targets that are applied first, as `TARGET` or `ENVIRONMENT/TARGET`.
    #[serde(default)]
    pub after: Vec<String>,
    /// The special kinds of plan that may be asked for.
    #[serde(default)]
    pub allow: Vec<PlanMode>,
    /// Overrides the ledger for this target.
    pub ledger: Option<Ledger>,
}

fn default_workspace() -> String {
    "default".to_owned()
}

fn half_minute() -> u32 {
    30
}

/// Prefixes of the `TF_` variables that can be passed. Others can change what the program runs.
const PASSABLE_PREFIXES: [&str; 9] = [
    "TF_APPEND_USER_AGENT",
    "TF_AWS_",
    "TF_ENCRYPTION",
    "TF_HTTP_",
    "TF_PROVIDER_DOWNLOAD_RETRY",
    "TF_REGISTRY_",
    "TF_STATE_PERSIST_INTERVAL",
    "TF_TOKEN_",
    "TF_VAR_",
];

/// Prefix of Countersign's own variables, which can contain keys.
const COUNTERSIGN_PREFIX: &str = "COUNTERSIGN_";

impl OpentofuTarget {
    /// Whether the program runs through Terragrunt.
    pub fn uses_terragrunt(&self) -> bool {
        self.terragrunt == Some(true)
    }

    /// Whether proposals may ask for a targeted plan.
    pub fn allows_targeted(&self) -> bool {
        self.allow.contains(&PlanMode::Targeted)
    }

    /// Whether proposals may ask for a refresh-only plan.
    pub fn allows_refresh_only(&self) -> bool {
        self.allow.contains(&PlanMode::RefreshOnly)
    }

    /// Whether `environment` names the login of a cloud that a sandbox could get.
    pub fn names_cloud_login(&self) -> bool {
        let of_clouds = ["AWS_PROFILE", "GOOGLE_APPLICATION_CREDENTIALS", "ARM_USE_CLI"];
        self.passes_env_var("HOME") && of_clouds.iter().any(|name| self.passes_env_var(name))
    }

    /// Whether plan files of the user's own runner may be planned and applied.
    pub fn allows_saved_plan(&self) -> bool {
        self.allow.contains(&PlanMode::SavedPlan)
    }

    /// The environment variables that the target sets itself.
    pub fn environment_values(&self) -> BTreeMap<&str, &str> {
        self.environment.iter().filter_map(|entry| entry.split_once('=')).collect_map()
    }

    /// The names and patterns of the environment variables that the program inherits.
    pub fn inherited_variables(&self) -> impl Iterator<Item = &String> {
        self.environment.iter().filter(|entry| !entry.contains('='))
    }

    /// The files and folders that these settings name.
    pub fn named_files(&self) -> impl Iterator<Item = &TargetPath> {
        self.variable_files.iter().chain(&self.backend_files).chain(&self.files)
    }

    /// Whether an environment variable is passed to the program.
    pub fn passes_env_var(&self, name: &str) -> bool {
        let own = (name.starts_with("TF_")
            && !PASSABLE_PREFIXES.iter().any(|one| name.starts_with(one)))
            || name.starts_with(COUNTERSIGN_PREFIX);
        let listed = |one: &String| match one.strip_suffix('*') {
            Some(start) => name.starts_with(start),
            None => name == one,
        };
        !own && (self.inherited_variables().any(listed)
            || self.environment_values().contains_key(name))
    }

    /// The operation that plans the module from its current files.
    pub(super) fn default_operation(&self) -> Action {
        Action::Module(ModuleBody { variables: self.variables.clone(), ..ModuleBody::default() })
    }

    /// Adds the configured variables to an operation.
    pub(super) fn add_variables(&self, action: &mut Action) -> Result<(), String> {
        let Action::Module(body) = action else { return Ok(()) };
        for (name, value) in &self.variables {
            let given = body.variables.entry(name.clone()).or_insert_with(|| value.clone());
            if given != value {
                return Err(format!(
                    "countersign.toml sets variable {name}, but the input gives a different value"
                ));
            }
        }
        Ok(())
    }

    /// Describes the program that this target runs and what is passed to it, for the user to
    /// review.
    pub(super) fn describe_external_access(&self, name: &Label) -> String {
        let Self { program, path, environment, providers, .. } = self;
        let given = match environment.as_slice() {
            [] => String::new(),
            names => format!(", which gets {}", names.join(", ")),
        };
        let from = providers.as_ref().map(|folder| format!(", with providers of {folder}"));
        let from = from.unwrap_or_default();
        let through = if self.uses_terragrunt() { " through terragrunt" } else { "" };
        format!("target {name} runs {}{through} in {path}{given}{from}", program.name())
    }

    /// Whether both targets use the same state.
    pub(super) fn shares_state_with(&self, other: &Self) -> bool {
        let is_pinned = self.lineage.as_ref().is_some_and(|lineage| !lineage.is_empty());
        // A copied state keeps its lineage, so the lineage alone does not identify a state.
        (self.path == other.path || (is_pinned && self.lineage == other.lineage))
            && self.workspace == other.workspace
            && self.backend == other.backend
            && self.backend_files == other.backend_files
            && self.environment_values() == other.environment_values()
    }
}

/// Validates the settings of an OpenTofu target.
pub(super) fn validate_target(target: &OpentofuTarget) -> Result<(), String> {
    if target.workspace.is_empty() || target.workspace.contains(['/', '\\', '\0']) {
        return Err(format!("workspace {:?} is not a valid workspace name", target.workspace));
    }
    let program = |name: &&String| {
        name.starts_with("TF_") && !PASSABLE_PREFIXES.iter().any(|one| name.starts_with(one))
    };
    if let Some(name) = target.environment.iter().find(program) {
        return Err(format!("environment names {name}, which can change what the program runs"));
    }
    if let Some(name) = target.environment.iter().find(|name| name.starts_with(COUNTERSIGN_PREFIX))
    {
        return Err(format!("environment names {name}, which is reserved for Countersign"));
    }
    let inner = |name: &&String| name.strip_suffix('*').unwrap_or(name).contains('*');
    if let Some(name) = target.inherited_variables().find(inner) {
        return Err(format!("environment {name:?} has `*` before its end"));
    }
    for (name, value) in target.environment_values() {
        if name.is_empty() || name.contains(['*', ' ', '\0']) || value.contains('\0') {
            return Err(format!("environment cannot set {name:?}: write NAME=value"));
        }
    }
    if target.allows_saved_plan() && target.uses_terragrunt() {
        return Err("`allow` has saved-plan, which a Terragrunt unit cannot use: remove it, and let `countersign plan` run Terragrunt".to_owned());
    }
    let identifier = |name: &&String| {
        let part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-');
        name.is_empty() || !name.chars().all(part)
    };
    match target.variables.keys().find(identifier) {
        Some(name) => Err(format!("{name:?} is not a valid variable name")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn folders_that_pin_one_lineage_share_a_state() {
        let target = |path: &str, lineage: Option<&str>| -> OpentofuTarget {
            let settings = json!({"program": "tofu", "path": path, "lineage": lineage});
            serde_json::from_value(settings).unwrap()
        };
        for (a, b, shared) in
            [(Some("1"), Some("1"), true), (Some("1"), Some("2"), false), (None, None, false)]
        {
            assert_eq!(target("a", a).shares_state_with(&target("b", b)), shared, "{a:?} {b:?}");
        }
    }
}
