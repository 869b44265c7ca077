//! The state that all builds of one command share.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use countersign_manifest::document::effect::Renderer;
use countersign_project::clock::Deadline;
use countersign_project::config::Gitops;
use countersign_project::files::Scratch;
use countersign_project::git::{ObjectId, Repository};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::RenderError;
use super::cache::{Cache, Memo};
use super::discover::Deployment;
use super::download::Downloads;
use super::failure::{Blame, Built, Failure};
use super::flux::generators::Artifacts;
use super::helm::Chart;
use super::inputs::Inputs;
use super::kustomize::Overlay;
use super::output::Output;
use super::program::{Invocation, Runner, Tool, executable_identity};
use super::tree::{Blob, Files, Tree};
use super::value::{digest, parse, start};
use super::vocabulary::Vocabulary;

/// Without a terminal, each message is a line in a log.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// What builds need from their surroundings.
pub struct Setup {
    /// The repository. Its environment also gives the `PATH`, logins and interrupts.
    pub repository: Repository,
    /// The project's path within the repository, each segment followed by `/`.
    pub prefix: String,
    /// The trusted settings.
    pub settings: Gitops,
    /// A private folder for builds and downloads.
    pub cache: PathBuf,
    /// The limit on the input and the output of one build.
    pub max_bytes: u64,
    /// Whether plans hold the diff of their sources. Digests of a chart then leave out the files
    /// that it does not use; without that, they stay as in the plans that exist.
    pub signs_sources: bool,
    /// Whether builds go as far as edition 2 with signed sources lets them: past ksops and missing
    /// downloads, and into the values of charts and SOPS. An audit builds past merges by the edition
    /// of their time, and must get the objects that their plans have.
    pub reads_more: bool,
    /// Shows progress.
    pub progress: Arc<dyn Fn(&str) + Send + Sync>,
}

/// A result with the inputs that led to it.
pub(super) type Traced<T> = Arc<(Built<Arc<T>>, Inputs)>;

/// Builds applications, and remembers the results.
pub struct Engine {
    pub(crate) setup: Setup,
    pub(super) cache: Cache,
    /// Identifies this program and the renderers in the names of cache entries.
    programs: String,
    pub(super) downloads: Downloads,
    pub(super) trees: Memo<Built<Arc<Tree>>>,
    pub(super) artifacts: Memo<Traced<Tree>>,
    pub(super) overlays: Memo<Traced<Overlay>>,
    pub(super) charts: Memo<Traced<Chart>>,
    pub(super) outputs: Memo<Built<Arc<Output>>>,
    pub(super) deployments: Memo<Built<Arc<Deployment>>>,
    pub(super) referenced: Memo<Option<Arc<Value>>>,
    pub(super) generator_runs: Memo<Built<Arc<Artifacts>>>,
    pub(super) vocabularies: Memo<Built<Arc<Vocabulary>>>,
    pub(super) folder_digests: Memo<String>,
    pub(super) own_cluster_names: Memo<Option<String>>,
    /// The tree of this repository that was listed last. The next one has mostly the same files.
    last_tree: Mutex<Option<Arc<Tree>>>,
    /// When progress may be shown again.
    quiet_until: Mutex<Deadline>,
    /// The first fault of this machine. It must never pass for an unknown effect.
    fault: Mutex<Option<Arc<RenderError>>>,
}

impl Engine {
    /// Opens the cache. `scratch` must be on the same file system.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn new(setup: Setup, scratch: Scratch) -> Result<Self, RenderError> {
        let tools = [Tool::StandaloneKustomize, Tool::Helm].map(|one| runner(&setup).identity(one));
        let own = std::env::current_exe().ok().and_then(|path| executable_identity(&path));
        Ok(Self {
            cache: Cache::open(&setup.cache, scratch)?,
            programs: start(&digest(&(env!("CARGO_PKG_VERSION"), own, tools)), 16),
            setup,
            downloads: Downloads::default(),
            trees: Memo::default(),
            artifacts: Memo::default(),
            overlays: Memo::default(),
            charts: Memo::default(),
            outputs: Memo::default(),
            deployments: Memo::default(),
            referenced: Memo::default(),
            generator_runs: Memo::default(),
            vocabularies: Memo::default(),
            folder_digests: Memo::default(),
            own_cluster_names: Memo::default(),
            last_tree: Mutex::default(),
            quiet_until: Mutex::new(Deadline::after(PROGRESS_INTERVAL)),
            fault: Mutex::default(),
        })
    }

    /// Whether it was started with these settings.
    pub(crate) fn has_settings(&self, other: &Setup) -> bool {
        let Setup { settings, max_bytes, signs_sources, reads_more, .. } = &self.setup;
        (settings, max_bytes, signs_sources, reads_more)
            == (&other.settings, &other.max_bytes, &other.signs_sources, &other.reads_more)
    }

    /// The names and versions of a renderer's programs, for display.
    pub(crate) fn version(&self, renderer: Renderer) -> Result<String, RenderError> {
        runner(&self.setup).version(renderer, self.cache.temp_folder()?.path())
    }

    /// A new private folder.
    pub(crate) fn temp_folder(&self) -> Result<Scratch, RenderError> {
        Ok(self.cache.temp_folder()?)
    }

    /// The name of the cache entry for one result of a build.
    pub(super) fn entry(&self, key: &str, part: &str) -> String {
        format!("{}-{key}.{part}", self.programs)
    }

    pub(super) fn progress(&self, text: &str) {
        let mut quiet_until = self.quiet_until.lock().unwrap_or_else(PoisonError::into_inner);
        if quiet_until.remaining().is_none() {
            *quiet_until = Deadline::after(PROGRESS_INTERVAL);
            (self.setup.progress)(text);
        }
    }

    /// The result in a cache entry, which is computed and stored if it is absent.
    pub(super) fn cached<T: Serialize + DeserializeOwned>(
        &self,
        entry: &str,
        compute: impl FnOnce() -> Built<T>,
    ) -> Built<T> {
        if let Some(found) = self.cache.load(entry) {
            return Ok(found);
        }
        let found = compute()?;
        self.cache.store(entry, &found).map_err(|error| self.abort(error))?;
        Ok(found)
    }

    /// Makes the whole command fail.
    pub(super) fn abort(&self, error: impl Into<RenderError>) -> Failure {
        let mut fault = self.fault.lock().unwrap_or_else(PoisonError::into_inner);
        fault.get_or_insert_with(|| Arc::new(error.into()));
        Failure::new("the build was aborted")
    }

    /// Returns a result to the caller, unless a build was aborted.
    pub(super) fn conclude<T>(&self, result: Built<T>) -> Result<T, RenderError> {
        if (self.setup.repository.environment().interrupted)() {
            return Err(RenderError::Interrupted);
        }
        match self.fault.lock().unwrap_or_else(PoisonError::into_inner).clone() {
            Some(fault) => Err(RenderError::Shared(fault)),
            None => result.map_err(|failure| RenderError::Sources(failure.reason)),
        }
    }

    pub(super) fn local_tree(&self, commit: &ObjectId) -> Built<Arc<Tree>> {
        self.trees.get_or(commit.as_str(), || {
            let Setup { repository, max_bytes, .. } = &self.setup;
            let mut last = self.last_tree.lock().unwrap_or_else(PoisonError::into_inner);
            let tree = Tree::of_commit(repository, commit, true, last.as_deref(), *max_bytes);
            let mut tree = tree.map_err(|error| self.abort(error))?;
            self.read_submodules(&mut tree, commit)?;
            let tree = Arc::new(tree);
            *last = Some(Arc::clone(&tree));
            Ok(tree)
        })
    }

    pub(super) fn load<'b>(&self, blobs: impl Iterator<Item = &'b Blob>) -> Built<()> {
        Blob::load(blobs, self.setup.max_bytes).map_err(|error| self.abort(error))
    }

    pub(super) fn bytes<'b>(&self, blob: &'b Blob) -> Built<&'b [u8]> {
        self.load([blob].into_iter())?;
        let absent = || Failure::new(format!("this clone lacks {}", blob.id()));
        blob.loaded().ok_or_else(absent)
    }

    /// Records and parses a file.
    pub(super) fn document(&self, tree: &Tree, path: &str, inputs: &mut Inputs) -> Built<Value> {
        parse(path, self.bytes(&inputs.file(tree, path)?)?)
    }

    /// Creates a private folder that has only these files.
    fn copy(&self, files: &Files) -> Built<Scratch> {
        self.load(files.values())?;
        let folder = self.cache.temp_folder().map_err(|error| self.abort(error))?;
        for (path, blob) in files {
            folder.write_new(path, self.bytes(blob)?).map_err(|error| self.abort(error))?;
        }
        Ok(folder)
    }

    /// Runs a program with `zone` as its time zone, and returns what it prints.
    pub(super) fn invoke(
        &self,
        invocation: &Invocation,
        zone: &str,
    ) -> Result<Vec<u8>, RenderError> {
        let folder = self.conclude(self.copy(&invocation.files))?;
        let arguments = invocation.arguments.iter().map(OsString::from).collect();
        runner(&self.setup).build(invocation.tool, arguments, folder.path(), zone)
    }

    /// What the error of a run means for the application that needed it.
    pub(super) fn failure_of(&self, tool: Tool, error: RenderError) -> Failure {
        if matches!(error, RenderError::NoProgram(_) | RenderError::Program(..)) {
            return self.abort(error);
        }
        if let RenderError::Sources(reason) = error {
            return Failure::new(reason);
        }
        let blame = if error.is_refusal() { Blame::Program } else { Blame::Unknown };
        Failure { blame, ..Failure::new(tool.failure_reason()).because(error) }
    }
}

fn runner(setup: &Setup) -> Runner<'_> {
    let git = setup.repository.environment();
    Runner {
        environment: &git.environment,
        max_output_bytes: setup.max_bytes,
        interrupted: &*git.interrupted,
    }
}

/// Maps items on a thread for each core. The work blocks on [`Memo`], which could deadlock a pool
/// that steals work.
pub(super) fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    on_threads(1, items, work)
}

/// Like [`in_parallel`], with at least this many threads.
pub(super) fn on_threads<T: Sync, R: Send>(
    at_least: usize,
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let take = || {
        let at = next.fetch_add(1, Ordering::Relaxed);
        items.get(at).map(|item| (at, work(item)))
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let threads = cores.max(at_least).min(items.len());
    let mut done: Vec<(usize, R)> = std::thread::scope(|scope| {
        let spawn = |_| scope.spawn(|| std::iter::from_fn(take).collect::<Vec<_>>());
        let threads: Vec<_> = (0..threads).map(spawn).collect();
        let results = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
        results
            .flat_map(|one| one.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    done.sort_by_key(|(at, _)| *at);
    done.into_iter().map(|(_, result)| result).collect()
}
