//! Standing approvals: terms that the quorum has signed once, and that cover every plan within them.
//! They are read from the trusted side, and count only by their signatures, so adding one to the
//! branch needs no further approval.

mod changes;
mod terms;

use countersign_core::instant::Instant;
use countersign_core::trust::quorum::{QuorumStatus, RoleRequirement};
use countersign_manifest::document::basis::{Basis, PushRange, StandingUse};
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use countersign_verify::standing::SignedTerms;
use thiserror::Error;

use crate::unsigned::approval_of_merge;
use crate::verify::Exception;

pub(super) use changes::is_download_record;
pub use countersign_project::standing::{FOLDER, StandingFolder, TERMS_FILE};
pub use countersign_verify::standing::{MAX_DAYS, StandingError as NotInForce};
pub use terms::{Field, FieldChange, IMAGE_FIELDS, StandingKind, Terms, TermsError};

/// Why a standing approval covers nothing.
#[derive(Debug, Error)]
pub enum StandingError {
    /// Its terms are invalid.
    #[error("{0}")]
    Terms(#[from] TermsError),
    /// The verifier says that it is not in force.
    #[error("{0}")]
    NotInForce(#[from] NotInForce),
    /// The policies have changed since.
    #[error("it was signed under other policies")]
    OtherPolicy,
}

/// Valid terms and their valid signatures. It is in force only if [`Standing::check`] says so.
#[derive(Debug)]
pub struct Standing {
    /// The terms.
    pub terms: Terms,
    /// What the verifier reads of them, and who has signed.
    pub signed: SignedTerms,
}

impl Standing {
    /// Parses the terms and verifies each signature.
    ///
    /// # Errors
    /// The terms are invalid, or belong elsewhere.
    pub fn open(
        folder: &StandingFolder,
        trusted: &Trusted,
        now: Instant,
    ) -> Result<Self, StandingError> {
        let terms = Terms::parse(&folder.terms)?;
        Ok(Self { terms, signed: open_signed(folder, trusted, Some(now))? })
    }

    /// Checks that it is in force: the signatures must meet the quorum of its highest class, and what
    /// policies have `raised`.
    ///
    /// # Errors
    /// The first [`StandingError`] that applies.
    pub fn check(
        &self,
        trusted: &Trusted,
        raised: &[RoleRequirement],
        now: Instant,
    ) -> Result<QuorumStatus, StandingError> {
        let checked = self.signed.check(&trusted.root, raised, Some(now));
        // More signatures would not mend other policies, so those are named first.
        let has_ended = matches!(checked, Err(NotInForce::Revoked(_) | NotInForce::Expired(_)));
        if !has_ended && !trusted.bundle.accepted_digests().contains(&self.terms.policy_digest) {
            return Err(StandingError::OtherPolicy);
        }
        Ok(checked?)
    }
}

pub(super) fn open_signed(
    StandingFolder { name, terms, attestations }: &StandingFolder,
    trusted: &Trusted,
    time: Option<Instant>,
) -> Result<SignedTerms, NotInForce> {
    let Trusted { config, root, .. } = trusted;
    SignedTerms::open(name, terms, &attestations.approvals, &config.name, root, time)
        .map(|signed| signed.in_project(config.id.as_ref()))
}

/// Finds a standing approval that covers the whole plan. The error has the reason for each one of the
/// plan's environment.
pub(super) fn find(
    plan: &Plan,
    merge: &PushRange,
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
                reasons.push(format!("auto-approval rule {}: {reason}", standing.terms.name));
                continue;
            }
        };
        // The signatures stay valid. The ledger spends an approval of this merge in their place.
        let Some(first) = quorum.counted.first_mut() else { continue };
        let mut approval = approval_of_merge(plan, merge, first.principal.clone(), trusted, now);
        approval.expires_at = approval.expires_at.min(standing.terms.expires_at);
        approval.policy_digest = standing.terms.policy_digest;
        first.approval = approval.approval_id.clone();
        let (signers, digest) = (standing.signed.signers(), standing.signed.digest);
        let used = StandingUse { name: standing.terms.name, digest, signers, merge: merge.clone() };
        return Ok(Exception { basis: Basis::Standing(used), approval, quorum });
    }
    Err(reasons)
}
