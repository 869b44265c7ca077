//! The package of each crate holds every file that the compiler read for it, so it builds on its own.

use std::path::{Component, Path, PathBuf};

use crate::support::cargo::{self, Library};
use crate::support::trust::run;

/// Resolves `..`, but no symbolic link: `cargo package` puts a copy in the place of a link.
fn normalize(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            normal.pop();
        } else {
            normal.push(component);
        }
    }
    normal
}

/// Sources, templates and embedded files, from the compiler's file of dependencies.
fn files_read(library: &Library) -> Vec<PathBuf> {
    let stem = library.file.file_stem().unwrap().to_str().unwrap().strip_prefix("lib").unwrap();
    let rules = std::fs::read_to_string(library.file.with_file_name(format!("{stem}.d"))).unwrap();
    // Each file has a rule of its own, without prerequisites.
    let files = rules.lines().filter_map(|line| line.strip_suffix(':'));
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    files.map(|file| normalize(&root.join(file.replace("\\ ", " ")))).collect()
}

fn files_packaged(library: &Library) -> Vec<PathBuf> {
    let mut cargo = cargo::command();
    cargo.args([
        "package",
        "--list",
        "--allow-dirty",
        "--package",
        &library.name.replace('_', "-"),
    ]);
    let folder = library.manifest.parent().unwrap();
    run(&mut cargo).lines().map(|file| folder.join(file)).collect()
}

#[test]
fn every_package_holds_what_it_embeds_and_the_licence() {
    let mut libraries = cargo::libraries();
    libraries.retain(Library::is_own);
    assert!(libraries.len() > 10);
    for library in libraries {
        let mut needed = files_read(&library);
        assert!(needed.contains(&library.manifest.with_file_name("src/lib.rs")), "{needed:?}");
        needed.push(library.manifest.with_file_name("LICENSE"));
        let packaged = files_packaged(&library);
        needed.retain(|file| !packaged.contains(file));
        assert!(needed.is_empty(), "the package of {} lacks {needed:#?}", library.name);
    }
}
