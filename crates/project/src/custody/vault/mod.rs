//! Reads secret values and restricts where they are written. Values never appear in `Debug` output
//! or errors, and are wiped on drop.
//!
//! An entry in the trusted configuration gives a secret's source and the targets and fields that
//! may receive it. These restrictions are checked before any source is read.

mod substitute;
mod command;
mod plan_masker;
mod recorded;
mod redact;
mod reference;
mod source;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Mutex, PoisonError};

use countersign_core::document::ids::{Label, Pointer, ResourceId};
use thiserror::Error;
use zeroize::Zeroizing;

use super::env_key::RedactedFileError;
use super::masking::{MaskingError, PlanMask};
use crate::config::{Secret, join_names};
use crate::secrets::{Genre, text};

pub use command::CommandError;
pub use plan_masker::PlanMasker;
pub use recorded::Recorded;
pub(super) use redact::encodings;
pub use redact::{HIDDEN, WITHHELD};
pub use reference::{
    Reference, module_id, parameter_pointer, references, touches_a_secret, variable_pointer,
};
pub use source::{MAX_SECRET_BYTES, SECRET_COMMAND_TIMEOUT, SecretSourceContext, read_source};
pub use substitute::SubstitutedBody;

/// An error using a secret. Includes the entry's name and kind of source, but never a value, file
/// path or command argument.
#[derive(Debug, Error)]
pub enum VaultError {
    /// No such entry.
    #[error("secret {name} is not defined in countersign.toml; it has {known}")]
    Unknown {
        /// The referenced name.
        name: Label,
        /// The configured names.
        known: String,
    },
    /// The secret is not allowed for this target.
    #[error("secret {name} may not go to target {target}; its `targets` are {targets}")]
    Target {
        /// The entry.
        name: Label,
        /// The target of the proposal.
        target: Label,
        /// The allowed targets.
        targets: String,
    },
    /// The secret is not allowed in this field.
    #[error("secret {name} may not go to {place}; its `pointers` are {places}")]
    Destination {
        /// The entry.
        name: Label,
        /// `Kind/namespace/name#/pointer`.
        place: String,
        /// The allowed destinations.
        places: String,
    },
    /// The variable is not set.
    #[error("secret {name}: environment variable {variable} is not set")]
    Unset {
        /// The entry.
        name: Label,
        /// The variable.
        variable: String,
    },
    /// The file cannot be used.
    #[error("secret {name}: its file cannot be used")]
    File {
        /// The entry.
        name: Label,
        /// The underlying error, without the path.
        source: RedactedFileError,
    },
    /// The command gave no value.
    #[error("secret {name}: its command {program} gave no value")]
    Command {
        /// The entry.
        name: Label,
        /// The program, without its arguments.
        program: String,
        /// The underlying error.
        source: CommandError,
    },
    /// The source is empty, which is almost always a mistake.
    #[error("secret {name}: its {kind} is empty")]
    Empty {
        /// The entry.
        name: Label,
        /// `environment variable`, `file` or `command`.
        kind: &'static str,
    },
    /// The entry names no source, or was not among the references that the vault was opened for.
    #[error("secret {0} was not read")]
    Unread(Label),
    /// The field takes text only.
    #[error("secret {name} is not UTF-8, which {place} must be; put it beneath /data")]
    NotText {
        /// The entry.
        name: Label,
        /// `Kind/namespace/name#/pointer`.
        place: String,
    },
    /// A secret field contains something other than a reference.
    #[error(
        "{place} holds something other than a reference to a secret; only directories of manifests take sops ciphertext"
    )]
    Literal {
        /// `Kind/namespace/name#/pointer`.
        place: String,
    },
    /// A value must be masked, but there is no masking key.
    #[error(
        "{place} cannot be masked: there is no masking key; `countersign init` makes one, and a pipeline sets COUNTERSIGN_MASKING_KEY"
    )]
    NoKey {
        /// `Kind/namespace/name#/pointer`.
        place: String,
    },
    /// Masking failed. No input can cause this.
    #[error("a secret value cannot be masked")]
    Masking(#[source] MaskingError),
}

/// The secret values of one plan, and the key that masks them.
pub struct Vault {
    entries: BTreeMap<Label, Entry>,
    mask: Option<(String, PlanMask)>,
    seen: Mutex<BTreeSet<SecretBytes>>,
    recorded: Box<Recorded>,
}

/// A secret value and its allowed destinations.
struct Entry {
    value: Zeroizing<Vec<u8>>,
    destinations: BTreeSet<String>,
}

/// A secret value from any source, ordered by its bytes.
#[derive(PartialEq, Eq)]
struct SecretBytes(Zeroizing<Vec<u8>>);

impl Ord for SecretBytes {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.as_slice().cmp(other.0.as_slice())
    }
}

impl PartialOrd for SecretBytes {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Vault {
    /// A vault without values or a masking key, for plans that involve no secrets.
    pub fn empty() -> Self {
        Self {
            entries: BTreeMap::new(),
            mask: None,
            seen: Mutex::default(),
            recorded: Box::default(),
        }
    }

    /// A vault without values, for comparing masks. `mask` is as in [`Vault::open`].
    pub fn for_masking(mask: Option<(String, PlanMask)>) -> Self {
        Self { mask, ..Self::empty() }
    }

    /// Checks every reference's destination, then reads each referenced source once. `mask` is the
    /// id of the masking key and this plan's derived key; without it, Secrets cannot be masked.
    ///
    /// # Errors
    /// [`VaultError`]. If any destination is not allowed, no source is read.
    pub fn open(
        secrets: &BTreeMap<Label, Secret>,
        references: &[Reference],
        target: &Label,
        mask: Option<(String, PlanMask)>,
        context: SecretSourceContext<'_>,
    ) -> Result<Self, VaultError> {
        let mut wanted: BTreeMap<&Label, &Secret> = BTreeMap::new();
        for reference in references {
            let secret = secrets.get(&reference.name).ok_or_else(|| VaultError::Unknown {
                name: reference.name.clone(),
                known: join_names(secrets.keys()),
            })?;
            reference::check_target(&reference.name, secret, target)?;
            let (places, place) =
                (reference::allowed_destinations(secret), reference.destination());
            reference::check_destination(&reference.name, &places, &place)?;
            wanted.insert(&reference.name, secret);
        }
        let mut entries = BTreeMap::new();
        for (name, secret) in wanted {
            let value = read_source(name, secret, context)?;
            entries.insert(
                name.clone(),
                Entry { value, destinations: reference::allowed_destinations(secret) },
            );
        }
        Ok(Self { entries, mask, ..Self::empty() })
    }

    /// Masks values the way a stored plan did, so that a new observation can be compared with it.
    #[must_use]
    pub fn with_recorded(self, recorded: Recorded) -> Self {
        Self { recorded: Box::new(recorded), ..self }
    }

    /// What the stored plan shows and hides; nothing while a plan is being made.
    pub fn recorded(&self) -> &Recorded {
        &self.recorded
    }

    /// Calls `see` with every value that was read from a source or registered, and is text.
    pub fn for_each_value(&self, see: impl FnMut(&str)) {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let registered = seen.iter().filter_map(|one| str::from_utf8(&one.0).ok());
        self.declared_values().chain(registered).for_each(see);
    }

    /// The values that were read from the sources in `[secrets]`, and are text.
    pub fn declared_values(&self) -> impl Iterator<Item = &str> {
        self.entries.values().filter_map(|entry| str::from_utf8(&entry.value).ok())
    }

    /// Id of the masking key; empty if there is none.
    pub fn key_id(&self) -> &str {
        self.mask.as_ref().map_or("", |(id, _)| id)
    }

    /// The value of a secret, if it is allowed at this destination.
    ///
    /// # Errors
    /// [`VaultError::Unread`], [`VaultError::Destination`].
    pub fn value(
        &self,
        name: &Label,
        resource: &ResourceId,
        at: &Pointer,
    ) -> Result<&[u8], VaultError> {
        let entry = self.entries.get(name).ok_or_else(|| VaultError::Unread(name.clone()))?;
        reference::check_destination(
            name,
            &entry.destinations,
            &reference::destination(resource, at),
        )?;
        Ok(&entry.value)
    }

    /// Masks a value at a pointer: `hmac-sha256:` and 64 hexadecimal digits. `/stringData/x` is
    /// masked as `/data/x`, where the server stores it.
    ///
    /// # Errors
    /// [`VaultError::NoKey`], [`VaultError::Masking`].
    pub fn mask(
        &self,
        resource: &ResourceId,
        at: &Pointer,
        value: &[u8],
    ) -> Result<String, VaultError> {
        let (_, mask) = self
            .mask
            .as_ref()
            .ok_or_else(|| VaultError::NoKey { place: reference::destination(resource, at) })?;
        mask.mask(resource, &reference::normalize_pointer(at), value).map_err(VaultError::Masking)
    }

    /// Registers a value observed on the target, so that it is redacted too.
    pub fn register_value(&self, value: &[u8]) {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.insert(SecretBytes(Zeroizing::new(value.to_vec())));
    }

    /// Replaces fragments of known values in external text, such as a server's message, with
    /// [`HIDDEN`]. Matches plain, JSON-escaped and base64 forms, and whatever looks like a secret.
    ///
    /// A fragment is eight consecutive bytes of a value. Values under four bytes cannot be
    /// distinguished from other text, so if one is known, the whole text becomes [`WITHHELD`].
    pub fn redact(&self, text: &str) -> String {
        if self.recorded.shows(text) {
            return text.to_owned();
        }
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let entries = self.entries.values().map(|entry| entry.value.as_slice());
        let known = entries.chain(seen.iter().map(|known| known.0.as_slice()));
        redact::redact_values(text, known, text::find(text, Genre::Message, &BTreeSet::new()))
    }
}

impl fmt::Debug for Vault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Vault")
            .field("entries", &self.entries.keys())
            .field("key", &self.key_id())
            .finish_non_exhaustive()
    }
}
