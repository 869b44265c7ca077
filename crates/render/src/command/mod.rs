//! Builds a target by running its own command, which serves every tool that can print manifests.
//!
//! `inputs` copies the listed files out of Git, `shell` runs the commands on the copy, and `output`
//! turns what they print into the files of a target. Nothing is kept between runs of this program,
//! because the tools and what they download are unknown.

mod inputs;
mod output;
mod shell;
mod suggestion;

use std::sync::Arc;
use std::time::Duration;

use countersign_core::document::ids::Label;
use countersign_project::config::RenderCommand;
use countersign_project::git::ObjectId;

use self::inputs::InputFiles;
use self::shell::Shell;
pub use self::shell::has_sandbox;
pub use self::suggestion::{Suggestion, suggest};
use crate::gitops::{Engine, TIME_ZONES, digest, placeholder};
use crate::{Builds, Manifests, Reads, RenderError};

/// Whether the commands of targets may run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CommandConsent {
    /// No. The caller judges their inputs by the diffs that people have signed.
    #[default]
    Skipped,
    /// No, because the user has not confirmed them. Their inputs are not understood.
    Refused,
    /// Only in the sandbox. Without one, their inputs are not understood.
    Sandboxed,
    /// Without a sandbox, which this machine lacks. The user has confirmed that.
    Unsandboxed,
}

/// A target with `render = "command"`.
#[derive(Debug)]
pub(crate) struct CommandTarget {
    name: Label,
    render: String,
    fetch: Option<String>,
    /// Where the commands run, from the repository root.
    folder: String,
    pub(crate) reads: Reads,
    /// Whether somebody has listed its inputs.
    lists_inputs: bool,
}

impl CommandTarget {
    /// `prefix` is the project's path within the repository.
    pub(crate) fn new(name: &Label, command: RenderCommand<'_>, prefix: &str) -> Self {
        let mut reads = Reads::default();
        reads.extend(command.paths(prefix));
        Self {
            name: name.clone(),
            render: command.render.to_owned(),
            fetch: command.fetch.map(str::to_owned),
            folder: format!("{prefix}{}", command.folder.prefix()),
            reads,
            lists_inputs: !command.inputs.is_empty(),
        }
    }
}

impl Builds {
    /// What a command prints for a commit or tree. One that has none of the inputs deploys nothing.
    pub(crate) fn build_command(
        &self,
        engine: &Engine,
        target: &CommandTarget,
        tree: &ObjectId,
    ) -> Result<Arc<Manifests>, RenderError> {
        let inputs = InputFiles::list(engine, target, tree)?;
        let key = digest(&(&target.render, &target.fetch, &target.folder, inputs.digest()));
        self.remember(key.clone(), || {
            let scratch = engine.temp_folder()?;
            let work_dir = scratch.subfolder("work")?;
            let shell = Shell::new(self.command_consent, &work_dir, &target.folder, engine)?;
            // A command that may not run has failed by now, also on a side without inputs.
            // Otherwise the edit would seem to have broken it.
            if inputs.is_empty() {
                return Ok(Manifests::default());
            }
            self.announce(&target.name);
            inputs.copy_to(&work_dir, engine)?;
            if let Some(fetch) = &target.fetch {
                shell.fetch(fetch)?;
            }
            // A second run, from the same files and on another date, shows which values are random
            // or depend on the time. Otherwise the check could never reproduce a plan.
            let ([west, east], saved) = (TIME_ZONES, scratch.path().join("saved"));
            shell.save(&saved)?;
            let first = shell.render(&target.render, west)?;
            shell.restore(&saved)?;
            std::thread::sleep(Duration::from_secs(1));
            let second = shell.render(&target.render, east)?;
            output::to_manifests(&first, &second, &placeholder(&key))
        })
    }
}
