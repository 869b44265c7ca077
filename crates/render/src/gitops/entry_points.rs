//! Finds the entry points of a repository: folders with applications that nothing else deploys.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::{is_within, split};
use countersign_manifest::object;
use countersign_manifest::placeholder::UNNAMED_OWN_CLUSTER;
use countersign_manifest::source_url::is_same_repository;
use countersign_project::config::{HelmOptions, TargetPath};
use countersign_project::git::ObjectId;

use super::RenderError;
use super::application::Kind;
use super::argocd::directory::picks_files;
use super::cache::Memo;
use super::candidates::Candidate;
use super::discover::{Deployment, EntryPoint, Node};
use super::download::address;
use super::engine::Engine;
use super::failure::Built;
use super::inputs::Inputs;
use super::kustomize::Place;
use super::outline::Depth;
use super::reads::Reads;
use super::tree::{Tree, join, locate, relative};
use super::value::Fields;
use crate::discovery::repository::ancestors_and_root;
use crate::discovery::repository::is_name_of_archive;

/// The names of directories that hold parts for clusters, and are no cluster.
const SHARED_FOLDERS: [&str; 3] = ["base", "common", "shared"];

/// An entry point, with the result of building it without downloads.
#[derive(Debug)]
pub struct ProposedEntryPoint {
    /// The entry point.
    pub entry: EntryPoint,
    /// The clusters that it deploys to, besides its own.
    pub destinations: BTreeSet<String>,
    /// The number of applications that were built completely.
    pub built: usize,
    /// The number of applications that need a download.
    pub remote: usize,
    /// The other applications, each with the reason why it cannot be built.
    pub failed: Vec<String>,
}

/// A folder that seems to be an entry point, and does not build. It gets no target, but nobody knows
/// what an edit of its files does.
#[derive(Clone, Debug)]
pub struct UnbuiltEntryPoint {
    /// The entry point.
    pub entry: EntryPoint,
    /// Why it does not build. Untrusted text.
    pub reason: String,
    /// Its folder, and what it is known to read.
    pub reads: Reads,
}

/// The settings that a repository needs.
#[derive(Debug, Default)]
pub struct Survey {
    /// Sorted by path.
    pub entry_points: Vec<ProposedEntryPoint>,
    /// The URLs by which the manifests seem to mean this repository.
    pub repositories: Vec<String>,
    /// The prefixes of all other URLs that they use.
    pub sources: BTreeSet<String>,
    /// The plugins of Argo CD that the repository defines, and that only run `kustomize build`.
    pub kustomize_plugins: BTreeSet<String>,
    /// Whether applications have files of values for helm-secrets.
    pub uses_helm_secrets: bool,
    /// Other Git repositories that applications deploy from, and that were not downloaded.
    pub unread_repositories: BTreeSet<String>,
    /// Other repositories with applications that deploy folders of this one.
    pub application_repositories: BTreeSet<String>,
    /// Folders with applications that were not chosen, each with the reason.
    pub rejected: BTreeMap<String, String>,
    /// Those among them that do not build.
    pub unbuilt: Vec<UnbuiltEntryPoint>,
    /// The files and whole folders that the entry points read, from the repository root.
    pub reached: BTreeSet<String>,
    /// Whether an application deploys files of this repository. If none does, the entry points are
    /// mere packages, and do not tell what else is deployed.
    pub deploys_own_files: bool,
}

impl Survey {
    /// The downloads that may show that one entry point deploys another.
    pub fn sources_that_may_link(&self) -> BTreeSet<String> {
        if self.entry_points.len() > 1 { self.sources.clone() } else { BTreeSet::new() }
    }
}

impl Deployment {
    fn deploys(&self, candidate: &Candidate) -> bool {
        let reads = |file: &String| {
            let mut built = self.nodes.iter().filter(|node| node.output.is_some());
            built.any(|node| {
                ancestors_and_root(file)
                    .any(|path| !path.is_empty() && node.inputs.paths.contains(path))
            })
        };
        candidate.marks.iter().all(reads)
    }

    /// Whether it is a copy of the root of `other`, and points into the directory of that. Equal roots that
    /// point elsewhere may be two clusters.
    fn is_copy_of(&self, other: &Self, project: &str) -> bool {
        let ([root, application, ..], [other_root, ..]) =
            (self.nodes.as_slice(), other.nodes.as_slice())
        else {
            return false;
        };
        let directory = format!("{project}{}", other.entry.path.prefix());
        let read = &application.inputs.paths;
        self.entry.path != other.entry.path
            && other.entry.path.as_str().starts_with(&self.entry.path.prefix())
            && root.output_digest() == other_root.output_digest()
            && !read.is_empty()
            && read.iter().all(|path| path.starts_with(&directory))
    }

    /// Whether a file in a directory makes one of its ApplicationSets deploy a manifest.
    fn generates_from(&self, directory: &str, manifest: &str) -> bool {
        let readers = self.nodes.iter().filter(|node| node.inputs.paths.contains(manifest));
        let mut parents = readers.filter_map(|node| self.nodes.get(node.application.parent?));
        parents.any(|parent| {
            let is_in_directory = |path: &String| split(path).0 == directory.trim_end_matches('/');
            parent.application.kind == Kind::ApplicationSet
                && parent.inputs.paths.iter().any(is_in_directory)
        })
    }

    /// Whether `other` deploys its manifests past its kustomization, with the same result. One that only
    /// lists manifests from elsewhere may be a second cluster.
    fn is_part_of(&self, other: &Self, project: &str) -> bool {
        let Some((root, applications)) = self.nodes.split_first() else { return false };
        let directory = format!("{project}{}", self.entry.path.prefix());
        let mut manifests =
            root.inputs.paths.iter().filter(|path| !object::is_kustomization_name(split(path).1));
        let is_read =
            |path| other.nodes.iter().skip(1).any(|node| node.inputs.paths.contains(path));
        let is_deployed =
            |own: &Node| other.nodes.iter().any(|node| node.fingerprint() == own.fingerprint());
        let is_own =
            |path: &str| path.starts_with(&directory) || other.generates_from(&directory, path);
        self.nodes.len() < other.nodes.len()
            && manifests.all(|path| is_own(path) && is_read(path))
            && applications.iter().all(is_deployed)
    }

    /// Whether it only lists the parts in a shared directory, and the cluster `other` has them all. The
    /// patches and variables of that cluster may give them another result.
    fn lists_parts_of(&self, other: &Self) -> bool {
        let is_shared = SHARED_FOLDERS.contains(&split(self.entry.path.as_str()).1);
        let Some(root) = self.nodes.first().filter(|_| is_shared) else { return false };
        let deployed = BTreeSet::from_iter(other.nodes.iter().map(|node| node.application.id()));
        let is_read = |path| other.nodes.iter().any(|node| node.inputs.paths.contains(path));
        let mut manifests = root.inputs.paths.iter().filter(|path| {
            object::is_manifest_name(path) && !object::is_kustomization_name(split(path).1)
        });
        manifests.clone().next().is_some()
            && manifests.all(is_read)
            && self.nodes.len() < other.nodes.len()
            && self.nodes.iter().all(|own| deployed.contains(&own.application.id()))
    }

    /// Whether it is only another definition of applications that `other` deploys, in a directory that is
    /// named after one of them. That of a second cluster is named after the cluster.
    fn is_stray_definition(&self, other: &Self) -> bool {
        let (parent, name) = split(self.entry.path.as_str());
        let directory = if object::is_manifest_name(name) { split(parent).1 } else { name };
        let mut listed = self.nodes.iter().filter(|node| node.application.parent == Some(0));
        let is_deployed = |own: &Node| {
            other.nodes.iter().any(|node| node.application.id() == own.application.id())
        };
        if self.nodes.len() >= other.nodes.len()
            || !listed.clone().any(|node| node.application.name() == directory)
        {
            return false;
        }
        // An edit of any other file would not be reviewed.
        let read = BTreeSet::from_iter(other.nodes.iter().flat_map(|node| &node.inputs.paths));
        let mut built = self.nodes.iter().skip(1).filter(|node| node.output.is_some());
        listed.all(is_deployed)
            && built.all(|node| node.inputs.paths.iter().all(|path| read.contains(path)))
    }

    /// Whether it is an overlay such as `apps/prod`, whose build is committed as `apps/prod.generated.yaml`,
    /// and `other` reads that file and deploys all its applications from the same inputs.
    fn is_committed_for(&self, other: &Self, project: &str) -> bool {
        let overlay = format!("{project}{}", self.entry.path);
        let is_build = |path: &String| {
            let ending = path.strip_prefix(&overlay);
            object::is_manifest_name(path)
                && ending.is_some_and(|ending| ending.starts_with('.') && !ending.contains('/'))
        };
        let [own, others] = [self, other].map(|deployment| {
            BTreeSet::from_iter(deployment.nodes.iter().skip(1).map(Node::input_key))
        });
        self.entry.path != other.entry.path
            && other.nodes.iter().any(|node| node.inputs.paths.iter().any(is_build))
            && own.is_subset(&others)
    }

    fn deploys_own_files(&self) -> bool {
        let mut applications =
            self.nodes.iter().filter(|node| node.application.kind != Kind::EntryPoint);
        applications.any(|node| {
            !node.inputs.paths.is_subset(&node.inputs.guessed_paths)
                || self.filtered_folder(node).is_some()
        })
    }

    /// Whether an application has a folder above this one, and so chose to leave it out.
    fn omits(&self, folder: &str) -> bool {
        let is_above = |path: &String| !path.is_empty() && is_within(folder, path);
        self.nodes.iter().any(|node| {
            let of_flux = locate("", node.application.spec().text("path")).ok();
            of_flux.as_ref().is_some_and(is_above)
                || self.filtered_folder(node).as_ref().is_some_and(is_above)
        })
    }

    /// The folder from which an application of Argo CD picks files by their names. If the root is in there
    /// too, the files that it leaves out may be other roots.
    fn filtered_folder(&self, node: &Node) -> Option<String> {
        let source = node.application.spec().at("source");
        let is_filtered = source.is_true("directory/recurse") && picks_files(source);
        let folder = locate("", source.text("path")).ok().filter(|_| is_filtered)?;
        let is_own = node.output.is_some() && node.inputs.downloads.is_empty();
        let root = self.nodes.first()?;
        let has_root = root.inputs.paths.iter().any(|path| is_within(path, &folder));
        (is_own && !has_root).then_some(folder)
    }

    /// Why it is no entry point: it is a patch or a template, or needs values from elsewhere.
    fn defect(&self) -> Option<String> {
        let (root, others) = self.nodes.split_first()?;
        let works = others.iter().any(|one| {
            let has_source = [
                "sourceRef",
                "source/repoURL",
                "sources",
                "sourceHydrator",
                "generators",
                "chart/spec/sourceRef",
                "chartRef",
            ];
            has_source.iter().any(|field| one.application.spec().has(field))
                && (one.output.is_some() || !one.inputs.paths.contains(""))
        });
        // An application without a known source is bound to every file of the repository. Unless
        // another one builds, it would only add an unknown effect to every change.
        if others.iter().all(|node| node.output.is_none())
            && let Some(sourceless) = others
                .iter()
                .find(|node| node.inputs.paths.contains("") && node.inputs.unavailable.is_empty())
        {
            return sourceless.inputs.gaps.first().map(|gap| gap.reason.clone());
        }
        let of_root = root.inputs.gaps.first().map(|gap| gap.reason.clone());
        let of_application = others.iter().find_map(|node| {
            Some(format!("{}: {}", node.application.id(), node.inputs.gaps.first()?.reason))
        });
        let reason =
            of_root.or(of_application).unwrap_or_else(|| "it deploys no application".to_owned());
        (!works && root.inputs.unavailable.is_empty()).then_some(reason)
    }

    /// The URLs of the objects from which Flux downloads.
    fn urls_of_sources(&self) -> impl Iterator<Item = &str> {
        let outputs = self.nodes.iter().filter_map(|node| node.output.as_ref());
        outputs
            .flat_map(|output| &output.controls)
            .filter_map(|source| source.at("spec/url").as_str())
    }

    /// `None` if all of it builds.
    fn as_unbuilt(&self, folder: &str, reason: &str) -> Option<UnbuiltEntryPoint> {
        if self.nodes.iter().all(|node| node.inputs.gaps.is_empty()) {
            return None;
        }
        let paths = self.nodes.iter().flat_map(|node| &node.inputs.paths).map(String::as_str);
        let mut reads = Reads::default();
        // The empty path stands for all that it might read.
        reads.extend(paths.chain([folder]).filter(|path| !path.is_empty()).map(str::to_owned));
        Some(UnbuiltEntryPoint { entry: self.entry.clone(), reason: reason.to_owned(), reads })
    }
}

impl Engine {
    /// Finds and builds the entry points. `settings.repositories` are guesses, such as the URL of
    /// the remote `origin`. An outline counts skipped applications as built.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn survey(mut self, commit: &ObjectId, depth: Depth) -> Result<Survey, RenderError> {
        let found = self.local_tree(commit).and_then(|tree| self.choose(&tree, depth));
        self.conclude(found)
    }

    fn choose(&mut self, tree: &Arc<Tree>, depth: Depth) -> Built<Survey> {
        let mut candidates = Vec::from_iter(self.candidates(tree)?);
        // Building the likely ones first makes most of the others unnecessary.
        candidates.sort_by_key(|(folder, _)| {
            let words = ["cluster", "flux", "bootstrap", "root", "app-of-app"];
            let is_likely =
                folder.split('/').take(2).any(|name| words.iter().any(|word| name.contains(word)));
            (
                is_archive(folder),
                !is_likely,
                !folder.starts_with("clusters"),
                folder.matches('/').count(),
            )
        });
        let mut survey = Survey {
            kustomize_plugins: self.declare_kustomize_plugins(tree),
            uses_helm_secrets: self.declare_helm_secrets(tree),
            ..Survey::default()
        };
        let mut chosen: Vec<(EntryPoint, Arc<Deployment>, &Candidate)> = Vec::new();
        let mut remaining = candidates.iter();
        while let Some((folder, candidate)) = remaining.next() {
            if chosen.iter().any(|(_, other, _)| other.deploys(candidate)) {
                continue;
            } else if chosen.iter().any(|(_, other, _)| other.omits(folder)) {
                survey
                    .rejected
                    .insert(folder.clone(), "the directory above it leaves it out".into());
                continue;
            }
            for entry in self.variants(tree, folder, candidate.controller) {
                let mut deployment = self.settle_to(depth, &entry, tree)?;
                if survey.repositories.is_empty() && self.learn_own_url(&deployment, &mut survey) {
                    if !chosen.is_empty() {
                        // Those took this repository for another one, and may deploy more than they seemed to.
                        chosen.clear();
                        survey.rejected.clear();
                        survey.unbuilt.clear();
                        remaining = candidates.iter();
                        break;
                    }
                    deployment = self.settle_to(depth, &entry, tree)?;
                }
                if let Some(mut reason) = deployment.defect() {
                    let file = self.kustomization(Place { tree, folder }, &mut Inputs::default());
                    if file.is_ok_and(|file| file.text("kind") == "Component") {
                        reason = format!("{reason}, as a component that nothing here includes");
                    }
                    survey.unbuilt.extend(deployment.as_unbuilt(folder, &reason));
                    survey.rejected.insert(folder.clone(), reason);
                    continue;
                }
                if is_archive(folder) && chosen.iter().any(|(.., its)| deployment.deploys(its)) {
                    survey.rejected.insert(folder.clone(), "it is a copy of another root".into());
                    continue;
                }
                chosen
                    .retain(|(other, _, its)| other.path == entry.path || !deployment.deploys(its));
                chosen.push((entry, deployment, candidate));
            }
        }
        chosen.sort_by(|a, b| a.0.path.cmp(&b.0.path));
        let project = &self.setup.prefix;
        let all = Vec::from_iter(chosen.iter().map(|(_, deployment, _)| Arc::clone(deployment)));
        chosen.retain(|(_, deployment, _)| {
            !all.iter().any(|other| {
                deployment.is_copy_of(other, project)
                    || deployment.is_part_of(other, project)
                    || deployment.lists_parts_of(other)
                    || deployment.is_stray_definition(other)
                    || (self.setup.reads_more && deployment.is_committed_for(other, project))
            })
        });
        for (entry, deployment, _) in chosen {
            let urls = deployment.nodes.iter().flat_map(|node| &node.inputs.unavailable);
            survey.sources.extend(urls.filter_map(|url| address::owner_prefix(url)));
            if depth == Depth::Outline {
                // A release that was skipped has not asked for its source.
                let urls = deployment.urls_of_sources();
                survey.sources.extend(urls.filter_map(address::owner_prefix));
            }
            survey
                .reached
                .extend(deployment.nodes.iter().flat_map(|node| node.inputs.paths.clone()));
            survey.deploys_own_files |= deployment.deploys_own_files();
            survey.unread_repositories.extend(self.unread_repositories(&deployment));
            survey.application_repositories.extend(deployment.application_repositories());
            survey.entry_points.push(summarize(entry, &deployment));
        }
        Ok(Survey { repositories: self.setup.settings.repositories.clone(), ..survey })
    }

    /// Adopts the URL whose paths exist here most often, unless more applications use a known one.
    fn learn_own_url(&mut self, deployment: &Deployment, survey: &mut Survey) -> bool {
        let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
        for url in deployment.nodes.iter().flat_map(|node| &node.inputs.aliases) {
            *counts.entry(url).or_default() += 1;
        }
        let others = deployment.nodes.iter().skip(1);
        let local =
            others.filter(|one| one.inputs.gaps.is_empty() && !one.inputs.paths.is_empty()).count();
        let best = counts.into_iter().max_by_key(|(_, count)| *count);
        let best = best.filter(|(url, count)| *count > local && !url.is_empty());
        let Some((url, _)) = best else { return false };
        let known = &mut self.setup.settings.repositories;
        if !known.iter().any(|one| is_same_repository(one, url)) {
            known.push(countersign_project::git::redact_urls(url));
        }
        survey.repositories.clone_from(known);
        self.overlays = Memo::default();
        self.deployments = Memo::default();
        true
    }

    /// One entry point, or for a chart one for each `values-NAME.yaml`.
    fn variants(&self, tree: &Tree, folder: &str, controller: Renderer) -> Vec<EntryPoint> {
        let project = self.setup.prefix.trim_end_matches('/');
        let path = Some(relative(folder, project)).filter(|path| !path.is_empty()).unwrap_or(".");
        let Ok(path) = TargetPath::try_from(path.to_owned()) else { return Vec::new() };
        let is_values = |file: &&String| {
            let name = relative(file, folder);
            name.starts_with("values-") && !name.contains('/') && object::is_manifest_name(name)
        };
        let files = tree.entries(folder).map(|(file, _)| file).filter(is_values);
        let mut values: Vec<_> =
            files.map(|file| vec![relative(file, project).to_owned()]).collect();
        if !tree.contains(&join(folder, "Chart.yaml")) {
            values = vec![Vec::new()];
        } else if values.is_empty() {
            let own = self.values_by_own_application(tree, folder).unwrap_or_default();
            let own = own.iter().filter(|file| project.is_empty() || is_within(file, project));
            values = vec![own.map(|file| relative(file, project).to_owned()).collect()];
        }
        let helm =
            values.into_iter().map(|values| HelmOptions { values, ..HelmOptions::default() });
        helm.map(|helm| EntryPoint { controller, path: path.clone(), namespace: None, helm })
            .collect()
    }
}

/// Whether a directory is for old or sample files. A root there does not take the place of the one that it
/// points at.
fn is_archive(folder: &str) -> bool {
    folder.split('/').any(|name| {
        is_name_of_archive(name)
            || matches!(name.trim_start_matches('_'), "docs" | "examples" | "old")
    })
}

fn summarize(entry: EntryPoint, deployment: &Deployment) -> ProposedEntryPoint {
    let (destinations, built, remote, failed) = Default::default();
    let mut found = ProposedEntryPoint { entry, destinations, built, remote, failed };
    for node in &deployment.nodes {
        let application = &node.application;
        let destination = &application.destination;
        if !destination.is_empty() && !destination.starts_with(UNNAMED_OWN_CLUSTER) {
            found.destinations.insert(destination.clone());
        }
        match node.inputs.gaps.first() {
            None => found.built += usize::from(application.kind != Kind::EntryPoint),
            Some(_) if !node.inputs.unavailable.is_empty() => found.remote += 1,
            Some(gap) => {
                let line = format!("{}: {}: {}", application.id(), gap.reason, gap.detail);
                found.failed.push(line.trim_end_matches([':', ' ']).to_owned());
            }
        }
    }
    found
}
