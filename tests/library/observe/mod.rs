//! Observes folders and clusters: what is read, what is refused, and the results of operations.

mod kind_scope;
mod items;
mod patches;
mod evaluation;
mod tree;

use std::path::Path;

use countersign_core::document::ids::Label;
use countersign_directory::preview::{ObserveError, observe};
use countersign_manifest::document::content::Content;
use countersign_plan::check::{FileTexts, Observed};
use countersign_project::config::{Config, DirectoryTarget, Limits, Target};

use crate::support::proposal::parse_proposal;

fn label(text: &str) -> Label {
    text.parse().unwrap()
}

/// The target `m` of the folder `m`, with these lines in its entry.
fn target(lines: &str) -> DirectoryTarget {
    target_of("m", lines)
}

fn target_of(path: &str, lines: &str) -> DirectoryTarget {
    let text = format!(
        "name = \"a\"\n[environments.prod.targets.m]\nkind = \"directory\"\npath = \"{path}\"\n{lines}\n"
    );
    let config = Config::parse(&text).unwrap();
    match config.target(&label("prod"), &label("m")).unwrap() {
        Target::Directory(target) => target.clone(),
        other => panic!("{other:?}"),
    }
}

/// A project whose folder `m` has these files, made in this order.
fn project(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("m")).unwrap();
    for (name, text) in files {
        let path = folder.path().join("m").join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    folder
}

fn configmap(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: s\ndata:\n  a: {value}\n"
    )
}

/// What the operations (lines of YAML) make of a project's folder.
fn observed(
    project: &Path,
    target: &DirectoryTarget,
    operations: &str,
) -> Result<Observed, ObserveError> {
    let text = format!(
        "apiVersion: countersign/v1\nkind: Proposal\nname: one\nenvironment: prod\ntarget: m\noperations:\n{operations}"
    );
    let proposal = parse_proposal("a", text);
    observe(proposal, project, target, &Limits::default())
}

/// The error and everything it came from, in one text.
fn said(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(inner) = source {
        text = format!("{text}: {inner}");
        source = inner.source();
    }
    text
}

/// The contents of the files that an observation of a folder affects.
fn old_texts(seen: &Observed) -> &std::collections::BTreeMap<String, Option<String>> {
    let Content::Files(FileTexts::Before(texts, _)) = &seen.content else { panic!("no files") };
    texts
}
