//! Runs a command line as the program would, but in this process and with a clock that the test sets.

use std::ffi::OsString;
use std::io::{Read, Write};
use std::path::PathBuf;
use std::sync::{Arc, Once};

use countersign::cli;
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_terminal::process::{ProcessContext, known_variables};
use serde::{Deserialize, Serialize};

/// As in the program. The commands that run in this process are faster with it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A clock that the test controls.
pub(crate) type Clock = Arc<dyn Fn() -> Instant + Send + Sync>;

/// The standard streams of a command.
pub(crate) struct Streams<'a> {
    pub(crate) stdin: &'a mut dyn Read,
    pub(crate) stdout: &'a mut dyn Write,
    pub(crate) stderr: &'a mut dyn Write,
}

/// What a process without a terminal would see.
pub(crate) fn context(
    directory: PathBuf,
    environment: Vec<(OsString, OsString)>,
    clock: Clock,
    streams: Streams<'_>,
) -> ProcessContext<'_> {
    ProcessContext {
        stdin: streams.stdin,
        stdout: streams.stdout,
        stderr: streams.stderr,
        variables: known_variables(&environment),
        environment,
        directory,
        program: env!("CARGO_BIN_EXE_countersign").into(),
        host: "runner".to_owned(),
        interactive: false,
        terminal: false,
        real_streams: false,
        clock,
        interrupted: Arc::default(),
    }
}

/// A command line with all that it depends on. It can be handed to a child process as JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Invocation {
    pub(crate) directory: PathBuf,
    pub(crate) environment: Vec<(OsString, OsString)>,
    /// Without the name of the program.
    pub(crate) arguments: Vec<OsString>,
    /// How far the command's clock is ahead of the system's.
    pub(crate) seconds_ahead: i64,
}

impl Invocation {
    pub(crate) fn run(self, streams: Streams<'_>) -> Code {
        stay_interruptible();
        let Self { directory, environment, arguments, seconds_ahead } = self;
        let clock = Arc::new(move || countersign_project::clock::now().plus_seconds(seconds_ahead));
        let line = std::iter::once("countersign".into()).chain(arguments);
        cli::run(line, &mut context(directory, environment, clock, streams))
    }
}

/// An apply catches these signals for the rest of the process, and Ctrl-C would no longer end the tests.
fn stay_interruptible() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
            signal_hook::flag::register_conditional_default(signal, Arc::new(true.into())).unwrap();
        }
    });
}
