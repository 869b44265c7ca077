//! The builds of one command.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::tracking::Release;
use countersign_project::config::{Config, DirectoryTarget, Edition, Gitops, Limits};
use countersign_project::files::Scratch;
use countersign_project::git::{ObjectId, Repository};
use countersign_risk::objects::facts::Question;

use crate::command::{CommandConsent, CommandTarget};
use crate::folder::FolderTarget;
use crate::gitops::{Depth, Destinations, Engine, EntryPoint, FolderSources, Setup, Survey};
use crate::will_not_apply::BuildReport;
use crate::{Chart, Manifests, Reads, RenderError};

/// What builds need from their surroundings.
pub struct BuildSetup {
    /// The repository. Its environment also gives the `PATH`, logins and interrupts.
    pub repository: Repository,
    /// The project's path within the repository, each segment followed by `/`.
    pub prefix: String,
    /// A private folder for downloads and the builds of applications, which later commands reuse.
    pub cache: PathBuf,
    /// A private folder for temporary ones, on the same file system as the cache.
    pub scratch: PathBuf,
    /// Starts the names of temporary folders. No other command may use it.
    pub unique_name: String,
    /// Shows progress.
    pub progress: Arc<dyn Fn(&str) + Send + Sync>,
}

/// Builds targets, each once for the same sources. Nothing is written until the first build.
pub struct Builds {
    pub(super) setup: BuildSetup,
    pub(super) command_consent: CommandConsent,
    /// Past commits may have other settings, and each needs an engine of its own.
    engines: Mutex<Vec<Arc<Engine>>>,
    /// Results by all that they depend on.
    manifests: Mutex<BTreeMap<String, Arc<Manifests>>>,
    /// The paths that differ between two trees.
    changed_paths: Mutex<BTreeMap<String, Arc<[String]>>>,
    /// The renderer of each target that was built, by environment and name.
    renderers: Mutex<BTreeMap<(Label, Label), Renderer>>,
    /// The program and version, by the renderer's name.
    versions: Mutex<BTreeMap<&'static str, String>>,
}

/// How a target is built.
pub(super) enum Recipe {
    /// Everything that Flux or Argo CD deploys to some clusters.
    Applications(EntryPoint, Destinations),
    /// One kustomization or chart.
    Folder(Box<FolderTarget>),
    /// What a command prints.
    Command(CommandTarget),
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Builds {
    /// Starts without any results.
    pub fn new(setup: BuildSetup) -> Self {
        let (engines, manifests, changed_paths, renderers, versions) = Default::default();
        let command_consent = CommandConsent::default();
        Self { setup, command_consent, engines, manifests, changed_paths, renderers, versions }
    }

    /// Says whether the commands of targets may run. By default they do not.
    #[must_use]
    pub fn with_command_consent(self, command_consent: CommandConsent) -> Self {
        Self { command_consent, ..self }
    }

    /// Whether targets with a command are left to the diffs that people sign.
    pub fn skips_commands(&self) -> bool {
        self.command_consent == CommandConsent::Skipped
    }

    /// The repository that is built from.
    pub fn repository(&self) -> &Repository {
        &self.setup.repository
    }

    /// What a target deploys at a commit or tree. A folder that is not there is empty.
    ///
    /// # Errors
    /// [`RenderError`], but not for a single application that cannot be built.
    pub fn build(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        tree: &ObjectId,
    ) -> Result<Arc<Manifests>, RenderError> {
        let engine = self.engine(config)?;
        let manifests = match self.recipe(config, environment, target)? {
            Recipe::Folder(folder) => {
                self.build_folder(&engine, &folder, &engine.collect(&folder.job, tree)?)?
            }
            Recipe::Command(command) => self.build_command(&engine, &command, tree)?,
            Recipe::Applications(entry, destinations) => {
                let key = format!("{:p} {tree} {entry:?} {destinations:?}", Arc::as_ptr(&engine));
                self.remember(key, || {
                    self.announce(target);
                    engine.manifests(&*engine.discover(&entry, tree)?, &destinations)
                })?
            }
        };
        self.record_renderer(config, environment, target);
        Ok(manifests)
    }

    /// Like [`Builds::build`], for the new side of the comparison that gave `report`. Of the
    /// applications that the comparison has skipped, it builds those that may answer what `ask` wants to
    /// know, given the objects so far.
    ///
    /// # Errors
    /// As [`Builds::build`].
    pub fn build_around(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        tree: &ObjectId,
        report: &BuildReport,
        ask: impl Fn(Arc<Manifests>) -> BTreeSet<Question>,
    ) -> Result<Arc<Manifests>, RenderError> {
        let (Recipe::Applications(entry, destinations), Some(mut demand)) =
            (self.recipe(config, environment, target)?, report.demand.clone())
        else {
            return self.build(config, environment, target, tree);
        };
        let engine = self.engine(config)?;
        loop {
            let part = engine.discover_part(&entry, tree, &demand)?;
            if part.demand_providers(&mut demand) {
                continue;
            }
            let manifests = Arc::new(engine.manifests(&part, &destinations)?);
            let skipped = part.count_skipped();
            if skipped == 0 || !part.demand_next(ask(Arc::clone(&manifests)), &mut demand) {
                tracing::info!("{target}: {skipped} applications need no rendering");
                return Ok(manifests);
            }
        }
    }

    /// Renders the chart of a Helm release with the facts of a cluster, and keeps the hooks of its
    /// action. Each call runs Helm again.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn build_release(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        tree: &ObjectId,
        release: &Release,
    ) -> Result<Chart, RenderError> {
        let engine = self.engine(config)?;
        self.announce(target);
        let folder = FolderTarget::new(config, environment, target, &self.setup.prefix)?;
        let chart = folder.build_release(&engine, tree, release)?;
        self.record_renderer(config, environment, target);
        Ok(chart)
    }

    /// Whether a commit or tree has the folder that a target is built from.
    ///
    /// # Errors
    /// A fault of this machine.
    pub fn has_sources(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        tree: &ObjectId,
    ) -> Result<bool, RenderError> {
        let folder = FolderTarget::new(config, environment, target, &self.setup.prefix)?;
        Ok(self.engine(config)?.collect(&folder.job, tree)?.exists())
    }

    /// What a kustomization, chart or command reads at a commit or tree; `None` for an entry point, of which
    /// only rendering can tell.
    ///
    /// # Errors
    /// A fault of this machine.
    pub fn reads(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        tree: &ObjectId,
    ) -> Result<Option<Reads>, RenderError> {
        let folder = match self.recipe(config, environment, target)? {
            Recipe::Folder(folder) => folder,
            Recipe::Command(command) => return Ok(Some(command.reads)),
            Recipe::Applications(..) => return Ok(None),
        };
        let sources = self.engine(config)?.collect(&folder.job, tree)?;
        let mut reads = sources.reads.clone();
        // A file that appears there may be read, too.
        reads.extend(sources.nearby().cloned());
        Ok(Some(reads))
    }

    /// The files of the project that an object is rendered from, its definition first. A command does
    /// not tell them.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn files_of(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        tree: &ObjectId,
        object: &ResourceRef,
    ) -> Result<Vec<String>, RenderError> {
        let engine = self.engine(config)?;
        let paths = match self.recipe(config, environment, target)? {
            Recipe::Folder(folder) => engine.files_in_folder(&folder.job, tree, object)?,
            Recipe::Applications(entry, destinations) => engine.files_in_deployment(
                &*engine.discover(&entry, tree)?,
                &destinations,
                object,
            )?,
            Recipe::Command(_) => Vec::new(),
        };
        let in_project = paths.iter().filter_map(|path| path.strip_prefix(&self.setup.prefix));
        Ok(in_project.map(str::to_owned).collect())
    }

    /// Finds the entry points of Flux and Argo CD in a commit or tree.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn survey(
        &self,
        settings: &Gitops,
        tree: &ObjectId,
        depth: Depth,
    ) -> Result<Survey, RenderError> {
        // It builds as a new project does.
        let setup = Setup {
            signs_sources: true,
            reads_more: true,
            ..self.engine_setup(settings, &Limits::default())
        };
        // The survey changes the settings of its engine, so no other build can share it.
        self.start_engine(setup, "survey")?.survey(tree, depth)
    }

    /// The allowed sources that the builds so far could not download.
    pub fn failed_downloads(&self) -> Vec<crate::gitops::FailedDownload> {
        lock(&self.engines).iter().flat_map(|engine| engine.failed_downloads()).collect()
    }

    /// The owners of all addresses that the builds so far had no consent to download.
    pub fn withheld_downloads(&self) -> BTreeSet<String> {
        lock(&self.engines).iter().flat_map(|engine| engine.withheld_downloads()).collect()
    }

    /// The programs that have built a target, with their versions; `None` if it was not built.
    pub fn programs(&self, environment: &Label, target: &Label) -> Option<String> {
        let renderer = *lock(&self.renderers).get(&(environment.clone(), target.clone()))?;
        let mut versions = lock(&self.versions);
        if !versions.contains_key(renderer.name()) {
            let version = lock(&self.engines).first()?.version(renderer).ok()?;
            versions.insert(renderer.name(), version);
        }
        versions.get(renderer.name()).cloned()
    }

    pub(super) fn recipe(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
    ) -> Result<Recipe, RenderError> {
        let directory = config.target(environment, target).ok().and_then(|one| one.as_directory());
        if let Some(directory) = directory
            && let Some(entry) = EntryPoint::of(directory)
        {
            return Ok(Recipe::Applications(entry, Destinations::of(directory, config)));
        }
        if let Some(command) = directory.and_then(DirectoryTarget::render_command) {
            return Ok(Recipe::Command(CommandTarget::new(target, command, &self.setup.prefix)));
        }
        let folder = FolderTarget::new(config, environment, target, &self.setup.prefix)?;
        Ok(Recipe::Folder(Box::new(folder)))
    }

    pub(super) fn engine(&self, config: &Config) -> Result<Arc<Engine>, RenderError> {
        let setup = self.engine_setup(&config.gitops, &config.limits);
        let reads_more = config.sign_sources && config.edition >= Edition::Second;
        let setup = Setup { signs_sources: config.sign_sources, reads_more, ..setup };
        let mut engines = lock(&self.engines);
        if let Some(engine) = engines.iter().find(|engine| engine.has_settings(&setup)) {
            return Ok(Arc::clone(engine));
        }
        let engine = Arc::new(self.start_engine(setup, &engines.len().to_string())?);
        engines.push(Arc::clone(&engine));
        Ok(engine)
    }

    fn engine_setup(&self, settings: &Gitops, limits: &Limits) -> Setup {
        Setup {
            repository: self.setup.repository.clone(),
            prefix: self.setup.prefix.clone(),
            settings: settings.clone(),
            cache: self.setup.cache.clone(),
            max_bytes: limits.max_read_bytes(),
            signs_sources: false,
            reads_more: false,
            progress: Arc::clone(&self.setup.progress),
        }
    }

    /// `name` tells its temporary folder from those of the other engines.
    fn start_engine(&self, setup: Setup, name: &str) -> Result<Engine, RenderError> {
        let BuildSetup { scratch, unique_name, .. } = &self.setup;
        Engine::new(setup, Scratch::create(scratch, &format!("{unique_name}-{name}"))?)
    }

    pub(super) fn build_folder(
        &self,
        engine: &Engine,
        folder: &FolderTarget,
        sources: &FolderSources,
    ) -> Result<Arc<Manifests>, RenderError> {
        self.remember(format!("{} {folder:?}", sources.digest()), || {
            self.announce(&folder.name);
            folder.build(engine, sources)
        })
    }

    /// The lock is not held during a build, so that two can run at once.
    pub(super) fn remember(
        &self,
        key: String,
        build: impl FnOnce() -> Result<Manifests, RenderError>,
    ) -> Result<Arc<Manifests>, RenderError> {
        if let Some(manifests) = lock(&self.manifests).get(&key) {
            return Ok(Arc::clone(manifests));
        }
        let manifests = Arc::new(build()?);
        lock(&self.manifests).insert(key, Arc::clone(&manifests));
        Ok(manifests)
    }

    pub(super) fn changed_paths(
        &self,
        before: &ObjectId,
        after: &ObjectId,
    ) -> Result<Arc<[String]>, RenderError> {
        let key = format!("{before} {after}");
        if let Some(paths) = lock(&self.changed_paths).get(&key) {
            return Ok(Arc::clone(paths));
        }
        let differences = self.setup.repository.differences(before, after)?;
        let paths: Arc<[String]> = differences.into_iter().map(|change| change.path).collect();
        lock(&self.changed_paths).insert(key, Arc::clone(&paths));
        Ok(paths)
    }

    pub(super) fn announce(&self, target: &Label) {
        tracing::info!("rendering {target}");
        (self.setup.progress)(&format!("rendering {target}"));
    }

    pub(super) fn record_renderer(&self, config: &Config, environment: &Label, target: &Label) {
        let settings =
            config.target(environment, target).ok().and_then(|one| one.render_settings());
        if let Some(settings) = settings {
            lock(&self.renderers).insert((environment.clone(), target.clone()), settings.renderer);
        }
    }
}
