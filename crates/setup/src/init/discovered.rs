//! The targets that `init` finds without being told their kind.

use std::path::Path;

use countersign_commands::targets::gitops;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::config::{Config, Target};
use countersign_project::files::{self, Folder};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::repository::RepositoryFiles;
use countersign_review::sanitize::sanitize_prose;
use countersign_review::shell_quote;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

use super::InitArgs;
use crate::targets::directory::init::existing_folder;
use crate::targets::discovery::Discovery;
use crate::targets::init::unreached::Unreached;

/// The maximum number of targets to display for one environment. The configuration has all of them.
const MAX_LISTED: usize = 3;

/// What was found in the repository.
pub(super) struct Discovered {
    discovery: Discovery,
    /// The tables of countersign.toml.
    pub(super) toml: String,
    unreached: Unreached,
    is_in_git: bool,
    /// A file for the first edit.
    example: Option<String>,
}

impl Discovered {
    pub(super) fn find(
        args: &InitArgs,
        root: &Folder,
        files: &RepositoryFiles,
        session: &mut Session<'_, '_>,
    ) -> Result<Self, WorkflowError> {
        let project = root.path();
        let discovery = match &args.manifests {
            Some(typed) => Discovery::of_folder(files, existing_folder(typed, root)?)?,
            None => Discovery::of_repository(files, &[], &mut || {
                gitops::survey(project, &mut session.workflow())
            })?,
        };
        if let Some(error) = &discovery.survey_error {
            session.warn(&format!(
                "warning: the applications of Flux or Argo CD cannot be followed: {}. Once that is fixed, `countersign init --gitops` prints targets to use in place of these.",
                error.message()
            ));
        }
        if discovery.is_empty() {
            return Err(WorkflowError::new(Code::Error, "no manifests, charts or root modules were found")
                .hint("name a directory of manifests with --manifests PATH")
                .hint("or a root module with --opentofu DIR, a cluster with --context NAME, or a stack with --stack NAME")
.hint("for helmfile, Tanka or cdk8s, name its directory with --manifests, then set `render = \"command\"` in that target: see docs/reference/render-commands.md"));
        }
        let default = discovery.default_environment(&args.env);
        let modules = module_tables(&discovery, project, &default, session)?;
        Ok(Self {
            toml: discovery.toml(&default, modules),
            unreached: Unreached::find(files, |path| discovery.reaches(path, files)),
            is_in_git: files::git_work_tree_above(project).is_ok_and(|top| top.is_some()),
            example: discovery.example(files),
            discovery,
        })
    }

    /// Why these targets were chosen, and what they cannot show.
    pub(super) fn notes(&self, config: &Config) -> Vec<String> {
        let mut notes = self.discovery.notes();
        if config.environments.len() > 1 {
            notes.push("The environments were read from the names of directories and files: check them in countersign.toml, because each has its own quorum of approvers.".to_owned());
        }
        notes.extend(self.unreached.describe("target"));
        notes
    }

    /// The members of the JSON result that describe the targets.
    pub(super) fn json(&self, config: &Config) -> Value {
        let describe = |(environment, name, target): (&Label, &Label, &Target)| {
            let render = target.render_settings().map(|settings| settings.renderer);
            let program = target.as_module().map(|module| module.program);
            json!({
                "environment": environment, "name": name, "path": target.source_folder(),
                "render": render, "program": program,
            })
        };
        let folders = &self.discovery.folders;
        json!({
            "manifests": folders.first_path(), "example": folders.example().unwrap_or("proposal.yaml"),
            "targets": config.all_targets().map(describe).collect::<Vec<_>>(),
            "unreached": self.unreached.paths(),
        })
    }

    /// The first edit, up to the command that plans it.
    pub(super) fn instructions(&self) -> String {
        let create = if self.is_in_git { "" } else { "git init -b main && " };
        let edit = match &self.example {
            Some(path) => format!("$EDITOR {}", shell_quote(path)),
            None if self.discovery.entry_points.is_some() => {
                "$EDITOR FILE   # of any application".to_owned()
            }
            None => "$EDITOR FILE   # of any target".to_owned(),
        };
        format!(
            "commit these files, edit on a branch, and plan the edit:\n\
             \x20 {create}git add -A && git commit -m Countersign\n\
             \x20 git switch -c first-change\n\
             \x20 {edit}\n"
        )
    }
}

/// A line for each environment, with its first targets.
pub(super) fn describe_environments(config: &Config) -> String {
    let mut lines = Vec::new();
    for (name, environment) in &config.environments {
        let targets = &environment.targets;
        let listed: Vec<String> = targets
            .iter()
            .take(MAX_LISTED)
            .map(|(name, target)| describe_target(name, target))
            .collect();
        let word = if targets.len() == 1 { "target" } else { "targets" };
        let more = match targets.len().saturating_sub(MAX_LISTED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        lines.push(sanitize_prose(&format!(
            "environment {name}, {word} {}{more}",
            listed.join(", ")
        )));
    }
    lines.join(&format!("\n{:20}", ""))
}

fn describe_target(name: &Label, target: &Target) -> String {
    let path = target.source_folder().map(ToString::to_string).unwrap_or_default();
    let renderer = target.render_settings().map(|settings| settings.renderer.name());
    match renderer.or(target.as_module().map(|module| module.program.name())) {
        Some(tool) => format!("{name}: {path}/ ({tool})"),
        None => format!("{name}: {path}/"),
    }
}

#[cfg(feature = "opentofu")]
fn module_tables(
    discovery: &Discovery,
    project: &Path,
    default: &Label,
    session: &mut Session<'_, '_>,
) -> Result<String, WorkflowError> {
    let modules = super::with_host(session, |host| {
        crate::targets::opentofu::init::from_files(project, &discovery.modules, host)
    })?;
    Ok(modules.tables(default, &discovery.names()))
}

#[cfg(not(feature = "opentofu"))]
fn module_tables(
    discovery: &Discovery,
    _: &Path,
    _: &Label,
    session: &mut Session<'_, '_>,
) -> Result<String, WorkflowError> {
    if !discovery.modules.is_empty() {
        session.warn("warning: the root modules are left out, because this binary was built without `opentofu`");
    }
    Ok(String::new())
}
