//! Principals of a trust root: people, and machines that a person is responsible for.

use std::collections::BTreeSet;

use crate::document::ids::Label;

use super::key::PublicKey;

/// Role of the machines that sign what they planned. Never required for an approval.
pub const PLANNER: &str = "planner";
/// Role of the machines that sign what they applied. Never required for an approval.
pub const APPLIER: &str = "applier";
/// Role that `init` gives to the person.
pub const APPROVER: &str = "approver";

/// Whether only machines have this role.
pub fn is_machine_role(role: &Label) -> bool {
    [PLANNER, APPLIER].contains(&role.as_str())
}

/// What kind of principal it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PrincipalKind {
    /// A person, whose approvals can count.
    Person,
    /// A machine, whose approvals never count.
    Machine {
        /// The person responsible for it.
        owner: Label,
    },
}

/// A principal in a validated trust root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    pub(super) id: Label,
    pub(super) kind: PrincipalKind,
    pub(super) keys: BTreeSet<PublicKey>,
    pub(super) roles: BTreeSet<Label>,
}

impl Principal {
    /// Its name.
    pub fn id(&self) -> &Label {
        &self.id
    }

    /// Person or machine.
    pub fn kind(&self) -> &PrincipalKind {
        &self.kind
    }

    /// Whether it is a machine.
    pub fn is_machine(&self) -> bool {
        matches!(self.kind, PrincipalKind::Machine { .. })
    }

    /// The person behind it: itself, or the owner of a machine.
    pub fn person(&self) -> &Label {
        match &self.kind {
            PrincipalKind::Person => &self.id,
            PrincipalKind::Machine { owner } => owner,
        }
    }

    /// All its keys including revoked ones, for display. To verify, use `TrustRoot::keys_of`.
    pub fn keys(&self) -> impl Iterator<Item = &PublicKey> {
        self.keys.iter()
    }

    /// Its roles, sorted.
    pub fn roles(&self) -> impl Iterator<Item = &Label> {
        self.roles.iter()
    }

    /// Whether it has a role.
    pub fn has_role(&self, role: &Label) -> bool {
        self.roles.contains(role)
    }
}
