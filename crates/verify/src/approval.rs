//! Checks one approval: verifies the signature over the received bytes, parses exactly those bytes,
//! and then checks everything the approval must be bound to.

use std::path::PathBuf;

use countersign_core::document::denial::Denial;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{
    Approval, ApprovalId, Decision, Purpose, Statement, StatementError,
};
use countersign_core::instant::Instant;
use countersign_core::trust::envelope::{Envelope, EnvelopeError};
use countersign_core::trust::fingerprint::Fingerprint;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::Principal;
use countersign_core::trust::root::TrustRoot;
use countersign_core::trust::sshsig::{self, SshsigError};
use thiserror::Error;

/// Allowed clock skew between two machines, in seconds.
pub const CLOCK_SKEW_SECONDS: i64 = 300;

/// The longest that an emergency approval is valid.
pub const EMERGENCY_SECONDS: i64 = 3_600;

/// An unverified approval or rejection file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApprovalFile {
    /// Its name, for messages: `approvals/alice-….intoto.json`.
    pub name: String,
    /// Its bytes.
    pub bytes: Vec<u8>,
    /// The armored SSHSIG from the matching `.sig` file, if any.
    pub signature: Option<Vec<u8>>,
}

/// What the statements about a plan may name as their subject.
#[derive(Clone, Copy, Debug)]
pub struct Subject {
    /// The digest of the document itself.
    pub digest: Digest,
    /// The digest of the `change.json` that lists it.
    pub change: Option<Digest>,
}

impl From<Digest> for Subject {
    fn from(digest: Digest) -> Self {
        Self { digest, change: None }
    }
}

impl Subject {
    /// The decision of a statement as it counts for this document; `None` if it is about another.
    /// A decision about the change gets the ids that it has for this plan.
    pub fn decision_of(self, statement: Statement<Approval>) -> Option<Approval> {
        let Statement { plan: named, predicate: mut approval } = statement;
        if Some(named) == self.change {
            approval.approval_id = approval.approval_id.for_plan(self.digest);
        } else if named != self.digest {
            return None;
        }
        // The signer names a statement by the id that it has in its file.
        if self.change.is_some() {
            let own_ids = approval.withdraws.iter().map(|id| id.for_plan(self.digest));
            approval.withdraws.extend(Vec::from_iter(own_ids));
        }
        Some(approval)
    }
}

/// Why an approval does not count.
#[derive(Debug, Error)]
pub enum ApprovalError {
    /// A prepared statement without its signature.
    #[error("it is not signed: sign it with `ssh-keygen -Y sign -n approval.v1@countersign`")]
    Unsigned,
    /// An invalid envelope, or one not signed by a key in trust.json.
    #[error("{0}")]
    Envelope(EnvelopeError),
    /// An invalid SSH signature, or one not made by a key in trust.json.
    #[error("{0}")]
    Sshsig(SshsigError),
    /// Signed by a key that trust.json does not have.
    #[error("{key} is not in trust.json version {version}")]
    UnknownKey {
        /// The key id that the envelope claims.
        key: String,
        /// Version of the trust root.
        version: u64,
    },
    /// The payload is not an approval statement.
    #[error("{0}")]
    Statement(StatementError),
    /// For another plan.
    #[error("it is for plan {plan}, not for this one")]
    OtherPlan {
        /// Digest of that plan.
        plan: Digest,
    },
    /// A signature of a standing approval among those of a plan, or the reverse.
    #[error("it was signed for another purpose")]
    OtherPurpose,
    /// An emergency approval that trust.json does not allow.
    #[error("it is no valid emergency approval: {0}")]
    Emergency(EmergencyError),
    /// An ordinary approval by somebody who also approved the plan in an emergency.
    #[error(
        "{0} signed this plan as an emergency, and so is no part of its usual quorum: ask somebody else, or delete that emergency approval before the merge"
    )]
    EmergencySigner(Label),
    /// An approval of a denied plan that leaves this denial out, or names a milder one.
    #[error("it does not accept the denial {0}")]
    DoesNotAccept(Denial),
    /// It was copied from a project of the same name.
    #[error("it was given in another project, whose `id` is {0}")]
    OtherProject(Label),
    /// Under other policies.
    #[error(
        "it was given under other policies (digest {policy}); approve again under the current ones"
    )]
    OtherPolicy {
        /// Digest of those policies.
        policy: Digest,
    },
    /// The principal it names does not own the key.
    #[error("it names {said} as the approver, but the key is {owner}'s")]
    Principal {
        /// The principal that the statement names.
        said: Label,
        /// The key's owner in trust.json.
        owner: Label,
    },
    /// A machine cannot approve.
    #[error("{0} is a machine; only people approve")]
    Machine(Label),
    /// Dated in the future.
    #[error("it is from the future: approved at {at}")]
    Future {
        /// The claimed time of approval.
        at: Instant,
    },
    /// It has expired.
    #[error("it expired at {at}")]
    Expired {
        /// When.
        at: Instant,
    },
    /// Valid for longer than the trust root allows.
    #[error("it is valid for longer than the {most} hours that trust.json allows")]
    TooLong {
        /// The limit.
        most: u32,
    },
    /// Given under a trust root newer than the current one.
    #[error("it was given under trust.json version {theirs}; the current one is {ours}")]
    TrustNewer {
        /// The version in the statement.
        theirs: String,
        /// The current version.
        ours: u64,
    },
    /// Its id is revoked.
    #[error("approval {0} is revoked")]
    Revoked(ApprovalId),
    /// Its key is revoked.
    #[error("key {0} is revoked")]
    RevokedKey(Fingerprint),
    /// The user running this program could have forged it.
    #[error("{who}'s private key can be read here without a passphrase ({path}): give it one, or let a person apply", path = .path.display())]
    Exposed {
        /// The person.
        who: Label,
        /// The key file.
        path: PathBuf,
    },
    /// Spent by an earlier apply.
    #[error("approval {0} was already used by an apply")]
    Spent(ApprovalId),
}

/// Why one person cannot approve alone.
#[derive(Debug, Error)]
pub enum EmergencyError {
    /// The change is about the rules.
    #[error("a configuration change always needs its quorum")]
    RuleChange,
    /// The environment has no emergency rule.
    #[error("trust.json allows no emergencies in {0}")]
    NotAllowed(Label),
    /// The signer lacks the role of that rule.
    #[error("{signer} does not have the role {role}")]
    MissingRole {
        /// Who signed.
        signer: Label,
        /// The role that may approve alone.
        role: Label,
    },
    /// It is a rejection.
    #[error("it approves nothing")]
    NoApproval,
    /// It accepts denials of policies.
    #[error("one person alone accepts no denial")]
    AcceptsDenials,
    /// Its reason is empty.
    #[error("it gives no reason")]
    NoReason,
    /// It lasts for more than [`EMERGENCY_SECONDS`].
    #[error("it is valid for longer than an hour")]
    TooLong,
}

/// What an approval is checked against.
#[derive(Clone, Copy)]
pub struct ApprovalContext<'a> {
    /// The digests of the policies in force; `None` for a rule change, which no policy judges.
    pub policy: Option<&'a [Digest]>,
    /// The `id` in countersign.toml.
    pub project_id: Option<&'a Label>,
    /// The trust root in force.
    pub root: &'a TrustRoot,
    /// The current time; `None` if the caller has checked the validity period itself.
    pub now: Option<Instant>,
    /// Whether an approval id was spent, other than by this plan's unfinished attempt.
    pub spent: &'a dyn Fn(&ApprovalId) -> bool,
}

/// Authenticates a person's statement about a document, whether or not it counts, and tells what it was
/// signed for. An approval that has expired or was given under other policies still withdraws an
/// earlier rejection.
///
/// # Errors
/// [`ApprovalError`] if no person in the trust root signed it for this plan, or it is revoked.
pub fn authenticate(
    file: &ApprovalFile,
    subject: impl Into<Subject>,
    root: &TrustRoot,
) -> Result<(Purpose, Approval), ApprovalError> {
    let subject = subject.into();
    authenticate_with(file, root, |statement| subject.decision_of(statement))
}

/// As [`authenticate`]. `decision_of` gives `None` for a statement about another document.
pub(crate) fn authenticate_with(
    file: &ApprovalFile,
    root: &TrustRoot,
    decision_of: impl FnOnce(Statement<Approval>) -> Option<Approval>,
) -> Result<(Purpose, Approval), ApprovalError> {
    let (bytes, key) = verify_signature(file, root)?;
    let (purpose, statement) =
        Statement::from_bytes_with_purpose(&bytes).map_err(ApprovalError::Statement)?;
    let named = statement.plan;
    let signed_id = statement.predicate.approval_id.clone();
    let approval = decision_of(statement).ok_or(ApprovalError::OtherPlan { plan: named })?;
    let owner = named_owner(&key, &approval.principal, root)?;
    if owner.is_machine() {
        return Err(ApprovalError::Machine(owner.id().clone()));
    }
    if root.is_revoked_key(&key) {
        return Err(ApprovalError::RevokedKey(key.fingerprint()));
    }
    for id in [&signed_id, &approval.approval_id] {
        if root.is_revoked_approval(id) {
            return Err(ApprovalError::Revoked(id.clone()));
        }
    }
    Ok((purpose, approval))
}

/// Checks that a decision from [`authenticate`] counts. The quorum is counted elsewhere.
///
/// # Errors
/// The first [`ApprovalError`] that applies.
pub fn check_validity(
    approval: &Approval,
    against: &ApprovalContext<'_>,
) -> Result<(), ApprovalError> {
    let ApprovalContext { policy, project_id, root, now, spent } = against;
    // A rejection lasts until its signer withdraws it, regardless of time or policy changes.
    match approval.decision {
        Decision::Reject => return Ok(()),
        Decision::Approve => {}
    }
    check_project(approval, *project_id)?;
    if policy.is_some_and(|accepted| !accepted.contains(&approval.policy_digest)) {
        return Err(ApprovalError::OtherPolicy { policy: approval.policy_digest });
    }
    let version = approval.trust_version.parse::<u64>().ok();
    // Accept only the canonical form: not `+7` or `07`.
    let version = version.filter(|version| version.to_string() == approval.trust_version);
    let newer = version.is_none_or(|version| version > root.version());
    if newer {
        let theirs = approval.trust_version.clone();
        return Err(ApprovalError::TrustNewer { theirs, ours: root.version() });
    }
    if let Some(now) = now {
        check_validity_period(approval, root, *now)?;
    }
    if spent(&approval.approval_id) {
        return Err(ApprovalError::Spent(approval.approval_id.clone()));
    }
    Ok(())
}

/// Checks what an emergency approval needs in an environment, beyond what an ordinary one needs.
///
/// # Errors
/// The first [`EmergencyError`] that applies.
pub fn check_emergency(
    approval: &Approval,
    environment: &Label,
    root: &TrustRoot,
) -> Result<(), EmergencyError> {
    let Some(rule) = root.emergency_rule(environment) else {
        return Err(EmergencyError::NotAllowed(environment.clone()));
    };
    let signer = &approval.principal;
    if !root.people_with_role(&rule.role).any(|person| person.id() == signer) {
        Err(EmergencyError::MissingRole { signer: signer.clone(), role: rule.role.clone() })
    } else if approval.decision != Decision::Approve {
        Err(EmergencyError::NoApproval)
    } else if !approval.accepts.is_empty() {
        Err(EmergencyError::AcceptsDenials)
    } else if !approval.reason.chars().any(char::is_alphanumeric) {
        Err(EmergencyError::NoReason)
    } else if approval.expires_at.seconds_since(approval.approved_at) > EMERGENCY_SECONDS {
        Err(EmergencyError::TooLong)
    } else {
        Ok(())
    }
}

/// Whether a statement is dated further in the future than the allowed clock skew.
pub fn is_future_dated(approval: &Approval, now: Instant) -> bool {
    approval.approved_at.seconds_since(now) > CLOCK_SKEW_SECONDS
}

/// Returns what a principal in the trust root signed, even if it is expired or spent. That is for the
/// audit log and for noting an approval as used, and never lets one count.
///
/// # Errors
/// [`ApprovalError`] if it is not signed by the principal it names.
pub fn read_for_audit(
    file: &ApprovalFile,
    root: &TrustRoot,
) -> Result<Statement<Approval>, ApprovalError> {
    let (bytes, key) = verify_signature(file, root)?;
    let (_, statement) =
        Statement::from_bytes_with_purpose(&bytes).map_err(ApprovalError::Statement)?;
    named_owner(&key, &statement.predicate.principal, root)?;
    Ok(statement)
}

/// The owner of a key, who must be the one that its statement names.
fn named_owner<'r>(
    key: &PublicKey,
    said: &Label,
    root: &'r TrustRoot,
) -> Result<&'r Principal, ApprovalError> {
    match root.holder_of(key) {
        Some(owner) if owner.id() == said => Ok(owner),
        Some(owner) => {
            Err(ApprovalError::Principal { said: said.clone(), owner: owner.id().clone() })
        }
        None => Err(ApprovalError::UnknownKey {
            key: key.fingerprint().to_string(),
            version: root.version(),
        }),
    }
}

/// The bytes that a key of the trust root has signed, and that key, which may be revoked.
///
/// # Errors
/// [`ApprovalError`] if there is no such signature.
pub fn verify_signature(
    file: &ApprovalFile,
    root: &TrustRoot,
) -> Result<(Vec<u8>, PublicKey), ApprovalError> {
    let mut keys = root.all_keys();
    let verified = match &file.signature {
        Some(signature) => {
            let armored = String::from_utf8_lossy(signature);
            sshsig::verify(&armored, &file.bytes, &keys).map_err(ApprovalError::Sshsig)?
        }
        None if !file.name.ends_with(".intoto.json") => return Err(ApprovalError::Unsigned),
        None => {
            let envelope = Envelope::parse(&file.bytes).map_err(ApprovalError::Envelope)?;
            let claimed = envelope.claimed_key_id().to_owned();
            let known = keys.iter().position(|key| key.fingerprint().as_str() == claimed);
            // Each key that is tried costs a verification, so the likely one comes first.
            keys.rotate_left(known.unwrap_or_default());
            envelope.verify(&keys).map_err(|error| {
                let stranger = matches!(error, EnvelopeError::NotSigned { .. }) && known.is_none();
                match stranger && !claimed.is_empty() {
                    true => ApprovalError::UnknownKey { key: claimed, version: root.version() },
                    false => ApprovalError::Envelope(error),
                }
            })?
        }
    };
    Ok((verified.payload().to_vec(), verified.key().clone()))
}

/// Checks that `now` is within the approval's validity period, and that the period is not too long.
///
/// # Errors
/// The first [`ApprovalError`] that applies.
pub fn check_validity_period(
    approval: &Approval,
    root: &TrustRoot,
    now: Instant,
) -> Result<(), ApprovalError> {
    check_is_current(approval, now)?;
    let most = root.approval_max_hours();
    let given = approval.expires_at.seconds_since(approval.approved_at);
    let longest = i64::from(most).saturating_mul(3_600);
    if given > longest {
        return Err(ApprovalError::TooLong { most });
    }
    Ok(())
}

/// Checks that `now` is within the approval's validity period, however long that is.
pub(crate) fn check_is_current(approval: &Approval, now: Instant) -> Result<(), ApprovalError> {
    if is_future_dated(approval, now) {
        return Err(ApprovalError::Future { at: approval.approved_at });
    }
    if approval.expires_at <= now {
        return Err(ApprovalError::Expired { at: approval.expires_at });
    }
    Ok(())
}

/// An approval that names a project counts only there.
pub(crate) fn check_project(
    approval: &Approval,
    project_id: Option<&Label>,
) -> Result<(), ApprovalError> {
    match &approval.project_id {
        Some(named) if Some(named) != project_id => Err(ApprovalError::OtherProject(named.clone())),
        Some(_) | None => Ok(()),
    }
}
