//! Validates a raw trust root in one pass. This is the only way to create a [`TrustRoot`].

use std::collections::{BTreeMap, BTreeSet};

use crate::collect::CollectMap as _;
use crate::document::canonical::MAX_INTEGER;
use crate::document::class::Class;
use crate::document::ids::Label;

use super::super::matching::RoleMatching;
use super::super::principal::{PrincipalKind, is_machine_role};
use super::raw::{
    RawLimits, RawPrincipal, RawQuorumEntry, RawRevocations, RawRoleRequirement, RawRoot,
};
use super::{EmergencyRule, Principal, PublicKey, QuorumEntry, RootError, TrustRoot};

/// Checks every rule and computes the normalized bytes.
pub(super) fn validate(written: RawRoot) -> Result<TrustRoot, RootError> {
    let RawRoot {
        api_version: _,
        kind: _,
        emergencies,
        expires_at,
        limits: RawLimits { approval_max_hours },
        principals,
        quorum,
        revoked: RawRevocations { approvals, keys },
        version,
    } = written;
    if version == 0 || version > MAX_INTEGER {
        return Err(RootError::Version(version));
    }
    if approval_max_hours == 0 {
        return Err(RootError::NoHours);
    }
    let mut root = TrustRoot {
        version,
        expires_at,
        principals: read_principals(principals)?,
        quorum: read_quorum(quorum)?,
        emergencies: BTreeMap::new(),
        approval_max_hours,
        revoked_approvals: approvals.into_iter().collect(),
        revoked_keys: keys.into_iter().collect(),
        bytes: Vec::new(),
    };
    for (environment, entries) in &root.quorum {
        check_complete_and_monotonic(environment, entries)?;
        check_satisfiable(&root, environment, entries)?;
    }
    for rule in emergencies {
        check_emergency_rule(&root, &rule)?;
        root.emergencies.insert(rule.environment.clone(), rule);
    }
    root.bytes = to_raw(&root).to_bytes()?;
    Ok(root)
}

/// Converts a root back to its raw form, with everything sorted.
pub(super) fn to_raw(root: &TrustRoot) -> RawRoot {
    let TrustRoot {
        version,
        expires_at,
        principals,
        quorum,
        emergencies,
        approval_max_hours,
        revoked_approvals,
        revoked_keys,
        bytes: _,
    } = root;
    let mut written = RawRoot::new(*version, *expires_at, *approval_max_hours);
    written.principals = principals.values().map(principal_to_raw).collect();
    written.quorum = quorum
        .iter()
        .flat_map(|(environment, entries)| {
            entries.iter().map(|(class, entry)| entry_to_raw(environment, *class, entry))
        })
        .collect();
    written.emergencies = emergencies.values().cloned().collect();
    written.revoked.approvals = revoked_approvals.iter().cloned().collect();
    written.revoked.keys = revoked_keys.iter().cloned().collect();
    written
}

fn principal_to_raw(principal: &Principal) -> RawPrincipal {
    let Principal { id, kind: nature, keys, roles } = principal;
    let (machine, owner) = match nature {
        PrincipalKind::Person => (false, String::new()),
        PrincipalKind::Machine { owner } => (true, owner.to_string()),
    };
    let mut keys: Vec<_> = keys.iter().map(PublicKey::to_openssh).collect();
    keys.sort();
    RawPrincipal { id: id.clone(), keys, machine, owner, roles: roles.iter().cloned().collect() }
}

fn entry_to_raw(environment: &Label, class: Class, entry: &QuorumEntry) -> RawQuorumEntry {
    let QuorumEntry { require, requester_may_approve } = entry;
    let demand =
        |(role, count): (&Label, &u32)| RawRoleRequirement { count: *count, role: role.clone() };
    RawQuorumEntry {
        class,
        environment: environment.clone(),
        requester_may_approve: *requester_may_approve,
        require: require.iter().map(demand).collect(),
    }
}

fn read_principals(written: Vec<RawPrincipal>) -> Result<BTreeMap<Label, Principal>, RootError> {
    let mut principals = BTreeMap::new();
    let mut holders: BTreeMap<PublicKey, Label> = BTreeMap::new();
    for principal in written {
        let principal = read_principal(principal, &mut holders)?;
        if principals.contains_key(&principal.id) {
            return Err(RootError::PrincipalTwice(principal.id));
        }
        principals.insert(principal.id.clone(), principal);
    }
    for principal in principals.values() {
        let PrincipalKind::Machine { owner } = &principal.kind else { continue };
        let (machine, owner) = (principal.id.clone(), owner.clone());
        match principals.get(&owner).map(Principal::is_machine) {
            Some(false) => {}
            Some(true) => return Err(RootError::OwnerMachine { machine, owner }),
            None => return Err(RootError::OwnerUnknown { machine, owner }),
        }
    }
    Ok(principals)
}

fn read_principal(
    written: RawPrincipal,
    holders: &mut BTreeMap<PublicKey, Label>,
) -> Result<Principal, RootError> {
    let RawPrincipal { id, keys, machine, owner, roles } = written;
    let nature = match (machine, owner.is_empty()) {
        (false, true) => PrincipalKind::Person,
        (false, false) => return Err(RootError::PersonOwned(id)),
        (true, true) => return Err(RootError::NoOwner(id)),
        (true, false) => match owner.parse() {
            Ok(owner) => PrincipalKind::Machine { owner },
            Err(_) => return Err(RootError::NoOwner(id)),
        },
    };
    let roles: BTreeSet<Label> = roles.into_iter().collect();
    if let (PrincipalKind::Person, Some(role)) =
        (&nature, roles.iter().find(|role| is_machine_role(role)))
    {
        return Err(RootError::MachineRole { principal: id, role: role.clone() });
    }
    let mut enrolled = BTreeSet::new();
    for line in keys {
        let key = PublicKey::from_openssh(&line)
            .map_err(|source| RootError::Key { principal: id.clone(), source })?;
        if key.to_openssh() != line {
            return Err(RootError::KeyComment(id));
        }
        if let Some(first) = holders.insert(key.clone(), id.clone()) {
            return Err(RootError::KeyTwice { key: key.fingerprint(), first, second: id });
        }
        enrolled.insert(key);
    }
    if enrolled.is_empty() {
        return Err(RootError::NoKey(id));
    }
    Ok(Principal { id, kind: nature, keys: enrolled, roles })
}

fn read_quorum(
    written: Vec<RawQuorumEntry>,
) -> Result<BTreeMap<Label, BTreeMap<Class, QuorumEntry>>, RootError> {
    let mut quorum: BTreeMap<Label, BTreeMap<Class, QuorumEntry>> = BTreeMap::new();
    for RawQuorumEntry { class, environment, requester_may_approve, require } in written {
        let require = read_demands(&environment, class, require)?;
        let entries = quorum.entry(environment.clone()).or_default();
        if entries.insert(class, QuorumEntry { require, requester_may_approve }).is_some() {
            return Err(RootError::EntryTwice { environment, class });
        }
    }
    if quorum.is_empty() { Err(RootError::NoEnvironment) } else { Ok(quorum) }
}

fn read_demands(
    environment: &Label,
    class: Class,
    written: Vec<RawRoleRequirement>,
) -> Result<BTreeMap<Label, u32>, RootError> {
    let environment = || environment.clone();
    let mut require = BTreeMap::new();
    for RawRoleRequirement { count, role } in written {
        if is_machine_role(&role) {
            return Err(RootError::RoleNotRequirable { environment: environment(), role });
        }
        if count == 0 {
            return Err(RootError::CountZero { environment: environment(), class, role });
        }
        if require.insert(role.clone(), count).is_some() {
            return Err(RootError::RoleTwice { environment: environment(), class, role });
        }
    }
    if require.is_empty() {
        return Err(RootError::NobodyRequired { environment: environment(), class });
    }
    Ok(require)
}

/// Nobody need have the role: its last holder must be free to leave.
fn check_emergency_rule(root: &TrustRoot, rule: &EmergencyRule) -> Result<(), RootError> {
    let EmergencyRule { environment, review_hours, role } = rule;
    let problem = if !root.quorum.contains_key(environment) {
        "that environment has no quorum"
    } else if root.emergencies.contains_key(environment) {
        "they are listed twice"
    } else if is_machine_role(role) {
        "only machines have that role"
    } else if *review_hours == 0 {
        "reviewHours must be at least 1"
    } else {
        return Ok(());
    };
    Err(RootError::Emergency { environment: environment.clone(), problem })
}

/// Checks that every class is covered and that a higher class never requires less. If no role's
/// count decreases, neither does the total.
fn check_complete_and_monotonic(
    environment: &Label,
    entries: &BTreeMap<Class, QuorumEntry>,
) -> Result<(), RootError> {
    let environment = || environment.clone();
    match entries.keys().next() {
        Some(Class::None) => {}
        Some(least) => {
            return Err(RootError::Uncovered { environment: environment(), least: *least });
        }
        None => return Err(RootError::NoEnvironment),
    }
    for ((below, lower), (class, higher)) in entries.iter().zip(entries.iter().skip(1)) {
        for (role, lower) in &lower.require {
            let higher = higher.require.get(role).copied().unwrap_or_default();
            if higher < *lower {
                return Err(RootError::QuorumFalls {
                    environment: environment(),
                    class: *class,
                    below: *below,
                    role: role.clone(),
                    lower: *lower,
                    higher,
                });
            }
        }
        if higher.requester_may_approve && !lower.requester_may_approve {
            return Err(RootError::RequesterFalls { environment: environment(), class: *class });
        }
    }
    Ok(())
}

/// Checks that there are enough people for each role, and for all roles of an entry at once.
fn check_satisfiable(
    root: &TrustRoot,
    environment: &Label,
    entries: &BTreeMap<Class, QuorumEntry>,
) -> Result<(), RootError> {
    for (class, entry) in entries {
        for (role, wanted) in &entry.require {
            let found = root.people_with_role(role).count();
            if u32::try_from(found).unwrap_or(u32::MAX) < *wanted {
                let (environment, role) = (environment.clone(), role.clone());
                return Err(RootError::TooFewOfRole { environment, role, wanted: *wanted, found });
            }
        }
        let mut places =
            RoleMatching::new(entry.require.iter().map(|(role, count)| (role, *count)));
        let people: BTreeMap<_, _> = entry
            .require
            .keys()
            .flat_map(|role| root.people_with_role(role))
            .map(|person| (person.id(), person))
            .collect_map();
        let mut found = 0;
        for person in people.values() {
            found += u64::from(places.assign(person.id(), person.roles()));
        }
        let wanted = entry.require.values().map(|count| u64::from(*count)).sum();
        if found < wanted {
            let (environment, class) = (environment.clone(), *class);
            return Err(RootError::TooFewPeople { environment, class, wanted, found });
        }
    }
    Ok(())
}
