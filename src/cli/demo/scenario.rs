//! The story of the demo: the first steps of the README, and five attempts to get past them.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::files::{Folder, Mode};
use countersign_project::workflow_error::WorkflowError;

use super::runner::{DemoRunner, Expectation};

const PLAN: &str = "plans/scale-web";
/// The check of a pull request, under the rules of a checkout of `main`.
const CHECK: &[&str] = &["verify", "--pr", "--trusted", "../main"];
const MAX_FILE_BYTES: u64 = 64 << 20;

pub(super) fn run(stage: &mut DemoRunner<'_, '_, '_>, root: &Folder) -> Result<(), WorkflowError> {
    let manifests = root.folder("shop/manifests/shop")?;
    let place = root.path().display();
    stage.narrate(&format!("A sample shop in {place}. Nothing of yours is touched."));
    stage.git(&["init", "-b", "main"])?;
    commit(stage, "Our manifests")?;

    stage.narrate("\n1. Look at an edit. This one drops the database, and a policy denies it.");
    manifests.replace("db.yaml", super::fixtures::without_database().as_bytes(), Mode::Open)?;
    let denied = Expectation::Refused(Code::PolicyDenied);
    stage.run(&["diff", "--fail-on", "deny"], denied, &["OUTAGE"])?;
    stage.git(&["restore", "."])?;

    stage
        .narrate("\n2. After `countersign init`, Carol edits a manifest on a branch and plans it.");
    create_project(stage)?;
    stage.git(&["switch", "-c", "scale-web"])?;
    edit(&manifests, "web.yaml", "replicas: 3", "replicas: 5")?;
    stage.run(&["plan"], Expectation::Succeeds, &["Scales", "PLAN", "sha256"])?;
    commit(stage, "More web")?;

    stage.narrate("\n3. The check of her pull request fails until Alice and Bob have approved.");
    stage.run(CHECK, Expectation::Refused(Code::ApprovalRequired), &["Error"])?;

    stage.narrate("\n4. Both run `countersign approve`. Then Carol changes 5 replicas to 9.");
    let plan = root.folder(&format!("shop/{PLAN}"))?;
    approve(stage, &Digest::of(&plan.read("plan.json", MAX_FILE_BYTES)?))?;
    commit(stage, "Approvals")?;
    edit(&manifests, "web.yaml", "replicas: 5", "replicas: 9")?;
    commit(stage, "Even more web")?;
    stage.run(CHECK, Expectation::Refused(Code::PlanStale), &["Error"])?;

    stage.narrate("\n5. She edits the plan to match. That does not help either.");
    edit(&plan, "plan.json", "replicas: 5", "replicas: 9")?;
    let altered = Expectation::Refused(Code::PlanIntegrity);
    stage.run(&["verify", PLAN, "--trusted", "../main"], altered, &["Error"])?;
    stage.git(&["reset", "--hard", "HEAD^"])?;

    stage.narrate("\n6. With that undone, the check passes. The merge uses the approvals up.");
    stage.run(CHECK, Expectation::Succeeds, &["The "])?;
    stage.git(&["switch", "main"])?;
    stage.git(&["merge", "--no-ff", "-m", "Merge scale-web", "scale-web"])?;
    stage.run(&["ci", "merged", "--base", "HEAD^"], Expectation::Applies, &["Applied"])?;
    let used = Expectation::Refused(Code::ApprovalInvalid);
    stage.run(&["apply", PLAN, "--trusted", "."], used, &["Hint"])
}

/// Makes the project of Carol, in which Alice and Bob approve.
fn create_project(stage: &mut DemoRunner<'_, '_, '_>) -> Result<(), WorkflowError> {
    stage.run_unseen(&["init", "--person", "carol", "--key", "../keys/carol.pub"])?;
    for person in ["alice", "bob"] {
        let key = format!("../keys/{person}.pub");
        stage.run_unseen(&["trust", "add", person, "--key", &key, "--role", "approver"])?;
    }
    stage.run_unseen(&["trust", "quorum", "prod", "--require", "approver=2"])?;
    commit(stage, "Countersign")?;
    stage.git(&["worktree", "add", "--detach", "../main", "main"])
}

/// Alice signs through Countersign. Bob signs with plain `ssh-keygen`, if it is installed.
fn approve(stage: &mut DemoRunner<'_, '_, '_>, digest: &Digest) -> Result<(), WorkflowError> {
    let digest = digest.to_string();
    let sign = |key| ["approve", PLAN, "--key", key, "--digest", &digest];
    stage.run_unseen(&sign("../keys/alice"))?;
    if !stage.is_installed("ssh-keygen") {
        return stage.run_unseen(&sign("../keys/bob"));
    }
    stage.run_unseen(&[&sign("../keys/bob.pub")[..], &["--prepare"]].concat())?;
    stage.sign_with_ssh_keygen(&format!("{PLAN}/approvals"), "bob-", "../keys/bob")
}

fn commit(stage: &mut DemoRunner<'_, '_, '_>, subject: &str) -> Result<(), WorkflowError> {
    stage.git(&["add", "-A"])?;
    stage.git(&["commit", "-m", subject])
}

fn edit(folder: &Folder, name: &str, old: &str, new: &str) -> Result<(), WorkflowError> {
    let bytes = folder.read(name, MAX_FILE_BYTES)?;
    let edited = String::from_utf8_lossy(&bytes).replace(old, new);
    Ok(folder.replace(name, edited.as_bytes(), Mode::Open)?)
}
