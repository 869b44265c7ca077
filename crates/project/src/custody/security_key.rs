//! Signs through `ssh-keygen`, for every key but a plain Ed25519 one. It talks to a FIDO security key
//! and prompts for a touch, or to the agent that keeps a P-256 key in the Secure Enclave.

use std::ffi::OsString;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use countersign_core::trust::key::PublicKey;
use countersign_core::trust::sshsig::{self, NAMESPACE, SshsigError};
use thiserror::Error;

use crate::subprocess;

/// Why a security key did not sign.
#[derive(Debug, Error)]
pub enum SecurityKeyError {
    /// The program cannot be run.
    #[error("ssh-keygen, which signs with security keys and ECDSA keys, cannot be run")]
    Program(#[source] std::io::Error),
    /// `ssh-keygen` failed and printed its own error.
    #[error("ssh-keygen made no signature with the key {}", .0.display())]
    Refused(PathBuf),
    /// The signature failed verification.
    #[error("the signature of the security key does not count")]
    Signature(#[source] SshsigError),
}

impl SecurityKeyError {
    /// What to do next.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Program(_) => "install OpenSSH 8.2 or newer",
            Self::Refused(_) if cfg!(target_os = "macos") => {
                "Apple's OpenSSH cannot use security keys: run `brew install openssh`; then run this at a terminal, and touch the key when it blinks"
            }
            Self::Refused(_) => {
                "run this at a terminal; plug a security key in, and touch it when it blinks; to sign through the agent, give `--key` the `.pub` file"
            }
            Self::Signature(_) => {
                "a key that was made with `no-touch-required` signs without a person; make one without it"
            }
        }
    }
}

/// Whether `file` is the private half of a security key. With it, `ssh-keygen` asks for the touch and
/// the PIN itself. An agent may be unable to.
pub(super) fn is_handle(key: &PublicKey, file: &Path) -> bool {
    key.is_security_key() && file.is_file() && file.extension().is_none_or(|end| end != "pub")
}

/// Changes the environment for [`sign`], so that `ssh-keygen` asks the person at the terminal.
pub fn prompt_at_terminal(
    key: &PublicKey,
    file: &Path,
    environment: &mut Vec<(OsString, OsString)>,
) {
    // `ssh-keygen` prefers an agent that has the key to the file.
    if is_handle(key, file) {
        environment.retain(|(name, _)| name != "SSH_AUTH_SOCK");
    }
    if let Some((name, value)) = subprocess::ssh_prompt_variable(environment) {
        environment.push((name.into(), value));
    }
}

/// Signs a statement and returns the verified signature. `handle` is the file that
/// `ssh-keygen` created, or its `.pub` if the key is in the agent.
///
/// # Errors
/// [`SecurityKeyError`].
pub fn sign(
    statement: &[u8],
    key: &PublicKey,
    handle: &Path,
    environment: &[(OsString, OsString)],
) -> Result<String, SecurityKeyError> {
    let mut command = Command::new("ssh-keygen");
    command.args(["-Y", "sign", "-n", NAMESPACE, "-f"]).arg(handle);
    command.env_clear().envs(environment.iter().map(|(name, value)| (name, value)));
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().map_err(SecurityKeyError::Program)?;
    if let Some(mut input) = child.stdin.take() {
        // If `ssh-keygen` exits early, it reports the reason itself.
        let _ended = input.write_all(statement);
    }
    let output = child.wait_with_output().map_err(SecurityKeyError::Program)?;
    if !output.status.success() {
        return Err(SecurityKeyError::Refused(handle.to_owned()));
    }
    let signature = String::from_utf8_lossy(&output.stdout).into_owned();
    sshsig::verify(&signature, statement, &[key]).map_err(SecurityKeyError::Signature)?;
    Ok(signature)
}
