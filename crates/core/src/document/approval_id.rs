//! The id that tells one approval from another, and under which the ledger spends it.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::ids::Digest;

/// 128 random bits, as 32 lower-case hexadecimal digits.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(try_from = "String", into = "String")]
#[cfg_attr(feature = "schema", schemars(extend("pattern" = "^[0-9a-f]{32}$")))]
pub struct ApprovalId(String);

/// A malformed approval id.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0:?} is not an id (32 lower-case hexadecimal digits)")]
pub struct ApprovalIdError(String);

impl ApprovalId {
    /// The id made of these random bits.
    pub fn from_random(bits: [u8; 16]) -> Self {
        Self(bits.iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// The id under which an approval of a `change.json` is spent for one of its plans. So the ledger
    /// lets the approval count once for each plan.
    #[must_use]
    pub fn for_plan(&self, plan: Digest) -> Self {
        let digest = Digest::of(format!("approval of a change\0{self}\0{plan}").as_bytes());
        Self::from_random(digest.as_bytes().first_chunk().copied().unwrap_or_default())
    }

    /// The 32 digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::str::FromStr for ApprovalId {
    type Err = ApprovalIdError;
    fn from_str(text: &str) -> Result<Self, ApprovalIdError> {
        let good = text.len() == 32 && text.bytes().all(|c| matches!(c, b'0'..=b'9' | b'a'..=b'f'));
        if good { Ok(Self(text.to_owned())) } else { Err(ApprovalIdError(text.to_owned())) }
    }
}

impl TryFrom<String> for ApprovalId {
    type Error = ApprovalIdError;
    fn try_from(text: String) -> Result<Self, ApprovalIdError> {
        text.parse()
    }
}

impl From<ApprovalId> for String {
    fn from(id: ApprovalId) -> Self {
        id.0
    }
}

impl std::fmt::Display for ApprovalId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::fmt::Debug for ApprovalId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}
