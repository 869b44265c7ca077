//! The documentation: README.md is short, links lead somewhere, examples are valid, and the reference
//! pages are complete.

mod examples;
mod links;
mod mentions;
mod reference;

use std::path::Path;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Paths of the pages, relative to `docs/`.
fn names() -> Vec<String> {
    let mut names = Vec::new();
    for directory in ["", "guides/", "reference/"] {
        for entry in std::fs::read_dir(root().join("docs").join(directory)).unwrap() {
            names.push(format!("{directory}{}", entry.unwrap().file_name().display()));
        }
    }
    names.retain(|name| name.ends_with(".md"));
    names
}

/// The text of a page in `docs/`.
fn page(name: &str) -> String {
    std::fs::read_to_string(root().join("docs").join(name)).unwrap()
}
