//! What is said about a single approval file, by the gate and for the audit.

use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::{Decision, Statement};
use countersign_core::trust::envelope::seal;
use countersign_core::trust::sign::Sign as _;
use countersign_gate::approval::{ApprovalError, authenticate, read_for_audit};
use countersign_gate::{VerifyInputs, verify_offline};
use countersign_project::attestations::ApprovalFile;

use crate::support::apply::now;
use crate::support::project::{Project, key_of};

/// An approval in the name of `said`, signed with the key of `signer`.
fn sealed(project: &Project, said: &str, signer: &str) -> ApprovalFile {
    let statement = Statement { plan: project.digest(), predicate: project.approval(said) };
    let bytes = seal(&statement.to_bytes().unwrap(), &key_of(signer)).unwrap();
    ApprovalFile { name: "one.intoto.json".to_owned(), bytes, signature: None }
}

#[test]
fn the_audit_does_not_credit_a_person_with_what_another_signed() {
    let project = Project::planned();
    let root = project.trusted().root;
    assert!(read_for_audit(&sealed(&project, "bob", "bob"), &root).is_ok());
    let forged = read_for_audit(&sealed(&project, "alice", "bob"), &root);
    assert!(matches!(forged, Err(ApprovalError::Principal { .. })), "{forged:?}");
}

#[test]
fn a_forged_signature_is_not_reported_as_a_key_that_is_missing() {
    let project = Project::planned();
    let root = project.trusted().root;
    let id = |person: &str| key_of(person).public().fingerprint().to_string();
    for (named, is_missing) in [(id("mallory"), true), (id("bob"), false), (String::new(), false)] {
        let mut file = sealed(&project, "bob", "mallory");
        file.bytes = String::from_utf8(file.bytes).unwrap().replace(&id("mallory"), &named).into();
        let error = authenticate(&file, project.digest(), &root).unwrap_err();
        assert_eq!(matches!(error, ApprovalError::UnknownKey { .. }), is_missing, "{error}");
    }
}

#[test]
fn a_copy_of_an_approval_is_no_further_approval() {
    let project = Project::approved();
    let copied = project.attestations().approvals.remove(0);
    project.write_approval_file("copy.intoto.json", &copied.bytes);
    let checks = verify_offline(VerifyInputs {
        submission: &countersign_gate::Submission::Draft,
        plan: &std::fs::read(project.plan_file("plan.json")).unwrap(),
        attestations: &project.attestations(),
        trusted: &project.trusted(),
        ledger: None,
        worker: env!("CARGO_BIN_EXE_countersign").as_ref(),
        now: now(),
    });
    assert_eq!(checks.unwrap().approvals().len(), 2);
}

#[test]
fn an_approval_from_the_future_does_not_withdraw_a_rejection() {
    let project = Project::approved();
    let (mut no, mut yes) = (project.approval("carol"), project.approval("carol"));
    no.decision = Decision::Reject;
    (yes.approved_at, yes.expires_at) = (now().plus_seconds(3_600), now().plus_seconds(7_200));
    project.write_approval(&key_of("carol"), no);
    project.write_approval(&key_of("carol"), yes);
    project.assert_apply_refused(Code::ApprovalInvalid, "carol rejected the plan");
}
