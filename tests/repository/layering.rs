//! The order of the crates, and what Cargo cannot say about them.

use std::path::{Path, PathBuf};
use std::process::Command;

use regex::Regex;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn manifest(folder: &str) -> toml::Table {
    std::fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap().parse().unwrap()
}

/// The folders of the crates, from the bottom up. The last is the program's, `.`.
pub(crate) fn crates() -> Vec<String> {
    let workspace = manifest(".");
    let members = workspace["workspace"]["default-members"].as_array().unwrap();
    members.iter().map(|folder| folder.as_str().unwrap().to_owned()).collect()
}

pub(crate) fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|end| end == "rs") {
            found.push(path);
        }
    }
}

/// The Rust files in these folders that match `pattern`.
fn files_matching(folders: &[&str], pattern: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for folder in folders {
        sources(&root().join(folder), &mut files);
    }
    let pattern = Regex::new(pattern).unwrap();
    files.retain(|file| pattern.is_match(&std::fs::read_to_string(file).unwrap()));
    files
}

/// Fails if a crate, with all of its features, links one whose name starts with one of `unwanted`.
fn assert_links_none(name: &str, unwanted: &[&str]) {
    let tree = Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--locked", "--all-features", "--edges=normal"])
        .args(["--prefix=none", "--package", name])
        .current_dir(root())
        .output()
        .unwrap();
    let linked = String::from_utf8(tree.stdout).unwrap();
    assert!(linked.contains("serde_json"), "{}", String::from_utf8_lossy(&tree.stderr));
    for start in unwanted {
        assert!(!linked.lines().any(|line| line.starts_with(start)), "{name} links {start}");
    }
}

#[test]
fn a_crate_uses_only_those_before_it() {
    let mut before: Vec<String> = Vec::new();
    for folder in crates() {
        let manifest = manifest(&folder);
        let dependencies = manifest["dependencies"].as_table().unwrap().keys();
        for used in dependencies.filter(|name| name.starts_with("countersign")) {
            assert!(before.contains(used), "{folder} uses {used}");
        }
        before.push(manifest["package"]["name"].as_str().unwrap().to_owned());
    }
}

#[test]
fn the_gate_links_no_cluster_or_aws_client() {
    // `render` is named too, because the program switches its downloads on.
    for name in ["countersign-gate", "countersign-render"] {
        assert_links_none(name, &["kube", "k8s", "aws-sdk", "aws-config", "object_store"]);
    }
}

#[test]
fn documents_plans_and_policies_link_no_runtime_and_no_client() {
    for name in ["countersign-core", "countersign-plan", "countersign-policy"] {
        assert_links_none(name, &["tokio", "kube", "k8s", "aws", "hyper", "reqwest", "cap-std"]);
    }
}

#[test]
fn signatures_are_checked_without_yaml_or_risk_rules() {
    assert_links_none("countersign-core", &["countersign-manifest", "countersign-risk", "granit"]);
}

#[test]
fn documents_and_plans_are_opened_without_io() {
    let io = r"\bstd::(\{|fs|process|env|os|path|io::[Ss]td|net::(Tcp|Udp|ToSocket))|::now(_utc)?\b|print(ln)?!";
    let files = files_matching(
        &["crates/core/src", "crates/manifest/src", "crates/risk/src", "crates/plan/src"],
        io,
    );
    assert!(files.is_empty(), "{files:#?}");
}

#[test]
fn a_preview_uses_nothing_that_executes() {
    let kinds = ["directory", "kubernetes", "cloudformation", "opentofu"];
    for folder in kinds.map(|kind| format!("crates/targets/{kind}/src/preview")) {
        let files = files_matching(&[&folder], r"\bexecute::|::execute\b");
        assert!(files.is_empty(), "{files:#?}");
    }
}

#[test]
fn the_core_and_the_interfaces_match_on_no_target_kind() {
    let folders = [
        "crates/plan/src",
        "crates/gate/src",
        "crates/review/src",
        "crates/commands/src",
        "crates/snippets/src",
        "crates/assist/src",
        "crates/terminal/src",
        "crates/setup/src/ci",
        "crates/setup/src/doctor",
        "crates/setup/src/init",
        "src/web",
        "src/cli",
    ];
    let mut files = files_matching(&folders, r"\bTarget(Identity)?::[A-Z]");
    let dispatchers = ["crates/plan/src/check", "crates/commands/src/targets/kinds.rs"];
    files.retain(|file| !dispatchers.iter().any(|path| file.starts_with(root().join(path))));
    assert!(files.is_empty(), "ask the target's traits instead: {files:#?}");
}

#[test]
fn a_feature_names_no_crate_that_only_the_tests_use() {
    // `cargo build` accepts that, and `cargo install` does not.
    for folder in crates() {
        let manifest = manifest(&folder);
        let features = manifest.get("features").and_then(toml::Value::as_table);
        let lists = features.into_iter().flat_map(|features| features.values());
        for entry in lists.flat_map(|list| list.as_array().unwrap()) {
            if let Some((name, _)) = entry.as_str().unwrap().split_once('/') {
                assert!(manifest["dependencies"].get(name).is_some(), "{folder}: {entry}");
            }
        }
    }
}
