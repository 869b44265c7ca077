//! Finds the folders and files that may be entry points, without building any.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::{commented_items, is_within, split};
use countersign_manifest::object;
use countersign_project::environment_names::environment_in;
use serde_json::Value;

use super::application::Kind;
use super::argocd::directory::picks_files;
use super::engine::Engine;
use super::failure::Built;
use super::flux::instance::Root;
use super::inputs::Inputs;
use super::kustomize::Place;
use super::output::parse_documents;
use super::tree::{Tree, join, locate};
use super::unknown::declares_applications;
use super::value::Fields;
use crate::discovery::repository::{ancestors_and_root, is_retired};

/// A folder or file that has applications.
pub(super) struct Candidate {
    pub(super) controller: Renderer,
    /// If another entry point reads all of these files, it deploys the folder.
    pub(super) marks: BTreeSet<String>,
}

impl Engine {
    /// The files of the project that declare applications, with their controllers.
    fn declarations<'t>(&self, tree: &'t Tree) -> Built<BTreeMap<&'t String, Renderer>> {
        let files = tree.own_files().filter(|(path, _)| {
            path.strip_prefix(&self.setup.prefix).is_some_and(|inner| !is_retired(inner))
                && object::is_manifest_name(path)
                && !self.is_plan_file(path)
                && !path.split('/').any(|name| name.starts_with('.'))
        });
        self.load(files.clone().map(|(_, blob)| blob))?;
        let (mut found, mut releases) = (BTreeMap::new(), BTreeMap::new());
        for (path, bytes) in files.filter_map(|(path, blob)| Some((path, blob.loaded()?))) {
            let text = String::from_utf8_lossy(bytes);
            if text.contains("argoproj.io/v1alpha1") && declares_applications(bytes) {
                found.insert(path, Renderer::Argocd);
            } else if ["kustomize.toolkit.", "fluxcd.controlplane.io/"]
                .iter()
                .any(|group| text.contains(group))
                && declares_applications(bytes)
            {
                found.insert(path, Renderer::Flux);
            } else if text.contains("apiVersion: helm.toolkit.fluxcd.io/") {
                releases.insert(path, Renderer::Flux);
            }
        }
        Ok(if found.is_empty() { releases } else { found })
    }

    /// The charts, outermost kustomizations and plain folders that have applications.
    pub(super) fn candidates(&self, tree: &Tree) -> Built<BTreeMap<String, Candidate>> {
        let mut reads = BTreeMap::new();
        for (path, _) in tree.own_files().filter(|(path, _)| path.starts_with(&self.setup.prefix)) {
            let ((folder, name), mut inputs) = (split(path), Inputs::default());
            if object::is_kustomization_name(name) {
                self.record_listed(Place { tree, folder }, &mut inputs);
                reads.insert(path, inputs.paths);
            }
        }
        let declarations = self.declarations(tree)?;
        let instance_roots = instance_roots(tree);
        if self.setup.reads_more {
            drop_wrappers(&mut reads, &declarations, &instance_roots, tree);
        }
        let included =
            reads.iter().flat_map(|(own, paths)| paths.iter().filter(move |one| one != own));
        let included: BTreeSet<&String> = included.collect();
        let mut found = BTreeMap::new();
        for (&file, &controller) in &declarations {
            let charts = ancestors_and_root(file).map(|folder| join(folder, "Chart.yaml"));
            let outermost =
                reads.iter().filter(|(own, all)| all.contains(file) && !included.contains(*own));
            let mut marks: Vec<String> = outermost.map(|(own, _)| (*own).clone()).collect();
            let chart = charts.filter(|chart| tree.contains(chart)).last();
            // Helm renders no manifest that lies beside Chart.yaml, so that makes no chart an entry point.
            let is_stray = chart.as_ref().is_some_and(|chart| split(chart).0 == split(file).0)
                && !split(file).1.contains("values");
            marks.extend(chart.filter(|_| !is_stray));
            let is_in_plain_folder = !is_stray && tree.kustomization(split(file).0).is_none();
            if marks.is_empty() && is_in_plain_folder {
                let is_of_flux = self.setup.reads_more && controller == Renderer::Flux;
                if is_of_flux && is_catalog(split(file).0, &included, &declarations) {
                    continue;
                }
                let is_of_argo_cd = self.setup.reads_more && controller == Renderer::Argocd;
                match lister_of_neighbors(file, &reads, &declarations).filter(|_| is_of_argo_cd) {
                    None => marks.push(file.clone()),
                    Some(lister) if has_commented_out(lister, file, tree) => {}
                    // The directory as a whole would deploy those neighbors a second time.
                    Some(_) => {
                        let alone = Candidate { controller, marks: [file.clone()].into() };
                        found.insert(file.clone(), alone);
                    }
                }
            } else if marks.is_empty() && deploys_own_folder(file, tree) {
                found.insert(file.clone(), Candidate { controller, marks: [file.clone()].into() });
            }
            for mark in marks {
                let mut folder = split(&mark).0;
                if controller == Renderer::Flux
                    && !(self.setup.reads_more && is_own_root(folder, tree))
                {
                    folder = root_above(folder, &instance_roots, tree);
                }
                // The kustomization of a root may leave out the files that say where Flux starts.
                let of_root = reads.keys().find(|file| split(file).0 == folder);
                let of_root = of_root.filter(|_| folder != split(&mark).0);
                let new = Candidate { controller, marks: BTreeSet::new() };
                let candidate = found.entry(folder.to_owned()).or_insert(new);
                candidate.marks.insert(of_root.map_or(mark, |file| (*file).clone()));
            }
        }
        Ok(separate_files(found, tree))
    }
}

/// Takes out each kustomization that only wraps a root of Flux, as one for validation in CI does. Nothing
/// deploys it, and it lists both a root that deploys itself and what that root deploys elsewhere.
fn drop_wrappers(
    reads: &mut BTreeMap<&String, BTreeSet<String>>,
    declarations: &BTreeMap<&String, Renderer>,
    instance_roots: &BTreeSet<String>,
    tree: &Tree,
) {
    // The file of each Flux Kustomization, with the kustomization that it builds.
    let mut builds: Vec<(&String, String)> = Vec::new();
    for (file, _) in declarations.iter().filter(|(_, controller)| **controller == Renderer::Flux) {
        let objects = objects_in(file, tree).into_iter();
        let applications = objects.filter(|object| Kind::of(object) == Some(Kind::Kustomization));
        let folders = applications.filter_map(|object| locate("", object.text("spec/path")).ok());
        builds.extend(folders.filter_map(|folder| Some((*file, tree.kustomization(&folder)?))));
    }
    let mut wrappers = BTreeSet::new();
    for (own_file, root) in &builds {
        let Some(of_root) = reads.get(root).filter(|read| read.contains(*own_file)) else {
            continue;
        };
        let elsewhere = builds
            .iter()
            .filter(|(file, built)| of_root.contains(*file) && !of_root.contains(built));
        let elsewhere = Vec::from_iter(elsewhere.map(|(_, built)| built));
        let above = reads.iter().filter(|(own, read)| {
            is_within(root, split(own).0)
                && read.contains(root)
                && elsewhere.iter().any(|built| read.contains(*built))
        });
        wrappers.extend(above.map(|(own, _)| *own));
    }
    wrappers.retain(|own| {
        !instance_roots.contains(split(own).0) && builds.iter().all(|(_, built)| built != *own)
    });
    reads.retain(|own, _| !wrappers.contains(own));
}

/// The folders that a FluxInstance inside them makes the root of its cluster.
fn instance_roots(tree: &Tree) -> BTreeSet<String> {
    let mut roots = BTreeSet::new();
    for (file, blob) in tree.own_files() {
        let text = String::from_utf8_lossy(blob.loaded().unwrap_or_default());
        if !text.contains("\nkind: FluxInstance") {
            continue;
        }
        let objects = objects_in(file, tree);
        let folders = objects.iter().filter_map(|instance| Root::of(instance, "")?.folder());
        roots.extend(folders.filter(|folder| !folder.is_empty() && is_within(file, folder)));
    }
    roots
}

/// Whether the files of `flux bootstrap` point at their own folder, instead of the one above it.
fn is_own_root(folder: &str, tree: &Tree) -> bool {
    objects_in(&join(folder, "gotk-sync.yaml"), tree).iter().any(|object| {
        Kind::of(object) == Some(Kind::Kustomization)
            && locate("", object.text("spec/path")).is_ok_and(|path| path == folder)
    })
}

/// The folder that Flux is known to start from to reach this one, or else this one.
fn root_above<'f>(folder: &'f str, instance_roots: &'f BTreeSet<String>, tree: &Tree) -> &'f str {
    // `flux bootstrap` puts its own files into a subfolder of the entry point.
    if tree.contains(&join(folder, "gotk-sync.yaml")) {
        return split(folder).0;
    }
    instance_roots.iter().rfind(|root| is_within(folder, root)).map_or(folder, String::as_str)
}

/// The kustomization above a file that lists other applications of its directory one by one.
fn lister_of_neighbors<'t>(
    file: &str,
    reads: &BTreeMap<&'t String, BTreeSet<String>>,
    declarations: &BTreeMap<&String, Renderer>,
) -> Option<&'t String> {
    let directory = split(file).0;
    let is_neighbor = |path: &String| split(path).0 == directory && declarations.contains_key(path);
    let mut above = reads.iter().filter(|(own, _)| is_within(file, split(own).0));
    above.find(|(_, paths)| paths.iter().any(is_neighbor)).map(|(own, _)| *own)
}

/// Whether kustomizations pick several applications of a folder one by one. Those that none picks are not in
/// use. The folder of a cluster may lend its files to another, and is no catalog.
fn is_catalog(
    folder: &str,
    included: &BTreeSet<&String>,
    declarations: &BTreeMap<&String, Renderer>,
) -> bool {
    let own = declarations.keys().filter(|path| split(path).0 == folder);
    !folder.contains("cluster")
        && environment_in(folder).is_none()
        && own.filter(|path| included.contains(**path)).count() > 1
}

fn has_commented_out(kustomization: &str, file: &str, tree: &Tree) -> bool {
    let bytes = tree.files.get(kustomization).and_then(|blob| blob.loaded());
    let text = String::from_utf8_lossy(bytes.unwrap_or_default());
    commented_items(&text)
        .any(|item| locate(split(kustomization).0, item).is_ok_and(|path| path == file))
}

/// Where no cluster gets a folder as a whole, gives each of its files a candidate instead.
fn separate_files(
    folders: BTreeMap<String, Candidate>,
    tree: &Tree,
) -> BTreeMap<String, Candidate> {
    let mut candidates = BTreeMap::new();
    for (folder, candidate) in folders {
        let controller = candidate.controller;
        if controller == Renderer::Argocd
            && (are_alternatives(&candidate.marks, tree)
                || lie_beside_their_objects(&candidate.marks, &folder, tree))
        {
            for file in candidate.marks {
                candidates.insert(file.clone(), Candidate { controller, marks: [file].into() });
            }
        } else {
            candidates.insert(folder, candidate);
        }
    }
    candidates
}

/// Whether files such as `apps-prod.yaml` and `apps-test.yaml` all declare one application, so that no
/// cluster can have two of them. Without an environment in a name, that is more likely a mistake. If most
/// names have one, two such files are enough.
fn are_alternatives(files: &BTreeSet<String>, tree: &Tree) -> bool {
    let named = files.iter().filter(|file| environment_in(split(file).1).is_some()).count();
    if files.len() < 2 || named == 0 {
        return false;
    }
    let needed = if named * 2 > files.len() { 2 } else { files.len() };
    let mut counts = BTreeMap::<_, usize>::new();
    for application in files.iter().flat_map(|file| applications_in(file, tree)) {
        *counts.entry(application).or_default() += 1;
    }
    counts.into_values().any(|count| count >= needed)
}

/// Whether an Application in these files picks other manifests of their folder, and deploys them to
/// its own destination.
fn lie_beside_their_objects(files: &BTreeSet<String>, folder: &str, tree: &Tree) -> bool {
    let mut others = tree.entries(folder).map(|(file, _)| file).filter(|file| {
        split(file).0 == folder && object::is_manifest_name(file) && !files.contains(*file)
    });
    let mut sources = files.iter().flat_map(|file| sources_of_own_folder(file, tree));
    others.next().is_some() && sources.any(|source| picks_files(&source))
}

fn deploys_own_folder(file: &str, tree: &Tree) -> bool {
    !sources_of_own_folder(file, tree).is_empty()
}

/// The sources of the Applications in a file that name the folder of that file.
fn sources_of_own_folder(file: &str, tree: &Tree) -> Vec<Value> {
    let objects = objects_in(file, tree);
    let applications = objects.iter().filter(|object| Kind::of(object) == Some(Kind::Application));
    let sources = applications
        .flat_map(|object| object.list("spec/sources").iter().chain([object.at("spec/source")]));
    let is_own = |source: &&Value| {
        source.has("path")
            && locate("", source.text("path")).is_ok_and(|path| path == split(file).0)
    };
    sources.filter(is_own).cloned().collect()
}

fn applications_in(file: &str, tree: &Tree) -> BTreeSet<[String; 3]> {
    let objects = objects_in(file, tree);
    let applications = objects.iter().filter(|object| Kind::of(object).is_some());
    applications.map(|object| object.identity().map(str::to_owned)).collect()
}

/// Empty for a file that does not parse.
pub(super) fn objects_in(file: &str, tree: &Tree) -> Vec<Value> {
    let bytes = tree.files.get(file).and_then(|blob| blob.loaded()).unwrap_or_default();
    let objects = parse_documents(file, bytes).unwrap_or_default();
    objects.into_iter().map(|object| object.value).collect()
}
