//! Captures the streams, environment, clock and terminal state of the process for a command.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{IsTerminal as _, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use countersign_core::collect::CollectMap as _;
use countersign_core::instant::Instant;

/// The process state that a command may use.
pub struct ProcessContext<'w> {
    /// Standard input.
    pub stdin: &'w mut dyn Read,
    /// Results.
    pub stdout: &'w mut dyn Write,
    /// Progress and diagnostics.
    pub stderr: &'w mut dyn Write,
    /// The environment variables that Countersign itself reads.
    pub variables: BTreeMap<String, String>,
    /// The full environment, for running Git and for finding credentials as their own tools do.
    pub environment: Vec<(OsString, OsString)>,
    /// The working directory.
    pub directory: PathBuf,
    /// The program itself, which also runs the policy worker.
    pub program: PathBuf,
    /// Host name, for locks.
    pub host: String,
    /// Whether stdin and stderr are terminals, so that the user can be prompted.
    pub interactive: bool,
    /// Whether stdout is a terminal.
    pub terminal: bool,
    /// Whether the streams are the process's own, so that a thread may print progress to stderr.
    pub real_streams: bool,
    /// Reads the clock.
    pub clock: Arc<dyn Fn() -> Instant + Send + Sync>,
    /// Set when an interrupt is received.
    pub interrupted: Arc<AtomicBool>,
}

/// The variables that are read in addition to `COUNTERSIGN_*`.
const KNOWN_VARIABLES: [&str; 11] = [
    "HOME",
    "PATH",
    "XDG_STATE_HOME",
    "SSH_AUTH_SOCK",
    "SSH_CONNECTION",
    "NO_COLOR",
    "CI",
    "TERM",
    "PAGER",
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
];

/// The variables of an environment that Countersign itself reads.
pub fn known_variables(environment: &[(OsString, OsString)]) -> BTreeMap<String, String> {
    environment
        .iter()
        .filter_map(|(name, value)| Some((name.to_str()?, value.to_str()?)))
        .filter(|(name, _)| name.starts_with("COUNTERSIGN_") || KNOWN_VARIABLES.contains(name))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect_map()
}

impl ProcessContext<'static> {
    /// Captures the current process.
    pub fn from_process() -> Self {
        let environment: Vec<_> = std::env::vars_os().collect();
        let stdin = std::io::stdin();
        let answers = stdin.is_terminal() && std::io::stderr().is_terminal();
        Self {
            interactive: answers,
            real_streams: true,
            terminal: std::io::stdout().is_terminal(),
            stdin: Box::leak(Box::new(stdin)),
            stdout: Box::leak(Box::new(std::io::BufWriter::new(std::io::stdout()))),
            stderr: Box::leak(Box::new(std::io::stderr())),
            variables: known_variables(&environment),
            environment,
            directory: std::env::current_dir().unwrap_or_default(),
            program: std::env::current_exe().unwrap_or_default(),
            host: rustix::system::uname().nodename().to_string_lossy().into_owned(),
            clock: Arc::new(countersign_project::clock::now),
            interrupted: Arc::new(AtomicBool::new(false)),
        }
    }
}

/// Makes writes beyond the file size limit (`ulimit -f`) fail as on a full disk. By default,
/// SIGXFSZ silently kills the process. Child processes do not inherit the handler.
///
/// # Errors
/// The signal handler cannot be registered.
pub fn catch_file_size_signal() -> std::io::Result<()> {
    let signal = rustix::process::Signal::XFSZ.as_raw();
    signal_hook::flag::register(signal, Arc::new(AtomicBool::new(false))).map(drop)
}

impl ProcessContext<'_> {
    /// A variable that is set and not empty.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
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

    /// Like [`Self::catch_signals`], but they still terminate the process while `waits_for_user` is set.
    ///
    /// # Errors
    /// A signal handler cannot be registered.
    pub fn catch_signals_unless(&self, waits_for_user: &Arc<AtomicBool>) -> std::io::Result<()> {
        for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
            signal_hook::flag::register_conditional_default(signal, Arc::clone(waits_for_user))?;
        }
        self.catch_signals()
    }
}
