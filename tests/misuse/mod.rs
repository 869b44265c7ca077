//! What must not compile. Each case is compared with the compiler's own messages, so that it cannot
//! fail for another reason.
//!
//! The cases are compiled against the libraries that this test is linked with. `trybuild` would build
//! every dependency a second time.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::trust::run;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Asks Cargo for the files of this project's libraries and of `serde`, by the name of the crate.
fn libraries() -> BTreeMap<String, PathBuf> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["test", "--frozen", "--no-run", "--test=system", "--message-format=json"]);
    // Cargo sets these for a test. Build scripts that watch them would run again.
    for (name, _) in std::env::vars() {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    let mut libraries = BTreeMap::new();
    for line in run(cargo.current_dir(ROOT)).lines() {
        let artifact: Value = serde_json::from_str(line).unwrap();
        let Some(name) = artifact["target"]["name"].as_str() else { continue };
        let Some(file) = artifact["filenames"][0].as_str() else { continue };
        if file.ends_with(".rlib") && (name.starts_with("countersign") || name == "serde") {
            libraries.insert(name.to_owned(), PathBuf::from(file));
        }
    }
    libraries
}

/// What the compiler says of a file that it must refuse.
fn compiler_errors(case: &Path, libraries: &BTreeMap<String, PathBuf>) -> String {
    let scratch = tempfile::tempdir().unwrap();
    let mut rustc = Command::new(std::env::var_os("RUSTC").unwrap_or("rustc".into()));
    rustc.args(["--edition=2024", "--emit=metadata", "--error-format=short", "--allow=warnings"]);
    rustc.arg("--out-dir").arg(scratch.path());
    rustc.arg(format!("-Ldependency={}", libraries["serde"].parent().unwrap().display()));
    for (name, file) in libraries {
        rustc.arg(format!("--extern={name}={}", file.display()));
    }
    let output = rustc.arg(case.strip_prefix(ROOT).unwrap()).current_dir(ROOT).output().unwrap();
    assert!(!output.status.success(), "{} compiles", case.display());
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn permissions_and_masked_text_cannot_be_forged_copied_or_stored() {
    let libraries = libraries();
    for entry in std::fs::read_dir(Path::new(ROOT).join("tests/misuse/cases")).unwrap() {
        let case = entry.unwrap().path();
        let name = case.file_stem().unwrap().to_str().unwrap();
        insta::assert_snapshot!(name, compiler_errors(&case, &libraries));
    }
}
