//! Connects to the target of a proposal.

use std::path::Path;
use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_directory::preview::RenderedDirectory;
use countersign_manifest::document::effect::Effect;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::config::Target;
use countersign_project::custody::vault::Vault;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
#[cfg(feature = "kube-client")]
use countersign_remote::kubernetes::ClusterConfig;
use countersign_target::Connection;

use crate::Session;
use crate::evidence::module_files;
use crate::session::{builds, external_access, secrets};
use crate::targets::kinds::{self, Context};
use crate::targets::source::execute::MergedText;

/// What the connection is for.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConnectOptions<'p> {
    /// The effect of the plan that the target will be compared with.
    pub(crate) planned: Option<&'p Effect>,
    /// The default namespace for objects without one.
    pub(crate) namespace: Option<&'p Label>,
    /// Whether the previewed changes will be executed.
    pub(crate) executes: bool,
    /// Whether the plan is being given up, which must work without its masking key.
    pub(crate) abandons: bool,
    /// Whether only project files are read, so that no secrets are needed.
    pub(crate) files_only: bool,
    /// The plan file that a root module is read from, as the user typed it.
    pub(crate) saved_plan: Option<&'p Path>,
}

/// Opens a connection to the target of a proposal.
pub(crate) fn open_target<'a>(
    proposal: &Proposal,
    purpose: ConnectOptions<'_>,
    (project, trusted): (&'a Path, &'a Trusted),
    session: &mut Session<'_>,
) -> Result<Box<dyn Connection + 'a>, WorkflowError> {
    if purpose.planned.is_some_and(|planned| planned.target.is_applied_by_merge()) {
        return Ok(Box::new(MergedText));
    }
    let config = &trusted.config;
    // An unknown target is reported later, when it is used.
    let target = config.target(&proposal.environment, &proposal.target).ok();
    let starts = target.is_some_and(Target::preview_needs_cleanup) && !purpose.files_only;
    if starts {
        external_access::ensure_confirmed(config, session)?;
        session.catch_signals().map_err(WorkflowError::general)?;
    }
    // The files of an existing plan are bound by it.
    let module = target.filter(|one| {
        one.as_module().is_some() && !purpose.files_only && purpose.planned.is_none()
    });
    match module.zip(session.with_cache(|known| known.agent_may_run_modules)) {
        Some((_, true)) => session.enable_sandbox(),
        Some((module, false)) => {
            let named = (&proposal.environment, &proposal.target, module);
            module_files::ensure_committed(named, trusted, session)?;
        }
        None => {}
    }
    if let Some(directory) = target.and_then(Target::as_directory)
        && directory.render.is_some()
    {
        let (environment, name) = (&proposal.environment, &proposal.target);
        let built = builds::build_target(config, environment, name, None, session)?;
        let (limits, executes) = (&config.limits, purpose.executes);
        return Ok(Box::new(RenderedDirectory { built, target: directory, limits, executes }));
    }
    let vault = match purpose.files_only {
        true => Vault::empty(),
        false => secrets::open_vault(
            proposal,
            purpose.planned.filter(|_| !purpose.abandons),
            trusted,
            session,
        )?,
    };
    let private = session.state()?.join("opentofu");
    let context = Context {
        project,
        environment: &session.environment,
        directory: &session.directory,
        vault,
        interrupted: Arc::clone(&session.interrupted),
        now: session.now(),
        namespace: purpose.namespace.cloned(),
        executes: purpose.executes,
        private,
        sandboxed: session.is_sandboxed(),
        saved_plan: purpose.saved_plan.map(|typed| real_location(&session.path(typed))),
    };
    Ok(kinds::connect(proposal, purpose.planned.map(|effect| &effect.target), config, context))
}

/// A path without symlinks, if it exists. Otherwise reading it reports that.
fn real_location(path: &Path) -> std::path::PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

#[cfg(feature = "kube-client")]
/// The connection settings for a kubeconfig context, resolved as `kubectl` does.
pub fn cluster_access(context: &str, session: &mut Session<'_>) -> ClusterConfig {
    let directory = session.directory.clone();
    ClusterConfig::from_env(context, &session.environment, &directory, kinds::RESPONSE_TIMEOUT)
}

/// Opens a target only to read its files, without running anything.
pub fn open_files<'a>(
    proposal: &Proposal,
    sides: (&'a Path, &'a Trusted),
    session: &mut Session<'_>,
) -> Result<Box<dyn Connection + 'a>, WorkflowError> {
    let purpose = ConnectOptions { files_only: true, ..ConnectOptions::default() };
    open_target(proposal, purpose, sides, session)
}
