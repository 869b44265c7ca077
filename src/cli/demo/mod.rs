//! `countersign demo`: runs the real binary end to end on a sample project. Fails if any expected
//! refusal does not happen.

mod fixtures;
mod runner;
mod scenario;

use std::path::{Path, PathBuf};
use std::time::Instant as Monotonic;

use clap::Args;
use countersign_commands::session::keys::random_hex;
use countersign_core::document::exit_code::Code;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::random;
use countersign_project::files::{self, Folder, Mode};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use runner::DemoRunner;

/// Show the workflow on a sample project, in a scratch directory
///
/// Example: countersign demo
#[derive(Debug, Args)]
pub(super) struct DemoArgs {
    /// The directory to create for the demo; defaults to a new temporary directory
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

pub(super) fn run(args: &DemoArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let began = Monotonic::now();
    let root = create_demo_folder(args, session)?;
    set_up(&root)?;
    let program = session.process().program.clone();
    let mut stage = DemoRunner::new(&program, root.path(), session);
    scenario::run(&mut stage, &root)?;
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
            .hint("name a directory that does not exist: the demo makes it"));
    }
    if let Ok(Some(tree)) = files::git_work_tree_above(&path) {
        return Err(WorkflowError::new(
            Code::Error,
            format!("{} is inside the Git work tree {}", path.display(), tree.display()),
        )
        .hint("the demo makes private keys; name a directory outside of every checkout"));
    }
    let parent = path.parent().unwrap_or(Path::new("."));
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let parent = files::open_folder(parent)?;
    parent.ensure_folder(name).map_err(WorkflowError::from)
}

/// The scratch project: a shop, and the keys of three people.
fn set_up(root: &Folder) -> Result<(), WorkflowError> {
    for (path, text) in fixtures::MANIFESTS {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let folder = root.ensure_folder(&format!("shop/manifests/{folder}"))?;
        folder.create(name, fixtures::with_sizes(text).as_bytes(), Mode::Open)?;
    }
    let keys = root.ensure_private_folder("keys")?;
    for person in ["carol", "alice", "bob"] {
        let seed = random::bytes::<32>().map_err(WorkflowError::general)?;
        SecretKey::create(&keys, person, person, &seed).map_err(WorkflowError::general)?;
    }
    Ok(())
}

/// Explains how to check the results with independent tools.
fn closing_message(root: &Path, ssh_keygen: bool) -> String {
    let root = root.display();
    // Without `ssh-keygen`, Bob's approval is an envelope like Alice's.
    let signature = match ssh_keygen {
        false => "",
        true => {
            "\x20 for f in plans/grow-archive/approvals/bob-*.json; do\n\
             \x20   printf 'bob namespaces=\"approval.v1@countersign\" %s\\n' \"$(cat ../keys/bob.pub)\" > ../allowed\n\
             \x20   ssh-keygen -Y verify -f ../allowed -I bob -n approval.v1@countersign -s \"$f.sig\" < \"$f\"\n\
             \x20 done\n"
        }
    };
    format!(
        "\nCheck it with tools that know nothing of Countersign:\n\
         \x20 cd {root}/shop\n\
         \x20 sha256sum plans/grow-archive/plan.json\n\
         {signature}\
         Then remove that directory, and run `countersign diff HEAD` in a repository of your own.\n"
    )
}
