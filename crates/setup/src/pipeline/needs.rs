//! What the jobs of a pipeline need for a project's targets and ledgers: tools and credentials.

use std::collections::BTreeSet;

use countersign_commands::targets::scoped_variables;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Renderer;
use countersign_project::config::{
    Config, Job, Ledger, OpentofuTarget, PipelineSettings, Program, Target,
};
use countersign_verify::beside::RECORDS_BRANCH;

/// A program that a job installs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tool {
    pub(crate) name: &'static str,
    /// The argument that prints its version.
    pub(crate) asks_version: &'static str,
    /// The version for a team that has none installed.
    pub(crate) tested_version: &'static str,
    /// Whether checking a request needs it.
    pub(crate) builds: bool,
}

const fn tool(name: &'static str, tested_version: &'static str, builds: bool) -> Tool {
    Tool { name, asks_version: "version", tested_version, builds }
}

const HELM: Tool = tool("helm", "4.2.0", true);
const KUSTOMIZE: Tool = tool("kustomize", "5.8.1", true);
const TOFU: Tool = tool("tofu", "1.11.5", false);
const TERRAFORM: Tool = tool("terraform", "1.15.5", false);
const TERRAGRUNT: Tool = Tool { asks_version: "--version", ..tool("terragrunt", "1.0.6", false) };

fn tools_of_renderer(renderer: Renderer) -> &'static [Tool] {
    match renderer {
        Renderer::Helm => &[HELM],
        Renderer::Kustomize => &[KUSTOMIZE],
        Renderer::Flux | Renderer::Argocd => &[HELM, KUSTOMIZE],
        // The team installs its programs, in `pipeline.steps`.
        Renderer::Command => &[],
    }
}

pub(super) fn tools_of(target: &Target) -> Vec<Tool> {
    let renderer = target.render_settings().map(|settings| settings.renderer);
    let mut tools = renderer.map(tools_of_renderer).unwrap_or_default().to_vec();
    if let Some(module) = target.as_module() {
        tools.push(if module.program == Program::Tofu { TOFU } else { TERRAFORM });
        tools.extend(module.uses_terragrunt().then_some(TERRAGRUNT));
    }
    tools
}

pub(super) const KUBECONFIG: &str = "KUBECONFIG";
const AWS: [&str; 2] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
const GOOGLE: [&str; 1] = ["GOOGLE_CREDENTIALS"];
const AZURE: [&str; 4] =
    ["ARM_CLIENT_ID", "ARM_CLIENT_SECRET", "ARM_SUBSCRIPTION_ID", "ARM_TENANT_ID"];

/// Variables that describe a computer. A runner has its own, which an unset secret would empty.
const OF_THE_RUNNER: [&str; 9] = [
    "AWS_PROFILE",
    "HOME",
    "HTTPS_PROXY",
    "HTTP_PROXY",
    "NO_PROXY",
    "PATH",
    "SSH_AUTH_SOCK",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
];

/// A secret that one kind of job needs as an environment variable.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Credential {
    pub(crate) job: Job,
    /// The environment whose targets get it; `None` if it is the same for the whole job.
    pub(crate) environment: Option<Label>,
    /// The variable, as a target knows it.
    pub(crate) name: String,
}

impl Credential {
    /// The variable of the job, which is also its name on GitLab.
    pub(crate) fn variable(&self) -> String {
        self.environment.as_ref().map(scoped_variables::prefix).unwrap_or_default() + &self.name
    }

    /// Its name among the secrets of Actions.
    pub(crate) fn secret(&self) -> String {
        let Some(environment) = &self.environment else { return self.shared_secret() };
        let environment = scoped_variables::upper_case(environment);
        format!("{}_{environment}_{}", self.job.prefix(), self.name)
    }

    /// The secret of Actions for the environments that lack one of their own.
    pub(crate) fn shared_secret(&self) -> String {
        format!("{}_{}", self.job.prefix(), self.name)
    }

    /// The cloud in `[pipeline.environments]` whose roles would make it needless.
    fn cloud(&self) -> Option<&'static str> {
        let clouds = [("aws", &AWS[..]), ("google", &GOOGLE), ("azure", &AZURE)];
        let found = clouds.into_iter().find(|(_, names)| names.contains(&self.name.as_str()));
        found.map(|(cloud, _)| cloud)
    }
}

/// What a project's pipeline needs.
#[derive(Debug, Default)]
pub(crate) struct Needs {
    pub(crate) settings: PipelineSettings,
    pub(crate) tools: BTreeSet<Tool>,
    pub(crate) credentials: BTreeSet<Credential>,
    /// The clouds of each environment that have stored keys, because they have no roles.
    pub(crate) clouds_with_keys: BTreeSet<(Label, &'static str)>,
    /// Whether it has root modules, or stacks with a `source`, which are planned like those.
    pub(crate) has_modules: bool,
    /// Whether builds may download charts and bases.
    pub(crate) downloads_charts: bool,
    /// Whether the project names the source of its masking key.
    pub(crate) has_masking_key: bool,
    /// The branches of `origin` that hold ledgers or records.
    pub(crate) ledger_branches: BTreeSet<String>,
    /// Patterns of variables that modules take, and for which their environment lists no name.
    pub(crate) open_patterns: BTreeSet<String>,
    /// What people have to add themselves.
    pub(crate) notes: BTreeSet<String>,
    /// Whether a command renders a target, so that the check needs the sandbox.
    pub(crate) has_commands: bool,
    pub(crate) has_records_in_refs: bool,
    /// Whether changes can pass unsigned, so that the Git host must require a review.
    pub(crate) requires_review: bool,
}

/// The project's ledger, and every other that a target uses.
pub(crate) fn ledgers(config: &Config) -> Vec<&Ledger> {
    let mut found = vec![&config.ledger];
    for (environment, inner) in &config.environments {
        for ledger in inner.targets.keys().map(|target| config.ledger_of(environment, target)) {
            if !found.contains(&ledger) {
                found.push(ledger);
            }
        }
    }
    found
}

impl Needs {
    pub(crate) fn of(config: &Config) -> Self {
        let downloads_charts = !config.gitops.allow.is_empty() || !config.gitops.mirrors.is_empty();
        let mut needs =
            Self { settings: config.pipeline.clone(), downloads_charts, ..Self::default() };
        for (environment, _, target) in config.all_targets() {
            needs.add_target(environment, target);
        }
        let applying = needs.credentials_of(Job::Apply);
        let clouds = applying.filter_map(|one| Some((one.environment.clone()?, one.cloud()?)));
        needs.clouds_with_keys = clouds.collect();
        if config.environments.len() == 1 && config.pipeline.ledger_aws.is_none() {
            let unscoped = |credential| Credential { environment: None, ..credential };
            needs.credentials = needs.credentials.into_iter().map(unscoped).collect();
        }
        ledgers(config).into_iter().for_each(|ledger| needs.add_ledger(ledger));
        needs.requires_review = config.passes_unsigned_changes();
        needs.has_records_in_refs = config.keeps_records_in_refs();
        if needs.has_records_in_refs {
            needs.ledger_branches.insert(RECORDS_BRANCH.to_owned());
        }
        for (name, secret) in &config.secrets {
            let is_masking = name.as_str() == "masking-key" && secret.targets.is_empty();
            needs.has_masking_key |= is_masking;
            let first = if is_masking { Job::Request } else { Job::Read };
            match &secret.env {
                Some(variable) => needs.add(first, None, &[variable]),
                None => {
                    _ = needs.notes.insert(format!("the file or command of `[secrets.{name}]`"))
                }
            }
        }
        needs
    }

    /// What a job needs that only builds, and may download from any source.
    pub(crate) fn of_renderers(renderers: &[Renderer]) -> Self {
        let tools = renderers.iter().flat_map(|renderer| tools_of_renderer(*renderer));
        let tools = tools.copied().collect();
        Self { tools, downloads_charts: !renderers.is_empty(), ..Self::default() }
    }

    pub(crate) fn credentials_of(&self, job: Job) -> impl Iterator<Item = &Credential> {
        self.credentials.iter().filter(move |credential| credential.job == job)
    }

    /// Whether people start a job that plans root modules.
    pub(crate) fn has_modules_job(&self) -> bool {
        self.has_modules && !self.settings.plan_modules
    }

    /// Whether a job with `READ_` credentials makes the follow-up plans of root modules and stacks. A
    /// published repository has no such credentials.
    pub(crate) fn has_follow_up_job(&self) -> bool {
        self.has_modules && self.has_records_in_refs && self.settings.apply_in.is_none()
    }

    /// Whether the check of a request plans root modules itself.
    pub(super) fn checks_modules(&self) -> bool {
        self.has_modules && self.settings.plan_modules
    }

    fn add_target(&mut self, environment: &Label, target: &Target) {
        self.tools.extend(tools_of(target));
        self.has_commands |= target.render_command().is_some();
        self.has_modules |= target.runs_code();
        let first = match target {
            Target::Directory(_) => return,
            // Edits of a source are planned with a dry run.
            Target::Kubernetes(cluster) if cluster.source.is_some() => Job::Request,
            _ if target.runs_code() && self.settings.plan_modules => Job::Request,
            Target::Kubernetes(_) | Target::Cloudformation(_) | Target::Opentofu(_) => Job::Read,
        };
        let own = self.settings.environments.get(environment);
        for variable in own.map(|own| own.variables.clone()).unwrap_or_default() {
            self.add(first, Some(environment), &[&variable]);
        }
        match target {
            Target::Directory(_) => {}
            Target::Kubernetes(_) => self.add(first, Some(environment), &[KUBECONFIG]),
            Target::Cloudformation(stacks) => {
                self.add_aws(first, Some(environment), stacks.profile.as_ref())
            }
            Target::Opentofu(module) => self.add_module(first, environment, module),
        }
    }

    fn add_module(&mut self, first: Job, environment: &Label, module: &OpentofuTarget) {
        let has_azure = module.inherited_variables().any(|pattern| pattern == "ARM_*");
        for pattern in module.inherited_variables() {
            let names: &[&str] = match pattern.as_str() {
                "AWS_*" => &AWS,
                "GOOGLE_*" => &GOOGLE,
                "ARM_*" => &AZURE,
                "AZURE_*" if has_azure => &[],
                name if OF_THE_RUNNER.contains(&name.to_uppercase().as_str()) => &[],
                pattern if pattern.ends_with('*') => {
                    self.add_pattern(environment, pattern);
                    continue;
                }
                name => &[name],
            };
            self.add(first, Some(environment), names);
        }
    }

    fn add_pattern(&mut self, environment: &Label, pattern: &str) {
        let own = self.settings.environments.get(environment);
        let mut listed = own.into_iter().flat_map(|own| &own.variables);
        if !listed.any(|name| name.starts_with(pattern.trim_end_matches('*'))) {
            self.open_patterns.insert(pattern.to_owned());
        }
    }

    fn add_ledger(&mut self, ledger: &Ledger) {
        match ledger {
            Ledger::Local(_) => {}
            Ledger::Git(git) if git.remote == "origin" => {
                _ = self.ledger_branches.insert(git.branch.clone())
            }
            Ledger::Git(_) => {
                _ = self.notes.insert("access to the ledger's other remote".to_owned())
            }
            Ledger::Kubernetes(_) => self.add(Job::Request, None, &[KUBECONFIG]),
            Ledger::ObjectStore(store) if store.url.starts_with("s3://") => {
                self.add_aws(Job::Request, None, store.profile.as_ref())
            }
            Ledger::ObjectStore(store) if store.url.starts_with("gs://") => {
                self.add(Job::Request, None, &["GOOGLE_SERVICE_ACCOUNT_KEY"])
            }
            Ledger::ObjectStore(_) => {
                let names = ["AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET", "AZURE_TENANT_ID"];
                self.add(Job::Request, None, &names)
            }
        }
    }

    fn add_aws(&mut self, first: Job, environment: Option<&Label>, profile: Option<&String>) {
        match profile {
            Some(profile) => _ = self.notes.insert(format!("the AWS profile {profile}")),
            None => self.add(first, environment, &AWS),
        }
    }

    /// Adds variables for the `first` job and those with more rights, unless a role replaces them.
    fn add(&mut self, first: Job, environment: Option<&Label>, names: &[&str]) {
        for name in names {
            if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
                self.notes.insert(format!("the variables that match {name}"));
                continue;
            }
            for job in Job::ALL.into_iter().filter(|job| *job >= first) {
                let (environment, name) = (environment.cloned(), (*name).to_owned());
                let credential = Credential { job, environment, name };
                if self.role_for(&credential).is_none() {
                    self.credentials.insert(credential);
                }
            }
        }
    }

    fn role_for(&self, credential: &Credential) -> Option<&str> {
        let (job, cloud) = (credential.job, credential.cloud()?);
        let Some(environment) = &credential.environment else {
            return self.settings.ledger_aws.as_ref().filter(|_| cloud == "aws")?.of(job);
        };
        let roles = self.settings.environments.get(environment)?;
        match cloud {
            "aws" => roles.aws.as_ref()?.of(job),
            "google" => roles.google.as_ref()?.of(job),
            _ => roles.azure.as_ref()?.of(job),
        }
    }
}
