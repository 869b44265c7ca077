//! Accepting a denial outside of a pull request: the prompts, the statement, and the apply.

use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::{Approval, Statement};
use countersign_core::trust::envelope::Envelope;
use countersign_core::trust::sign::Sign as _;
use serde_json::{Value, json};

use crate::support::project::{PLAN, Project, key_of};

const CLAIM: &str = "\
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], volumeName: disk}
";

const DROP: &str = "\
apiVersion: countersign/v1
kind: Proposal
name: change
operations:
- delete: {apiVersion: v1, kind: PersistentVolumeClaim, namespace: shop, name: data}
";

fn write_volume(project: &Project, reclaim: &str) {
    let volume = format!(
        "apiVersion: v1\nkind: PersistentVolume\nmetadata: {{name: disk}}\n\
         spec: {{persistentVolumeReclaimPolicy: {reclaim}, claimRef: {{namespace: shop, name: data}}}}\n"
    );
    std::fs::write(project.file("manifests/disk.yaml"), volume).unwrap();
}

fn dropping(project: Project) -> Project {
    std::fs::write(project.file("manifests/shop/data.yaml"), CLAIM).unwrap();
    project.with_plan(DROP)
}

fn accept(project: &Project, person: &str, rule: &str) {
    let (key, digest) = (format!("../keys/{person}"), project.digest().to_string());
    let risks = "--acknowledge=data-loss,outage";
    project.run_ok(&["approve", PLAN, "--key", &key, "--digest", &digest, risks, "--accept", rule]);
}

fn review(project: &Project) -> Value {
    let said = project.run(&["review", PLAN, "-o", "json"]);
    serde_json::from_str::<Value>(&said.out).unwrap()[0].take()
}

#[test]
fn a_denial_stays_one_until_the_whole_quorum_has_accepted_it() {
    let project = dropping(Project::new());
    let approve = ["approve", PLAN, "--key", "../keys/alice"];
    let declined = project.run_interactive("y\n", &approve);
    declined.assert_message(Code::Error, "declined: nothing was signed");
    let signed = project.run_interactive("data\n", &approve);
    signed.assert_message(Code::Ok, "You accept what policy data_loss denies.");

    project.assert_apply_refused(Code::PolicyDenied, "1 of 2 required approvals (alice)");
    let half = review(&project);
    assert_eq!(half["states"], json!(["DENIED"]));
    assert_eq!(half["verdict"]["deny"][0]["rule"], "countersign.destruction.data_loss");

    accept(&project, "bob", "countersign.destruction.data_loss");
    let whole = review(&project);
    assert_eq!((&whole["states"], &whole["verdict"]["deny"]), (&json!(["APPROVED"]), &json!([])));
    assert_eq!(whole["verdict"]["accepted"], half["verdict"]["deny"]);
    project.apply().assert_code(Code::Ok);
    assert!(!project.file("manifests/shop/data.yaml").exists());
}

#[test]
fn whoever_approved_without_accepting_is_asked_again() {
    let project = dropping(Project::new());
    for person in ["alice", "bob"] {
        project.write_approval(&key_of(person), project.approval(person));
    }
    project.assert_apply_refused(Code::PolicyDenied, "does not accept the denial data_loss");
    for person in ["alice", "bob"] {
        let (key, digest) = (format!("../keys/{person}"), project.digest().to_string());
        let risks = ["--acknowledge=data-loss", "--accept=data_loss"];
        project.run_ok(&[&["approve", "--key", &key, "--digest", &digest], &risks[..]].concat());
    }
    project.apply().assert_code(Code::Ok);
}

#[test]
fn a_loss_that_has_become_certain_stops_the_apply() {
    let project = Project::new();
    write_volume(&project, "Delete");
    // A file that names the claim and cannot be read leaves the loss open.
    let broken = project.file("manifests/broken.yaml");
    std::fs::write(&broken, "kind: PersistentVolumeClaim\nmetadata: {name: data\n").unwrap();
    let project = dropping(project);
    ["alice", "bob"].into_iter().for_each(|person| accept(&project, person, "data_loss"));
    std::fs::remove_file(broken).unwrap();
    project.assert_apply_refused(Code::PlanStale, "data_loss denies it now");
}

#[test]
fn a_denial_that_appears_after_the_approval_stops_the_apply() {
    let project = Project::new();
    write_volume(&project, "Retain");
    std::fs::write(project.file("policies/settings.json"), r#"{"settings": {"max_deletes": 0}}"#)
        .unwrap();
    let project = dropping(project);
    for person in ["alice", "bob"] {
        accept(&project, person, "too_many_deletes,stateful_removed,data_loss");
    }
    project.verify().assert_code(Code::Ok);
    write_volume(&project, "Delete");
    project.assert_apply_refused(Code::PlanStale, "PersistentVolumeClaim shop/data");
}

#[test]
fn without_the_setting_a_denial_is_final() {
    let project = dropping(Project::new().with_final_denials());
    let digest = project.digest().to_string();
    let all = ["--key=../keys/alice", "--acknowledge=data-loss", "--accept=data_loss"];
    let said = project.run(&[&["approve", PLAN, "--digest", &digest], &all[..]].concat());
    said.assert_message(Code::PolicyDenied, "create policies/settings.json");
    assert!(project.run(&["doctor"]).out.contains("`acceptable-denials`"));
}

#[test]
fn only_an_approval_that_accepts_something_has_the_member() {
    let project = dropping(Project::new());
    let predicate = project.approval("alice");
    let plain = Statement { plan: project.digest(), predicate }.to_bytes().unwrap();
    let plain = String::from_utf8(plain).unwrap();
    assert!(!plain.contains("accepts"), "{plain}");
    let empty = plain.replace("\"approvalId\"", "\"accepts\":[],\"approvalId\"");
    assert!(Statement::<Approval>::from_bytes(empty.as_bytes()).is_err());

    accept(&project, "alice", "data_loss");
    let envelope = Envelope::parse(&project.attestations().approvals[0].bytes).unwrap();
    let signed = envelope.verify(&[key_of("alice").public()]).unwrap();
    let statement: Value = serde_json::from_slice(signed.payload()).unwrap();
    let object = "/PersistentVolumeClaim/shop/data";
    assert_eq!(
        statement["predicate"]["accepts"],
        json!([{"rule": "data_loss", "object": object, "certainty": "unknown", "count": "1"}])
    );
}
