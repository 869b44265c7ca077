//! Standing approvals: terms that a quorum signs once, and that let values be replaced from then on.
//! They count only by their signatures, so adding them to the branch needs no further approval.

use std::collections::BTreeSet;
use std::fmt;

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::class::Class;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, ApprovalId, Decision, Purpose};
use countersign_core::error_chain;
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::{
    self, Editors, QuorumError, QuorumInputs, QuorumStatus, RoleRequirement,
};
use countersign_core::trust::root::TrustRoot;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::approval::{self, ApprovalError, ApprovalFile};
use crate::path_change::PathChange;
use crate::patterns::Patterns;
use crate::replaced_values::{self, Replacement};

/// The longest that a standing approval lasts after a signature, in days.
pub const MAX_DAYS: u32 = 366;

/// Why a standing approval is not in force.
#[derive(Debug, Error)]
pub enum StandingError {
    /// Not canonical JSON, or a missing or malformed member.
    #[error("standing.json cannot be read: {}", error_chain::to_line(.0))]
    Read(#[from] CanonicalError),
    /// It was copied from another project or directory.
    #[error("it is auto-approval rule {name} of project {project}")]
    Misplaced {
        /// The name in its terms.
        name: Label,
        /// The project in its terms.
        project: Label,
    },
    /// trust.json lists its id.
    #[error("it is revoked ({0})")]
    Revoked(ApprovalId),
    /// It has expired.
    #[error("it expired at {0}")]
    Expired(Instant),
    /// Without this signature, one person could name another as the requester and approve alone.
    #[error("{0} proposed it, and has no valid signature")]
    Requester(Label),
    /// The quorum cannot be counted.
    #[error("{0}")]
    Quorum(#[from] QuorumError),
    /// Signatures are missing.
    #[error("it needs more signatures: {0}")]
    BelowQuorum(String),
}

/// Why terms do not allow the change of a path.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NotAllowed {
    /// The terms have no pattern for it.
    #[error("its paths do not include {0}")]
    Path(String),
    /// It is added, deleted or binary, or its structure changes.
    #[error("{0} has more edits than values that are replaced")]
    Structure(String),
    /// The terms have no pattern for the key of a replaced value.
    #[error("its keys do not include {key:?}, whose value changes in line {line} of {path}")]
    Key {
        /// The file.
        path: String,
        /// The line, from 1.
        line: usize,
        /// The key.
        key: String,
    },
    /// A replaced word follows no key, as in a comment or a list.
    #[error("a word that is not the value of a key changes in line {line} of {path}")]
    NoKey {
        /// The file.
        path: String,
        /// The line, from 1.
        line: usize,
    },
    /// The terms allow only versions to change.
    #[error("more than a version changes in line {line} of {path}")]
    Value {
        /// The file.
        path: String,
        /// The line, from 1.
        line: usize,
    },
}

/// The edits of source text that terms allow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SourceTerms {
    /// The files, from the repository root.
    pub paths: Patterns,
    /// The keys whose values may be replaced.
    pub keys: Patterns,
    /// What those values look like.
    pub values: ValueForm,
}

/// What a replaced value and its successor must look like.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ValueForm {
    /// A tag or a digest, alone or at the end of an image whose name stays.
    Version,
    /// Any one word.
    Word,
}

impl SourceTerms {
    /// Whether the terms reach every file, or every key.
    pub fn is_wide(&self) -> bool {
        is_anything(&self.paths) || is_anything(&self.keys)
    }

    /// Checks that a change only replaces values as these terms allow.
    ///
    /// # Errors
    /// The first edit that is [`NotAllowed`].
    pub fn allow(&self, change: &PathChange) -> Result<(), NotAllowed> {
        let path = change.path.clone();
        if !self.paths.matches(&path, false) {
            return Err(NotAllowed::Path(path));
        }
        let Some(replacements) = replacements_of(change) else {
            return Err(NotAllowed::Structure(path));
        };
        for replacement in replacements {
            let Replacement { line, key, .. } = replacement;
            if !replacement.keeps_structure() {
                return Err(NotAllowed::Structure(path));
            }
            // A key is no path, so a slash in it must not begin another segment.
            if !self.keys.matches(&key.replace('/', "_"), false) {
                return Err(match key {
                    "" => NotAllowed::NoKey { path, line },
                    _ => NotAllowed::Key { path, line, key: key.to_owned() },
                });
            }
            if self.values == ValueForm::Version && !replacement.is_of_version() {
                return Err(NotAllowed::Value { path, line });
            }
        }
        Ok(())
    }
}

/// `any version under the keys image, in any file`
impl fmt::Display for SourceTerms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = match self.values {
            ValueForm::Version => "version",
            ValueForm::Word => "word",
        };
        let [keys, files] = [(&self.keys, "key"), (&self.paths, "file")].map(|(patterns, noun)| {
            if is_anything(patterns) {
                format!("any {noun}")
            } else {
                format!("the {noun}s {}", Vec::from(patterns.clone()).join(" "))
            }
        });
        write!(f, "any {value} under {keys}, in {files}")
    }
}

fn is_anything(patterns: &Patterns) -> bool {
    Vec::from(patterns.clone()).iter().any(|pattern| pattern.trim_matches(['*', '/']).is_empty())
}

/// The values that a change replaces; `None` if it does anything else.
pub fn replacements_of(change: &PathChange) -> Option<Vec<Replacement<'_>>> {
    let keeps_kind = change.before.as_ref()?.kind == change.after.as_ref()?.kind;
    let [before, after] = change.texts().filter(|_| keeps_kind)?;
    replaced_values::replacements(before, after)
}

/// The members of `standing.json` that the verifier reads. The others name objects and fields, and
/// only narrow what the gate lets pass.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TermsHeader {
    /// By this, trust.json revokes it.
    pub id: ApprovalId,
    /// The project's name.
    pub project: Label,
    /// The name of its directory.
    pub name: Label,
    /// The person who proposed it.
    pub requested_by: Label,
    /// Where it counts.
    pub environment: Label,
    /// Selects the quorum.
    pub class: Class,
    /// When it ends.
    pub expires_at: Instant,
    /// `None` for terms that name only objects. Only the gate can check those, with its renderers.
    pub sources: Option<SourceTerms>,
}

/// Terms with their valid signatures. They are in force only if [`SignedTerms::check`] says so.
#[derive(Debug)]
pub struct SignedTerms {
    /// What was signed.
    pub header: TermsHeader,
    /// The digest of `standing.json`.
    pub digest: Digest,
    /// The files that do not count, and why.
    pub ignored: Vec<(String, ApprovalError)>,
    signatures: Vec<Approval>,
}

impl SignedTerms {
    /// Reads the terms in the directory `name`, and verifies each signature. `time` is as in
    /// [`crate::document::Circumstances`].
    ///
    /// # Errors
    /// [`StandingError::Read`], [`StandingError::Misplaced`].
    pub fn open(
        name: &str,
        bytes: &[u8],
        files: &[ApprovalFile],
        project: &Label,
        root: &TrustRoot,
        time: Option<Instant>,
    ) -> Result<Self, StandingError> {
        let header: TermsHeader = canonical::read(bytes)?;
        if header.name.as_str() != name || header.project != *project {
            return Err(StandingError::Misplaced { name: header.name, project: header.project });
        }
        let mut terms =
            Self { header, digest: Digest::of(bytes), ignored: Vec::new(), signatures: Vec::new() };
        for file in files {
            match terms.verify(file, root, time) {
                Ok(approval) => terms.signatures.push(approval),
                Err(error) => terms.ignored.push((file.name.clone(), error)),
            }
        }
        Ok(terms)
    }

    fn verify(
        &self,
        file: &ApprovalFile,
        root: &TrustRoot,
        time: Option<Instant>,
    ) -> Result<Approval, ApprovalError> {
        let (purpose, approval) = approval::authenticate(file, self.digest, root)?;
        let lasts = self.header.expires_at.seconds_since(approval.approved_at);
        if purpose != Purpose::Standing || approval.decision != Decision::Approve {
            return Err(ApprovalError::OtherPurpose);
        }
        if let Some(time) = time {
            approval::check_is_current(&approval, time)?;
        }
        if lasts > i64::from(MAX_DAYS) * 86_400 {
            return Err(ApprovalError::TooLong { most: MAX_DAYS * 24 });
        }
        Ok(approval)
    }

    /// Leaves out the signatures that were given in another project than the one with this `id`.
    #[must_use]
    pub fn in_project(mut self, id: Option<&Label>) -> Self {
        for approval in std::mem::take(&mut self.signatures) {
            match approval::check_project(&approval, id) {
                Ok(()) => self.signatures.push(approval),
                Err(error) => {
                    self.ignored.push((format!("{}'s signature", approval.principal), error))
                }
            }
        }
        self
    }

    /// Terms that were opened without a time, with only the signatures that are valid at this one.
    pub(crate) fn at(&self, time: Instant) -> Self {
        let mut signatures = self.signatures.clone();
        signatures.retain(|approval| approval::check_is_current(approval, time).is_ok());
        Self { header: self.header.clone(), digest: self.digest, ignored: Vec::new(), signatures }
    }

    /// The people with a valid signature.
    pub fn signers(&self) -> BTreeSet<Label> {
        self.signatures.iter().map(|approval| approval.principal.clone()).collect()
    }

    /// Who has signed, and who still could. The requester counts as the author of a pull request would.
    ///
    /// # Errors
    /// [`QuorumError`].
    pub fn quorum(
        &self,
        root: &TrustRoot,
        raised: &[RoleRequirement],
    ) -> Result<QuorumStatus, QuorumError> {
        let TermsHeader { environment, class, requested_by, .. } = &self.header;
        let inputs = QuorumInputs {
            raised,
            requested_by: Some(requested_by),
            editors: Some(&Editors::default()),
            ..QuorumInputs::without_authors(environment, *class, &self.signatures)
        };
        quorum::count(root, &inputs)
    }

    /// Checks that the terms are in force. `raised` is what policies ask for beyond the quorum.
    ///
    /// # Errors
    /// The first [`StandingError`] that applies.
    pub fn check(
        &self,
        root: &TrustRoot,
        raised: &[RoleRequirement],
        time: Option<Instant>,
    ) -> Result<QuorumStatus, StandingError> {
        let TermsHeader { id, expires_at, requested_by, .. } = &self.header;
        if root.is_revoked_approval(id) {
            return Err(StandingError::Revoked(id.clone()));
        }
        if time.is_some_and(|time| *expires_at <= time) {
            return Err(StandingError::Expired(*expires_at));
        }
        if !self.signers().contains(requested_by) {
            return Err(StandingError::Requester(requested_by.clone()));
        }
        let status = self.quorum(root, raised)?;
        if status.is_met() {
            return Ok(status);
        }
        let missing = status.missing.iter().map(|role| format!("{} × {}", role.count, role.role));
        Err(StandingError::BelowQuorum(missing.collect::<Vec<_>>().join(", ")))
    }
}
