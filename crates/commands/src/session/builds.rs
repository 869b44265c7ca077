//! Gives a command its [`Builds`].

use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_core::document::statement::ApprovalId;
use countersign_project::config::Config;
use countersign_project::git::{ObjectId, Repository};
use countersign_project::workflow_error::WorkflowError;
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
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let builds = Arc::new(start(tree.repository().clone(), tree.prefix().to_owned(), session)?);
    session.with_cache(|known| known.builds.insert(project, Arc::clone(&builds)));
    Ok(builds)
}

/// New builds for the project at `prefix` in a repository.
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
