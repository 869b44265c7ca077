//! The checks of one approval that only Countersign's gate asks for.

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Decision, Purpose};
use countersign_core::trust::root::TrustRoot;
use countersign_verify::approval::{
    ApprovalContext, ApprovalError, EmergencyError, Subject, authenticate, check_emergency,
    check_validity, read_for_audit,
};
use serde_json::json;

use crate::documents::approvals_of;
use crate::rules::rules;
use crate::support::history::{History, SETTINGS};
use crate::support::people::{Key, label, trust};

#[test]
fn an_approval_of_a_change_has_another_id_for_each_plan() {
    let mut history = History::new();
    let record = history.plan("web", "none", &[]);
    let withdrawn = history.approval("bob", Purpose::Apply).approval_id;
    let id = history.decide(&record, "bob", Purpose::Apply, |approval| {
        approval.withdraws = vec![withdrawn.clone()];
    });
    let file = &approvals_of(&history, &record)[0];
    let plan = Digest::of(b"plan");
    let in_change = Subject { digest: plan, change: Some(record.digest) };
    let root = rules(SETTINGS).root;

    let (_, own) = authenticate(file, record.digest, &root).unwrap();
    assert_eq!((&own.approval_id, own.withdraws.len()), (&id, 1));
    let (_, for_plan) = authenticate(file, in_change, &root).unwrap();
    assert_eq!(for_plan.approval_id, id.for_plan(plan));
    assert_eq!(for_plan.withdraws, [withdrawn.clone(), withdrawn.for_plan(plan)]);
    assert!(matches!(authenticate(file, plan, &root), Err(ApprovalError::OtherPlan { .. })));
    for revoked in [id.clone(), id.for_plan(plan)] {
        let mut trust = trust();
        trust["revoked"]["approvals"] = json!([revoked]);
        let root = TrustRoot::parse(trust.to_string().as_bytes()).unwrap();
        assert!(matches!(authenticate(file, in_change, &root), Err(ApprovalError::Revoked(_))));
    }
}

#[test]
fn a_file_that_is_no_approval_says_why() {
    let mut history = History::new();
    let record = history.plan("web", "none", &[]);
    history.decide(&record, "alice", Purpose::Apply, |approval| approval.principal = label("bob"));
    history.prepare(&record, "bob");
    history.approve(&record, &["stranger"]);
    let files = approvals_of(&history, &record);
    let root = rules(SETTINGS).root;
    assert!(matches!(read_for_audit(&files[0], &root), Err(ApprovalError::Principal { .. })));
    assert!(matches!(read_for_audit(&files[1], &root), Err(ApprovalError::Unsigned)));
    assert!(matches!(read_for_audit(&files[2], &root), Err(ApprovalError::UnknownKey { .. })));

    let [alice, stranger] = ["alice", "stranger"].map(|name| Key::of(name).public.fingerprint());
    for (file, signer, claimed) in
        [(2, &stranger, alice.as_str()), (2, &stranger, ""), (0, &alice, stranger.as_str())]
    {
        let mut file = files[file].clone();
        file.bytes =
            String::from_utf8(file.bytes).unwrap().replace(signer.as_str(), claimed).into();
        assert!(
            matches!(read_for_audit(&file, &root), Err(ApprovalError::Envelope(_))),
            "{claimed}"
        );
    }
}

#[test]
fn an_approval_is_bound_to_the_policies_and_to_one_spelling_of_the_version() {
    let root = rules(SETTINGS).root;
    let mut approval = History::new().approval("bob", Purpose::Apply);
    let context = |policy| ApprovalContext {
        project_id: None,
        policy,
        root: &root,
        now: None,
        spent: &|_| false,
    };
    let policies = [approval.policy_digest];
    assert!(check_validity(&approval, &context(Some(&policies))).is_ok());
    assert!(check_validity(&approval, &context(Some(&[]))).is_err());
    for version in ["01", "+1", "", "2"] {
        approval.trust_version = version.to_owned();
        assert!(check_validity(&approval, &context(None)).is_err(), "{version}");
    }
}

#[test]
fn an_emergency_approves_in_an_environment_that_allows_it() {
    let root = rules(SETTINGS).root;
    let mut approval = History::new().approval("bob", Purpose::Emergency);
    assert!(matches!(
        check_emergency(&approval, &label("test"), &root),
        Err(EmergencyError::NotAllowed(_))
    ));
    approval.decision = Decision::Reject;
    assert!(matches!(
        check_emergency(&approval, &label("prod"), &root),
        Err(EmergencyError::NoApproval)
    ));
}
