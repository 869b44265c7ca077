//! Standing approvals: terms that the quorum has signed once, and that cover every plan within them.
//! They are read from the trusted side, and count only by their signatures, so adding one to the
//! branch needs no further approval.

mod changes;
mod terms;

use std::collections::BTreeSet;

use countersign_core::document::basis::{Basis, Merge, StandingUse};
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, ApprovalId, Decision, Purpose};
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::{
    self, QuorumError, QuorumInputs, QuorumStatus, RoleRequirement,
};
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use thiserror::Error;

use crate::approval::{self, ApprovalError};
use crate::verify::Exception;

pub(super) use changes::is_download_record;
pub use countersign_project::standing::{FOLDER, StandingFolder, TERMS_FILE};
pub use terms::{Field, FieldChange, IMAGE_FIELDS, StandingKind, Terms, TermsError};

/// The longest that a standing approval lasts after a signature, in days.
pub const MAX_DAYS: i64 = 366;

/// Why a standing approval covers nothing.
#[derive(Debug, Error)]
pub enum StandingError {
    /// Its terms are invalid.
    #[error("{0}")]
    Terms(#[from] TermsError),
    /// It was copied from another project or folder.
    #[error("it is standing approval {name} of project {project}")]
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
    /// The policies have changed since.
    #[error("it was signed under other policies")]
    OtherPolicy,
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

/// Valid terms and their valid signatures. It is in force only if [`Standing::check`] says so.
#[derive(Debug)]
pub struct Standing {
    /// The terms.
    pub terms: Terms,
    /// Digest of their bytes.
    pub digest: Digest,
    signatures: Vec<Approval>,
    /// The files that do not count, and why.
    pub ignored: Vec<(String, ApprovalError)>,
}

impl Standing {
    /// Parses the terms and verifies each signature.
    ///
    /// # Errors
    /// [`StandingError::Terms`], [`StandingError::Misplaced`].
    pub fn open(
        folder: &StandingFolder,
        trusted: &Trusted,
        now: Instant,
    ) -> Result<Self, StandingError> {
        let (terms, digest) = (Terms::parse(&folder.terms)?, Digest::of(&folder.terms));
        if terms.name.as_str() != folder.name || terms.project != trusted.config.name {
            return Err(StandingError::Misplaced { name: terms.name, project: terms.project });
        }
        let verify = |paper| {
            let (purpose, said) = approval::authenticate(paper, digest, &trusted.root)?;
            if purpose != Purpose::Standing || said.decision != Decision::Approve {
                Err(ApprovalError::OtherPurpose)
            } else if approval::is_future_dated(&said, now) {
                Err(ApprovalError::Future { at: said.approved_at })
            } else if said.expires_at <= now {
                Err(ApprovalError::Expired { at: said.expires_at })
            } else if terms.expires_at.seconds_since(said.approved_at) > MAX_DAYS * 86_400 {
                Err(ApprovalError::TooLong { most: MAX_DAYS as u32 * 24 })
            } else {
                Ok(said)
            }
        };
        let (mut signatures, mut ignored) = (Vec::new(), Vec::new());
        for paper in &folder.attestations.approvals {
            match verify(paper) {
                Ok(said) => signatures.push(said),
                Err(error) => ignored.push((paper.name.clone(), error)),
            }
        }
        Ok(Self { terms, digest, signatures, ignored })
    }

    /// The people with a valid signature.
    pub fn signers(&self) -> BTreeSet<Label> {
        self.signatures.iter().map(|said| said.principal.clone()).collect()
    }

    /// Who has signed it, and who still could.
    ///
    /// # Errors
    /// [`QuorumError`].
    pub fn quorum(
        &self,
        trusted: &Trusted,
        raised: &[RoleRequirement],
    ) -> Result<QuorumStatus, QuorumError> {
        let terms = &self.terms;
        let question = QuorumInputs {
            by_pipeline: false,
            environment: &terms.environment,
            worst: terms.class,
            raised,
            planner: None,
            requested_by: Some(&terms.requested_by),
            author: None,
            editors: Some(&quorum::Editors::default()),
            statements: &self.signatures,
            lapsed: &[],
        };
        quorum::count(&trusted.root, &question)
    }

    /// Checks that it is in force: the signatures must meet the quorum of its highest class, and what
    /// policies have `raised`. Its requester counts as the author of a pull request would.
    ///
    /// # Errors
    /// The first [`StandingError`] that applies.
    pub fn check(
        &self,
        trusted: &Trusted,
        raised: &[RoleRequirement],
        now: Instant,
    ) -> Result<QuorumStatus, StandingError> {
        let terms = &self.terms;
        if trusted.root.is_revoked_approval(&terms.id) {
            return Err(StandingError::Revoked(terms.id.clone()));
        }
        if terms.expires_at <= now {
            return Err(StandingError::Expired(terms.expires_at));
        }
        if !trusted.bundle.accepted_digests().contains(&terms.policy_digest) {
            return Err(StandingError::OtherPolicy);
        }
        if !self.signers().contains(&terms.requested_by) {
            return Err(StandingError::Requester(terms.requested_by.clone()));
        }
        let status = self.quorum(trusted, raised)?;
        if status.is_met() {
            return Ok(status);
        }
        let missing = status.missing.iter().map(|one| format!("{} × {}", one.count, one.role));
        Err(StandingError::BelowQuorum(missing.collect::<Vec<_>>().join(", ")))
    }
}

/// Finds a standing approval that covers the whole plan. The error has the reason for each one of the
/// plan's environment.
pub(super) fn find(
    plan: &Plan,
    merge: &Merge,
    trusted: &Trusted,
    raised: &[RoleRequirement],
    now: Instant,
) -> Result<Exception, Vec<String>> {
    let proposal = &plan.document().proposal;
    let mut reasons = Vec::new();
    let all =
        trusted.standing.iter().filter_map(|folder| Standing::open(folder, trusted, now).ok());
    for standing in all.filter(|one| one.terms.environment == proposal.environment) {
        let in_force = standing.check(trusted, raised, now).map_err(|error| error.to_string());
        let mut quorum = match in_force
            .and_then(|status| standing.terms.cover(plan, &trusted.config).map(|()| status))
        {
            Ok(status) => status,
            Err(reason) => {
                reasons.push(format!("standing approval {}: {reason}", standing.terms.name));
                continue;
            }
        };
        // The signatures stay valid. The ledger spends an approval of this merge in their place.
        let approval_id = merge.approval_id(&proposal.environment, &proposal.target);
        let Some(first) = quorum.counted.first_mut() else { continue };
        first.approval = approval_id.clone();
        let hours = i64::from(trusted.root.approval_max_hours());
        let approval = Approval {
            decision: Decision::Approve,
            approval_id,
            principal: first.principal.clone(),
            approved_at: now,
            expires_at: standing.terms.expires_at.min(now.plus_seconds(hours * 3_600)),
            policy_digest: standing.terms.policy_digest,
            trust_version: trusted.root.version().to_string(),
            renderer: String::new(),
            reason: String::new(),
            withdraws: Vec::new(),
            accepts: Vec::new(),
        };
        let (signers, digest) = (standing.signers(), standing.digest);
        let used = StandingUse { name: standing.terms.name, digest, signers, merge: merge.clone() };
        return Ok(Exception { basis: Basis::Standing(used), approval, quorum });
    }
    Err(reasons)
}
