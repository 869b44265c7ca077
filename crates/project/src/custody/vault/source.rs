//! Reads a secret from an environment variable, a file or a command's output.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::time::Duration;

use countersign_core::document::ids::Label;
use zeroize::Zeroizing;

use super::{VaultError, command};
use crate::config::Secret;
use crate::custody::env_key::RedactedFileError;
use crate::custody::masked;
use crate::files;

/// Maximum size of a secret value, in bytes.
pub const MAX_SECRET_BYTES: u64 = 1 << 20;
/// How long a command may take.
pub const SECRET_COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// The context for reading secret sources.
#[derive(Clone, Copy)]
pub struct SecretSourceContext<'w> {
    /// The user's full environment, which commands need for their credentials.
    pub environment: &'w [(OsString, OsString)],
    /// The trusted side's folder: the base for relative paths and the working directory of
    /// commands.
    pub folder: &'w Path,
    /// The command timeout, normally [`SECRET_COMMAND_TIMEOUT`].
    pub timeout: Duration,
    /// Returns true after an interrupt, which kills a running command.
    pub interrupted: &'w dyn Fn() -> bool,
}

/// Reads a secret's value. Strips one trailing newline from a file or a command's output.
///
/// # Errors
/// [`VaultError`].
pub fn read_source(
    name: &Label,
    secret: &Secret,
    context: SecretSourceContext<'_>,
) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    let Secret { env, file, command, targets: _, pointers: _ } = secret;
    let (value, kind) = match (env, file, command) {
        (Some(variable), None, None) => {
            (read_env_var(name, variable, context)?, "environment variable")
        }
        (None, Some(path), None) => (read_file(name, path, context)?, "file"),
        (None, None, Some(command)) => (read_command(name, command, context)?, "command"),
        // Configuration validation rules this out.
        _ => return Err(VaultError::Unread(name.clone())),
    };
    if value.is_empty() {
        return Err(VaultError::Empty { name: name.clone(), kind });
    }
    masked::register_secret(&value);
    Ok(value)
}

fn read_env_var(
    name: &Label,
    variable: &str,
    context: SecretSourceContext<'_>,
) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    let found = context.environment.iter().find(|(known, _)| known == variable);
    let (_, value) = found
        .ok_or_else(|| VaultError::Unset { name: name.clone(), variable: variable.to_owned() })?;
    Ok(Zeroizing::new(value.as_bytes().to_vec()))
}

fn read_file(
    name: &Label,
    path: &str,
    context: SecretSourceContext<'_>,
) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    // Allow one extra byte for the trailing newline.
    let read = files::read_path(&context.folder.join(path), MAX_SECRET_BYTES + 1);
    let read = read.map_err(|error| VaultError::File {
        name: name.clone(),
        source: RedactedFileError::from(error),
    })?;
    let value = without_line_feed(Zeroizing::new(read));
    match is_too_large(&value) {
        true => Err(VaultError::File {
            name: name.clone(),
            source: RedactedFileError::TooLarge(MAX_SECRET_BYTES),
        }),
        false => Ok(value),
    }
}

fn read_command(
    name: &Label,
    command: &[String],
    context: SecretSourceContext<'_>,
) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    let failed = |source| VaultError::Command {
        name: name.clone(),
        program: command.first().cloned().unwrap_or_default(),
        source,
    };
    let value =
        without_line_feed(command::run(command, MAX_SECRET_BYTES + 1, context).map_err(failed)?);
    match is_too_large(&value) {
        true => Err(failed(command::CommandError::TooLarge(MAX_SECRET_BYTES))),
        false => Ok(value),
    }
}

fn is_too_large(value: &[u8]) -> bool {
    u64::try_from(value.len()).unwrap_or(u64::MAX) > MAX_SECRET_BYTES
}

fn without_line_feed(mut value: Zeroizing<Vec<u8>>) -> Zeroizing<Vec<u8>> {
    if value.last() == Some(&b'\n') {
        value.pop();
    }
    value
}
