//! Composes the artifacts of an ArtifactGenerator. Source: source-watcher, `internal/builder`.

use std::sync::Arc;

use countersign_manifest::kustomization::split;
use serde_json::Value;

use super::generators::{Artifact, NOT_COPIED, resolve_alias};
use super::source;
use crate::discovery::repository::ancestors_and_root;
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::pattern::{Wildcard, fixed_part, glob};
use crate::gitops::tree::{Blob, Files, Tree, join, locate, relative};
use crate::gitops::value::{Fields, digest, merge, parse};

/// Follows the recipe of an artifact.
pub(super) fn compose(
    context: &Context<'_>,
    by: &Application,
    generated: &Artifact,
    inputs: &mut Inputs,
) -> Built<Arc<Tree>> {
    let recipe = generated.recipe(inputs);
    let mut artifact = Tree::default();
    for step in recipe.list("copy") {
        let source = match step.text("strategy") {
            "Extract" => Err(Failure::new(NOT_COPIED)),
            _ => resolve_alias(&recipe, step.text("from"), &generated.home),
        };
        let (reference, from) = source.inspect_err(|_| inputs.record(context.local, ""))?;
        let copied = source::files_with_root(context, by, &reference, fixed_part(from), inputs)
            .and_then(|(tree, top)| {
                select(&tree, &top, &locate("", from)?, step, &artifact, inputs)
            });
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

/// The files that one step copies, by their paths in the artifact. `from` begins at the directory `top`.
fn select(
    tree: &Tree,
    top: &str,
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
        _ if is_folder || tree.is_folder(&join(top, from)) => split(from).0,
        _ => from,
    };
    let excluded = step.texts("exclude").into_iter().map(|one| glob(one, Wildcard::WithinFolder));
    let excluded = excluded.collect::<Built<Vec<_>>>()?;
    let mut files = Files::new();
    for (name, blob) in tree.subtree(&join(top, root), inputs)? {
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
