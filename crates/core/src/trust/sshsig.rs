//! Verifies signatures made by `ssh-keygen -Y sign`. They must use Countersign's namespace and a
//! key that the caller trusts, and contain no extra data.
//! Format: OpenSSH, PROTOCOL.sshsig.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::Digest as _;
use thiserror::Error;

use super::Verified;
use super::fingerprint::Fingerprint;
use super::key::{self, AuthenticatorData, KeyError, PublicKey};
use super::ssh_wire::{FramingError, WireReader, push_string};

/// The namespace (`ssh-keygen -Y sign -n`) that separates approvals from a key's other signatures.
pub const NAMESPACE: &str = "approval.v1@countersign";

/// Maximum size of a signature file. A typical one has about 300 bytes.
pub const MAX_BYTES: usize = 16 << 10;

const BEGIN: &str = "-----BEGIN SSH SIGNATURE-----";
const END: &str = "-----END SSH SIGNATURE-----";
const MAGIC: &[u8] = b"SSHSIG";

/// Why an SSH signature does not count.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SshsigError {
    /// More than [`MAX_BYTES`].
    #[error("the SSH signature is larger than {MAX_BYTES} bytes")]
    TooLarge,
    /// The file is not exactly one armored block.
    #[error("the SSH signature is not exactly one block from {BEGIN:?} to {END:?}")]
    Armor,
    /// Not canonical base64.
    #[error("the SSH signature is not canonical base64")]
    Base64,
    /// Truncated, followed by extra data, or not an SSH signature.
    #[error("the SSH signature is cut short, has trailing data, or is malformed")]
    Framing,
    /// An unsupported version.
    #[error("the SSH signature is of version {0}, not 1")]
    Version(u32),
    /// Made for a different namespace.
    #[error("the SSH signature is for the namespace {0:?}; sign with -n {NAMESPACE}")]
    Namespace(String),
    /// The reserved field is not empty.
    #[error("the SSH signature has something in its reserved field")]
    Reserved,
    /// Neither SHA-256 nor SHA-512.
    #[error("the SSH signature is over a {0:?} hash, not sha256 or sha512")]
    Hash(String),
    /// Made by an unsupported or invalid key.
    #[error("the SSH signature is by a key that is not accepted")]
    Key(#[source] KeyError),
    /// By a key that the caller does not trust.
    #[error("the SSH signature is by the key {0}, which is not one of the keys tried")]
    UntrustedKey(Fingerprint),
    /// The signature does not match the message.
    #[error("the SSH signature by the key {0} is not over these bytes")]
    NotSigned(Fingerprint),
}

impl From<FramingError> for SshsigError {
    fn from(_: FramingError) -> Self {
        Self::Framing
    }
}

/// Verifies the text of a `.sig` file over `message`.
///
/// # Errors
/// [`SshsigError`].
pub fn verify(armored: &str, message: &[u8], keys: &[&PublicKey]) -> Result<Verified, SshsigError> {
    let blob = unarmor(armored)?;
    let mut wire = WireReader::new(&blob);
    if wire.take(MAGIC.len())? != MAGIC {
        return Err(SshsigError::Framing);
    }
    let version = wire.uint32()?;
    if version != 1 {
        return Err(SshsigError::Version(version));
    }
    let signer = wire.string()?;
    let namespace = wire.string()?;
    let reserved = wire.string()?;
    let hash = wire.string()?;
    let signature = wire.string()?;
    wire.end()?;
    if namespace != NAMESPACE.as_bytes() {
        return Err(SshsigError::Namespace(String::from_utf8_lossy(namespace).into_owned()));
    }
    if !reserved.is_empty() {
        return Err(SshsigError::Reserved);
    }
    let digest = match hash {
        b"sha256" => sha2::Sha256::digest(message).to_vec(),
        b"sha512" => sha2::Sha512::digest(message).to_vec(),
        _ => return Err(SshsigError::Hash(String::from_utf8_lossy(hash).into_owned())),
    };
    let signer = PublicKey::from_blob(signer).map_err(SshsigError::Key)?;
    let (signature, touch) = raw_signature(signature, &signer)?;
    let Some(key) = keys.iter().find(|key| ***key == signer) else {
        return Err(SshsigError::UntrustedKey(signer.fingerprint()));
    };
    if !key.verify_ssh(&signed_data(hash, &digest), &signature, touch) {
        return Err(SshsigError::NotSigned(signer.fingerprint()));
    }
    Ok(Verified::new(message.to_vec(), signer))
}

/// What the key signs.
fn signed_data(hash: &[u8], digest: &[u8]) -> Vec<u8> {
    let mut out = MAGIC.to_vec();
    for part in [NAMESPACE.as_bytes(), b"", hash, digest] {
        push_string(&mut out, part);
    }
    out
}

/// The 64 bytes inside a signature in the SSH wire form, and what a security key adds to them.
fn raw_signature(
    blob: &[u8],
    signer: &PublicKey,
) -> Result<([u8; 64], Option<AuthenticatorData>), SshsigError> {
    let mut wire = WireReader::new(blob);
    let kind = wire.string()?;
    if kind != signer.kind().as_bytes() {
        return Err(SshsigError::Key(key::unsupported_kind_error(&String::from_utf8_lossy(kind))));
    }
    let signature = signer.decode_signature(wire.string()?)?;
    let touch = match signer.is_security_key() {
        true => Some(AuthenticatorData { flags: wire.byte()?, counter: wire.uint32()? }),
        false => None,
    };
    wire.end()?;
    Ok((signature, touch))
}

fn unarmor(armored: &str) -> Result<Vec<u8>, SshsigError> {
    if armored.len() > MAX_BYTES {
        return Err(SshsigError::TooLarge);
    }
    let inner = armored
        .strip_suffix('\n')
        .and_then(|rest| rest.strip_prefix(BEGIN))
        .and_then(|rest| rest.strip_prefix('\n'))
        .and_then(|rest| rest.strip_suffix(END))
        .and_then(|rest| rest.strip_suffix('\n'))
        .ok_or(SshsigError::Armor)?;
    if inner.contains('-') || inner.split('\n').any(str::is_empty) {
        return Err(SshsigError::Armor);
    }
    STANDARD.decode(inner.replace('\n', "")).map_err(|_| SshsigError::Base64)
}
