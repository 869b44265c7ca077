//! Locates the third-party programs that tests run.

use std::path::{Path, PathBuf};
use std::process::Command;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The folder that kubectl is in.
pub(crate) fn kubectl() -> PathBuf {
    let answer =
        Command::new(root().join("tests/kubernetes/install")).arg("--print").output().unwrap();
    let text = String::from_utf8(answer.stdout).unwrap();
    let found = text.lines().find_map(|line| line.strip_prefix("kubectl ")).unwrap();
    Path::new(found).parent().unwrap().to_owned()
}

/// The folder that Helm is in.
pub(crate) fn helm() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap();
    let own = root().join(".cache/helm/bin");
    let mut folders = std::env::split_paths(&path).chain([own]);
    folders.find(|folder| folder.join("helm").is_file()).expect("tests/run installs Helm")
}
