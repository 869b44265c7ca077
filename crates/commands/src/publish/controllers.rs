//! Reads from the manifests what a controller does besides following the published branch: whether it
//! verifies commits, and whether it deploys artifacts.
//!
//! Sources: `docs/spec/v1` of Flux's source-controller, and "GnuPG verification" of Argo CD.

use std::collections::BTreeSet;

use countersign_change::request::WorkTree;
use countersign_manifest::document::json::{list, text};
use countersign_manifest::source_url::is_same_repository;
use countersign_manifest::{Limits, read};
use countersign_project::config::Config;
use countersign_project::git::{GitError, ObjectId, Remote};
use serde_json::Value;

/// The kinds of Flux source that anybody with a registry's or a bucket's credentials can fill.
const ARTIFACT_KINDS: [&str; 2] = ["OCIRepository", "Bucket"];

/// The path and text of each YAML file that has one of the words.
pub(super) fn manifests_with(
    words: &[&str],
    tree: &WorkTree,
    commit: &ObjectId,
    config: &Config,
) -> Result<Vec<(String, String)>, GitError> {
    tree.repository().texts_with(
        commit,
        &["*.yaml", "*.yml"],
        words,
        config.limits.max_read_bytes(),
    )
}

/// The objects in these files, each with its path.
pub(super) fn parse_objects(files: &[(String, String)]) -> Vec<(&String, Value)> {
    let mut objects = Vec::new();
    for (path, text) in files {
        let documents = read::documents(text, &Limits::default()).unwrap_or_default();
        objects.extend(documents.into_iter().map(|document| (path, document.value)));
    }
    objects
}

fn is_own(url: &str, config: &Config) -> bool {
    let mut own = config.gitops.repositories.iter().chain(&config.published);
    own.any(|own| is_same_repository(own, url))
}

/// The path of a manifest by which a controller takes only signed commits from `published`.
pub(super) fn find_commit_verification(
    tree: &WorkTree,
    commit: &ObjectId,
    config: &Config,
    published: &Remote,
) -> Result<Option<String>, GitError> {
    let words = ["GitRepository", "signatureKeys"];
    let files = manifests_with(&words, tree, commit, config)?;
    let is_published =
        |url: &str| is_own(url, config) || is_same_repository(url, &published.to_string());
    let verifies = |object: &Value| match text(object, "/kind") {
        "GitRepository" => {
            object.pointer("/spec/verify").is_some_and(Value::is_object)
                && text(object, "/spec/verify/mode") != "Tag"
                && is_published(text(object, "/spec/url"))
        }
        "AppProject" => {
            let mut sources = list(object, "/spec/sourceRepos").iter().filter_map(Value::as_str);
            !list(object, "/spec/signatureKeys").is_empty()
                && sources.any(|url| url.contains('*') || is_published(url))
        }
        _ => false,
    };
    let found = parse_objects(&files).into_iter().find(|(_, object)| verifies(object));
    Ok(found.map(|(path, _)| path.clone()))
}

/// The paths of the manifests by which a controller deploys an OCI artifact or a bucket that no digest
/// pins. Whoever pushes there, such as a workflow of the forge, gets past the publisher. Charts count
/// only at an address of this project; others are dependencies, as images are.
///
/// # Errors
/// The files cannot be read.
pub fn find_artifact_sources(
    tree: &WorkTree,
    commit: &ObjectId,
    config: &Config,
) -> Result<BTreeSet<String>, GitError> {
    let words = [&ARTIFACT_KINDS[..], &["oci://"]].concat();
    let files = manifests_with(&words, tree, commit, config)?;
    let objects = parse_objects(&files);
    // A source that is not in Git may be anything.
    let is_pinned = |kind: &str, name: &str| {
        let mut sources = objects
            .iter()
            .filter(|(_, source)| text(source, "/kind") == kind)
            .filter(|(_, source)| text(source, "/metadata/name") == name)
            .peekable();
        sources.peek().is_some() && sources.all(|(_, source)| has_digest(source))
    };
    let is_open = |object: &Value| match text(object, "/kind") {
        "Kustomization" => {
            let kind = text(object, "/spec/sourceRef/kind");
            ARTIFACT_KINDS.contains(&kind) && !is_pinned(kind, text(object, "/spec/sourceRef/name"))
        }
        "FluxInstance" => ARTIFACT_KINDS.contains(&text(object, "/spec/sync/kind")),
        "OCIRepository" => is_own(text(object, "/spec/url"), config) && !has_digest(object),
        "Application" => has_open_artifact(object, "/spec", config),
        "ApplicationSet" => has_open_artifact(object, "/spec/template/spec", config),
        _ => false,
    };
    Ok(objects
        .iter()
        .filter(|(_, object)| is_open(object))
        .map(|(path, _)| (*path).clone())
        .collect())
}

fn has_digest(source: &Value) -> bool {
    !text(source, "/spec/ref/digest").is_empty()
}

/// Looks at the sources of an application of Argo CD, whose settings are at the pointer `spec`.
fn has_open_artifact(application: &Value, spec: &str, config: &Config) -> bool {
    let single = application.pointer(&format!("{spec}/source"));
    list(application, &format!("{spec}/sources")).iter().chain(single).any(|source| {
        let url = text(source, "/repoURL");
        let is_chart = source.get("chart").is_some() || source.get("helm").is_some();
        url.starts_with("oci://")
            && (!is_chart || is_own(url, config))
            && !text(source, "/targetRevision").starts_with("sha256:")
    })
}
