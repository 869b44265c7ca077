//! Decides whether an auto-approval rule of the checkout is in force.

use countersign_core::instant::Instant;
use countersign_gate::standing::{Standing, StandingError};
use countersign_project::trusted::Trusted;

/// Why a rule is not in force.
#[derive(Debug, thiserror::Error)]
pub enum Obstacle {
    /// It would not count even if the checkout were merged.
    #[error(transparent)]
    InCheckout(StandingError),
    /// The protected branch has no rule with these terms.
    #[error("the protected branch does not have it; merge it, or run `git fetch`")]
    NotMerged,
    /// The protected branch has other signatures, keys or policies.
    #[error("on the protected branch, {0}")]
    OnProtectedBranch(StandingError),
}

impl Obstacle {
    /// `None` if the rule is in force. Without a protected branch, the checkout decides alone.
    pub fn find(
        standing: &Standing,
        checkout: &Trusted,
        protected: Option<&Trusted>,
        now: Instant,
    ) -> Option<Self> {
        if let Err(error) = standing.check(checkout, &[], now) {
            return Some(Self::InCheckout(error));
        }
        let protected = protected?;
        let name = standing.terms.name.as_str();
        let folder = protected.standing.iter().find(|folder| folder.name == name);
        let merged = folder.and_then(|folder| Standing::open(folder, protected, now).ok());
        match merged.filter(|merged| merged.signed.digest == standing.signed.digest) {
            Some(merged) => merged.check(protected, &[], now).err().map(Self::OnProtectedBranch),
            None => Some(Self::NotMerged),
        }
    }
}
