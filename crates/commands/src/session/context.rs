//! Locates the project, the trusted side and the user's state folder, on demand and without
//! guessing.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use countersign_change::request::{NumberedRequest, WorkTree};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::instant::Instant;
use countersign_ledger::{Ledger, TargetKey};
use countersign_project::config;
use countersign_project::custody::state_dir::{StateDir, StateError};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::Builds;

/// The environment variable that overrides the state folder.
const STATE_VARIABLE: &str = "COUNTERSIGN_STATE";

/// The environment that a workflow runs in.
pub struct Context {
    /// The environment variables that Countersign itself reads.
    pub variables: BTreeMap<String, String>,
    /// The full environment, for running Git and for finding credentials as their own tools do.
    pub environment: Vec<(OsString, OsString)>,
    /// The folder to work in.
    pub directory: PathBuf,
    /// The folder that countersign.toml, trust.json and policies come from, if one was named.
    pub trusted: Option<PathBuf>,
    /// This program itself, which also runs the policy worker.
    pub program: PathBuf,
    /// Host name, for locks.
    pub host: String,
    /// Whether the session is interactive. If not, commands that enforce approvals require an
    /// explicit `trusted` folder.
    pub attended: bool,
    /// Reads the clock.
    pub clock: Arc<dyn Fn() -> Instant + Send + Sync>,
    /// Set when an interrupt is received.
    pub interrupted: Arc<AtomicBool>,
    /// What was found out during this command; starts empty.
    pub cache: Mutex<ContextCache>,
}

/// State cached for the duration of one command.
#[derive(Default)]
pub struct ContextCache {
    ledgers: Vec<CachedLedger>,
    /// The cached result of confirming the settings that run programs or contact addresses.
    pub(crate) external_access: Option<Result<(), WorkflowError>>,
    /// The Git checkout of each project.
    pub(super) checkouts: BTreeMap<PathBuf, WorkTree>,
    /// The builds of each project: the real one, and private copies of it.
    pub builds: BTreeMap<PathBuf, Arc<Builds>>,
    /// If the project is a private copy, the real one, whose clone has the remote of a ledger.
    pub copied_from: Option<PathBuf>,
    /// If an agent that may have edited the work tree asks, whether its edits of modules may run.
    pub(crate) agent_may_run_modules: Option<bool>,
    /// Whether targets with a command are judged by their signed diffs, without running it.
    pub(super) skips_render_commands: bool,
    /// The pull request that was fetched before its project was known.
    pub(crate) fetched_request: Option<NumberedRequest>,
    /// The target whose ledger was opened last.
    target: Option<TargetKey>,
    /// Shared with the copies that have other rules, since they work for the same command.
    apply_started: Arc<AtomicBool>,
}

/// An open ledger and its cache key.
struct CachedLedger {
    configured: config::Ledger,
    files: bool,
    ledger: Arc<Ledger>,
}

impl fmt::Debug for Context {
    /// Omits the environment, which can contain credentials.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { directory, trusted, host, attended, .. } = self;
        f.debug_struct("Context")
            .field("directory", directory)
            .field("trusted", trusted)
            .field("host", host)
            .field("attended", attended)
            .finish_non_exhaustive()
    }
}

impl Context {
    /// The context of this process, in the folder it was started in.
    pub fn from_process() -> Self {
        let text = |(name, value): (OsString, OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        Self {
            variables: std::env::vars_os().filter_map(text).collect_map(),
            environment: std::env::vars_os().collect(),
            directory: std::env::current_dir().unwrap_or_default(),
            trusted: None,
            program: std::env::current_exe().unwrap_or_default(),
            host: rustix::system::uname().nodename().to_string_lossy().into_owned(),
            attended: false,
            clock: Arc::new(countersign_project::clock::now),
            interrupted: Arc::new(AtomicBool::new(false)),
            cache: Mutex::default(),
        }
    }

    /// Changes the working directory. The trusted side and state folder keep their locations.
    #[must_use]
    pub fn in_folder(mut self, directory: PathBuf) -> Self {
        self.trusted = self.trusted.as_ref().map(|folder| self.path(folder));
        if let Some(state) = self.variable(STATE_VARIABLE)
            && let Ok(state) = self.path(Path::new(&state)).into_os_string().into_string()
        {
            self.variables.insert(STATE_VARIABLE.to_owned(), state);
        }
        Self { directory, ..self }
    }

    /// Returns a copy with an empty cache. Servers use one per call.
    #[must_use]
    pub fn with_empty_cache(&self) -> Self {
        Self {
            variables: self.variables.clone(),
            environment: self.environment.clone(),
            directory: self.directory.clone(),
            trusted: self.trusted.clone(),
            program: self.program.clone(),
            host: self.host.clone(),
            attended: self.attended,
            clock: Arc::clone(&self.clock),
            interrupted: Arc::clone(&self.interrupted),
            cache: Mutex::default(),
        }
    }

    /// Returns a copy that uses `folder` as the trusted side.
    #[must_use]
    pub fn with_trusted_folder(&self, folder: &Path) -> Self {
        let apply_started = self.with_cache(|known| Arc::clone(&known.apply_started));
        let cache = Mutex::new(ContextCache { apply_started, ..ContextCache::default() });
        Self { trusted: Some(folder.to_owned()), cache, ..self.with_empty_cache() }
    }

    /// Returns a copy for one call of an agent, whose edits of root modules run only if that is
    /// allowed, and then in the sandbox.
    #[must_use]
    pub fn for_agent(&self, may_run_modules: bool) -> Self {
        let context = self.with_empty_cache();
        context.with_cache(|known| known.agent_may_run_modules = Some(may_run_modules));
        context
    }

    /// Runs `look` while the cache is locked.
    pub fn with_cache<T>(&self, look: impl FnOnce(&mut ContextCache) -> T) -> T {
        look(&mut self.cache.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Records that approvals may now be spent and the target changed. Later failures are reported
    /// as they are, never as a plain interrupt.
    pub(crate) fn mark_apply_started(&self) {
        self.with_cache(|known| known.apply_started.store(true, Ordering::SeqCst));
    }

    /// Whether approvals may have been spent and the target changed.
    pub fn apply_started(&self) -> bool {
        self.with_cache(|known| known.apply_started.load(Ordering::SeqCst))
    }

    /// Looks up an open ledger. Each is opened once per command, however many plans there are.
    pub(crate) fn cached_ledger(
        &self,
        configured: &config::Ledger,
        files: bool,
    ) -> Option<Arc<Ledger>> {
        let same = |kept: &&CachedLedger| kept.configured == *configured && kept.files == files;
        self.with_cache(|known| {
            known.ledgers.iter().find(same).map(|kept| Arc::clone(&kept.ledger))
        })
    }

    /// Caches an open ledger.
    pub(crate) fn cache_ledger(
        &self,
        configured: config::Ledger,
        files: bool,
        ledger: Ledger,
    ) -> Arc<Ledger> {
        let ledger = Arc::new(ledger);
        let kept = CachedLedger { configured, files, ledger: Arc::clone(&ledger) };
        self.with_cache(|known| known.ledgers.push(kept));
        ledger
    }

    /// Remembers which target a command is about.
    pub(crate) fn set_current_target(&self, target: Option<TargetKey>) {
        self.with_cache(|known| known.target = target);
    }

    /// Plans with an unfinished apply on the current target. Ignores unreadable ledgers.
    pub fn unfinished_applies(&self) -> Vec<Digest> {
        self.with_cache(|known| {
            let Some(target) = &known.target else { return Vec::new() };
            let found = known.ledgers.iter().filter_map(|kept| kept.ledger.unfinished(target).ok());
            found.flatten().collect()
        })
    }

    /// The current time.
    pub fn now(&self) -> Instant {
        (self.clock)()
    }

    /// Whether an interrupt was received.
    pub fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::SeqCst)
    }

    /// Makes SIGINT and SIGTERM set the interrupt flag instead of terminating the process.
    ///
    /// # Errors
    /// A signal handler cannot be registered.
    pub fn catch_signals(&self) -> std::io::Result<()> {
        for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
            signal_hook::flag::register(signal, Arc::clone(&self.interrupted))?;
        }
        Ok(())
    }

    /// Looks up `name` in `variables`. An empty value counts as unset.
    pub fn variable(&self, name: &str) -> Option<String> {
        self.variables.get(name).filter(|value| !value.is_empty()).cloned()
    }

    /// Looks up `name` in the full environment. An empty value counts as unset.
    pub fn environment(&self, name: &str) -> Option<String> {
        let found = self.environment.iter().find(|(known, _)| known == name);
        let value = found.and_then(|(_, value)| value.to_str()).map(str::to_owned);
        value.filter(|value| !value.is_empty())
    }

    /// Resolves a user-supplied path against the working directory.
    pub fn path(&self, typed: &Path) -> PathBuf {
        self.directory.join(typed)
    }

    /// Finds the project: the nearest enclosing folder that contains countersign.toml.
    ///
    /// # Errors
    /// There is none.
    pub fn project(&self) -> Result<PathBuf, WorkflowError> {
        let start = &self.directory;
        let found = start.ancestors().find(|folder| folder.join("countersign.toml").exists());
        found.map(Path::to_owned).ok_or_else(|| {
            WorkflowError::new(
                Code::Error,
                format!("no countersign.toml in {} or any directory above it", start.display()),
            )
            .hint("run `countersign init` to set up a project here, or name an existing one with `-C DIR`")
        })
    }

    /// The folder of the trusted side. With `demanded`, a non-interactive session must specify it.
    pub fn trusted_folder(&self, demanded: bool) -> Result<PathBuf, WorkflowError> {
        match &self.trusted {
            Some(folder) => Ok(self.path(folder)),
            None if demanded && !self.attended => Err(WorkflowError::new(
                Code::Usage,
                "`--trusted DIR` is required when not on a terminal: it names the directory whose countersign.toml, trust.json and policies count",
            )
            .hint(
                "name the checkout of the protected branch: `--trusted DIR` (`--trusted .` if this is it)",
            )),
            None => self.project(),
        }
    }

    /// Loads the trusted side.
    ///
    /// # Errors
    /// As [`Context::trusted_folder`], or it does not load.
    pub fn trusted(&self, demanded: bool) -> Result<Trusted, WorkflowError> {
        let folder = self.trusted_folder(demanded)?;
        Trusted::load(&folder).map_err(WorkflowError::from)
    }

    /// The user's state folder: `COUNTERSIGN_STATE`, or `countersign` in the XDG state folder.
    pub fn state(&self) -> Result<PathBuf, WorkflowError> {
        if let Some(state) = self.variable(STATE_VARIABLE) {
            return Ok(self.directory.join(state));
        }
        let absolute =
            |name: &str| self.variable(name).map(PathBuf::from).filter(|path| path.is_absolute());
        if let Some(state) = absolute("XDG_STATE_HOME") {
            return Ok(state.join("countersign"));
        }
        match absolute("HOME") {
            Some(home) => Ok(home.join(".local/state/countersign")),
            None => {
                Err(WorkflowError::new(Code::Error, "there is no home directory to keep state in")
                    .hint("set HOME, or COUNTERSIGN_STATE to a directory of yours"))
            }
        }
    }

    /// The user's state folder. If it exists, it must be a regular folder private to this user.
    pub(crate) fn state_checked(&self, code: Code) -> Result<PathBuf, WorkflowError> {
        let root = self.state()?;
        match StateDir::open(&root) {
            Ok(_) => Ok(root),
            // The caller reports the specific file that is missing.
            Err(StateError::File(error)) if error.is_absent() => Ok(root),
            Err(error) => Err(state_error(code, &error)),
        }
    }

    /// Opens the state folder, and creates it if it is missing.
    pub fn ensure_state(&self, code: Code) -> Result<StateDir, WorkflowError> {
        StateDir::open_or_create(&self.state()?).map_err(|error| state_error(code, &error))
    }
}

/// Converts a state folder error and adds a hint.
pub fn state_error(code: Code, error: &StateError) -> WorkflowError {
    WorkflowError::from_error(code, error).hint(
        "the state directory must be yours alone and outside every checkout; COUNTERSIGN_STATE names another",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_apply_under_other_rules_has_started_for_the_whole_command() {
        let command = Context::from_process();
        command.with_empty_cache().mark_apply_started();
        assert!(!command.apply_started());
        command.with_trusted_folder(Path::new("newer")).mark_apply_started();
        assert!(command.apply_started());
    }
}
