//! `countersign init`

mod agent;
mod attributes;
mod detect;
mod discovered;
mod environments;
mod generators;
mod join;
mod newcomer;
mod policies;
pub(super) mod scaffold;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use countersign_commands::ledger::open::git_environment;
use countersign_commands::session::checkout::LOCAL_TIMEOUT;
use countersign_commands::session::{external_access, keys};
use countersign_commands::{Context, ledger};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::resolve;
use countersign_project::config::{Config, Exclude, TargetPath};
use countersign_project::files::{self, Folder};
use countersign_project::trust_edit::{self, InitialRoot};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::builds::kustomized_paths;
use countersign_render::discovery::repository::RepositoryFiles;
use countersign_render::gitops::missing_program;
use countersign_review::sanitize::{TextKind, sanitize};
use countersign_terminal::session::Session;
use serde_json::json;

use crate::targets::init::not_deployed::NotDeployed;
use crate::targets::init::{DiscoveredTarget, Host, MAIN, Message};
use attributes::Attributes;
use discovered::Discovered;
use policies::Policies;

/// Set up Countersign in this repository, or join a project that has it
///
/// Example: countersign init
///
/// Finds plain manifests, Kustomize overlays, Helm charts, Flux, Argo CD and root modules, and needs
/// no network for that.
///
/// In an existing project, creates the keys that this machine lacks and prints the commands to
/// add them, without changing the project. With --context, --stack or --opentofu, prints the
/// configuration for the new target instead.
#[derive(Debug, clap::Parser)]
pub struct InitArgs {
    /// The project's directory
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
    /// The directory of manifests; detected by default
    #[arg(long, value_name = "PATH")]
    manifests: Option<String>,
    /// Target the cluster of this kubeconfig context
    #[arg(long, value_name = "NAME", conflicts_with = "manifests")]
    context: Option<String>,
    /// A namespace that plans may change (repeatable); defaults to the context's namespace
    #[arg(long = "namespace", value_name = "NS", requires = "context")]
    namespaces: Vec<Label>,
    /// Also allow plans to change cluster-scoped objects
    #[arg(long, requires = "context")]
    cluster_scoped: bool,
    /// Target this CloudFormation stack (repeatable); a trailing `*` matches any suffix
    #[arg(long = "stack", value_name = "NAME", conflicts_with_all = ["manifests", "context"])]
    stacks: Vec<String>,
    /// The region of the stacks; defaults to AWS_REGION or the profile's region
    #[arg(long, requires = "stacks")]
    region: Option<String>,
    /// The AWS profile to use
    #[arg(long, requires = "stacks")]
    profile: Option<String>,
    /// A custom AWS endpoint
    #[arg(long, value_name = "URL", requires = "stacks")]
    endpoint: Option<String>,
    /// Target only the OpenTofu or Terraform root modules in and below these directories, and pin
    /// the states that can be reached
    #[arg(long, value_name = "DIR", num_args = 1.., conflicts_with_all = ["manifests", "context", "stacks"])]
    opentofu: Vec<PathBuf>,
    /// Target only the directories that this repository's Argo CD and Flux manifests deploy
    #[arg(long, conflicts_with_all = ["manifests", "context", "stacks", "opentofu"])]
    gitops: bool,
    /// Name of the project; by default the directory's
    #[arg(long)]
    name: Option<Label>,
    /// Your name in trust.json; by default the name of your home directory
    #[arg(long)]
    person: Option<Label>,
    /// Your public key, as a `.pub` file or its contents; defaults to the only Ed25519 key in
    /// ssh-agent or ~/.ssh
    #[arg(long, value_name = "PUB")]
    key: Option<PathBuf>,
    /// The environment of targets whose paths suggest none
    #[arg(long, default_value = "prod")]
    env: Label,
    /// In an existing project, write permissions that let this user propose changes to its clusters
    /// and stacks, but not make them
    #[arg(long, value_name = "USER", num_args = 0..=1, default_missing_value = "agent",
        conflicts_with_all = ["manifests", "context", "stacks", "opentofu", "name", "person", "key"])]
    agent: Option<Label>,
    /// Whether another command runs this one, and says itself what comes next.
    #[arg(skip)]
    pub(super) is_first_step: bool,
}

/// Runs `init`.
pub fn run(args: &InitArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let path = match &args.folder {
        Some(folder) => session.path(folder),
        // Other commands find the project from a subfolder and suggest `init`, so search here too.
        None if args.implies_new_project() => session.directory.clone(),
        None => session.project().unwrap_or_else(|_| session.directory.clone()),
    };
    if let Some(user) = &args.agent {
        return agent::write(user, &path, session);
    }
    let root = files::open_folder(&path).map_err(|error| {
        WorkflowError::from(error).hint("run init in an existing directory that contains manifests")
    })?;
    let there = |name| root.kind(name).map_err(WorkflowError::from);
    if there("countersign.toml")?.is_some() {
        return match discover_target(root.path(), args, session)? {
            Some(found) => print_target_config(&*found, &root, args, session),
            None => join::join(&path, args, session),
        };
    }
    if there("trust.json")?.is_some() {
        let trust = path.join("trust.json").display().to_string();
        return Err(WorkflowError::new(
            Code::Error,
            format!("{trust} already exists, without a countersign.toml; init never overwrites"),
        )
        .hint("restore countersign.toml with `git checkout`, or remove trust.json to start over"));
    }
    let project = detect::project_name(args, &path)?;
    let person = detect::person(args, session)?;
    let key = detect::key(args, session)?;
    let files = list_files(&path, &session.workflow())?;
    let first = match discover_target(&path, args, session)? {
        Some(first) => InitialTarget::Selected(first),
        None => {
            InitialTarget::Discovered(Box::new(Discovered::find(args, &root, &files, session)?))
        }
    };

    let policies = Policies::find(&root, session)?;
    let attributes = Attributes::find(&root, policies.folder)?;
    if there("plans")? == Some(false) {
        return Err(WorkflowError::new(
            Code::Error,
            "plans is a file, and plans go into a directory of that name",
        )
        .hint("rename it"));
    }

    let state = session.ensure_state(Code::Error)?;
    let (planner, _) = scaffold::ensure_machine_key(&state, &project, "planner")?;
    let (applier, _) = scaffold::ensure_machine_key(&state, &project, "applier")?;
    scaffold::ensure_masking_key(&state)?;
    let (id, targets) = (keys::random_hex::<6>()?, first.toml(&args.env)?);
    let draft = scaffold::toml(&project, &id, &targets, &[], policies.folder);
    let draft = Config::parse(&draft).map_err(WorkflowError::general)?;
    let not_deployed = propose_not_deployed(&draft, &files);
    let targets = environments::add_to(targets, &draft, &files);
    let toml = scaffold::toml(&project, &id, &targets, &not_deployed.toml_lines(), policies.folder);
    // Validate the generated configuration, which also determines the ledger's name.
    let config = Config::parse(&toml).map_err(WorkflowError::general)?;
    let ledger = ledger::create(&config, &config.ledger, &mut session.workflow())?.place;
    let trust = trust_edit::initial(&InitialRoot {
        person: &person,
        person_key: &key,
        planner_key: &planner,
        applier_key: &applier,
        environments: &Vec::from_iter(config.environments.keys().cloned()),
        now: session.now(),
    })
    .map_err(|error| WorkflowError::from_error(Code::TrustInvalid, &error))?;
    policies.write(&root)?;
    attributes.write(&root)?;
    scaffold::write(&root, &toml, &trust)?;
    // The user just chose these programs and addresses, so they need no confirmation.
    external_access::record_confirmation(&config, &session.workflow())?;
    for program in missing_renderers(&config, session) {
        session.warn(&format!(
            "warning: {program} is not on the PATH; install it before `countersign plan`, which renders the targets with it"
        ));
    }

    warn_of_exposed_keys(&path, session);
    generators::warnings(&files).iter().for_each(|warning| session.warn(warning));

    let next = first.next_command();
    if session.json() {
        let key = key.fingerprint();
        let mut made = match &first {
            InitialTarget::Discovered(found) => found.json(&config),
            InitialTarget::Selected(found) => json!({"target": found.json()}),
        };
        let common = json!({
            "project": project, "person": person, "key": key, "ledger": ledger, "next": next,
            "notDeployed": config.not_deployed,
        });
        json_patch::merge(&mut made, &common);
        session.print_json(&made);
        return Ok(Code::Ok);
    }
    let target = match &first {
        InitialTarget::Discovered(_) => discovered::describe_environments(&config),
        InitialTarget::Selected(found) => found.describe_with_environment(&args.env),
    };
    session.print(&format!(
        "Made project {project} in {}\n\
         \x20 countersign.toml  {target}\n\
         \x20                   files that need no approval: {}\n\
         \x20 trust.json        {person} approves, with key {}\n\
         \x20                   new planner and applier keys sign plans and receipts; they cannot approve\n\
         \x20 {:<17} {}\n\
         \x20 .gitattributes    {}\n\
         Those keys and the ledger (a list of used approvals) are in {}\n\
         So far {person} may approve their own changes (shown as \"self-approved\").\n",
        path.display(),
        sanitize(&not_deployed.describe(), TextKind::Source, usize::MAX),
        key.fingerprint(),
        format!("{}/", policies.folder),
        policies.describe(),
        attributes.describe(),
        session.state()?.display(),
    ));
    if let InitialTarget::Discovered(found) = &first {
        found.notes(&config).iter().for_each(|note| session.note(note));
    }
    if !session.quiet() && !args.is_first_step {
        let before = match &first {
            InitialTarget::Discovered(found) => found.instructions(),
            InitialTarget::Selected(found) => format!("{}:\n", found.instructions()),
        };
        session.print(&format!("Next: {before}  {next}\n"));
    }
    Ok(Code::Ok)
}

/// Warns if any program of this account could sign as one of the project's approvers.
fn warn_of_exposed_keys(project: &Path, session: &mut Session<'_, '_>) {
    // `doctor` and every other command report rules that do not load.
    let Ok(trusted) = Trusted::load(project) else { return };
    let exposed = keys::find_exposed(&trusted, &session.workflow());
    for (person, key) in exposed {
        let key = key.display();
        session.warn(&format!(
            "warning: {key} has no passphrase, so any program or agent of this account can approve as {person}; set one with `ssh-keygen -p -f {key}`"
        ));
    }
}

/// Lists the files of the repository that has the project.
pub(super) fn list_files(
    project: &Path,
    session: &countersign_commands::Session<'_>,
) -> Result<RepositoryFiles, WorkflowError> {
    Ok(RepositoryFiles::list(project, git_environment(LOCAL_TIMEOUT, session))?)
}

/// The files that may change unsigned, apart from those that the targets or any kustomization name.
pub(super) fn propose_not_deployed(config: &Config, files: &RepositoryFiles) -> NotDeployed {
    let mut used = kustomized_paths(files);
    for (.., target) in config.all_targets() {
        let built = target.render_settings();
        let folder = target.source_folder().or(built.map(|settings| settings.folder));
        let values = built.iter().flat_map(|settings| &settings.helm.values);
        let paths = folder.map(TargetPath::as_str).into_iter().chain(values.map(String::as_str));
        used.extend(paths.filter_map(|path| resolve(files.prefix(), path)));
        if let Some(stack) = target.stack_source() {
            let paths = [stack.template].into_iter().chain(stack.parameters);
            used.extend(paths.map(|path| format!("{}{path}", files.prefix())));
        }
    }
    used.extend(config.policy.folders().map(|folder| format!("{}{folder}", files.prefix())));
    NotDeployed::propose(files, &used)
}

/// What `init` would write as `not-deployed` for these files and targets.
///
/// # Errors
/// A name of a file cannot be written as a pattern.
pub fn default_not_deployed(
    config: &Config,
    files: &RepositoryFiles,
) -> Result<Exclude, WorkflowError> {
    let lines = propose_not_deployed(config, files).toml_lines().join("\n");
    let written = Config::parse(&format!("name = \"{}\"\n{lines}", config.name));
    Ok(written.map_err(WorkflowError::general)?.not_deployed)
}

/// The programs that the overlays and charts need, and this machine lacks.
pub(super) fn missing_renderers(config: &Config, context: &Context) -> BTreeSet<&'static str> {
    let renderers = config.all_targets().filter_map(|(.., target)| target.render_settings());
    renderers
        .filter_map(|settings| missing_program(settings.renderer, &context.environment))
        .collect()
}

impl InitArgs {
    /// Whether an option is set that only applies to a new project.
    fn implies_new_project(&self) -> bool {
        self.manifests.is_some() || self.name.is_some()
    }
}

/// The initial target of a project.
enum InitialTarget {
    /// All that the repository deploys.
    Discovered(Box<Discovered>),
    /// The cluster, stacks, root modules or entry points that an option selects.
    Selected(Box<dyn DiscoveredTarget>),
}

/// Whether the options select a cluster, stacks, root modules or GitOps folders.
fn has_target_option(args: &InitArgs) -> bool {
    args.context.is_some() || !args.stacks.is_empty() || !args.opentofu.is_empty() || args.gitops
}

/// Discovers the cluster, root modules, stacks or entry points that the options select, if any.
fn discover_target(
    project: &Path,
    args: &InitArgs,
    session: &mut Session<'_, '_>,
) -> Result<Option<Box<dyn DiscoveredTarget>>, WorkflowError> {
    if !has_target_option(args) {
        return Ok(None);
    }
    let files = list_files(project, &session.workflow())?;
    if args.gitops {
        let (found, notes) =
            crate::targets::directory::init_gitops::find(project, &files, &mut session.workflow())?;
        notes.iter().for_each(|note| session.note(note));
        return Ok(Some(Box::new(found)));
    }
    with_host(session, |host| inspect_target(project, args, &files, host)).map(Some)
}

/// Calls `look` with what it needs to run programs and to tell the user about it.
fn with_host<T>(
    session: &mut Session<'_, '_>,
    look: impl FnOnce(&mut Host<'_>) -> Result<T, WorkflowError>,
) -> Result<T, WorkflowError> {
    look(&mut Host {
        directory: session.directory.clone(),
        environment: session.environment.clone(),
        private: session.state()?.join("opentofu"),
        interrupted: std::sync::Arc::clone(&session.interrupted),
        tell: &mut |message| match message {
            Message::Progress(text) => session.progress(text),
            Message::Warning(text) => session.warn(text),
        },
    })
}

/// Asks a cluster, root modules or an AWS account who they are.
fn inspect_target(
    project: &Path,
    args: &InitArgs,
    files: &RepositoryFiles,
    host: &mut Host<'_>,
) -> Result<Box<dyn DiscoveredTarget>, WorkflowError> {
    let found: Box<dyn DiscoveredTarget> = match (&args.context, args.stacks.as_slice()) {
        #[cfg(feature = "kubernetes")]
        (Some(context), _) => {
            use crate::targets::kubernetes::init::{find, find_chart};
            let chart = find_chart(files, &args.env, host);
            Box::new(find(context, &args.namespaces, args.cluster_scoped, chart, host)?)
        }
        #[cfg(not(feature = "kubernetes"))]
        (Some(_), _) => Err(WorkflowError::missing_feature("kubernetes"))?,
        #[cfg(feature = "opentofu")]
        (None, []) => {
            Box::new(crate::targets::opentofu::init::find(project, &args.opentofu, files, host)?)
        }
        #[cfg(not(feature = "opentofu"))]
        (None, []) => Err(WorkflowError::missing_feature("opentofu"))?,
        #[cfg(feature = "cloudformation")]
        (None, stacks) => {
            use crate::targets::cloudformation::init::{AccountOptions, find};
            let options = AccountOptions {
                environment: args.env.clone(),
                stacks: stacks.to_vec(),
                region: args.region.clone(),
                profile: args.profile.clone(),
                endpoint: args.endpoint.clone(),
            };
            Box::new(find(options, files, host)?)
        }
        #[cfg(not(feature = "cloudformation"))]
        (None, _) => Err(WorkflowError::missing_feature("cloudformation"))?,
    };
    Ok(found)
}

impl InitialTarget {
    fn toml(&self, environment: &Label) -> Result<String, WorkflowError> {
        Ok(match self {
            Self::Discovered(found) => found.toml.clone(),
            Self::Selected(found) => found.toml(environment, &default_target_name()?),
        })
    }

    /// The command that comes next.
    fn next_command(&self) -> String {
        match self {
            Self::Discovered(_) => "countersign plan".to_owned(),
            Self::Selected(found) => found.next_command(),
        }
    }
}

fn default_target_name() -> Result<Label, WorkflowError> {
    MAIN.parse().map_err(WorkflowError::general)
}

/// Prints the configuration for adding a target to an existing project, without changing it.
fn print_target_config(
    found: &dyn DiscoveredTarget,
    root: &Folder,
    args: &InitArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let text = root.read("countersign.toml", 1 << 20)?;
    let main = default_target_name()?;
    // Leave an invalid configuration for the next command to report.
    let config = std::str::from_utf8(&text).ok().and_then(|text| Config::parse(text).ok());
    let environment = config.and_then(|config| config.environments.get(&args.env).cloned());
    let taken = environment.is_some_and(|one| one.targets.contains_key(&main));
    let name = if taken { found.name().unwrap_or(main) } else { main };
    let lines = found.toml(&args.env, &name);
    if session.json() {
        session.print_json(&json!({"target": found.json(), "toml": lines}));
        return Ok(Code::Ok);
    }
    for line in found.describe_with_name(name.as_str()).lines() {
        session.note(line.trim_start());
    }
    session.note("countersign.toml already exists and was not changed; add these lines to it:");
    session.print(&lines);
    Ok(Code::Ok)
}
