//! What a project must be like for publishing to be worth anything: everything is signed, and the
//! controller cannot be led past the published repository.
//!
//! This reads the manifests as they are written, so it finds mistakes. What stops an attack on them is
//! that their changes are signed.

use std::collections::BTreeSet;

use countersign_change::request::WorkTree;
use countersign_core::document::exit_code::Code;
use countersign_gate::request::ensure_publishable_rules;
use countersign_manifest::document::json::text;
use countersign_manifest::source_url::is_same_repository;
use countersign_project::config::Config;
use countersign_project::git::{ObjectId, Remote};
use countersign_project::workflow_error::WorkflowError;

use super::controllers::{manifests_with, parse_objects};

/// Every file that names a source of Flux or Argo CD, or deploys one, has one of these.
const MARKERS: [&str; 4] = ["repoURL", "sourceRef", "GitRepository", "FluxInstance"];

/// Checks the files of a commit, whose configuration is `config`. `forge` is the repository that people
/// work in.
///
/// # Errors
/// The first requirement that is not met, or the files cannot be read.
pub fn ensure_met(
    tree: &WorkTree,
    commit: &ObjectId,
    config: &Config,
    forge: &Remote,
) -> Result<(), WorkflowError> {
    ensure_publishable_rules(config)?;
    let files = manifests_with(&MARKERS, tree, commit, config)?;
    let objects = parse_objects(&files);
    let forge = forge.to_string();
    let own = |url: &str| config.gitops.repositories.iter().any(|own| is_same_repository(own, url));
    // If the project does not list that address, it is an alias, as of SSH, for one that it lists.
    let is_alias = !own(&forge);
    let is_unpublished = |url: &str| {
        config.published.as_ref().is_some_and(|published| !is_same_repository(url, published))
    };
    let is_forge = |url: &str| {
        is_same_repository(url, &forge) || (is_alias && own(url) && is_unpublished(url))
    };

    // Image automation has a source of its own in the first repository, from which nothing is deployed.
    let mut deployed_sources = BTreeSet::new();
    for (_, object) in
        objects.iter().filter(|(_, one)| text(one, "/kind") != "ImageUpdateAutomation")
    {
        let places = ["/spec/sourceRef/name", "/spec/chart/spec/sourceRef/name"];
        deployed_sources.extend(places.map(|place| text(object, place)));
    }
    let mut past_the_gate: BTreeSet<&String> = BTreeSet::new();
    for (path, object) in &objects {
        let url = match text(object, "/kind") {
            "GitRepository" if deployed_sources.contains(text(object, "/metadata/name")) => {
                "/spec/url"
            }
            "FluxInstance" => "/spec/sync/url",
            _ => continue,
        };
        past_the_gate.extend(is_forge(text(object, url)).then_some(*path));
    }
    // Applications are often templates, which are no YAML.
    let names_forge = |text: &str| text.lines().filter_map(argo_cd_source).any(is_forge);
    past_the_gate.extend(files.iter().filter(|(_, text)| names_forge(text)).map(|(path, _)| path));
    if !past_the_gate.is_empty() {
        let message = format!("the controller would deploy straight from {forge}");
        return Err(WorkflowError::new(Code::NotApplyable, message)
            .because_all(past_the_gate.iter().map(|path| format!("{path} names it as a source")))
            .hint("put the address of the published repository there, as `published` in countersign.toml has it, and merge that with its approvals")
            .hint("only the protected branch is published: move what a source reads from another branch or a tag into it"));
    }

    let is_source_setting = |text: &str| {
        let urls = text.lines().filter_map(|line| argo_cd_source(line).or(value_of(line, "url:")));
        text.contains("kustomize.toolkit.fluxcd.io/") || urls.into_iter().any(own)
    };
    let is_unsigned =
        |path: &str| tree.is_exempt(path, config) || is_only_listed(path, tree, config);
    let mut unsigned =
        files.iter().filter(|(path, text)| is_unsigned(path) && is_source_setting(text));
    if let Some((path, _)) = unsigned.next() {
        let message = format!(
            "{path} tells the controller what to deploy, and can change without an approval"
        );
        return Err(WorkflowError::new(Code::NotApplyable, message)
            .hint("take it out of `not-deployed` and `requests.exempt` in countersign.toml, and merge that with its approvals"));
    }
    Ok(())
}

/// Whether `not-deployed` lists a path outside the targets' folders. In a folder, the list has no effect.
fn is_only_listed(path: &str, tree: &WorkTree, config: &Config) -> bool {
    let mut folders = config.all_targets().filter_map(|(.., target)| target.source_folder());
    config.not_deployed.matches(path, false)
        && !folders.any(|folder| path.starts_with(&format!("{}{}", tree.prefix(), folder.prefix())))
}

fn argo_cd_source(line: &str) -> Option<&str> {
    value_of(line, "repoURL:")
}

/// The word after `key` in a line of YAML, outside comments.
fn value_of<'l>(line: &'l str, key: &str) -> Option<&'l str> {
    let (_, rest) = line.split_once(key).filter(|(before, _)| !before.contains('#'))?;
    rest.split([' ', ',', '}', '"', '\'']).find(|word| !word.is_empty())
}
