//! Recognizes a change of the trust root that only mends the loss of one person's key, or their leaving.

use countersign_core::document::ids::Label;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::Principal;
use countersign_core::trust::root::TrustRoot;
use countersign_core::trust::root::raw::{RawRevocations, RawRoot};
use countersign_verify::rules::is_ordinary_step;

/// The person whose keys `next` replaces or revokes, or whom it removes, if it does nothing else.
/// Their machines may be removed, lose keys, or get another owner.
pub(super) fn replaced_person<'r>(root: &'r TrustRoot, next: &TrustRoot) -> Option<&'r Label> {
    let changed: Vec<&Principal> =
        root.principals().filter(|old| !is_unchanged(old, root, next)).collect();
    let person = changed.iter().copied().find(|old| !old.is_machine())?;
    let concerns_only_them = changed.iter().all(|old| {
        let is_their_machine = old.is_machine() && old.person() == person.id();
        old.id() == person.id() || (is_their_machine && gains_nothing(old, next))
    });
    if concerns_only_them && keeps_the_rest(root, next) && is_replaced(person, root, next) {
        return Some(person.id());
    }
    None
}

/// Whether `next` has the same settings and revocations, and enrols nobody.
fn keeps_the_rest(root: &TrustRoot, next: &TrustRoot) -> bool {
    let old = root.to_raw();
    let RawRoot {
        api_version: _,
        kind: _,
        emergencies,
        expires_at,
        limits,
        principals,
        quorum,
        revoked: RawRevocations { approvals, keys },
        version,
    } = next.to_raw();
    is_ordinary_step(old.version, version)
        && expires_at == old.expires_at
        && quorum == old.quorum
        && emergencies == old.emergencies
        && limits == old.limits
        && approvals == old.revoked.approvals
        && old.revoked.keys.iter().all(|key| keys.binary_search(key).is_ok())
        && principals.iter().all(|principal| root.principal(&principal.id).is_some())
}

fn is_unchanged(old: &Principal, root: &TrustRoot, next: &TrustRoot) -> bool {
    next.principal(old.id()) == Some(old) && next.keys_of(old.id()) == root.keys_of(old.id())
}

/// Whether a machine is gone from `next`, or has its roles and no new key.
fn gains_nothing(old: &Principal, next: &TrustRoot) -> bool {
    next.principal(old.id()).is_none_or(|new| {
        new.is_machine() && new.roles().eq(old.roles()) && gained_keys(old, new).is_empty()
    })
}

/// Whether a person is gone from `next`, or has lost keys and gained at most one in their place.
fn is_replaced(person: &Principal, root: &TrustRoot, next: &TrustRoot) -> bool {
    let Some(new) = next.principal(person.id()) else { return true };
    let had = root.keys_of(person.id());
    let has = next.keys_of(person.id());
    // A stolen key is revoked at once, and its successor may come later.
    let has_lost = had.is_empty() || had.iter().any(|key| !has.contains(key));
    let gained = gained_keys(person, new);
    // The key of a machine must not become that of a person.
    let are_new = gained.iter().all(|key| root.holder_of(key).is_none());
    !new.is_machine() && new.roles().eq(person.roles()) && has_lost && gained.len() <= 1 && are_new
}

fn gained_keys<'n>(old: &Principal, new: &'n Principal) -> Vec<&'n PublicKey> {
    new.keys().filter(|key| old.keys().all(|known| known != *key)).collect()
}
