//! The official clients over stdio and HTTP, with protocol 2026-07-28 and its predecessor.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::http::Http;
use crate::support::project::Project;
use crate::support::trust::{python, run};

/// What each of them finds.
const FOUND: &str = "2025-11-25 waiting\n2026-07-28 waiting\n";

fn here(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}

/// Runs a client against a server on each of the two ways.
fn speaks(client: impl Fn() -> Command) {
    let project = Project::planned();
    let root = project.root();
    let mut command = client();
    command.args(["stdio", env!("CARGO_BIN_EXE_countersign")]).env("HOME", root.join("home"));
    command.env("COUNTERSIGN_STATE", root.join("state"));
    assert_eq!(run(command.current_dir(root.join("shop"))), FOUND);
    let server = Http::of(&project);
    assert_eq!(run(client().args([&server.url, &server.header])), FOUND);
}

#[test]
fn the_python_client_works() {
    speaks(|| {
        let mut command = Command::new(python());
        command.arg(here("tests/agents/mcp/client.py"));
        command
    });
}

#[test]
fn the_typescript_client_works() {
    let installed = crate::support::programs::installed("mcp");
    // It finds the client's package from where it lies.
    let script = installed.join("client.mjs");
    std::fs::write(&script, include_str!("client.mjs")).unwrap();
    speaks(|| {
        let mut command = Command::new("node");
        command.arg(&script);
        command
    });
}
