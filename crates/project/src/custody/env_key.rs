//! Reads a private key from an environment variable that contains the key or its path. Errors never
//! include the value, because an apparent path may be a key in an unexpected encoding.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use thiserror::Error;
use zeroize::Zeroizing;

use super::key_file::{self, SecretKey};
use super::passphrase::PassphrasePrompt;
use super::signer::SignerError;
use crate::files::{self, FileError};

/// Maximum length of a value that is treated as a path, in bytes. The shortest key file has about
/// 390 bytes, and exceeds this limit when base64-encoded.
const MAX_PATH_LEN: usize = 512;

/// An error reading a key from a variable. Includes the variable's name, never its value.
#[derive(Debug, Error)]
pub enum EnvKeyError {
    /// The value looks like a key in an unsupported format.
    #[error(
        "{name} holds something that is neither the text of an OpenSSH private key, first line first, nor a path"
    )]
    UnsupportedFormat {
        /// The variable's name.
        name: String,
    },
    /// It names a file that cannot be used.
    #[error("the file that {name} names cannot be used as a key")]
    File {
        /// The variable's name.
        name: String,
        /// The underlying error, without the path.
        source: RedactedFileError,
    },
}

/// A [`FileError`] without its path.
#[derive(Debug, Error)]
pub enum RedactedFileError {
    /// An I/O error.
    #[error("it cannot be {verb}")]
    System {
        /// The attempted operation.
        verb: &'static str,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The file is not a regular file, or is not private.
    #[error("it {0}")]
    State(&'static str),
    /// The file exceeds the size limit.
    #[error("it is larger than {0} bytes, the most that is read")]
    TooLarge(u64),
}

impl From<FileError> for RedactedFileError {
    fn from(error: FileError) -> Self {
        match error {
            FileError::System { path: _, verb, source } => Self::System { verb, source },
            FileError::Unsynced { path: _, source } => Self::System { verb: "read", source },
            FileError::Exposed { path: _, what } => Self::State(what),
            FileError::Unsupported { .. } => Self::State("is not a plain file"),
            FileError::TooLarge { path: _, most } => Self::TooLarge(most),
            FileError::Exists { .. } | FileError::Changed { .. } => Self::State("was changed"),
        }
    }
}

/// Reads the key from a variable's value. `name` appears in errors and the passphrase prompt.
pub(super) fn read(
    name: &str,
    value: &str,
    ask: &mut PassphrasePrompt<'_>,
) -> Result<SecretKey, SignerError> {
    // Whitespace or a BOM added by a shell or secret store must not make a key look like a path.
    let value = value.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
    let parse =
        |text: &[u8], ask: &mut PassphrasePrompt<'_>| SecretKey::parse(text, Path::new(name), ask);
    if value.starts_with("-----BEGIN") {
        return parse(value.as_bytes(), ask).map_err(SignerError::File);
    }
    // GitLab masks only values of one line.
    let line = Zeroizing::new(value.split_ascii_whitespace().collect::<String>());
    let decoded = STANDARD.decode(line.as_bytes()).map(Zeroizing::new);
    if let Some(text) = decoded.ok().filter(|text| text.starts_with(b"-----BEGIN")) {
        return parse(&text, ask).map_err(SignerError::File);
    }
    if looks_like_key(value) {
        return Err(EnvKeyError::UnsupportedFormat { name: name.to_owned() }.into());
    }
    let text = files::read_private_path(Path::new(value), key_file::MAX_BYTES);
    let text = text.map_err(|error| EnvKeyError::File {
        name: name.to_owned(),
        source: RedactedFileError::from(error),
    })?;
    parse(&text, ask).map_err(SignerError::File)
}

/// Whether a supposed path could be a private key, or part of one.
pub(super) fn looks_like_key(text: &str) -> bool {
    text.len() > MAX_PATH_LEN
        || text.contains(['\n', '\r'])
        || text.to_ascii_uppercase().contains("PRIVATE KEY")
        || text.contains("-----BEGIN")
        || is_base64_key(text)
        || is_token(text)
}

/// Whether the text is one long token, like 32 bytes in hexadecimal or base64. A path of that
/// length would contain a slash or a dot.
fn is_token(text: &str) -> bool {
    text.len() >= 40
        && text.bytes().all(|c| c.is_ascii_alphanumeric() || matches!(c, b'+' | b'-' | b'_' | b'='))
}

/// Whether the text starts like a key file or key blob in standard or URL-safe base64.
fn is_base64_key(text: &str) -> bool {
    let spelled = |c: char| match c {
        '-' => Some('+'),
        '_' => Some('/'),
        c if c.is_ascii_alphanumeric() || c == '+' || c == '/' => Some(c),
        _ => None,
    };
    let mut start = Zeroizing::new(text.chars().filter_map(spelled).take(64).collect::<String>());
    let whole = start.len() / 4 * 4;
    start.truncate(whole);
    let Ok(bytes) = STANDARD.decode(start.as_bytes()).map(Zeroizing::new) else {
        return false;
    };
    let holds = |part: &[u8]| bytes.windows(part.len()).any(|window| window == part);
    holds(b"-----BEGIN") || holds(b"openssh-key-v1")
}

impl EnvKeyError {
    /// What to do next.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::UnsupportedFormat { .. } => {
                "set it to the key file as `ssh-keygen -t ed25519` wrote it, to that in base64, or to its path; the value is not shown"
            }
            Self::File { .. } => "the value is not shown here, in case it is a key and not a path",
        }
    }
}
