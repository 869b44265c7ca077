//! Targets that Flux or Argo CD deploys. `fixtures/gitops` is the repository of every test.

mod argocd;
mod artifacts;
mod as_helm;
mod controller;
pub(crate) mod downloads;
mod flux;
mod git_sources;
mod init;
mod on_demand;
mod ownership;
mod outages;
mod packed_plans;
mod registry;
pub(crate) mod requests;
mod reviews;
pub(crate) mod servers;
mod sets_and_plugins;
mod signed_sources;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use countersign_manifest::document::effect::Renderer;
use countersign_manifest::{Limits, read};
use countersign_project::config::{Gitops, HelmOptions};
use countersign_project::files::Scratch;
use countersign_project::git::Repository;
use countersign_render::gitops::{Comparison, Deployment, Destinations, Engine, EntryPoint, Setup};
use serde_json::{Value, json};

use crate::support::git::{git, git_environment};

const URL: &str = "https://git.example/shop";

/// Objects by `Kind name`.
type Objects = BTreeMap<String, Value>;

/// A copy of the fixture, whose entry point is the folder `cluster`.
struct Fixture {
    home: tempfile::TempDir,
    controller: Renderer,
    settings: Gitops,
    reads_more: bool,
}

impl Fixture {
    fn new(controller: Renderer) -> Self {
        let settings = Gitops { repositories: vec![URL.to_owned()], ..Gitops::default() };
        let fixture =
            Self { home: tempfile::tempdir().unwrap(), controller, settings, reads_more: false };
        copy_fixture(&fixture.path());
        git(&fixture.path(), &["init", "--quiet"]);
        fixture
    }

    fn path(&self) -> PathBuf {
        self.home.path().join("shop")
    }

    fn write(&self, name: &str, text: &str) {
        write(&self.path().join(name), text);
    }

    fn commit(&self) {
        git(&self.path(), &["add", "--all"]);
        git(&self.path(), &["commit", "--quiet", "--allow-empty", "--message", "Edit"]);
    }

    /// Commits these objects in the entry point, and builds them.
    fn discover(&self, roots: &[Value]) -> (Engine, Arc<Deployment>) {
        self.write("cluster/all.yaml", &stream(roots));
        self.commit();
        let repository = Repository::open(&self.path(), git_environment(self.home.path())).unwrap();
        let (commit, state) = (repository.head().unwrap().unwrap(), self.home.path().join("state"));
        let scratch = Scratch::create(&state, "scratch").unwrap();
        let setup = Setup {
            repository,
            prefix: String::new(),
            settings: self.settings.clone(),
            cache: state.join("cache"),
            max_bytes: 1 << 30,
            signs_sources: false,
            reads_more: self.reads_more,
            progress: Arc::new(|_| {}),
        };
        let engine = Engine::new(setup, scratch).unwrap();
        let (path, helm) = ("cluster".to_owned().try_into().unwrap(), HelmOptions::default());
        let entry = EntryPoint { controller: self.controller, path, namespace: None, helm };
        let deployment = engine.discover(&entry, &commit).unwrap();
        (engine, deployment)
    }

    /// Compares two entry points. The script edits the other files in between.
    fn compare(&self, before: &[Value], script: &str, after: &[Value]) -> Comparison {
        let (_, old) = self.discover(before);
        run(Command::new("sh").args(["-ec", script]).current_dir(self.path()));
        let (engine, new) = self.discover(after);
        let new = engine.follow_root(&old, &new).unwrap();
        engine.compare(&old, &new, &Destinations::Except(Vec::new())).unwrap()
    }

    /// What these objects in the entry point deploy, besides themselves.
    fn deploy(&self, roots: &[Value]) -> Objects {
        let (engine, deployment) = self.discover(roots);
        let files = engine.manifests(&deployment, &Destinations::Except(Vec::new())).unwrap().files;
        let mut objects = by_name(files.values().flat_map(|text| documents(text)));
        by_name(roots.to_vec()).keys().for_each(|name| _ = objects.remove(name));
        objects
    }

    fn cases(&self, name: &str, url: &str) -> serde_json::Map<String, Value> {
        let text = std::fs::read_to_string(self.path().join(format!("cases/{name}.yaml"))).unwrap();
        yaml(&text.replace(" URL", &format!(" '{url}'"))).as_object().unwrap().clone()
    }
}

fn copy_fixture(to: &Path) {
    run(Command::new("cp")
        .args(["-R", concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/gitops/.")])
        .arg(to));
}

fn write(path: &Path, text: &str) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

#[track_caller]
fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    printed
}

fn documents(text: &str) -> Vec<Value> {
    let all = read::documents(text, &Limits::default()).unwrap().into_iter();
    all.map(|one| one.value).filter(|one| !one.is_null()).collect()
}

fn yaml(text: &str) -> Value {
    documents(text).remove(0)
}

fn stream(objects: &[Value]) -> String {
    objects
        .iter()
        .map(|one| format!("---\n{}", countersign_manifest::emit::document(one)))
        .collect()
}

fn by_name(objects: impl IntoIterator<Item = Value>) -> Objects {
    let name = |one: &Value| {
        [&one["kind"], &one["metadata"]["name"]].map(|part| part.as_str().unwrap()).join(" ")
    };
    objects.into_iter().map(|one| (name(&one), one)).collect()
}

/// A controller's object without its tracking marks, in the namespace that it is applied to.
fn as_applied(mut object: Value, namespace: &str) -> Value {
    let is_namespaced = object["kind"] != "CustomResourceDefinition";
    let metadata = object["metadata"].as_object_mut().unwrap();
    for marks in metadata.values_mut().filter_map(Value::as_object_mut) {
        marks.retain(|name, _| !name.contains("fluxcd.io/name") && !name.ends_with("/tracking-id"));
    }
    metadata.retain(|_, value| *value != json!({}));
    if is_namespaced {
        metadata.entry("namespace").or_insert(namespace.into());
    }
    object
}

/// An object of Flux or Argo CD. `spec` is merged into the usual settings of its kind.
fn object(kind: &str, name: &str, spec: &str) -> Value {
    let own = json!({"kind": "GitRepository", "name": "flux-system"});
    let (version, mut usual) = match kind {
        "Kustomization" => (
            "kustomize.toolkit.fluxcd.io/v1",
            json!({"interval": "1m", "prune": true, "sourceRef": own}),
        ),
        "HelmRelease" => (
            "helm.toolkit.fluxcd.io/v2",
            json!({"chart": {"spec": {"chart": "charts/echo", "sourceRef": own}}}),
        ),
        "Application" => {
            let destination = json!({"name": "in-cluster", "namespace": "shop"});
            (
                "argoproj.io/v1alpha1",
                json!({"project": "default", "destination": destination, "source": {"repoURL": URL}}),
            )
        }
        "ResourceSet" | "ResourceSetInputProvider" | "FluxInstance" => {
            ("fluxcd.controlplane.io/v1", json!({}))
        }
        "ArtifactGenerator" => ("source.extensions.fluxcd.io/v1beta1", json!({})),
        "ApplicationSet" => ("argoproj.io/v1alpha1", json!({})),
        _ => ("source.toolkit.fluxcd.io/v1", json!({})),
    };
    json_patch::merge(&mut usual, &yaml(spec));
    let namespace = if version.contains("flux") { "flux-system" } else { "argocd" };
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": usual})
}

/// The reasons of all unknown effects.
fn unknown(objects: &Objects) -> String {
    let all = objects.values().filter(|one| one["kind"] == "UnknownEffect");
    all.map(|one| one["reason"].as_str().unwrap()).collect::<Vec<_>>().join("\n")
}
