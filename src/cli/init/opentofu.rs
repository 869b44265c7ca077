//! Discovers the state of OpenTofu or Terraform root modules and pins each target to it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use regex::Regex;
use serde_json::{Value, json};

use super::detect::label;
use super::{DiscoveredTarget, InitArgs, MAIN, module_names};
use crate::cli::session::Session;
use crate::config::{Limits, OpentofuTarget, Program, TargetPath};
use crate::custody::vault::Vault;
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::document::proposal::{Intent, Proposal};
use crate::files;
use crate::review::sanitize;
use crate::target::TargetError as _;
use crate::targets::opentofu::preview::{ModuleTarget, inspect_state};
use crate::workflow::WorkflowError;

/// Credential variables of providers and backends that do not follow the `NAME_*` convention.
const CREDENTIAL_VARIABLES: [(&str, &[&str]); 8] = [
    ("azuread", &["ARM_*", "AZURE_*"]),
    ("azurerm", &["ARM_*", "AZURE_*"]),
    ("gcs", &["GOOGLE_*"]),
    ("google-beta", &["GOOGLE_*"]),
    ("http", &["TF_HTTP_PASSWORD", "TF_HTTP_USERNAME"]),
    ("kubernetes", &["KUBE_*", "KUBECONFIG"]),
    ("pg", &["PG*"]),
    ("s3", &["AWS_*"]),
];
/// Proxy and TLS variables, which are passed through if set.
const NETWORK_VARIABLES: [&str; 8] = [
    "HTTPS_PROXY",
    "HTTP_PROXY",
    "NO_PROXY",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
    "http_proxy",
    "https_proxy",
    "no_proxy",
];

/// A module, and where its state is.
struct Module {
    name: Option<Label>,
    target: OpentofuTarget,
    backend: String,
    lineage: String,
}

/// The inspected root modules.
pub(super) struct DiscoveredModules {
    modules: Vec<Module>,
}

/// Inspects each folder with OpenTofu or Terraform. Changes no resources.
pub(super) fn find(
    project: &Path,
    args: &InitArgs,
    session: &mut Session<'_, '_>,
) -> Result<DiscoveredModules, WorkflowError> {
    let mut modules = Vec::new();
    for folder in &args.opentofu {
        let whole = session.path(folder);
        let path = project_relative_path(project, &whole)?;
        session.progress(&format!("asking about the state of {path}"));
        modules.push(inspect_module(project, &whole, path, session)?);
    }
    Ok(DiscoveredModules { modules })
}

/// Converts a folder to a path relative to the project.
fn project_relative_path(project: &Path, folder: &Path) -> Result<TargetPath, WorkflowError> {
    let real = |path: &Path| {
        path.canonicalize().map_err(|error| {
            let message = format!("{} cannot be used", path.display());
            WorkflowError::new(Code::Error, message).because(error.to_string())
        })
    };
    let (project, folder) = (real(project)?, real(folder)?);
    let inner = folder.strip_prefix(&project).ok().map(|path| path.to_string_lossy().into_owned());
    let path = inner.map(|path| if path.is_empty() { ".".to_owned() } else { path });
    let path = path.and_then(|path| TargetPath::try_from(path).ok());
    path.ok_or_else(|| {
        WorkflowError::new(Code::Error, format!("{} is not inside the project", folder.display()))
            .hint("run this in the folder that holds all modules")
    })
}

fn inspect_module(
    project: &Path,
    folder: &Path,
    path: TargetPath,
    session: &mut Session<'_, '_>,
) -> Result<Module, WorkflowError> {
    let read = |name: &str| {
        let bytes = files::read_path(&folder.join(name), 16 << 20).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    };
    let lock = read(".terraform.lock.hcl").unwrap_or_default();
    let workspace = read(".terraform/environment").map(|name| name.trim().to_owned());
    let workspace = workspace.or_else(|| session.environment("TF_WORKSPACE"));
    let noted: Option<Value> =
        read(".terraform/terraform.tfstate").and_then(|text| serde_json::from_str(&text).ok());
    let kind = noted.as_ref().and_then(|noted| noted.pointer("/backend/type")?.as_str());
    let mut target = OpentofuTarget {
        program: detect_program(&lock, folder, session),
        path,
        workspace: workspace
            .filter(|name| !name.is_empty())
            .unwrap_or_else(|| "default".to_owned()),
        lineage: None,
        backend: BTreeMap::new(),
        environment: required_variables(&lock, kind, session),
        variables: BTreeMap::new(),
        variable_files: Vec::new(),
        files: Vec::new(),
        providers: provider_mirror(session),
        identity: BTreeMap::new(),
        ignore: BTreeMap::new(),
        not_secret: BTreeSet::new(),
        lock_seconds: 30,
        ledger: None,
    };
    let asked = query_state(project, &target, session).or_else(|error| {
        // Retry with the backend settings that `tofu init` saved in `.terraform`.
        let given = noted.as_ref().and_then(|noted| noted.pointer("/backend/config")?.as_object());
        let plain = |(name, value): (&String, &Value)| {
            let is_plain = [
                "bucket",
                "container_name",
                "key",
                "path",
                "prefix",
                "region",
                "resource_group_name",
                "storage_account_name",
            ];
            let text = value.as_str().filter(|_| is_plain.contains(&name.as_str()))?;
            Some((name.clone(), text.to_owned()))
        };
        target.backend = given.into_iter().flatten().filter_map(plain).collect();
        match target.backend.is_empty() {
            true => Err(error),
            false => query_state(project, &target, session),
        }
    });
    let (backend, lineage) = asked?;
    target.lineage = Some(lineage.clone()).filter(|lineage| !lineage.is_empty());
    let last = target.path.as_str().rsplit('/').next().unwrap_or_default();
    Ok(Module { name: label(last), target, backend, lineage })
}

/// The program that the module was used with, or else one that is installed.
fn detect_program(lock: &str, folder: &Path, session: &Session<'_, '_>) -> Program {
    let path = session.environment("PATH").unwrap_or_default();
    let is_there = |name: &str| std::env::split_paths(&path).any(|one| one.join(name).is_file());
    let of_terraform =
        lock.contains("\"registry.terraform.io/") || folder.join(".terraform-version").exists();
    let of_tofu =
        lock.contains("\"registry.opentofu.org/") || folder.join(".opentofu-version").exists();
    match (of_tofu, of_terraform) {
        (true, false) => Program::Tofu,
        (false, true) if is_there("terraform") => Program::Terraform,
        _ if is_there("tofu") || !is_there("terraform") => Program::Tofu,
        _ => Program::Terraform,
    }
}

/// The variables to pass through, based on the locked providers and the backend.
fn required_variables(lock: &str, backend: Option<&str>, session: &Session<'_, '_>) -> Vec<String> {
    let mut found: BTreeSet<String> = ["HOME".to_owned()].into();
    let addresses =
        lock.lines().filter_map(|line| line.strip_prefix("provider \"")?.split('"').next());
    let names = addresses.filter_map(|address| address.rsplit('/').next());
    for name in names.chain(backend) {
        match CREDENTIAL_VARIABLES.iter().find(|(known, _)| *known == name) {
            Some((_, variables)) => found.extend(variables.iter().map(|one| (*one).to_owned())),
            None if name == "local" => {}
            None => _ = found.insert(format!("{}_*", name.to_uppercase().replace('-', "_"))),
        }
    }
    let is_set = |name: &&&str| session.environment(name).is_some();
    found.extend(NETWORK_VARIABLES.iter().filter(is_set).map(|name| (*name).to_owned()));
    found.into_iter().collect()
}

/// The provider mirror from the user's OpenTofu or Terraform CLI configuration.
fn provider_mirror(session: &Session<'_, '_>) -> Option<String> {
    let home = session.environment("HOME").map(PathBuf::from);
    let named = session.environment("TF_CLI_CONFIG_FILE").map(PathBuf::from);
    let usual =
        [".tofurc", ".terraformrc"].into_iter().filter_map(|name| Some(home.as_ref()?.join(name)));
    let text =
        named.into_iter().chain(usual).find_map(|path| files::read_path(&path, 1 << 20).ok())?;
    parse_mirror(&String::from_utf8_lossy(&text))
}

/// The location of the first filesystem mirror, or else of the first network mirror.
fn parse_mirror(config: &str) -> Option<String> {
    // Strings are matched and kept, because URLs and patterns contain `//` and `/*`.
    let comments = Regex::new(r#"("(?:[^"\\]|\\.)*")|#.*|//.*|(?s:/\*.*?\*/)"#).ok()?;
    let config = comments.replace_all(config, "$1");
    [("filesystem_mirror", "path"), ("network_mirror", "url")].into_iter().find_map(
        |(block, key)| {
            let setting = Regex::new(&format!(r#"\b{block}\b[^}}]*?\b{key}"?\s*[=:]\s*"([^"]*)""#));
            Some(setting.ok()?.captures(&config)?.get(1)?.as_str().to_owned())
        },
    )
}

/// Queries the backend kind and the state lineage.
fn query_state(
    project: &Path,
    target: &OpentofuTarget,
    session: &Session<'_, '_>,
) -> Result<(String, String), WorkflowError> {
    let nobody = || "init".parse().map_err(|error| WorkflowError::from_error(Code::Error, &error));
    let proposal = Proposal {
        project: nobody()?,
        name: nobody()?,
        environment: nobody()?,
        target: nobody()?,
        planner: nobody()?,
        requested_by: None,
        intent: Intent::default(),
        operations: Vec::new(),
    };
    let private: PathBuf = session.state()?.join("opentofu");
    let of = ModuleTarget {
        target,
        project,
        proposal,
        environment: session.environment.clone(),
        vault: Arc::new(Vault::empty()),
        interrupted: Arc::clone(&session.interrupted),
        sandboxed: false,
        work_root: private,
        includes_plan_json: false,
        max_source_bytes: u64::try_from(Limits::default().max_tree_bytes).unwrap_or(u64::MAX),
        will_apply: false,
        kept: Default::default(),
        warnings: Default::default(),
    };
    let (backend, lineage) = inspect_state(&of).map_err(|error| {
        let hint = error.hint();
        WorkflowError::from_error(error.code(), &error).hint(hint)
    })?;
    Ok((backend.kind, lineage))
}

impl Module {
    fn toml(&self, environment: &Label, name: &Label) -> String {
        let OpentofuTarget {
            program, path, workspace, lineage, backend, environment: given, ..
        } = &self.target;
        let quoted = |text: &str| toml::Value::from(text).to_string();
        let given: Vec<_> = given.iter().map(|name| quoted(name)).collect();
        let workspace = match workspace.as_str() {
            "default" => String::new(),
            other => format!("workspace = {}\n", quoted(other)),
        };
        let providers = self.target.providers.as_ref();
        let providers = providers.map(|place| format!("providers = {}\n", quoted(place)));
        let providers = providers.unwrap_or_default();
        let lineage = lineage.as_ref().map(|lineage| {
            format!("lineage = {}   # of the state; any other is refused\n", quoted(lineage))
        });
        let backend: Vec<_> =
            backend.iter().map(|(key, value)| format!("{key} = {}", quoted(value))).collect();
        let backend = match backend.is_empty() {
            true => String::new(),
            false => format!("backend = {{ {} }}\n", backend.join(", ")),
        };
        format!(
            "[environments.{environment}.targets.{name}]\n\
             kind = \"opentofu\"\n\
             program = {}\n\
             path = {}\n\
             {workspace}{backend}{providers}{}environment = [{}]   # the only variables passed to the program\n",
            quoted(program.name()),
            quoted(path.as_str()),
            lineage.unwrap_or_default(),
            given.join(", "),
        )
    }

    fn describe(&self) -> String {
        let Self { target, backend, lineage, .. } = self;
        let state = match lineage.as_str() {
            "" => "no state yet".to_owned(),
            lineage => format!("state {lineage}"),
        };
        let (program, path) = (target.program.name(), &target.path);
        format!("{program} in {path}, backend {backend}, workspace {}, {state}", target.workspace)
    }
}

impl DiscoveredModules {
    /// Assigns an environment and a target name to each module.
    fn assign_names(&self, environment: &Label, name: &Label) -> Vec<(Label, Label, &Module)> {
        if let [only] = self.modules.as_slice() {
            return vec![(environment.clone(), name.clone(), only)];
        }
        let paths: Vec<&str> = self.modules.iter().map(|one| one.target.path.as_str()).collect();
        let placed = module_names::from_paths(&paths).into_iter().zip(&self.modules);
        let or = |text: &str, other: &Label| label(text).unwrap_or_else(|| other.clone());
        placed.map(|((own, inner), one)| (or(&own, environment), or(&inner, name), one)).collect()
    }
}

impl DiscoveredTarget for DiscoveredModules {
    fn name(&self) -> Option<Label> {
        self.modules.first().and_then(|module| module.name.clone())
    }

    fn toml(&self, environment: &Label, name: &Label) -> String {
        let placed = self.assign_names(environment, name).into_iter();
        let lines: Vec<String> =
            placed.map(|(environment, name, module)| module.toml(&environment, &name)).collect();
        lines.join("\n")
    }

    fn describe(&self) -> String {
        let lines: Vec<_> =
            self.modules.iter().map(|one| sanitize::sanitize_prose(&one.describe())).collect();
        lines.join(&format!("\n{:20}", ""))
    }

    fn describe_with_environment(&self, environment: &Label) -> String {
        let Ok(main) = MAIN.parse::<Label>() else { return self.describe() };
        let placed = self.assign_names(environment, &main).into_iter();
        let lines: Vec<_> = placed
            .map(|(environment, name, one)| {
                let told = sanitize::sanitize_prose(&one.describe());
                format!("environment {environment}, target {name}: {told}")
            })
            .collect();
        lines.join(&format!("\n{:20}", ""))
    }

    fn json(&self) -> Value {
        let one = |module: &Module| {
            json!({
                "program": module.target.program, "path": module.target.path,
                "workspace": module.target.workspace, "backend": module.backend,
                "lineage": module.lineage, "environment": module.target.environment,
            })
        };
        self.modules.iter().map(one).collect()
    }

    fn next_command(&self) -> String {
        "countersign plan".to_owned()
    }

    fn instructions(&self) -> &'static str {
        "commit these files, and plan the module"
    }

    fn environments(&self, environment: &Label) -> Vec<Label> {
        let placed = self.assign_names(environment, environment).into_iter();
        let all: BTreeSet<Label> = placed.map(|(environment, ..)| environment).collect();
        all.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mirror_is_read_from_its_path_or_url() {
        for (config, expected) in [
            ("filesystem_mirror {\n include = [\"a/*/*\"]\n path = \"/m\"\n}", Some("/m")),
            ("network_mirror {\n // url = \"old\"\n url = \"https://m/\"\n}", Some("https://m/")),
            ("# filesystem_mirror { path = \"/m\" }", None),
            ("/*\nfilesystem_mirror { path = \"/m\" }\n*/", None),
        ] {
            assert_eq!(parse_mirror(config).as_deref(), expected, "{config}");
        }
    }
}
