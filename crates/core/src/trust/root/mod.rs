//! The trust root: who may plan, approve and apply. A [`TrustRoot`] is always valid: each of its
//! environments has a quorum, higher classes never need fewer approvals, and no key has two owners.
//!
//! The file is JSON. Regardless of its formatting, the digest is computed over the form that this
//! module writes: sorted members and lists, two-space indent and a final line feed.

mod error;
mod rules;
pub mod raw;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::document::canonical;
use crate::document::class::Class;
use crate::document::ids::{Digest, Label};
use crate::document::statement::ApprovalId;
use crate::instant::Instant;

use self::raw::RawRoot;
use super::fingerprint::Fingerprint;
use super::key::PublicKey;
use super::principal::Principal;
use super::quorum::RoleRequirement;

pub use error::RootError;

/// Maximum size of trust.json: 4 MiB.
pub const MAX_BYTES: usize = 4 << 20;

/// One entry of the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
struct QuorumEntry {
    require: BTreeMap<Label, u32>,
    requester_may_approve: bool,
}

/// What an approved plan needs, before policies raise it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement {
    /// The lowest class that the matching entry covers.
    pub from_class: Class,
    /// The number of approvers per role, sorted by role.
    pub demands: Vec<RoleRequirement>,
    /// Whether the requester and the owner of the planner count.
    pub requester_may_approve: bool,
}

/// Who may approve a plan alone in an environment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EmergencyRule {
    /// The environment.
    pub environment: Label,
    /// Within how many hours the usual quorum must sign afterwards.
    pub review_hours: u16,
    /// The role that the person needs.
    pub role: Label,
}

/// A validated trust root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrustRoot {
    version: u64,
    expires_at: Instant,
    principals: BTreeMap<Label, Principal>,
    quorum: BTreeMap<Label, BTreeMap<Class, QuorumEntry>>,
    emergencies: BTreeMap<Label, EmergencyRule>,
    approval_max_hours: u32,
    revoked_approvals: BTreeSet<ApprovalId>,
    revoked_keys: BTreeSet<Fingerprint>,
    bytes: Vec<u8>,
}

impl TrustRoot {
    /// Parses and validates trust.json. The caller must check for expiry and rollback, which need
    /// the current time and the highest version used so far.
    ///
    /// # Errors
    /// [`RootError`], with one variant per rule.
    pub fn parse(bytes: &[u8]) -> Result<Self, RootError> {
        if bytes.len() > MAX_BYTES {
            return Err(RootError::TooLarge);
        }
        let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
        let mut value = canonical::parse_strict(text).map_err(RootError::Read)?;
        if let Some(members) = value.as_object_mut() {
            // An empty list is not written, so that earlier releases can read the file.
            members.retain(|name, list| name != "emergencies" || *list != Value::Array(Vec::new()));
        }
        let root = rules::validate(raw::read(value.clone())?)?;
        // Round-trip to catch lenient parsing: a list in place of an object, or a duplicate entry.
        let written = canonical::parse_strict(&root.bytes).map_err(RootError::Read)?;
        if sort_arrays(value) == sort_arrays(written) { Ok(root) } else { Err(RootError::Shape) }
    }

    /// Validates a document as [`TrustRoot::parse`] validates a file.
    ///
    /// # Errors
    /// [`RootError`].
    pub fn from_raw(raw: RawRoot) -> Result<Self, RootError> {
        rules::validate(raw)
    }

    /// The document, with all its lists sorted.
    pub fn to_raw(&self) -> RawRoot {
        rules::to_raw(self)
    }

    /// The normalized bytes of trust.json.
    pub fn to_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// SHA-256 of [`TrustRoot::to_bytes`].
    pub fn digest(&self) -> Digest {
        Digest::of(&self.bytes)
    }

    /// Its version, from 1.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// When it expires.
    pub fn expires_at(&self) -> Instant {
        self.expires_at
    }

    /// Whether it has expired at `now`.
    pub fn is_expired(&self, now: Instant) -> bool {
        now >= self.expires_at
    }

    /// The longest that an approval may be valid, in hours; at least 1.
    pub fn approval_max_hours(&self) -> u32 {
        self.approval_max_hours
    }

    /// Every principal, sorted by name.
    pub fn principals(&self) -> impl Iterator<Item = &Principal> {
        self.principals.values()
    }

    /// The machines, sorted by name.
    pub fn machines(&self) -> impl Iterator<Item = &Principal> {
        self.principals.values().filter(|principal| principal.is_machine())
    }

    /// The principal of this name.
    pub fn principal(&self, id: &Label) -> Option<&Principal> {
        self.principals.get(id)
    }

    /// The owner of a key, or `None` if the key is unknown or revoked.
    pub fn principal_of(&self, key: &PublicKey) -> Option<&Principal> {
        self.holder_of(key).filter(|_| !self.is_revoked_key(key))
    }

    /// The owner of a key, even if the key is revoked.
    pub fn holder_of(&self, key: &PublicKey) -> Option<&Principal> {
        self.principals.values().find(|principal| principal.keys.contains(key))
    }

    /// The keys with which a principal may sign: those that are not revoked.
    pub fn keys_of(&self, id: &Label) -> Vec<&PublicKey> {
        let keys = self.principals.get(id).into_iter().flat_map(Principal::keys);
        keys.filter(|key| !self.is_revoked_key(key)).collect()
    }

    /// The same for all machines that have a role.
    pub fn keys_of_role(&self, role: &str) -> Vec<&PublicKey> {
        let has_role = |machine: &&Principal| machine.roles().any(|own| own.as_str() == role);
        self.machines().filter(has_role).flat_map(|machine| self.keys_of(machine.id())).collect()
    }

    /// All keys, including revoked ones so that errors can name them. After verifying with these,
    /// check for revocation, for example with [`TrustRoot::principal_of`].
    pub fn all_keys(&self) -> Vec<&PublicKey> {
        self.principals.values().flat_map(Principal::keys).collect()
    }

    /// Whether an approval was revoked.
    pub fn is_revoked_approval(&self, id: &ApprovalId) -> bool {
        self.revoked_approvals.contains(id)
    }

    /// Whether a key was revoked.
    pub fn is_revoked_key(&self, key: &PublicKey) -> bool {
        self.revoked_keys.contains(&key.fingerprint())
    }

    /// Revoked approvals, sorted.
    pub fn revoked_approvals(&self) -> impl Iterator<Item = &ApprovalId> {
        self.revoked_approvals.iter()
    }

    /// The environments that have a quorum, sorted.
    pub fn environments(&self) -> impl Iterator<Item = &Label> {
        self.quorum.keys()
    }

    /// The requirement for a plan in `environment`: the entry with the highest class not above
    /// `worst`. `None` for an unknown environment, whose plans must be refused.
    pub fn requirement(&self, environment: &Label, worst: Class) -> Option<Requirement> {
        let (class, entry) = self.quorum.get(environment)?.range(..=worst).next_back()?;
        Some(Requirement {
            from_class: *class,
            demands: entry
                .require
                .iter()
                .map(|(role, count)| RoleRequirement { role: role.clone(), count: *count })
                .collect(),
            requester_may_approve: entry.requester_may_approve,
        })
    }

    /// Who may approve alone in an environment; `None` if it allows no emergencies.
    pub fn emergency_rule(&self, environment: &Label) -> Option<&EmergencyRule> {
        self.emergencies.get(environment)
    }

    /// People, not machines, who have `role` and a key that is not revoked; sorted.
    pub fn people_with_role(&self, role: &Label) -> impl Iterator<Item = &Principal> {
        let people = self.principals().filter(|principal| !principal.is_machine());
        people.filter(move |person| person.has_role(role) && !self.keys_of(person.id()).is_empty())
    }
}

/// Recursively sorts all arrays.
fn sort_arrays(value: Value) -> Value {
    match value {
        Value::Array(items) => {
            let mut items: Vec<Value> = items.into_iter().map(sort_arrays).collect();
            items.sort_by_cached_key(Value::to_string);
            Value::Array(items)
        }
        Value::Object(members) => {
            members.into_iter().map(|(name, value)| (name, sort_arrays(value))).collect()
        }
        plain @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => plain,
    }
}
