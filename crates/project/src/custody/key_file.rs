//! Ed25519 private keys in OpenSSH format. Key files must be private to their owner. New keys are
//! never created inside a Git work tree or over an existing file.

use std::fmt;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::trust::key::{ED25519, KeyError, PublicKey};
use countersign_core::trust::sign::{Sign, SignError};
use countersign_core::trust::ssh_wire::WireReader;
use ed25519_dalek::{Signer as _, SigningKey};
use ssh_key::private::{Ed25519Keypair, Ed25519PrivateKey, KeypairData};
use ssh_key::public::Ed25519PublicKey;
use ssh_key::{Kdf, LineEnding, PrivateKey};
use thiserror::Error;
use zeroize::Zeroizing;

use super::passphrase::{NoPassphrase, PassphrasePrompt};
use crate::files::{self, FileError, Folder, Mode};

/// Maximum size of a key file, in bytes.
pub(super) const MAX_BYTES: u64 = 64 << 10;
/// Maximum key derivation rounds, so that a file cannot stall the program for minutes. `ssh-keygen`
/// uses 16 or 24 unless `-a` is given; 1,000 take about 20 seconds.
const MAX_ROUNDS: u32 = 1_000;

const BEGIN: &str = "-----BEGIN OPENSSH PRIVATE KEY-----";
const END: &str = "-----END OPENSSH PRIVATE KEY-----";
const MAGIC: &[u8] = b"openssh-key-v1\0";

/// An error reading or creating a private key.
#[derive(Debug, Error)]
pub enum KeyFileError {
    /// The file cannot be used.
    #[error("the key file cannot be used")]
    File(#[source] FileError),
    /// The path is in a Git work tree, where the key could be committed by accident.
    #[error("{path} is inside the Git work tree {tree}; store keys outside it", path = .path.display(), tree = .tree.display())]
    WorkTree {
        /// The requested path.
        path: PathBuf,
        /// The work tree.
        tree: PathBuf,
    },
    /// Not a private key in the OpenSSH format.
    #[error("{path} is {found}, not an OpenSSH private key", path = .path.display())]
    Format {
        /// The file, or the variable that contained the text.
        path: PathBuf,
        /// The detected format.
        found: &'static str,
    },
    /// The key file is corrupt.
    #[error("{path} is damaged", path = .path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The parser's error.
        source: ssh_key::Error,
    },
    /// The key is not an Ed25519 key.
    #[error("{path} holds a key of kind {kind}; only ssh-ed25519 keys sign (ssh-keygen -t ed25519 makes one)", path = .path.display())]
    Kind {
        /// The file.
        path: PathBuf,
        /// Its kind.
        kind: String,
    },
    /// The key is encrypted and no passphrase was given.
    #[error("{path} is encrypted", path = .path.display())]
    Passphrase {
        /// The file.
        path: PathBuf,
        /// Why there is no passphrase.
        source: NoPassphrase,
    },
    /// The passphrase is wrong.
    #[error("the passphrase does not open {path}", path = .path.display())]
    WrongPassphrase {
        /// The file.
        path: PathBuf,
    },
    /// The key derivation would take too long.
    #[error("{path} asks for {rounds} rounds of key derivation; at most {MAX_ROUNDS} are allowed", path = .path.display())]
    Rounds {
        /// The file.
        path: PathBuf,
        /// The number of rounds in the file.
        rounds: u32,
    },
    /// The file's public key does not match its private key.
    #[error("the public key in {path} does not belong to its private key", path = .path.display())]
    KeyMismatch {
        /// The file.
        path: PathBuf,
    },
    /// The public key is not acceptable.
    #[error("the key in {path} is refused", path = .path.display())]
    Refused {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: KeyError,
    },
}

/// A private key in memory. It is wiped when dropped.
pub struct SecretKey {
    signing: SigningKey,
    public: PublicKey,
}

impl SecretKey {
    /// Derives a key from a seed (RFC 8032, section 5.1.5).
    ///
    /// # Errors
    /// [`KeyError`] in theory only: a key derived from a seed has prime order.
    pub fn from_seed(seed: &[u8; 32]) -> Result<Self, KeyError> {
        let signing = SigningKey::from_bytes(seed);
        let public = PublicKey::from_bytes(signing.verifying_key().as_bytes())?;
        Ok(Self { signing, public })
    }

    /// Reads a key file. `ask` is called only if it is encrypted.
    ///
    /// # Errors
    /// [`KeyFileError`]; also if others may read the file, or it is a symlink.
    pub fn read(path: &Path, ask: &mut PassphrasePrompt<'_>) -> Result<Self, KeyFileError> {
        let bytes = files::read_private_path(path, MAX_BYTES).map_err(KeyFileError::File)?;
        Self::parse(&bytes, path, ask)
    }

    /// Parses the contents of a key file. `name` identifies the source in errors.
    ///
    /// # Errors
    /// [`KeyFileError`].
    pub fn parse(
        text: &[u8],
        name: &Path,
        ask: &mut PassphrasePrompt<'_>,
    ) -> Result<Self, KeyFileError> {
        let path = || name.to_owned();
        if let Some(found) = detect_unsupported_format(text) {
            return Err(KeyFileError::Format { path: path(), found });
        }
        // Reject unsupported key types before prompting for a passphrase.
        if let Some(kind) = detect_unsupported_key_type(text) {
            return Err(KeyFileError::Kind { path: path(), kind });
        }
        let damaged = |source| KeyFileError::Damaged { path: path(), source };
        let mut key = PrivateKey::from_openssh(text).map_err(damaged)?;
        if key.is_encrypted() {
            key = decrypt(&key, name, ask)?;
        }
        let pair =
            key.key_data().ed25519().ok_or_else(|| KeyFileError::KeyMismatch { path: path() })?;
        let seed = Zeroizing::new(pair.private.to_bytes());
        let secret = Self::from_seed(&seed)
            .map_err(|source| KeyFileError::Refused { path: path(), source })?;
        // Do not trust the stored public key: signing with a wrong one leaks the private key.
        if secret.signing.verifying_key().as_bytes() != pair.public.as_ref() {
            return Err(KeyFileError::KeyMismatch { path: path() });
        }
        Ok(secret)
    }

    /// Writes the key pair for `seed`: the private key to `name`, unencrypted and owner-only, and
    /// the public key to `name.pub`. Neither file may exist.
    ///
    /// # Errors
    /// [`KeyFileError::WorkTree`] inside a Git work tree; [`KeyFileError::File`] if a file exists.
    pub fn create(
        folder: &Folder,
        name: &str,
        comment: &str,
        seed: &[u8; 32],
    ) -> Result<Self, KeyFileError> {
        let path = folder.path().join(name);
        ensure_outside_work_tree(&path)?;
        let secret = Self::from_seed(seed)
            .map_err(|source| KeyFileError::Refused { path: path.clone(), source })?;
        let damaged = |source| KeyFileError::Damaged { path: path.clone(), source };
        let pair = Ed25519Keypair {
            public: Ed25519PublicKey(secret.signing.verifying_key().to_bytes()),
            private: Ed25519PrivateKey::from_bytes(seed),
        };
        let text = PrivateKey::new(KeypairData::Ed25519(pair), comment)
            .and_then(|key| key.to_openssh(LineEnding::LF))
            .map_err(damaged)?;
        let public_name = format!("{name}.pub");
        if folder.kind(&public_name).map_err(KeyFileError::File)?.is_some() {
            let path = folder.path().join(public_name);
            return Err(KeyFileError::File(FileError::Exists { path }));
        }
        let public = format!("{} {comment}\n", secret.public.to_openssh());
        folder
            .create(name, text.as_bytes(), Mode::Private)
            .and_then(|()| folder.create(&public_name, public.as_bytes(), Mode::Open))
            .map_err(KeyFileError::File)?;
        Ok(secret)
    }
}

/// Rejects a path for a secret that is inside a Git work tree.
pub(super) fn ensure_outside_work_tree(path: &Path) -> Result<(), KeyFileError> {
    match files::git_work_tree_above(path).map_err(KeyFileError::File)? {
        Some(tree) => Err(KeyFileError::WorkTree { path: path.to_owned(), tree }),
        None => Ok(()),
    }
}

fn decrypt(
    key: &PrivateKey,
    name: &Path,
    ask: &mut PassphrasePrompt<'_>,
) -> Result<PrivateKey, KeyFileError> {
    let path = || name.to_owned();
    if let Kdf::Bcrypt { rounds, .. } = key.kdf()
        && *rounds > MAX_ROUNDS
    {
        return Err(KeyFileError::Rounds { path: path(), rounds: *rounds });
    }
    let passphrase =
        ask(name).map_err(|source| KeyFileError::Passphrase { path: path(), source })?;
    key.decrypt(passphrase.as_bytes()).map_err(|source| {
        // A wrong passphrase shows up as a mismatch of the two check integers.
        match source == ssh_key::Error::Crypto {
            true => KeyFileError::WrongPassphrase { path: path() },
            false => KeyFileError::Damaged { path: path(), source },
        }
    })
}

/// Describes the format of text that is not an OpenSSH private key.
fn detect_unsupported_format(text: &[u8]) -> Option<&'static str> {
    let begins = |with: &str| text.starts_with(with.as_bytes());
    if begins(BEGIN) {
        None
    } else if ["ssh-", "ecdsa-", "sk-"].iter().any(|kind| begins(kind)) {
        Some("a public key (give the file without .pub, or agent:SHA256:…)")
    } else if begins("-----BEGIN ENCRYPTED PRIVATE KEY-----") || begins("-----BEGIN PRIVATE KEY") {
        Some("a key in PKCS#8 PEM")
    } else if begins("-----BEGIN RSA") || begins("-----BEGIN EC ") || begins("-----BEGIN DSA") {
        Some("a key of another kind in PEM")
    } else {
        Some("something else")
    }
}

/// The unencrypted part of a private key file (OpenSSH, PROTOCOL.key, section 1). It is read here,
/// because the key parser knows only some types.
struct KeyHeader {
    is_encrypted: bool,
    public_blob: Vec<u8>,
}

fn read_header(text: &[u8]) -> Option<KeyHeader> {
    let text = std::str::from_utf8(text).ok()?;
    let body = text.trim_end().strip_prefix(BEGIN)?.strip_suffix(END)?;
    let joined = Zeroizing::new(body.split_ascii_whitespace().collect::<String>());
    let blob = Zeroizing::new(STANDARD.decode(joined.as_bytes()).ok()?);
    let mut wire = WireReader::new(&blob);
    wire.take(MAGIC.len()).ok().filter(|magic| *magic == MAGIC)?;
    let is_encrypted = wire.string().ok()? != b"none";
    for _kdf_and_options in 0..2 {
        wire.string().ok()?;
    }
    let _how_many = wire.uint32().ok()?;
    Some(KeyHeader { is_encrypted, public_blob: wire.string().ok()?.to_vec() })
}

/// The public half of a key file with which anybody who can read it can sign.
pub(super) fn unprotected_key(text: &[u8]) -> Option<PublicKey> {
    let header = read_header(text).filter(|header| !header.is_encrypted)?;
    PublicKey::from_blob(&header.public_blob).ok().filter(|key| !key.is_security_key())
}

/// The type of a well-formed key that is not Ed25519.
fn detect_unsupported_key_type(text: &[u8]) -> Option<String> {
    let header = read_header(text)?;
    let kind = WireReader::new(&header.public_blob).string().ok()?;
    let kind = std::str::from_utf8(kind).ok()?;
    // The type appears in errors, and a corrupt file could have anything in this field.
    let plain = kind.bytes().all(|c| c.is_ascii_alphanumeric() || b"-@._".contains(&c));
    let known = ["ssh-", "ecdsa-", "sk-", "rsa-"].iter().any(|start| kind.starts_with(start));
    (plain && known && kind.len() <= 64 && kind != ED25519).then(|| kind.to_owned())
}

impl Sign for SecretKey {
    fn public(&self) -> &PublicKey {
        &self.public
    }

    fn sign(&self, message: &[u8]) -> Result<[u8; 64], SignError> {
        Ok(self.signing.sign(message).to_bytes())
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey({}, private half not shown)", self.public.fingerprint())
    }
}
