//! Editing a trust root gives a valid next version or an error.

use countersign_core::document::class::Class;
use countersign_core::document::statement::ApprovalId;
use countersign_core::trust::principal::PrincipalKind;
use countersign_core::trust::quorum::RoleRequirement;
use countersign_core::trust::root::{RootError, TrustRoot};
use countersign_project::trust_edit::{self, EditError, InitialRoot, NewPrincipal, Revocation};

use crate::support::trust::{label, load, public, root};

fn initial(environments: &[&str]) -> Result<TrustRoot, EditError> {
    let environments: Vec<_> = environments.iter().map(|name| label(name)).collect();
    trust_edit::initial(&InitialRoot {
        person: &label("alice"),
        person_key: &public(1),
        planner_key: &public(4),
        applier_key: &public(5),
        environments: &environments,
        now: "2026-01-01T00:00:00Z".parse().unwrap(),
    })
}

#[test]
fn the_first_root_lets_one_person_work_alone() {
    let root = initial(&["prod", "dev"]).unwrap();
    assert_eq!(TrustRoot::parse(root.to_bytes()).unwrap(), root);
    assert_eq!((root.version(), root.approval_max_hours()), (1, 96));
    assert_eq!(root.expires_at(), "2027-01-01T00:00:00Z".parse().unwrap());
    let environments: Vec<_> = root.environments().map(ToString::to_string).collect();
    assert_eq!(environments, ["dev", "prod"]);
    let needed = root.requirement(&label("prod"), Class::DataLoss).unwrap();
    assert!(needed.requester_may_approve);
    assert_eq!(needed.demands, [RoleRequirement { role: label("approver"), count: 1 }]);
    let roles = |id| root.principal(&label(id)).unwrap().roles().cloned().collect::<Vec<_>>();
    assert_eq!(roles("alice"), [label("approver")]);
    assert_eq!(roles("planner"), [label("planner")]);
    assert_eq!(roles("applier"), [label("applier")]);
    assert!(matches!(initial(&[]), Err(EditError::Invalid(RootError::NoEnvironment))));
    assert!(matches!(
        initial(&["prod", "prod"]),
        Err(EditError::Invalid(RootError::EntryTwice { .. }))
    ));
}

#[test]
fn every_edit_gives_the_next_version_of_a_root_that_loads() {
    let first = initial(&["prod"]).unwrap();
    let bob = NewPrincipal {
        id: label("bob"),
        kind: PrincipalKind::Person,
        key: public(2),
        roles: vec![label("sre"), label("approver")],
    };
    let second = trust_edit::with_principal(&first, &bob).unwrap();
    assert_eq!(second.version(), 2);
    assert_eq!(TrustRoot::parse(second.to_bytes()).unwrap(), second);
    // The same person gets a second key and keeps the first.
    let third = trust_edit::with_principal(
        &second,
        &NewPrincipal { key: public(3), roles: vec![label("dba")], ..bob.clone() },
    )
    .unwrap();
    assert_eq!(third.keys_of(&label("bob")).len(), 2);
    assert_eq!(third.principal(&label("bob")).unwrap().roles().count(), 3);
    let fourth = trust_edit::revoke(&third, &Revocation::Key(public(2).fingerprint())).unwrap();
    assert_eq!(fourth.keys_of(&label("bob")), [&public(3)]);
    let id = ApprovalId::from_random([1; 16]);
    let fifth = trust_edit::revoke(&fourth, &id.as_str().parse().unwrap()).unwrap();
    assert!(fifth.is_revoked_approval(&id));
    let sixth = trust_edit::without_principal(&fifth, &label("bob")).unwrap();
    assert_eq!(sixth.version(), 6);
    assert_eq!(TrustRoot::parse(sixth.to_bytes()).unwrap(), sixth);
    assert!(sixth.principal(&label("bob")).is_none());
}

#[test]
fn an_edit_that_would_break_a_rule_leaves_no_root() {
    let root = load(&root()).unwrap();
    let add = |id: &str, nature, seed, roles: &[&str]| {
        let roles = roles.iter().map(|role| label(role)).collect();
        trust_edit::with_principal(
            &root,
            &NewPrincipal { id: label(id), kind: nature, key: public(seed), roles },
        )
        .unwrap_err()
    };
    let owned = |owner: &str| PrincipalKind::Machine { owner: label(owner) };
    assert!(matches!(
        add("dave", PrincipalKind::Person, 1, &["sre"]),
        EditError::Invalid(RootError::KeyTwice { .. })
    ));
    assert!(matches!(
        add("dave", PrincipalKind::Person, 8, &["planner"]),
        EditError::Invalid(RootError::MachineRole { .. })
    ));
    assert!(matches!(
        add("bot", owned("zoe"), 8, &["planner"]),
        EditError::Invalid(RootError::OwnerUnknown { .. })
    ));
    assert!(matches!(add("alice", owned("bob"), 8, &[]), EditError::KindChanges(_)));
    assert!(matches!(add("planner", owned("bob"), 8, &[]), EditError::KindChanges(_)));
    assert!(matches!(add("planner", PrincipalKind::Person, 8, &[]), EditError::KindChanges(_)));
    let without = |id: &str| trust_edit::without_principal(&root, &label(id)).unwrap_err();
    assert!(matches!(without("zoe"), EditError::PrincipalUnknown(_)));
    assert!(matches!(without("carol"), EditError::Invalid(RootError::TooFewOfRole { .. })));
    assert!(matches!(without("alice"), EditError::Invalid(RootError::OwnerUnknown { .. })));
    let revoke = |seed| trust_edit::revoke(&root, &Revocation::Key(public(seed).fingerprint()));
    assert!(matches!(revoke(9), Err(EditError::KeyUnknown(_))));
    assert!(matches!(revoke(3), Err(EditError::Invalid(RootError::TooFewOfRole { .. }))));
    let again = trust_edit::revoke(&revoke(1).unwrap(), &Revocation::Key(public(1).fingerprint()));
    assert!(matches!(again, Err(EditError::RevokedAlready(_))));
    for bad in ["", "x", "SHA256:x", "0123"] {
        assert!(bad.parse::<Revocation>().is_err(), "{bad}");
    }
    let mut value = crate::support::trust::root();
    value["version"] = ((1_u64 << 53) - 1).into();
    let last =
        trust_edit::revoke(&load(&value).unwrap(), &Revocation::Key(public(1).fingerprint()));
    assert!(matches!(last, Err(EditError::Invalid(RootError::Version(_)))));
}

#[test]
fn a_merge_gets_a_version_above_both_sides() {
    let base = initial(&["prod"]).unwrap();
    let add = |root: &TrustRoot, id, key| {
        let roles = vec![label("approver")];
        trust_edit::with_principal(
            root,
            &NewPrincipal { id: label(id), kind: PrincipalKind::Person, key: public(key), roles },
        )
        .unwrap()
    };
    let (bob, carol) = (add(&base, "bob", 2), add(&base, "carol", 3));
    // What git merges has the version of both, and the content of neither.
    let text = String::from_utf8(add(&bob, "carol", 3).to_bytes().to_vec()).unwrap();
    let merged = text.replace("\"version\": 3", "\"version\": 2");
    let merged = TrustRoot::parse(merged.as_bytes()).unwrap();
    assert_eq!((bob.version(), carol.version(), merged.version()), (2, 2, 2));
    let written = trust_edit::merged(&merged, &[bob.clone(), carol.clone()]).unwrap();
    assert_eq!(written.version(), 3);
    assert_eq!(written.principals().count(), 5);
    // Done again, and where nothing was merged, it stays.
    assert_eq!(trust_edit::merged(&written, &[bob.clone(), carol]).unwrap(), written);
    assert_eq!(trust_edit::merged(&bob, std::slice::from_ref(&bob)).unwrap(), bob);
    assert_eq!(trust_edit::merged(&bob, std::slice::from_ref(&base)).unwrap(), bob);
    assert_eq!(trust_edit::merged(&bob, &[]).unwrap(), bob);
    // A side that is newer counts, though its content won.
    let newer = add(&bob, "dave", 6);
    assert_eq!(trust_edit::merged(&newer, &[newer.clone(), base]).unwrap(), newer);
}
