//! Builds the targets that Flux or Argo CD deploys.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use countersign_core::document::exit_code::Code;

use super::ledger::open::git_environment;
use super::rendered::RenderedTarget;
use super::{Session, WorkflowError, checkout, external_access};
use crate::config::{Config, Gitops, Limits};
use crate::files;
use crate::git::{ObjectId, Remote, Repository};
use crate::gitops::{Comparison, Destinations, Engine, EntryPoint, Setup, Survey};
use crate::render::{Manifests, RenderError};
use crate::request::WorkTree;
use crate::review::sanitize::sanitize_prose;

/// The subfolder of the state folder with builds and downloads.
const CACHE: &str = "gitops-cache";
const GIT_TIMEOUT: Duration = Duration::from_secs(120);
/// How many failed builds of one target are explained.
const MAX_NOTES: usize = 10;

/// A target with an entry point.
pub(crate) struct GitopsTarget {
    engine: Arc<Engine>,
    entry: EntryPoint,
    destinations: Destinations,
}

fn build_error(error: RenderError) -> WorkflowError {
    WorkflowError::from_error(Code::Error, &error).hint(error.hint())
}

fn start(
    repository: &Repository,
    prefix: &str,
    settings: Gitops,
    limits: &Limits,
    session: &Session<'_>,
) -> Result<Engine, WorkflowError> {
    let setup = Setup {
        repository: repository.clone(),
        prefix: prefix.to_owned(),
        settings,
        cache: session.state()?.join(CACHE),
        max_bytes: u64::try_from(limits.max_tree_bytes).unwrap_or(u64::MAX),
        progress: session.progress_callback(),
    };
    Engine::new(setup, checkout::temp_folder("render", session)?).map_err(build_error)
}

impl GitopsTarget {
    /// `None` if the target is a single kustomization or chart.
    pub(crate) fn open(
        target: RenderedTarget<'_>,
        tree: &WorkTree,
        config: &Config,
        session: &mut Session<'_>,
    ) -> Result<Option<Self>, WorkflowError> {
        let folder =
            config.target(target.environment, target.name).ok().and_then(|one| one.as_directory());
        let Some((folder, entry)) = folder.zip(folder.and_then(EntryPoint::of)) else {
            return Ok(None);
        };
        external_access::ensure_confirmed(config, session)?;
        session.progress(&format!("building {}", target.name));
        let known = session.with_cache(|known| known.gitops.clone());
        let engine = match known.filter(|engine| *engine.settings() == config.gitops) {
            Some(engine) => engine,
            None => Arc::new(start(
                tree.repository(),
                tree.prefix(),
                config.gitops.clone(),
                &config.limits,
                session,
            )?),
        };
        session.with_cache(|known| known.gitops = Some(Arc::clone(&engine)));
        Ok(Some(Self { engine, entry, destinations: Destinations::of(folder, config) }))
    }

    pub(crate) fn build(&self, commit: &ObjectId) -> Result<Manifests, WorkflowError> {
        let deployment = self.engine.discover(&self.entry, commit).map_err(build_error)?;
        self.engine.manifests(&deployment, &self.destinations).map_err(build_error)
    }

    /// Builds both sides, and explains why affected applications cannot be built.
    pub(crate) fn compare(
        &self,
        before: &ObjectId,
        after: &ObjectId,
        session: &mut Session<'_>,
    ) -> Result<Comparison, WorkflowError> {
        let side = |commit| self.engine.discover(&self.entry, commit).map_err(build_error);
        let (before, after) = (side(before)?, side(after)?);
        let found =
            self.engine.compare(&before, &after, &self.destinations).map_err(build_error)?;
        for note in found.notes.iter().take(MAX_NOTES) {
            session.note(&sanitize_prose(note));
        }
        Ok(found)
    }
}

/// Finds the entry points in a project's files, without downloading anything. Also returns the
/// branches that count as the protected one.
pub(crate) fn survey(
    project: &Path,
    session: &mut Session<'_>,
) -> Result<(Survey, Vec<String>), WorkflowError> {
    let environment = git_environment(GIT_TIMEOUT, session);
    let scratch = checkout::temp_folder("render", session)?;
    let mut settings = Gitops::default();
    let (repository, prefix, files) = if files::git_work_tree_above(project)
        .is_ok_and(|top| top.is_none())
    {
        let repository = Repository::create_bare(scratch.path(), environment)?;
        let files = repository.import_folder(project)?;
        (repository, String::new(), files)
    } else {
        let tree = WorkTree::discover(project, &environment)?;
        let repository = tree.repository().clone();
        let origin = "origin".parse::<Remote>().and_then(|name| repository.address(&name));
        settings.repositories.extend(origin.ok().filter(|url| url.contains(':')));
        let default = repository.symbolic_ref("refs/remotes/origin/HEAD")?;
        let default = default.map(|name| name.as_str().replace("refs/remotes/origin/", ""));
        let branch = default.or(tree.branch().ok().flatten());
        settings.branches.extend(branch.filter(|name| !Gitops::default().branches.contains(name)));
        let files = repository.snapshot_work_tree(&scratch)?;
        (repository, tree.prefix().to_owned(), files)
    };
    session.progress("looking for entry points");
    let branches = settings.branches.clone();
    let engine = start(&repository, &prefix, settings, &Limits::default(), session)?;
    Ok((engine.survey(&files).map_err(build_error)?, branches))
}
