//! The paths of the repository that a target's deployment depends on.

use std::collections::BTreeSet;

use countersign_manifest::kustomization::split;

use super::helm::is_side_values_file;
use super::inputs::Inputs;
use super::tree::{Tree, join, relative};
use crate::discovery::repository::ancestors_and_root;

/// Files and whole folders, from the repository root. The empty path is the whole repository.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reads(BTreeSet<String>);

impl Reads {
    /// Whether `path` is one of the files, or in one of the folders.
    pub fn reads(&self, path: &str) -> bool {
        ancestors_and_root(path).any(|above| self.0.contains(above))
    }

    /// The files and folders, sorted.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        self.0.iter()
    }

    /// Adds what a build has read from `tree`.
    pub(super) fn add(&mut self, inputs: &Inputs, tree: &Tree) {
        self.add_paths(inputs.paths.iter(), inputs, tree);
    }

    /// The same without the paths that the build only may read.
    pub(super) fn add_known(&mut self, inputs: &Inputs, tree: &Tree) {
        self.add_paths(inputs.paths.difference(&inputs.guessed_paths), inputs, tree);
    }

    fn add_paths<'p>(
        &mut self,
        paths: impl Iterator<Item = &'p String>,
        inputs: &Inputs,
        tree: &Tree,
    ) {
        for path in paths {
            if inputs.ignores_side_values_of(path) {
                self.add_chart(path, tree);
            } else {
                self.0.insert(path.clone());
            }
        }
    }

    /// Adds a chart without the values files beside it. Those that a release names are recorded
    /// by that release.
    fn add_chart(&mut self, folder: &str, tree: &Tree) {
        self.0.extend(["templates", "charts", "crds"].map(|name| join(folder, name)));
        self.0.extend(tree.submodules_around(folder).cloned());
        for (path, _) in tree.entries(folder) {
            if !is_side_values_file(relative(path, folder)) && !self.reads(path) {
                self.0.insert(path.clone());
            }
        }
    }

    /// Adds the files by which Argo CD and Flux change what they build from `folder`. Call it last.
    pub(super) fn add_deployer_files(&mut self, folder: &str, tree: &Tree) {
        let overrides = tree.entries(folder).map(|(path, _)| path).filter(|path| {
            let (parent, name) = split(path);
            parent == folder && name.starts_with(".argocd-source") && name.ends_with(".yaml")
        });
        let folders: BTreeSet<&str> =
            self.0.iter().flat_map(|path| ancestors_and_root(path)).collect();
        let ignore_files = folders.into_iter().map(|folder| join(folder, ".sourceignore"));
        let ignore_files: Vec<String> = ignore_files.filter(|path| tree.contains(path)).collect();
        self.0.extend(overrides.cloned().chain(ignore_files));
    }
}

impl Extend<String> for Reads {
    fn extend<I: IntoIterator<Item = String>>(&mut self, paths: I) {
        self.0.extend(paths);
    }
}
