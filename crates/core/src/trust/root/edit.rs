//! Edits a trust root. Every edit increments the version and is validated like a loaded file, so it
//! cannot produce an invalid root.

use std::str::FromStr;

use thiserror::Error;

use crate::document::class::Class;
use crate::document::ids::Label;
use crate::document::statement::ApprovalId;
use crate::instant::Instant;

use super::super::principal::{APPLIER, APPROVER, PLANNER};
use super::raw::{RawPrincipal, RawQuorumEntry, RawRoleRequirement, RawRoot};
use super::{
    EmergencyRule, Fingerprint, PrincipalKind, PublicKey, RoleRequirement, RootError, TrustRoot,
    rules,
};

/// Validity of an initial root, in seconds: 365 days.
const INITIAL_VALIDITY_SECONDS: i64 = 365 * 24 * 60 * 60;
/// `approvalMaxHours` of an initial root.
const INITIAL_APPROVAL_HOURS: u32 = 96;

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

impl TrustRoot {
    /// Creates version 1 for a new project, with one person as its only approver.
    ///
    /// # Errors
    /// [`RootError`], for instance if no environment is given, or two keys are the same.
    pub fn initial(initial: &InitialRoot<'_>) -> Result<Self, RootError> {
        let InitialRoot { person, person_key, planner_key, applier_key, environments, now } =
            initial;
        let mut written =
            RawRoot::new(1, now.plus_seconds(INITIAL_VALIDITY_SECONDS), INITIAL_APPROVAL_HOURS);
        let principal = |id: Label, key: &PublicKey, owner: String, role| {
            let (machine, keys) = (!owner.is_empty(), vec![key.to_openssh()]);
            Ok(RawPrincipal { id, keys, machine, owner, roles: vec![builtin_label(role)?] })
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
        rules::validate(written)
    }

    /// Adds a principal, or adds a key and roles to an existing one.
    ///
    /// # Errors
    /// [`RootError`], for instance if an existing principal's kind or owner would change.
    pub fn with_principal(&self, addition: &NewPrincipal) -> Result<Self, RootError> {
        let NewPrincipal { id, kind: nature, key, roles } = addition;
        let mut written = self.next_version();
        let old = written.principals.iter_mut().find(|principal| principal.id == *id);
        if self.principal(id).is_some_and(|principal| principal.kind() != nature) {
            return Err(RootError::KindChanges(id.clone()));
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
        rules::validate(written)
    }

    /// Removes a principal.
    ///
    /// # Errors
    /// [`RootError`], for instance if a quorum could no longer be met, or it owns a machine.
    pub fn without_principal(&self, id: &Label) -> Result<Self, RootError> {
        if self.principal(id).is_none() {
            return Err(RootError::PrincipalUnknown(id.clone()));
        }
        let mut written = self.next_version();
        written.principals.retain(|principal| principal.id != *id);
        rules::validate(written)
    }

    /// Makes another person responsible for a machine. Its keys and roles stay.
    ///
    /// # Errors
    /// [`RootError`] if there is no such machine or no such person.
    pub fn with_owner(&self, machine: &Label, owner: &Label) -> Result<Self, RootError> {
        let mut written = self.next_version();
        let found = written.principals.iter_mut().find(|principal| principal.id == *machine);
        found.ok_or_else(|| RootError::PrincipalUnknown(machine.clone()))?.owner =
            owner.to_string();
        rules::validate(written)
    }

    /// Sets an environment's quorum for this class and above, replacing any entry for that class.
    ///
    /// # Errors
    /// [`RootError`], for instance if a higher class would need fewer approvals.
    pub fn with_quorum(
        &self,
        environment: &Label,
        class: Class,
        require: &[RoleRequirement],
        requester_may_approve: bool,
    ) -> Result<Self, RootError> {
        let mut written = self.next_version();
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
        rules::validate(written)
    }

    /// Allows emergencies in the rule's environment, replacing any earlier rule.
    ///
    /// # Errors
    /// [`RootError::Emergency`], also if nobody has the role.
    pub fn with_emergencies(&self, rule: EmergencyRule) -> Result<Self, RootError> {
        if self.people_with_role(&rule.role).next().is_none() {
            let problem = "no person has that role; `trust add` gives it to one";
            return Err(RootError::Emergency { environment: rule.environment, problem });
        }
        let mut written = self.next_version();
        written.emergencies.retain(|old| old.environment != rule.environment);
        written.emergencies.push(rule);
        rules::validate(written)
    }

    /// Stops allowing emergencies in an environment.
    ///
    /// # Errors
    /// [`RootError::Emergency`] if it allows none.
    pub fn without_emergencies(&self, environment: &Label) -> Result<Self, RootError> {
        if self.emergency_rule(environment).is_none() {
            let problem = "none are allowed";
            return Err(RootError::Emergency { environment: environment.clone(), problem });
        }
        let mut written = self.next_version();
        written.emergencies.retain(|old| old.environment != *environment);
        rules::validate(written)
    }

    /// Sets the expiry time and, with `hours`, the maximum validity of approvals.
    ///
    /// # Errors
    /// [`RootError`] for 0 hours.
    pub fn renewed(&self, at: Instant, hours: Option<u32>) -> Result<Self, RootError> {
        let mut written = self.next_version();
        written.expires_at = at;
        written.limits.approval_max_hours = hours.unwrap_or(self.approval_max_hours);
        rules::validate(written)
    }

    /// Revokes an approval or a key. A revoked key stays with its principal, so that refusals can
    /// name the signer.
    ///
    /// # Errors
    /// [`RootError`], for instance if a quorum could no longer be met without the key.
    pub fn revoke(&self, revocation: &Revocation) -> Result<Self, RootError> {
        let mut written = self.next_version();
        match revocation {
            Revocation::Approval(id) if self.is_revoked_approval(id) => {
                return Err(RootError::RevokedAlready(id.to_string()));
            }
            Revocation::Approval(id) => written.revoked.approvals.push(id.clone()),
            Revocation::Key(key) if self.revoked_keys.contains(key) => {
                return Err(RootError::RevokedAlready(key.to_string()));
            }
            Revocation::Key(key) => {
                if !self.all_keys().iter().any(|held| held.fingerprint() == *key) {
                    return Err(RootError::KeyUnknown(key.clone()));
                }
                written.revoked.keys.push(key.clone());
            }
        }
        rules::validate(written)
    }

    /// Raises the version above all `earlier` roots if one of them has different content and an
    /// equal or higher version. That happens when two branches edit the same version.
    ///
    /// # Errors
    /// [`RootError`] if the maximum version is exceeded.
    pub fn merged(&self, earlier: &[Self]) -> Result<Self, RootError> {
        let newest = earlier.iter().map(Self::version).max().unwrap_or_default();
        let differs = |other: &Self| {
            let same_version = Self { version: other.version, bytes: Vec::new(), ..self.clone() };
            same_version != Self { bytes: Vec::new(), ..other.clone() }
        };
        if !earlier.iter().any(|other| other.version >= self.version && differs(other)) {
            return Ok(self.clone());
        }
        let written = RawRoot { version: newest.saturating_add(1), ..rules::to_raw(self) };
        rules::validate(written)
    }

    fn next_version(&self) -> RawRoot {
        let mut written = rules::to_raw(self);
        // Validation rejects a version above the maximum.
        written.version = written.version.saturating_add(1);
        written
    }
}

/// Parses a built-in role or name as a label.
fn builtin_label(text: &'static str) -> Result<Label, RootError> {
    text.parse().map_err(|_| RootError::Document {
        member: "role",
        found: text.to_owned(),
        wanted: "a DNS label",
    })
}
