//! The story of the demo: a model's answer is denied, corrected, signed and applied.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::files::{Folder, Mode};
use countersign_project::workflow_error::WorkflowError;

use super::fixtures::{FIRST_ANSWER, PRICES, SECOND_ANSWER};
use super::runner::{DemoRunner, Expectation};

const PLAN: &str = "plans/grow-archive";

const APPLY: &[&str] = &["apply", PLAN, "--trusted", "."];

/// Every line starts with this.
const ALL_LINES: &[&str] = &[""];

const MAX_FILE_BYTES: u64 = 64 << 20;

pub(super) fn run(stage: &mut DemoRunner<'_, '_, '_>, root: &Folder) -> Result<(), WorkflowError> {
    let place = root.path().display();
    stage.narrate(&format!("A sample shop in {place}. Nothing of yours is touched."));
    stage.narrate("The model's answers are stored, so this needs no API key and no network.");
    stage.narrate(
        "With a model of your own, `countersign ask --plan` gets the answer and plans it.",
    );
    create_project(stage, root)?;

    stage.narrate(
        "\n1. Carol asks a model for a larger archive, and more memory for db. Its answer would destroy data.",
    );
    plan_answer(stage, root, FIRST_ANSWER, "new-archive")?;
    let denied = Expectation::Refused(Code::PolicyDenied);
    stage.run(&["apply", "plans/new-archive", "--trusted", "."], denied, &["Error"])?;

    stage
        .narrate("\n2. She tells it to keep the data. This plan passes, but nobody has signed it.");
    plan_answer(stage, root, SECOND_ANSWER, "grow-archive")?;
    stage.run(APPLY, Expectation::Refused(Code::ApprovalRequired), &["Error"])?;

    stage.narrate("\n3. Alice and Bob read that review, and sign its digest with their SSH keys.");
    let plan = root.folder(&format!("shop/{PLAN}"))?;
    let signed = plan.read("plan.json", MAX_FILE_BYTES)?;
    approve(stage, &Digest::of(&signed))?;

    stage.narrate("\n4. Somebody changes 50Gi to 500Gi in the signed plan.");
    let tampered = String::from_utf8_lossy(&signed).replace("50Gi", "500Gi");
    plan.replace("plan.json", tampered.as_bytes(), Mode::Open)?;
    stage.run(APPLY, Expectation::Refused(Code::PlanIntegrity), &["Error"])?;
    plan.replace("plan.json", &signed, Mode::Open)?;

    stage.narrate(
        "\n5. The signed bytes are applied. That leaves a receipt, and uses the approvals up.",
    );
    stage.run(APPLY, Expectation::Applies, ALL_LINES)?;
    stage.run(&["log", PLAN], Expectation::Succeeds, ALL_LINES)?;
    stage.run(APPLY, Expectation::Refused(Code::ApprovalInvalid), &["Error"])
}

/// Shows a model's answer, and the review of its plan.
fn plan_answer(
    stage: &mut DemoRunner<'_, '_, '_>,
    root: &Folder,
    answer: &str,
    name: &str,
) -> Result<(), WorkflowError> {
    root.replace("answer.json", answer.as_bytes(), Mode::Open)?;
    stage.narrate("   $ cat ../answer.json");
    answer.lines().for_each(|line| stage.quote(line));
    stage.run(&["plan", "-f", "../answer.json", "--name", name], Expectation::Succeeds, ALL_LINES)
}

/// Makes the project of Carol, in which Alice and Bob approve.
fn create_project(stage: &mut DemoRunner<'_, '_, '_>, root: &Folder) -> Result<(), WorkflowError> {
    stage.git(&["init", "-b", "main"])?;
    commit(stage, "Our manifests")?;
    stage.run_unseen(&["init", "--person", "carol", "--key", "../keys/carol.pub"])?;
    for person in ["alice", "bob"] {
        let key = format!("../keys/{person}.pub");
        stage.run_unseen(&["trust", "add", person, "--key", &key, "--role", "approver"])?;
    }
    stage.run_unseen(&["trust", "quorum", "prod", "--require", "approver=2"])?;
    root.ensure_folder("shop/policies")?.replace("prices.yaml", PRICES.as_bytes(), Mode::Open)?;
    commit(stage, "Countersign")
}

/// Alice signs through Countersign. Bob signs with plain `ssh-keygen`, if it is installed.
fn approve(stage: &mut DemoRunner<'_, '_, '_>, digest: &Digest) -> Result<(), WorkflowError> {
    let digest = digest.to_string();
    let sign = |key| ["approve", PLAN, "--key", key, "--digest", &digest];
    stage.run(&sign("../keys/alice"), Expectation::Succeeds, &["Approved", "Signed"])?;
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
