//! The files that a `sourceRef` stands for. Source: source-controller, `docs/spec/v1`.

use std::sync::Arc;

use countersign_manifest::kustomization::{is_within, split};
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use serde_json::Value;

use super::{catalog, generated, generators};
use crate::discovery::repository::ancestors_and_root;
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::download::{Puller, Revision};
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::tree::{Tree, join, locate, relative};
use crate::gitops::value::{Fields, digest};

/// What is left out of a source that has no patterns of its own. Source: fluxcd/pkg `sourceignore`.
const DEFAULT_PATTERNS: &str = "*.jpg *.jpeg *.gif *.png *.wmv *.flv *.tar.gz *.zip .github/ \
    .circleci/ .travis.yml .gitlab-ci.yml appveyor.yml .drone.yml cloudbuild.yaml \
    codeship-services.yml codeship-steps.yml .goreleaser.yml .sops.yaml .flux.yaml";

pub(super) fn not_in_git(reference: &Value) -> Failure {
    Failure::new(format!("{} {} is not in Git", reference.text("kind"), reference.text("name")))
}

/// The first of these fields of `ref` that is set.
fn revision<'s>(spec: &'s Value, fields: &[&str], default: &'s str) -> Revision<'s> {
    let wanted = spec.at("ref");
    match fields.iter().find(|field| !wanted.text(field).is_empty()) {
        Some(&"semver") => {
            Revision::Range { range: wanted.text("semver"), filter: wanted.text("semverFilter") }
        }
        Some(field) => Revision::Name(wanted.text(field)),
        None => Revision::Name(default),
    }
}

fn git_revision(spec: &Value) -> Revision<'_> {
    revision(spec, &["commit", "name", "semver", "tag", "branch"], "master")
}

/// The files of a generator's source, and the directory in them at which its paths begin. All its paths
/// begin at the same one, which a Kustomization of the entry point shows.
pub(super) fn files_with_root(
    context: &Context<'_>,
    by: &Application,
    reference: &Value,
    path: &str,
    inputs: &mut Inputs,
) -> Built<(Arc<Tree>, String)> {
    let known = context.path_in_root_source(by, reference).unwrap_or_default();
    let known = locate("", known.trim_start_matches('/')).unwrap_or_default();
    Ok(match pushed_directory(context, by, reference, &known, inputs) {
        Some(directory) => (Arc::clone(context.local), directory),
        None => (files(context, by, reference, path, inputs)?, String::new()),
    })
}

/// The directory of this repository that stands for an artifact which Git does not define, and that has
/// `path`. Tools that bootstrap Flux push a directory above the entry point as that artifact.
pub(super) fn pushed_directory(
    context: &Context<'_>,
    by: &Application,
    reference: &Value,
    path: &str,
    inputs: &mut Inputs,
) -> Option<String> {
    if !context.engine.setup.reads_more
        || [reference.text("kind"), reference.text("name")] != ["OCIRepository", "flux-system"]
        || path.is_empty()
        || context.lookup(by, reference, inputs).is_some()
    {
        return None;
    }
    let has_path = |above: &&str| context.local.is_folder(&join(above, path));
    ancestors_and_root(&context.folder()).filter(has_path).last().map(str::to_owned)
}

/// The files of a source, of which the caller wants `path`.
pub(super) fn files(
    context: &Context<'_>,
    by: &Application,
    reference: &Value,
    path: &str,
    inputs: &mut Inputs,
) -> Built<Arc<Tree>> {
    let (engine, kind) = (context.engine, reference.text("kind"));
    if kind == generators::ARTIFACT
        && let Some(generated) = generators::find(context, by, reference, inputs)?
    {
        return generated::compose(context, by, &generated, inputs);
    }
    let deployed = context.lookup(by, reference, inputs);
    // The source that Flux is bootstrapped with is often created by hand or by its operator.
    let is_first_source = || {
        reference.text("name") == "flux-system"
            || by.parent == Some(0)
            || (engine.setup.reads_more && context.path_in_root_source(by, reference).is_some())
    };
    if deployed.is_none() && kind == "GitRepository" && is_first_source() {
        return artifact(engine, context.local, &Value::Null, inputs);
    }
    let Some(source) = deployed.or_else(|| catalog::find_source(context, by, reference, inputs))
    else {
        if kind == generators::ARTIFACT || (kind == "GitRepository" && path.is_empty()) {
            // It may have any file of this repository.
            inputs.record(context.local, "");
        }
        context.record_namesake(path, inputs);
        return Err(not_in_git(reference));
    };
    let (spec, url) = (source.at("spec"), source.text("spec/url"));
    match kind {
        "GitRepository" => {
            let tree = context.git_source(url, git_revision(spec), path, inputs)?;
            let mut tree = artifact(engine, &tree, spec, inputs)?;
            for include in spec.list("include") {
                let mut other = reference.clone();
                other.put("name", include.text("repository/name"));
                let with = with_include(context, by, &tree, &other, include, inputs);
                tree = inputs.tolerate(with).unwrap_or(tree);
            }
            Ok(tree)
        }
        "OCIRepository" if engine.is_this_repository(url, Revision::Name("")) => {
            artifact(engine, context.local, spec, inputs)
        }
        "OCIRepository" => {
            let revision = revision(spec, &["digest", "semver", "tag"], "latest");
            let tree = engine.download_artifact(
                url,
                revision,
                Puller::Flux(spec.text("layerSelector/mediaType")),
                inputs,
            );
            let tree = tree.inspect_err(|_| _ = context.record_namesake(path, inputs))?;
            match spec.text("layerSelector/operation") {
                "copy" => Ok(tree),
                _ => artifact(engine, &tree, spec, inputs),
            }
        }
        _ => {
            context.record_namesake(path, inputs);
            Err(Failure::new(format!("only the cluster can read a source of kind {kind}")))
        }
    }
}

/// Copies a folder of another GitRepository into `tree`.
fn with_include(
    context: &Context<'_>,
    by: &Application,
    tree: &Tree,
    reference: &Value,
    include: &Value,
    inputs: &mut Inputs,
) -> Built<Arc<Tree>> {
    let source = context.lookup(by, reference, inputs).ok_or_else(|| not_in_git(reference))?;
    let (spec, from) = (source.at("spec"), locate("", include.text("fromPath"))?);
    if !spec.list("include").is_empty() {
        inputs.record(context.local, "");
        return Err(Failure::new("an included GitRepository includes others"));
    }
    let other = context.git_source(spec.text("url"), git_revision(spec), &from, inputs)?;
    let files = artifact(context.engine, &other, spec, inputs)?.subtree(&from, inputs)?;
    let to = locate("", include.text_or("toPath", reference.text("name")))?;
    let mut tree = tree.clone();
    tree.id = digest(&(&tree.id, &to, &files));
    tree.files.extend(files.into_iter().map(|(path, blob)| (join(&to, &path), blob)));
    Ok(Arc::new(tree))
}

/// Applies `.sourceignore` files, `ignore`, `sparseCheckout` and `recurseSubmodules`.
pub(in crate::gitops) fn artifact(
    engine: &Engine,
    tree: &Tree,
    spec: &Value,
    inputs: &mut Inputs,
) -> Built<Arc<Tree>> {
    let has_submodules = spec.is_true("recurseSubmodules");
    let (ignore, sparse) = (spec.at("ignore"), spec.at("sparseCheckout"));
    let id = format!("{} {ignore} {sparse} {has_submodules}", tree.id);
    let traced = engine.artifacts.get_or(&id, || {
        let mut own = Inputs::default();
        let kept = rules(engine, tree, spec, &mut own).map(|rules| {
            let sparse = spec.texts("sparseCheckout");
            let sparse: Vec<String> =
                sparse.iter().filter_map(|one| locate("", one).ok()).collect();
            let mut kept = tree.clone();
            kept.id.clone_from(&id);
            if !has_submodules {
                kept.empty_submodules("Flux reads it only with `recurseSubmodules: true`");
            }
            kept.files.retain(|path, _| {
                (sparse.is_empty() || sparse.iter().any(|one| is_within(path, one)))
                    && !is_ignored(path, &rules)
            });
            Arc::new(kept)
        });
        Arc::new((kept, own))
    });
    inputs.extend(&traced.1);
    traced.0.clone()
}

/// Patterns with the folder that they apply to.
type Rules = Vec<(String, Gitignore)>;

fn rules(engine: &Engine, tree: &Tree, spec: &Value, inputs: &mut Inputs) -> Built<Rules> {
    let mut lines: Vec<(&str, String)> = Vec::new();
    for path in tree.files.keys().filter(|path| split(path).1 == ".sourceignore") {
        let blob = inputs.file(tree, path)?;
        let text = String::from_utf8_lossy(engine.bytes(&blob)?);
        lines.extend(text.lines().map(|line| (split(path).0, line.to_owned())));
    }
    lines.sort_by_key(|(folder, _)| folder.len());
    lines.extend(spec.text("ignore").lines().map(|line| ("", line.to_owned())));
    lines.retain(|(_, line)| !line.trim().is_empty() && !line.starts_with('#'));
    if lines.is_empty() {
        lines.extend(DEFAULT_PATTERNS.split(' ').map(|line| ("", line.to_owned())));
    }
    let runs = lines.chunk_by(|a, b| a.0 == b.0 && a.1.starts_with('!') == b.1.starts_with('!'));
    let rule = |run: &[(&str, String)]| {
        let mut builder = GitignoreBuilder::new("");
        for (_, line) in run {
            // In Flux, braces have no special meaning, and an invalid pattern matches nothing.
            let _invalid = builder.add_line(None, &line.replace('{', "\\{").replace('}', "\\}"));
        }
        Some((run.first()?.0.to_owned(), builder.build().ok()?))
    };
    Ok(runs.filter_map(rule).collect())
}

/// Unlike in Git, the last pattern that matches the file or any folder above it decides.
fn is_ignored(path: &str, rules: &Rules) -> bool {
    let rules = rules.iter().rev().filter(|(folder, _)| is_within(path, folder));
    rules
        .map(|(folder, rule)| rule.matched_path_or_any_parents(relative(path, folder), false))
        .find(|found| !found.is_none())
        .is_some_and(|found| found.is_ignore())
}
