//! The commands that render manifests for `diff`: the one of `--render`, whether those of a project
//! may run, and which one to suggest.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use countersign_change::request::WorkTree;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::resolve;
use countersign_project::config::{DirectoryTarget, RenderCommand, TargetPath};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::command::{CommandConsent, has_sandbox, suggest};
use countersign_review::{Untrusted, shell_quote};

use super::rules::label;
use super::{Checkout, Range, Rules};
use crate::Session;
use crate::session::external_access;

/// The largest file that is opened to tell which tool it belongs to.
const MAX_PROBED_BYTES: u64 = 1 << 20;

/// What the command line says about a command that prints manifests.
#[derive(Clone, Copy, Debug)]
pub struct TypedCommand<'a> {
    /// The value of `--render`.
    pub render: &'a str,
    /// The value of `--fetch`.
    pub fetch: Option<&'a str>,
    /// The values of `--input`, from the working directory. None means all files.
    pub inputs: &'a [PathBuf],
}

impl TypedCommand<'_> {
    /// The target that a project would have for it. The command runs in the working directory.
    ///
    /// # Errors
    /// An input does not exist, or is outside the project.
    pub fn to_target(self, session: &Session<'_>) -> Result<DirectoryTarget, WorkflowError> {
        let checkout = &Checkout::open(session)?;
        let mut target = DirectoryTarget::new(locate(Path::new("."), checkout, session)?);
        target.render = Some(Renderer::Command);
        // As in the targets that `init` writes.
        target.namespace = Some(label("default")?);
        target.command = Some(self.render.to_owned());
        target.fetch = self.fetch.map(str::to_owned);
        for typed in self.inputs {
            target.inputs.push(locate(typed, checkout, session)?);
        }
        Ok(target)
    }
}

/// A typed path as one of the project, or of the repository if there is no project.
fn locate(
    typed: &Path,
    checkout: &Checkout,
    session: &Session<'_>,
) -> Result<TargetPath, WorkflowError> {
    let root = checkout.tree().top().join(checkout.tree().prefix());
    let whole = session.path(typed).canonicalize().ok();
    let inside = whole.as_ref().and_then(|whole| whole.strip_prefix(&root).ok()?.to_str());
    let Some(inside) = inside else {
        let message = format!("{} is no file or directory in {}", typed.display(), root.display());
        return Err(WorkflowError::new(Code::Usage, message)
            .hint("--input names what the command reads, from the working directory"));
    };
    let path = if inside.is_empty() { "." } else { inside };
    TargetPath::try_from(path.to_owned()).map_err(WorkflowError::general)
}

impl Rules {
    /// Finds out whether the commands may run that read a path which `range` changes, or else all of
    /// them. A checkout may be somebody else's pull request, so its commands need the user's word.
    ///
    /// # Errors
    /// Git fails, or the user cannot be asked.
    pub fn confirm_commands(
        &mut self,
        checkout: &Checkout,
        range: Option<&Range>,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let tree = checkout.tree();
        let (mut needed, mut of_checkout) = (Vec::new(), BTreeSet::new());
        for (environment, name, target) in self.config().all_targets() {
            let Some(command) = target.render_command() else { continue };
            if !self.includes(environment) || !is_touched(command, tree, range)? {
                continue;
            }
            needed.push(command.describe(name));
            if target.as_directory() != self.typed_command.as_ref() {
                of_checkout.insert(command.describe(name));
            }
        }
        self.command_consent = if needed.is_empty() || !is_confirmed(&of_checkout, session) {
            CommandConsent::Refused
        } else if has_sandbox(tree.repository().environment())
            || !(self.allows_unsandboxed || agrees_to_no_sandbox(&needed, session)?)
        {
            CommandConsent::Sandboxed
        } else {
            CommandConsent::Unsandboxed
        };
        Ok(())
    }
}

/// Whether an input changes. Without a range, any may.
fn is_touched(
    command: RenderCommand<'_>,
    tree: &WorkTree,
    range: Option<&Range>,
) -> Result<bool, WorkflowError> {
    let Some(range) = range else { return Ok(true) };
    let differences = tree.repository().differences(&range.before, &range.after)?;
    let mut paths = differences.iter().filter_map(|file| file.path.strip_prefix(tree.prefix()));
    Ok(paths.any(|path| command.reads(path)))
}

/// A refusal is no error, because the rest of the change still gets its review.
fn is_confirmed(commands: &BTreeSet<String>, session: &mut Session<'_>) -> bool {
    let Err(refusal) = external_access::confirm(commands, session) else { return true };
    session.warn(&format!("{}:", refusal.message()));
    for line in refusal.causes().iter().chain(refusal.hints()) {
        session.warn(&format!("  {}", countersign_review::sanitize::sanitize_prose(line)));
    }
    false
}

/// The answer is not remembered, because each change brings other code.
fn agrees_to_no_sandbox(
    commands: &[String],
    session: &mut Session<'_>,
) -> Result<bool, WorkflowError> {
    const FLAG: &str = "--allow-unsandboxed";
    session.warn("This machine has no sandbox. Without one, code from both sides of the change can use your files and your network:");
    for command in commands {
        session.warn(&format!("  {}", Untrusted::value(command)));
    }
    if !session.can_prompt() {
        session.warn(&format!("If you trust that code, add {FLAG}."));
        return Ok(false);
    }
    Ok(session.ask("Type yes to run it this once:", FLAG)? == "yes")
}

/// The options of `diff` that would render some of the `paths`, if they belong to a known tool.
/// They are quoted for a shell, and work from the working directory.
///
/// # Errors
/// Git fails.
pub fn suggest_options(
    paths: &BTreeSet<String>,
    checkout: &Checkout,
    range: &Range,
    session: &Session<'_>,
) -> Result<Option<String>, WorkflowError> {
    if paths.is_empty() {
        return Ok(None);
    }
    let repository = checkout.tree().repository();
    let files = repository.tree(&range.after, None)?.into_iter().map(|entry| entry.path).collect();
    let read = |path: &str| repository.file(&range.after, path, MAX_PROBED_BYTES).ok().flatten();
    let Some(suggestion) = suggest(paths, &files, read) else { return Ok(None) };

    let directory = session.directory.canonicalize().map_err(WorkflowError::general)?;
    let here = directory.strip_prefix(checkout.tree().top()).unwrap_or(Path::new(""));
    let here = resolve("", &here.to_string_lossy()).unwrap_or_default();
    let Some(change_folder) = change_folder(&here, &suggestion.folder) else { return Ok(None) };
    let option = |name: &str, command: &str| {
        format!("--{name} {}", shell_quote(&format!("{change_folder}{command}")))
    };
    let mut options = vec![option("render", &suggestion.render)];
    options.extend(suggestion.fetch.map(|fetch| option("fetch", fetch)));
    Ok(Some(options.join(" ")))
}

/// What takes a shell from one folder of the repository to another. `None` for a name that is not
/// plain: it comes from the change, and must not become code in a line that people copy.
fn change_folder(from: &str, to: &str) -> Option<String> {
    if from == to {
        return Some(String::new());
    }
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-./".contains(c);
    let up = "../".repeat(from.split('/').filter(|part| !part.is_empty()).count());
    (to.chars().all(is_plain) && !to.starts_with('-')).then(|| format!("cd {up}{to}; "))
}
