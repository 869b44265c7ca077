//! Composes the artifacts of an ArtifactGenerator. Source: source-watcher, `internal/builder`.

use std::sync::Arc;

use countersign_manifest::kustomization::split;
use serde_json::{Value, json};

use super::source;
use crate::discovery::repository::ancestors_and_root;
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::pattern::{Wildcard, fixed_part, glob};
use crate::gitops::tree::{Blob, Files, Tree, join, locate, relative};
use crate::gitops::value::{Fields, digest, merge, parse};

/// The ExternalArtifacts that an object generates, each with its recipe as `spec`.
pub(in crate::gitops) fn artifacts(object: &Value) -> Vec<Value> {
    if object.group_kind() != ("source.extensions.fluxcd.io", "ArtifactGenerator") {
        return Vec::new();
    }
    let artifact = |one: &Value| {
        json!({
            "kind": "ExternalArtifact",
            "metadata": {"name": one.at("name"), "namespace": object.at("metadata/namespace")},
            "spec": {"sources": object.at("spec/sources"), "copy": one.at("copy")},
        })
    };
    object.list("spec/artifacts").iter().map(artifact).collect()
}

/// Follows a recipe. Its sources are in `namespace`, unless they name another.
pub(super) fn compose(
    context: &Context<'_>,
    by: &Application,
    recipe: &Value,
    namespace: &str,
    inputs: &mut Inputs,
) -> Built<Arc<Tree>> {
    let mut artifact = Tree::default();
    for step in recipe.list("copy") {
        let (alias, from) = step.text("from").split_once('/').unwrap_or_default();
        let is_it = |one: &&Value| alias.strip_prefix('@') == Some(one.text("alias"));
        let mut reference = recipe.list("sources").iter().find(is_it).cloned().unwrap_or_default();
        if reference.text("kind") == "ExternalArtifact" || step.text("strategy") == "Extract" {
            inputs.record(context.local, "");
            return Err(Failure::new("its artifact is made from another, or from an archive"));
        }
        if !reference.has("namespace") {
            reference.put("namespace", namespace);
        }
        let copied = source::files(context, by, &reference, fixed_part(from), inputs)
            .and_then(|tree| select(&tree, &locate("", from)?, step, &artifact, inputs));
        for (path, mut blob) in inputs.tolerate(copied).unwrap_or_default() {
            if let Some(earlier) = artifact.files.get(&path)
                && step.text("strategy") == "Merge"
            {
                let mut read = |blob: &Blob| {
                    let parsed = context.engine.bytes(blob).and_then(|bytes| parse(&path, bytes));
                    inputs.tolerate(parsed).unwrap_or_default()
                };
                let mut merged = read(earlier);
                merge(&mut merged, &read(&blob));
                blob = Blob::new(merged.to_string());
            }
            artifact.files.insert(path, blob);
        }
    }
    artifact.id = digest(&artifact.files);
    Ok(Arc::new(artifact))
}

/// The files that one step copies, by their paths in the artifact.
fn select(
    tree: &Tree,
    from: &str,
    step: &Value,
    artifact: &Tree,
    inputs: &mut Inputs,
) -> Built<Files> {
    let to = locate("", step.text("to").trim_start_matches("@artifact/"))?;
    let is_folder = step.text("to").ends_with('/') || artifact.is_folder(&to);
    let (root, pattern) =
        (fixed_part(from), glob(&from.replace("**", "*"), Wildcard::WithinFolder)?);
    // The start of a path that is dropped. Only `FOLDER/**` drops anything of a pattern.
    let dropped = match from.strip_suffix("/**") {
        Some(folder) if folder == root => root,
        _ if from != root => "",
        _ if is_folder || tree.is_folder(from) => split(from).0,
        _ => from,
    };
    let excluded = step.texts("exclude").into_iter().map(|one| glob(one, Wildcard::WithinFolder));
    let excluded = excluded.collect::<Built<Vec<_>>>()?;
    let mut files = Files::new();
    for (name, blob) in tree.subtree(root, inputs)? {
        let path = join(root, &name);
        let is_excluded = ancestors_and_root(&name)
            .filter(|one| !one.is_empty())
            .chain([path.as_str(), split(&path).1])
            .any(|one| excluded.iter().any(|pattern| pattern.is_match(one)));
        if !is_excluded && ancestors_and_root(&path).any(|one| pattern.is_match(one)) {
            files.insert(join(&to, relative(&path, dropped)), blob);
        }
    }
    Ok(files)
}
