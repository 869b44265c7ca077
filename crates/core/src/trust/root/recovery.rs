//! What happens when a person loses a key or leaves: which change of the trust root only mends that,
//! and whether the others could approve it.

use std::collections::BTreeSet;

use crate::document::class::Class;
use crate::document::ids::Label;

use super::super::matching::RoleMatching;
use super::{Principal, TrustRoot};

/// The most that a recovery may raise the version by. The highest version would end all changes.
const MAX_VERSION_STEP: u64 = 1_000;

/// A reason why the enrolled people could not change the rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockOut {
    /// The quorum needs everybody, and the author of a change does not count.
    EverybodyIsNeeded,
    /// If one of these people loses their key, the others cannot replace it.
    Irreplaceable(Vec<Label>),
}

impl TrustRoot {
    /// The person whose keys `next` replaces or revokes, or whom it removes, if it does nothing else.
    /// Their machines may be removed, lose keys, or get another owner.
    pub fn recovered_person(&self, next: &Self) -> Option<&Label> {
        let Self {
            version,
            expires_at,
            principals,
            quorum,
            emergencies,
            approval_max_hours,
            revoked_approvals,
            revoked_keys,
            bytes: _,
        } = next;
        let keeps_the_rest = (1..=MAX_VERSION_STEP).contains(&version.saturating_sub(self.version))
            && *expires_at == self.expires_at
            && *quorum == self.quorum
            && *emergencies == self.emergencies
            && *approval_max_hours == self.approval_max_hours
            && *revoked_approvals == self.revoked_approvals
            && revoked_keys.is_superset(&self.revoked_keys)
            && principals.keys().all(|id| self.principals.contains_key(id));
        let changed: Vec<&Principal> =
            self.principals().filter(|old| !self.is_unchanged(old, next)).collect();
        let person = changed.iter().copied().find(|old| !old.is_machine())?;
        let is_part_of_it = |old: &&Principal| {
            old.id == person.id
                || (old.is_machine() && *old.person() == person.id && next.grants_no_more(old))
        };
        (keeps_the_rest && changed.iter().all(is_part_of_it) && self.is_replaced(person, next))
            .then_some(&person.id)
    }

    fn is_unchanged(&self, old: &Principal, next: &Self) -> bool {
        next.principal(&old.id) == Some(old) && next.keys_of(&old.id) == self.keys_of(&old.id)
    }

    /// Whether a machine of an earlier root is gone, or has its roles and no new key.
    fn grants_no_more(&self, old: &Principal) -> bool {
        self.principal(&old.id).is_none_or(|new| {
            new.is_machine() && new.roles == old.roles && new.keys.is_subset(&old.keys)
        })
    }

    /// Whether a person is gone from `next`, or has lost keys and gained at most one in their place.
    fn is_replaced(&self, person: &Principal, next: &Self) -> bool {
        let Some(new) = next.principal(&person.id) else { return true };
        let (had, has) = (self.keys_of(&person.id), next.keys_of(&person.id));
        // A stolen key is revoked at once, and its successor may come later.
        let has_lost = had.is_empty() || had.iter().any(|key| !has.contains(key));
        let gained: Vec<_> = new.keys.difference(&person.keys).collect();
        // The key of a machine must not become that of a person.
        let are_new = gained.iter().all(|key| self.holder_of(key).is_none());
        !new.is_machine() && new.roles == person.roles && has_lost && gained.len() <= 1 && are_new
    }

    /// Why the people could not change the rules, now or after one of them has lost their key.
    /// `key_recovery` says that the author of such a repair counts beside somebody else.
    pub fn lock_out(&self, key_recovery: bool) -> Option<LockOut> {
        let highest =
            || self.environments().filter_map(|one| self.requirement(one, Class::DataLoss));
        let roles: BTreeSet<Label> =
            highest().flat_map(|one| one.demands).map(|demand| demand.role).collect();
        let approvers: BTreeSet<&Label> =
            roles.iter().flat_map(|role| self.people_with_role(role)).map(Principal::id).collect();
        let people: Vec<&Label> = (self.principals().filter(|one| !one.is_machine()))
            .map(Principal::id)
            .filter(|id| !self.keys_of(id).is_empty())
            .collect();
        // An author counts where self-approval is on, and only if the others are too few.
        let approves = |author: &Label, absent: Option<&Label>| {
            self.environments().all(|environment| {
                let is_self_approved = self
                    .requirement(environment, Class::DataLoss)
                    .is_some_and(|one| one.requester_may_approve)
                    && !self.can_meet_without(environment, &[author]);
                let excluded = absent.into_iter().chain((!is_self_approved).then_some(author));
                self.can_meet_without(environment, &Vec::from_iter(excluded))
            })
        };
        if !people.iter().any(|author| approves(author, None)) {
            return Some(LockOut::EverybodyIsNeeded);
        }
        let is_replaceable = |absent: &Label| {
            let is_recovered = key_recovery
                && approvers.iter().filter(|other| **other != absent).count() > 1
                && self.environments().all(|one| self.can_meet_without(one, &[absent]));
            is_recovered
                || people.iter().any(|author| *author != absent && approves(author, Some(absent)))
        };
        let irreplaceable: Vec<Label> =
            approvers.iter().copied().filter(|one| !is_replaceable(one)).cloned().collect();
        // While one person is enrolled, no history is checked, so they can push a new key.
        (people.len() > 1 && !irreplaceable.is_empty())
            .then_some(LockOut::Irreplaceable(irreplaceable))
    }

    /// Whether the people other than `excluded` can meet an environment's highest quorum.
    fn can_meet_without(&self, environment: &Label, excluded: &[&Label]) -> bool {
        let Some(requirement) = self.requirement(environment, Class::DataLoss) else { return true };
        let demands = &requirement.demands;
        let mut places = RoleMatching::new(demands.iter().map(|one| (&one.role, one.count)));
        let others = self.principals().filter(|one| {
            !one.is_machine() && !excluded.contains(&&one.id) && !self.keys_of(&one.id).is_empty()
        });
        let filled = others.map(|person| u64::from(places.assign(person.id(), person.roles())));
        filled.sum::<u64>() == demands.iter().map(|one| u64::from(one.count)).sum::<u64>()
    }
}
