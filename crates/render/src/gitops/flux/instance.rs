//! The root that the Flux Operator generates for a FluxInstance. Source: its `internal/builder`.

use serde_json::{Value, json};

use super::release::post_render;
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::output::Object;
use crate::gitops::tree::locate;
use crate::gitops::value::{Fields, parse};

/// The Kustomization that a cluster starts from, and its source.
#[derive(Clone, PartialEq)]
pub(in crate::gitops) struct Root {
    pub(in crate::gitops) kustomization: Value,
    pub(in crate::gitops) source: Value,
    /// The instance's `kustomize.patches`, until they are applied.
    patches: Vec<Value>,
}

impl Root {
    /// Before its patches; `None` if the instance has no `sync`.
    pub(in crate::gitops) fn of(instance: &Value, namespace: &str) -> Option<Self> {
        let sync = instance.get("spec")?.get("sync").filter(|sync| !sync.is_null())?;
        let (kind, name) = (sync.text("kind"), sync.text_or("name", namespace));
        let metadata = json!({"name": name, "namespace": namespace});
        let kustomization = json!({
            "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": metadata,
            "spec": {"interval": "10m0s", "path": sync.at("path"), "prune": true, "sourceRef": {"kind": kind, "name": name}},
        });
        let revision = if kind == "GitRepository" { "name" } else { "tag" };
        let mut source = json!({
            "apiVersion": "source.toolkit.fluxcd.io/v1", "kind": kind, "metadata": metadata,
            "spec": {"interval": "1m0s", "url": sync.at("url"), "ref": {revision: sync.at("ref")}},
        });
        // A patch that replaces a field fails without it.
        for (from, to) in [("pullSecret", "spec/secretRef/name"), ("provider", "spec/provider")] {
            if sync.has(from) {
                *source.slot(to) = sync.at(from).clone();
            }
        }
        let all = instance.list("spec/kustomize/patches").iter();
        let patches = all.filter(|patch| may_apply(patch, kind)).cloned().collect();
        Some(Self { kustomization, source, patches })
    }

    /// Leaves out a patch that fails. It may need a field that one of the operator's profiles adds.
    pub(in crate::gitops) fn patched(&self, engine: &Engine) -> Self {
        let unpatched = Self { patches: Vec::new(), ..self.clone() };
        self.patches.iter().fold(unpatched, |root, patch| root.with(patch, engine).unwrap_or(root))
    }

    fn with(&self, patch: &Value, engine: &Engine) -> Built<Self> {
        let objects = [&self.kustomization, &self.source].map(|one| Object::from(one.clone()));
        let patched = post_render(engine, &objects, &json!({"patches": [patch]}))?;
        let find = |original: &Value| {
            let found = patched.iter().find(|one| one.value.at("kind") == original.at("kind"));
            found.map(|one| one.value.clone()).ok_or_else(|| Failure::new("a patch removes it"))
        };
        let (kustomization, source) = (find(&self.kustomization)?, find(&self.source)?);
        Ok(Self { kustomization, source, patches: Vec::new() })
    }

    pub(in crate::gitops) fn folder(&self) -> Option<String> {
        locate("", self.kustomization.text("spec/path").trim_start_matches('/')).ok()
    }

    pub(in crate::gitops) fn has_source_of(&self, other: &Self) -> bool {
        let is_same = |field| self.source.at(field) == other.source.at(field);
        ["kind", "spec/url", "spec/ref"].into_iter().all(is_same)
            && self.foreign_source() == other.foreign_source()
    }

    /// The name of a source that a patch uses in place of the generated one.
    fn foreign_source(&self) -> Option<&str> {
        let name = self.kustomization.text("spec/sourceRef/name");
        (name != self.source.text("metadata/name")).then_some(name)
    }
}

/// Most patches are for the controllers. One without a target fails if its object is absent.
fn may_apply(patch: &Value, source_kind: &str) -> bool {
    let is_of_root = |kind: &str| kind == "Kustomization" || kind == source_kind;
    if patch.has("target") {
        // The kind is a regular expression, which Kustomize evaluates.
        let kind = patch.text("target/kind");
        return kind.is_empty() || is_of_root(kind) || !kind.chars().all(char::is_alphanumeric);
    }
    parse("", patch.text("patch").as_bytes()).is_ok_and(|object| is_of_root(object.text("kind")))
}
