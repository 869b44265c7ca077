//! Edits a trust root. Every edit increments the version and is validated like a loaded file, so it
//! cannot produce an invalid root.

use std::str::FromStr;

use countersign_core::document::class::Class;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_core::trust::fingerprint::Fingerprint;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::{APPLIER, APPROVER, PLANNER, PrincipalKind};
use countersign_core::trust::quorum::RoleRequirement;
use countersign_core::trust::root::raw::{
    RawPrincipal, RawQuorumEntry, RawRoleRequirement, RawRoot,
};
use countersign_core::trust::root::{EmergencyRule, RootError, TrustRoot};
use thiserror::Error;

/// Validity of an initial root, in seconds: 365 days.
const INITIAL_VALIDITY_SECONDS: i64 = 365 * 24 * 60 * 60;
/// `approvalMaxHours` of an initial root.
const INITIAL_APPROVAL_HOURS: u32 = 96;

/// Why an edit is refused.
#[derive(Debug, Error)]
pub enum EditError {
    /// The edited root would break a rule.
    #[error(transparent)]
    Invalid(#[from] RootError),
    /// An edit refers to an unknown principal.
    #[error("there is no person or machine {0} in trust.json")]
    PrincipalUnknown(Label),
    /// An edit would change a principal's kind or owner.
    #[error(
        "{0} already exists, and cannot change between person and machine or get another owner"
    )]
    KindChanges(Label),
    /// It is revoked already.
    #[error("{0} is revoked already")]
    RevokedAlready(String),
    /// A key that nobody has.
    #[error("no person or machine has the key {0}")]
    KeyUnknown(Fingerprint),
}

/// The inputs from `init`: one person and the two machine keys they own.
#[derive(Clone, Debug)]
pub struct InitialRoot<'a> {
    /// Name of the person.
    pub person: &'a Label,
    /// Key of the person.
    pub person_key: &'a PublicKey,
    /// Key that signs plans.
    pub planner_key: &'a PublicKey,
    /// Key that signs receipts.
    pub applier_key: &'a PublicKey,
    /// Environments of the configuration; at least one.
    pub environments: &'a [Label],
    /// Now; the root expires a year later.
    pub now: Instant,
}

/// A new principal, or a new key and roles for an existing one.
#[derive(Clone, Debug)]
pub struct NewPrincipal {
    /// Its name.
    pub id: Label,
    /// Person or machine.
    pub kind: PrincipalKind,
    /// A key it does not have yet, or any of its keys if it only gains roles.
    pub key: PublicKey,
    /// Roles to add to its existing ones.
    pub roles: Vec<Label>,
}

/// What is revoked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Revocation {
    /// One approval.
    Approval(ApprovalId),
    /// A key, and with it every approval it signed.
    Key(Fingerprint),
}

/// A string that is neither an approval id nor a fingerprint.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0:?} is neither an approval id (32 hexadecimal digits) nor a fingerprint (SHA256:…)")]
pub struct RevocationError(String);

impl FromStr for Revocation {
    type Err = RevocationError;
    fn from_str(text: &str) -> Result<Self, RevocationError> {
        let key = text.parse().map(Self::Key).ok();
        let approval = || text.parse().map(Self::Approval).ok();
        key.or_else(approval).ok_or_else(|| RevocationError(text.to_owned()))
    }
}

/// Creates version 1 for a new project, with one person as its only approver.
///
/// # Errors
/// [`EditError`], for instance if no environment is given, or two keys are the same.
pub fn initial(initial: &InitialRoot<'_>) -> Result<TrustRoot, EditError> {
    let InitialRoot { person, person_key, planner_key, applier_key, environments, now } = initial;
    let mut written =
        RawRoot::new(1, now.plus_seconds(INITIAL_VALIDITY_SECONDS), INITIAL_APPROVAL_HOURS);
    let principal = |id: Label, key: &PublicKey, owner: String, role| {
        let (machine, keys) = (!owner.is_empty(), vec![key.to_openssh()]);
        Ok::<_, RootError>(RawPrincipal {
            id,
            keys,
            machine,
            owner,
            roles: vec![builtin_label(role)?],
        })
    };
    written.principals = vec![
        principal((*person).clone(), person_key, String::new(), APPROVER)?,
        principal(builtin_label(PLANNER)?, planner_key, person.to_string(), PLANNER)?,
        principal(builtin_label(APPLIER)?, applier_key, person.to_string(), APPLIER)?,
    ];
    for environment in *environments {
        written.quorum.push(RawQuorumEntry {
            class: Class::None,
            environment: environment.clone(),
            requester_may_approve: true,
            require: vec![RawRoleRequirement { count: 1, role: builtin_label(APPROVER)? }],
        });
    }
    Ok(TrustRoot::from_raw(written)?)
}

/// Adds a principal, or adds a key and roles to an existing one.
///
/// # Errors
/// [`EditError`], for instance if an existing principal's kind or owner would change.
pub fn with_principal(root: &TrustRoot, addition: &NewPrincipal) -> Result<TrustRoot, EditError> {
    let NewPrincipal { id, kind: nature, key, roles } = addition;
    let mut written = next_version(root);
    let old = written.principals.iter_mut().find(|principal| principal.id == *id);
    if root.principal(id).is_some_and(|principal| principal.kind() != nature) {
        return Err(EditError::KindChanges(id.clone()));
    }
    match old {
        Some(principal) => {
            // Naming a key again is how a principal gets another role.
            let adds_role = roles.iter().any(|role| !principal.roles.contains(role));
            if !(adds_role && principal.keys.contains(&key.to_openssh())) {
                principal.keys.push(key.to_openssh());
            }
            principal.roles.extend(roles.iter().cloned());
        }
        None => {
            let (machine, owner) = match nature {
                PrincipalKind::Person => (false, String::new()),
                PrincipalKind::Machine { owner } => (true, owner.to_string()),
            };
            let (id, keys) = (id.clone(), vec![key.to_openssh()]);
            let roles = roles.clone();
            written.principals.push(RawPrincipal { id, keys, machine, owner, roles });
        }
    }
    Ok(TrustRoot::from_raw(written)?)
}

/// Removes a principal.
///
/// # Errors
/// [`EditError`], for instance if a quorum could no longer be met, or it owns a machine.
pub fn without_principal(root: &TrustRoot, id: &Label) -> Result<TrustRoot, EditError> {
    if root.principal(id).is_none() {
        return Err(EditError::PrincipalUnknown(id.clone()));
    }
    let mut written = next_version(root);
    written.principals.retain(|principal| principal.id != *id);
    Ok(TrustRoot::from_raw(written)?)
}

/// Makes another person responsible for a machine. Its keys and roles stay.
///
/// # Errors
/// [`EditError`] if there is no such machine or no such person.
pub fn with_owner(
    root: &TrustRoot,
    machine: &Label,
    owner: &Label,
) -> Result<TrustRoot, EditError> {
    let mut written = next_version(root);
    let found = written.principals.iter_mut().find(|principal| principal.id == *machine);
    found.ok_or_else(|| EditError::PrincipalUnknown(machine.clone()))?.owner = owner.to_string();
    Ok(TrustRoot::from_raw(written)?)
}

/// Sets an environment's quorum for this class and above, replacing any entry for that class.
///
/// # Errors
/// [`EditError`], for instance if a higher class would need fewer approvals.
pub fn with_quorum(
    root: &TrustRoot,
    environment: &Label,
    class: Class,
    require: &[RoleRequirement],
    requester_may_approve: bool,
) -> Result<TrustRoot, EditError> {
    let mut written = next_version(root);
    written.quorum.retain(|entry| entry.environment != *environment || entry.class != class);
    let demand = |demand: &RoleRequirement| RawRoleRequirement {
        count: demand.count,
        role: demand.role.clone(),
    };
    written.quorum.push(RawQuorumEntry {
        class,
        environment: environment.clone(),
        requester_may_approve,
        require: require.iter().map(demand).collect(),
    });
    Ok(TrustRoot::from_raw(written)?)
}

/// Allows emergencies in the rule's environment, replacing any earlier rule.
///
/// # Errors
/// [`RootError::Emergency`], also if nobody has the role.
pub fn with_emergencies(root: &TrustRoot, rule: EmergencyRule) -> Result<TrustRoot, EditError> {
    if root.people_with_role(&rule.role).next().is_none() {
        let problem = "no person has that role; `trust add` gives it to one";
        return Err(RootError::Emergency { environment: rule.environment, problem }.into());
    }
    let mut written = next_version(root);
    written.emergencies.retain(|old| old.environment != rule.environment);
    written.emergencies.push(rule);
    Ok(TrustRoot::from_raw(written)?)
}

/// Stops allowing emergencies in an environment.
///
/// # Errors
/// [`RootError::Emergency`] if it allows none.
pub fn without_emergencies(root: &TrustRoot, environment: &Label) -> Result<TrustRoot, EditError> {
    if root.emergency_rule(environment).is_none() {
        let problem = "none are allowed";
        return Err(RootError::Emergency { environment: environment.clone(), problem }.into());
    }
    let mut written = next_version(root);
    written.emergencies.retain(|old| old.environment != *environment);
    Ok(TrustRoot::from_raw(written)?)
}

/// Sets the expiry time and, with `hours`, the maximum validity of approvals.
///
/// # Errors
/// [`EditError`] for 0 hours.
pub fn renewed(root: &TrustRoot, at: Instant, hours: Option<u32>) -> Result<TrustRoot, EditError> {
    let mut written = next_version(root);
    written.expires_at = at;
    written.limits.approval_max_hours = hours.unwrap_or(root.approval_max_hours());
    Ok(TrustRoot::from_raw(written)?)
}

/// Revokes an approval or a key. A revoked key stays with its principal, so that refusals can
/// name the signer.
///
/// # Errors
/// [`EditError`], for instance if a quorum could no longer be met without the key.
pub fn revoke(root: &TrustRoot, revocation: &Revocation) -> Result<TrustRoot, EditError> {
    let mut written = next_version(root);
    match revocation {
        Revocation::Approval(id) if root.is_revoked_approval(id) => {
            return Err(EditError::RevokedAlready(id.to_string()));
        }
        Revocation::Approval(id) => written.revoked.approvals.push(id.clone()),
        Revocation::Key(key) if written.revoked.keys.contains(key) => {
            return Err(EditError::RevokedAlready(key.to_string()));
        }
        Revocation::Key(key) => {
            if !root.all_keys().iter().any(|held| held.fingerprint() == *key) {
                return Err(EditError::KeyUnknown(key.clone()));
            }
            written.revoked.keys.push(key.clone());
        }
    }
    Ok(TrustRoot::from_raw(written)?)
}

/// Raises the version above all `earlier` roots if one of them has different content and an
/// equal or higher version. That happens when two branches edit the same version.
///
/// # Errors
/// [`EditError`] if the maximum version is exceeded.
pub fn merged(root: &TrustRoot, earlier: &[TrustRoot]) -> Result<TrustRoot, EditError> {
    let newest = earlier.iter().map(TrustRoot::version).max().unwrap_or_default();
    let has_other_content =
        |other: &TrustRoot| RawRoot { version: root.version(), ..other.to_raw() } != root.to_raw();
    if !earlier.iter().any(|other| other.version() >= root.version() && has_other_content(other)) {
        return Ok(root.clone());
    }
    let written = RawRoot { version: newest.saturating_add(1), ..root.to_raw() };
    Ok(TrustRoot::from_raw(written)?)
}

fn next_version(root: &TrustRoot) -> RawRoot {
    let mut written = root.to_raw();
    // Validation rejects a version above the maximum.
    written.version = written.version.saturating_add(1);
    written
}

/// Parses a built-in role or name as a label.
fn builtin_label(text: &'static str) -> Result<Label, RootError> {
    text.parse().map_err(|_| RootError::Document {
        member: "role",
        found: text.to_owned(),
        wanted: "a DNS label",
    })
}
