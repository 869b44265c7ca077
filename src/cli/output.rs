//! Writes results and errors to stdout and stderr. A closed stream never aborts a command.

use std::io::{self, Write};
use std::os::fd::AsFd;

use serde::Serialize;

use super::Output;
use super::process::World;
use crate::review::{self, escape};
use crate::workflow::WorkflowError;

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
pub(super) fn raw(stream: &mut dyn Write, text: &str) {
    let _nobody_to_tell = write(stream, text);
}

/// Writes a sanitized one-line message.
pub(super) fn line(stream: &mut dyn Write, text: &str, columns: Option<usize>) {
    raw(stream, &review::message("", text, columns));
}

/// Formats a value as a JSON document.
pub(super) fn json<T: Serialize>(value: &T) -> String {
    escape::json(&serde_json::to_value(value).unwrap_or_default())
}

/// Writes a failure: JSON to stdout, or text to stderr.
pub(super) fn fault(fault: &WorkflowError, output: Output, world: &mut World<'_>) {
    if output == Output::Json {
        return raw(world.stdout, &json(fault));
    }
    let columns = columns(std::io::stderr()).filter(|_| world.watched);
    raw(world.stderr, &fault.lines(columns));
}

/// The terminal width; `None` if it is unknown or the stream is not a terminal.
pub(super) fn columns(stream: impl AsFd) -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(stream).ok()?;
    Some(usize::from(size.ws_col)).filter(|columns| *columns > 0)
}
