//! Lists the ExternalArtifacts that the ArtifactGenerators of a cluster make.
//!
//! Source: source-watcher, `internal/controller/artifactgenerator_pathpattern.go`.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::names::{is_label_value, is_subdomain};
use regex::Regex;
use serde_json::{Value, json};

use super::source;
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::failure::{Blame, Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::pattern::fixed_part;
use crate::gitops::tree::Tree;
use crate::gitops::value::{Fields, digest, plain};

/// The API group and the kind of a generator.
pub(in crate::gitops) const GENERATOR: (&str, &str) =
    ("source.extensions.fluxcd.io", "ArtifactGenerator");
pub(super) const ARTIFACT: &str = "ExternalArtifact";
pub(super) const NOT_COPIED: &str = "its artifact is made from another, or from an archive";

/// The parts of a directory's path, by the names that `pathPattern` gives them.
type Captures = BTreeMap<String, String>;

/// The artifacts of one generator, by namespace and name.
pub(in crate::gitops) type Artifacts = BTreeMap<[String; 2], Artifact>;

/// An entry of a generator's `artifacts`, for one of the directories that the generator finds.
#[derive(Clone)]
pub(in crate::gitops) struct Artifact {
    pub(super) namespace: String,
    pub(super) name: String,
    generator: Arc<Value>,
    /// The namespace of the generator, and so of its sources, unless they name another.
    pub(super) home: String,
    position: usize,
    captures: Captures,
}

impl Artifact {
    fn entry(&self) -> &Value {
        self.generator.list("spec/artifacts").get(self.position).unwrap_or(&Value::Null)
    }

    /// Its `sources`, and the steps of `copy`. Paths keep the case of the directories.
    pub(super) fn recipe(&self, inputs: &mut Inputs) -> Value {
        let mut steps = self.entry().list("copy").to_vec();
        for step in &mut steps {
            for field in ["from", "to"] {
                step.put(field, fill_in(step.text(field), &self.captures));
            }
        }
        let recipe = json!({"sources": self.generator.at("spec/sources"), "copy": steps});
        let metadata = json!({"name": self.name, "namespace": self.namespace});
        let object = json!({"kind": ARTIFACT, "metadata": metadata, "spec": recipe});
        let id = format!("{ARTIFACT} {}/{}", self.namespace, self.name);
        inputs.values.insert(id, format!("sha256:{}", digest(&object)));
        recipe
    }

    pub(super) fn labels(&self) -> BTreeMap<String, String> {
        let common = self.generator.members("spec/commonMetadata/labels").into_iter();
        let common = common.map(|(name, value)| (name.clone(), plain(value)));
        let captured = self.captures.iter().map(|(name, part)| (name.clone(), part.to_lowercase()));
        common.chain(captured).collect_map()
    }

    /// Whether it gives the content of a file to the ResourceSets that select it.
    pub(super) fn exports_inputs(&self) -> bool {
        self.entry().has("inputsFrom")
    }
}

/// The artifacts of each generator. A generator whose directories cannot be listed is a gap in `inputs`.
pub(super) fn artifacts(
    context: &Context<'_>,
    by: &Application,
    inputs: &mut Inputs,
) -> Vec<Arc<Artifacts>> {
    let mut all = Vec::new();
    for [home, name] in context.names_in_cluster(by, GENERATOR.1) {
        let reference = json!({"kind": GENERATOR.1, "namespace": home, "name": name});
        let Some(generator) = context.lookup(by, &reference, inputs) else { continue };
        let own = artifacts_of(context, by, &generator, &home, inputs);
        all.extend(inputs.tolerate(own));
    }
    all
}

/// A generator runs for each directory that matches its pattern, or once if it has none.
fn artifacts_of(
    context: &Context<'_>,
    by: &Application,
    generator: &Arc<Value>,
    home: &str,
    inputs: &mut Inputs,
) -> Built<Arc<Artifacts>> {
    let written = generator.text("spec/pathPattern");
    if written.is_empty() {
        return name_artifacts(generator, home, &[Captures::new()]);
    }
    let (reference, pattern) = resolve_alias(generator.at("spec"), written, home)?;
    let (tree, root) =
        source::files_with_root(context, by, &reference, fixed_part(pattern), inputs)?;
    let pattern = &if root.is_empty() { pattern.to_owned() } else { format!("{root}/{pattern}") };
    // Each application asks, so the tree is searched only once.
    let key = format!("{} {root} {home} {}", tree.id, digest(generator));
    let artifacts = context.engine.generator_runs.get_or(&key, || {
        let directories = match_directories(&tree, pattern)
            .ok_or_else(|| Failure::new(format!("{written} is not a valid pathPattern")))?;
        name_artifacts(generator, home, &directories)
    });
    if artifacts.as_ref().is_err_and(|failure| failure.blame == Blame::Files) {
        inputs.record(context.local, fixed_part(pattern));
    }
    artifacts
}

/// The controller makes none of them if a single one has an invalid name or label.
fn name_artifacts(
    generator: &Arc<Value>,
    home: &str,
    directories: &[Captures],
) -> Built<Arc<Artifacts>> {
    let pattern = generator.text("spec/pathPattern");
    let mut all = Artifacts::new();
    for captures in directories {
        for (position, entry) in generator.list("spec/artifacts").iter().enumerate() {
            let namespace = fill_in(entry.text_or("namespace", home), captures).to_lowercase();
            let name = fill_in(entry.text("name"), captures).to_lowercase();
            let key = [namespace.clone(), name.clone()];
            let fault = if let Some(part) = captures.values().find(|part| !is_label_value(part)) {
                Some(format!("matches {part}, which is no valid value of a label"))
            } else if !is_subdomain(&name) {
                Some(format!("gives an artifact the invalid name {name}"))
            } else {
                all.contains_key(&key).then(|| format!("gives two artifacts the name {name}"))
            };
            if let Some(fault) = fault.filter(|_| !pattern.is_empty()) {
                return Err(Failure::in_files(format!("the pathPattern {pattern} {fault}")));
            }
            all.entry(key).or_insert(Artifact {
                namespace,
                name,
                generator: Arc::clone(generator),
                home: home.to_owned(),
                position,
                captures: captures.clone(),
            });
        }
    }
    Ok(Arc::new(all))
}

/// The artifact that `reference` names. `None` if no generator in Git makes it.
pub(super) fn find(
    context: &Context<'_>,
    by: &Application,
    reference: &Value,
    inputs: &mut Inputs,
) -> Built<Option<Artifact>> {
    let key =
        [reference.text_or("namespace", by.namespace()), reference.text("name")].map(str::to_owned);
    // An application reads nothing of the other generators.
    let mut of_all = Inputs::default();
    let generators = artifacts(context, by, &mut of_all);
    let found = generators.iter().find_map(|artifacts| artifacts.get(&key)).cloned();
    match (found, of_all.gaps.pop_first()) {
        (None, Some(gap)) => {
            inputs.extend(&of_all);
            if gap.blame != Blame::Files {
                // It may have any file of this repository.
                inputs.record(context.local, "");
            }
            Err(gap)
        }
        (found, _) => Ok(found),
    }
}

/// Splits `@alias/path` into the reference to its source, and the path.
pub(super) fn resolve_alias<'p>(
    recipe: &Value,
    written: &'p str,
    home: &str,
) -> Built<(Value, &'p str)> {
    let (alias, path) = written.split_once('/').unwrap_or_default();
    let mut sources = recipe.list("sources").iter();
    let source = sources.find(|source| alias.strip_prefix('@') == Some(source.text("alias")));
    let mut reference = source.cloned().unwrap_or_default();
    if reference.text("kind") == ARTIFACT {
        return Err(Failure::new(NOT_COPIED));
    }
    if !reference.has("namespace") {
        reference.put("namespace", home);
    }
    Ok((reference, path))
}

/// `None` for an invalid pattern.
fn match_directories(tree: &Tree, pattern: &str) -> Option<Vec<Captures>> {
    let expression = regex::escape(pattern).replace(r"\{", "(?P<").replace(r"\}", ">[^/]+)");
    let expression = Regex::new(&format!("^{expression}$")).ok()?;
    let mut matches = Vec::new();
    for found in tree.folders().into_iter().filter_map(|folder| expression.captures(folder)) {
        let names = expression.capture_names().flatten();
        let parts = names.filter_map(|name| Some((name.into(), found.name(name)?.as_str().into())));
        matches.push(parts.collect_map());
    }
    Some(matches)
}

fn fill_in(template: &str, captures: &Captures) -> String {
    let mut text = template.to_owned();
    for (name, part) in captures {
        text = text.replace(&format!("{{{name}}}"), part);
    }
    text
}
