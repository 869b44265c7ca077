//! The structure of trust.json before validation.
#![expect(missing_docs, reason = "the specification describes the members of trust.json")]

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::document::canonical::CanonicalError;
use crate::document::class::Class;
use crate::document::ids::Label;
use crate::document::statement::ApprovalId;
use crate::instant::Instant;

use super::{EmergencyRule, Fingerprint, RootError};

const API_VERSION: &str = "countersign/v1";
const KIND: &str = "TrustRoot";

/// The whole file. Fields are in alphabetical order, as they are written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RawRoot {
    pub api_version: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub emergencies: Vec<EmergencyRule>,
    pub expires_at: Instant,
    pub kind: String,
    pub limits: RawLimits,
    pub principals: Vec<RawPrincipal>,
    pub quorum: Vec<RawQuorumEntry>,
    pub revoked: RawRevocations,
    pub version: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RawLimits {
    pub approval_max_hours: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RawPrincipal {
    pub id: Label,
    pub keys: Vec<String>,
    pub machine: bool,
    /// Empty for a person.
    pub owner: String,
    pub roles: Vec<Label>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RawQuorumEntry {
    pub class: Class,
    pub environment: Label,
    pub requester_may_approve: bool,
    pub require: Vec<RawRoleRequirement>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RawRoleRequirement {
    pub count: u32,
    pub role: Label,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RawRevocations {
    pub approvals: Vec<ApprovalId>,
    pub keys: Vec<Fingerprint>,
}

impl RawRoot {
    /// An empty trust root document.
    pub fn new(version: u64, expires_at: Instant, approval_max_hours: u32) -> Self {
        Self {
            api_version: API_VERSION.to_owned(),
            emergencies: Vec::new(),
            expires_at,
            kind: KIND.to_owned(),
            limits: RawLimits { approval_max_hours },
            principals: Vec::new(),
            quorum: Vec::new(),
            revoked: RawRevocations { approvals: Vec::new(), keys: Vec::new() },
            version,
        }
    }

    /// Serializes to the normalized form.
    pub(super) fn to_bytes(&self) -> Result<Vec<u8>, RootError> {
        // Through a `Value`, whose maps are sorted whatever the order of the fields above.
        let shape = |error| RootError::Read(CanonicalError::Shape(error));
        let value = serde_json::to_value(self).map_err(shape)?;
        let mut bytes = serde_json::to_vec_pretty(&value).map_err(shape)?;
        bytes.push(b'\n');
        Ok(bytes)
    }
}

/// Deserializes the document without validating its rules.
pub(super) fn read(value: Value) -> Result<RawRoot, RootError> {
    // Check these first, for a clear error on a different kind of document.
    for (member, wanted) in [("apiVersion", API_VERSION), ("kind", KIND)] {
        let found = value.get(member).and_then(Value::as_str).unwrap_or_default();
        if found != wanted {
            return Err(RootError::Document { member, found: found.to_owned(), wanted });
        }
    }
    serde_json::from_value(value).map_err(|error| RootError::Read(CanonicalError::Shape(error)))
}
