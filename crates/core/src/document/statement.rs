//! Signed statements: in-toto Statement v1 with exactly one subject, and the approval's
//! predicate. Integers in predicates are strings, because some parsers read numbers as doubles.
//! Format: in-toto attestation framework, spec/v1/statement.md.

use serde::{Deserialize, Deserializer, Serialize};
use thiserror::Error;

pub use super::approval_id::{ApprovalId, ApprovalIdError};
use super::canonical::{self, CanonicalError};
use super::denial::Denial;
use super::ids::{Digest, Label};
use crate::instant::Instant;

/// `payloadType` of every envelope.
pub const PAYLOAD_TYPE: &str = "application/vnd.in-toto+json";
/// The `generator` recorded in statements.
pub const GENERATOR: &str = concat!("countersign ", env!("CARGO_PKG_VERSION"));
/// `_type` of every statement.
const STATEMENT_TYPE: &str = "https://in-toto.io/Statement/v1";
/// Name of the one subject.
const SUBJECT: &str = "plan.json";
/// The subject of a decision about all plans of a pull request.
const CHANGE_SUBJECT: &str = "change.json";

/// Why bytes are not the statement that was expected.
#[derive(Debug, Error)]
pub enum StatementError {
    /// Not canonical JSON, or an unknown, missing or malformed field.
    #[error("the statement cannot be read")]
    Read(#[source] CanonicalError),
    /// Unexpected `_type`.
    #[error("the statement's _type is {0:?}, not {STATEMENT_TYPE:?}")]
    Type(String),
    /// Unexpected `predicateType`.
    #[error("the statement's predicateType is {found:?}, not {wanted:?}")]
    PredicateType {
        /// The actual type.
        found: String,
        /// The expected type.
        wanted: &'static str,
    },
    /// Not exactly one subject `plan.json`.
    #[error("the statement must have exactly one subject, named {SUBJECT:?}")]
    Subject,
}

/// A claim about a plan.
pub trait Predicate: Serialize + serde::de::DeserializeOwned {
    /// Its `predicateType`, compared exactly.
    const TYPE: &'static str;
}

/// A statement about the plan with digest `plan`.
#[derive(Clone, Debug, PartialEq)]
pub struct Statement<P> {
    /// Digest of `plan.json`.
    pub plan: Digest,
    /// The claim about the plan.
    pub predicate: P,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    #[serde(rename = "_type")]
    kind: String,
    subject: Vec<Subject>,
    #[serde(rename = "predicateType")]
    predicate_type: String,
    predicate: serde_json::Value,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Subject {
    name: String,
    digest: Sha256,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Sha256 {
    sha256: Digest,
}

impl<P: Predicate> Statement<P> {
    /// The bytes that are signed: canonical, without a final line feed.
    ///
    /// # Errors
    /// [`StatementError::Read`] if the predicate has no canonical form.
    pub fn to_bytes(&self) -> Result<Vec<u8>, StatementError> {
        self.write(P::TYPE, SUBJECT)
    }

    fn write(&self, predicate_type: &str, name: &str) -> Result<Vec<u8>, StatementError> {
        let Self { plan, predicate } = self;
        let predicate = serde_json::to_value(predicate)
            .map_err(|error| StatementError::Read(CanonicalError::Shape(error)))?;
        let subject = Subject { name: name.to_owned(), digest: Sha256 { sha256: *plan } };
        let written = Written {
            kind: STATEMENT_TYPE.to_owned(),
            subject: vec![subject],
            predicate_type: predicate_type.to_owned(),
            predicate,
        };
        canonical::to_jcs(&written).map_err(StatementError::Read)
    }

    /// Parses the exact bytes whose signature was verified. Accepts only the canonical encoding
    /// that [`Statement::to_bytes`] produces.
    ///
    /// # Errors
    /// [`StatementError`], for anything but the one expected statement.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, StatementError> {
        Self::read(bytes, P::TYPE, &[SUBJECT])
    }

    fn read(bytes: &[u8], wanted: &'static str, names: &[&str]) -> Result<Self, StatementError> {
        let value = canonical::read_jcs(bytes).map_err(StatementError::Read)?;
        let shape = |error| StatementError::Read(CanonicalError::Shape(error));
        // Derived deserializers also accept an array for a struct, but a statement must be an
        // object.
        let objects = value.is_object() && value.get("predicate").is_some_and(|p| p.is_object());
        let written: Written = serde_json::from_value(value).map_err(shape)?;
        if written.kind != STATEMENT_TYPE {
            return Err(StatementError::Type(written.kind));
        }
        if written.predicate_type != wanted {
            let found = written.predicate_type;
            return Err(StatementError::PredicateType { found, wanted });
        }
        let [subject] = written.subject.as_slice() else {
            return Err(StatementError::Subject);
        };
        if !names.contains(&subject.name.as_str()) || !objects {
            return Err(StatementError::Subject);
        }
        let plan = subject.digest.sha256;
        let predicate = serde_json::from_value(written.predicate).map_err(shape)?;
        Ok(Self { plan, predicate })
    }
}

/// A person's decision on a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Decision {
    /// Approves the plan.
    Approve,
    /// Blocks the plan until the same principal withdraws the rejection.
    Reject,
}

/// One principal's decision about one plan under one policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Approval {
    /// Approval or rejection.
    pub decision: Decision,
    /// A random, single-use id.
    pub approval_id: ApprovalId,
    /// The signer, who must own the signing key.
    pub principal: Label,
    /// The signing time, as claimed by the signer.
    pub approved_at: Instant,
    /// No write begins after this.
    pub expires_at: Instant,
    /// Digest of the policies that the plan was evaluated against.
    pub policy_digest: Digest,
    /// Version of the trust root, as a decimal number.
    pub trust_version: String,
    /// The renderer that showed the plan to the approver. Informational.
    pub renderer: String,
    /// The approver's reason.
    pub reason: String,
    /// Statements by the same principal that this one withdraws despite their later timestamps,
    /// which came from a clock that was ahead. Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "some")]
    pub withdraws: Vec<ApprovalId>,
    /// The denials that the signer accepts for this plan. Omitted if empty. A program that does not
    /// know the member refuses the whole statement.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "some")]
    pub accepts: Vec<Denial>,
    /// The `id` of the only project in which it counts. Written only with `sign-project-id`, because
    /// earlier releases refuse the member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<Label>,
}

/// Rejects an empty list: the field must be omitted instead, so that each statement has one
/// encoding.
fn some<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    let items = Vec::deserialize(from)?;
    if items.is_empty() {
        return Err(serde::de::Error::custom("an empty list must be omitted"));
    }
    Ok(items)
}

impl Predicate for Approval {
    const TYPE: &'static str = "urn:countersign:approval:v1";
}

/// What a person signs an [`Approval`] for. Each purpose has its own `predicateType`, so a signature
/// for one never counts for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// One apply of the plan, together with the rest of the quorum.
    Apply,
    /// One apply of the plan, alone.
    Emergency,
    /// The review of a plan that was applied in an emergency. It allows no apply.
    Review,
    /// A standing approval, whose `standing.json` is the subject.
    Standing,
}

impl Purpose {
    const ALL: [Self; 4] = [Self::Apply, Self::Emergency, Self::Review, Self::Standing];

    fn predicate_type(self) -> &'static str {
        match self {
            Self::Apply => Approval::TYPE,
            Self::Emergency => "urn:countersign:emergency-approval:v1",
            Self::Review => "urn:countersign:emergency-review:v1",
            Self::Standing => "urn:countersign:standing-approval:v1",
        }
    }

    /// The names that the subject may have, the usual one first.
    fn subjects(self) -> &'static [&'static str] {
        match self {
            Self::Apply | Self::Emergency | Self::Review => &[SUBJECT, CHANGE_SUBJECT],
            Self::Standing => &["standing.json"],
        }
    }
}

impl Statement<Approval> {
    /// The bytes that are signed for a purpose.
    ///
    /// # Errors
    /// As [`Statement::to_bytes`].
    pub fn to_bytes_for(&self, purpose: Purpose) -> Result<Vec<u8>, StatementError> {
        let subject = purpose.subjects().first().unwrap_or(&SUBJECT);
        self.write(purpose.predicate_type(), subject)
    }

    /// The same, if the digest is that of a `change.json`.
    ///
    /// # Errors
    /// As [`Statement::to_bytes`].
    pub fn to_bytes_for_change(&self, purpose: Purpose) -> Result<Vec<u8>, StatementError> {
        self.write(purpose.predicate_type(), CHANGE_SUBJECT)
    }

    /// Parses verified bytes, and tells what they were signed for.
    ///
    /// # Errors
    /// As [`Statement::from_bytes`].
    pub fn from_bytes_with_purpose(bytes: &[u8]) -> Result<(Purpose, Self), StatementError> {
        let read_as = |purpose: Purpose| {
            Self::read(bytes, purpose.predicate_type(), purpose.subjects())
                .map(|statement| (purpose, statement))
        };
        let usual = read_as(Purpose::Apply);
        let Err(StatementError::PredicateType { found, .. }) = &usual else { return usual };
        let other = Purpose::ALL.into_iter().find(|purpose| purpose.predicate_type() == found);
        other.map_or(usual, read_as)
    }
}
