//! What an application sees while it is built: the repository, and objects that others deploy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::collect::CollectMap as _;
use countersign_risk::objects::facts::Question;
use serde_json::Value;

use super::application::{Application, Kind};
use super::capabilities::Capabilities;
use super::discover::EntryPoint;
use super::download::Revision;
use super::engine::Engine;
use super::failure::{Built, Failure};
use super::inputs::Inputs;
use super::outline::Outline;
use super::output::{Output, is_cluster_secret};
use super::root::NewRoot;
use super::tree::{Tree, locate};
use super::value::{Fields, digest, plain};

/// Cluster, kind, namespace and name.
type Key = [String; 4];

/// Cluster and kind.
type Scope = [String; 2];

/// Namespaces and names.
type Names = BTreeSet<[String; 2]>;

/// Where to find the objects that applications refer to.
#[derive(Default)]
pub(super) struct Index {
    objects: BTreeMap<Key, Arc<Output>>,
    cluster_secrets: BTreeMap<Key, Value>,
}

impl Index {
    fn names(&self, scope: &Scope) -> Names {
        let within = self.objects.keys().filter(|key| key.starts_with(scope));
        within.map(|[.., namespace, name]| [namespace.clone(), name.clone()]).collect()
    }
}

/// One pass over all applications.
pub(super) struct Context<'c> {
    pub(super) engine: &'c Engine,
    pub(super) entry: &'c EntryPoint,
    pub(super) local: &'c Arc<Tree>,
    /// What the controller deploys in place of the entry point's folder.
    pub(super) new_root: Option<&'c NewRoot>,
    /// Without one, every application is built.
    pub(super) outline: Option<Outline<'c>>,
    pub(super) capabilities: Capabilities,
    /// The sources that the Kustomizations of the entry point name, each with the longest of their paths.
    root_sources: BTreeMap<Key, String>,
    /// The result of the previous pass.
    previous: Index,
    current: Index,
    /// The digest of the output in which each lookup found its object.
    answers: Mutex<Vec<(Key, Option<String>)>>,
    /// The names that each listing found.
    listings: Mutex<Vec<(Scope, Names)>>,
}

impl<'c> Context<'c> {
    pub(super) fn new(engine: &'c Engine, entry: &'c EntryPoint, local: &'c Arc<Tree>) -> Self {
        let (capabilities, previous, current, answers, listings) = Default::default();
        Self {
            engine,
            entry,
            local,
            new_root: None,
            outline: None,
            capabilities,
            root_sources: BTreeMap::new(),
            previous,
            current,
            answers,
            listings,
        }
    }

    pub(super) fn add(&mut self, by: &Application, output: &Arc<Output>) {
        self.capabilities.add(by, output);
        let key = |[kind, namespace, name]: [&str; 3]| {
            let namespace = if namespace.is_empty() { by.default_namespace() } else { namespace };
            [by.destination.as_str(), kind, namespace, name].map(str::to_owned)
        };
        for name in &output.settings {
            self.current
                .objects
                .insert(key(name.each_ref().map(String::as_str)), Arc::clone(output));
        }
        for one in output.controls.iter().filter(|one| Kind::of(one).is_none()) {
            let key = key(one.identity());
            match is_cluster_secret(one) {
                true => _ = self.current.cluster_secrets.insert(key, one.clone()),
                false => _ = self.current.objects.insert(key, Arc::clone(output)),
            }
        }
        if by.kind == Kind::EntryPoint {
            let all = output.controls.iter();
            for one in all.filter(|one| Kind::of(one) == Some(Kind::Kustomization)) {
                let source = one.at("spec/sourceRef");
                let namespace = source.text_or("namespace", one.text("metadata/namespace"));
                let key = key([source.text("kind"), namespace, source.text("name")]);
                let (longest, path) =
                    (self.root_sources.entry(key).or_default(), one.text("spec/path"));
                if path.len() > longest.len() {
                    *longest = path.to_owned();
                }
            }
        }
    }

    /// The `path` of a Kustomization of the entry point that has the same source, if there is one.
    pub(super) fn path_in_root_source(&self, by: &Application, reference: &Value) -> Option<&str> {
        self.root_sources.get(&key_of(by, reference)).map(String::as_str)
    }

    /// Ends a pass. Returns whether every lookup saw what is deployed in the end.
    pub(super) fn finish_pass(&mut self) -> bool {
        let answers =
            std::mem::take(self.answers.get_mut().unwrap_or_else(PoisonError::into_inner));
        let listings =
            std::mem::take(self.listings.get_mut().unwrap_or_else(PoisonError::into_inner));
        let last = |key| self.current.objects.get(key).map(|output| &output.digest);
        let settled = answers.iter().all(|(key, seen)| last(key) == seen.as_ref())
            && listings.iter().all(|(scope, seen)| self.current.names(scope) == *seen)
            && self.previous.cluster_secrets == self.current.cluster_secrets;
        self.previous = std::mem::take(&mut self.current);
        self.capabilities.finish_pass() && settled
    }

    /// The Secrets that register clusters with the Argo CD in `home`.
    pub(super) fn cluster_secrets(&self, home: &str) -> Vec<&Value> {
        let all = self.previous.cluster_secrets.iter();
        all.filter(|([cluster, ..], _)| cluster == home).map(|(_, secret)| secret).collect()
    }

    /// The objects of a kind in the cluster of an application.
    pub(super) fn names_in_cluster(&self, by: &Application, kind: &str) -> Names {
        let scope = [by.home.as_str(), kind].map(str::to_owned);
        let names = &self.previous.names(&scope) | &self.current.names(&scope);
        self.listings.lock().unwrap_or_else(PoisonError::into_inner).push((scope, names.clone()));
        names
    }

    /// Whether an application so far deploys a source of this kind.
    pub(super) fn has_any(&self, kind: &str) -> bool {
        let mut keys = self.previous.objects.keys().chain(self.current.objects.keys());
        keys.any(|[_, own, ..]| own == kind)
    }

    /// The object that `reference` names by `kind`, `name` and perhaps `namespace`.
    pub(super) fn lookup(
        &self,
        by: &Application,
        reference: &Value,
        inputs: &mut Inputs,
    ) -> Option<Arc<Value>> {
        let (kind, name) = (reference.text("kind"), reference.text("name"));
        let namespace = reference.text_or("namespace", by.namespace());
        let key = key_of(by, reference);
        let output = self.previous.objects.get(&key).or(self.current.objects.get(&key));
        let answer = (key, output.map(|output| output.digest.clone()));
        self.answers.lock().unwrap_or_else(PoisonError::into_inner).push(answer);
        // An outline skips no build that has a source.
        if matches!(kind, "ConfigMap" | "Secret") {
            let asked =
                if output.is_some() { &mut inputs.needs } else { &mut inputs.missing_values };
            asked.insert(Question::Mentions(format!("{kind} {namespace} {name}")));
        }
        let (output, id) = (output?, format!("{kind} {namespace}/{name}"));
        let is_it = |one: &Value| {
            (one.text("metadata/name"), one.text("kind")) == (name, kind)
                && one.text_or("metadata/namespace", namespace) == namespace
        };
        let found = self.engine.referenced.get_or(&format!("{} {id}", output.key), || {
            let among_all =
                || self.engine.objects(output).ok()?.into_iter().map(|one| one.value).find(is_it);
            output.controls.iter().find(|one| is_it(one)).cloned().or_else(among_all).map(Arc::new)
        })?;
        inputs.values.insert(id, format!("sha256:{}", digest(&found)));
        Some(found)
    }

    /// The files of a Git source, of which the caller wants `path`.
    pub(super) fn git_source(
        &self,
        url: &str,
        revision: Revision<'_>,
        path: &str,
        inputs: &mut Inputs,
    ) -> Built<Arc<Tree>> {
        if self.engine.is_this_repository(url, revision) {
            return Ok(Arc::clone(self.local));
        }
        let tree = self.engine.download_commit(url, revision, inputs).inspect_err(|_| {
            if self.engine.has_applications_for_this_repository(url) {
                // They may deploy any folder.
                inputs.record(self.local, "");
            }
            self.record_alias(url, path, inputs);
        })?;
        if self.engine.is_protected_branch(revision) && self.engine.has_commit_of(&tree) {
            let folder = locate("", path.trim_start_matches('/')).unwrap_or_default();
            self.engine.record_reachable(self.local, &folder, inputs);
            let failure = Failure::new("its source seems to be this repository");
            inputs.gaps.insert(failure.because("add its URL to `repositories` in `[gitops]`"));
        }
        Ok(tree)
    }

    /// An unavailable Git URL may mean this repository, if that has `path`.
    pub(super) fn record_alias(&self, url: &str, path: &str, inputs: &mut Inputs) {
        let mut namesake = Inputs::default();
        if self.record_namesake(path, &mut namesake) {
            namesake.paths.into_iter().for_each(|path| inputs.guess(path));
            inputs.aliases.insert(url.to_owned());
        }
    }

    /// An unavailable source may be this repository under another name. Records `path` and returns
    /// true if it exists here.
    pub(super) fn record_namesake(&self, path: &str, inputs: &mut Inputs) -> bool {
        let path = locate("", path.trim_start_matches('/')).unwrap_or_default();
        let exists = !path.is_empty() && self.local.contains(&path);
        if exists {
            self.engine.record_reachable(self.local, &path, inputs);
        }
        exists
    }
}

fn key_of(by: &Application, reference: &Value) -> Key {
    let namespace = reference.text_or("namespace", by.namespace());
    [by.home.as_str(), reference.text("kind"), namespace, reference.text("name")].map(str::to_owned)
}

/// The entries of a ConfigMap or a Secret. Encrypted ones stay as they are.
pub(super) fn data_of(object: &Value) -> BTreeMap<String, String> {
    let decode = |text: String| match STANDARD.decode(text.replace('\n', "")) {
        Ok(bytes) if object.text("kind") == "Secret" => {
            String::from_utf8_lossy(&bytes).into_owned()
        }
        Ok(_) | Err(_) => text,
    };
    let entries =
        |field| object.members(field).into_iter().map(|(key, one)| (key.clone(), plain(one)));
    entries("data")
        .map(|(key, text)| (key, decode(text)))
        .chain(entries("stringData"))
        .collect_map()
}
