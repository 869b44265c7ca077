//! `countersign demo`: runs the real binary end to end on a sample project. Fails if any expected
//! refusal does not happen.

mod fixtures;
mod runner;

use std::path::{Path, PathBuf};
use std::time::Instant as Monotonic;

use clap::Args;
use countersign_commands::workflow::keys::random_hex;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_plan::diff;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::random;
use countersign_project::files::{self, Folder, Mode};
use countersign_project::workflow_error::WorkflowError;

use super::session::Session;
use runner::{DemoRunner, Expectation};

/// Run an end-to-end demo on a sample project: five refusals, one apply
///
/// Example: countersign demo
#[derive(Debug, Args)]
pub(super) struct DemoArgs {
    /// The folder to create for the demo; defaults to a new temporary folder
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

pub(super) fn run(args: &DemoArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let began = Monotonic::now();
    let root = create_demo_folder(args, session)?;
    set_up(&root)?;
    let program = session.process().program.clone();
    let mut stage = DemoRunner::new(&program, root.path(), session);
    run_scenario(&mut stage, &root)?;
    let ssh_keygen = stage.is_installed("ssh-keygen");
    let DemoRunner { refused, applied, failures: wrong, .. } = stage;
    let seconds = began.elapsed().as_secs();
    session.print(&format!("\n{refused} refused, {applied} applied, {seconds} s\n"));
    if !wrong.is_empty() {
        return Err(WorkflowError::new(Code::Error, "the demo did not run as expected")
            .because_all(wrong)
            .hint("please report this with the whole output"));
    }
    session.print(&closing_message(root.path(), ssh_keygen));
    Ok(Code::Ok)
}

fn create_demo_folder(args: &DemoArgs, session: &Session<'_, '_>) -> Result<Folder, WorkflowError> {
    let path = match &args.keep {
        Some(path) => session.path(path),
        None => std::env::temp_dir().join(format!("countersign-demo-{}", random_hex::<4>()?)),
    };
    if path.exists() {
        return Err(WorkflowError::new(Code::Error, format!("{} already exists", path.display()))
            .hint("name a folder that does not exist: the demo makes it"));
    }
    if let Ok(Some(tree)) = files::git_work_tree_above(&path) {
        return Err(WorkflowError::new(
            Code::Error,
            format!("{} is inside the Git work tree {}", path.display(), tree.display()),
        )
        .hint("the demo makes private keys; name a folder outside of every checkout"));
    }
    let parent = path.parent().unwrap_or(Path::new("."));
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let parent = files::open_folder(parent)?;
    parent.ensure_folder(name).map_err(WorkflowError::from)
}

/// The scratch project: a shop, two proposals, and the keys of three people.
fn set_up(root: &Folder) -> Result<(), WorkflowError> {
    for (path, text) in fixtures::MANIFESTS {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let folder = root.ensure_folder(&format!("shop/manifests/{folder}"))?;
        folder.create(name, text.as_bytes(), Mode::Open)?;
    }
    root.create("answer.md", fixtures::ANSWER.as_bytes(), Mode::Open)?;
    root.create("drop-db.yaml", fixtures::DROP_DB.as_bytes(), Mode::Open)?;
    let keys = root.ensure_private_folder("keys")?;
    for person in ["carol", "alice", "bob"] {
        let seed = random::bytes::<32>().map_err(WorkflowError::general)?;
        SecretKey::create(&keys, person, person, &seed).map_err(WorkflowError::general)?;
    }
    Ok(())
}

fn run_scenario(stage: &mut DemoRunner<'_, '_, '_>, root: &Folder) -> Result<(), WorkflowError> {
    const APPLY: &[&str] = &["apply", "plans/scale-web", "--trusted", "."];
    stage.narrate("1. Nothing of yours is touched. No network, no account.");
    stage.narrate(&format!("   Everything happens in {}, and stays there.", root.path().display()));
    stage.print_command(&format!("export COUNTERSIGN_STATE={}/state", root.path().display()));
    stage.print_command(&format!("cd {}/shop", root.path().display()));
    stage
        .run(&["init", "--person", "carol", "--key", "../keys/carol.pub"], Expectation::Succeeds)?;
    for person in ["alice", "bob"] {
        let key = format!("../keys/{person}.pub");
        stage.run(
            &["trust", "add", person, "--key", &key, "--role", "approver"],
            Expectation::Succeeds,
        )?;
    }
    stage.run(&["trust", "quorum", "prod", "--require", "approver=2"], Expectation::Succeeds)?;

    stage.narrate("\n2. A model's answer becomes a plan. Its digest is plain sha256sum.");
    stage.run(
        &["plan", "-f", "../answer.md", "--requested-by", "carol", "--model", "example/model-1"],
        Expectation::Succeeds,
    )?;
    let digest = digest(root)?;
    stage.sha256sum("plans/scale-web/plan.json", &digest.to_string())?;

    stage.narrate("\n3. Without approvals it is not applied.");
    let before = checksum(root)?;
    stage.run(APPLY, Expectation::Refused(Code::ApprovalRequired))?;
    stage.expect_unchanged("the manifests", before, checksum(root)?);

    stage.narrate("\n4. A destructive proposal is denied by policy.");
    stage.run(
        &["plan", "-f", "../drop-db.yaml", "--requested-by", "carol"],
        Expectation::Succeeds,
    )?;
    stage.run(&["policy", "check", "plans/drop-db"], Expectation::Refused(Code::PolicyDenied))?;

    stage.narrate("\n5. Two people approve; then one digit of the plan is changed.");
    approve(stage, &digest)?;
    let plan = root.folder("shop/plans/scale-web")?;
    let bytes = plan.read("plan.json", 64 << 20)?;
    let text = String::from_utf8_lossy(&bytes).replacen("\"replicas\":5", "\"replicas\":9", 1);
    stage.narrate("   In plan.json, \"replicas\":5 becomes \"replicas\":9.");
    plan.replace("plan.json", text.as_bytes(), Mode::Open)?;
    stage.run(APPLY, Expectation::Refused(Code::PlanIntegrity))?;
    stage.narrate("   And back.");
    plan.replace("plan.json", &bytes, Mode::Open)?;

    stage.narrate("\n6. Somebody edits the live file.");
    let folder = root.folder("shop/manifests/shop")?;
    let web = folder.read("web.yaml", 1 << 20)?;
    let edited = String::from_utf8_lossy(&web).replacen("replicas: 3", "replicas: 4", 1);
    stage.narrate("   In manifests/shop/web.yaml, replicas: 3 becomes replicas: 4.");
    folder.replace("web.yaml", edited.as_bytes(), Mode::Open)?;
    stage.run(APPLY, Expectation::Refused(Code::PlanStale))?;
    stage.narrate("   And back.");
    folder.replace("web.yaml", &web, Mode::Open)?;

    stage.narrate("\n7. What was approved is applied: exactly the reviewed lines.");
    let old: Vec<(String, Vec<u8>)> = read_manifests(root)?;
    stage.run(APPLY, Expectation::Applies)?;
    let mut changed = String::new();
    for ((path, before), (_, after)) in old.iter().zip(read_manifests(root)?.iter()) {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        changed.push_str(&diff::unified(Some(&text(before)), Some(&text(after)), path));
    }
    stage.print_section("what changed on the disk, as diff -u:", &changed);

    stage.narrate("\n8. An approval is good for one apply.");
    stage.run(APPLY, Expectation::Refused(Code::ApprovalInvalid))
}

/// Alice signs through Countersign. Bob signs with plain `ssh-keygen`, if it is installed.
fn approve(stage: &mut DemoRunner<'_, '_, '_>, digest: &Digest) -> Result<(), WorkflowError> {
    let digest = digest.to_string();
    let sign = |key| ["-q", "approve", "plans/scale-web", "--key", key, "--digest", &digest];
    stage.run_abbreviated(&sign("../keys/alice"))?;
    if !stage.is_installed("ssh-keygen") {
        stage.narrate(
            "   (ssh-keygen is not installed here: Bob uses his key through Countersign, too)",
        );
        return stage.run_abbreviated(&sign("../keys/bob"));
    }
    stage.run_abbreviated(&[&sign("../keys/bob.pub")[..], &["--prepare"]].concat())?;
    stage.sign_with_ssh_keygen("plans/scale-web/approvals", "bob-", "../keys/bob")
}

fn digest(root: &Folder) -> Result<Digest, WorkflowError> {
    let folder = root.folder("shop/plans/scale-web")?;
    let bytes = folder.read("plan.json", 64 << 20)?;
    Ok(Digest::of(&bytes))
}

/// Reads every manifest with its path, in a fixed order.
fn read_manifests(root: &Folder) -> Result<Vec<(String, Vec<u8>)>, WorkflowError> {
    let mut found = Vec::new();
    for (path, _) in fixtures::MANIFESTS {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let folder = root.folder(&format!("shop/manifests/{folder}"))?;
        let bytes = folder.read(name, 1 << 20)?;
        found.push((format!("manifests/{path}"), bytes));
    }
    Ok(found)
}

/// One digest over all manifests.
fn checksum(root: &Folder) -> Result<Digest, WorkflowError> {
    let mut all = Vec::new();
    for (path, bytes) in read_manifests(root)? {
        all.extend_from_slice(path.as_bytes());
        all.extend_from_slice(Digest::of(&bytes).as_bytes());
    }
    Ok(Digest::of(&all))
}

/// Explains how to check the results with independent tools.
fn closing_message(root: &Path, ssh_keygen: bool) -> String {
    let root = root.display();
    // Without `ssh-keygen`, Bob's approval is an envelope like Alice's.
    let signature = match ssh_keygen {
        false => "",
        true => {
            "\x20 for f in plans/scale-web/approvals/bob-*.json; do\n\
             \x20   printf 'bob namespaces=\"approval.v1@countersign\" %s\\n' \"$(cat ../keys/bob.pub)\" > ../allowed\n\
             \x20   ssh-keygen -Y verify -f ../allowed -I bob -n approval.v1@countersign -s \"$f.sig\" < \"$f\"\n\
             \x20 done\n"
        }
    };
    format!(
        "\nCheck it with tools that know nothing of Countersign:\n\
         \x20 cd {root}/shop\n\
         \x20 sha256sum plans/scale-web/plan.json\n\
         {signature}\
         Everything is in {root}; remove it when you have seen it.\n"
    )
}
