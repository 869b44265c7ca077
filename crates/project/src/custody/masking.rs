//! The masking key. Plans contain keyed digests instead of secret values, so key holders can
//! compare values but no one else can guess them.

use std::fmt;

use countersign_core::document::ids::{Label, Pointer, ResourceId};
use hkdf::Hkdf;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use thiserror::Error;
use zeroize::Zeroizing;

use super::key_file::{self, KeyFileError};
use crate::files::{FileError, Folder, Mode};

/// Name of the file in the state folder.
pub const FILE: &str = "masking";

/// An error loading, creating or using the masking key.
#[derive(Debug, Error)]
pub enum MaskingError {
    /// The file cannot be used.
    #[error("the masking key cannot be used")]
    File(#[source] FileError),
    /// The key's path is inside a Git work tree.
    #[error("the masking key cannot be created")]
    Location(#[source] KeyFileError),
    /// Not 64 hexadecimal digits.
    #[error("the masking key is not 64 lower-case hexadecimal digits")]
    Form,
    /// Key derivation failed. No input can cause this.
    #[error("cannot derive a key from the masking key")]
    Derive,
}

/// 32 random bytes.
pub struct MaskingKey(Zeroizing<[u8; 32]>);

impl MaskingKey {
    /// Parses 64 lower-case hexadecimal digits with an optional trailing newline.
    ///
    /// # Errors
    /// [`MaskingError::Form`].
    pub fn parse(text: &str) -> Result<Self, MaskingError> {
        let digits = text.strip_suffix('\n').unwrap_or(text);
        let mut key = Zeroizing::new([0; 32]);
        let (pairs, rest) = digits.as_bytes().as_chunks::<2>();
        if pairs.len() != key.len() || !rest.is_empty() {
            return Err(MaskingError::Form);
        }
        for (out, [high, low]) in key.iter_mut().zip(pairs) {
            *out = nibble(*high)? << 4 | nibble(*low)?;
        }
        Ok(Self(key))
    }

    /// A key for masks that are never stored.
    pub fn temporary(random: &[u8; 32]) -> Self {
        Self(Zeroizing::new(*random))
    }

    /// Reads the key of a state folder; refuses a file that others may read.
    ///
    /// # Errors
    /// [`MaskingError`].
    pub fn read(folder: &Folder) -> Result<Self, MaskingError> {
        let bytes = folder.read_private(FILE, 128).map_err(MaskingError::File)?;
        Self::parse(std::str::from_utf8(&bytes).map_err(|_| MaskingError::Form)?)
    }

    /// Writes these random bytes to the state folder as a new owner-only key file.
    ///
    /// # Errors
    /// [`MaskingError`], including if a key already exists.
    pub fn create(folder: &Folder, random: &[u8; 32]) -> Result<Self, MaskingError> {
        key_file::ensure_outside_work_tree(&folder.path().join(FILE))
            .map_err(MaskingError::Location)?;
        let mut text = Zeroizing::new(String::with_capacity(65));
        for byte in random {
            text.push(digit(byte >> 4));
            text.push(digit(byte & 15));
        }
        text.push('\n');
        folder.create(FILE, text.as_bytes(), Mode::Private).map_err(MaskingError::File)?;
        Ok(Self(Zeroizing::new(*random)))
    }

    /// An id that reveals nothing about the key: 16 hexadecimal digits.
    ///
    /// # Errors
    /// [`MaskingError::Derive`].
    pub fn id(&self) -> Result<String, MaskingError> {
        let mut id = [0; 8];
        self.expand(&["countersign masking key id"], &mut id)?;
        Ok(id.iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// Derives a per-plan key, so that a value masks differently in each project, environment and
    /// plan.
    ///
    /// # Errors
    /// [`MaskingError::Derive`].
    pub fn for_plan(
        &self,
        project: &Label,
        environment: &Label,
        plan: &Label,
    ) -> Result<PlanMask, MaskingError> {
        let mut key = Zeroizing::new([0; 32]);
        let parts = ["countersign masking", project.as_str(), environment.as_str(), plan.as_str()];
        self.expand(&parts, key.as_mut_slice())?;
        Ok(PlanMask(key))
    }

    fn expand(&self, parts: &[&str], out: &mut [u8]) -> Result<(), MaskingError> {
        let info: Vec<u8> =
            parts.iter().flat_map(|part| length_prefixed(part.as_bytes())).collect();
        let derived = Hkdf::<Sha256>::new(None, self.0.as_slice()).expand(&info, out);
        derived.map_err(|_| MaskingError::Derive)
    }
}

/// The masking key of one plan.
pub struct PlanMask(Zeroizing<[u8; 32]>);

impl PlanMask {
    /// Masks the canonical bytes of a value at a resource's pointer. Returns `hmac-sha256:` and 64
    /// hexadecimal digits.
    ///
    /// # Errors
    /// [`MaskingError::Derive`].
    pub fn mask(
        &self,
        resource: &ResourceId,
        pointer: &Pointer,
        canonical: &[u8],
    ) -> Result<String, MaskingError> {
        let mut mac =
            Hmac::<Sha256>::new_from_slice(self.0.as_slice()).map_err(|_| MaskingError::Derive)?;
        for part in [resource.to_string().as_bytes(), pointer.as_str().as_bytes(), canonical] {
            mac.update(&length_prefixed(part));
        }
        let digits = mac.finalize().into_bytes().iter().map(|byte| format!("{byte:02x}")).collect();
        let digits: String = digits;
        Ok(format!("hmac-sha256:{digits}"))
    }
}

/// Prefixes a part with its length, so that concatenation is unambiguous.
fn length_prefixed(part: &[u8]) -> Vec<u8> {
    let length = u64::try_from(part.len()).unwrap_or(u64::MAX);
    let mut out = length.to_be_bytes().to_vec();
    out.extend_from_slice(part);
    out
}

fn nibble(digit: u8) -> Result<u8, MaskingError> {
    match digit {
        b'0'..=b'9' => Ok(digit - b'0'),
        b'a'..=b'f' => Ok(digit - b'a' + 10),
        _ => Err(MaskingError::Form),
    }
}

fn digit(nibble: u8) -> char {
    char::from_digit(u32::from(nibble), 16).unwrap_or_default()
}

impl fmt::Debug for MaskingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MaskingKey(not shown)")
    }
}

impl fmt::Debug for PlanMask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PlanMask(not shown)")
    }
}
