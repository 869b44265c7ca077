//! Targets whose manifests a command prints, such as helmfile, Tanka or cdk8s.

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::is_within;
use serde_json::json;

use super::{Config, ConfigError, DirectoryTarget, Target, TargetPath};

/// The settings of a target with `render = "command"`.
#[derive(Clone, Copy, Debug)]
pub struct RenderCommand<'c> {
    /// The shell command that prints the manifests.
    pub render: &'c str,
    /// The shell command that downloads its dependencies.
    pub fetch: Option<&'c str>,
    /// Where both commands run.
    pub folder: &'c TargetPath,
    /// The only files and folders that they see. A configuration must list some; `diff --render` need not.
    pub inputs: &'c [TargetPath],
}

impl RenderCommand<'_> {
    fn inputs_or_project(&self) -> Vec<TargetPath> {
        if self.inputs.is_empty() { vec![TargetPath::project()] } else { self.inputs.to_vec() }
    }

    /// The inputs from the root of the repository, for a project at `prefix`.
    pub fn paths(&self, prefix: &str) -> Vec<String> {
        let from_root = |input: &TargetPath| format!("{prefix}{}", input.prefix());
        self.inputs_or_project()
            .iter()
            .map(|input| from_root(input).trim_end_matches('/').to_owned())
            .collect()
    }

    /// Whether a path of the project is among the inputs.
    pub fn reads(&self, path: &str) -> bool {
        self.inputs_or_project()
            .iter()
            .any(|input| input.is_project() || is_within(path, input.as_str()))
    }

    /// All that a user agrees to by letting it run.
    pub fn describe(&self, target: &Label) -> String {
        let (render, folder, inputs) =
            (json!(self.render), json!(self.folder), json!(self.inputs_or_project()));
        let mut text = format!("target {target} runs {render} in {folder} on {inputs}");
        if let Some(fetch) = self.fetch {
            text.push_str(&format!(", after {} with network", json!(fetch)));
        }
        text
    }
}

impl DirectoryTarget {
    /// The command that prints its manifests, if it has one.
    pub fn render_command(&self) -> Option<RenderCommand<'_>> {
        Some(RenderCommand {
            render: self.command.as_deref()?,
            fetch: self.fetch.as_deref(),
            folder: &self.path,
            inputs: &self.inputs,
        })
    }
}

impl Target {
    /// The command that prints its manifests, if it has one.
    pub fn render_command(&self) -> Option<RenderCommand<'_>> {
        self.as_directory()?.render_command()
    }
}

/// Checks that the keys of a command come together.
pub(super) fn check(config: &Config) -> Result<(), ConfigError> {
    for (environment, name, target) in config.all_targets() {
        if let Some(message) = find_mistake(target, config) {
            let part = format!("environments.{environment}.targets.{name}");
            return Err(ConfigError::Shape { part, message: message.to_owned() });
        }
    }
    Ok(())
}

fn find_mistake(target: &Target, config: &Config) -> Option<&'static str> {
    let is_command = target.render_settings().is_some_and(|own| own.renderer == Renderer::Command);
    let Some(target) = target.as_directory() else {
        return is_command.then_some("`render = \"command\"` needs `kind = \"directory\"`");
    };
    if !is_command {
        let has_keys =
            target.command.is_some() || target.fetch.is_some() || !target.inputs.is_empty();
        return has_keys.then_some("`command`, `fetch` and `inputs` need `render = \"command\"`");
    }
    if target.command.as_ref().is_none_or(|command| command.trim().is_empty()) {
        Some("add the `command` that prints the manifests, such as \"helmfile template\"")
    } else if target.inputs.is_empty() {
        Some(
            "list the files and directories that the command reads, such as `inputs = [\"helmfile\"]`",
        )
    } else if !config.sign_sources {
        // After the merge the command does not run, so the signed diffs are all that is checked.
        Some("`render = \"command\"` needs `sign-sources = true`, which `edition = 2` implies")
    } else {
        None
    }
}
