//! A pull request that changes 10 files among 20,000 manifests: how long it takes to plan its edits, and to
//! check it. `cargo bench --bench requests` prints the fastest of some runs of the release build. Nothing
//! is asserted about time.
#![expect(clippy::expect_used, reason = "a measurement stops at the first surprise")]

#[path = "../folders/process.rs"]
#[expect(dead_code, reason = "another measurement uses the rest")]
mod process;
mod closed;
mod overlay;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use countersign_core::document::ids::Digest;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::random;
use countersign_project::files;

use process::Stage;

const FILES: usize = 20_000;
const EDITED: usize = 10;
const RUNS: usize = 5;

fn main() {
    let root = std::env::temp_dir().join(format!("countersign-requests-{}", std::process::id()));
    let project = root.join("project");
    let files: Vec<PathBuf> = (0..FILES).map(|number| manifest(&project, number)).collect();
    let top = files::open_folder(&root).expect("the directory opens");
    let keys = top.ensure_private_folder("keys").expect("a directory for keys");
    let seed = random::bytes::<32>().expect("random bytes");
    SecretKey::create(&keys, "carol", "carol", &seed).expect("a key is made");
    let stage = Stage { root: &root, program: Path::new(env!("CARGO_BIN_EXE_countersign")) };
    stage.run(&["init", "--person", "carol", "--key", "../keys/carol.pub"]);
    git(&project, &["init", "--quiet"]);
    commit(&project, "All of it");
    git(&project, &["worktree", "add", "--quiet", "--detach", "../trusted"]);
    git(&project, &["switch", "--quiet", "--create", "more"]);
    // Of one team: the built-in policies deny a change of many namespaces.
    for file in files.iter().take(EDITED) {
        let text = fs::read_to_string(file).expect("the manifest is there");
        fs::write(file, text.replace("replicas: 2", "replicas: 3")).expect("it is written");
    }
    let planned = stage.fastest(RUNS, &["plan"]);
    let bytes = fs::read(project.join("plans/more/plan.json")).expect("plan.json is there");
    let digest = Digest::of(&bytes).to_string();
    stage.run(&["approve", "plans/more", "--digest", &digest, "--key", "../keys/carol"]);
    commit(&project, "Approved");
    let checked = stage.fastest(RUNS, &["verify", "--request", "--trusted", "../trusted"]);
    println!("{EDITED} edited files among {FILES} manifests:");
    for (name, used) in [("plan", planned), ("verify --request", checked)] {
        let (wall, cpu) = (used.wall.as_secs_f64(), used.cpu.as_secs_f64());
        println!("{name:<20}{wall:>8.2} s{cpu:>8.2} s of processor time");
    }
    fs::remove_dir_all(&root).expect("the temporary directory goes");
    fs::create_dir_all(&root).expect("an empty directory");
    let keys = files::open_folder(&root).and_then(|top| top.ensure_private_folder("keys"));
    SecretKey::create(&keys.expect("a directory for keys"), "carol", "carol", &seed)
        .expect("a key is made");
    overlay::measure(&root);
    closed::measure(&root);
    fs::remove_dir_all(&root).expect("the temporary directory goes");
}

fn manifest(project: &Path, number: usize) -> PathBuf {
    let folder = project.join(format!("manifests/team-{:03}", number / 100));
    fs::create_dir_all(&folder).expect("a directory for manifests");
    let path = folder.join(format!("app-{number}.yaml"));
    let space = format!("team-{:03}", number / 100);
    let text = format!(
        "# Owned by {space}.\napiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: app-{number}\n  namespace: {space}\nspec:\n  replicas: 2\n  selector:\n    matchLabels: {{app: app-{number}}}\n  template:\n    metadata:\n      labels: {{app: app-{number}}}\n    spec:\n      containers:\n      - name: web\n        image: registry.example/app-{number}:1.4.2\n"
    );
    fs::write(&path, text).expect("the manifest is written");
    path
}

fn commit(project: &Path, message: &str) {
    git(project, &["add", "--all"]);
    git(project, &["commit", "--quiet", "--message", message]);
}

fn git(folder: &Path, arguments: &[&str]) {
    let person = ["-c", "user.name=Person", "-c", "user.email=person@example.com"];
    let ended = Command::new("git")
        .args(person)
        .args(["-c", "commit.gpgsign=false"])
        .args(arguments)
        .current_dir(folder)
        .status();
    assert!(ended.expect("git is there").success(), "git {arguments:?}");
}
