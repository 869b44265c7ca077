//! The project that a history is written for.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::random;
use countersign_project::files;

use crate::history::History;
use crate::process::Stage;

/// Commits a project in which alice and bob approve what carol asks for. Returns its folder.
pub(crate) fn create_project(stage: &Stage<'_>) -> PathBuf {
    let project = stage.root.join("project");
    History::write_manifests(&project);
    let keys = files::open_folder(stage.root).and_then(|top| top.ensure_private_folder("keys"));
    let keys = keys.expect("a directory for keys");
    for person in ["alice", "bob", "carol"] {
        let seed = random::bytes::<32>().expect("random bytes");
        SecretKey::create(&keys, person, person, &seed).expect("a key is made");
    }
    stage.run(&["init", "--person", "carol", "--key", "../keys/carol.pub"]);
    for person in ["alice", "bob"] {
        stage.run(&[
            "trust",
            "add",
            person,
            "--key",
            &format!("../keys/{person}.pub"),
            "--role",
            "approver",
        ]);
    }
    stage.run(&["trust", "quorum", "prod", "--require", "approver=2"]);
    let config = fs::read_to_string(project.join("countersign.toml")).expect("it was written");
    fs::write(
        project.join("countersign.toml"),
        config.replace("kind = \"local\"", "kind = \"git\""),
    )
    .expect("it is written");
    git(&project, &["init", "--quiet", "--initial-branch", "main"], &[]);
    git(&project, &["add", "--all"], &[]);
    git(&project, &["commit", "--quiet", "--message", "All of it"], &[]);
    project
}

pub(crate) fn git(folder: &Path, arguments: &[&str], input: &[u8]) {
    let settings =
        ["user.name=Carol", "user.email=carol@example.com", "commit.gpgsign=false", "gc.auto=0"];
    let mut command = Command::new("git");
    command.args(settings.iter().flat_map(|setting| ["-c", setting])).args(arguments);
    let mut child =
        command.current_dir(folder).stdin(Stdio::piped()).spawn().expect("git is there");
    child.stdin.take().expect("a pipe").write_all(input).expect("git reads it");
    assert!(child.wait().expect("git ends").success(), "git {arguments:?}");
}
