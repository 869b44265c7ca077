//! Builds kustomizations with the real Kustomize.
//!
//! Flux lets a kustomization read files outside its folder. Lifting that restriction here would let
//! a pull request read this machine's files. Instead, each kustomization is rewritten into a folder
//! that has a copy of every file it names, local or downloaded. A reference that is overlooked then
//! fails the build, and cannot go unrecorded.

pub(super) mod charts;
pub(super) mod ksops;
mod names;
mod origins;
mod references;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_manifest::kustomization::{patches, resolve, resources, split};
use countersign_manifest::object;
use serde_json::Value;

use super::engine::Engine;
use super::failure::{Built, Failure};
use super::inputs::Inputs;
use super::output::{Output, parse_documents};
use super::program::{Invocation, Tool};
use super::tree::{Files, Tree, join};
use super::value::{Fields, digest, items_mut};
use references::Rewriter;

/// The maximum nesting of kustomizations.
const MAX_DEPTH: usize = 32;

/// A self-contained kustomization. It refers to its bases as `../NAME`.
#[derive(Clone, Debug)]
pub(super) struct Overlay {
    /// Contains the digest of its files, and so of its bases.
    name: String,
    files: Files,
    /// Each with the entry that named it.
    bases: Vec<(String, Arc<Overlay>)>,
    /// The folder that it was made from.
    folder: String,
    /// The entry that named each of the files.
    entries: BTreeMap<String, String>,
    /// Whether the paths of files may get into the objects.
    has_build_metadata: bool,
}

/// A folder of a source.
#[derive(Clone, Copy)]
pub(super) struct Place<'p> {
    pub(super) tree: &'p Tree,
    pub(super) folder: &'p str,
}

impl Overlay {
    /// Differs whenever the output may.
    pub(super) fn digest(&self) -> String {
        digest(&(&self.name, self.has_build_metadata.then(|| self.origins())))
    }

    pub(super) fn invocation(&self, tool: Tool) -> Invocation {
        Invocation { tool, arguments: vec![format!("./{}", self.name)], files: self.all_files() }
    }

    /// Its own files and those of its bases.
    pub(super) fn all_files(&self) -> Files {
        let mut files = Files::new();
        self.collect(&mut BTreeSet::new(), &mut files);
        files
    }

    fn collect<'o>(&'o self, seen: &mut BTreeSet<&'o str>, files: &mut Files) {
        if seen.insert(&self.name) {
            files
                .extend(self.files.iter().map(|(path, one)| (join(&self.name, path), one.clone())));
            self.bases.iter().for_each(|(_, base)| base.collect(seen, files));
        }
    }
}

/// Whether Kustomize refuses a kustomization as empty. Flux adds a setting to the one that it builds.
pub(super) fn has_no_setting(kustomization: &Value) -> bool {
    let mut members = kustomization.members("").into_iter();
    members.all(|(name, member)| member.is_null() || name == "apiVersion" || name == "kind")
}

impl Engine {
    /// Reads the kustomization of a folder.
    pub(super) fn kustomization(&self, place: Place<'_>, inputs: &mut Inputs) -> Built<Value> {
        let Place { tree, folder } = place;
        let path = tree.kustomization(folder).unwrap_or_else(|| join(folder, "kustomization.yaml"));
        self.document(tree, &path, inputs).inspect_err(|_| {
            inputs.record(tree, folder);
            // Kustomize may be able to read what is not valid here.
            inputs.lost_track |= tree.is_local && tree.contains(&path);
        })
    }

    /// Makes `kustomization` self-contained, as if it were the file in that folder.
    pub(super) fn rewrite(
        &self,
        place: Place<'_>,
        kustomization: Value,
        inputs: &mut Inputs,
    ) -> Overlay {
        Rewriter::new(self, place, &[], inputs).rewrite(kustomization)
    }

    pub(super) fn build_overlay(&self, overlay: &Overlay) -> Built<Arc<Output>> {
        self.step(&("kustomize", &overlay.name), |_| {
            let tool = Tool::StandaloneKustomize;
            let printed = self
                .invoke(&overlay.invocation(tool), "UTC")
                .map_err(|error| self.failure_of(tool, overlay.restore_names(error)))?;
            parse_documents("the output of Kustomize", &charts::without_marks(printed))
        })
    }

    /// Rewrites the kustomization of a folder. `above` identifies those that led to it.
    fn overlay(
        &self,
        place: Place<'_>,
        above: &[String],
        inputs: &mut Inputs,
    ) -> Built<Arc<Overlay>> {
        let key = format!("{} {}", place.tree.id, place.folder);
        let cycle = Failure::in_files("kustomizations include each other");
        if above.contains(&key) || above.len() > MAX_DEPTH || inputs.gaps.contains(&cycle) {
            inputs.record(place.tree, "");
            return Err(cycle);
        }
        let traced = self.overlays.get(&key).unwrap_or_else(|| {
            let (above, mut own) =
                ([above, std::slice::from_ref(&key)].concat(), Inputs::default());
            let overlay = self.kustomization(place, &mut own).map(|kustomization| {
                Arc::new(Rewriter::new(self, place, &above, &mut own).rewrite(kustomization))
            });
            // Where a cycle is cut depends on where it was entered.
            match own.gaps.contains(&cycle) {
                true => Arc::new((overlay, own)),
                false => self.overlays.get_or(&key, || Arc::new((overlay, own))),
            }
        });
        inputs.extend(&traced.1);
        traced.0.clone()
    }

    /// Records the local resources and patches of a kustomization, without building anything.
    pub(super) fn record_listed(&self, Place { tree, folder }: Place<'_>, inputs: &mut Inputs) {
        let mut open = vec![folder.to_owned()];
        while let Some(path) = open.pop() {
            match tree.kustomization(&path) {
                Some(file) if inputs.paths.insert(file.clone()) => {
                    let value = self.document(tree, &file, inputs).unwrap_or_default();
                    let entries = resources(&value).chain(patches(&value));
                    open.extend(entries.filter_map(|entry| resolve(&path, entry)));
                }
                Some(_) => {}
                None => inputs.record(tree, &path),
            }
        }
    }

    /// Records all that a folder could be built from, when it is not known how it is built.
    pub(super) fn record_reachable(&self, tree: &Tree, folder: &str, inputs: &mut Inputs) {
        let mut reached = Inputs::default();
        let files = tree.subtree(folder, &mut reached).unwrap_or_default();
        for path in files.keys().filter(|_| !folder.is_empty()).map(|path| join(folder, path)) {
            let (folder, name) = split(&path);
            let place = Place { tree, folder };
            if object::is_kustomization_name(name) {
                let _only_inputs_matter = self.overlay(place, &[], &mut reached);
            } else if name == "Chart.yaml" {
                let _only_inputs_matter = self.chart(place, &mut reached);
            }
        }
        inputs.paths.extend(reached.paths);
    }
}

/// Adds an entry to a list such as `images`, in place of the one with the same name.
pub(super) fn set_by_name(kustomization: &mut Value, list: &str, entry: Value) {
    match items_mut(kustomization, list).iter_mut().find(|one| one.at("name") == entry.at("name")) {
        Some(known) => *known = entry,
        None => kustomization.slot(list).push(entry),
    }
}
