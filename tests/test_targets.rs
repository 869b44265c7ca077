//! Every file of tests is compiled into exactly one test target, so none is forgotten or run twice.

use std::path::{Path, PathBuf};

/// Folders with Rust files that are no modules of a test target.
const NO_MODULES: [&str; 2] = ["tests/.installer", "tests/misuse/cases"];

/// The Rust files in a folder and below it.
fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(rust_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files
}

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
    let tests = root.join("tests");
    let mut compiled = Vec::new();
    for target in ["main.rs", "system.rs"] {
        add_file(&tests.join(target), &tests, &mut compiled);
    }
    for file in rust_files(&tests) {
        if NO_MODULES.iter().any(|folder| file.starts_with(root.join(folder))) {
            continue;
        }
        let targets = compiled.iter().filter(|other| **other == file).count();
        assert!(targets > 0, "{} is in neither main.rs nor system.rs", file.display());
        let text = std::fs::read_to_string(&file).unwrap();
        let has_tests = text.lines().any(|line| line.trim() == "#[test]");
        assert!(targets == 1 || !has_tests, "the tests of {} run twice", file.display());
    }
}
