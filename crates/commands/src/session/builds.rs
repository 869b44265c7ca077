//! Gives a command its [`Builds`].

use std::path::Path;
use std::sync::Arc;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::ApprovalId;
use countersign_project::config::Config;
use countersign_project::files;
use countersign_project::git::{ObjectId, Repository};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::command::CommandConsent;
use countersign_render::{BuildSetup, Builds, Manifests};

use super::{checkout, external_access, keys};
use crate::Session;

/// The subfolder of the state folder with downloads and the builds of applications.
const CACHE: &str = "gitops-cache";
/// The subfolder of the state folder in which programs run.
const SCRATCH: &str = "render";

/// The builds of the session's project. If any target is built, this first confirms that the
/// configuration may run programs.
pub(crate) fn builds(
    config: &Config,
    session: &mut Session<'_>,
) -> Result<Arc<Builds>, WorkflowError> {
    if config.all_targets().any(|(.., target)| target.render_settings().is_some()) {
        external_access::ensure_confirmed(config, session)?;
    }
    let project = session.project()?;
    if let Some(builds) = session.with_cache(|known| known.builds.get(&project).cloned()) {
        return Ok(builds);
    }
    ensure_in_git(config, &project)?;
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let mut builds = start(tree.repository().clone(), tree.prefix().to_owned(), session)?;
    if !session.with_cache(|known| known.skips_render_commands) {
        builds = builds.with_command_consent(CommandConsent::Sandboxed);
    }
    let builds = Arc::new(builds);
    session.with_cache(|known| known.builds.insert(project, Arc::clone(&builds)));
    Ok(builds)
}

/// Keeps the session from running the `command` or `fetch` of any target from now on.
pub(crate) fn skip_commands(session: &Session<'_>) {
    session.with_cache(|known| {
        known.skips_render_commands = true;
        known.builds.retain(|_, builds| builds.skips_commands());
    });
}

/// Builds read their files from Git, whatever the user has given with `-f`.
fn ensure_in_git(config: &Config, project: &Path) -> Result<(), WorkflowError> {
    let Some(built) = config.all_targets().find_map(|(.., target)| target.render_settings()) else {
        return Ok(());
    };
    if !files::git_work_tree_above(project).is_ok_and(|found| found.is_none()) {
        return Ok(());
    }
    let message = format!(
        "{} is rendered by {} from the files in Git, and {} is not in a Git checkout",
        built.folder,
        built.renderer.name(),
        project.display()
    );
    Err(WorkflowError::new(Code::Error, message)
        .hint("commit the project first: `git init && git add --all && git commit -m Start`")
        .hint("then edit the files that it is rendered from, and run `countersign plan`"))
}

/// New builds for the project at `prefix` in a repository. They run no command of a target.
pub(crate) fn start(
    repository: Repository,
    prefix: String,
    session: &Session<'_>,
) -> Result<Builds, WorkflowError> {
    let (state, name): (_, ApprovalId) = (session.state()?, keys::random_id()?);
    Ok(Builds::new(BuildSetup {
        repository,
        prefix,
        cache: state.join(CACHE),
        scratch: state.join(SCRATCH),
        unique_name: name.as_str().to_owned(),
        progress: session.progress_callback(),
    }))
}

/// Builds a target from `tree`, or else from the work tree as it would be committed.
pub(crate) fn build_target(
    config: &Config,
    environment: &Label,
    target: &Label,
    tree: Option<&ObjectId>,
    session: &mut Session<'_>,
) -> Result<Arc<Manifests>, WorkflowError> {
    let builds = builds(config, session)?;
    let tree = match tree {
        Some(tree) => tree.clone(),
        None => {
            builds.repository().snapshot_work_tree(&checkout::temp_folder(SCRATCH, session)?)?
        }
    };
    builds.build(config, environment, target, &tree).map_err(|error| error.of_target(target))
}
