//! Verifies envelopes with Python's `securesystemslib`.

use std::process::Command;

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Approval, ApprovalId, Decision, Statement};
use countersign_core::trust::envelope::seal;

use crate::support::trust::{label, public, python, run, secret};

fn approval() -> Approval {
    Approval {
        decision: Decision::Approve,
        approval_id: ApprovalId::from_random([1; 16]),
        principal: label("alice"),
        approved_at: "2026-01-01T12:01:00Z".parse().unwrap(),
        expires_at: "2026-01-01T20:00:00Z".parse().unwrap(),
        policy_digest: Digest::of(b"policy"),
        trust_version: "7".to_owned(),
        renderer: "countersign 0.1.0".to_owned(),
        reason: String::new(),
        withdraws: Vec::new(),
        project_id: None,
        accepts: Vec::new(),
    }
}

#[test]
fn securesystemslib_accepts_what_is_sealed_and_not_what_is_changed() {
    let folder = tempfile::tempdir().unwrap();
    let statement = Statement { plan: Digest::of(b"plan"), predicate: approval() };
    let sealed = seal(&statement.to_bytes().unwrap(), &secret(1)).unwrap();
    let (file, key) = (folder.path().join("a.intoto.json"), folder.path().join("a.pub"));
    std::fs::write(&file, &sealed).unwrap();
    std::fs::write(&key, public(1).to_openssh()).unwrap();
    let check = || {
        let mut command = Command::new(python());
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/oracles/interop/check.py");
        command.arg(script).arg("dsse").arg(&file).arg(&key);
        command
    };
    let said = run(&mut check());
    assert_eq!(said.trim(), format!("dsse urn:countersign:approval:v1 {}", Digest::of(b"plan")));
    let text = String::from_utf8(sealed).unwrap().replacen("payload\":\"eyJ", "payload\":\"eyK", 1);
    std::fs::write(&file, text).unwrap();
    assert!(!check().output().unwrap().status.success());
}
