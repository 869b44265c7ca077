//! Validated public keys: Ed25519 or ECDSA P-256, each also on a FIDO security key. An Ed25519 key
//! must be a canonically encoded point of prime order. This rules out keys that accept forged
//! signatures, and multiple public keys for one secret.

use std::fmt;
use std::hash::{Hash, Hasher};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ed25519_dalek::{Signature, VerifyingKey};
use p256::ecdsa::signature::Verifier as _;
use sha2::{Digest as _, Sha256};
use thiserror::Error;

use super::fingerprint::Fingerprint;
use super::ssh_wire::{FramingError, WireReader, push_string, read_string_pair};

/// Name of the algorithm in the SSH formats.
pub const ED25519: &str = "ssh-ed25519";
/// The same on a FIDO security key, which needs a touch for each signature.
const ED25519_ON_DEVICE: &str = "sk-ssh-ed25519@openssh.com";
/// ECDSA over NIST P-256 with SHA-256 (RFC 5656), which the Secure Enclave and older tokens have.
const P256: &str = "ecdsa-sha2-nistp256";
const P256_ON_DEVICE: &str = "sk-ecdsa-sha2-nistp256@openssh.com";
const KINDS: [&str; 4] = [ED25519, ED25519_ON_DEVICE, P256, P256_ON_DEVICE];
/// The name of the curve inside a P-256 key.
const P256_CURVE: &[u8] = b"nistp256";
/// The user presence flag in a security key's signature.
const USER_PRESENT: u8 = 1;

/// Why a public key is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum KeyError {
    /// Not a single line in `.pub` format.
    #[error("not an OpenSSH public key (one line: ssh-ed25519, base64, and perhaps a comment)")]
    Line,
    /// A private key was given instead of a public one.
    #[error("a private key; give its .pub file instead")]
    Private,
    /// Another kind of key.
    #[error(
        "a key of kind {0:?}; only Ed25519 and ECDSA P-256 keys sign (ssh-keygen -t ed25519 makes one)"
    )]
    Kind(String),
    /// A security key registered for something other than SSH.
    #[error("a security key for {0:?}, not for SSH")]
    Application(String),
    /// A certificate.
    #[error("a certificate ({0:?}); give the plain public key")]
    Certificate(String),
    /// The base64 is not canonical, or does not decode to a key.
    #[error("the base64 of the key does not hold a key of the kind that the line names")]
    Encoding,
    /// Not a point of the curve.
    #[error("the key is not a point of the curve")]
    Point,
    /// A non-canonical encoding (RFC 8032, section 5.1.3 requires the reduced one).
    #[error("the key is not canonically encoded")]
    NotCanonical,
    /// A point of small order, under which anybody can sign.
    #[error("the key is weak: anybody can make signatures that it accepts")]
    Weak,
    /// A point with a component of small order: one secret would have several public keys.
    #[error("the key is of mixed order: its owner could have a second key for the same secret")]
    MixedOrder,
}

impl From<FramingError> for KeyError {
    fn from(_: FramingError) -> Self {
        Self::Encoding
    }
}

#[derive(Clone, PartialEq, Eq)]
enum Point {
    Ed25519(VerifyingKey),
    /// A valid point, uncompressed (SEC 1, section 2.3.3).
    P256([u8; 65]),
}

/// A public key that may be enrolled.
#[derive(Clone, PartialEq, Eq)]
pub struct PublicKey {
    point: Point,
    /// A security key's FIDO application, such as `ssh:`; `None` for other keys.
    application: Option<String>,
}

/// What a security key signs besides the message (OpenSSH, PROTOCOL.u2f).
#[derive(Clone, Copy, Debug)]
pub(crate) struct AuthenticatorData {
    pub(crate) flags: u8,
    pub(crate) counter: u32,
}

impl PublicKey {
    /// Checks the 32 bytes of an Ed25519 key (RFC 8032, section 5.1.5).
    ///
    /// # Errors
    /// [`KeyError`] for a weak, mixed-order or non-canonical key, or no key at all.
    pub fn from_bytes(bytes: &[u8; 32]) -> Result<Self, KeyError> {
        let key = VerifyingKey::from_bytes(bytes).map_err(|_| KeyError::Point)?;
        if key.to_edwards().compress().as_bytes() != bytes {
            return Err(KeyError::NotCanonical);
        }
        if key.is_weak() {
            return Err(KeyError::Weak);
        }
        if !key.to_edwards().is_torsion_free() {
            return Err(KeyError::MixedOrder);
        }
        Ok(Self { point: Point::Ed25519(key), application: None })
    }

    /// OpenSSH writes only uncompressed points, so each key has one encoding and one fingerprint.
    fn from_p256_point(bytes: &[u8]) -> Result<Self, KeyError> {
        let point: [u8; 65] = bytes.try_into().map_err(|_| KeyError::Encoding)?;
        p256::ecdsa::VerifyingKey::from_sec1_bytes(&point).map_err(|_| KeyError::Point)?;
        Ok(Self { point: Point::P256(point), application: None })
    }

    /// Parses the line of a `.pub` file. Ignores a comment, and rejects options before the key.
    ///
    /// # Errors
    /// [`KeyError`], which names the key type if it is unsupported.
    pub fn from_openssh(line: &str) -> Result<Self, KeyError> {
        Self::from_openssh_with_comment(line).map(|(key, _)| key)
    }

    /// As [`PublicKey::from_openssh`], with the comment (untrusted text; empty if there is none).
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn from_openssh_with_comment(line: &str) -> Result<(Self, &str), KeyError> {
        let line = line.trim_end_matches(['\n', '\r']);
        if line.starts_with("-----BEGIN") {
            return Err(KeyError::Private);
        }
        if line.contains(['\n', '\r']) {
            return Err(KeyError::Line);
        }
        let (kind, rest) = line.split_once(' ').ok_or(KeyError::Line)?;
        if !KINDS.contains(&kind) {
            return Err(unsupported_kind_error(kind));
        }
        let (encoded, comment) = rest.split_once(' ').unwrap_or((rest, ""));
        let blob = STANDARD.decode(encoded).map_err(|_| KeyError::Encoding)?;
        let key = Self::from_blob(&blob)?;
        if key.kind() == kind { Ok((key, comment.trim())) } else { Err(KeyError::Encoding) }
    }

    /// Reads a key in the SSH wire form.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn from_blob(blob: &[u8]) -> Result<Self, KeyError> {
        let mut wire = WireReader::new(blob);
        let kind = String::from_utf8_lossy(wire.string()?);
        let mut key = match &*kind {
            ED25519 | ED25519_ON_DEVICE => {
                Self::from_bytes(wire.string()?.try_into().map_err(|_| KeyError::Encoding)?)?
            }
            P256 | P256_ON_DEVICE => {
                if wire.string()? != P256_CURVE {
                    return Err(KeyError::Encoding);
                }
                Self::from_p256_point(wire.string()?)?
            }
            other => {
                let named = unsupported_kind_error(other);
                return Err(if named == KeyError::Line { KeyError::Encoding } else { named });
            }
        };
        if kind.starts_with("sk-") {
            key.application = Some(parse_application(wire.string()?)?);
        }
        wire.end()?;
        Ok(key)
    }

    /// Whether this is a security key, which needs a touch.
    pub fn is_security_key(&self) -> bool {
        self.application.is_some()
    }

    /// Whether this is an Ed25519 key, on a security key or not.
    pub fn is_ed25519(&self) -> bool {
        matches!(self.point, Point::Ed25519(_))
    }

    /// Whether this is a plain Ed25519 key. Only those sign envelopes; the others make SSH signatures.
    pub fn signs_envelopes(&self) -> bool {
        self.kind() == ED25519
    }

    /// Name of its algorithm in the SSH formats.
    pub(crate) fn kind(&self) -> &'static str {
        match (&self.point, self.is_security_key()) {
            (Point::Ed25519(_), false) => ED25519,
            (Point::Ed25519(_), true) => ED25519_ON_DEVICE,
            (Point::P256(_), false) => P256,
            (Point::P256(_), true) => P256_ON_DEVICE,
        }
    }

    /// The key in the SSH wire form.
    pub fn to_blob(&self) -> Vec<u8> {
        let mut blob = Vec::new();
        push_string(&mut blob, self.kind().as_bytes());
        if matches!(self.point, Point::P256(_)) {
            push_string(&mut blob, P256_CURVE);
        }
        push_string(&mut blob, self.as_bytes());
        if let Some(application) = &self.application {
            push_string(&mut blob, application.as_bytes());
        }
        blob
    }

    /// The point: 32 bytes for Ed25519, and 65 for P-256.
    pub fn as_bytes(&self) -> &[u8] {
        match &self.point {
            Point::Ed25519(key) => key.as_bytes(),
            Point::P256(point) => point,
        }
    }

    /// The line of a `.pub` file, without a comment and without a line feed.
    pub fn to_openssh(&self) -> String {
        format!("{} {}", self.kind(), STANDARD.encode(self.to_blob()))
    }

    /// The key's fingerprint.
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::from_blob(&self.to_blob())
    }

    /// Whether this plain Ed25519 key signed `message`. Always false for other keys.
    pub fn verify(&self, message: &[u8], signature: &[u8; 64]) -> bool {
        self.signs_envelopes() && self.verify_raw(message, signature)
    }

    /// Whether this key made an SSH signature of `message`. A security key must have been touched,
    /// although OpenSSH itself also accepts signatures without a touch.
    pub(crate) fn verify_ssh(
        &self,
        message: &[u8],
        signature: &[u8; 64],
        touch: Option<AuthenticatorData>,
    ) -> bool {
        let Some(application) = &self.application else {
            return self.verify_raw(message, signature);
        };
        let Some(AuthenticatorData { flags, counter }) = touch else { return false };
        let mut signed = Sha256::digest(application.as_bytes()).to_vec();
        signed.push(flags);
        signed.extend_from_slice(&counter.to_be_bytes());
        signed.extend_from_slice(&Sha256::digest(message));
        flags & USER_PRESENT != 0 && self.verify_raw(&signed, signature)
    }

    /// The 64 bytes of a signature of this key's kind, from their form inside an SSH signature.
    pub(crate) fn decode_signature(&self, encoded: &[u8]) -> Result<[u8; 64], FramingError> {
        let bytes = match self.point {
            Point::Ed25519(_) => encoded.to_vec(),
            Point::P256(_) => {
                let (r, s) = read_string_pair(encoded)?;
                [decode_scalar(r)?, decode_scalar(s)?].concat()
            }
        };
        bytes.try_into().map_err(|_| FramingError)
    }

    fn verify_raw(&self, message: &[u8], signature: &[u8; 64]) -> bool {
        match &self.point {
            // The strict form also rejects a small-order `R` and an unreduced `S`.
            Point::Ed25519(key) => {
                key.verify_strict(message, &Signature::from_bytes(signature)).is_ok()
            }
            // Anybody can turn an ECDSA signature into a second valid one. That gains nothing,
            // because an approval is known by the id inside its statement.
            Point::P256(point) => p256::ecdsa::VerifyingKey::from_sec1_bytes(point)
                .and_then(|key| {
                    key.verify(message, &p256::ecdsa::Signature::from_slice(signature)?)
                })
                .is_ok(),
        }
    }
}

/// A positive `mpint` (RFC 4251, section 5) as 32 bytes.
fn decode_scalar(mpint: &[u8]) -> Result<[u8; 32], FramingError> {
    let digits = match mpint {
        // A leading zero is there only to keep the number from being negative.
        [0, digits @ ..] if digits.first() >= Some(&0x80) => digits,
        [1..0x80, ..] => mpint,
        _ => return Err(FramingError),
    };
    let mut scalar = [0; 32];
    let padding = scalar.len().checked_sub(digits.len()).ok_or(FramingError)?;
    scalar.split_at_mut(padding).1.copy_from_slice(digits);
    Ok(scalar)
}

/// Parses a FIDO application: `ssh:`, optionally followed by a name that the owner chose.
fn parse_application(bytes: &[u8]) -> Result<String, KeyError> {
    let text = String::from_utf8_lossy(bytes);
    let plain = text.len() <= 255 && text.bytes().all(|c| c.is_ascii_graphic());
    match plain && text.starts_with("ssh:") {
        true => Ok(text.into_owned()),
        false => Err(KeyError::Application(text.into_owned())),
    }
}

/// The error for a key with this unsupported algorithm name.
pub(crate) fn unsupported_kind_error(kind: &str) -> KeyError {
    let plain =
        !kind.is_empty() && kind.bytes().all(|c| c.is_ascii_alphanumeric() || b"-@._".contains(&c));
    if !plain {
        KeyError::Line
    } else if kind.contains("-cert-v") {
        KeyError::Certificate(kind.to_owned())
    } else if ["ssh-", "sk-", "ecdsa-", "rsa-", "x509"].iter().any(|known| kind.starts_with(known))
    {
        KeyError::Kind(kind.to_owned())
    } else {
        KeyError::Line
    }
}

impl Hash for PublicKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.to_blob().hash(state);
    }
}

impl PartialOrd for PublicKey {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for PublicKey {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.as_bytes(), &self.application).cmp(&(other.as_bytes(), &other.application))
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PublicKey({})", self.fingerprint())
    }
}
