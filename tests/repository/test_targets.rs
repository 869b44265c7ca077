//! Every file of tests is compiled into exactly one test target, so none is forgotten or run twice.

use std::path::{Path, PathBuf};

use crate::repository::layering::sources;

/// Folders with Rust files that are no modules of a test target.
const NO_MODULES: [&str; 2] = ["tests/tools/installer", "tests/repository/misuse/cases"];

/// The first files of the test targets, here or in a crate.
const TARGETS: [&str; 3] = ["tests/main.rs", "tests/system.rs", "tests/simulation/main.rs"];

/// Adds a file and those of its modules, which are in `folder`.
fn add_file(file: &Path, folder: &Path, compiled: &mut Vec<PathBuf>) {
    let source = syn::parse_file(&std::fs::read_to_string(file).unwrap()).unwrap();
    compiled.push(file.to_owned());
    add_modules(&source.items, folder, compiled);
}

fn add_modules(items: &[syn::Item], folder: &Path, compiled: &mut Vec<PathBuf>) {
    for item in items {
        let syn::Item::Mod(module) = item else { continue };
        // Only helpers are included by their path.
        if module.attrs.iter().any(|attribute| attribute.path().is_ident("path")) {
            continue;
        }
        let inner = folder.join(module.ident.to_string());
        if let Some((_, items)) = &module.content {
            add_modules(items, &inner, compiled);
        } else if inner.with_extension("rs").exists() {
            add_file(&inner.with_extension("rs"), &inner, compiled);
        } else {
            add_file(&inner.join("mod.rs"), &inner, compiled);
        }
    }
}

#[test]
fn every_file_of_tests_belongs_to_one_target() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = Vec::new();
    for folder in ["tests", "crates"] {
        sources(&root.join(folder), &mut files);
    }
    files.retain(|file| {
        let file = file.strip_prefix(root).unwrap();
        let is_source = file.iter().any(|folder| folder == "src");
        !is_source && !NO_MODULES.iter().any(|folder| file.starts_with(folder))
    });
    let mut compiled = Vec::new();
    for file in &files {
        if TARGETS.iter().any(|target| file.ends_with(target)) {
            add_file(file, file.parent().unwrap(), &mut compiled);
        }
    }
    for file in files {
        let targets = compiled.iter().filter(|other| **other == file).count();
        assert!(targets > 0, "{} is listed in no main.rs or system.rs", file.display());
        let text = std::fs::read_to_string(&file).unwrap();
        let has_tests = text.lines().any(|line| line.trim() == "#[test]");
        assert!(targets == 1 || !has_tests, "the tests of {} run twice", file.display());
    }
}
