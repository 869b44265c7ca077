//! Writes results and errors to stdout and stderr. A closed stream never aborts a command.

use std::io::{self, Write};
use std::os::fd::AsFd;

use countersign_project::workflow_error::WorkflowError;
use countersign_review::escape;
use serde::Serialize;

use crate::options::OutputFormat;
use crate::process::ProcessContext;

/// Writes text verbatim and flushes the stream.
///
/// # Errors
/// The write fails for a reason other than a closed pipe, such as a full disk.
pub(super) fn write(stream: &mut dyn Write, text: &str) -> io::Result<()> {
    match stream.write_all(text.as_bytes()).and_then(|()| stream.flush()) {
        // The reader wants no more output, which does not affect the result.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Writes text and ignores errors, for when there is nowhere to report them.
pub fn write_best_effort(stream: &mut dyn Write, text: &str) {
    let _nobody_to_tell = write(stream, text);
}

/// Formats a value as a JSON document.
pub fn json<T: Serialize>(value: &T) -> String {
    escape::json(&serde_json::to_value(value).unwrap_or_default())
}

/// Writes a failure: JSON to stdout, or text to stderr.
pub fn write_error(error: &WorkflowError, output: OutputFormat, process: &mut ProcessContext<'_>) {
    if output == OutputFormat::Json {
        return write_best_effort(process.stdout, &json(error));
    }
    let columns = terminal_width(std::io::stderr()).filter(|_| process.real_streams);
    write_best_effort(process.stderr, &countersign_review::error_text(error, columns));
}

/// The terminal width; `None` if it is unknown or the stream is not a terminal.
pub(super) fn terminal_width(stream: impl AsFd) -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(stream).ok()?;
    Some(usize::from(size.ws_col)).filter(|columns| *columns > 0)
}
